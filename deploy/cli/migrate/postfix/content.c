/* content.c - what mail passes on its way in: header and body checks, milters and content filters. */
#include "deploy/cli/migrate/postfix/convert.h"

static const struct pf_row milter_rows[] = {
    {"milter_default_action", "default_action", PF_TEXT, PF_IF_GIVEN},
    {"milter_protocol", "protocol", PF_COUNT, PF_IF_GIVEN},
    {"milter_connect_timeout", "connect_timeout", PF_SECONDS, PF_IF_GIVEN},
    {"milter_command_timeout", "command_timeout", PF_SECONDS, PF_IF_GIVEN},
    {"milter_content_timeout", "content_timeout", PF_SECONDS, PF_IF_GIVEN},
};

static bool skips(struct pf_view v, const char *option)
{
    return cli_pf_among(option, cli_pf_take(pf_top(v), "receive_override_options",
                                            "the checks, milters and filtered of each listener"));
}

static struct pf_view cleanup_of(struct pf_view v)
{
    const struct pf_service *s = cli_pf_service(v, cli_pf_take(v, "cleanup_service_name", "checks"));
    if (s != NULL && s->options.count > 0)
        cli_pf_mark(s->entry, PF_CARRIED, "ingress.listeners[].checks");
    return pf_as(v, s);
}

static bool is_filtered(struct pf_view v) { return json_is_true(json_object_get(v.map, "filtered")); }

/* ADDRESS, or { ADDRESS, default_action=accept, ... } */
static void milter(struct pf_view listener, const char *name, const char *text, const char *listener_name)
{
    struct pf_view v = pf_in(listener, json_object(), "ingress.milters[].");
    const char **w = pf_words(v, cli_pf_unbrace(&v.x->cf, text));
    pf_put(v.map, "address", cli_pf_socket(v, *w == NULL ? "" : *w++));
    cli_pf_rows(v, milter_rows, PR_ARRAY_LEN(milter_rows));
    for (; *w != NULL; w++) {
        const char *value, *key = cli_pf_cut(v, cli_pf_unbrace(&v.x->cf, *w), '=', &value);
        uint32_t number;
        if (!cli_pf_among(key, "default_action protocol connect_timeout command_timeout content_timeout"))
            cli_pf_not_possible(v, name, PF_FORMAT(v, "Milters have no option %s: check ingress.milters.", key));
        else if (pr_parse_u32(pr_slice_str(value), UINT32_MAX, &number) == 0)
            json_object_set_new(v.map, key, pf_eq(key, "protocol") ? json_integer(number) : cli_pf_duration(v, number));
        else
            pf_put(v.map, key, value);
    }
    if (pf_eq(pf_text(v.map, "default_action"), "shutdown"))
        pf_put(v.map, "default_action", "tempfail");
    if (is_filtered(listener))
        json_object_set_new(v.map, "after_filter", json_true());
    json_t *added = cli_pf_share(v, "ingress.milters", v.map, listener_name, name);
    if (added != NULL)
        pf_put(added, "name",
               PF_FORMAT(v, "milter-%zu", json_array_size(cli_migration_get(v.x->m.config, "ingress.milters"))));
}

static void milters(struct pf_view v, const char *name, const char *listener_name, bool skipped)
{
    for (const char **w = pf_words(v, cli_pf_take(pf_top(v), name, "ingress.milters")); *w != NULL && !skipped; w++)
        milter(v, name, *w, listener_name);
}

/* A file of rules that remove the fields of message_drop_headers; NULL: there are none. */
static json_t *dropped_fields(struct pf_view v)
{
    static const char name[] = "message_drop_headers";
    const char **fields = pf_words(v, cli_pf_take(v, name, "checks.header"));
    if (fields[0] == NULL)
        return NULL;
    for (const char **w = fields; *w != NULL; w++)
        *w = PF_FORMAT(v, "/^\\Q%s\\E\\s*:/ IGNORE", *w);
    return cli_migration_string(cli_pf_file(v, name, fields, false));
}

/* Returns the four lists of files. */
static json_t *checks(struct pf_view v)
{
    struct pf_view cleanup = cleanup_of(v);
    json_t *all = json_object();
    for (const char **part = pf_words(v, "header mime_header nested_header body"); *part != NULL; part++) {
        const char *name = PF_FORMAT(v, "%s_checks", *part);
        cli_pf_set(cleanup, name, PF_FORMAT(v, "checks.%s", *part), NULL);
        json_object_set_new(all, *part,
                            skips(v, "no_header_body_checks") ? json_array() : cli_pf_check_files(cleanup, name));
    }
    json_array_append_new(json_object_get(all, "header"), dropped_fields(cleanup));
    return all;
}

/* Sets them, unless they are the same as those that apply anyway. */
static void set_checks(struct pf_view v, const json_t *inherited)
{
    json_t *all = checks(v), *files;
    const char *part;
    bool same = true;
    json_object_foreach (all, part, files) {
        json_t *other = json_object_get(inherited, part);
        same = same && (other == NULL ? json_array_size(files) == 0 : json_equal(files, other));
    }
    json_object_foreach (all, part, files) {
        if (!same)
            cli_migration_set(v.map, PF_FORMAT(v, "checks.%s", part), json_incref(files),
                              PF_FORMAT(v, "%s_checks", part));
    }
    json_decref(all);
}

static void content_filter(struct pf_view v, const char *inherited)
{
    const char *transport = cli_pf_take(v, "content_filter", "content_filter");
    const char *filter = transport[0] == '\0' ? "" : cli_pf_filter(v, "content_filter", transport);
    if (!pf_eq(inherited, filter))
        cli_pf_set(v, "content_filter", "content_filter", json_string(filter));
    if (skips(v, "no_address_mappings") && filter[0] == '\0' && !is_filtered(v))
        cli_pf_not_possible(
            v, "receive_override_options",
            "Aliases and copies apply on every listener that is not `filtered`. Set that where a filter returns mail.");
}

void cli_pf_sendmail_content(struct pf_view v)
{
    v = pf_in(pf_as(v, cli_pf_service(v, "pickup")), json_object_get(v.map, "ingress"), "ingress.");
    set_checks(v, NULL);
    content_filter(v, NULL);
    milters(cleanup_of(v), "non_smtpd_milters", "sendmail", skips(v, "no_milters"));
}

/* Our own notices pass checks and milters only on a way through a listener. */
void cli_pf_notice_content(struct pf_view v)
{
    static const char name[] = "internal_mail_filter_classes";
    if (cli_pf_take(v, name, "the listener and the route named reports")[0] == '\0')
        return;
    json_t *listener =
        json_pack("{sssssss[s]sss{ss}}", "name", "reports", "kind", "private", "address", "127.0.0.1:10099",
                  "trusted_networks", "127.0.0.1", "content_filter", "", "tls", "mode", "none");
    json_t *null_sender =
        json_pack("{sss[ss]}", "type", "pcre", "entries", "/^(<>|double-bounce@.*)$/ DUNNO", "/^/ REJECT");
    json_object_set_new(listener, "check_bounces", json_true());
    cli_migration_append(v.map, "ingress.listeners", listener, name);
    cli_migration_append(
        v.map, "routes",
        json_pack("{sssss{ss}}", "domain", "filter:reports", "via", "[127.0.0.1]:10099", "tls", "mode", "none"), name);
    cli_pf_share(v, "ingress.restrictions.mail",
                 json_pack("{ssss}", "if", "sender_table", "table",
                           cli_pf_add_named(v, "tables", "only_notices", null_sender, name)),
                 "reports", name);
    milters(cleanup_of(v), "non_smtpd_milters", "reports", false);
    PF_STEP(v, "Make sure that port 10099 of 127.0.0.1 is free: bounces pass your milters there.");
}

static void proxy_filter(struct pf_view v)
{
    const char *address = cli_pf_take(v, "smtpd_proxy_filter", "proxy_filter"), *port;
    if (address[0] == '\0')
        return;
    address = pf_after(address, "inet:") != NULL ? pf_after(address, "inet:") : address;
    const char *host = cli_pf_cut(v, address, ':', &port);
    if (pf_eq(host, "unix")) {
        cli_pf_close(v, "smtpd_proxy_filter", "A filter must listen on a TCP port: change that and convert again.");
        return;
    }
    const char *hop = host[0] == '[' ? address : PF_FORMAT(v, "[%s]:%s", host[0] == '\0' ? "127.0.0.1" : host, port);
    cli_pf_set(v, "smtpd_proxy_filter", "proxy_filter",
               json_string(cli_pf_filter(v, "smtpd_proxy_filter", PF_FORMAT(v, "smtp:%s", hop))));
}

void cli_pf_content(struct pf_view v)
{
    json_t *ingress = is_filtered(v) ? NULL : json_object_get(v.x->m.config, "ingress");
    bool never = cli_pf_take(v, "local_header_rewrite_clients", "complete_headers")[0] == '\0';
    set_checks(v, json_object_get(ingress, "checks"));
    content_filter(v, pf_text(ingress, "content_filter"));
    proxy_filter(v);
    milters(v, "smtpd_milters", pf_text(v.map, "name"), skips(v, "no_milters"));
    if (cli_pf_yes(cleanup_of(v), "always_add_missing_headers", "complete_headers"))
        cli_pf_set(cleanup_of(v), "always_add_missing_headers", "complete_headers", json_string("always"));
    else if (never)
        cli_pf_set(v, "local_header_rewrite_clients", "complete_headers", json_string("never"));
}
