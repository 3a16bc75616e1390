/*
 * health.h - what submissions show about their provider.
 */
#ifndef PAYONCE_SUPERVISOR_HEALTH_H
#define PAYONCE_SUPERVISOR_HEALTH_H

#include "supervisor/task/task.h"

/* is_our_wish: if the request did not leave, we had stopped it. */
enum health	health_of(const struct task *, const struct msg_ended *,
		    bool is_our_wish);
void		health_note_beat(struct child *, uint64_t silent_ms);
/* Tells the database of the silent requests, if that is due. */
void		health_report_silence(struct super *);
unsigned int	health_count_overdue(const struct pool *);

#endif
