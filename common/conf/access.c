/* access.c - restriction lists: names, the listeners that a rule applies to, and checks. A rule that would open a relay
 * is reported here, with its line and a correction. */
#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"

const char *const pr_access_stage_names[] = {"connect", "helo", "mail", "rcpt", "data", "end_of_data", NULL};
#define NAME(id, name) name,
const char *const pr_access_if_names[] = {PR_ACCESS_IFS(NAME, NAME) NULL};
const char *const pr_access_then_names[] = {"auto", "permit", "relay", "reject", "defer", "warn", NULL};

bool pr_conf_rule_applies(const struct pr_conf_rule *r, const struct pr_conf_listener *l)
{
    /* Not on the listener of the sendmail command: a refusal because this machine's name has no dot would hit mail from
     * cron, and nobody would see it. */
    if (r->n_listeners == 0 && r->name != NULL)
        return true;
    if (r->n_listeners == 0)
        return (l->kind == PR_LISTENER_SMTP || l->kind == PR_LISTENER_PRIVATE) && l->address.unix_path == NULL;
    for (size_t i = 0; i < r->n_listeners; i++)
        if (strcmp(r->listeners[i], l->name) == 0)
            return true;
    return false;
}

bool pr_conf_warns_only(const struct pr_config *c, enum pr_access_stage stage)
{
    for (size_t i = 0; i < c->ingress.n_warn_only; i++)
        if (strcmp(c->ingress.warn_only[i], pr_access_stage_names[stage]) == 0)
            return true;
    return false;
}

bool pr_conf_has_class(const struct pr_config *c, struct pr_slice name)
{
    const struct pr_conf_rules *list = &c->ingress.restrictions[PR_ACCESS_CLASSES];
    for (size_t i = 0; i < list->n; i++)
        if (list->rules[i].name != NULL && pr_slice_eq_str(name, list->rules[i].name))
            return true;
    return false;
}

/* Does a rule in the list of the stage, or in a class, satisfy `is` at this listener? A table may name any class. */
static bool has_rule(const struct pr_config *c, enum pr_access_stage stage, const struct pr_conf_listener *l,
                     bool (*is)(const struct pr_conf_rule *r))
{
    const struct pr_conf_rules *lists[] = {&c->ingress.restrictions[stage], &c->ingress.restrictions[PR_ACCESS_CLASSES]};
    for (size_t k = 0; k < PR_ARRAY_LEN(lists); k++)
        for (size_t i = 0; i < lists[k]->n; i++)
            if (is(&lists[k]->rules[i]) && pr_conf_rule_applies(&lists[k]->rules[i], l))
                return true;
    return false;
}

static bool is_about_content(const struct pr_conf_rule *r)
{
    return r->if_ == PR_IF_DKIM || r->if_ == PR_IF_ARC || r->if_ == PR_IF_DMARC;
}

bool pr_conf_needs_mailauth(const struct pr_config *c, const struct pr_conf_listener *l)
{
    return l->address.unix_path == NULL && !l->filtered &&
           (c->ingress.mailauth.policy != PR_MAILAUTH_OFF || has_rule(c, PR_ACCESS_END, l, is_about_content));
}

static bool is_about_relaying(const struct pr_conf_rule *r) { return r->then == PR_THEN_RELAY || r->if_ == PR_IF_UNAUTH_DESTINATION; }

bool pr_conf_rules_check_relay(const struct pr_config *c, const struct pr_conf_listener *l)
{
    return has_rule(c, PR_ACCESS_RCPT, l, is_about_relaying);
}

/* ---- replies of DNS lists ---- */

/* "7" or "2..11"; false: invalid. */
static bool parse_range(struct pr_slice s, uint64_t *ret_low, uint64_t *ret_high)
{
    size_t dots = pr_slice_find_slice(s, PR_SLICE_LIT(".."));
    if (pr_parse_u64(pr_slice_head(s, dots), 255, ret_low) != 0)
        return false;
    *ret_high = *ret_low;
    return dots == SIZE_MAX || (pr_parse_u64(pr_slice_from(s, dots + 2), 255, ret_high) == 0 && *ret_low <= *ret_high);
}

/* Takes one field; *ret_in: the octet matches it. */
static bool parse_field(struct pr_slice *rest, unsigned octet, bool *ret_in)
{
    uint64_t low, high;
    struct pr_slice set;
    *ret_in = false;
    if (rest->len > 0 && rest->ptr[0] == '[') {
        size_t end = pr_slice_find(*rest, ']');
        if (end == SIZE_MAX)
            return false;
        set = pr_slice(rest->ptr + 1, end - 1);
        *rest = pr_slice_from(*rest, end + 1);
    } else {
        size_t end = PR_MIN(pr_slice_find(*rest, '.'), rest->len);
        set = pr_slice_head(*rest, end);
        *rest = pr_slice_from(*rest, end);
    }
    do {
        if (!parse_range(pr_slice_cut(set, ';', &set), &low, &high))
            return false;
        *ret_in = *ret_in || (octet >= low && octet <= high);
    } while (set.len > 0);
    return true;
}

static bool match_reply(struct pr_slice pattern, const struct in6_addr *addr, bool *ret_valid)
{
    bool all = true, in;
    *ret_valid = false;
    for (unsigned i = 0; i < 4; i++) {
        if (!parse_field(&pattern, addr->s6_addr[12 + i], &in))
            return false;
        all = all && in;
        if (i < 3 && (pattern.len == 0 || pattern.ptr[0] != '.'))
            return false;
        if (i < 3)
            pattern = pr_slice_from(pattern, 1);
    }
    *ret_valid = pattern.len == 0;
    return *ret_valid && all;
}

bool pr_conf_reply_matches(struct pr_slice pattern, const struct in6_addr *addr)
{
    bool valid;
    return match_reply(pattern, addr, &valid);
}

bool pr_conf_reply_pattern_valid(struct pr_slice pattern)
{
    bool valid;
    (void)match_reply(pattern, &(struct in6_addr){0}, &valid);
    return valid;
}

/* ---- checks ---- */

struct check {
    const struct pr_config *c;
    struct pr_conf_report *report;
    enum pr_access_stage stage; /* or PR_ACCESS_CLASSES */
    const struct pr_conf_rule *rule;
};

static bool in_class(const struct check *k) { return (unsigned)k->stage == PR_ACCESS_CLASSES; }

/* The place where the rule sets `key`; NULL: not set, or invalid. */
static const struct conf_origin *origin(const struct check *k, const char *key)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "ingress.restrictions.%s[].%s", in_class(k) ? "classes" : pr_access_stage_names[k->stage], key);
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, pr_buf_cstr(&path));
    pr_buf_fini(&path);
    return pr_conf_origin_find(&conf_impl(k->c)->origins, item, k->rule);
}

/* The same as a mark; if key is NULL or not set, the place of the condition. */
static struct conf_mark place(const struct check *k, const char *key)
{
    const struct conf_origin *o = key == NULL ? NULL : origin(k, key);
    return (o == NULL ? origin(k, "if") : o)->mark;
}

/* The first stage at which each condition can be evaluated, and whether strangers can forge it. */
static const struct {
    enum pr_access_stage from, to;
    bool table;
    const char *forged; /* why it must not permit relaying; NULL: it may */
} conditions[PR_IF_NR] = {
    [PR_IF_ANY] = {PR_ACCESS_CONNECT, PR_ACCESS_END, false, "everybody is meant"},
    [PR_IF_TRUSTED_NETWORK] = {PR_ACCESS_CONNECT, PR_ACCESS_END, false, NULL},
    [PR_IF_AUTHENTICATED] = {PR_ACCESS_MAIL, PR_ACCESS_END, false, NULL},
    [PR_IF_UNAUTH_DESTINATION] = {PR_ACCESS_RCPT, PR_ACCESS_RCPT, false, "everybody is meant"},
    [PR_IF_NO_REVERSE_CLIENT] = {PR_ACCESS_CONNECT, PR_ACCESS_END, false, "anybody can have such an address"},
    [PR_IF_UNKNOWN_CLIENT] = {PR_ACCESS_CONNECT, PR_ACCESS_END, false, "anybody can have such an address"},
    [PR_IF_NON_FQDN_HELO] = {PR_ACCESS_HELO, PR_ACCESS_END, false, "a client says what it likes in EHLO"},
    [PR_IF_UNKNOWN_HELO] = {PR_ACCESS_HELO, PR_ACCESS_END, false, "a client says what it likes in EHLO"},
    [PR_IF_NON_FQDN_SENDER] = {PR_ACCESS_MAIL, PR_ACCESS_END, false, "anybody can write any sender"},
    [PR_IF_UNKNOWN_SENDER_DOMAIN] = {PR_ACCESS_MAIL, PR_ACCESS_END, false, "anybody can write any sender"},
    [PR_IF_SENDER_LOGIN_MISMATCH] = {PR_ACCESS_MAIL, PR_ACCESS_END, false, "anybody can write any sender"},
    [PR_IF_NON_FQDN_RECIPIENT] = {PR_ACCESS_RCPT, PR_ACCESS_RCPT, false, "everybody is meant"},
    [PR_IF_UNKNOWN_RECIPIENT_DOMAIN] = {PR_ACCESS_RCPT, PR_ACCESS_RCPT, false, "everybody is meant"},
    [PR_IF_MULTI_RECIPIENT_BOUNCE] = {PR_ACCESS_DATA, PR_ACCESS_END, false, "everybody is meant"},
    [PR_IF_CLIENT_TABLE] = {PR_ACCESS_CONNECT, PR_ACCESS_END, true, NULL},
    [PR_IF_HELO_TABLE] = {PR_ACCESS_HELO, PR_ACCESS_END, true, "a client says what it likes in EHLO"},
    [PR_IF_SENDER_TABLE] = {PR_ACCESS_MAIL, PR_ACCESS_END, true, "anybody can write any sender"},
    [PR_IF_RECIPIENT_TABLE] = {PR_ACCESS_RCPT, PR_ACCESS_RCPT, true, NULL},
    [PR_IF_SPF] = {PR_ACCESS_MAIL, PR_ACCESS_END, false, "anybody can pass SPF for a domain of his own"},
    [PR_IF_DKIM] = {PR_ACCESS_END, PR_ACCESS_END, false, "anybody can sign"},
    [PR_IF_ARC] = {PR_ACCESS_END, PR_ACCESS_END, false, "anybody can seal"},
    [PR_IF_DMARC] = {PR_ACCESS_END, PR_ACCESS_END, false, "anybody can pass DMARC for a domain of his own"},
    [PR_IF_DNSBL] = {PR_ACCESS_CONNECT, PR_ACCESS_END, false, "strangers are meant"},
    [PR_IF_DNSWL] = {PR_ACCESS_CONNECT, PR_ACCESS_END, false, "a client with a good reputation is still a stranger"},
    [PR_IF_POLICY_SERVICE] = {PR_ACCESS_CONNECT, PR_ACCESS_END, false, NULL},
    [PR_IF_UNVERIFIED_SENDER] = {PR_ACCESS_MAIL, PR_ACCESS_END, false, "strangers have addresses, too"},
    [PR_IF_UNVERIFIED_RECIPIENT] = {PR_ACCESS_RCPT, PR_ACCESS_RCPT, false, "everybody is meant"},
    [PR_IF_CLASS] = {PR_ACCESS_CONNECT, PR_ACCESS_END, false, NULL},
    [PR_IF_GREYLIST] = {PR_ACCESS_RCPT, PR_ACCESS_RCPT, false, "strangers are meant"},
};

/* Checks entries in the configuration only; files are not read for this. */
static bool means_everybody(const struct pr_config *c, const char *table)
{
    for (size_t i = 0; i < c->n_tables; i++)
        for (size_t j = 0; c->tables[i].name != NULL && table != NULL && strcmp(c->tables[i].name, table) == 0 &&
                           j < c->tables[i].n_entries; j++) {
            struct pr_slice entry = pr_slice_trim(pr_slice_str(c->tables[i].entries[j]));
            if (pr_slice_starts(entry, PR_SLICE_LIT("0.0.0.0/0")) || pr_slice_starts(entry, PR_SLICE_LIT("::/0")))
                return true;
        }
    return false;
}

static void check_relay(const struct check *k)
{
    const char *name = pr_access_if_names[k->rule->if_];
    if (k->rule->then != PR_THEN_RELAY)
        return;
    if (k->stage != PR_ACCESS_RCPT && !in_class(k))
        conf_error(k->report, place(k, "then"), "put the rule into restrictions.rcpt", "relay is decided at each recipient");
    else if (conditions[k->rule->if_].forged != NULL)
        conf_warning(k->report, place(k, "then"),
                     "then: permit; and for those who may send anywhere ingress.trusted_networks, AUTH, or a client_table",
                     "open relay: %s may send to any domain, and %s", name, conditions[k->rule->if_].forged);
    else if (k->rule->if_ == PR_IF_CLIENT_TABLE && means_everybody(k->c, k->rule->table))
        conf_warning(k->report, place(k, "then"), "list the hosts that send through us, like 192.0.2.10 or 10.1.2.0/24",
                     "open relay: the table %s holds the whole Internet", k->rule->table);
}

static void check_stage(const struct check *k)
{
    const char *name = pr_access_if_names[k->rule->if_];
    enum pr_access_stage from = conditions[k->rule->if_].from, to = conditions[k->rule->if_].to;
    if (in_class(k) || (k->stage >= from && k->stage <= to))
        return; /* a class may be used at several stages: where a condition is not known, its rule does not apply */
    struct pr_buf hint = {0};
    pr_buf_printf(&hint, "put the rule into restrictions.%s", pr_access_stage_names[k->stage < from ? from : to]);
    conf_error(k->report, place(k, NULL), pr_buf_cstr(&hint), "%s is not known at %s", name, pr_access_stage_names[k->stage]);
    pr_buf_fini(&hint);
}

static void check_listeners(const struct check *k)
{
    for (size_t i = 0; i < k->rule->n_listeners; i++) {
        bool found = false;
        for (size_t j = 0; j < k->c->ingress.n_listeners && !found; j++)
            found = k->c->ingress.listeners[j].name != NULL &&
                    strcmp(k->c->ingress.listeners[j].name, k->rule->listeners[i]) == 0;
        if (!found)
            conf_error(k->report, place(k, "listeners"), "a name of ingress.listeners", "there is no listener \"%s\"",
                       k->rule->listeners[i]);
    }
}

static bool has_service(const struct pr_config *c, const char *name)
{
    for (size_t i = 0; i < c->ingress.n_services; i++)
        if (c->ingress.services[i].name != NULL && strcmp(c->ingress.services[i].name, name) == 0)
            return true;
    return false;
}

static void check_service(const struct check *k)
{
    bool asks = k->rule->if_ == PR_IF_POLICY_SERVICE;
    const char *service = k->rule->service;
    if (asks && service == NULL)
        conf_error(k->report, place(k, NULL), "service: NAME, and ingress.policy_services with that name", "policy_service needs a service");
    else if (!asks && service != NULL)
        conf_error(k->report, place(k, "service"), "if: policy_service", "%s asks no policy server", pr_access_if_names[k->rule->if_]);
    else if (asks && !has_service(k->c, service))
        conf_error(k->report, place(k, "service"), "name one of ingress.policy_services", "there is no policy server \"%s\"", service);
}

static void check_class(const struct check *k)
{
    bool uses = k->rule->if_ == PR_IF_CLASS;
    const char *class_ = k->rule->class_;
    if (k->rule->name != NULL && !pr_conf_is_name(k->rule->name))
        conf_error(k->report, place(k, "name"), "letters, digits, - _ .", "\"%s\" is no name for a class", k->rule->name);
    if (uses && class_ == NULL)
        conf_error(k->report, place(k, NULL), "class: NAME, and rules with that name in ingress.restrictions.classes", "class needs a class");
    else if (!uses && class_ != NULL)
        conf_error(k->report, place(k, "class"), "if: class", "%s uses no class", pr_access_if_names[k->rule->if_]);
    else if (uses && !pr_conf_has_class(k->c, pr_slice_str(class_)))
        conf_error(k->report, place(k, "class"), "a name in ingress.restrictions.classes", "there is no class \"%s\"", class_);
    if (uses && k->rule->then != PR_THEN_AUTO)
        conf_error(k->report, place(k, "then"), "write `then` into the rules of the class", "the rules of a class decide themselves");
}

/* The results that each check can have. */
static void check_results(const struct check *k)
{
    static const char *const known[PR_IF_NR] = {
        [PR_IF_SPF] = "none|neutral|pass|fail|softfail|temperror|permerror",
        [PR_IF_DKIM] = "none|pass|fail|policy|temperror|permerror",
        [PR_IF_ARC] = "none|pass|fail|temperror",
        [PR_IF_DMARC] = "none|pass|fail|temperror|permerror",
    };
    const struct pr_conf_rule *r = k->rule;
    const struct conf_origin *o = origin(k, "results");
    if (o != NULL && known[r->if_] == NULL)
        conf_error(k->report, o->mark, "spf, dkim, arc, dmarc", "%s has no results", pr_access_if_names[r->if_]);
    for (size_t i = 0; o != NULL && known[r->if_] != NULL && i < r->n_results; i++) {
        struct pr_slice rest = pr_slice_str(known[r->if_]);
        while (rest.ptr != NULL && !pr_slice_eq_str(pr_slice_cut(rest, '|', &rest), r->results[i]))
            if (rest.ptr == NULL)
                conf_error(k->report, o->member_marks == NULL ? o->mark : o->member_marks[i], known[r->if_], "%s has no result \"%s\"",
                           pr_access_if_names[r->if_], r->results[i]);
    }
}

static bool asks_lists(const struct pr_conf_rule *r)
{
    return r->if_ == PR_IF_DNSBL || r->if_ == PR_IF_DNSWL;
}

/* Settings that count with other conditions or results only, and scores that no client can have. */
static void check_effect(const struct check *k)
{
    const struct pr_conf_rule *r = k->rule;
    unsigned highest = 0;
    bool coded;
    enum pr_conf_severity severity = pr_conf_text_status(pr_slice_str(r->text), false, &coded);
    if (coded)
        pr_conf_report(k->report, severity, place(k, "text"), "code: 450, and the text without it", "the refusal would have two codes: `code` is a setting of its own");
    if (!asks_lists(r) && origin(k, "score") != NULL)
        conf_warning(k->report, place(k, "score"), "if: dnsbl", "score counts with DNS lists only, not with %s", pr_access_if_names[r->if_]);
    if ((r->then == PR_THEN_PERMIT || r->then == PR_THEN_RELAY || r->then == PR_THEN_WARN) && (r->code != 0 || r->text != NULL))
        conf_warning(k->report, place(k, r->code != 0 ? "code" : "text"), "then: reject, or defer", "this rule sends no reply: its result is `%s`",
                     pr_access_then_names[r->then]);
    for (size_t i = 0; i < k->c->ingress.n_dnsbl; i++)
        highest += k->c->ingress.dnsbl[i].allows == (r->if_ == PR_IF_DNSWL) ? k->c->ingress.dnsbl[i].weight : 0;
    if (asks_lists(r) && k->c->ingress.n_dnsbl > 0 && highest < r->score)
        conf_warning(k->report, place(k, NULL), r->if_ == PR_IF_DNSWL ? "lists: good, or more weight, in ingress.dnsbl" : "a lower score, or more weight in ingress.dnsbl",
                     "this rule never applies: the weights of its lists add up to %u, and it needs %u", highest, r->score);
}

/* True if no rule behind this one is reached for ordinary listeners. */
static bool ends_list(const struct check *k)
{
    const struct pr_conf_rule *r = k->rule;
    bool permits = r->then == PR_THEN_PERMIT || r->then == PR_THEN_RELAY;
    return r->if_ == PR_IF_ANY && r->n_listeners == 0 &&
           !in_class(k) && (permits || ((r->then == PR_THEN_REJECT || r->then == PR_THEN_DEFER) && !pr_conf_warns_only(k->c, k->stage)));
}

static void check_rule(const struct check *k)
{
    const struct pr_conf_rule *r = k->rule;
    bool table = conditions[r->if_].table;
    const char *name = pr_access_if_names[r->if_];
    if (table && r->table == NULL)
        conf_error(k->report, place(k, NULL), "table: NAME, and `tables` with that name", "%s needs a table", name);
    else if (!table && r->table != NULL)
        conf_error(k->report, place(k, "table"), "client_table, helo_table, sender_table, recipient_table", "%s asks no table", name);
    else if (table && !pr_conf_table_named(k->c, r->table))
        conf_error(k->report, place(k, "table"), "name one of `tables`", "there is no table \"%s\"", r->table);
    if (r->if_ == PR_IF_ANY && r->then == PR_THEN_AUTO)
        conf_error(k->report, place(k, NULL), "then: reject, or another", "any needs `then`");
    if ((r->if_ == PR_IF_DNSBL || r->if_ == PR_IF_DNSWL) && k->c->ingress.n_dnsbl == 0)
        conf_error(k->report, place(k, NULL), "ingress.dnsbl: [{zone: zen.spamhaus.org}]", "no DNS list is named in ingress.dnsbl");
    if (r->then == PR_THEN_DEFER && r->code >= 500)
        conf_error(k->report, place(k, "code"), "450, or then: reject", "%u does not defer", r->code);
    if (r->then == PR_THEN_REJECT && r->code != 0 && r->code < 500)
        conf_error(k->report, place(k, "code"), "550, or then: defer", "%u does not reject", r->code);
    check_service(k);
    check_class(k);
    check_results(k);
    check_stage(k);
    check_relay(k);
    check_listeners(k);
    check_effect(k);
}

static void check_dnsbl(const struct pr_config *c, struct pr_conf_report *report)
{
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, "ingress.dnsbl[].replies");
    for (size_t i = 0; i < c->ingress.n_dnsbl; i++) {
        const struct pr_conf_dnsbl *d = &c->ingress.dnsbl[i];
        const struct conf_origin *o = pr_conf_origin_find(&conf_impl(c)->origins, item, d);
        for (size_t j = 0; j < d->n_replies; j++)
            if (!pr_conf_reply_pattern_valid(pr_slice_str(d->replies[j])))
                conf_error(report, o == NULL || o->member_marks == NULL ? CONF_NO_MARK : o->member_marks[j],
                           "127.0.0.2, 127.0.0.[2..11], 127.0.[0..255].[1;3]", "\"%s\" is no pattern of replies", d->replies[j]);
    }
}

void pr_conf_access_check(const struct pr_config *c, struct pr_conf_report *report)
{
    struct check k = {.c = c, .report = report};
    bool asked = false;
    for (unsigned stage = 0; stage < PR_ACCESS_LIST_NR; stage++) {
        const struct pr_conf_rules *list = &c->ingress.restrictions[stage];
        k.stage = (enum pr_access_stage)stage;
        bool ended = false;
        for (size_t i = 0; i < list->n; i++) {
            k.rule = &list->rules[i];
            if (origin(&k, "if") == NULL)
                continue; /* reported already */
            check_rule(&k);
            asked = asked || asks_lists(k.rule);
            if (ended && k.rule->n_listeners == 0)
                conf_warning(report, place(&k, NULL), "put it before the rule with `if: any`", "this rule is never reached");
            ended = ends_list(&k) || (ended && k.rule->n_listeners > 0);
        }
    }
    check_dnsbl(c, report);
    const struct conf_origin *lists = pr_conf_origin_find(&conf_impl(c)->origins, pr_conf_schema_find(&pr_conf_schema, "ingress.dnsbl"), NULL);
    if (lists != NULL && c->ingress.n_dnsbl > 0 && !asked && !pr_conf_screens(c))
        conf_warning(report, lists->mark, "ingress.restrictions: {rcpt: [{if: dnsbl}]}", "no rule asks these lists");
}
