/* own_domains.c - tells sender_faults whether the message is in the care of a sending domain. */
#include "ingress/shell/checks/check.h"
#include "ingress/shell/customers/inquiry.h"
#include "ingress/shell/worker_internal.h"

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    return ing_check_sender_faults.stages(config, listener);
}

static void conclude(struct check_context *x)
{
    const struct inquiry *q = x->state;
    x->found.stored_domain = q->core.verdict != ING_OWNED_UNCONCERNED;
}

static void on_verdict(void *data)
{
    struct check_context *x = data;
    conclude(x);
    x->resume(x);
}

/* Is there something to ask? */
static bool begin_author(struct check_context *x, struct inquiry *q)
{
    const struct ing_author *a = x->question->author;
    x->found.stored_domain = ing_session_credential(x->session) != NULL;
    if (x->found.stored_domain || a == NULL || !a->leaves)
        return false;
    const struct ing_ownership_case of = {.tenant = a->marked->marks.of[MAIL_MARK_TENANT]};
    if (!ing_inquiry_is_needed(x->worker, x->policy->config, of.tenant))
        return false;
    ing_inquiry_begin(q, x->worker, x->policy->config, of);
    ing_ownership_author(&q->core, a->domain);
    return true;
}

static bool ask(struct check_context *x)
{
    if (!begin_author(x, x->state))
        return true;
    if (!ing_inquiry_run(x->state, on_verdict, x))
        return false;
    conclude(x);
    return true;
}

static void stop(struct check_context *x) { ing_inquiry_fini(x->state); }

const struct check ing_check_own_domains = {
    .state_size = sizeof(struct inquiry), .stages = stages, .ask = ask, .abort = stop, .fini = stop};
