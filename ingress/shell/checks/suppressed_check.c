/* With the present recipient we ask about those whose RCPT commands wait behind it, so a pipeline costs one round trip. */
#include "ingress/shell/checks/suppressed_check.h"

#include "common/base/alloc.h"
#include "common/conf/suppression.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/checks/suppressed.h"

enum { AHEAD_MAX = 255 };

struct suppressed_rcpts {
    struct suppressed *answers;
    struct pr_arena arena;
    struct pr_slice *addresses;
    size_t n, at; /* at: the one that the session has asked about last */
    struct mail_reply reply;
};

unsigned ing_suppressed_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)listener;
    return pr_conf_suppression_refuses(config) ? 1u << ING_AT_MAIL | 1u << ING_AT_RCPT : 0;
}

void ing_suppressed_abort(struct connection *c)
{
    struct suppressed_rcpts *r = c->suppressed;
    if (r == NULL)
        return;
    ing_suppressed_free(r->answers);
    pr_arena_fini(&r->arena);
    pr_free(r);
    c->suppressed = NULL;
}

static enum check_answer judge(struct suppressed_rcpts *r, struct ing_verdict *verdict)
{
    enum mail_cause cause = ing_suppressed_cause(r->answers, r->at);
    if (cause == MAIL_CAUSE_NR)
        return ING_CHECK_ACCEPT;
    r->reply = (struct mail_reply){550, pr_mail_cause_status(cause), pr_mail_cause_text(cause)};
    *verdict = (struct ing_verdict){.reply = &r->reply, .reason = ING_WHY_SUPPRESSED, .rule = PR_SLICE_LIT("suppression")};
    return ING_CHECK_REFUSE;
}

static void on_answers(void *data)
{
    struct connection *c = data;
    ing_checks_go_on(c, judge(c->suppressed, &c->verdict));
}

static void ask(struct connection *c, struct pr_slice address)
{
    struct pr_slice addresses[1 + AHEAD_MAX] = {address};
    struct mail_suppress_query like;
    ing_suppressed_abort(c);
    struct suppressed_rcpts *r = c->suppressed = pr_new(struct suppressed_rcpts);
    r->n = 1 + ing_session_rcpts_ahead(c->session, addresses + 1, AHEAD_MAX);
    r->addresses = pr_arena_alloc(&r->arena, r->n * sizeof *r->addresses);
    for (size_t i = 0; i < r->n; i++)
        r->addresses[i] = pr_arena_dup(&r->arena, addresses[i]);
    ing_session_foresee(c->session, &like);
    r->answers = ing_suppressed_ask(c->worker, &like, r->addresses, r->n, on_answers, c);
}

/* Other checks may have refused some in between. */
static bool move_to(struct suppressed_rcpts *r, struct pr_slice address)
{
    for (size_t i = r->at + 1; i < r->n; i++) {
        if (pr_slice_eq(r->addresses[i], address)) {
            r->at = i;
            return true;
        }
    }
    return false;
}

enum check_answer ing_suppressed_check(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    if (q->stage == ING_AT_MAIL) {
        ing_suppressed_abort(c);
        return ING_CHECK_ACCEPT;
    }
    /* Of an alias for several, the queue drops those that are listed. */
    if (q->sender.len == 0 || verdict->n_mailboxes > 1 || !ing_session_submits(c->session))
        return ING_CHECK_ACCEPT;
    struct pr_slice address = verdict->n_mailboxes == 1 ? verdict->mailboxes[0] : q->to->path.text;
    if (c->suppressed == NULL || !move_to(c->suppressed, address))
        ask(c, address);
    return ing_suppressed_waits(c->suppressed->answers) ? ING_CHECK_WAIT : judge(c->suppressed, verdict);
}
