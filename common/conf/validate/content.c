/* content.c - settings about the content of mail that must fit each other: files of rules, filters and where mail returns from
 * them. */
#include <unistd.h>

#include "common/conf/validate/check.h"
#include "common/mail/address.h"

static void check_rules(const struct conf_check *k, const char *at, const void *element, const struct pr_conf_checks *rules)
{
    static const char *const keys[PR_CHECKS_PART_NR] = {"header", "mime_header", "nested_header", "body"};
    for (unsigned i = 0; i < PR_CHECKS_PART_NR; i++) {
        struct pr_buf path = {0};
        pr_buf_printf(&path, "%s.%s", at, keys[i]);
        for (size_t j = 0; j < rules->of[i].n; j++)
            pr_conf_check_readable(k, pr_buf_cstr(&path), element, pr_conf_checks_path(rules->of[i].files[j]));
        pr_buf_fini(&path);
    }
}

static bool returns(const struct pr_config *c)
{
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (c->ingress.listeners[i].filtered && c->ingress.listeners[i].kind != PR_LISTENER_IMPORT)
            return true;
    return false;
}

/* A pipe returns its mail by the sendmail command. */
static bool is_pipe(const struct pr_config *c, const char *filter)
{
    for (size_t i = 0; i < c->n_routes; i++)
        if (c->routes[i].domain == filter)
            return pr_route_kind(&c->routes[i])->as_user;
    return false;
}

static void check_filter(const struct conf_check *k, struct conf_mark at, const char *name)
{
    const struct pr_config *c = k->c;
    if (name == NULL || name[0] == '\0')
        return;
    if (pr_config_filter(c, pr_slice_str(name)) == NULL)
        conf_error(k->report, at, "routes: [{domain: \"filter:NAME\", via: \"[127.0.0.1]:10024\"}]", "no route has the filter \"%s\"",
                   name);
    else if (!returns(c) && !is_pipe(c, pr_config_filter(c, pr_slice_str(name))))
        conf_warning(k->report, at, "a listener of kind private with filtered: true", "no listener takes mail back from the filter");
}

static void check_bcc(const struct conf_check *k)
{
    struct mail_address a;
    struct pr_slice rest, text = pr_slice_str(k->c->rewrite.always_bcc);
    if (text.len > 0 && (pr_mail_address_parse(text, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) != 0 || rest.len > 0 || a.domain.len == 0))
        conf_error(k->report, place(k, "rewrite.always_bcc", NULL), "user@domain", "\"%s\" is not an address", k->c->rewrite.always_bcc);
}

void pr_conf_content_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    check_rules(k, "ingress.checks", NULL, &c->ingress.checks);
    check_rules(k, "delivery.checks", NULL, &c->delivery.checks);
    check_filter(k, place(k, "ingress.content_filter", NULL), c->ingress.content_filter);
    check_bcc(k);
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &c->ingress.listeners[i];
        check_rules(k, "ingress.listeners[].checks", l, &l->checks);
        check_filter(k, place(k, "ingress.listeners[].content_filter", l), l->content_filter);
        if (l->proxy_filter != NULL && pr_config_filter(c, pr_slice_str(l->proxy_filter)) == NULL)
            conf_error(k->report, place(k, "ingress.listeners[].proxy_filter", l), "routes: [{domain: \"filter:NAME\", via: \"[127.0.0.1]:10024\"}]",
                       "no route has the filter \"%s\"", l->proxy_filter);
        if (l->filtered && !pr_conf_listener_is_private(l))
            conf_error(k->report, place(k, "ingress.listeners[].filtered", l), "kind: private",
                       "anybody could send mail past the filter: this listener is for the filter alone");
    }
}
