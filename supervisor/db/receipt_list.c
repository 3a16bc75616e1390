/*
 * receipt_list.c - writes receipts as the JSON list that the database takes.
 *
 * The members are those of the type payonce.receipt.
 */
#include "supervisor/db/db.h"

#include "common/jout.h"

void
db_put_receipt(struct buf *list, const struct receipt_facts *f,
    const char *class, int64_t deadline_s)
{
	jout_object(list, NULL);
	jout_int(list, "id", f->task);
	jout_int(list, "created_us", f->created_us);
	jout_int(list, "attempt", f->attempt);
	jout_int(list, "token", f->token);
	jout_string(list, "class", class);
	jout_int(list, "sent_s", f->intent_s);
	jout_optional(list, "order_json", f->order);
	jout_optional(list, "request_id", f->request_id);
	jout_optional(list, "poll_url", f->poll_url);
	jout_optional(list, "result_url", f->result_url);
	jout_optional(list, "cancel_url", f->cancel_url);
	jout_optional(list, "result", f->result);
	jout_optional(list, "cost", f->cost);
	jout_optional(list, "currency", f->currency);
	jout_optional(list, "reason", f->reason);
	jout_optional(list, "detail", f->detail);
	jout_int(list, "deadline_s", deadline_s);
	jout_end_object(list);
}
