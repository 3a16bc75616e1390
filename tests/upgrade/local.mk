# tests/upgrade: released programs, their data and their interface
upgrade_scripts = \
	tests/upgrade/t_changes.sh \
	tests/upgrade/t_from_05820be8.sh \
	tests/upgrade/t_from_06fb4b54.sh \
	tests/upgrade/t_from_6937d36.sh \
	tests/upgrade/t_from_b7da2d4.sh \
	tests/upgrade/t_from_ba82f125.sh \
	tests/upgrade/t_from_bb18dbcb.sh \
	tests/upgrade/t_from_f4d989e.sh \
	tests/upgrade/t_manuals.py \
	tests/upgrade/t_private.py \
	tests/upgrade/t_rolling.sh
CI_TESTS += $(upgrade_scripts)
TESTS += tests/upgrade/t_interface.sh tests/upgrade/t_version.sh
EXTRA_DIST += $(upgrade_scripts) tests/upgrade/build-release \
	tests/upgrade/manuals \
	tests/upgrade/interface.txt tests/upgrade/list-interface \
	tests/upgrade/scenario.sh tests/upgrade/t_interface.sh \
	tests/upgrade/t_version.sh tests/upgrade/users.sql

# Appends what is new to interface.txt.
.PHONY: interface clean-releases
interface: all
	srcdir=$(srcdir) $(srcdir)/tests/upgrade/t_interface.sh --append

clean-local: clean-releases
clean-releases:
	-rm -rf build-releases
