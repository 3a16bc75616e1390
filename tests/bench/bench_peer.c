/*
 * bench_peer.c - the same generations, ordered by graphile-worker or DBOS from
 * the same PostgreSQL and the same mock: what a task queue costs that promises
 * nothing about money.  They come from npm and need Node.js 22.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/num.h"
#include "tests/bench/bench.h"

/* What npm brings stays in one folder for the whole run. */
#define PEER_INSTALL							\
	"test \"$(node --version 2>/dev/null | tr -dc '0-9.' | "	\
	"cut -d . -f 1)\" -ge 22 2>/dev/null && cd '%s' && "		\
	"cp '%s'/tests/bench/peer/* . && npm ci --no-audit --no-fund "	\
	"--ignore-scripts >npm.log 2>&1"

double
bench_peer(const char *name, int64_t tasks, int in_flight)
{
	struct rig *r = bench_open_tls(NULL, NULL);
	const char *argv[] = { "sh", "-c", NULL, NULL };
	char *said = NULL;
	int64_t rate = 0;

	argv[2] = rig_printf(PEER_INSTALL, r->work_dir, rig_srcdir());
	if (rig_run(r, argv, NULL) != 0) {
		bench_print(rig_printf("%s, %d in flight", name,
		    in_flight), "not measured: needs Node.js 22 and npm");
		rig_close(&r);
		return 0;
	}
	argv[2] = rig_printf("cd '%s' && NODE_EXTRA_CA_CERTS='%s/ca.pem' "
	    "exec node %s.mjs '%s' 'https://127.0.0.1:%d/fal' . %lld %d",
	    r->work_dir, r->dir, name, r->conninfo,
	    r->mock_port, (long long)tasks, in_flight);
	if (rig_run(r, argv, &said) != 0)
		RIG_FAIL(r, "%s.mjs failed", name);
	said[strcspn(said, "\n")] = '\0';
	bench_print(rig_printf("%s, %d in flight", name, in_flight),
	    "%s", said);
	said[strcspn(said, " ")] = '\0';
	if (num_parse_i64(said, 0, INT32_MAX, &rate) != 0)
		RIG_FAIL(r, "%s.mjs says no number", name);
	free(said);
	/* the bill is the peer's, and payonce has no rows for it */
	if (truncate(r->ledger, 0) == -1)
		RIG_FAIL(r, "the ledger cannot be emptied");
	rig_close(&r);
	return (double)rate;
}
