/* harmful.c - defers a transaction that has crashed the process, so that others get through. It is recognised by
 * client, sender and first recipient. */
#include "common/sys/clock.h"
#include "ingress/shell/worker_internal.h"

enum { WORK_TRANSACTION = 1 };

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)config;
    (void)listener;
    return 1u << ING_AT_RCPT;
}

static bool ask(struct check_context *x)
{
    const struct ing_question *q = x->question;
    const struct shared *sh = x->worker->shared;
    if (q->n_rcpts > 0)
        return true;
    uint64_t from = pr_hash(q->sender, pr_hash(pr_slice_str(x->client->addr_text), WORK_TRANSACTION));
    x->found.work = (struct in_hand_work){WORK_TRANSACTION, from, pr_hash(q->to->path.text, WORK_TRANSACTION)};
    if (!pr_in_hand_harmful(sh->in_hand, x->found.work))
        return true;
    if (ing_verdict_harmful(&x->verdict, pr_mono_since(pr_clock_now().mono, sh->started)))
        pr_error(sh->log, "message_put_off", PR_S("client", x->client->addr_text), PR_SL("from", q->sender),
                 PR_SL("to", q->to->path.text),
                 PR_S("hint", "the ingress ended each time it took this message; please report it"));
    else
        pr_in_hand_forgive(sh->in_hand, x->found.work);
    return true;
}

const struct check ing_check_harmful = {.filtered_too = true, .imported_too = true, .stages = stages, .ask = ask};
