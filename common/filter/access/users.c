/* Conditions about our own addresses: whether one exists, and which logins own it. */
#include "common/base/alloc.h"
#include "common/conf/feedback.h"
#include "common/conf/receiving/overrides.h"
#include "common/filter/access/access_internal.h"

static enum answer negated(enum answer a) { return a == ANSWER_YES ? ANSWER_NO : a == ANSWER_NO ? ANSWER_YES : a; }

static enum answer find_class(struct pr_access_run *r, struct pr_slice domain)
{
    const struct pr_config *c = r->access->config;
    struct pr_domain_query q;
    r->domain_class = pr_conf_domain_class(c, r->facts.virtuals, domain);
    for (; r->domain_class == PR_DOMAIN_FOREIGN && pr_conf_domain_query(c, domain, r->step, &q); r->step++) {
        enum answer answer = pr_access_find(r, q.table, q.key);
        if (answer == ANSWER_YES)
            r->domain_class = q.class_;
        else if (answer != ANSWER_NO)
            return answer;
    }
    r->classified = true;
    r->step = 0;
    pr_buf_clear(&r->detail);
    return ANSWER_YES;
}

enum answer pr_access_classify(struct pr_access_run *r, const struct mail_address *a)
{
    struct pr_buf domain = {0};
    if (r->classified)
        return ANSWER_YES;
    pr_mail_domain_normalize(a->domain, &domain);
    enum answer answer = find_class(r, pr_buf_slice(&domain));
    pr_buf_fini(&domain);
    return answer;
}

/* by_name: the address may also be listed without its domain, if that is ours. */
static enum answer find_user(struct pr_access_run *r, const struct mail_address *a, struct pr_conf_names tables,
                             bool by_name)
{
    if (r->keys.n == 0) {
        struct mail_rewrite_rules rules;
        pr_config_rewrite_rules(r->access->config, &rules);
        bool bare = a->kind == MAIL_ADDRESS_LOCAL || rules.role(rules.data, a->domain) == MAIL_DOMAIN_OWN ||
                    pr_mail_domain_eq(a->domain, pr_slice_str(rules.origin));
        pr_access_keys_user(&r->keys, a, rules.delimiters, bare && by_name);
    }
    return pr_access_search(r, tables.names, tables.n, 1);
}

/* ---- does it exist? ---- */

/* No table lists these. Return paths and SRS addresses are verified when mail comes for them. */
static bool is_built_in(const struct pr_config *c, const struct mail_address *a)
{
    struct verp_name name;
    const char *srs = c->dkim.forwarding.srs.domain;
    if (srs != NULL && pr_mail_domain_eq(a->domain, pr_slice_str(srs)) &&
        (pr_slice_istarts(a->local, PR_SLICE_LIT("SRS0")) || pr_slice_istarts(a->local, PR_SLICE_LIT("SRS1"))))
        return true;
    return pr_slice_ieq_str(a->local, "postmaster") || pr_slice_ieq_str(a->local, "mailer-daemon") ||
           pr_slice_ieq_str(a->local, "double-bounce") ||
           pr_config_feedback_address(c, a->text, (pr_wall){0}, &name) != PR_FEEDBACK_NONE;
}

static struct pr_conf_names map_tables(const struct pr_config *c, enum mail_map map)
{
    return (struct pr_conf_names){c->rewrite.maps[map].tables, c->rewrite.maps[map].n};
}

static enum answer unlisted(struct pr_access_run *r, const struct mail_address *a, enum mail_map canonical)
{
    const struct pr_config *c = r->access->config;
    if (a == NULL || a->kind != MAIL_ADDRESS_DOMAIN || is_built_in(c, a))
        return ANSWER_NO;
    enum answer answer = pr_access_classify(r, a);
    if (answer != ANSWER_YES)
        return answer;
    const struct pr_conf_names none = {NULL, 0}, own = {c->ingress.own_recipients, c->ingress.n_own_recipients};
    const struct pr_conf_names users[] = {
        [PR_DOMAIN_OWN] = own,
        [PR_DOMAIN_HOSTED] = own,
        [PR_DOMAIN_RELAY] = {c->ingress.relay_recipients, c->ingress.n_relay_recipients}};
    if (users[r->domain_class].n == 0 && r->domain_class != PR_DOMAIN_ALIAS)
        return ANSWER_NO;
    const struct pr_conf_names places[] = {users[r->domain_class],
                                           map_tables(c, canonical),
                                           map_tables(c, MAIL_MAP_CANONICAL),
                                           map_tables(c, MAIL_MAP_VIRTUAL_ALIASES),
                                           r->domain_class == PR_DOMAIN_OWN ? map_tables(c, MAIL_MAP_ALIASES) : none,
                                           c->rewrite.as_postfix ? map_tables(c, MAIL_MAP_RECIPIENT_CANONICAL) : none};
    for (; r->phase < PR_ARRAY_LEN(places); r->phase++) {
        /* The machine's users have no mailboxes in a hosted domain, even if it is the origin. */
        answer = find_user(r, a, places[r->phase],
                           r->phase > 0 || r->domain_class != PR_DOMAIN_HOSTED || !c->rewrite.as_postfix);
        if (answer != ANSWER_NO)
            return negated(answer);
        pr_access_keys_clear(&r->keys);
    }
    return ANSWER_YES;
}

enum answer pr_condition_unlisted_sender(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return unlisted(r, r->facts.sender, MAIL_MAP_SENDER_CANONICAL);
}

enum answer pr_condition_unlisted_recipient(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return unlisted(r, r->facts.recipient, MAIL_MAP_RECIPIENT_CANONICAL);
}

/* ---- who owns it? ---- */

static bool names_login(const struct pr_access_run *r)
{
    struct pr_slice rest = pr_buf_slice(&r->value), owner;
    while (pr_access_word(&rest, &owner))
        if (pr_slice_ieq(owner, r->facts.login))
            return true;
    return false;
}

enum answer pr_access_login_owns(struct pr_access_run *r)
{
    enum answer found =
        find_user(r, r->facts.sender, pr_conf_listener_owners(r->access->config, r->facts.listener), true);
    return found == ANSWER_YES ? yes_if(names_login(r)) : found;
}

enum answer pr_condition_sender_login_mismatch(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return r->facts.login_mismatch ? negated(pr_access_login_owns(r)) : ANSWER_NO;
}

/* unowned: the answer for an address that has no owner. */
static enum answer mismatch(struct pr_access_run *r, enum answer unowned)
{
    const struct pr_access_facts *f = &r->facts;
    struct pr_conf_names tables = pr_conf_listener_owners(r->access->config, f->listener);
    if (tables.n == 0 || f->credential || f->sender == NULL || f->sender->kind == MAIL_ADDRESS_NULL)
        return ANSWER_NO;
    enum answer found = find_user(r, f->sender, tables, true);
    return found == ANSWER_YES ? yes_if(!names_login(r)) : found == ANSWER_NO ? unowned : found;
}

enum answer pr_condition_owner_mismatch(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return mismatch(r, yes_if(r->facts.login.len > 0));
}

enum answer pr_condition_authenticated_owner_mismatch(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return r->facts.login.len > 0 ? mismatch(r, ANSWER_YES) : ANSWER_NO;
}

enum answer pr_condition_unauthenticated_owner_mismatch(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return r->facts.login.len == 0 ? mismatch(r, ANSWER_NO) : ANSWER_NO;
}

enum answer pr_condition_known_owner_mismatch(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return mismatch(r, ANSWER_NO);
}
