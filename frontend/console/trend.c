/*
 * trend.c - the small chart of a kind's last hour on Live.
 */
#include "common/choice.h"
#include "frontend/console/console.h"

enum { BAR_STEP = 9, BAR_WIDTH = 7, HEIGHT = 24 };

/* A single failure among thousands must still be visible. */
static int
put_part(struct page *p, const PGresult *res, int row, const char *status,
    int bottom)
{
	const int64_t	 tasks = db_i64(res, row, status, 0);
	int		 height;

	if (tasks == 0)
		return bottom;
	height = (int)(tasks * (HEIGHT - 4) / db_i64(res, row, "most", 1));
	if (height < 2)
		height = 2;
	html_put(p, "<rect class=\"%s\" x=\"%d\" y=\"%d\" width=\"%d\" height="
	    "\"%d\"/>", status, row * BAR_STEP, bottom - height, BAR_WIDTH,
	    height);
	return bottom - height;
}

void
trend_cell(struct page *p, const PGresult *res)
{
	const bool is_cut = db_bool(res, 0, "is_cut");

	html_put(p, "<td class=\"trend\"><svg width=\"%d\" height=\"%d\" role="
	    "\"img\" aria-label=\"Tasks that ended in the last hour: %s%s\">",
	    PQntuples(res) * BAR_STEP, HEIGHT + 1, text_if(is_cut, "at least "),
	    db_text(res, 0, "total"));
	for (int i = 0; i < PQntuples(res); i++) {
		int bottom = HEIGHT;

		html_put(p, "<g><title>From %s UTC: %s succeeded, %s failed, "
		    "%s parked</title><rect x=\"%d\" y=\"%d\" width=\"%d\" "
		    "height=\"1\"/>", db_text(res, i, "start"),
		    db_text(res, i, "succeeded"), db_text(res, i, "failed"),
		    db_text(res, i, "parked"), i * BAR_STEP, HEIGHT, BAR_WIDTH);
		bottom = put_part(p, res, i, "succeeded", bottom);
		bottom = put_part(p, res, i, "failed", bottom);
		(void)put_part(p, res, i, "parked", bottom);
		html_put(p, "</g>");
	}
	html_put(p, "</svg>");
	if (is_cut)
		html_put(p, "<small class=\"dim\">only the newest 10,000"
		    "</small>");
	html_put(p, "</td>");
}
