/* suppressed_check.c - refuses recipients on the suppression list. With the present recipient we ask about those whose RCPT commands
 * wait behind it, so a pipeline costs one round trip. */
#include "common/base/arena.h"
#include "common/conf/suppression.h"
#include "ingress/shell/worker_internal.h"
#include "ingress/shell/checks/suppressed.h"

enum { AHEAD_MAX = 255 };

struct suppressed_rcpts {
    struct suppressed *answers; /* NULL: the list was not asked in this transaction */
    struct pr_arena arena;
    struct pr_slice *addresses;
    size_t n, at; /* at: the one that the session has asked about last */
    struct mail_reply reply;
};

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)listener;
    return pr_conf_suppression_refuses(config) ? 1u << ING_AT_MAIL | 1u << ING_AT_RCPT : 0;
}

static void forget(struct check_context *x)
{
    struct suppressed_rcpts *r = x->state;
    ing_suppressed_free(r->answers);
    pr_arena_fini(&r->arena);
    *r = (struct suppressed_rcpts){0};
}

static void judge(struct suppressed_rcpts *r, struct ing_verdict *verdict)
{
    const struct ing_admission facts = ing_suppressed_facts(r->answers, r->at);
    const struct ing_denial no = ing_admit(&facts);
    if (no.rule == NULL)
        return;
    r->reply = no.reply;
    *verdict = (struct ing_verdict){.reply = &r->reply, .reason = ING_WHY_SUPPRESSED, .rule = pr_slice_str(no.rule)};
}

static void on_answers(void *data)
{
    struct check_context *x = data;
    judge(x->state, &x->verdict);
    x->resume(x);
}

static void ask_list(struct check_context *x, struct pr_slice address)
{
    struct pr_slice addresses[1 + AHEAD_MAX] = {address};
    struct mail_suppress_query like;
    struct suppressed_rcpts *r = x->state;
    forget(x);
    r->n = 1 + ing_session_rcpts_ahead(x->session, addresses + 1, AHEAD_MAX);
    r->addresses = pr_arena_alloc(&r->arena, r->n * sizeof *r->addresses);
    for (size_t i = 0; i < r->n; i++)
        r->addresses[i] = pr_arena_dup(&r->arena, addresses[i]);
    ing_session_foresee(x->session, &like);
    r->answers = ing_suppressed_ask(x->worker, &like, r->addresses, r->n, on_answers, x);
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

static bool ask(struct check_context *x)
{
    const struct ing_question *q = x->question;
    struct ing_verdict *verdict = &x->verdict;
    struct suppressed_rcpts *r = x->state;
    if (q->stage == ING_AT_MAIL) {
        forget(x);
        return true;
    }
    bool may_be_bounce = q->sender.len == 0 && ing_session_credential(x->session) == NULL;
    /* Of an alias for several, the queue drops those that are listed. */
    if (may_be_bounce || verdict->n_mailboxes > 1 || !ing_session_submits(x->session))
        return true;
    struct pr_slice address = verdict->n_mailboxes == 1 ? verdict->mailboxes[0] : q->to->path.text;
    if (!move_to(r, address))
        ask_list(x, address);
    if (ing_suppressed_waits(r->answers))
        return false;
    judge(r, verdict);
    return true;
}

const struct check ing_check_suppressed = {
    .state_size = sizeof(struct suppressed_rcpts), .stages = stages, .ask = ask, .abort = forget, .fini = forget};
