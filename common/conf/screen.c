/* screen.c - ingress.screen and ingress.greylist: names of tests, and what does not fit together. */
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"

const char *const pr_screen_test_names[] = {"denied", "early_talkers", "dnsbl", "commands", "bare_newlines", "pipelining", NULL};
const char *const pr_screen_then_names[] = {"off", "ignore", "enforce", "drop", NULL};

bool pr_conf_screens(const struct pr_config *c)
{
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (c->ingress.listeners[i].screen)
            return true;
    return false;
}

static struct conf_mark place(const struct pr_config *c, const char *path, const void *element)
{
    const struct conf_origin *o = pr_conf_origin_find(&conf_impl(c)->origins, pr_conf_schema_find(&pr_conf_schema, path), element);
    return o == NULL ? CONF_NO_MARK : o->mark;
}

static void check_table(const struct pr_config *c, const char *name, struct pr_conf_report *report)
{
    struct conf_mark at = place(c, "ingress.screen.tables", NULL);
    if (!pr_conf_table_named(c, name))
        conf_error(report, at, "name one of `tables`", "there is no table \"%s\"", name);
    for (size_t i = 0; i < c->n_tables; i++)
        if (c->tables[i].name != NULL && strcmp(c->tables[i].name, name) == 0 && c->tables[i].type != PR_TABLE_CIDR)
            conf_error(report, at, "type: cidr", "%s is no table of networks", name);
}

void pr_conf_screen_check(const struct pr_config *c, struct pr_conf_report *report)
{
    for (size_t i = 0; i < c->ingress.screen.n_tables; i++)
        check_table(c, c->ingress.screen.tables[i], report);
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &c->ingress.listeners[i];
        if (l->screen && l->kind != PR_LISTENER_SMTP)
            conf_error(report, place(c, "ingress.listeners[].screen", l), "a listener of kind smtp", "a screen would keep our own users waiting");
        else if (l->screen && pr_conf_listener_tls(c, l) == PR_LISTENER_TLS_IMPLICIT)
            conf_error(report, place(c, "ingress.listeners[].screen", l), "tls.mode: offered", "with TLS from the first byte there is no greeting to wait for");
    }
    const struct pr_conf_listener *none = NULL;
    if (c->ingress.screen.n_tables > 0 && !pr_conf_screens(c))
        conf_warning(report, place(c, "ingress.screen.tables", none), "ingress.listeners: [{screen: true}]", "no listener has a screen");
    if (c->ingress.greylist.delay_ms >= c->ingress.greylist.retry_window_ms)
        conf_error(report, place(c, "ingress.greylist.delay", none), "ingress.greylist.retry_window", "nobody can pass: the window ends before the delay");
}
