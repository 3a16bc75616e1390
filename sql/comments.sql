-- comments.sql - describes the schema for psql's \d+, \dt+, \dv+ and \df+, and for schema.sql.
--
-- Every table, each column of generation_task, and each function and view that the user docs
-- show has one sentence here, which tools/check-schema enforces.  schema.sql takes the order of
-- its tables and its "Layer" headings from this file.  A table is listed under the layer whose
-- subject it is, though other layers may use it.

COMMENT ON TABLE payonce.generation_task IS
    'One row for each task, which is a paid request or an execution of a local program: its '
    'order, status, lease, current attempt, cost and result.';

COMMENT ON COLUMN payonce.generation_task.id IS
    'The task''s number; the numbers have gaps after a database restart or failover.';
COMMENT ON COLUMN payonce.generation_task.job_id IS
    'The job, batch or run that the task belongs to, or a number by which an application groups '
    'its tasks.';
COMMENT ON COLUMN payonce.generation_task.step IS
    'The name of the task''s step in its job.';
COMMENT ON COLUMN payonce.generation_task.customer IS
    'The customer whose costs and budgets the task counts toward.';
COMMENT ON COLUMN payonce.generation_task.kind IS
    'The named queue, which determines the task''s workers and limits.';
COMMENT ON COLUMN payonce.generation_task.provider IS
    'The provider that gets the request, set at the latest by the first claim; NULL for a local '
    'program.';
COMMENT ON COLUMN payonce.generation_task.model IS
    'The model that the order names, or else the one that a claim has taken from the kind.';
COMMENT ON COLUMN payonce.generation_task.status IS
    'The task''s state; SUCCEEDED, FAILED and CANCELED are final, and OUTCOME_UNKNOWN means that '
    'it is parked.';
COMMENT ON COLUMN payonce.generation_task.reason IS
    'A machine-readable code that says why the task waits, has failed, was canceled or is parked.';
COMMENT ON COLUMN payonce.generation_task.detail IS
    'A message for people that explains the reason, often in the provider''s words.';
COMMENT ON COLUMN payonce.generation_task.priority IS
    'The order in which a kind''s tasks are claimed, from 0 to 32767, lowest first.';
COMMENT ON COLUMN payonce.generation_task.turn IS
    'The task''s position in the round-robin among the customers of its kind and priority; 0 if '
    'it has none.';
COMMENT ON COLUMN payonce.generation_task.run_at IS
    'The earliest time at which the task may be claimed, as ordered or as postponed by a backoff '
    'or a budget.';
COMMENT ON COLUMN payonce.generation_task.due IS
    'False while the task waits for run_at, so that a claim can skip it by an index; tick() sets '
    'it when that time has come.';
COMMENT ON COLUMN payonce.generation_task.dedupe_key IS
    'The order''s idempotency key: a repeated order with this key gets this task instead of a new '
    'one.';
COMMENT ON COLUMN payonce.generation_task.input IS
    'The ordered input; {} after a purge, and in a restored task until its order is repeated.';
COMMENT ON COLUMN payonce.generation_task.sent_input IS
    'The input with its references to steps and attachments resolved, or a JSON string that says '
    'why it cannot be sent.';
COMMENT ON COLUMN payonce.generation_task.parent_count IS
    'The number of tasks that must succeed before this one starts, which task_dep lists.';
COMMENT ON COLUMN payonce.generation_task.files_host IS
    'The host that has the files which the task needs, and so must run it; empty if any host may, '
    'and "vendor batch" while it waits for a carrier.';
COMMENT ON COLUMN payonce.generation_task.lease_owner IS
    'The supervisor process that holds the task, as HOST#LIFE, or "vendor batch" while it follows '
    'a carrier.';
COMMENT ON COLUMN payonce.generation_task.lease_token IS
    'The fencing token of the latest lease, which a worker''s writes must match; it is kept after '
    'the lease ends.';
COMMENT ON COLUMN payonce.generation_task.lease_expires_at IS
    'When the task''s lease ends at the latest; infinity while it lasts as long as its owner''s '
    'row in host_lease.';
COMMENT ON COLUMN payonce.generation_task.requeues IS
    'How often the task was returned to the queue for a cause that counts toward max_requeues, '
    'such as a worker''s crash.';
COMMENT ON COLUMN payonce.generation_task.attempt IS
    'The number of the current attempt, from 1; past_attempt has the earlier ones.';
COMMENT ON COLUMN payonce.generation_task.max_attempts IS
    'A step''s "attempts": how many failures that cost nothing it takes to end the task.';
COMMENT ON COLUMN payonce.generation_task.is_optional IS
    'A step''s "optional": if it fails, its dependents and its job go on without it.';
COMMENT ON COLUMN payonce.generation_task.start_within_s IS
    'A step''s "start_within": the seconds for which it may stay unsent once it is ready.';
COMMENT ON COLUMN payonce.generation_task.expiry_cause IS
    'Why an expired step was not sent: outage, rate_limit, hold, limit, customer_limit or backlog.';
COMMENT ON COLUMN payonce.generation_task.start_by IS
    'When the step ends if it is still unsent; NULL until it is ready.';
COMMENT ON COLUMN payonce.generation_task.fallback_for IS
    'A step''s "fallback_for": the step in whose place it runs if that one has failed at no cost.';
COMMENT ON COLUMN payonce.generation_task.submit_started_at IS
    'The mark: it is committed before the paid request is sent, so from then on the attempt may '
    'have been billed.';
COMMENT ON COLUMN payonce.generation_task.mark_token IS
    'The lease token under which the mark was set; a receipt that says "unsent" clears only a '
    'mark with its own token.';
COMMENT ON COLUMN payonce.generation_task.send_until IS
    'Until when the paid request may still be in progress, so that resolve() refuses a requeue '
    'unless it is forced.';
COMMENT ON COLUMN payonce.generation_task.remote_request_id IS
    'The provider''s id of the generation, by which it is polled.';
COMMENT ON COLUMN payonce.generation_task.submitted_at IS
    'When the provider''s acceptance of the request was recorded.';
COMMENT ON COLUMN payonce.generation_task.poll_url IS
    'The URL for polling the request''s status, if the provider''s response gave one.';
COMMENT ON COLUMN payonce.generation_task.result_url IS
    'The URL for fetching the result, if the provider''s response gave one.';
COMMENT ON COLUMN payonce.generation_task.cancel_url IS
    'The URL for canceling the request, if the provider''s response gave one.';
COMMENT ON COLUMN payonce.generation_task.poll_deadline_at IS
    'When the task is parked if polling has still not shown its outcome.';
COMMENT ON COLUMN payonce.generation_task.own_id IS
    'payonce''s own id of the attempt, which serves as its idempotency key and in look-ups where '
    'the provider supports those.';
COMMENT ON COLUMN payonce.generation_task.idempotency_key IS
    'The key under which the request may be re-sent without a second charge; NULL if the provider '
    'supports none.';
COMMENT ON COLUMN payonce.generation_task.idempotency_expires_at IS
    'Until when the request may be re-sent under its idempotency key.';
COMMENT ON COLUMN payonce.generation_task.lookup_until IS
    'Until when recovery may ask the provider whether it has the request, if the response was '
    'lost.';
COMMENT ON COLUMN payonce.generation_task.fetch_before IS
    'When the result''s files expire at the provider, if that is known.';
COMMENT ON COLUMN payonce.generation_task.progress IS
    'The completed fraction from 0 to 1, if the provider or program reports it; 1 once a worker '
    'has finished the task.';
COMMENT ON COLUMN payonce.generation_task.progress_note IS
    'The latest progress message, which is cleared when the task ends or is parked.';
COMMENT ON COLUMN payonce.generation_task.cancel_requested_at IS
    'When a cancel was requested; a task in flight keeps its status until the outcome is known.';
COMMENT ON COLUMN payonce.generation_task.cost_estimated IS
    'What the current attempt counts as until it has a bill: its estimate, or more after a '
    'reservation or a correction; NULL if unknown.';
COMMENT ON COLUMN payonce.generation_task.cost_actual IS
    'The billed or computed cost of the current attempt; NULL means unknown, not free.';
COMMENT ON COLUMN payonce.generation_task.currency IS
    'The currency of cost_estimated and cost_actual.';
COMMENT ON COLUMN payonce.generation_task.result IS
    'The output and the list of saved files, or the provider''s error response if the task has '
    'failed.';
COMMENT ON COLUMN payonce.generation_task.result_at IS
    'When the provider''s result was first saved.';
COMMENT ON COLUMN payonce.generation_task.parked_at IS
    'When the task was parked; NULL unless its status is OUTCOME_UNKNOWN.';
COMMENT ON COLUMN payonce.generation_task.decided_by IS
    'The actor who has resolved the current attempt after it was parked.';
COMMENT ON COLUMN payonce.generation_task.created_at IS
    'When the task was ordered; a receipt names its task by this time together with the id.';
COMMENT ON COLUMN payonce.generation_task.updated_at IS
    'When the task''s state last changed, apart from its progress and the renewal of its lease.';
COMMENT ON COLUMN payonce.generation_task.finished_at IS
    'When the task reached a final status; NULL until then.';
COMMENT ON COLUMN payonce.generation_task.input_json IS
    'The input as it was written, if that differs from its jsonb form, so that the provider gets '
    'the members in the original order.';
COMMENT ON COLUMN payonce.generation_task.attachments IS
    'The ids of the attachments that the input refers to.';
COMMENT ON COLUMN payonce.generation_task.retried_as IS
    'The task that a retry has created to replace this one.';
COMMENT ON COLUMN payonce.generation_task.trace_id IS
    'The provider''s id of a synchronous or failed HTTP request; unlike remote_request_id, it is '
    'never polled.';
COMMENT ON COLUMN payonce.generation_task.purged_at IS
    'When the task''s content, such as its input and result, was erased.';
COMMENT ON COLUMN payonce.generation_task.cost_bound IS
    'The most that the request can cost by its own parameters, as computed for the mark; it may '
    'be approximate or a guess.';
COMMENT ON COLUMN payonce.generation_task.last_error IS
    'Why the task''s requests to its provider are failing, as in "poll: http 500: MESSAGE"; it is '
    'cleared when that request succeeds.';
COMMENT ON COLUMN payonce.generation_task.key_digest IS
    'A digest of the API key and base URL with which the attempt was sent, since "not found" '
    'under another key proves nothing.';
COMMENT ON COLUMN payonce.generation_task.progress_code IS
    'A machine-readable code for progress_note, such as "queue" or "cancel_sent".';
COMMENT ON COLUMN payonce.generation_task.wait_budget IS
    'The name of the budget for which the task waits, while its reason is "budget" or "reserved".';
COMMENT ON COLUMN payonce.generation_task.wait_cause IS
    'Why that budget does not admit the task: "limit", "no_price", "currency", "trial" or "held".';
COMMENT ON COLUMN payonce.generation_task.wait_key IS
    'While its reason is "reserved", the key by which the task is resumed; see wait_key().';
COMMENT ON COLUMN payonce.generation_task.is_guess IS
    'True if the latest mark has reserved a guessed bound under a hard limit.';
COMMENT ON COLUMN payonce.generation_task.wait_amount IS
    'The amount that the task needed to reserve when a limit last had no room for it.';
COMMENT ON COLUMN payonce.generation_task.cost_source IS
    'What the cost was based on at the mark, such as "quote", "firm", "guess", "estimate" or '
    '"unpriced".';
COMMENT ON COLUMN payonce.generation_task.cost_expected IS
    'The vendor''s quote or the plain estimate at the mark, without reservations or corrections, '
    'which reports compare with the bill.';
COMMENT ON COLUMN payonce.generation_task.expected_currency IS
    'The currency of cost_expected.';
COMMENT ON COLUMN payonce.generation_task.tariff IS
    'Identifies the model together with its configured prices; a bill above cost_announced raises '
    'later estimates with the same tariff.';
COMMENT ON COLUMN payonce.generation_task.cost_announced IS
    'The quote or the firm or open bound at the mark, against which the bill is checked.';
COMMENT ON COLUMN payonce.generation_task.cost_provisional IS
    'The part of cost_estimated that rests only on earlier bills of the task''s own job or '
    'customer, and expires with them.';
COMMENT ON COLUMN payonce.generation_task.cost_partial IS
    'The priced part of the cost, which is a lower bound, if the response shows paid work that '
    'has no price.';
COMMENT ON COLUMN payonce.generation_task.is_id_unconfirmed IS
    'True if a person has entered remote_request_id and no poll of it has succeeded yet.';
COMMENT ON COLUMN payonce.generation_task.last_error_at IS
    'Since when the request that last_error names has been failing.';
COMMENT ON COLUMN payonce.generation_task.deferred_at IS
    'When a budget last deferred the task; a wakeup applies only to tasks that were deferred '
    'before it was requested.';
COMMENT ON COLUMN payonce.generation_task.cost_uncorrected IS
    'What cost_estimated would be without a correction by earlier bills; NULL if no correction '
    'applied.';
COMMENT ON COLUMN payonce.generation_task.follows_kind IS
    'True if the order named no model, so that the task takes its kind''s current provider and '
    'model until it has a mark.';
COMMENT ON COLUMN payonce.generation_task.unsigned_input IS
    'Digests of the input without its URL signatures, which identify a repeated order after the '
    'input is lost or purged; NULL if nothing is signed.';
COMMENT ON COLUMN payonce.generation_task.unsigned_step IS
    'Digests of the step''s definition and its parents'' without URL signatures, which identify '
    'an unchanged step; NULL if nothing is signed.';

-- Layer base/

COMMENT ON TABLE payonce.attachment IS
    'Input files, each stored once under its digest; a large file continues in attachment_part.';
COMMENT ON TABLE payonce.attachment_part IS
    'The rest of each large attachment, in parts by offset.';
COMMENT ON TABLE payonce.attachment_upload IS
    'Which client or customer has uploaded each attachment, and when.';
COMMENT ON TABLE payonce.newest_links IS
    'The URLs in a task''s input, with the newest signatures that a repeat of its order has '
    'supplied.';
COMMENT ON TABLE payonce.provider_chat IS
    'The prompt { } and answer { } sections of each provider file, which say how to build a '
    'prompt and read an answer.';
COMMENT ON TABLE payonce.stopped_job IS
    'The runs and batches of a private instance that no command is serving, whose tasks are '
    'therefore not claimed.';
COMMENT ON TABLE payonce.collected_job IS
    'The stopped jobs whose sent requests are still polled and downloaded.';
COMMENT ON TABLE payonce.task_exception IS
    'Open tasks that are served although their job is stopped, or that wait for a key, a server '
    'or headers although it is not.';
COMMENT ON TABLE payonce.store_prefix IS
    'The object store prefixes that this installation has used or tried to use, and any other '
    'installation that has marked them.';
COMMENT ON TABLE payonce.numbering IS
    'One unlogged row, whose loss or change shows that the sequences may have gone back after a '
    'crash, failover or restore.';
COMMENT ON TABLE payonce.migration IS
    'The applied migrations with their checksums; the highest version is the schema''s version.';
COMMENT ON TABLE payonce.function_set IS
    'The checksums of each version of the functions and views that has been installed, oldest '
    'first.';
COMMENT ON TABLE payonce.client IS
    'Each client for which a gateway has had a key, with the kinds that it may order (NULL: all '
    'paid ones), and whether it is gateway.owner.';

-- Layer money/

COMMENT ON TABLE payonce.budget IS
    'The hard and soft spending limits, each with its period and the kind, provider, customer or '
    'job that it covers.';
COMMENT ON TABLE payonce.alert IS
    'The budget thresholds that have been reported, so that each is reported once in a period.';
COMMENT ON TABLE payonce.deferral IS
    'Tasks that a budget has refused, and whose queues are still being deferred in portions.';
COMMENT ON TABLE payonce.wakeup IS
    'Pending requests to wake a customer''s deferred tasks, which are served in portions.';
COMMENT ON TABLE payonce.capped_reservation IS
    'Attempts that have reserved less than their maximum cost, because the limit had no more '
    'left.';
COMMENT ON TABLE payonce.bound_caveat IS
    'Why limits are only approximate for some requests of a kind, with an example task.';
COMMENT ON TABLE payonce.spend_day IS
    'The costs and tokens of ended tasks by day, kind, provider, model, customer and currency; '
    'recent rows are not yet summed.';
COMMENT ON TABLE payonce.spend_total IS
    'The counts, costs and tokens of ended tasks over all time, by kind, provider, currency and '
    'status.';
COMMENT ON TABLE payonce.list_price IS
    'The price lists of the configured providers, from which estimates are computed.';
COMMENT ON TABLE payonce.price IS
    'The average of the recent bills for each kind and model.';
COMMENT ON TABLE payonce.recent_bill IS
    'The latest bills of models that have cost more than their quote or firm bound, by which '
    'later estimates are corrected.';
COMMENT ON TABLE payonce.missing_fee IS
    'Paid work that a response has shown and that has no price, with an example task for each '
    'job, kind, model, fee and day.';
COMMENT ON TABLE payonce.server_error IS
    'Requests with an open bound that the vendor has answered with status 500, and what each '
    'counts as once its run or batch buys it again.';
COMMENT ON TABLE payonce.duration IS
    'The latest generation times of each kind and model, which schedule polls and predict the '
    'remaining time.';

-- Layer task/

COMMENT ON TABLE payonce.task_dep IS
    'The dependencies between tasks: a child starts only after all its parents have succeeded.';
COMMENT ON TABLE payonce.task_event IS
    'The history of each task: its transitions and other events, with their reason, actor and '
    'host.';
COMMENT ON TABLE payonce.past_attempt IS
    'The request ids, costs and results of attempts as they were before a requeue, a decision or '
    'a receipt replaced them.';
COMMENT ON TABLE payonce.queue IS
    'The current position of the round-robin among customers, for each kind, files_host and '
    'priority.';
COMMENT ON TABLE payonce.job IS
    'Groups of tasks: a job of named steps, a batch or a run.';
COMMENT ON TABLE payonce.unsettled IS
    'Ended tasks whose children were locked at the time, and are still to be started or canceled.';
COMMENT ON TABLE payonce.kind IS
    'The settings of each kind as a host last configured it, such as its provider, estimate and '
    'limits across all hosts.';
COMMENT ON TABLE payonce.kind_hold IS
    'The kinds that are on hold and start no tasks, with the cause and the state of their probes.';
COMMENT ON TABLE payonce.missed_result IS
    'The paid tasks that were parked without their results since their kind''s last success.';
COMMENT ON TABLE payonce.kind_pause IS
    'The kinds or models whose submissions a supervisor has paused, as after a rate limit, for '
    'status reports.';
COMMENT ON TABLE payonce.kind_event IS
    'The history of each kind''s holds, pauses and releases, with their reason and actor.';
COMMENT ON TABLE payonce.outage IS
    'The health of each kind that has had trouble: its score of bad responses, since when it is '
    'down, why, and when that was last reported.';
COMMENT ON TABLE payonce.overdue_request IS
    'The requests that wait far longer than usual for the first byte of a response.';
COMMENT ON TABLE payonce.first_rows IS
    'The tasks that a private batch has tried while none has succeeded, so that it can stop early '
    'if all have the same error.';
COMMENT ON TABLE payonce.host IS
    'Each host''s supervisor, with its kinds, its last heartbeat and how far it has applied its '
    'receipts.';
COMMENT ON TABLE payonce.host_lease IS
    'The lease of each supervisor process, which covers all the tasks that it holds.';
COMMENT ON TABLE payonce.host_conf IS
    'The providers, models and budgets that each host''s configuration listed when it was last '
    'loaded.';
COMMENT ON TABLE payonce.store_reader IS
    'The hosts that can fetch other hosts'' files from the object store.';
COMMENT ON TABLE payonce.recheck IS
    'The latest free poll, download or look-up for each parked task, with its lease and finding, '
    'and when the next slow poll is due.';
COMMENT ON TABLE payonce.candidate IS
    'The provider''s requests that may be a lost attempt''s, but whose input files cannot be '
    'compared with the task''s.';
COMMENT ON TABLE payonce.callback IS
    'The attempts whose requests carry a callback URL, with the hash of its secret and the rate '
    'limit on the polls that it triggers.';
COMMENT ON TABLE payonce.unannounced IS
    'Parked attempts that a standing decision is expected to requeue, whose notifications are '
    'delayed until due_at.';
COMMENT ON TABLE payonce.incarnation IS
    'The database''s histories: a restore or failover begins a new one, whose barrier lasts until '
    'the hosts have applied their receipts.';
COMMENT ON TABLE payonce.restored_task IS
    'Maps each order that the database had lost to the task that was restored for it from a '
    'receipt.';
COMMENT ON TABLE payonce.restored_mark IS
    'When a request was sent, for attempts whose mark the database had lost.';
COMMENT ON TABLE payonce.purge_horizon IS
    'At most one row, with the creation time before which tasks may have been deleted by a purge.';
COMMENT ON TABLE payonce.vendor_batch IS
    'The vendor batches, each with the carrier task that sends it and the tasks that are its '
    'rows.';
COMMENT ON TABLE payonce.batch_queue IS
    'Each kind''s limits on the size and number of its vendor batches, as configured and as '
    'lowered after refusals.';

-- Layer gateway/

COMMENT ON TABLE payonce.call IS
    'The paid HTTP calls to the gateway, with their task, client and fingerprint, and whether the '
    'response was delivered.';
COMMENT ON TABLE payonce.call_request IS
    'The HTTP request of a gateway call, which is kept until its task has ended.';
COMMENT ON TABLE payonce.call_body IS
    'The large request bodies of gateway calls, in parts by offset.';
COMMENT ON TABLE payonce.call_result IS
    'The provider''s final response that was relayed to a run, and whether the client has deleted '
    'the result at the provider.';
COMMENT ON TABLE payonce.call_object IS
    'Which client owns each object at a provider, such as a generation or an uploaded file.';
COMMENT ON TABLE payonce.account_name IS
    'The client name of the callers who send an account''s API key to a gateway that has no '
    'configured clients.';
COMMENT ON TABLE payonce.gateway_lease IS
    'The running gateway processes, each with the lease under which it holds its calls.';
COMMENT ON TABLE payonce.gateway_overload IS
    'How many requests each host''s gateway has refused because it was overloaded.';

-- Layer run/

COMMENT ON TABLE payonce.run_attempt IS
    'Each start of a run''s program, with its options and what its closing report needs.';
COMMENT ON TABLE payonce.run_call IS
    'The calls that each attempt of a run has open or has received, by fingerprint and position '
    'among identical requests.';
COMMENT ON TABLE payonce.call_terms IS
    'The --max-output under which a run''s call is sent, and the tokens of the stored '
    'conversation that it continues.';
COMMENT ON TABLE payonce.run_refusal IS
    'How often the gateway has refused or passed on the requests of a run attempt, by cause.';
COMMENT ON TABLE payonce.run_address IS
    'The base URLs at which a run or batch has used each account.';
COMMENT ON TABLE payonce.run_spend IS
    'The costs of the ended tasks of each run or batch, as rows that are summed for its spending '
    'limit.';
COMMENT ON TABLE payonce.run_id IS
    'Digests of the ids and URLs in a run''s responses, with the task that each came from.';
COMMENT ON TABLE payonce.run_status IS
    'The last response to each GET request about one of a run''s objects at a provider.';
COMMENT ON TABLE payonce.run_download IS
    'Copies of the files that a run has downloaded through the gateway, for its reruns.';
COMMENT ON TABLE payonce.run_upload IS
    'The provider''s responses to a run''s uploads, which are free and so have no task.';
COMMENT ON TABLE payonce.run_upload_part IS
    'The digest of each part of a run''s resumable uploads.';
COMMENT ON TABLE payonce.run_mention IS
    'Which calls of a run name each object that it has uploaded or created, and whether they '
    'change it.';
COMMENT ON TABLE payonce.run_file IS
    'Digests of the URLs and contents of the files that a run has uploaded to fal, or that its '
    'tasks have saved.';
COMMENT ON TABLE payonce.run_ticket IS
    'The requests for an upload URL that each attempt of a run has made.';
COMMENT ON TABLE payonce.run_ticket_file IS
    'The files that each row of run_ticket allows to be uploaded, with digests of their URLs, '
    'names and contents.';

-- Layer batch/

COMMENT ON TABLE payonce.batch_task IS
    'The batch row and take that each task belongs to, with the digests that match it when the '
    'batch is started again.';
COMMENT ON TABLE payonce.other_batch IS
    'A copy of the totals of batches that have a private instance of their own, for reports.';

-- Layer operator/

COMMENT ON TABLE payonce.cost_correction IS
    'The billed amounts that reconcile() has recorded, each for one request or as the sum of a '
    'day, and the corrections of amounts that were entered with resolve().';
COMMENT ON TABLE payonce.erasure IS
    'The tasks of erased customers that still have content.';
COMMENT ON TABLE payonce.purge_log IS
    'The purged tasks whose files every host must delete, and whose content it must erase from '
    'its receipts.';
COMMENT ON TABLE payonce.purge_object IS
    'The objects that purged tasks may still have in the object store.  Those of a deleted task '
    'name its customer and client, for a later erasure.';

-- Layer api/

COMMENT ON TABLE payonce.api_task IS
    'Which client of the task API owns each task.';
COMMENT ON TABLE payonce.api_job IS
    'Which client of the task API owns each job, and when the latest calls for the job began.';

-- Functions.  Each has its argument types, since a name alone fails once it is overloaded.

COMMENT ON FUNCTION payonce.enqueue(text, jsonb, text, text, int, timestamptz, bigint,
    bigint[], text) IS
    'Orders a task in the caller''s transaction and returns its id; a repeat with the same '
    'dedupe_key returns the first task''s id.';
COMMENT ON FUNCTION payonce.enqueue_json(text, json, text, text, int, timestamptz, bigint,
    bigint[], text) IS
    'Like enqueue(), but the provider gets the input''s members in the order written.';
COMMENT ON FUNCTION payonce.enqueue_job(jsonb, text, text) IS
    'Orders all steps of a job or none, and returns the job''s id; with an earlier job''s '
    'dedupe_key, it orders only new and changed steps.';
COMMENT ON FUNCTION payonce.enqueue_job_json(json, text, text) IS
    'Like enqueue_job(), but the providers get each input''s members in the order written.';
COMMENT ON FUNCTION payonce.attach(bytea, text) IS
    'Stores a file of the given media type, and returns the id by which an input refers to it.';
COMMENT ON FUNCTION payonce.attach(bytea, text, text) IS
    'Stores a file with a name for forms and uploads, and returns the id by which an input refers '
    'to it.';
COMMENT ON FUNCTION payonce.attach(bytea, text, text, text) IS
    'Stores a customer''s file, which that customer''s erasure deletes, and returns the id by '
    'which an input refers to it.';
COMMENT ON FUNCTION payonce.estimate(text, jsonb, text) IS
    'Returns the likely cost of a task, or NULL if it is unknown, and what the estimate is based '
    'on.';
COMMENT ON FUNCTION payonce.estimate_job(jsonb) IS
    'Returns the estimated cost of all steps of a job, or NULL with the cause in based_on.';
COMMENT ON FUNCTION payonce.estimate_job(jsonb, text) IS
    'Returns the estimated cost of what enqueue_job() would buy under this dedupe_key, and the '
    'warnings that it would give.';
COMMENT ON FUNCTION payonce.set_customer_limit(text, numeric, text, text, text) IS
    'Sets one customer''s hard spending limit, or removes it if the amount is NULL, and returns '
    'the budget''s name.';
COMMENT ON FUNCTION payonce.job_status(bigint) IS
    'Returns RUNNING while a current task of the job can proceed, and otherwise the first of '
    'OUTCOME_UNKNOWN, FAILED, CANCELED and SUCCEEDED that one has.';
COMMENT ON FUNCTION payonce.left_s(payonce.generation_task) IS
    'Returns the expected remaining seconds of a SUBMITTED task, from its model''s recent '
    'durations; NULL if unknown.';
COMMENT ON FUNCTION payonce.last_error_of(payonce.generation_task) IS
    'Returns the task''s last_error, or its carrier''s if it is a row of a vendor batch.';
COMMENT ON FUNCTION payonce.errors(bigint, timestamptz) IS
    'Returns the most common errors of the open tasks, or of one job''s, each with a count and an '
    'example task.';
COMMENT ON FUNCTION payonce.answer(bigint) IS
    'Returns a task''s text, tool calls, embedding and stop reason, and whether the answer was '
    'truncated or refused.';
COMMENT ON FUNCTION payonce.blacked_out(bigint) IS
    'Returns the numbers, from 0, of the task''s files that a safety filter has replaced with a '
    'black picture.';
COMMENT ON FUNCTION payonce.is_batch_row(payonce.generation_task) IS
    'Returns whether the task is gathered, sent or parked as a row of a vendor batch.';
COMMENT ON FUNCTION payonce.carrier_of(payonce.generation_task) IS
    'Returns the id of the carrier that the task follows as a row of a vendor batch, or NULL.';
COMMENT ON FUNCTION payonce.cancel(bigint) IS
    'Cancels a task, or requests that if it is in flight, and returns "canceled", "requested", '
    '"too_late" or "ended".';
COMMENT ON FUNCTION payonce.cancel_job(bigint) IS
    'Cancels a job''s tasks, and returns each with the answer of cancel().';
COMMENT ON FUNCTION payonce.retry(bigint, text, text) IS
    'Orders a failed or canceled task again, with the tasks that were canceled because of it, and '
    'returns the new task''s id.';
COMMENT ON FUNCTION payonce.retry_tasks(bigint[], text, text) IS
    'Like retry() for several tasks, and returns the new id or the refusal for each.';
COMMENT ON FUNCTION payonce.request_rechecks(bigint[]) IS
    'Asks a host to poll, download or look up these parked tasks again, which is free, and '
    'returns how many have such a step.';
COMMENT ON FUNCTION payonce.request_job_rechecks(bigint) IS
    'Like request_rechecks() for all parked tasks of a job.';
COMMENT ON FUNCTION payonce.is_rechecking(bigint) IS
    'Returns whether a requested recheck of the task, or of its carrier, is still in progress.';
COMMENT ON FUNCTION payonce.resolve(bigint, text, text, text, text, jsonb, numeric, text,
    boolean, int) IS
    'Applies a person''s decision to a parked task (adopt, succeeded, failed, or requeue, which '
    'may pay twice), and returns the new status.';
COMMENT ON FUNCTION payonce.purge_content(bigint[], boolean, boolean) IS
    'Erases the content of these ended tasks, optionally also in the object store, and returns '
    'each with any refusal.';
COMMENT ON FUNCTION payonce.purge_job(bigint, boolean, boolean) IS
    'Erases the content of all tasks of a job; if any is refused, it erases nothing and returns '
    'the refusals.';
COMMENT ON FUNCTION payonce.purge_customer(text) IS
    'Cancels and erases a customer''s tasks and uploads, and returns those that remain, with the '
    'reason.';

-- Views

COMMENT ON VIEW payonce.parked IS
    'The parked tasks, with the cause, the amount at risk and the next steps.';
COMMENT ON VIEW payonce.job_task IS
    'The current tasks of each job, without those that were retried or replaced.';
COMMENT ON VIEW payonce.job_cost IS
    'The task counts of each job, with the amounts spent and at risk, in one row for each '
    'currency.';
COMMENT ON VIEW payonce.spend IS
    'The amounts spent and at risk by day, kind, provider, model, customer and currency, '
    'including reservations.';
COMMENT ON VIEW payonce.attempt_amounts IS
    'One row for each request that may have been billed, with the amounts spent, estimated, '
    'reserved and at risk.';
COMMENT ON VIEW payonce.attempt_cost IS
    'Like attempt_amounts, but the spent amount includes the reservations of requests in flight.';
COMMENT ON VIEW payonce.compared_task IS
    'The tasks that have both an estimate and a bill, with the difference in percent.';
COMMENT ON VIEW payonce.catalog IS
    'The documented and the billed price of each kind and model.';
COMMENT ON VIEW payonce.budget_status IS
    'Each budget''s limits, the amounts spent, reserved and left in the current period, and its '
    'last alert.';
COMMENT ON VIEW payonce.budget_note IS
    'Warnings about budgets that match nothing, are only approximate, or admit one request of a '
    'model at a time.';
COMMENT ON VIEW payonce.kind_status IS
    'Each kind''s counts of open tasks by status, and its hold.';
COMMENT ON VIEW payonce.pause_status IS
    'The current pauses of each kind and host, as after a rate limit.';
COMMENT ON VIEW payonce.host_status IS
    'Each host''s last heartbeat and number of tasks in flight.';
COMMENT ON VIEW payonce.lease IS
    'The host that holds each task in flight, and when its lease expires.';
COMMENT ON VIEW payonce.vendor_batch_status IS
    'Each vendor batch, with its carrier''s state and the number and estimated cost of its open '
    'rows.';
COMMENT ON VIEW payonce.barrier IS
    'One row while tasks wait for the hosts'' receipts after a failover or restore, with the '
    'cause and the minimum remaining time.';
COMMENT ON VIEW payonce.awaited IS
    'The hosts whose receipts the barrier is waiting for.';
COMMENT ON VIEW payonce.files_awaited IS
    'The hosts that tasks wait for because they have the needed files, but are absent or do not '
    'serve the kind.';
COMMENT ON VIEW payonce.run IS
    'The named runs, each with its job and client.';
COMMENT ON VIEW payonce.run_use IS
    'The calls of each run attempt, with their cost and whether they were bought or replayed.';
