#include "deliverer/core/tls_choice.h"

#include "common/base/alloc.h"

static void find_fault(struct dlv_tls_choice *c, enum pr_tlsrpt_policy by, enum pr_tlsrpt_result fault, const char *why,
                       bool left_out)
{
    c->by = by;
    c->fault = fault;
    c->why = why;
    c->left_out = left_out;
}

/* True: DANE has decided. */
static bool choose_by_dane(const struct dlv_tls_facts *f, struct dlv_tls_choice *c)
{
    bool only = f->mode == PR_TLS_DANE_ONLY;
    switch (f->tlsa) {
    case DLV_TLSA_USABLE:
        c->by = PR_TLSRPT_TLSA;
        c->mode = PR_TLS_DANE_ONLY;
        return true;
    case DLV_TLSA_FAILED:
        find_fault(c, PR_TLSRPT_TLSA, PR_TLSRPT_DNSSEC_INVALID,
                   "the look-up of its TLSA records fails, or their signature is wrong", true);
        c->unsure = true;
        return true;
    case DLV_TLSA_UNUSABLE:
        find_fault(c, PR_TLSRPT_TLSA, PR_TLSRPT_TLSA_INVALID, "none of its TLSA records can be used for SMTP", only);
        c->mode = PR_MAX(c->mode, PR_TLS_REQUIRED);
        return only;
    case DLV_TLSA_UNSIGNED:
    case DLV_TLSA_ABSENT:
        break;
    }
    if (only)
        find_fault(c, PR_TLSRPT_TLSA, PR_TLSRPT_DANE_REQUIRED,
                   "the mode is dane-only, and it has no signed TLSA records", true);
    return only;
}

static void choose_by_policy(const struct dlv_tls_facts *f, struct dlv_tls_choice *c)
{
    bool enforce = f->sts_mode == PR_STS_ENFORCE;
    c->unsure = !c->host_proven && f->sts != DLV_STS_FOUND && (f->sts == DLV_STS_BROKEN || f->dns_failed);
    if (f->sts == DLV_STS_UNKNOWN) {
        find_fault(c, PR_TLSRPT_STS, PR_TLSRPT_SUCCESS, f->why, true);
        c->unsure = true;
    } else if (f->sts == DLV_STS_BROKEN && c->by == PR_TLSRPT_NO_POLICY) {
        find_fault(c, PR_TLSRPT_STS, f->fault, f->why, false);
    }
    if (f->sts != DLV_STS_FOUND || f->sts_mode == PR_STS_NONE || (!enforce && c->by == PR_TLSRPT_TLSA))
        return;
    find_fault(c, PR_TLSRPT_STS, PR_TLSRPT_SUCCESS, NULL, false);
    if (f->names_host)
        c->host_proven = true;
    else
        find_fault(c, PR_TLSRPT_STS, PR_TLSRPT_VALIDATION_FAILURE, "the domain's policy does not name this host",
                   enforce);
    c->testing = !enforce && c->mode < PR_TLS_VERIFIED;
    if (enforce)
        c->mode = PR_TLS_VERIFIED;
}

struct dlv_tls_choice dlv_tls_choose(const struct dlv_tls_facts *f)
{
    struct dlv_tls_choice c = {.mode = f->mode == PR_TLS_DANE ? PR_TLS_OPPORTUNISTIC : f->mode,
                               .host_proven = f->mx_secure};
    if (!choose_by_dane(f, &c) && f->sts_asked)
        choose_by_policy(f, &c);
    return c;
}

bool dlv_tlsa_decides(enum dlv_tlsa_state tlsa) { return tlsa == DLV_TLSA_USABLE || tlsa == DLV_TLSA_FAILED; }

bool dlv_tls_binds(const struct dlv_tls_facts *f)
{
    return f->tlsa >= DLV_TLSA_FAILED || f->sts == DLV_STS_UNKNOWN || f->sts_mode == PR_STS_ENFORCE;
}

void dlv_tls_required_failed(struct dlv_verdict *v, bool unsure)
{
    if (v->code / 100 == 4)
        return;
    v->scope = MAIL_SCOPE_MESSAGE;
    if (!unsure) {
        v->outcome = MAIL_OUTCOME_PERM;
        v->enhanced = PR_SLICE_LIT("5.7.30");
    }
}

/* By the host's own status (RFC 3463 3.2, 3.3), not by the one that we derive from a code. */
static bool is_about_mailbox(const struct dlv_result *r)
{
    struct pr_slice text = pr_slice_from(r->diagnostic, r->code == 0 ? 0 : sizeof "550");
    return pr_slice_starts(text, PR_SLICE_LIT("5.1.")) || pr_slice_starts(text, PR_SLICE_LIT("5.2."));
}

bool dlv_tls_fallback_defer(struct dlv_mail *m, bool first_attempt)
{
    bool deferred = false;
    for (size_t i = 0; i < m->group->n_rcpts; i++) {
        struct dlv_result *r = &m->results[i];
        if (!r->decided || r->outcome != MAIL_OUTCOME_PERM || is_about_mailbox(r) ||
            !(first_attempt || pr_mail_demands_tls(r->code, r->diagnostic)))
            continue;
        r->outcome = MAIL_OUTCOME_TEMP;
        r->enhanced = PR_SLICE_LIT("4.7.5");
        deferred = true;
    }
    return deferred;
}
