# bundle/: payonce with its libraries and PostgreSQL, as a tarball and a wheel
EXTRA_DIST += bundle/build bundle/launcher.py bundle/pack.py bundle/toolchain

.PHONY: bundle
bundle:
	@$(srcdir)/bundle/build $(VERSION)

clean-local: clean-bundle
.PHONY: clean-bundle
clean-bundle:
	rm -rf build-bundle payonce-*-linux-*.tar.xz payonce-*.whl
