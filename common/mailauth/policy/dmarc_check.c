/* dmarc_check.c - alignment: has the author's domain, or its organization, authenticated the message? */
#include "common/mailauth/policy/dmarc.h"

#include "common/base/scan.h"

const char *const pr_dmarc_result_names[DMARC_RESULT_NR] = {"none",      "pass",      "fail",
                                                            "temperror", "permerror", "pending"};

enum alignment { ALIGNED_NO, ALIGNED_YES, ALIGNED_FAILED, ALIGNED_PENDING };

bool pr_dmarc_may_align(const struct dmarc_found *author, struct pr_slice domain)
{
    return pr_domain_within(domain, author->widest);
}

static enum alignment align(const struct dmarc_found *f, struct pr_slice author, const struct dmarc_identifier *id,
                            policy_ask_fn ask, void *data)
{
    struct dmarc_found other;
    if (pr_slice_ieq(id->domain, author))
        return ALIGNED_YES;
    /* The walk can only end at the author's organization if the domain is within it. */
    if ((id->dkim ? f->record.strict_dkim : f->record.strict_spf) || !pr_domain_within(id->domain, f->widest))
        return ALIGNED_NO;
    pr_dmarc_walk(id->domain, ask, data, &other);
    if (other.status == DMARC_PENDING || other.status == DMARC_FAILED)
        return other.status == DMARC_PENDING ? ALIGNED_PENDING : ALIGNED_FAILED;
    /* Walks that have met at a record go on alike, whatever is above it. */
    if (pr_slice_ieq(other.organization, f->organization))
        return ALIGNED_YES;
    if (other.above == DMARC_PENDING || f->above == DMARC_PENDING)
        return ALIGNED_PENDING;
    return other.above == DMARC_FAILED || f->above == DMARC_FAILED ? ALIGNED_FAILED : ALIGNED_NO;
}

/* RFC 9989 4.7: t=y asks for the next milder treatment, as pct=0 did (RFC 7489 6.6.4). */
static enum dmarc_policy soften(enum dmarc_policy p, const struct dmarc_record *r)
{
    return (r->testing || r->pct_zero) && p > DMARC_NO_ACTION ? (enum dmarc_policy)(p - 1) : p;
}

void pr_dmarc_check(struct pr_slice author, const struct dmarc_identifier *ids, size_t n, policy_ask_fn ask, void *data,
                    struct dmarc_verdict *ret)
{
    *ret = (struct dmarc_verdict){.result = DMARC_IS_NONE};
    pr_dmarc_walk(author, ask, data, &ret->found);
    if (ret->found.status == DMARC_PENDING || ret->found.status == DMARC_FAILED) {
        ret->result = ret->found.status == DMARC_PENDING ? DMARC_IS_PENDING : DMARC_IS_TEMPERROR;
        return;
    }
    /* The domain's own record is its policy (RFC 9989 4.10.1). Another one may yield to a record above it. */
    bool unsure = ret->found.above != DMARC_ABSENT && ret->found.at.len != author.len;
    if (unsure)
        ret->result = ret->found.above == DMARC_PENDING ? DMARC_IS_PENDING : DMARC_IS_TEMPERROR;
    if (!pr_dmarc_applies(&ret->found))
        return;
    ret->policy = soften(pr_dmarc_policy(&ret->found, author), &ret->found.record);
    ret->result = unsure ? ret->result : DMARC_IS_FAIL;
    for (size_t i = 0; i < n; i++) {
        enum alignment a = align(&ret->found, author, &ids[i], ask, data);
        if (a == ALIGNED_YES) {
            ret->result = DMARC_IS_PASS;
            ret->by = i;
            return;
        }
        if (a == ALIGNED_PENDING || (a == ALIGNED_FAILED && ret->result == DMARC_IS_FAIL))
            ret->result = a == ALIGNED_PENDING ? DMARC_IS_PENDING : DMARC_IS_TEMPERROR;
    }
}
