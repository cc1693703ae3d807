/* rates.c - checks the limits for incoming mail; the valid values of `match` depend on `by`. */
#include "common/base/alloc.h"
#include "common/conf/validate/check.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"
#include "common/mail/reply.h"

static bool is_mailbox(struct pr_slice s)
{
    struct mail_address a;
    struct pr_slice rest;
    return pr_mail_address_parse(s, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0 && rest.len == 0 &&
           a.domain.len > 0;
}

static void check_match(const struct conf_check *k, const struct pr_conf_ingress_rate *r)
{
    struct conf_mark at = place(k, "ingress.rates[].match", r);
    struct pr_slice match = pr_slice_str(r->match);
    struct conf_fault f = {0};
    struct pr_cidr network;
    if (pr_slice_eq_str(match, "*"))
        return;
    if (r->by == PR_RATE_CLIENT && pr_conf_parse_cidr(match, &network, &f) != PR_OK)
        conf_error(k->report, at, f.hint.len > 0 ? pr_buf_cstr(&f.hint) : NULL, "%s", pr_buf_cstr(&f.message));
    else if (r->by == PR_RATE_SENDER && !is_mailbox(match))
        conf_error(k->report, at, "like user@example.com, or by: sender_domain", "%s is not an address", r->match);
    else if (r->by == PR_RATE_SENDER_DOMAIN && !pr_mail_domain_valid(pr_slice_from(match, match.ptr[0] == '.'), true))
        conf_error(k->report, at, "like example.com, or .example.com for all below it", "%s is not a domain", r->match);
    pr_conf_fault_fini(&f);
}

static void check_burst(const struct conf_check *k, const struct pr_conf_ingress_rate *r)
{
    struct conf_mark at = place(k, "ingress.rates[].rate", r);
    if (r->quota.count == 0)
        return;
    if (r->quota.in_bytes && r->of != PR_RATE_BYTES)
        conf_error(k->report, at, "a plain number, like 50/hour", "a size for a limit that counts something else");
    if (r->of == PR_RATE_BYTES && r->quota.burst < k->c->ingress.message_size_max)
        conf_warning(k->report, at, "add a burst of that size",
                     "a message may be larger than what may come at once: it passes only after a pause");
}

/* Replies that refuse mail. Others, such as 500, rather begin a sentence: "500 messages an hour". */
static bool is_refusal(struct pr_slice s)
{
    static const char *const codes[] = {"421", "450", "451", "452", "521", "550", "551", "552", "553", "554"};
    bool known = false;
    for (size_t i = 0; i < PR_ARRAY_LEN(codes); i++)
        known = known || pr_slice_starts(s, pr_slice_str(codes[i]));
    return known && s.len > 3 && (s.ptr[3] == ' ' || s.ptr[3] == '-');
}

enum pr_conf_severity pr_conf_text_status(struct pr_slice text, bool status, bool *ret_has)
{
    bool code = is_refusal(text);
    struct pr_slice rest = pr_slice_from(text, code ? 4 : 0);
    bool enhanced = pr_mail_enhanced_status(400, rest) > 0 || pr_mail_enhanced_status(500, rest) > 0;
    *ret_has = code || (status && enhanced);
    return enhanced ? PR_CONF_FAULT : PR_CONF_WARNING;
}

/* Code and status are always those of the limit. */
static void check_reply(const struct conf_check *k, const struct pr_conf_ingress_rate *r)
{
    bool has;
    enum pr_conf_severity severity = pr_conf_text_status(pr_slice_str(r->reply), true, &has);
    if (has)
        pr_conf_report(k->report, severity, place(k, "ingress.rates[].reply", r), "the text alone, like \"Slow down\"",
                       "the refusal would have two codes: this text follows %s", r->of == PR_RATE_CONNECTIONS ? "421 4.7.0" : "450 4.7.1");
}

void pr_conf_rates_check(const struct conf_check *k)
{
    for (size_t i = 0; i < k->c->ingress.n_rates; i++) {
        const struct pr_conf_ingress_rate *r = &k->c->ingress.rates[i];
        if (r->match == NULL || r->match[0] == '\0')
            continue; /* reported already */
        check_match(k, r);
        check_burst(k, r);
        check_reply(k, r);
        if (r->of == PR_RATE_CONNECTIONS && r->by != PR_RATE_CLIENT)
            conf_error(k->report, place(k, "ingress.rates[].by", r), "by: client",
                       "connections are counted by client: nothing else is known when they begin");
    }
}
