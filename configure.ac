dnl payonce: paid calls run once, from a durable PostgreSQL task table.

dnl Flags of ours go into AM_* only: CFLAGS and LDFLAGS belong to the user.

dnl PAYONCE_TRY_FLAG(VARIABLE, FLAG): append FLAG to VARIABLE when a program
dnl with a large array compiles and links with it.
AC_DEFUN([PAYONCE_TRY_FLAG], [
	payonce_save_CFLAGS="$CFLAGS"
	CFLAGS="$CFLAGS -Werror $2"
	AC_MSG_CHECKING([whether $CC takes $2])
	AC_LINK_IFELSE([AC_LANG_PROGRAM([[#include <string.h>]],
	    [[char a[65536]; memset(a, 1, sizeof(a)); return a[4711] - 1;]])],
	    [AC_MSG_RESULT([yes]); $1="$$1 $2"],
	    [AC_MSG_RESULT([no])])
	CFLAGS="$payonce_save_CFLAGS"
])

AC_DEFUN([PAYONCE_WARNINGS], [
	AC_ARG_ENABLE([werror], [AS_HELP_STRING([--enable-werror],
	    [warnings are errors])], [], [enable_werror=no])
	WARN_CFLAGS="-Wall -Wextra -Wshadow -Wstrict-prototypes \
-Wmissing-prototypes -Wpointer-arith -Wwrite-strings -Wformat=2 -Wundef -Wvla \
-Wjump-misses-init"
	AS_IF([test "x$enable_werror" = xyes],
	    [WARN_CFLAGS="$WARN_CFLAGS -Werror"])
	AC_SUBST([WARN_CFLAGS])
])

AC_DEFUN([PAYONCE_SANITIZER], [
	AC_ARG_ENABLE([sanitizer], [AS_HELP_STRING([--enable-sanitizer=LIST],
	    [build with sanitizers, e.g. address,undefined])],
	    [], [enable_sanitizer=no])
	SAN_CFLAGS=""
	# libFuzzer's counters need a sanitizer's runtime in every program.
	AS_IF([test "x$enable_fuzz" = xyes], [
		AS_IF([test "x$enable_sanitizer" = xno],
		    [enable_sanitizer=address,undefined])
		enable_sanitizer="$enable_sanitizer,fuzzer-no-link"
	])
	AS_IF([test "x$enable_sanitizer" != xno && test "x$enable_sanitizer" != x], [
		SAN_CFLAGS="-fsanitize=$enable_sanitizer -fno-omit-frame-pointer -fno-sanitize-recover=all"
		AC_DEFINE([PAYONCE_SANITIZED], [1],
		    [A sanitizer traces its own process and loads first.])
	])
	AC_SUBST([SAN_CFLAGS])
	AM_CONDITIONAL([SANITIZER], [test "x$SAN_CFLAGS" != x])
])

dnl On by default; a sanitizer build switches it off, they do not mix.
AC_DEFUN([PAYONCE_HARDENING], [
	AC_ARG_ENABLE([hardening], [AS_HELP_STRING([--disable-hardening],
	    [no hardening flags])], [], [enable_hardening=yes])
	HARD_CFLAGS=""
	HARD_LDFLAGS=""
	AS_IF([test "x$enable_hardening" = xyes && test "x$SAN_CFLAGS" = x], [
		AS_CASE(["$CFLAGS $CPPFLAGS"], [*_FORTIFY_SOURCE*], [],
		    [*-O[[123s]]*], [PAYONCE_TRY_FLAG([HARD_CFLAGS], [-D_FORTIFY_SOURCE=2])])
		for payonce_flag in -fstack-protector-strong \
		    -fstack-clash-protection -fcf-protection \
		    -ftrivial-auto-var-init=zero -fno-strict-aliasing -fPIE; do
			PAYONCE_TRY_FLAG([HARD_CFLAGS], [$payonce_flag])
		done
		for payonce_flag in -pie -Wl,-z,relro -Wl,-z,now \
		    -Wl,-z,noexecstack; do
			PAYONCE_TRY_FLAG([HARD_LDFLAGS], [$payonce_flag])
		done
	])
	AC_SUBST([HARD_CFLAGS])
	AC_SUBST([HARD_LDFLAGS])
])

AC_PREREQ([2.69])
AC_INIT([payonce], [0.17.0])
AC_CONFIG_SRCDIR([common/task/task.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_REQUIRE_AUX_FILE([test-driver])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects -Wall parallel-tests dist-xz no-dist-gzip])
AM_SILENT_RULES([yes])
AC_USE_SYSTEM_EXTENSIONS
AC_PROG_CC
AM_PROG_AR
dnl automake's default is "cru", and binutils warns about the u
AC_SUBST([ARFLAGS], [cr])
AC_PROG_RANLIB
AC_PROG_AWK
AC_PROG_SED
AC_SYS_LARGEFILE

dnl The sources are C23, with its embed directive.
AC_MSG_CHECKING([whether $CC is GCC 16 or Clang 22, or later])
AC_COMPILE_IFELSE([AC_LANG_SOURCE([[
#if __GNUC__ < 16 && __clang_major__ < 22
#error too old
#endif
]])], [AC_MSG_RESULT([yes])], [AC_MSG_RESULT([no])
	AC_MSG_ERROR([$CC is older than GCC 16 and Clang 22.  Name one of them in CC; Debian has the latter: apt-get install clang-22 && export CC=clang-22])])

PKG_PROG_PKG_CONFIG([0.29])
PKG_CHECK_MODULES([BSD], [libbsd-overlay])
PKG_CHECK_MODULES([CRYPTO], [libcrypto])
PKG_CHECK_MODULES([EVENT], [libevent_core])
PKG_CHECK_MODULES([EVHTTP], [libevent_extra])
PKG_CHECK_MODULES([DECODE], [zlib libzstd])
PKG_CHECK_MODULES([PQ], [libpq >= 14])
PKG_CHECK_MODULES([CURL], [libcurl >= 7.80 libssl libcrypto])
# for workbooks
PKG_CHECK_MODULES([XLSX], [libzip >= 1.0 expat >= 2.2])
PKG_CHECK_MODULES([CONFUSE], [libconfuse])
# for payonce-mock and the tests
PKG_CHECK_MODULES([JSON], [json-c])
AC_CHECK_LIB([csv], [csv_parse], [AC_SUBST([CSV_LIBS], [-lcsv])],
	[AC_MSG_ERROR([libcsv is required (Debian: libcsv-dev)])])
PKG_CHECK_MODULES([MSGPACK], [msgpack-c], [],
	[PKG_CHECK_MODULES([MSGPACK], [msgpack])])
PKG_CHECK_MODULES([SECCOMP], [libseccomp])
PKG_CHECK_MODULES([CHECK], [check >= 0.15], [],
	[AC_MSG_WARN([make check needs libcheck, which is not there])])
dnl see tests/local.mk
AM_CONDITIONAL([NEVER], [false])

AC_ARG_ENABLE([fuzz], [AS_HELP_STRING([--enable-fuzz],
	[link the fuzz targets with libFuzzer (clang); else with a small driver])],
	[], [enable_fuzz=no])

PAYONCE_WARNINGS
PAYONCE_SANITIZER
PAYONCE_HARDENING

AC_ARG_ENABLE([inject], [AS_HELP_STRING([--enable-inject],
	[named fault points for the crash tests (never in production)])],
	[], [enable_inject=no])
AS_IF([test "x$enable_inject" = xyes],
	[AC_DEFINE([PAYONCE_INJECT], [1], [Fault points are compiled in])])
AM_CONDITIONAL([INJECT], [test "x$enable_inject" = xyes])

AM_CONDITIONAL([FUZZ], [test "x$enable_fuzz" = xyes])

AC_CONFIG_FILES([Makefile])
AC_OUTPUT
