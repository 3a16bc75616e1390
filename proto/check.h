/*
 * check.h - how the worker that checks a held kind reports its result.
 */
#ifndef PAYONCE_PROTO_CHECK_H
#define PAYONCE_PROTO_CHECK_H

/*
 * The worker's exit code is the result of its last key check: EXIT_CODE_OK,
 * EXIT_CODE_SECRET or EXIT_CODE_DOWN.  The first bit is added if the paid URL
 * is down, and the second if a check has passed before the last one failed.
 */
constexpr int CHECK_URL_DOWN = 32;
constexpr int CHECK_FLICKERS = 64;

#endif
