/* transport_check.c - checks transports, routing tables, and next hops that are no mail servers. */
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/suggest.h"
#include "common/conf/validate/check.h"
#include "common/conf/transport.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"

static void check_tables(const struct conf_check *k, const char *path, const struct pr_conf_names *list)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->names[i] != NULL && !pr_conf_table_named(k->c, list->names[i]))
            conf_error(k->report, member_or_place(k, path, NULL, i), "name it in tables", "there is no table \"%s\"", list->names[i]);
}

static bool is_sender(struct pr_slice s)
{
    struct mail_address a;
    struct pr_slice rest;
    if (pr_slice_eq_str(s, "<>"))
        return true;
    if (pr_slice_starts(s, PR_SLICE_LIT("@")) || pr_slice_starts(s, PR_SLICE_LIT(".")) || pr_slice_find(s, '@') == SIZE_MAX)
        return s.len > 0 && pr_mail_domain_valid(pr_slice_from(s, s.ptr[0] == '@' || s.ptr[0] == '.'), true);
    return !pr_slice_starts(s, PR_SLICE_LIT("*@")) && pr_mail_address_parse(s, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0;
}

static bool is_listener(const struct pr_config *c, const char *name)
{
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (pr_slice_eq_str(pr_slice_str(c->ingress.listeners[i].name), name))
            return true;
    return strcmp(name, "sendmail") == 0 || strcmp(name, "http") == 0;
}

static void check_conditions(const struct conf_check *k, const struct pr_conf_route *r)
{
    bool any = r->senders.n + r->logins.n + r->tenants.n + r->listeners.n > 0;
    struct conf_mark at = place(k, "routes[].domain", r);
    if (any && !pr_conf_is_transport(pr_slice_str(r->domain)))
        conf_error(k->report, at, "domain: \"transport:NAME\"", "senders, logins, tenants and listeners choose a transport, and %s is none", r->domain);
    else if (!any && pr_conf_is_transport(pr_slice_str(r->domain)) && k->c->routing.recipient_tables.n + k->c->routing.sender_tables.n == 0)
        conf_warning(k->report, at, "add senders, logins, tenants or listeners, or name it in a table of routing", "no new mail takes %s", r->domain);
    for (size_t i = 0; i < r->senders.n; i++)
        if (r->senders.names[i] != NULL && !is_sender(pr_slice_str(r->senders.names[i])))
            conf_error(k->report, member_or_place(k, "routes[].senders", r, i), "an address, a domain, .domain for all below it, or \"<>\"",
                       "\"%s\" is no sender", r->senders.names[i]);
    for (size_t i = 0; i < r->listeners.n; i++)
        if (r->listeners.names[i] != NULL && !is_listener(k->c, r->listeners.names[i]))
            conf_error(k->report, member_or_place(k, "routes[].listeners", r, i), "a name in ingress.listeners, sendmail or http",
                       "there is no listener \"%s\"", r->listeners.names[i]);
}

/* A word without a dot, a port or brackets is read as the name of a domain, whose mail exchangers the DNS will hardly know. */
static void check_word(struct pr_conf_report *report, struct conf_mark at, const struct pr_conf_route *r)
{
    struct pr_suggest near;
    if (r->kind != PR_ROUTE_HOST || r->text == NULL || strpbrk(r->text, ".:[") != NULL || strcmp(r->text, "localhost") == 0)
        return;
    pr_suggest_init(&near, pr_slice_str(r->text));
    pr_suggest_try(&near, "discard");
    pr_suggest_try(&near, "mx");
    bool typo = near.best != NULL;
    conf_warning(report, at, "write a host as [name], or use mx, discard, error:TEXT, retry:TEXT", "\"%s\" is looked up in the DNS as a domain%s%s%s",
                 r->text, typo ? "; did you mean " : "", typo ? near.best : "", typo ? "?" : "");
}

static void check_options(const struct conf_check *k, const struct pr_conf_route *r)
{
    static const struct {
        const char *path, *needs;
        unsigned agents;
    } options[] = {
        {"routes[].arguments", "a program", 1u << PR_AGENT_PROGRAM},
        {"routes[].memory", "a program", 1u << PR_AGENT_PROGRAM},
        {"routes[].timeout", "a program or a URL", 1u << PR_AGENT_PROGRAM | 1u << PR_AGENT_HTTP},
        {"routes[].token", "a URL", 1u << PR_AGENT_HTTP},
        {"routes[].create", "a Maildir", 1u << PR_AGENT_MAILDIR},
        {"routes[].pool", "a mail server", 1u << PR_AGENT_NONE},
        {"routes[].fallback", "a mail server", 1u << PR_AGENT_NONE},
        {"routes[].when_blocked", "a mail server", 1u << PR_AGENT_NONE},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(options); i++)
        if ((options[i].agents & 1u << r->agent) == 0 && origin(k, options[i].path, r) != NULL)
            conf_warning(k->report, place(k, options[i].path, r), NULL, "%s has no effect unless via is %s",
                         strchr(options[i].path, '.') + 1, options[i].needs);
    for (size_t i = 0; i < r->arguments.n; i++) {
        const char *why = pr_conf_placeholder_fault(pr_slice_str(r->arguments.names[i]), "adeisu");
        if (why != NULL)
            conf_error(k->report, member_or_place(k, "routes[].arguments", r, i), "%a address, %u user, %e extension, %d domain, %s sender, %i queue id", "%s", why);
    }
}

static void check_fallbacks(const struct conf_check *k, const char *path, const void *element,
                            const struct pr_conf_route *list, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (list[i].agent != PR_AGENT_NONE)
            conf_error(k->report, member_or_place(k, path, element, i), NULL, "a fallback is a mail server, and \"%s\" is none", list[i].text);
        else
            check_word(k->report, member_or_place(k, path, element, i), &list[i]);
}

/* Only deliverers need the files, and one configuration may serve several machines. */
static void check_target(const struct conf_check *k, const struct pr_conf_route *r)
{
    struct conf_mark at = place(k, "routes[].via", r);
    struct pr_slice target = pr_slice_str(r->target);
    struct pr_buf folder = {0};
    struct stat st;
    if (r->agent == PR_AGENT_PROGRAM && (access(r->target, X_OK) != 0 || stat(r->target, &st) != 0 || !S_ISREG(st.st_mode)))
        conf_warning(k->report, at, NULL, "%s cannot be run on this machine: a deliverer here keeps its mail waiting", r->target);
    if (r->agent == PR_AGENT_MAILDIR) {
        pr_buf_add(&folder, pr_conf_maildir_base(target));
        if (access(pr_buf_cstr(&folder), W_OK | X_OK) != 0 && (pr_slice_find(target, '%') != SIZE_MAX || access(r->target, W_OK | X_OK) != 0))
            conf_warning(k->report, at, "make the folder, and give it to the user of the daemons",
                         "%s cannot be written on this machine: a deliverer here keeps its mail waiting", folder.ptr);
    }
    if (r->agent == PR_AGENT_HTTP && r->token != NULL && pr_slice_starts(target, PR_SLICE_LIT("http:")) &&
        !pr_slice_starts(target, PR_SLICE_LIT("http://127.0.0.1")) && !pr_slice_starts(target, PR_SLICE_LIT("http://[::1]")))
        conf_warning(k->report, at, "https://", "the token is sent in clear");
    if (r->agent != PR_AGENT_NONE && pr_conf_is_filter(pr_slice_str(r->domain)))
        conf_error(k->report, at, "like \"[127.0.0.1]:10024\"", "a content filter speaks SMTP or LMTP");
    pr_buf_fini(&folder);
}

void pr_conf_transports_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    check_tables(k, "routing.recipient_tables", &c->routing.recipient_tables);
    check_tables(k, "routing.sender_tables", &c->routing.sender_tables);
    check_fallbacks(k, "delivery.fallback_relays", NULL, c->delivery.fallback_relays, c->delivery.n_fallback_relays);
    for (size_t i = 0; i < c->n_routes; i++) {
        const struct pr_conf_route *r = &c->routes[i];
        if (r->domain == NULL || r->text == NULL)
            continue;
        check_conditions(k, r);
        check_word(k->report, place(k, "routes[].via", r), r);
        check_options(k, r);
        check_fallbacks(k, "routes[].fallback", r, r->fallback, r->n_fallback);
        check_target(k, r);
    }
}
