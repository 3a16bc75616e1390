/*
 * stream_reader.h - classifies and prices a paid response that is a stream of
 * events.
 */
#ifndef PAYONCE_PROVIDER_STREAM_READER_H
#define PAYONCE_PROVIDER_STREAM_READER_H

#include "provider/event_pattern.h"
#include "provider/price/fees.h"
#include "provider/provider.h"

struct stream_reader {
	const struct provider	*provider;
	/* The first, the final and all usage events, merged into one object. */
	struct buf		 summary;
	struct buf		 clean;		/* room for a short event */
	struct poll_verdict	 links;		/* only its artifacts */
	struct fees		 fees;		/* of all events */
	/* The latest event, if it has added nothing but output. */
	struct event_pattern	 plain;
	bool			 is_checked;	/* no rule reads its slots */
	int64_t			 arrived;	/* output tokens, estimated */
	bool			 has_usage;	/* since the latest of them */
	bool			 is_done;	/* a final event has come */
	bool			 is_failed;	/* an error event has come */
	bool			 is_at_end;	/* the latest was either */
	bool			 is_stopped;	/* no output since a stop */
};

void	stream_reader_init(struct stream_reader *, const struct provider *);
/* Takes the data of one event.  0 or PO_ENOMEM. */
int	stream_reader_add(struct stream_reader *, const char *data, size_t len);
/* Takes each element of a JSON array as an event.  0 or PO_ENOMEM. */
int	stream_reader_add_array(struct stream_reader *, const char *json,
	    size_t len);
/* The response with the summary as its body; it borrows both. */
struct answer	stream_reader_answer(const struct stream_reader *,
		    const struct answer *);
/* SUBMIT_RESULT, _FAILED, _REJECTED, _THROTTLED or _UNKNOWN; 0, PO_ENOMEM. */
int	stream_reader_verdict(const struct stream_reader *,
	    const struct task_context *,
	    const struct answer *, struct submit_verdict *ret);
/* For a stream that was cut, or has no cost.  0 or PO_ENOMEM. */
int	stream_reader_estimate(const struct stream_reader *,
	    const struct task_context *, struct cost_estimate *ret);
void	stream_reader_done(struct stream_reader *);

#endif
