/* screen.c - checks ingress.screen and ingress.greylist. */
#include "common/conf/validate/check.h"

static void check_table(const struct conf_check *k, const char *name)
{
    const struct pr_config *c = k->c;
    struct conf_mark at = place(k, "ingress.screen.tables", NULL);
    if (!pr_conf_table_named(c, name))
        conf_error(k->report, at, "name one of `tables`", "there is no table \"%s\"", name);
    for (size_t i = 0; i < c->n_tables; i++)
        if (c->tables[i].name != NULL && strcmp(c->tables[i].name, name) == 0 && c->tables[i].type != PR_TABLE_CIDR &&
            c->tables[i].type != PR_TABLE_TCP)
            conf_error(k->report, at, "type: cidr, or tcp", "%s is not a table of networks", name);
}

void pr_conf_screen_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->ingress.screen.n_tables; i++)
        check_table(k, c->ingress.screen.tables[i]);
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &c->ingress.listeners[i];
        if (l->screen && l->kind != PR_LISTENER_SMTP)
            conf_error(k->report, place(k, "ingress.listeners[].screen", l), "a listener of kind smtp", "a screen would keep our own users waiting");
        else if (l->screen && pr_conf_listener_tls(c, l) == PR_LISTENER_TLS_IMPLICIT)
            conf_error(k->report, place(k, "ingress.listeners[].screen", l), "tls.mode: offered", "with TLS from the first byte there is no greeting to wait for");
    }
    const struct pr_conf_listener *none = NULL;
    if (c->ingress.screen.n_tables > 0 && !pr_conf_screens(c))
        conf_warning(k->report, place(k, "ingress.screen.tables", none), "ingress.listeners: [{screen: true}]", "no listener has a screen");
    if (c->ingress.greylist.delay_ms >= c->ingress.greylist.retry_window_ms)
        conf_error(k->report, place(k, "ingress.greylist.delay", none), "ingress.greylist.retry_window", "nobody can pass: the window ends before the delay");
}
