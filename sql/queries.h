/*
 * queries.h - the queries of sql/queries/, compiled in by tools/sql2c, and the
 * fragments that they share with queries in C.  A rule that queries share is a
 * function or a view in sql/functions/ instead.
 */
#ifndef PAYONCE_QUERIES_H
#define PAYONCE_QUERIES_H

/* SQL for a text without its middle.  Long prompts often differ at the end. */
#define SHORTENED(text)							\
	"(SELECT CASE WHEN length(ws) > 160 THEN left(ws, 80) || ' … ' "\
	"|| right(ws, 77) ELSE ws END FROM (SELECT " text " OFFSET 0) "	\
	"w(ws))"

/* The same for an input's prompt.  A large input takes long to search. */
#define SHORT_PROMPT_OF(input)						\
	SHORTENED("coalesce(" input "->>'prompt', CASE WHEN "		\
	"pg_column_size(" input ") < 100000 THEN (SELECT * FROM "	\
	"payonce.prompt_of(" input ")) END, " input "::text)")

#define TABLE_BYTES	"SELECT sum(pg_total_relation_size(oid)) FROM "	\
			"pg_class WHERE relkind = 'r' AND "		\
			"relnamespace = 'payonce'::regnamespace"

/* The parameters of a cost report, in the order of spend_query(). */
#define SPEND_FILTERS							\
	"WHERE ($1::date IS NULL OR day >= $1) "			\
	"AND ($2::date IS NULL OR day <= $2) "				\
	"AND ($3::bigint IS NULL OR job_id = $3) "			\
	"AND ($4::text IS NULL OR kind = ANY ((SELECT "		\
	"payonce.kinds_named($4))::text[])) "				\
	"AND ($5::text IS NULL OR provider = $5) "			\
	"AND ($6::text IS NULL OR model = $6) "				\
	"AND ($7::text IS NULL OR customer = $7) "

/* Over payonce.spend_part: NULL, not 0, if all that was bought is unpriced. */
#define SPEND_SUM(when)							\
	"CASE WHEN sum(unpriced) FILTER (WHERE " when ") = 0 OR "	\
	"sum(spent) FILTER (WHERE " when ") <> 0 THEN "			\
	"sum(spent) FILTER (WHERE " when ") END"
#define SPEND_AT_RISK							\
	"CASE WHEN count(at_risk) = count(*) OR sum(at_risk) <> 0 "	\
	"THEN sum(at_risk) END"
#define SPEND_TODAY	"(now() AT TIME ZONE 'UTC')::date"
#define SPEND_EXISTS	"(sum(attempts) <> 0 OR sum(spent) <> 0)"
/* A subquery is evaluated once, and not for each row. */
#define SPEND_SUM_TODAY	SPEND_SUM("day = (SELECT " SPEND_TODAY ")")
#define SPEND_SUM_MONTH							\
	SPEND_SUM("day >= (SELECT payonce.period_start('month'))")

/*
 * Who owns the schema, or will: a superuser makes it for the owner of the
 * database, who else would own only a part of what is in it.
 */
#define OWNER_SQL							\
	"(SELECT pg_get_userbyid(coalesce(n.nspowner, CASE WHEN "	\
	"r.rolsuper THEN d.datdba END, r.oid)) FROM pg_roles r JOIN "	\
	"pg_database d ON d.datname = current_database() LEFT JOIN "	\
	"pg_namespace n ON n.nspname = 'payonce' WHERE r.rolname = "	\
	"current_user)"

extern const char	sql_answer_fields[];
extern const char	sql_answer_rows[];
extern const char	sql_batch_answer_titles[];
extern const char	sql_batch_at_limit[];
extern const char	sql_batch_doubts[];
extern const char	sql_batch_earlier[];
extern const char	sql_batch_former_prints[];
extern const char	sql_batch_obstacle[];
extern const char	sql_batch_stop_reasons[];
extern const char	sql_batch_models[];
extern const char	sql_batch_replaced[];
extern const char	sql_run_models[];
extern const char	sql_batch_model[];
extern const char	sql_batch_page[];
extern const char	sql_batch_poll[];
extern const char	sql_batch_problems[];
extern const char	sql_batch_projection[];
extern const char	sql_batch_saving[];
extern const char	sql_batch_twins[];
extern const char	sql_begin_migration[];
extern const char	sql_budget_list[];
extern const char	sql_budget_page[];
extern const char	sql_catalog_list[];
extern const char	sql_chosen_tasks[];
extern const char	sql_demo_enqueue[];
extern const char	sql_demo_report[];
extern const char	sql_disk_retention[];
extern const char	sql_disk_use[];
extern const char	sql_doctor_leases[];
extern const char	sql_doctor_lost_files[];
extern const char	sql_doctor_models[];
extern const char	sql_doctor_requests[];
extern const char	sql_doctor_snapshots[];
extern const char	sql_drain_calls[];
extern const char	sql_ending_open[];
extern const char	sql_entered_total[];
extern const char	sql_fetch_files[];
extern const char	sql_find_similar[];
extern const char	sql_findings[];
extern const char	sql_hold_all[];
extern const char	sql_hold_known[];
extern const char	sql_hold_named[];
extern const char	sql_home_decisions[];
extern const char	sql_home_failures[];
extern const char	sql_home_figures[];
extern const char	sql_home_risk[];
extern const char	sql_home_today[];
extern const char	sql_job_counts[];
extern const char	sql_job_latest[];
extern const char	sql_job_list[];
extern const char	sql_job_name[];
extern const char	sql_job_money[];
extern const char	sql_job_pace[];
extern const char	sql_job_refusal[];
extern const char	sql_job_steps[];
extern const char	sql_job_tiles[];
extern const char	sql_job_waits[];
extern const char	sql_kind_limits[];
extern const char	sql_kind_trend[];
extern const char	sql_metrics_budgets[];
extern const char	sql_metrics_kinds[];
extern const char	sql_missing_roles[];
extern const char	sql_parked_groups[];
extern const char	sql_parked_list[];
extern const char	sql_parked_plan[];
extern const char	sql_parked_stake[];
extern const char	sql_pending_task[];
extern const char	sql_quote_sums[];
extern const char	sql_release_named[];
extern const char	sql_requeue_quote[];
extern const char	sql_run_calls[];
extern const char	sql_run_list[];
extern const char	sql_schema_stamp[];
extern const char	sql_search_tasks[];
extern const char	sql_selection_cancel[];
extern const char	sql_selection_amounts[];
extern const char	sql_selection_check[];
extern const char	sql_selection_list[];
extern const char	sql_selection_retry[];
extern const char	sql_show_attempts[];
extern const char	sql_show_task[];
extern const char	sql_spend_bars[];
extern const char	sql_spend_days[];
extern const char	sql_status_spend[];
extern const char	sql_spend_resent[];
extern const char	sql_spend_sums[];
extern const char	sql_status_deferred[];
extern const char	sql_status_kinds[];
extern const char	sql_stopped_jobs[];
extern const char	sql_taken_back[];
extern const char	sql_task_attempts[];
extern const char	sql_task_awaited[];
extern const char	sql_task_content[];
extern const char	sql_task_list[];
extern const char	sql_task_page[];
extern const char	sql_task_relatives[];
extern const char	sql_time_spans[];
extern const char	sql_token_totals[];
extern const char	sql_trace_spans[];
extern const char	sql_trial_budgets[];
extern const char	sql_trial_task[];
extern const char	sql_unbilled_list[];
extern const char	sql_watch_tasks[];
extern const char	sql_withheld_tasks[];

#endif
