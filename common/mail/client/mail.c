#include "common/mail/client/mail.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/scan.h"
#include "common/mail/reply.h"

void dlv_mail_init(struct dlv_mail *m, const struct mail_envelope *e, const struct mail_group *g, struct pr_arena *arena)
{
    pr_assert(g->n_rcpts <= DLV_RCPTS_MAX);
    m->envelope = e;
    m->group = g;
    m->complete = false;
    m->content = (struct pr_slice){NULL, 0};
    m->size_bytes = e->size_bytes;
    m->ident = (struct pr_slice){NULL, 0};
    m->arena = arena;
    dlv_mail_reopen(m);
}

void dlv_mail_reopen(struct dlv_mail *m)
{
    m->results = pr_arena_zalloc(m->arena, m->group->n_rcpts * sizeof m->results[0]);
    m->scope = MAIL_SCOPE_RCPT;
    m->stage = MAIL_STAGE_DNS;
    m->rule = (struct pr_slice){NULL, 0};
    m->wait_ms = 0;
    m->about = MAIL_SILENCE_ALERT;
    m->heed = (struct mail_heed){.how = MAIL_HEED_WAIT};
    m->named = m->refusal = (struct pr_slice){NULL, 0};
    m->hold = m->last = false;
}

size_t dlv_mail_open_count(const struct dlv_mail *m)
{
    size_t n = 0;
    for (size_t i = 0; i < m->group->n_rcpts; i++)
        n += dlv_mail_open(m, i);
    return n;
}

size_t dlv_first_with(const struct dlv_result *results, size_t n, enum mail_outcome outcome)
{
    for (size_t i = 0; i < n; i++)
        if (results[i].decided && (results[i].outcome == MAIL_OUTCOME_UNKNOWN ? MAIL_OUTCOME_TEMP : results[i].outcome) == outcome)
            return i;
    return n;
}

struct dlv_verdict dlv_verdict_make(enum mail_stage stage, uint16_t code, struct pr_slice text)
{
    struct mail_verdict v = pr_mail_classify(stage, code, text);
    struct pr_slice enhanced = pr_slice_head(text, code == 0 ? 0 : pr_mail_enhanced_status(code, text));
    if (enhanced.len == 0 || (v.outcome == MAIL_OUTCOME_TEMP && enhanced.ptr[0] != '4'))
        enhanced = pr_slice_str(v.enhanced);
    return (struct dlv_verdict){.outcome = v.outcome, .scope = v.scope, .stage = stage, .code = code, .enhanced = enhanced, .text = text};
}

struct dlv_verdict dlv_verdict_own(enum mail_outcome outcome, enum mail_scope scope, enum mail_stage stage,
                                   const char *enhanced, const char *text)
{
    return (struct dlv_verdict){
        .outcome = outcome, .scope = scope, .stage = stage, .enhanced = pr_slice_str(enhanced), .text = pr_slice_str(text)};
}

struct pr_slice dlv_verdict_diagnostic(const struct dlv_verdict *v, struct pr_arena *arena)
{
    struct pr_slice text = pr_utf8_head(v->text, DLV_TEXT_MAX);
    size_t at = v->code == 0 ? 0 : 4;
    char *out = pr_arena_alloc(arena, at + text.len + 1);
    if (at > 0) {
        out[0] = (char)('0' + v->code / 100 % 10);
        out[1] = (char)('0' + v->code / 10 % 10);
        out[2] = (char)('0' + v->code % 10);
        out[3] = ' ';
    }
    for (size_t i = 0; i < text.len; i++)
        out[at + i] = text.ptr[i] == '\n' ? ' ' : text.ptr[i];
    return pr_slice(out, at + text.len);
}

/* If a host asks for several things in one transaction, the one that holds back most counts. */
static unsigned weight(enum mail_silence about, enum mail_heed_how how)
{
    static const unsigned widths[MAIL_SILENCE_NR] = {[MAIL_SILENCE_RECIPIENT] = 1, [MAIL_SILENCE_CAMPAIGN] = 2, [MAIL_SILENCE_DKIM] = 3,
                                                     [MAIL_SILENCE_SENDER] = 4,    [MAIL_SILENCE_TENANT] = 5,   [MAIL_SILENCE_DOMAIN] = 6,
                                                     [MAIL_SILENCE_SOURCE] = 7,    [MAIL_SILENCE_SITE] = 8};
    return 2 * widths[about] + (how != MAIL_HEED_SLOW);
}

void dlv_mail_decide(struct dlv_mail *m, size_t i, const struct dlv_verdict *v, struct pr_slice diagnostic)
{
    if (!dlv_mail_open(m, i))
        return;
    m->results[i] = (struct dlv_result){
        .decided = true,
        .outcome = v->outcome,
        .stage = v->stage,
        .code = v->code,
        .enhanced = pr_arena_dup(m->arena, v->enhanced),
        .diagnostic = diagnostic,
        .taken = m->results[i].taken,
        .retry_after_ms = v->retry_after_ms,
    };
    if (v->scope >= m->scope) {
        m->scope = v->scope;
        m->stage = v->stage;
    }
    bool counts = v->wait_ms > 0 && weight(v->about, v->heed.how) >= weight(m->about, m->heed.how);
    if (v->rule.len > 0 && (counts || m->wait_ms == 0))
        m->rule = pr_arena_dup(m->arena, v->rule);
    m->hold = m->hold || v->hold;
    if (counts) {
        m->wait_ms = v->wait_ms;
        m->about = v->about;
        m->heed = v->heed;
        m->named = pr_arena_dup(m->arena, v->about == MAIL_SILENCE_RECIPIENT ? m->group->rcpts[i].address : v->named);
        m->refusal = diagnostic;
    }
}

void dlv_mail_decide_rest(struct dlv_mail *m, const struct dlv_verdict *v)
{
    struct pr_slice diagnostic = dlv_verdict_diagnostic(v, m->arena);
    for (size_t i = 0; i < m->group->n_rcpts; i++)
        dlv_mail_decide(m, i, v, diagnostic);
}
