/* listeners.c - the smtpd and postscreen services of master.cf. */
#include "deploy/cli/migrate/postfix/convert.h"

enum { MAX_CONNECTIONS = 4096 /* a listener's default */ };

static const struct pf_row rows[] = {
    {"mynetworks", "trusted_networks", PF_NETWORKS, PF_IF_OVERRIDDEN},
    {"myhostname", "hostname", PF_TEXT, PF_IF_OVERRIDDEN},
    {"milter_macro_daemon_name", "milter_daemon_name", PF_TEXT, PF_IF_OVERRIDDEN},
    {"smtpd_helo_required", "helo_required", PF_BOOL, PF_ALWAYS},
    {"strict_rfc821_envelopes", "require_brackets", PF_BOOL, PF_IF_GIVEN},
    {"smtpd_timeout", "timeout", PF_SECONDS, PF_IF_OVERRIDDEN},
    {"smtputf8_enable", "smtputf8", PF_BOOL, PF_ALWAYS},
    {"smtpd_hide_client_session", "received.client", PF_INVERSE, PF_IF_GIVEN},
    {"smtpd_authorized_xforward_hosts", "xforward_networks", PF_NETWORKS, PF_IF_GIVEN},
    {"smtpd_authorized_xclient_hosts", "xclient_networks", PF_NETWORKS, PF_IF_GIVEN},
};

static bool has_option(struct pf_view v, const char *option)
{
    return cli_pf_among(option, cli_pf_peek(v, "receive_override_options"));
}

static bool is_set(struct pf_view v, const char *name) { return cli_pf_peek(v, name)[0] != '\0'; }

/* Postfix expands aliases once if it skips them either before a filter or after it. We always do it before. */
static bool returns_filtered_mail(struct pf_view v)
{
    bool postponed = false;
    for (size_t i = 0; i < v.x->cf.n_services; i++) {
        struct pf_view other = pf_as(v, v.x->cf.services[i]);
        postponed = postponed || is_set(other, "smtpd_proxy_filter") ||
                    (is_set(other, "content_filter") && has_option(other, "no_address_mappings"));
    }
    bool dedicated = pf_overridden(v, "content_filter") || pf_overridden(v, "receive_override_options") ||
                     pf_overridden(v, "smtpd_proxy_filter");
    return dedicated && !is_set(v, "content_filter") && !is_set(v, "smtpd_proxy_filter") &&
           (postponed || has_option(v, "no_address_mappings")) && cli_pf_only_trusted(v);
}

static void extensions(struct pf_view v)
{
    static const char name[] = "smtpd_discard_ehlo_keywords", ours[] = "chunking smtputf8 dsn pipelining requiretls";
    const char *discarded = cli_pf_take(v, name, "chunking, smtputf8, dsn, pipelining");
    for (const char **w = pf_words(v, ours); *w != NULL; w++)
        if (cli_pf_among(*w, discarded))
            cli_pf_set(v, name, *w, json_false());
    for (const char **w = pf_words(v, discarded); *w != NULL; w++)
        if (!cli_pf_among(*w, ours) && !cli_pf_among(*w, "silent-discard etrn vrfy verp"))
            (cli_pf_among(*w, "auth xclient xforward") ? cli_pf_close : cli_pf_not_possible)(
                v, name, PF_FORMAT(v, "%s is still offered: turn it off in the listener if it has a setting.", *w));
}

static void limits(struct pf_view v)
{
    static const char per_client[] = "smtpd_client_connection_count_limit", size[] = "message_size_limit";
    static const char exceptions[] = "smtpd_client_event_limit_exceptions";
    uint64_t own = cli_pf_number(v, size, "message_size", 0),
             all = cli_pf_number(pf_as(v, NULL), size, "message_size", 0);
    if (own != 0 && (own < all || all == 0)) /* the cleanup service enforces the limit of main.cf in any case */
        cli_pf_row(v, (struct pf_row){size, "message_size", PF_SIZE, PF_ALWAYS});
    if (cli_pf_number(v, per_client, "max_connections_per_client", 0) > 0 && !cli_pf_only_trusted(v))
        cli_pf_row(v, (struct pf_row){per_client, "max_connections_per_client", PF_COUNT, PF_ALWAYS});
    if (json_object_get(v.map, "max_connections_per_client") != NULL &&
        pf_eq(cli_pf_peek(v, exceptions), cli_pf_peek(v, "mynetworks")))
        cli_pf_set(v, exceptions, "max_connections_per_trusted_client", json_integer(MAX_CONNECTIONS));
    if (cli_pf_only_trusted(v))
        cli_pf_not_needed(
            v, "smtpd_*_error_limit smtpd_error_sleep_time smtpd_client_*_rate_limit",
            "Only trusted clients use this listener. Rates spare them, and ingress.limits applies to their errors.");
}

static void session(struct pf_view v)
{
    cli_pf_rows(v, rows, PR_ARRAY_LEN(rows));
    if (pf_overridden(v, "smtpd_banner") ||
        !pf_eq(cli_pf_peek(v, "smtpd_banner"), cli_pf_peek(pf_as(v, NULL), "smtpd_banner")))
        cli_pf_row(v, (struct pf_row){"smtpd_banner", "banner", PF_TEXT, PF_ALWAYS});
    cli_pf_set(v, "smtpd_peername_lookup", "client_name",
               json_string(cli_pf_yes(v, "smtpd_peername_lookup", "client_name") ? "always" : "never"));
    if (pf_eq(cli_pf_take(v, "smtpd_forbid_bare_newline", "line_endings"), "reject"))
        cli_pf_set(v, "smtpd_forbid_bare_newline", "line_endings", json_string("reject"));
    if (!cli_pf_yes(v, "smtpd_reject_unlisted_recipient", "reject_unlisted_recipient") ||
        has_option(v, "no_unknown_recipient_checks")) {
        json_object_set_new(v.map, "reject_unlisted_recipient", json_false());
        cli_pf_not_needed(v, "local_recipient_maps relay_recipient_maps", "This listener does not check recipients.");
    }
    cli_pf_set(v, "strict_smtputf8", "require_smtputf8",
               json_string(cli_pf_yes(v, "strict_smtputf8", "require_smtputf8") ? "always" : "never"));
    extensions(v);
    limits(v);
}

static void load_balancers(struct pf_view v)
{
    const char *name = PF_FORMAT(v, "%s_upstream_proxy_protocol", v.service->command);
    if (cli_pf_take(v, name, "proxy_networks")[0] == '\0')
        return;
    cli_pf_set(v, name, "proxy_networks", cli_pf_networks(v, "mynetworks"));
    PF_STEP(v, "List your load balancers in proxy_networks of the listener %s. It has the trusted networks now.",
            pf_text(v.map, "name"));
}

static void add_listener(struct pf_view v, const struct pf_service *smtpd, json_t *address)
{
    const char *colon = strrchr(v.service->name, ':'), *port = colon == NULL ? v.service->name : colon + 1;
    bool is_new;
    const char *name =
        cli_pf_name(v, "listener", PF_FORMAT(v, "%s%s", pr_is_digit(port[0]) ? "port-" : "", port), address, &is_new);
    cli_pf_mark(v.service->entry, PF_CARRIED, PF_FORMAT(v, "the listener %s", name));
    cli_pf_mark(smtpd->entry, PF_CARRIED, PF_FORMAT(v, "the listener %s", name));
    if (!is_new)
        return;
    json_t *entry = json_pack("{sssO}", "name", name, "address", address);
    v = pf_in(
        v,
        cli_migration_append(v.map, "ingress.listeners", entry, PF_FORMAT(v, "master.cf:%u", v.service->entry->line)),
        "ingress.listeners[].");
    load_balancers(v);
    if (smtpd != v.service)
        cli_pf_screen(v);
    v.service = smtpd;
    if (returns_filtered_mail(v)) {
        cli_migration_set(entry, "kind", json_string("private"), "only for trusted networks");
        cli_migration_set(entry, "filtered", json_true(),
                          "a filter returns mail here; aliases were expanded before it");
        cli_pf_not_needed(v, "smtpd_*_restrictions smtpd_delay_reject smtpd_reject_unlisted_sender *_recipient_maps",
                          "The listener is of kind private, and its mail has been checked before the filter.");
    } else {
        cli_pf_restrictions(v);
    }
    session(v);
    cli_pf_server_tls(v);
    cli_pf_auth(v);
    cli_pf_content(v);
    cli_pf_side_queue(v);
}

void cli_pf_listeners(struct pf_view v)
{
    cli_migration_set(v.map, "ingress.listeners", json_array(), NULL);
    for (size_t i = 0; i < v.x->cf.n_services; i++) {
        const struct pf_service *s = v.service = v.x->cf.services[i];
        if (!pf_eq(s->type, "inet") || !cli_pf_among(s->command, "smtpd postscreen"))
            continue;
        const struct pf_service *smtpd =
            pf_eq(s->command, "smtpd") ? s
                                       : cli_pf_service(v, cli_pf_take(v, "smtpd_service_name", "ingress.listeners"));
        if (cli_pf_is_disabled(v))
            continue;
        if (smtpd == NULL) {
            cli_pf_mark(s->entry, PF_NOT_POSSIBLE, "There is no smtpd service behind it: add one and convert again.");
        } else {
            json_t *addresses = cli_pf_addresses(v);
            for (size_t k = 0; k < json_array_size(addresses); k++)
                add_listener(v, smtpd, json_array_get(addresses, k));
            json_decref(addresses);
        }
    }
    v.service = NULL;
    if (cli_migration_get(v.map, "ingress.screen") == NULL)
        cli_pf_not_needed(v, "postscreen_*", "master.cf has no postscreen service.");
    if (json_array_size(cli_migration_get(v.map, "ingress.listeners")) == 0) {
        cli_pf_not_needed(v, "smtpd_* strict_rfc821_envelopes *smtputf8* tls_preempt_cipherlist",
                          "Nothing listens for SMTP.");
        cli_migration_append(v.map, "ingress.listeners",
                             json_pack("{sssssss[]}", "name", "closed", "kind", "private", "address", "127.0.0.1:2525",
                                       "trusted_networks"),
                             "one listener is required; this one refuses everybody");
    }
    if (cli_migration_get(v.map, "ingress.milters") == NULL)
        cli_pf_not_needed(v, "milter_*", "There are no milters.");
}
