/*
 * reasons.c - the machine words of a row as sentences.  Pure.
 *
 * A word that is not here is shown as it is, with the row's own detail.
 */
#include <string.h>

#include "common/task/task.h"
#include "frontend/lib/report/report.h"

struct reason {
	const char	*status;	/* NULL: the same for all */
	const char	*word;		/* "http_" stands for http_503 too */
	const char	*sentence;
};

static const struct reason reasons[] = {
	/* parked */
	{ NULL, "died_in_send_window", "The worker died after it was allowed "
	    "to send and before the provider's response was saved: it may have "
	    "been billed." },
	{ NULL, "parked_by_user", "Its user stopped waiting for the response: "
	    "it may have been billed, and a late response is still saved." },
	{ NULL, "host_waived", "A host that was lost with its receipts may "
	    "have sent it before the database lost commits: it may have been "
	    "billed." },
	{ NULL, "batch_parked", "The outcome of its vendor batch is unknown; "
	    "one resolve of that task decides all its rows." },
	{ NULL, "lines_missing", "The vendor batch has ended, and some of its "
	    "rows have no line, or an unclear one, in its results." },
	{ NULL, "results_expired", "The vendor batch has ended, but the vendor "
	    "no longer has its results." },
	{ NULL, "results_unreadable", "The vendor batch has ended, but its "
	    "results could not be downloaded or read." },
	{ NULL, "batch_foreign", "The adopted vendor batch is not this "
	    "task's, so it says nothing about these rows." },
	{ NULL, "batch_retry", "Its request in a vendor batch failed at no "
	    "cost, and is sent again." },
	{ NULL, "batch_other_line", "The results of its vendor batch had a "
	    "further line for it, which is kept." },
	{ NULL, "batch_expired", "Its vendor batch expired before it ran." },
	{ NULL, "batch_full", "The vendor's queue was too full for its vendor "
	    "batch." },
	{ NULL, "batch_invalid", "Its vendor batch was refused because of "
	    "another row." },
	{ NULL, "batch_unsent", "Its vendor batch was not sent." },
	{ NULL, "receipt_superseded", "A receipt came for an attempt that a "
	    "person or a later attempt had replaced; what it cost is "
	    "counted." },
	{ NULL, "accepted_without_id", "The provider accepted the request, "
	    "but its response had no readable request id." },
	{ NULL, "no_answer", "The request was sent and no response arrived: it "
	    "may have been billed." },
	{ NULL, "broken_answer", "The request was sent and the response was "
	    "cut off: it may have been billed." },
	{ "FAILED", "timeout", "The program ran longer than its kind's "
	    "timeout." },
	{ NULL, "timeout", "The request was sent and no response arrived in "
	    "time: it may have been billed." },
	{ NULL, "receipt_exists", "A receipt of this attempt says that a "
	    "request was sent: it may have been billed." },
	{ NULL, "answer_too_big", "The response was too large to read." },
	{ NULL, "refused_for_now", "The provider refused the key or applied a "
	    "rate limit, and the caller got that response.  Nothing was "
	    "billed." },
	{ NULL, "key_expired", "The provider refused a token, so its program "
	    "is run again; nothing was billed." },
	{ NULL, "stream_canceled", "Its stream was closed on request; what had "
	    "been generated may be billed." },
	{ NULL, "caller_left", "Nothing was sent: the caller had no "
	    "Idempotency-Key and was gone when its turn came, or the call "
	    "repeated one that was restored after a failover." },
	{ NULL, "blocked_by_hold", "Nothing was sent: its kind was held." },
	{ NULL, "blocked_by_outage", "Nothing was sent: its kind was held or "
	    "paused until the provider accepts requests again." },
	{ NULL, "blocked_by_budget", "Nothing was sent: the call did not fit "
	    "a budget." },
	{ NULL, "blocked_by_run_limit", "Nothing was sent: the call did not "
	    "fit its run's limit." },
	{ NULL, "blocked_without_price", "Nothing was sent: a budget applies, "
	    "and the call has no price." },
	{ NULL, "order_lost", "The database lost the input of this task, so it "
	    "cannot be sent again.  Repeat the order." },
	{ NULL, "not_delivered", "The webhook's endpoint did not accept the "
	    "event." },
	{ NULL, "stream_incomplete", "The stream ended without its final "
	    "event.  What arrived is kept." },
	{ NULL, "answer_not_judged", "The response does not prove whether the "
	    "request was accepted." },
	{ NULL, "gate_missed", "A response arrived although the request was "
	    "not seen to be sent: it may have been billed." },
	{ NULL, "unknown", "It is unknown whether the request was billed." },
	{ NULL, "poll_deadline", "The provider was polled until the deadline "
	    "and had not finished; it may still finish, and is polled slowly "
	    "for up to a week." },
	{ NULL, "ended_with_nothing", "The provider says that it is done, but "
	    "gave no result." },
	{ NULL, "gone", "The provider does not know the request any more." },
	{ "FAILED", "taken_back", "Its result came from another task's "
	    "request, and is withheld." },
	{ NULL, "taken_back", "A person has taken back the request id that was "
	    "entered." },
	{ NULL, "id_not_found", "The provider does not know the request id "
	    "that was entered." },
	{ NULL, "provider_gone", "The provider does not know the request any "
	    "more." },
	{ NULL, "foreign_poll_url", "The provider's poll URL is on a host that "
	    "its file does not allow." },
	{ NULL, "nothing_to_poll", "The provider cannot be asked for this "
	    "request by its id." },
	{ NULL, "not_json", "The provider's response is not JSON." },
	{ NULL, "json_too_deep", "The provider's response is JSON of more than "
	    "64 levels, which is not read." },
	{ NULL, "answer_of_another", "The provider's response was for another "
	    "request: the poll is repeated." },
	{ NULL, "no_status", "The provider's response does not state the "
	    "request's status." },
	{ NULL, "foreign_url", "The result is on a host that the provider's "
	    "file does not allow." },
	{ NULL, "artifact_lost", "The result is paid for and saved, but one of "
	    "its files cannot be downloaded." },
	{ NULL, "result_too_large", "The result is too long to look for its "
	    "files in; all of it is kept." },
	{ NULL, "input_unreadable", "The task's input, a long one, could not "
	    "be handed to its worker through the disk." },
	{ NULL, "store_refused", "Object storage refuses one of its files." },
	{ NULL, "store_unreadable", "The files of an earlier step could not be "
	    "fetched from object storage; `payonce doctor` checks it." },
	{ NULL, "lookup_failed", "The provider could not be asked for the "
	    "request." },
	{ NULL, "lookup_missed", "The provider does not show the request "
	    "(yet), or only some like it: that proves nothing." },
	{ NULL, "lookup_shared", "The provider shows one request with this "
	    "input, and another task may have made it." },
	{ NULL, "not_found", "The provider does not show the request (yet), "
	    "or several like it: that proves nothing." },
	{ NULL, "unstorable", "The database cannot store the response; the "
	    "receipt has it." },
	/* failed */
	{ "FAILED", "http_", "The provider refused the request." },
	{ "PENDING", "http_", "The provider refused it for now; nothing was "
	    "billed." },
	{ NULL, "http_", "The provider's response has a status that proves "
	    "nothing: it may have been billed." },
	{ NULL, "rejected", "The provider refused the request." },
	{ NULL, "failed", "It failed, and no reason was given." },
	{ NULL, "provider_failed", "The provider says that it failed." },
	{ NULL, "provider_canceled", "The provider says that it was canceled "
	    "there." },
	{ NULL, "failed_by_provider", "The provider says that it failed." },
	{ NULL, "no_media", "The model responded without the picture, sound or "
	    "video, or its pictures were blacked out. It may have billed "
	    "that." },
	{ NULL, "canceled_by_provider", "The provider says that it was "
	    "canceled there." },
	{ NULL, "max_requeues", "It was started too often." },
	{ NULL, "bad_input", "Nothing was sent: the input does not fit the "
	    "provider's template, or what it takes from another step is not "
	    "there." },
	{ NULL, "exit_", "The program ended with an error." },
	{ NULL, "signal_", "The program was ended by a signal." },
	{ NULL, "bad_output", "The program's output is not JSON." },
	{ NULL, "output_too_big", "The program printed too much." },
	{ NULL, "too_many_files", "The program left too many files in its "
	    "output directory." },
	{ NULL, "bad_file_name", "The program gave a file a name that is not "
	    "UTF-8: let it take another one, and enqueue the task again." },
	/* back in the queue */
	{ NULL, "throttled", "The provider asks to slow down; nothing was "
	    "billed." },
	{ NULL, "account", "The provider refuses the key or the account: its "
	    "kind is held until that is fixed; nothing was billed." },
	{ NULL, "breaker", "Its kind is held because several submissions in a "
	    "row got no usable response." },
	{ NULL, "results", "Its kind is held because several paid results in "
	    "a row could not be downloaded or read." },
	{ NULL, "budget", "Its budget has too little left; nothing was "
	    "sent." },
	{ NULL, "reserved", "What its budget has left is reserved for requests "
	    "in flight; it starts when they have settled." },
	{ NULL, "unsent", "Nothing was sent." },
	{ NULL, "not_sent", "Nothing was sent." },
	{ NULL, "not_started", "It was released before it had started." },
	{ NULL, "drain", "payonced stopped, or reloaded its configuration; "
	    "nothing was sent." },
	{ NULL, "leaving", "The worker was shutting down; nothing was sent." },
	{ NULL, "connection_closed", "The provider closed an idle connection; "
	    "nothing was sent." },
	{ NULL, "mark_timeout", "The database did not reply in time; nothing "
	    "was sent." },
	{ NULL, "mark_lost", "The database's permission to send was lost; "
	    "nothing was sent." },
	{ NULL, "gateway_silent", "Its caller's gateway does not respond; the "
	    "call waits up to 30 seconds for it, and nothing was sent." },
	{ NULL, "gate_refused", "The last check before sending failed; nothing "
	    "was sent." },
	{ NULL, "deadman_failed", "The host could not arm the timer that ends "
	    "a late worker; nothing was sent." },
	{ NULL, "orphaned", "The worker's supervisor was gone; the worker "
	    "stopped before it did more." },
	{ NULL, "receipt_unwritable", "The host cannot write receipts: free "
	    "some space in state_dir/receipts; nothing was sent." },
	{ NULL, "no_memory", "The host had no memory left for it." },
	{ NULL, "lease_lost", "The lease ended before it was done." },
	{ NULL, "upload_failed", "A file that it takes from another step could "
	    "not be given to the provider; nothing was sent." },
	{ NULL, "quote_failed", "The provider did not say what it would "
	    "cost; nothing was sent." },
	{ NULL, "connect_timeout", "The provider could not be reached in "
	    "time; nothing was sent." },
	{ NULL, "connect_failed", "No connection to the provider: check the "
	    "host's network; nothing was sent." },
	{ NULL, "resolve_failed", "The provider's host name has no address: "
	    "see the host's DNS; nothing was sent." },
	{ NULL, "tls_failed", "The provider's certificate or TLS was refused: "
	    "see the host's clock and CA certificates; nothing was sent." },
	{ NULL, "worker_died", "The worker died; nothing had been sent." },
	{ NULL, "guard_died", "The process that watches the program died." },
	{ NULL, "tempfail", "The program asks to be run again later." },
	{ NULL, "trying_again", "It has failed at no cost, and is tried "
	    "again." },
	/* canceled, decided */
	{ NULL, "canceled", "It was canceled; nothing was sent." },
	{ NULL, "expired", "It was still unsent at its deadline, and cost "
	    "nothing." },
	{ NULL, "not_tried", "This fallback was not sent, because its step "
	    "may have been billed, or was refused or given up." },
	{ NULL, "not_needed", "This fallback was not needed, because its step "
	    "has succeeded." },
	{ NULL, "parent_failed", "A task before it did not succeed." },
	{ NULL, "resolved", "A person decided." },
};

/* A word that ends in "_" stands for all that begin with it. */
static bool
is_word(const struct reason *r, const char *reason)
{
	size_t	 len = strlen(r->word);

	if (r->word[len - 1] == '_')
		return strncmp(r->word, reason, len) == 0;
	return strcmp(r->word, reason) == 0;
}

const char *
words_hold(const char *reason)
{
	if (strcmp(reason, "account") == 0)
		return "the key or the account does not work";
	if (strcmp(reason, "breaker") == 0)
		return "too many submissions in a row got no usable response";
	if (strcmp(reason, "results") == 0)
		return "paid results cannot be downloaded or read";
	return strcmp(reason, "operator") == 0 ? "a person held it" : NULL;
}

const char *
words_reason(const char *status, const char *reason)
{
	size_t	 i;

	if (reason == NULL)
		return NULL;
	for (i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++)
		if ((reasons[i].status == NULL ||
		    strcmp(reasons[i].status, status) == 0) &&
		    is_word(&reasons[i], reason))
			return reasons[i].sentence;
	return NULL;
}

bool
words_is_sent_later(const char *reason)
{
	return reason != NULL && strcmp(reason, "host_waived") == 0;
}

/* What a change means: [from][to].  A new task comes from the last row. */
static const char *const
sentences[TASK_STATUS_MAX + 1][TASK_STATUS_MAX] = {
	[TASK_STATUS_MAX] = {
		[TASK_PENDING] = "enqueued, ready to be claimed",
		[TASK_WAITING] = "enqueued, waits for the tasks before it",
	},
	[TASK_WAITING] = {
		[TASK_PENDING] = "the tasks before it are done: ready",
		[TASK_CANCELED] = "canceled before it was ready",
		[TASK_FAILED] = "failed, nothing was sent",
	},
	[TASK_PENDING] = {
		[TASK_RUNNING] = "claimed: a worker prepares it",
		[TASK_FAILED] = "failed, nothing was sent",
		[TASK_CANCELED] = "canceled, nothing was sent",
	},
	[TASK_RUNNING] = {
		[TASK_PENDING] = "back in the queue: nothing was billed",
		[TASK_RUNNING] = "continues",
		[TASK_SUBMITTED] = "the provider accepted it and gave its id",
		[TASK_SUCCEEDED] = "succeeded, the result is saved",
		[TASK_FAILED] = "failed",
		[TASK_CANCELED] = "canceled, nothing was sent",
		[TASK_OUTCOME_UNKNOWN] = "parked: a person must decide",
	},
	[TASK_SUBMITTED] = {
		[TASK_SUBMITTED] = "continues with its request id, without "
		    "paying again",
		[TASK_SUCCEEDED] = "succeeded, the result is saved",
		[TASK_FAILED] = "the provider says that it failed",
		[TASK_CANCELED] = "canceled at the provider, which may bill "
		    "it",
		[TASK_OUTCOME_UNKNOWN] = "parked: a person decides",
	},
	[TASK_OUTCOME_UNKNOWN] = {
		[TASK_SUBMITTED] = "the request id was found: it continues "
		    "without paying again",
		[TASK_PENDING] = "a person decided to send it again",
		[TASK_FAILED] = "a person gave it up",
		[TASK_SUCCEEDED] = "its result was found",
		[TASK_OUTCOME_UNKNOWN] = "still parked",
	},
};

/* Events that do not change the status, and those that say more than it. */
static const struct {
	const char	*reason;
	const char	*sentence;
} by_reason[] = {
	{ "marked", "about to send: from here on it may be billed" },
	{ "result_saved", "the result is saved; its files are fetched" },
	{ "lease_expired", "the worker is gone: its lease ended" },
	{ "recovered", "taken over in the state that the row records" },
	{ "cancel_requested", "asked to cancel it" },
	{ "given_up", "its run no longer replays this response" },
	{ "asked_again", "its client sent the same again, and is given this "
	    "one" },
	{ "order_restored", "the database had lost the order; a receipt "
	    "restored it" },
	{ "recheck", "still parked; the provider is asked again, for free" },
	{ "recheck_found", "the provider has it: it continues without paying "
	    "again" },
	{ "note", "a note from its worker" },
	{ "resolved_adopt", "a person found its request id: it continues "
	    "without paying again" },
	{ "resolved_requeue", "a person decided to send it again" },
	{ "resolved_failed", "a person gave it up" },
	{ "resolved_succeeded", "a person supplied its result" },
	{ "resolved_unadopt", "parked: a person took the entered id back" },
	{ "taken_back", "failed: a person took a wrong result back" },
	{ "parent_taken_back", "waits again: the result of a task before it "
	    "was taken back" },
	{ "cost_corrected", "a person corrected the amount" },
	{ "callback", "the provider's callback named the request id, and a "
	    "poll confirmed it" },
	{ "callback_late", "a callback shows that the provider accepted an "
	    "attempt that was given up" },
	{ "receipt_submitted", "the local receipt holds the request id: it "
	    "continues without paying again" },
	{ "receipt_result", "the local receipt holds the result" },
	{ "receipt_rejected", "the local receipt says that the provider "
	    "refused it: nothing was billed" },
	{ "receipt_unsent", "the local receipt proves that nothing was sent" },
	{ "receipt_superseded", "a late receipt arrived: kept as a note only" },
	{ "request_id_shared", "another task has the same request id" },
	{ "parent_failed", "canceled: a task before it did not succeed" },
	{ "not_needed", "not needed: its step has succeeded" },
	{ "trying_again", "failed at no cost: it is tried again" },
	{ "awaits_receipts", "failed, but a host that has not reported since "
	    "the restore may have tried it again" },
	{ "max_requeues", "failed: it was started too often" },
};

const char *
story_sentence(const char *from, const char *to, const char *reason)
{
	enum task_status	 f = TASK_STATUS_MAX, t;
	const char		*s = NULL;
	size_t			 i;

	for (i = 0; reason != NULL && i < sizeof(by_reason) /
	    sizeof(by_reason[0]); i++)
		if (strcmp(by_reason[i].reason, reason) == 0)
			return by_reason[i].sentence;
	if ((from == NULL || task_status_parse(from, &f) == 0) &&
	    to != NULL && task_status_parse(to, &t) == 0)
		s = sentences[f][t];
	return s != NULL ? s : to != NULL ? words_status(to) : "?";
}

bool
story_is_worth_saying(const char *reason)
{
	static const char *const	 plain[] = { "enqueued", "claimed",
		    "marked", "accepted", "result_saved", "lease_expired",
		    "recovered", "parents_succeeded", "completed",
		    "canceled", "cancel_requested", "succeeded", "done",
		    "asked_again", "given_up", "note",
		    "request_id_shared", "recheck", "recheck_found",
		    "trying_again", "awaits_receipts", "cost_corrected" };
	size_t				 i;

	if (reason == NULL || strncmp(reason, "resolved_", 9) == 0 ||
	    strncmp(reason, "receipt_", 8) == 0)
		return false;
	for (i = 0; i < sizeof(plain) / sizeof(plain[0]); i++)
		if (strcmp(plain[i], reason) == 0)
			return false;
	return true;
}
