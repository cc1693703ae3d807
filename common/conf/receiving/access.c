/* access.c - restriction lists: names, and the listeners that a rule applies to. */
#include "common/base/alloc.h"
#include "common/conf/conditions.h"

const char *const pr_access_stage_names[] = {"connect", "helo", "mail", "rcpt", "data", "end_of_data", NULL};
const char *const pr_access_then_names[] = {"auto", "permit", "relay", "reject", "defer", "warn", NULL};
const char *const pr_access_lookup_names[] = {"name", "mx", "ns", "a", NULL};

const char *const pr_access_if_names[] = {
#define CONDITION(id, name, ...) #name,
#include "common/conf/conditions.inc"
#undef CONDITION
    NULL};

const struct pr_condition pr_conditions[PR_IF_NR] = {
#define CONDITION(id, name, stage, action, number, status, words, ...) \
    {.from = PR_ACCESS_##stage, .then = PR_THEN_##action, .code = number, .enhanced = status, .text = words, __VA_ARGS__},
#include "common/conf/conditions.inc"
#undef CONDITION
};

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
    return pr_conditions[r->if_].from == PR_ACCESS_END;
}

bool pr_conf_needs_mailauth(const struct pr_config *c, const struct pr_conf_listener *l)
{
    return l->address.unix_path == NULL && !l->filtered &&
           (c->ingress.mailauth.policy != PR_MAILAUTH_OFF || has_rule(c, PR_ACCESS_END, l, is_about_content));
}

static bool is_about_relaying(const struct pr_conf_rule *r)
{
    return r->then == PR_THEN_RELAY || r->if_ == PR_IF_UNAUTH_DESTINATION || r->if_ == PR_IF_FOREIGN_DESTINATION;
}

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

const char *const pr_screen_test_names[] = {"denied", "early_talkers", "dnsbl", "commands", "bare_newlines", "pipelining", NULL};
const char *const pr_screen_then_names[] = {"off", "ignore", "enforce", "drop", NULL};

bool pr_conf_screens(const struct pr_config *c)
{
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (c->ingress.listeners[i].screen)
            return true;
    return false;
}
