/*
 * ticket.h - a run's uploads in two steps (gateway.uploads).
 *
 * The program asks its vendor for a ticket, which has an address for the bytes
 * and the file's name in later calls.  Both requests are free, and are relayed
 * at each start.  sql/functions/calls/run_ticket.sql has the records.
 */
#ifndef PAYONCE_GATEWAY_RUN_TICKET_H
#define PAYONCE_GATEWAY_RUN_TICKET_H

#include "gateway/gateway.h"

struct ticket {
	/* The request for a ticket: */
	char	*rules;		/* that match it, on a line each */
	char	 status[ID_TEXT];	/* of the response; "": none yet */
	char	*head, *body;
	/* The request with the bytes: */
	bool	 has_bytes;
	char	*fields;	/* of its form, as a JSON object; or NULL */
};

/* ticket.c */

/* Sets rules for an unlisted request that has been read; 0 or PO_ENOMEM. */
int	ticket_examine(struct call *);
/* Takes a request that has rules; false for any other. */
bool	ticket_begin(struct call *);
void	ticket_admit(struct call *);
/* Responds in place of the vendor, with the status in that column. */
void	ticket_pretend(struct call *, const PGresult *, const char *body);

/* ticket_name.c */

/*
 * Moves *at to the next possible name of a file, in a JSON string whose closing
 * quote is at end.  Returns the name's length, or 0.
 */
size_t	ticket_name_find(const char **at, const char *end);

/* ticket_response.c */

/* Whether the relay's response is kept back until it is recorded. */
bool	ticket_holds(struct call *);

/* ticket_bytes.c */

/* Routes a request with the bytes, and digests its file; 0 or PO_ENOMEM. */
int	ticket_bytes_read(struct call *);
void	ticket_bytes_admit(struct call *);

#endif
