#include "deliverer/core/evidence.h"

#include "common/base/alloc.h"
#include "deliverer/core/backoff.h"

static bool is_deferred(const struct dlv_result *r)
{
    return r->decided && (r->outcome == MAIL_OUTCOME_TEMP || r->outcome == MAIL_OUTCOME_UNKNOWN);
}

static bool is_delivered(const struct dlv_result *r) { return r->decided && r->outcome == MAIL_OUTCOME_DELIVERED; }

static bool is_answered(const struct dlv_result *r) { return r->decided && r->code != 0; }

/* The first recipient with such a result; n_rcpts: none. */
static size_t first(const struct dlv_mail *m, bool (*is)(const struct dlv_result *))
{
    size_t i = 0;
    while (i < m->group->n_rcpts && !is(&m->results[i]))
        i++;
    return i;
}

static bool backs_off(const struct dlv_mail *m) { return m->wait_ms > 0 && m->about != MAIL_SILENCE_ALERT; }

size_t dlv_evidence_deferred(const struct dlv_mail *m) { return first(m, is_deferred); }

struct dlv_evidence dlv_evidence_of(struct dlv_mail *m)
{
    size_t none = m->group->n_rcpts, delivered = first(m, is_delivered), deferred = first(m, is_deferred);
    if (m->stage < MAIL_STAGE_MAIL)
        return (struct dlv_evidence){.kind = backs_off(m) ? DLV_EVIDENCE_SESSION : DLV_EVIDENCE_NONE};
    if (delivered != none) {
        m->scope = PR_MIN(m->scope, MAIL_SCOPE_MESSAGE);
        if (dlv_backoff_is_wide(m->about))
            m->wait_ms = 0;
        return (struct dlv_evidence){
            .kind = DLV_EVIDENCE_ANSWER, .rcpt = delivered, .delivered = pr_mail_kind(m->envelope->kind)->counted};
    }
    if (deferred != none && (backs_off(m) || m->scope == MAIL_SCOPE_SITE))
        return (struct dlv_evidence){.kind = DLV_EVIDENCE_FAILURE, .rcpt = deferred};
    size_t answered = first(m, is_answered);
    return (struct dlv_evidence){.kind = answered != none ? DLV_EVIDENCE_ANSWER : DLV_EVIDENCE_NONE, .rcpt = answered};
}

static enum blame_trait refused(struct dlv_charges *c, const struct dlv_evidence *e, const struct dlv_mail *m,
                                pr_mono now)
{
    const struct dlv_claim claim = {.complaint = pr_hash(m->rule, pr_blame_value(m->named)),
                                    .for_ms = m->wait_ms,
                                    .wide = dlv_backoff_is_wide(m->about),
                                    .stops = m->heed.how != MAIL_HEED_SLOW,
                                    .threshold = e->threshold,
                                    .domains = e->domains};
    return dlv_charges_refused(c, e->place, &e->traits, &claim, now);
}

static void narrow_to_domain(struct dlv_mail *m, struct pr_slice source)
{
    struct pr_buf name = {0};
    pr_mail_silence_of_domain(m->group->domain, m->about == MAIL_SILENCE_SOURCE ? source : PR_SLICE_LIT(""), &name);
    m->about = MAIL_SILENCE_DOMAIN;
    m->named = pr_arena_take(m->arena, &name);
}

/* True: a back-off follows, for the mail that m names now. */
static bool judge_claim(struct dlv_charges *c, const struct dlv_evidence *e, struct dlv_mail *m, pr_mono now)
{
    bool renews_itself = m->about == MAIL_SILENCE_RECIPIENT && e->threshold == 1;
    enum blame_trait charged = renews_itself ? BLAME_PLACE : refused(c, e, m, now);
    if (charged == BLAME_DOMAIN)
        narrow_to_domain(m, e->source);
    if (charged != BLAME_PLACE)
        m->scope = PR_MIN(m->scope, MAIL_SCOPE_MESSAGE);
    return charged == BLAME_PLACE || charged == BLAME_DOMAIN;
}

void dlv_evidence_weigh(struct dlv_charges *c, const struct dlv_evidence *e, struct dlv_mail *m, pr_mono now)
{
    if (e->kind == DLV_EVIDENCE_ANSWER)
        dlv_charges_answered(c, e->place, &e->traits, e->delivered, e->started, now);
    /* The host has seen nothing of the mail, so only the rule's threshold stands between its refusal and a back-off. */
    if (e->kind == DLV_EVIDENCE_SESSION && e->threshold != 1 && refused(c, e, m, now) != BLAME_PLACE)
        m->wait_ms = 0;
    if (e->kind != DLV_EVIDENCE_FAILURE)
        return;
    /* Without a name there is no back-off to list, such as for a newsletter that is no campaign. Such mail can still
     * pause. */
    bool nameless = !dlv_backoff_is_wide(m->about) && m->named.len == 0;
    if (backs_off(m) && (nameless || !judge_claim(c, e, m, now)))
        m->wait_ms = 0;
    if (!backs_off(m) && dlv_charges_failed(c, e->place, &e->traits, now) != BLAME_PLACE)
        m->scope = PR_MIN(m->scope, MAIL_SCOPE_MESSAGE);
}
