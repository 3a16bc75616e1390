/*
 * sanitizer.h - where a sanitizer build writes its reports.
 */
#ifndef PAYONCE_SANITIZER_H
#define PAYONCE_SANITIZER_H

/* The directory of log_path in ASAN_OPTIONS.  NULL in any other build. */
const char	*sanitizer_report_dir(void);

#endif
