#!/bin/sh
# The cases of t_rerun_progress.py that guard money.
exec "$(dirname "$0")/../python" runs/t_rerun_progress.py HeldVendor.test_a_limit_holds Headers \
    Clock.test_the_loss_is_told_at_once Clock.test_which_times_count \
    Downloads.test_a_file_outlives_its_container Stuck.test_a_file_that_is_gone Waited \
    Downloads.test_only_a_final_status_is_recalled \
    Downloads.test_the_first_start_gets_a_copy_only_of_a_file \
    Stuck.test_a_file_that_the_program_has_deleted \
    Stuck.test_the_content_of_a_file_is_no_error
