/* general.c - names, limits, the queue, notices and address rewriting. */
#include <inttypes.h>

#include "deploy/cli/migrate/postfix/convert.h"

static const struct pf_row rows[] = {
    {"soft_bounce", "soft_bounce", PF_BOOL, PF_IF_GIVEN},
    {"mynetworks", "ingress.trusted_networks", PF_NETWORKS, PF_ALWAYS},
    {"smtpd_banner", "ingress.banner", PF_TEXT, PF_IF_GIVEN},
    {"mail_name", "ingress.mail_name", PF_TEXT, PF_ALWAYS},
    {"disable_vrfy_command", "ingress.vrfy", PF_INVERSE, PF_IF_GIVEN},
    {"allow_untrusted_routing", "ingress.untrusted_routing", PF_BOOL, PF_IF_GIVEN},
    {"relay_clientcerts", "ingress.trusted_certificates", PF_TABLES, PF_IF_GIVEN},
    {"milter_macro_daemon_name", "ingress.milter_daemon_name", PF_TEXT, PF_ALWAYS},
    {"message_size_limit", "ingress.limits.message_size", PF_SIZE, PF_ALWAYS},
    {"smtpd_recipient_limit", "ingress.limits.recipients", PF_COUNT, PF_IF_GIVEN},
    {"header_size_limit", "ingress.limits.header_field", PF_SIZE, PF_IF_GIVEN},
    {"line_length_limit", "ingress.limits.command_line", PF_SIZE, PF_IF_GIVEN},
    {"hopcount_limit", "ingress.limits.hops", PF_COUNT, PF_ALWAYS},
    {"smtpd_soft_error_limit", "ingress.limits.soft_errors", PF_COUNT, PF_IF_GIVEN},
    {"smtpd_hard_error_limit", "ingress.limits.hard_errors", PF_COUNT, PF_IF_GIVEN},
    {"smtpd_error_sleep_time", "ingress.limits.error_delay", PF_SECONDS, PF_IF_GIVEN},
    {"smtpd_junk_command_limit", "ingress.limits.harmless_commands", PF_COUNT, PF_IF_GIVEN},
    {"smtpd_timeout", "ingress.timeouts.command", PF_SECONDS, PF_IF_GIVEN},
    {"smtpd_timeout", "ingress.timeouts.data", PF_SECONDS, PF_IF_GIVEN},
    {"smtpd_starttls_timeout", "ingress.timeouts.tls", PF_SECONDS, PF_IF_GIVEN},
    {"smtpd_proxy_timeout", "ingress.proxy_filter.timeout", PF_SECONDS, PF_IF_GIVEN},
    {"body_checks_size_limit", "ingress.checks.body_size", PF_SIZE, PF_IF_GIVEN},
    {"address_verify_sender", "ingress.callouts.sender", PF_ADDRESS, PF_IF_GIVEN},
    {"address_verify_positive_refresh_time", "ingress.callouts.positive_refresh", PF_DAYS, PF_IF_GIVEN},
    {"address_verify_positive_expire_time", "ingress.callouts.positive_expire", PF_DAYS, PF_IF_GIVEN},
    {"address_verify_negative_refresh_time", "ingress.callouts.negative_refresh", PF_HOURS, PF_IF_GIVEN},
    {"address_verify_negative_expire_time", "ingress.callouts.negative_expire", PF_DAYS, PF_IF_GIVEN},
    {"maximal_queue_lifetime", "queue.lifetime", PF_DAYS, PF_IF_GIVEN},
    {"bounce_queue_lifetime", "queue.bounce_lifetime", PF_DAYS, PF_IF_GIVEN},
    {"delay_warning_time", "queue.delay_warning", PF_HOURS, PF_ALWAYS},
    {"bounce_notice_recipient", "reports.bounce_recipient", PF_ADDRESS, PF_IF_GIVEN},
    {"2bounce_notice_recipient", "reports.double_bounce_recipient", PF_ADDRESS, PF_IF_GIVEN},
    {"delay_notice_recipient", "reports.delay_recipient", PF_ADDRESS, PF_IF_GIVEN},
    {"sender_canonical_maps", "rewrite.sender_canonical", PF_TABLES, PF_IF_GIVEN},
    {"recipient_canonical_maps", "rewrite.recipient_canonical", PF_TABLES, PF_IF_GIVEN},
    {"canonical_maps", "rewrite.canonical", PF_TABLES, PF_IF_GIVEN},
    {"masquerade_domains", "rewrite.masquerade_domains", PF_WORDS, PF_IF_GIVEN},
    {"masquerade_exceptions", "rewrite.masquerade_exceptions", PF_WORDS, PF_IF_GIVEN},
    {"masquerade_classes", "rewrite.masquerade_classes", PF_WORDS, PF_IF_GIVEN},
    {"virtual_alias_maps", "rewrite.virtual_aliases", PF_TABLES, PF_ALWAYS},
    {"virtual_alias_expansion_limit", "rewrite.expansion_max", PF_COUNT, PF_IF_GIVEN},
    {"virtual_alias_recursion_limit", "rewrite.depth_max", PF_COUNT, PF_IF_GIVEN},
    {"smtp_generic_maps", "rewrite.generic", PF_TABLES, PF_IF_GIVEN},
    {"always_bcc", "rewrite.always_bcc", PF_ADDRESS, PF_IF_GIVEN},
    {"sender_bcc_maps", "rewrite.sender_bcc", PF_TABLES, PF_IF_GIVEN},
    {"recipient_bcc_maps", "rewrite.recipient_bcc", PF_TABLES, PF_IF_GIVEN},
};

/* Debian's Postfix takes the name of a file for myorigin. */
static void names(struct pf_view v)
{
    const char *origin = cli_pf_peek(v, "myorigin"), *host = cli_pf_peek(v, "myhostname");
    host = host[0] == '\0' ? v.x->cf.machine : host;
    origin = origin[0] == '\0' ? host : origin;
    if (!pf_given(v, "append_dot_mydomain") && pf_eq(cli_pf_peek(v, "append_dot_mydomain"), "yes"))
        PF_STEP(v, "At this compatibility_level Postfix completes user@host with $mydomain. If you rely on that, use "
                   "rewrite.canonical.");
    if (origin[0] == '/') {
        const char **lines = cli_pf_lines(v, origin);
        if (lines == NULL || lines[0] == NULL)
            PF_STEP(v, "Check rewrite.origin: %s cannot be read, so it is the host name.", origin);
        origin = lines == NULL || lines[0] == NULL ? host : lines[0];
    }
    cli_pf_set(v, "myhostname", "hostname", cli_migration_string(host));
    cli_migration_set(v.map, "log.format", json_string("postfix"), "for fail2ban, logwatch and pflogsumm");
    cli_pf_set(v, "myorigin", "rewrite.origin", cli_migration_string(origin));
    cli_migration_set(v.map, "rewrite.as_postfix", json_true(), NULL);
    cli_pf_set(v, "recipient_delimiter", "rewrite.recipient_delimiter",
               cli_migration_string(cli_pf_peek(v, "recipient_delimiter")));
}

static void queue(struct pf_view v)
{
    enum { FLOOR_BYTES = 256 << 20 };
    uint64_t first = cli_pf_number(v, "minimal_backoff_time", "queue.retry", 's'),
             last = cli_pf_number(v, "maximal_backoff_time", "queue.retry", 's');
    json_t *intervals = json_array();
    for (; first > 0 && first < last; first *= 2)
        json_array_append_new(intervals, cli_pf_duration(v, first));
    json_array_append_new(intervals, cli_pf_duration(v, last));
    cli_migration_set(v.map, "queue.retry", intervals, "minimal_backoff_time, doubled up to maximal_backoff_time");
    if (cli_pf_number(v, "maximal_queue_lifetime", "queue.lifetime", 'd') <
        cli_pf_number(v, "bounce_queue_lifetime", "queue.bounce_lifetime", 'd'))
        cli_pf_row(v, (struct pf_row){"maximal_queue_lifetime", "queue.bounce_lifetime", PF_DAYS, PF_ALWAYS});
    if (cli_pf_number(v, "queue_minfree", "queue.free_space.low, which stays above queue.free_space.floor", 0) >
        FLOOR_BYTES)
        cli_pf_row(v, (struct pf_row){"queue_minfree", "queue.free_space.low", PF_SIZE, PF_ALWAYS});
}

static void notices(struct pf_view v)
{
    const char *templates = cli_pf_take(v, "bounce_template_file", "reports.templates");
    if (templates[0] != '\0')
        pf_put(cli_migration_append(v.map, "reports.templates", json_object(), "bounce_template_file"), "file",
               cli_pf_path(v, templates));
    for (const char **w = pf_words(
             v, cli_pf_take(v, "notify_classes", "reports.notify; classes other than bounces and delays are logged"));
         *w != NULL; w++)
        if (cli_pf_among(*w, "bounce 2bounce delay"))
            cli_migration_append(v.map, "reports.notify", json_string(*w), "notify_classes");
}

/* We have one list of classes for the three kinds of canonical tables. */
static void canonical_classes(struct pf_view v)
{
    static const char *const classes[] = {"envelope_sender", "envelope_recipient", "header_sender", "header_recipient"};
    bool headers = cli_pf_take(v, "local_header_rewrite_clients",
                               "headers are rewritten for clients that may relay, unless it is empty")[0] != '\0';
    const char *common = cli_pf_take(v, "canonical_classes", "rewrite.canonical_classes");
    json_t *list = json_array();
    for (size_t i = 0; i < PR_ARRAY_LEN(classes); i++) {
        const char *side = strchr(classes[i], '_') + 1, *name = PF_FORMAT(v, "%s_canonical_classes", side);
        bool own = cli_pf_among(classes[i], cli_pf_take(v, name, "rewrite.canonical_classes")),
             both = cli_pf_among(classes[i], common);
        bool has_own = cli_pf_peek(v, PF_FORMAT(v, "%s_canonical_maps", side))[0] != '\0';
        if (has_own && own != both && cli_pf_peek(v, "canonical_maps")[0] != '\0')
            cli_pf_not_possible(v, name,
                                "It differs from canonical_classes, and one list applies to all tables: check "
                                "rewrite.canonical_classes.");
        if ((has_own ? own : both) && (headers || classes[i][0] != 'h'))
            json_array_append_new(list, json_string(classes[i]));
    }
    if (json_array_size(list) < PR_ARRAY_LEN(classes))
        cli_migration_set(v.map, "rewrite.canonical_classes", json_incref(list), "*canonical_classes");
    json_decref(list);
}

static void add_rates(struct pf_view v, const char *name, const char *limit, json_t *networks, const char *rate)
{
    for (size_t i = 0; i < json_array_size(networks); i++)
        cli_migration_append(
            v.map, "ingress.rates",
            json_pack("{sssOsbss}", "limit", limit, "match", json_array_get(networks, i), "each", true, "rate", rate),
            name);
    json_decref(networks);
}

static void rate(struct pf_view v, const char *name, const char *limit)
{
    static const char exceptions[] = "smtpd_client_event_limit_exceptions";
    uint64_t count = cli_pf_number(v, name, "ingress.rates", 0);
    if (count == 0)
        return;
    const char *text =
        PF_FORMAT(v, "%" PRIu64 "/%" PRIu64 "s", count, cli_pf_number(v, "anvil_rate_time_unit", "ingress.rates", 's'));
    if (pf_eq(cli_pf_take(v, exceptions, "ingress.rates"), cli_pf_peek(v, "mynetworks"))) {
        cli_migration_append(v.map, "ingress.rates", json_pack("{ssss}", "limit", limit, "rate", text), name);
        return;
    }
    add_rates(v, name, limit, json_pack("[ss]", "0.0.0.0/0", "::/0"), text); /* "*" would spare the trusted networks */
    add_rates(v, exceptions, limit, cli_pf_networks(v, exceptions), "unlimited");
}

/* A connection has at most one new TLS session, so the lower limit serves for both. */
static void connection_rate(struct pf_view v)
{
    static const char all[] = "smtpd_client_connection_rate_limit", tls[] = "smtpd_client_new_tls_session_rate_limit";
    uint64_t connections = cli_pf_number(v, all, "ingress.rates", 0),
             sessions = cli_pf_number(v, tls, "ingress.rates", 0);
    bool lower = sessions > 0 && (connections == 0 || sessions < connections);
    rate(v, lower ? tls : all, "connections");
    if (lower)
        PF_STEP(v, "Check ingress.rates: %s now counts all connections, also without TLS or with a resumed session.",
                tls);
}

static void mailq_users(struct pf_view v)
{
    static const char name[] = "authorized_mailq_users";
    cli_pf_set(v, name, "sendmail.mailq_users", json_array());
    for (const char **w = cli_pf_members(v, name); *w != NULL; w++) {
        const char *user = pf_after(*w, "static:") != NULL ? "*" : *w;
        if (strpbrk(user, "!:") != NULL) {
            cli_pf_not_possible(v, name, "It has an exception or a database: list the users in sendmail.mailq_users.");
            return;
        }
        cli_migration_append(v.map, "sendmail.mailq_users", cli_migration_string(user), NULL);
    }
}

static void sendmail(struct pf_view v)
{
    static const struct {
        const char *name, *open;
    } guards[] = {{"authorized_submit_users", "static:*"}, {"local_login_sender_maps", "static:\\*"}};
    cli_migration_set(v.map, "sendmail.reject_unlisted_recipient", json_false(), "as in Postfix");
    for (size_t i = 0; i < PR_ARRAY_LEN(guards); i++) {
        const char *value = cli_pf_take(v, guards[i].name, "sendmail.enabled");
        if (cli_pf_among(value, guards[i].open))
            continue;
        cli_pf_set(v, guards[i].name, "sendmail.enabled", json_false());
        if (value[0] != '\0')
            cli_pf_not_possible(
                v, guards[i].name,
                "The sendmail command is turned off. Set sendmail.enabled if every user may send with any address.");
    }
}

void cli_pf_general(struct pf_view v)
{
    names(v);
    cli_pf_default_networks(v);
    cli_pf_rows(v, rows, PR_ARRAY_LEN(rows));
    cli_pf_set(v, "smtpd_command_filter", "ingress.command_filter",
               json_string(cli_pf_one_table(v, "smtpd_command_filter")));
    queue(v);
    notices(v);
    canonical_classes(v);
    connection_rate(v);
    rate(v, "smtpd_client_message_rate_limit", "messages");
    rate(v, "smtpd_client_recipient_rate_limit", "recipients");
    uint64_t logins = cli_pf_number(v, "smtpd_client_auth_rate_limit",
                                    "ingress.auth.failures_per_network, which counts failed logins", 0);
    if (logins > 0)
        cli_pf_set(v, "smtpd_client_auth_rate_limit", "ingress.auth.failures_per_network",
                   json_sprintf("%" PRIu64 "/%" PRIu64 "s", logins,
                                cli_pf_number(v, "anvil_rate_time_unit", "ingress.rates", 's')));
    for (const char **w = pf_words(v, "tenant class campaign pool"); *w != NULL; w++)
        cli_migration_set(v.map, PF_FORMAT(v, "ingress.header_fields.%s", *w), json_array(),
                          "as in Postfix, no such field is read or removed");
    PF_STEP(v, "Mail that gets a 5xx reply about a block or rate limit waits and is retried, where Postfix bounces it. "
               "To bounce it, add a rule to replies with match: ^5, about: message and then: bounce.");
    sendmail(v);
    mailq_users(v);
}
