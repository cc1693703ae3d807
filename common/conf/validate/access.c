/* access.c - checks restriction lists. A rule that would open a relay is reported with its line and a correction. */
#include "common/base/alloc.h"
#include "common/conf/conditions.h"
#include "common/conf/receiving/overrides.h"
#include "common/conf/validate/check.h"

struct listed_rule {
    enum pr_access_stage stage; /* or PR_ACCESS_CLASSES */
    const struct pr_conf_rule *rule;
};

static bool in_class(const struct listed_rule *l) { return (unsigned)l->stage == PR_ACCESS_CLASSES; }

/* The place where the rule sets `key`; NULL: not set, or invalid. */
static const struct conf_origin *rule_origin(const struct conf_check *k, const struct listed_rule *l, const char *key)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "ingress.restrictions.%s[].%s", in_class(l) ? "classes" : pr_access_stage_names[l->stage],
                  key);
    const struct conf_origin *o = origin(k, pr_buf_cstr(&path), l->rule);
    pr_buf_fini(&path);
    return o;
}

/* The same as a mark; if key is NULL or not set, the place of the condition. */
static struct conf_mark rule_place(const struct conf_check *k, const struct listed_rule *l, const char *key)
{
    const struct conf_origin *o = key == NULL ? NULL : rule_origin(k, l, key);
    return (o == NULL ? rule_origin(k, l, "if") : o)->mark;
}

/* Checks entries in the configuration only; files are not read for this. */
static bool means_everybody(const struct pr_config *c, const char *table)
{
    for (size_t i = 0; i < c->n_tables; i++)
        for (size_t j = 0; c->tables[i].name != NULL && table != NULL && strcmp(c->tables[i].name, table) == 0 &&
                           j < c->tables[i].n_entries;
             j++) {
            struct pr_slice entry = pr_slice_trim(pr_slice_str(c->tables[i].entries[j]));
            if (pr_slice_starts(entry, PR_SLICE_LIT("0.0.0.0/0")) || pr_slice_starts(entry, PR_SLICE_LIT("::/0")))
                return true;
        }
    return false;
}

static const char *why_forged(const struct pr_conf_rule *r)
{
    return r->lookup != PR_LOOKUP_NAME ? "anybody can publish such DNS records" : pr_conditions[r->if_].forged;
}

static bool may_permit(const struct pr_conf_rule *r)
{
    const struct pr_condition *c = &pr_conditions[r->if_];
    return r->then == PR_THEN_AUTO ? c->table || c->then == PR_THEN_PERMIT : r->then == PR_THEN_PERMIT;
}

/* The first rule of a class, or of one that it calls, that refuses all relaying or that anybody can make permit. */
static const struct pr_conf_rule *first_about_relay(const struct pr_conf_rules *classes, const char *name, bool *seen)
{
    for (size_t i = 0; name != NULL && i < classes->n; i++) {
        const struct pr_conf_rule *r = &classes->rules[i];
        if (seen[i] || r->name == NULL || strcmp(r->name, name) != 0 || r->then == PR_THEN_WARN)
            continue;
        seen[i] = true;
        const struct pr_conf_rule *inner = r->if_ == PR_IF_CLASS ? first_about_relay(classes, r->class_, seen) : NULL;
        bool ends = r->if_ == PR_IF_ANY || r->if_ == PR_IF_FOREIGN_DESTINATION || r->if_ == PR_IF_UNAUTH_DESTINATION;
        if (inner != NULL)
            return inner;
        if (may_permit(r) ? why_forged(r) != NULL : ends && r->n_listeners == 0)
            return r;
    }
    return NULL;
}

static void check_relay_list(const struct conf_check *k, const struct listed_rule *l)
{
    const struct pr_conf_rules *classes = &k->c->ingress.restrictions[PR_ACCESS_CLASSES];
    bool *seen = pr_calloc(classes->n + 1, sizeof *seen);
    const struct pr_conf_rule *r = first_about_relay(classes, l->rule->class_, seen);
    pr_free(seen);
    if (r != NULL && may_permit(r))
        warn_at(k, rule_place(k, l, "then"), "put foreign_destination before that rule",
                "open relay: what %s permits in the class %s may go to any domain, and %s", pr_access_if_names[r->if_],
                r->name, why_forged(r));
}

static void check_relay(const struct conf_check *k, const struct listed_rule *l)
{
    const char *name = pr_access_if_names[l->rule->if_];
    if (l->rule->then != PR_THEN_RELAY)
        return;
    if (l->stage != PR_ACCESS_RCPT && !in_class(l))
        error_at(k, rule_place(k, l, "then"), "put the rule into restrictions.rcpt",
                 "relay is decided at each recipient");
    else if (l->rule->if_ == PR_IF_LIST)
        check_relay_list(k, l);
    else if (why_forged(l->rule) != NULL)
        warn_at(k, rule_place(k, l, "then"),
                "then: permit; and for those who may send anywhere ingress.trusted_networks, AUTH, or a client_table",
                "open relay: %s may send to any domain, and %s", name, why_forged(l->rule));
    else if (l->rule->if_ == PR_IF_CLIENT_TABLE && means_everybody(k->c, l->rule->table))
        warn_at(k, rule_place(k, l, "then"), "list the hosts that send through us, like 192.0.2.10 or 10.1.2.0/24",
                "open relay: the table %s holds the whole Internet", l->rule->table);
}

static void check_stage(const struct conf_check *k, const struct listed_rule *l)
{
    const char *name = pr_access_if_names[l->rule->if_];
    enum pr_access_stage from = pr_conditions[l->rule->if_].from,
                         to = pr_conditions[l->rule->if_].only_there ? from : PR_ACCESS_END;
    if (in_class(l) || (l->stage >= from && l->stage <= to))
        return; /* a class may be used at several stages: where a condition is not known, its rule does not apply */
    struct pr_buf hint = {0};
    pr_buf_printf(&hint, "put the rule into restrictions.%s", pr_access_stage_names[l->stage < from ? from : to]);
    error_at(k, rule_place(k, l, NULL), pr_buf_cstr(&hint), "%s is not known at %s", name,
             pr_access_stage_names[l->stage]);
    pr_buf_fini(&hint);
}

static void check_listeners(const struct conf_check *k, const struct listed_rule *l)
{
    for (size_t i = 0; i < l->rule->n_listeners; i++) {
        bool found = false;
        for (size_t j = 0; j < k->c->ingress.n_listeners && !found; j++)
            found = k->c->ingress.listeners[j].name != NULL &&
                    strcmp(k->c->ingress.listeners[j].name, l->rule->listeners[i]) == 0;
        if (!found)
            error_at(k, rule_place(k, l, "listeners"), "a name of ingress.listeners", "there is no listener \"%s\"",
                     l->rule->listeners[i]);
    }
}

static bool has_service(const struct pr_config *c, const char *name)
{
    for (size_t i = 0; i < c->ingress.n_services; i++)
        if (c->ingress.services[i].name != NULL && strcmp(c->ingress.services[i].name, name) == 0)
            return true;
    return false;
}

static void check_service(const struct conf_check *k, const struct listed_rule *l)
{
    bool asks = l->rule->if_ == PR_IF_POLICY_SERVICE;
    const char *service = l->rule->service;
    if (asks && service == NULL)
        error_at(k, rule_place(k, l, NULL), "service: NAME, and ingress.policy_services with that name",
                 "policy_service needs a service");
    else if (!asks && service != NULL)
        error_at(k, rule_place(k, l, "service"), "if: policy_service", "%s asks no policy server",
                 pr_access_if_names[l->rule->if_]);
    else if (asks && !has_service(k->c, service))
        error_at(k, rule_place(k, l, "service"), "name one of ingress.policy_services",
                 "there is no policy server \"%s\"", service);
}

static void check_class(const struct conf_check *k, const struct listed_rule *l)
{
    bool uses = l->rule->if_ == PR_IF_CLASS || l->rule->if_ == PR_IF_LIST;
    const char *class_ = l->rule->class_;
    if (l->rule->name != NULL && !pr_conf_is_name(l->rule->name))
        error_at(k, rule_place(k, l, "name"), "letters, digits, - _ .", "\"%s\" is not a valid name for a class",
                 l->rule->name);
    if (uses && class_ == NULL)
        error_at(k, rule_place(k, l, NULL), "class: NAME, and rules with that name in ingress.restrictions.classes",
                 "%s needs a class", pr_access_if_names[l->rule->if_]);
    else if (!uses && class_ != NULL)
        error_at(k, rule_place(k, l, "class"), "if: class", "%s uses no class", pr_access_if_names[l->rule->if_]);
    else if (uses && !pr_conf_has_class(k->c, pr_slice_str(class_)))
        error_at(k, rule_place(k, l, "class"), "a name in ingress.restrictions.classes", "there is no class \"%s\"",
                 class_);
    if (uses && l->rule->then != PR_THEN_AUTO && !(l->rule->if_ == PR_IF_LIST && l->rule->then == PR_THEN_RELAY))
        error_at(k, rule_place(k, l, "then"), "write `then` into the rules of the class",
                 "the rules of a class decide themselves");
}

/* The results that each check can have. */
static void check_results(const struct conf_check *k, const struct listed_rule *l)
{
    const struct pr_conf_rule *r = l->rule;
    const struct conf_origin *o = rule_origin(k, l, "results");
    if (o != NULL && pr_conditions[r->if_].results == NULL)
        error_at(k, o->mark, "spf, dkim, arc, dmarc", "%s has no results", pr_access_if_names[r->if_]);
    for (size_t i = 0; o != NULL && pr_conditions[r->if_].results != NULL && i < r->n_results; i++) {
        struct pr_slice rest = pr_slice_str(pr_conditions[r->if_].results);
        while (rest.ptr != NULL && !pr_slice_eq_str(pr_slice_cut(rest, '|', &rest), r->results[i]))
            if (rest.ptr == NULL)
                error_at(k, o->member_marks == NULL ? o->mark : o->member_marks[i], pr_conditions[r->if_].results,
                         "%s has no result \"%s\"", pr_access_if_names[r->if_], r->results[i]);
    }
}

static bool asks_lists(const struct pr_conf_rule *r) { return pr_conditions[r->if_].score && r->zone == NULL; }

/* Settings that count with other conditions or results only, and scores that no client can have. */
static void check_effect(const struct conf_check *k, const struct listed_rule *l)
{
    const struct pr_conf_rule *r = l->rule;
    unsigned highest = 0;
    bool coded;
    enum pr_conf_severity severity = pr_conf_text_status(pr_slice_str(r->text), false, &coded);
    if (coded)
        pr_conf_report(k->report, severity, rule_place(k, l, "text"), "code: 450, and the text without it",
                       "the refusal would have two codes: `code` is a setting of its own");
    if (r->zone != NULL && rule_origin(k, l, "score") != NULL)
        warn_at(k, rule_place(k, l, "score"), "put the zone into ingress.dnsbl",
                "a rule with its own zone has no score");
    else if (!asks_lists(r) && rule_origin(k, l, "score") != NULL)
        warn_at(k, rule_place(k, l, "score"), "if: dnsbl", "score applies only to DNS lists, not to %s",
                pr_access_if_names[r->if_]);
    if ((r->then == PR_THEN_PERMIT || r->then == PR_THEN_RELAY || r->then == PR_THEN_WARN) &&
        (r->code != 0 || r->text != NULL))
        warn_at(k, rule_place(k, l, r->code != 0 ? "code" : "text"), "then: reject, or defer",
                "this rule sends no reply: its result is `%s`", pr_access_then_names[r->then]);
    for (size_t i = 0; i < k->c->ingress.n_dnsbl; i++)
        highest += k->c->ingress.dnsbl[i].allows == (r->if_ == PR_IF_DNSWL) ? k->c->ingress.dnsbl[i].weight : 0;
    if (asks_lists(r) && k->c->ingress.n_dnsbl > 0 && highest < r->score)
        warn_at(k, rule_place(k, l, NULL),
                r->if_ == PR_IF_DNSWL ? "lists: good, or more weight, in ingress.dnsbl"
                                      : "a lower score, or more weight in ingress.dnsbl",
                "this rule never applies: the weights of its lists add up to %u, and it needs %u", highest, r->score);
}

/* True if no rule behind this one is reached for ordinary listeners. */
static bool ends_list(const struct conf_check *k, const struct listed_rule *l)
{
    const struct pr_conf_rule *r = l->rule;
    bool permits = r->then == PR_THEN_PERMIT || r->then == PR_THEN_RELAY;
    return r->if_ == PR_IF_ANY && r->n_listeners == 0 && !in_class(l) &&
           (permits ||
            ((r->then == PR_THEN_REJECT || r->then == PR_THEN_DEFER) && !pr_conf_warns_only(k->c, l->stage)));
}

static void check_reply(const struct conf_check *k, struct conf_mark at, const char *pattern)
{
    if (!pr_conf_reply_pattern_valid(pr_slice_str(pattern)))
        error_at(k, at, "127.0.0.2, 127.0.0.[2..11], 127.0.[0..255].[1;3]", "\"%s\" is not a reply pattern", pattern);
}

static void check_dns_settings(const struct conf_check *k, const struct listed_rule *l)
{
    const struct pr_conf_rule *r = l->rule;
    const struct pr_condition *c = &pr_conditions[r->if_];
    const char *name = pr_access_if_names[r->if_];
    if (r->zone != NULL && !c->zone)
        error_at(k, rule_place(k, l, "zone"), "dnsbl, rhsbl_sender, or another DNS list", "%s has no zone", name);
    else if (r->zone == NULL && c->zone && !c->score)
        error_at(k, rule_place(k, l, NULL), "zone: dbl.spamhaus.org", "%s needs a zone", name);
    else if (r->zone == NULL && r->n_replies > 0)
        error_at(k, rule_place(k, l, "replies"), "add zone to the rule", "replies needs a zone");
    for (size_t i = 0; i < r->n_replies; i++)
        check_reply(k, rule_place(k, l, "replies"), r->replies[i]);
    if (r->lookup != PR_LOOKUP_NAME && !c->lookup)
        error_at(k, rule_place(k, l, "lookup"), "client_table, helo_table, sender_table, recipient_table",
                 "%s has no lookup", name);
}

/* The setting that the condition lacks on this listener; NULL: none. */
static const char *lacking(const struct pr_config *c, const struct pr_conf_listener *l, enum pr_access_if if_)
{
    bool owners = if_ == PR_IF_OWNER_MISMATCH || if_ == PR_IF_AUTHENTICATED_OWNER_MISMATCH ||
                  if_ == PR_IF_UNAUTHENTICATED_OWNER_MISMATCH || if_ == PR_IF_KNOWN_OWNER_MISMATCH;
    bool asks =
        l->tls_client_ca != NULL || l->tls_client_ca_dir != NULL || l->client_certificate != PR_CLIENT_CERTIFICATE_AUTO;
    if (owners && pr_conf_listener_owners(c, l).n == 0)
        return "ingress.auth.sender_owners";
    if (if_ == PR_IF_TRUSTED_CERTIFICATE && c->ingress.trusted_certificates.n == 0)
        return "ingress.trusted_certificates";
    if ((if_ == PR_IF_TRUSTED_CERTIFICATE || if_ == PR_IF_CERTIFICATE_TABLE) && !asks)
        return "tls.client_certificate in the listener";
    return if_ == PR_IF_VERIFIED_CERTIFICATE && l->tls_client_ca == NULL && l->tls_client_ca_dir == NULL
               ? "tls.client_ca in the listener"
               : NULL;
}

static void check_needs(const struct conf_check *k, const struct listed_rule *l)
{
    const char *setting = NULL;
    for (size_t i = 0; i < k->c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *listener = &k->c->ingress.listeners[i];
        if (listener->name == NULL || !pr_conf_rule_applies(l->rule, listener))
            continue;
        setting = lacking(k->c, listener, l->rule->if_);
        if (setting == NULL)
            return;
    }
    if (setting != NULL)
        warn_at(k, rule_place(k, l, NULL), NULL, "this rule never applies: it needs %s", setting);
}

static void check_rule(const struct conf_check *k, const struct listed_rule *l)
{
    const struct pr_conf_rule *r = l->rule;
    bool table = pr_conditions[r->if_].table;
    const char *name = pr_access_if_names[r->if_];
    if (table && r->table == NULL)
        error_at(k, rule_place(k, l, NULL), "table: NAME, and `tables` with that name", "%s needs a table", name);
    else if (!table && r->table != NULL)
        error_at(k, rule_place(k, l, "table"), "client_table, helo_table, sender_table, recipient_table",
                 "%s asks no table", name);
    else if (table && !pr_conf_table_named(k->c, r->table))
        error_at(k, rule_place(k, l, "table"), "name one of `tables`", "there is no table \"%s\"", r->table);
    if (r->if_ == PR_IF_ANY && r->then == PR_THEN_AUTO)
        error_at(k, rule_place(k, l, NULL), "then: reject, or another", "any needs `then`");
    if (asks_lists(r) && k->c->ingress.n_dnsbl == 0)
        error_at(k, rule_place(k, l, NULL), "ingress.dnsbl: [{zone: zen.spamhaus.org}]",
                 "no DNS list is named in ingress.dnsbl");
    if (r->then == PR_THEN_DEFER && r->code >= 500)
        error_at(k, rule_place(k, l, "code"), "450, or then: reject", "%u does not defer", r->code);
    if (r->then == PR_THEN_REJECT && r->code != 0 && r->code < 500)
        error_at(k, rule_place(k, l, "code"), "550, or then: defer", "%u does not reject", r->code);
    check_service(k, l);
    check_dns_settings(k, l);
    check_needs(k, l);
    check_class(k, l);
    check_results(k, l);
    check_stage(k, l);
    check_relay(k, l);
    check_listeners(k, l);
    check_effect(k, l);
}

static bool is_same_list(const struct pr_conf_dnsbl *a, const struct pr_conf_dnsbl *b)
{
    bool same = a->zone != NULL && b->zone != NULL && strcmp(a->zone, b->zone) == 0 && a->n_replies == b->n_replies;
    for (size_t i = 0; same && i < a->n_replies; i++)
        same = strcmp(a->replies[i], b->replies[i]) == 0;
    return same;
}

static void check_dnsbl(const struct conf_check *k)
{
    for (size_t i = 0; i < k->c->ingress.n_dnsbl; i++) {
        const struct pr_conf_dnsbl *d = &k->c->ingress.dnsbl[i];
        for (size_t j = 0; j < d->n_replies; j++)
            check_reply(k, member_place(k, "ingress.dnsbl[].replies", d, j), d->replies[j]);
        for (size_t j = 0; j < i; j++)
            if (is_same_list(d, &k->c->ingress.dnsbl[j]))
                warn_at(k, place(k, "ingress.dnsbl[].zone", d), "give each entry its own replies",
                        "%s counts twice for the same replies", d->zone);
    }
}

void pr_conf_access_check(const struct conf_check *k)
{
    struct listed_rule listed, *l = &listed;
    bool asked = false;
    for (unsigned stage = 0; stage < PR_ACCESS_LIST_NR; stage++) {
        const struct pr_conf_rules *list = &k->c->ingress.restrictions[stage];
        l->stage = (enum pr_access_stage)stage;
        bool ended = false;
        for (size_t i = 0; i < list->n; i++) {
            l->rule = &list->rules[i];
            if (rule_origin(k, l, "if") == NULL)
                continue; /* reported already */
            check_rule(k, l);
            asked = asked || asks_lists(l->rule);
            if (ended && l->rule->n_listeners == 0)
                warn_at(k, rule_place(k, l, NULL), "put it before the rule with `if: any`",
                        "this rule is never reached");
            ended = ends_list(k, l) || (ended && l->rule->n_listeners > 0);
        }
    }
    check_dnsbl(k);
    const struct conf_origin *lists = origin(k, "ingress.dnsbl", NULL);
    if (lists != NULL && k->c->ingress.n_dnsbl > 0 && !asked && !pr_conf_screens(k->c))
        warn_at(k, lists->mark, "ingress.restrictions: {rcpt: [{if: dnsbl}]}", "no rule asks these lists");
}
