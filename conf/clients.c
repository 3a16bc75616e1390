/*
 * clients.c - the gateway's public address, and the rights of its clients.
 */
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "conf/parse.h"

enum { KINDS_MAX = 1 << 20 };

static char *
copy(struct parse *p, const char *text)
{
	if (text == NULL)
		return NULL;

	char *s = mem_strdup(text);

	if (s != NULL)
		text_clean(s, strlen(s));
	else
		p->problems->rc = PO_ENOMEM;
	return s;
}

static void
read_public_url(struct parse *p, cfg_t *sec, char **ret)
{
	char *url = *ret = copy(p, parse_text(sec, "public_url"));
	size_t len = strlen(text_or_empty(url));

	while (len > 0 && url[len - 1] == '/')
		url[--len] = '\0';
	if (url != NULL && ((strncmp(url, "https://", 8) != 0 &&
	    strncmp(url, "http://", 7) != 0) || strpbrk(url, " ?#") != NULL))
		problem_add(p->problems, p->path, parse_line(p, cfg_getopt(sec,
		    "public_url")), "public_url: expected an address such as "
		    "\"https://ai.example.com\", found \"%.200s\"", url);
}

/* The kinds may be those of other hosts.  An empty list allows none. */
static void
read_client(struct parse *p, cfg_t *sec, struct conf_client *c)
{
	SCOPED_BUF struct buf kinds = { .max = KINDS_MAX };

	c->name = copy(p, cfg_title(sec));
	c->customer = copy(p, parse_text(sec, "customer"));
	c->reads_sql_orders = read_yes(p, sec, "sql_orders", false);
	c->may_decide = read_yes(p, sec, "may_decide", false);
	read_money(p, sec, "max_limit", &c->max_limit);
	if ((cfg_getopt(sec, "kinds")->flags & CFGF_MODIFIED) == 0)
		return;
	for (unsigned int i = 0; i < cfg_size(sec, "kinds"); i++)
		buf_printf(&kinds, "%s ", cfg_getnstr(sec, "kinds", i));
	if (buf_status(&kinds) != 0)
		p->problems->rc = PO_ENOMEM;
	c->kinds = copy(p, buf_text(&kinds));
}

void
clients_read(struct parse *p, struct conf *conf)
{
	unsigned int count = cfg_size(p->cfg, "client"), i = 0;

	if (cfg_size(p->cfg, "gateway") > 0)
		read_public_url(p, cfg_getsec(p->cfg, "gateway"),
		    &conf->gateway.public_url);
	if ((conf->clients = mem_array(count, sizeof(*conf->clients))) == NULL)
		p->problems->rc = PO_ENOMEM;
	for (i = 0; conf->clients != NULL && i < count; i++)
		read_client(p, cfg_getnsec(p->cfg, "client", i),
		    &conf->clients[conf->nclients++]);
}

void
clients_free(struct conf *conf)
{
	size_t i = 0;

	for (i = 0; i < conf->nclients; i++) {
		mem_free(conf->clients[i].name);
		mem_free(conf->clients[i].customer);
		mem_free(conf->clients[i].kinds);
		mem_free(conf->clients[i].max_limit);
	}
	mem_free(conf->clients);
	mem_free(conf->gateway.public_url);
}

const struct conf_client *
conf_find_client(const struct conf *conf, const char *name)
{
	size_t i = 0;

	for (i = 0; i < conf->nclients; i++)
		if (strcmp(conf->clients[i].name, name) == 0)
			return &conf->clients[i];
	return NULL;
}

/* NULL if there is no memory. */
static struct conf_client *
find_or_add(struct conf *conf, const char *name)
{
	struct conf_client *c = (struct conf_client *)conf_find_client(conf,
	    name);

	if (c != NULL)
		return c;

	SCOPED_TEXT char *copied = mem_strdup(name);

	if (copied == NULL)
		return NULL;
	c = mem_grow(conf->clients, conf->nclients + 1, sizeof(*c));
	if (c == NULL)
		return NULL;
	conf->clients = c;
	c += conf->nclients++;
	*c = (struct conf_client){ .name = scope_take(&copied) };
	return c;
}

int
conf_bind_client(struct conf *conf, const char *name)
{
	struct conf_client *c = find_or_add(conf, name);

	if (c == NULL)
		return PO_ENOMEM;
	if (c->customer == NULL)
		c->customer = mem_strdup(name);
	return c->customer != NULL ? 0 : PO_ENOMEM;
}

int
conf_allow_all_kinds(struct conf *conf, const char *name)
{
	struct conf_client *c = find_or_add(conf, name);
	SCOPED_BUF struct buf kinds = { .max = KINDS_MAX };

	if (c == NULL)
		return PO_ENOMEM;
	for (size_t i = 0; i < conf->nkinds; i++)
		if (!conf->kinds[i].is_webhook)
			buf_printf(&kinds, "%s ", conf->kinds[i].name);
	mem_free(c->kinds);
	if ((c->kinds = mem_strdup(buf_text(&kinds))) == NULL)
		return PO_ENOMEM;
	return buf_status(&kinds);
}

bool
conf_client_allows(const struct conf_client *c, const char *kind)
{
	const char *at = c != NULL ? c->kinds : NULL;
	size_t len = strlen(kind);

	for (; at != NULL && *at != '\0'; at += strcspn(at, " ") + 1)
		if (strncmp(at, kind, len) == 0 && at[len] == ' ')
			return true;
	return at == NULL;
}
