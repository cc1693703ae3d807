/* Conditions that ask DNS lists about the client's address or about a domain (RFC 5782). */
#include "common/filter/access/access_internal.h"
#include "common/sys/ip_text.h"

static void on_zone(void *data, uint64_t id, const struct pr_dns_answer *answer)
{
    struct pr_access_run *r = data;
    (void)id;
    r->dns_id = 0;
    r->heard = true;
    r->dns = answer->status;
    r->in_zone = pr_access_listed(r->rule->replies, r->rule->n_replies, answer);
    pr_access_heard(r);
}

/* r->value has the name to look up. */
static enum answer ask_zone(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    bool allows = pr_conditions[rule->if_].then == PR_THEN_PERMIT;
    if (r->access->resolver == NULL || (allows && r->facts.foreign)) /* a good reputation must not permit relaying */
        return ANSWER_NO;
    if (!r->heard && r->dns_id == 0)
        r->dns_id = pr_resolver_addr(r->access->resolver, pr_buf_slice(&r->value), AF_INET, on_zone, r);
    if (!r->heard)
        return ANSWER_WAIT;
    r->lenient = r->lenient || (allows && r->dns == PR_DNS_TEMP); /* it might have permitted what later rules reject */
    pr_buf_printf(&r->detail, "%s: %s", pr_access_zone_shown(rule->zone),
                  r->in_zone              ? "listed"
                  : r->dns == PR_DNS_TEMP ? "no answer"
                                          : "not listed");
    return yes_if(r->in_zone);
}

static enum answer of_address(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    if (r->facts.address == NULL)
        return ANSWER_NO;
    pr_buf_clear(&r->value);
    pr_dns_reverse(r->facts.address, pr_slice_str(rule->zone), &r->value);
    return ask_zone(r, rule);
}

static enum answer of_score(struct pr_access_run *r, int64_t at_least, int64_t at_most)
{
    if (pr_access_client_score(r) == ANSWER_WAIT)
        return ANSWER_WAIT;
    if (r->listed.len > 0)
        pr_buf_printf(&r->detail, "score %lld: %s", (long long)r->score, pr_buf_cstr(&r->listed));
    return yes_if(r->score >= at_least && r->score <= at_most);
}

enum answer pr_condition_dnsbl(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return rule->zone != NULL ? of_address(r, rule) : of_score(r, rule->score, INT64_MAX);
}

enum answer pr_condition_dnswl(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return rule->zone != NULL ? of_address(r, rule) : of_score(r, INT64_MIN, -(int64_t)rule->score);
}

/* Lists of domains answer "listed" to any question about an address. */
static enum answer of_domain(struct pr_access_run *r, const struct pr_conf_rule *rule, struct pr_slice domain)
{
    struct in6_addr address;
    if (domain.len == 0)
        return ANSWER_NO;
    pr_buf_clear(&r->value);
    pr_mail_domain_normalize(domain, &r->value);
    if (!pr_mail_domain_valid(pr_buf_slice(&r->value), false) || pr_ip_parse(pr_buf_slice(&r->value), &address))
        return ANSWER_NO;
    pr_buf_printf(&r->value, ".%s", rule->zone);
    return ask_zone(r, rule);
}

enum answer pr_condition_rhsbl_client(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    if (pr_access_client_name(r) == ANSWER_WAIT)
        return ANSWER_WAIT;
    return of_domain(r, rule, pr_slice_str(pr_access_client_found(r).name));
}

enum answer pr_condition_rhsbl_reverse_client(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    if (pr_access_client_name(r) == ANSWER_WAIT)
        return ANSWER_WAIT;
    return of_domain(r, rule, pr_slice_str(pr_access_client_found(r).pointer));
}

enum answer pr_condition_rhswl_client(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return pr_condition_rhsbl_client(r, rule);
}

enum answer pr_condition_rhsbl_helo(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return of_domain(r, rule, r->facts.helo);
}

enum answer pr_condition_rhsbl_sender(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return of_domain(r, rule, access_domain(r->facts.sender));
}

enum answer pr_condition_rhsbl_recipient(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return of_domain(r, rule, access_domain(r->facts.recipient));
}
