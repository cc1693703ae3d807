/* transport_check.c - checks transports, routing tables, and next hops that are no mail servers. */
#include "common/base/alloc.h"
#include "common/base/suggest.h"
#include "common/conf/url.h"
#include "common/conf/validate/check.h"
#include "common/conf/delivery/transport.h"
#include "common/conf/load/role_files.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"
#include "common/sys/broker.h"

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
    bool any = r->senders.n + r->logins.n + r->tenants.n + r->listeners.n + r->pools.n > 0;
    struct conf_mark at = place(k, "routes[].domain", r);
    if (any && !pr_conf_is_transport(pr_slice_str(r->domain)))
        conf_error(k->report, at, "domain: \"transport:NAME\"", "senders, logins, tenants and listeners choose a transport, and %s is not one", r->domain);
    else if (!any && r->recipient_domains.n > 0)
        conf_error(k->report, at, "add senders, logins, tenants or listeners, or give each domain a route", "recipient_domains only narrows other conditions");
    else if (!any && pr_conf_is_transport(pr_slice_str(r->domain)) && k->c->routing.recipient_tables.n + k->c->routing.sender_tables.n == 0)
        conf_warning(k->report, at, "add senders, logins, tenants or listeners, or name it in a table of routing", "no new mail takes %s", r->domain);
    for (size_t i = 0; i < r->senders.n; i++)
        if (r->senders.names[i] != NULL && !is_sender(pr_slice_str(r->senders.names[i])))
            conf_error(k->report, member_or_place(k, "routes[].senders", r, i), "an address, a domain, .domain for all below it, or \"<>\"",
                       "\"%s\" is not a sender", r->senders.names[i]);
    for (size_t i = 0; i < r->recipient_domains.n; i++) {
        const char *name = r->recipient_domains.names[i];
        if (name != NULL && (strpbrk(name, "@<") != NULL || !is_sender(pr_slice_str(name))))
            conf_error(k->report, member_or_place(k, "routes[].recipient_domains", r, i), "a domain, or .domain for all below it", "\"%s\" is not a domain", name);
    }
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
    struct pr_buf hint = {0};
    const char *joint = "write a host as [name], or use ";
    for (const struct pr_hop_kind *k = pr_hop_kinds; k < pr_hop_kinds + pr_n_hop_kinds; k++) {
        if (k->word != NULL)
            pr_suggest_try(&near, k->word);
        if (k->word != NULL || k->refuses) {
            pr_buf_printf(&hint, "%s%s", joint, k->form);
            joint = ", ";
        }
    }
    bool typo = near.best != NULL;
    conf_warning(report, at, pr_buf_cstr(&hint), "\"%s\" is looked up in the DNS as a domain%s%s%s",
                 r->text, typo ? "; did you mean " : "", typo ? near.best : "", typo ? "?" : "");
    pr_buf_fini(&hint);
}

/* Appends the kinds that use an option: "a program or a URL". */
static void say_users(unsigned option, struct pr_buf *out)
{
    const char *last = NULL;
    for (const struct pr_hop_kind *k = pr_hop_kinds; k < pr_hop_kinds + pr_n_hop_kinds; k++)
        if ((k->options & option) != 0 && (last == NULL || strcmp(last, k->noun) != 0)) {
            pr_buf_printf(out, "%s%s", last == NULL ? "" : " or ", k->noun);
            last = k->noun;
        }
}

static void check_options(const struct conf_check *k, const struct pr_conf_route *r)
{
    static const struct {
        const char *path;
        unsigned option;
    } options[] = {
        {"routes[].arguments", PR_HOP_ARGUMENTS}, {"routes[].memory", PR_HOP_MEMORY},        {"routes[].timeout", PR_HOP_TIMEOUT},
        {"routes[].token", PR_HOP_TOKEN},         {"routes[].create", PR_HOP_CREATE},        {"routes[].pool", PR_HOP_NETWORK},
        {"routes[].fallback", PR_HOP_NETWORK},    {"routes[].when_blocked", PR_HOP_NETWORK},
        {"routes[].ehlo", PR_HOP_NETWORK},        {"routes[].ip_version", PR_HOP_NETWORK},   {"routes[].tls.mode", PR_HOP_NETWORK},
        {"routes[].tls.ca_file", PR_HOP_NETWORK}, {"routes[].credentials_table", PR_HOP_NETWORK},
        {"routes[].status_filter", PR_HOP_NETWORK},       {"routes[].prepend.return_path", PR_HOP_NETWORK},
        {"routes[].prepend.original_to", PR_HOP_NETWORK}, {"routes[].prepend.delivered_to", PR_HOP_NETWORK},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(options); i++) {
        struct pr_buf users = {0};
        if ((pr_route_kind(r)->options & options[i].option) != 0 || origin(k, options[i].path, r) == NULL)
            continue;
        say_users(options[i].option, &users);
        conf_warning(k->report, place(k, options[i].path, r), NULL, "%s has no effect unless via is %s",
                     strchr(options[i].path, '.') + 1, pr_buf_cstr(&users));
        pr_buf_fini(&users);
    }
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
        if (pr_route_kind(&list[i])->agent)
            conf_error(k->report, member_or_place(k, path, element, i), NULL, "a fallback must be a mail server, and \"%s\" is not", list[i].text);
        else
            check_word(k->report, member_or_place(k, path, element, i), &list[i]);
}

/* Only deliverers need the files, and one configuration may serve several machines. */
static void check_target(const struct conf_check *k, const struct pr_conf_route *r)
{
    struct conf_mark at = place(k, "routes[].via", r);
    struct conf_fault f = {0};
    bool other_user = pr_brokered() && (k->report->readers & PR_CONF_BY_DELIVERER) == 0;
    bool looks = pr_conf_looks_at_files(k->report) && !other_user;
    if (pr_route_kind(r)->check != NULL && looks && pr_route_kind(r)->check(r, &f) != PR_OK)
        conf_warning(k->report, at, f.hint.len > 0 ? pr_buf_cstr(&f.hint) : NULL, "%s", pr_buf_cstr(&f.message));
    if (r->token != NULL && pr_slice_istarts(pr_slice_str(r->target), PR_SLICE_LIT("http://")) && !pr_conf_url_is_secure(r->target))
        conf_error(k->report, at, "https://", "the token is sent in clear");
    if (pr_route_kind(r)->agent && !pr_route_kind(r)->as_user && pr_conf_is_filter(pr_slice_str(r->domain)))
        conf_error(k->report, at, "like \"[127.0.0.1]:10024\"", "a content filter speaks SMTP or LMTP");
    pr_conf_fault_fini(&f);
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
