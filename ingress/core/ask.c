/* Asks the host to check each stage. The host applies access rules, rates and address rewriting; the session runs the
 * dialogue.
 *
 *   1. If options.asks has the stage's bit, the session asks the host. Otherwise it accepts the stage at once and
 *      copies nothing.
 *   2. The host answers at once, or the session waits in ASK. It leaves commands that the client has sent ahead unread,
 *      so their order and replies are the same either way.
 *   3. The second half of the command gets the verdict, or the refusal that replaces it after the timeout.
 *
 * The arguments are copied before they are parsed, so that the question can point into them until it is answered. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "ingress/core/session_internal.h"

enum { KEEP_HELD = 512, HOLD_MAX = 500, PREPEND_MAX = 8 * 1024 };

struct ing_ask {
    struct ing_question q;
    struct mail_from from;
    struct mail_to to;
    enum ing_state back;
};

static bool is_asked(const struct ing_session *s, enum ing_stage stage)
{
    return (s->o->asks & 1u << stage) != 0;
}

static struct pr_slice hold(struct ing_session *s, struct pr_slice args)
{
    if (s->held.cap > KEEP_HELD)
        pr_buf_fini(&s->held);
    pr_buf_clear(&s->held);
    (void)pr_buf_reserve(&s->held, args.len + 1);
    pr_buf_add(&s->held, args);
    return pr_buf_slice(&s->held);
}

/* What an accepting verdict adds to the message. */
static void keep_extras(struct ing_session *s, const struct ing_verdict *v)
{
    if (s->tx == NULL || v->reply != NULL)
        return;
    if (s->tx->prepend.len + v->prepend.len <= PREPEND_MAX)
        pr_buf_add(&s->tx->prepend, v->prepend);
    if (s->tx->hold.len == 0 && v->hold.len > 0)
        s->tx->hold = pr_arena_dup(&s->tx->arena, pr_slice_head(v->hold, HOLD_MAX));
}

static void refuse_unknown(struct ing_session *s, const struct ing_verdict *v)
{
    if (v->reply != NULL)
        ing_refuse_verdict(s, ing_stage_of(s), v, pr_slice("", 0));
    else
        ing_refuse(s, ing_stage_of(s), ING_R_UNKNOWN_VERB, pr_slice("", 0)); /* the line may hold credentials */
}

static void go_on(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v)
{
    static void (*const checked[ING_STAGE_NR])(struct ing_session *, const struct ing_question *,
                                              const struct ing_verdict *) = {
        [ING_AT_CONNECT] = ing_checked_connect, [ING_AT_HELO] = ing_checked_helo, [ING_AT_MAIL] = ing_checked_mail,
        [ING_AT_RCPT] = ing_checked_rcpt,       [ING_AT_DATA] = ing_checked_data, [ING_AT_EOD] = ing_checked_eod,
    };
    pr_assert(v->reply == NULL || v->reply->code >= 400);
    if (q->command.len > 0) {
        refuse_unknown(s, v);
        return;
    }
    if (v->client_name.len > 0)
        ing_set_text(&s->name, v->client_name);
    keep_extras(s, v);
    if (q->stage == ING_AT_DATA && s->verb == MAIL_VERB_BDAT)
        ing_checked_bdat(s, q, v);
    else
        checked[q->stage](s, q, v);
    if (q->stage == ING_AT_MAIL) /* which has begun the transaction */
        keep_extras(s, v);
}

struct pr_slice ing_hold(struct ing_session *s, enum ing_stage stage, struct pr_slice args)
{
    return is_asked(s, stage) ? hold(s, args) : args;
}

struct ing_question ing_question_of(const struct ing_session *s, enum ing_stage stage)
{
    return (struct ing_question){
        .stage = stage, .helo = s->helo, .sender = s->tx->from, .smtputf8 = s->tx->smtputf8, .n_rcpts = s->tx->n_given,
        .only_rcpt = stage >= ING_AT_DATA && s->tx->n_given == 1 ? s->tx->given : pr_slice("", 0),
        .size_bytes = s->tx->size_hint};
}

static void pose(struct ing_session *s, const struct ing_question *q, bool asked)
{
    static const struct ing_verdict yes = {.reply = NULL};
    if (!asked) {
        go_on(s, q, &yes);
        return;
    }
    struct ing_ask *a = pr_new(struct ing_ask);
    a->q = *q;
    if (q->from != NULL) {
        a->from = *q->from;
        a->q.from = &a->from;
    }
    if (q->to != NULL) {
        a->to = *q->to;
        a->q.to = &a->to;
    }
    const struct ing_verdict *v = s->ops->ask(s->data, &a->q);
    if (v != NULL) {
        go_on(s, &a->q, v);
        pr_free(a);
        return;
    }
    a->back = (enum ing_state)ing_state(s);
    s->ask = a;
    s->until = pr_mono_add(s->now.mono, s->o->ask_timeout_ms);
    ing_move(s, ING_ASK, "asked");
}

void ing_ask_unknown(struct ing_session *s, struct pr_slice line)
{
    bool asked = (s->o->asks & ING_ASKS_UNKNOWN) != 0;
    struct ing_question q = {.stage = ing_stage_of(s), .command = asked ? hold(s, line) : line};
    pose(s, &q, asked);
}

void ing_ask(struct ing_session *s, const struct ing_question *q)
{
    pose(s, q, is_asked(s, q->stage));
}

void ing_ask_answer(struct ing_session *s, const struct ing_verdict *v)
{
    struct ing_ask *ask = s->ask;
    s->ask = NULL;
    ing_move(s, ask->back, "answered");
    /* RFC 2920 3.1: the client did not wait for the reply to EHLO or DATA. */
    bool early = s->in.len > 0 && s->o->refuse_early_talkers && ask->q.command.len == 0;
    if (early && ask->q.stage == ING_AT_HELO)
        ing_refuse_and_close(s, ING_AT_HELO, ING_R_EARLY_EHLO, ING_CLOSE_REFUSED);
    else if (early && ask->q.stage == ING_AT_DATA && s->verb == MAIL_VERB_DATA)
        ing_refuse_and_close(s, ING_AT_DATA, ING_R_EARLY_DATA, ING_CLOSE_REFUSED);
    else
        go_on(s, &ask->q, v);
    pr_free(ask);
}

void ing_ask_timed_out(struct ing_session *s)
{
    const struct ing_refusal *r = &ing_refusals[ING_R_NO_VERDICT];
    struct ing_verdict late = {.reply = &r->reply, .reason = r->reason};
    s->ops->ask_abort(s->data);
    ing_ask_answer(s, &late);
}

void ing_ask_drop(struct ing_session *s)
{
    if (s->ask == NULL)
        return;
    s->ops->ask_abort(s->data);
    pr_free(s->ask);
    s->ask = NULL;
}

bool ing_session_waits(const struct ing_session *s)
{
    return ing_state(s) == ING_ASK || ing_state(s) == ING_CHECKING || ing_state(s) == ING_COMMIT;
}

enum ing_stage ing_ask_stage(const struct ing_session *s)
{
    return s->ask->q.stage;
}
