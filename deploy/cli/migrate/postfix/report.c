/* report.c - gives every parameter, service and option its line in the report. */
#include "common/conf/load.h"
#include "deploy/cli/migrate/postfix/convert.h"

static const struct {
    const char *names, *values, *why;
} unneeded[] = {
#include "deploy/cli/migrate/postfix/unneeded.inc"
};

/* Parameters that only one of Postfix's programs reads. */
static const struct {
    const char *command, *names;
} readers[] = {
    {"qmgr", "*_destination_*_limit *_rate_delay *_queue_lifetime"},
    {"smtpd", "smtpd_* local_header_rewrite_clients"},
    {"smtp", "smtp_*"},
    {"lmtp", "lmtp_*"},
    {"qmqpd", "qmqpd_*"},
    {"cleanup", "non_smtpd_milters header_checks mime_header_checks nested_header_checks body_checks"},
    {"local", "alias_maps home_mailbox mail_spool_directory mailbox_* fallback_transport* luser_relay forward_* "
              "allow_mail_to_* default_privs biff"},
    {"virtual", "virtual_mailbox_base virtual_mailbox_limit virtual_?id_maps virtual_minimum_uid"},
};

/* What refuses incoming mail, or protects outgoing mail, must not vanish when it is not converted. */
#define REFUSING                                                                                                       \
    "*_restrictions *_checks smtpd_milter_maps message_reject_characters strict_* smtpd_sasl_*_networks "              \
    "smtpd_sasl_mechanism_filter "                                                                                     \
    "relay_clientcerts smtpd_tls_ccert_verifydepth smtpd_dns_reply_filter smtpd_null_access_lookup_key mydestination " \
    "relay_domains "                                                                                                   \
    "*_recipient_maps postscreen_access_list postscreen_*_action postscreen_dnsbl_sites "                              \
    "smtpd_policy_service_policy_context"
#define PROTECTING                                                                                                     \
    "[sl]mtp_tls_per_site [sl]mtp_tls_policy_maps [sl]mtp_tls_*_match [sl]mtp_tls_trust_anchor_file "                  \
    "[sl]mtp_tls_CApath [sl]mtp_generic_maps [sl]mtp_sasl_mechanism_filter"
#define BUILT_IN                                                                                                       \
    "pickup cleanup *qmgr tlsmgr trivial-rewrite bounce verify flush proxymap showq anvil scache postlogd tlsproxy "   \
    "dnsblog"

void cli_pf_mark(struct pf_entry *e, enum pf_verdict verdict, const char *text)
{
    if (e != NULL && verdict > e->verdict) {
        e->verdict = verdict;
        e->text = text;
    }
}

void cli_pf_not_needed(struct pf_view v, const char *names, const char *why)
{
    for (size_t i = 0; i < v.x->cf.n_entries; i++) {
        struct pf_entry *e = v.x->cf.entries[i];
        if (e->verdict == PF_OPEN && e->value != NULL && (e->service == NULL || e->service == v.service) &&
            cli_pf_among(e->name, names))
            cli_pf_mark(e, PF_NOT_NEEDED, why);
    }
}

void cli_pf_not_possible(struct pf_view v, const char *name, const char *what_to_do)
{
    enum { TEXT_MAX = 2000 };
    struct pf_entry *e = cli_pf_entry(&v.x->cf, v.service, name);
    const char *key = PF_FORMAT(v, "reported %s", name);
    if (e == NULL && json_object_get(v.x->named, key) == NULL) {
        json_object_set_new(v.x->named, key, json_true());
        cli_migration_report(&v.x->m, MIGRATION_NOT_POSSIBLE, "(default)", name, "%s", what_to_do);
    }
    cli_pf_mark(e, PF_NOT_POSSIBLE, what_to_do);
    if (e != NULL && strstr(e->text, what_to_do) == NULL && strlen(e->text) < TEXT_MAX)
        e->text = PF_FORMAT(v, "%s %s", e->text, what_to_do);
}

void cli_pf_close(struct pf_view v, const char *name, const char *what_to_do)
{
    json_object_set_new(v.x->closed, pf_eq(v.prefix, "ingress.listeners[].") ? pf_text(v.map, "name") : "*",
                        json_true());
    cli_pf_not_possible(v, name, PF_FORMAT(v, "%s Incoming mail is deferred meanwhile.", what_to_do));
}

void cli_pf_hold(struct pf_view v, const char *name, const char *what_to_do)
{
    v.x->m.holds_mail = true;
    cli_pf_not_possible(v, name, PF_FORMAT(v, "%s Mail waits in the queue meanwhile.", what_to_do));
}

static bool is_used(struct pf_view v, const char *command)
{
    for (size_t i = 0; i < v.x->cf.n_services; i++)
        if (pf_eq(v.x->cf.services[i]->command, command) && v.x->cf.services[i]->entry->verdict >= PF_CARRIED)
            return true;
    return cli_pf_among(command, BUILT_IN);
}

/* As in TRANSPORT_destination_rate_delay. */
static bool names_used_service(struct pf_view v, const char *name)
{
    for (size_t i = 0; i < v.x->cf.n_services; i++) {
        const struct pf_service *s = v.x->cf.services[i];
        const char *rest = pf_after(name, pf_eq(s->type, "inet") ? s->command : s->name);
        if (rest != NULL && rest[0] == '_' && s->entry->verdict >= PF_CARRIED)
            return true;
    }
    return false;
}

/* NULL: it has an effect in Postfix. */
static const char *why_without_effect(struct pf_view v, const struct pf_entry *e)
{
    const struct pf_service *s = e->service;
    if (s != NULL && s->entry->verdict == PF_NOT_NEEDED &&
        (!cli_pf_among(s->command, BUILT_IN) || cli_pf_service(v, s->name) != s))
        return "Its service is not used.";
    for (size_t i = 0; i < PR_ARRAY_LEN(readers); i++) {
        if (!cli_pf_among(e->name, readers[i].names))
            continue;
        if (s != NULL && !pf_eq(s->command, readers[i].command))
            return PF_FORMAT(v, "It has no effect here: Postfix's %s reads it, and not %s.", readers[i].command,
                             s->command);
        if (!is_used(v, readers[i].command))
            return PF_FORMAT(v, "No mail takes Postfix's %s service.", readers[i].command);
        break;
    }
    if (s == NULL && cli_pf_among(e->name, "*_destination_*_limit *_rate_delay *_time_limit") &&
        !names_used_service(v, e->name))
        return "No mail takes such a transport.";
    return NULL;
}

static const char *why_not_needed(struct pf_view v, const struct pf_entry *e)
{
    const char *value = cli_pf_peek(v, e->name), *usual = cli_pf_default(e->name), *why = why_without_effect(v, e);
    for (size_t i = 0; i < PR_ARRAY_LEN(unneeded); i++)
        if (cli_pf_among(e->name, unneeded[i].names) &&
            (unneeded[i].values == NULL || cli_pf_among(value, unneeded[i].values)))
            return unneeded[i].why;
    if (why != NULL)
        return why;
    if (e->service == NULL && cli_pf_among(e->name, "*_service_name"))
        return "It names one of Postfix's processes.";
    if (cli_pf_among(e->name, "*_rate_delay") && cli_pf_among(value, "0 0s"))
        return "There is no delay.";
    if (e->service != NULL && pf_eq(e->name, "smtpd_restriction_classes") && value[0] == '\0')
        return "Classes apply only where a rule names them.";
    if (e->service != NULL)
        return pf_eq(value, cli_pf_peek(pf_as(v, NULL), e->name)) ? "The value is the same as without the option."
                                                                  : NULL;
    return pf_eq(usual, e->value) || pf_eq(usual, value) ? "It only repeats Postfix's default." : NULL;
}

static void settle_parameter(struct pf_view v, struct pf_entry *e)
{
    struct pr_buf advice = {0};
    const char *why = why_not_needed(v, e);
    bool known = pr_conf_postfix_advice(pr_slice_str(e->name), &advice);
    bool is_class = cli_pf_among(e->name, cli_pf_peek(v, "smtpd_restriction_classes"));
    if (why != NULL || (!known && !is_class && cli_pf_default(e->name) == NULL)) {
        cli_pf_mark(e, PF_NOT_NEEDED,
                    why != NULL
                        ? why
                        : "It is not a parameter of Postfix that we know, and nothing that is used refers to it.");
    } else {
        bool set = cli_pf_peek(v, e->name)[0] != '\0' ||
                   cli_pf_among(e->name, "mydestination relay_domains relay_clientcerts");
        const char *text =
            PF_FORMAT(v, "%s %s", e->service != NULL ? "It cannot be set for one service." : "It is not converted.",
                      pr_buf_cstr(&advice));
        if (is_class || (set && cli_pf_among(e->name, REFUSING)))
            cli_pf_close(v, e->name, text);
        else if (set && cli_pf_among(e->name, PROTECTING))
            cli_pf_hold(v, e->name, text);
        else
            cli_pf_not_possible(v, e->name,
                                PF_FORMAT(v, "%s If you can do without it, remove it and convert again.", text));
    }
    pr_buf_fini(&advice);
}

static void settle_service(const struct pf_service *s)
{
    if (cli_pf_among(s->command, BUILT_IN))
        cli_pf_mark(s->entry, PF_NOT_NEEDED, "Postrider's daemons do this work.");
    else if (!pf_eq(s->type, "inet") &&
             cli_pf_among(s->command, "smtp lmtp local virtual pipe error discard spawn smtpd"))
        cli_pf_mark(s->entry, PF_NOT_NEEDED, "No parameter or table uses it.");
    else
        cli_pf_mark(s->entry, PF_NOT_POSSIBLE,
                    "Postrider does not run this service. Start it with a systemd socket unit if you need it.");
}

static void settle(struct pf_view v, struct pf_entry *e)
{
    if (e->fault != NULL) {
        json_object_set_new(v.x->closed, "*", json_true());
        cli_pf_mark(e, PF_NOT_POSSIBLE,
                    PF_FORMAT(v,
                              "Postfix cannot read this line either (%s): correct it and convert again. Incoming mail "
                              "is deferred meanwhile.",
                              e->fault));
    } else if (e->value == NULL) {
        settle_service(e->service);
    } else {
        settle_parameter(pf_as(v, e->service), e);
    }
}

void cli_pf_report(struct pf_view v)
{
    for (size_t i = 0; i < v.x->cf.n_entries; i++) {
        struct pf_entry *e = v.x->cf.entries[i];
        const struct pf_service *s = e->service;
        if (e->verdict == PF_OPEN)
            settle(v, e);
        const char *name = s == NULL       ? e->name
                           : e == s->entry ? PF_FORMAT(v, "%s/%s", s->name, s->type)
                                           : PF_FORMAT(v, "%s/%s/%s", s->name, s->type, e->name);
        enum migration_result result = e->verdict == PF_NOT_NEEDED                             ? MIGRATION_NOT_NEEDED
                                       : e->verdict == PF_CARRIED || e->verdict == PF_INDIRECT ? MIGRATION_CARRIED
                                                                                               : MIGRATION_NOT_POSSIBLE;
        cli_migration_report(&v.x->m, result, PF_FORMAT(v, "%s:%u", e->file, e->line), name, "%s%s",
                             e->verdict == PF_INDIRECT ? "as a part of " : "", e->text);
    }
}
