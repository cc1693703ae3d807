/* plan.c - a stored tenant's intake_rate and monthly_quota. Recipients count at the end of the data, when the tenant is
 * certain. A credential whose tenant has nothing left is refused at MAIL. */
#include "common/base/alloc.h"
#include "ingress/shell/checks/check.h"
#include "ingress/shell/customers/inquiry.h"
#include "ingress/shell/customers/intake.h"
#include "ingress/shell/worker_internal.h"

struct plan_check {
    struct intake *intake; /* NULL until it is needed, because it is large */
};

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)config;
    return 1U << ING_AT_EOD | (pr_conf_listener_auth(listener) != PR_LISTENER_AUTH_OFF ? 1U << ING_AT_MAIL : 0);
}

static struct intake *intake_of(const struct check_context *x) { return ((struct plan_check *)x->state)->intake; }

static void conclude(struct check_context *x)
{
    const struct intake_refusal *r = intake_of(x)->refusal;
    if (r != NULL)
        x->verdict = (struct ing_verdict){.reply = &r->reply, .reason = ING_WHY_RATE, .rule = pr_slice_str(r->rule)};
}

static void on_decided(void *data)
{
    struct check_context *x = data;
    conclude(x);
    x->resume(x);
}

static bool ask(struct check_context *x)
{
    struct plan_check *p = x->state;
    const struct principal *credential = ing_session_credential(x->session);
    bool at_end = x->question->stage == ING_AT_EOD;
    if (credential == NULL && !(at_end && ing_session_submits(x->session)))
        return true;
    struct pr_slice tenant = credential != NULL ? credential->marks.of[MAIL_MARK_TENANT] : x->question->tenant;
    if (credential == NULL && !ing_inquiry_is_needed(x->worker, x->policy->config, tenant))
        return true;
    if (p->intake == NULL)
        p->intake = pr_new(struct intake);
    *p->intake = (struct intake){x->worker, x->question->n_rcpts, .done = on_decided, .data = x};
    if (!ing_intake_take(p->intake, tenant))
        return false;
    conclude(x);
    return true;
}

static void stop(struct check_context *x) { ing_intake_cancel(intake_of(x)); }

static void fini(struct check_context *x) { pr_free(intake_of(x)); }

const struct check ing_check_plan = {
    .state_size = sizeof(struct plan_check), .stages = stages, .ask = ask, .abort = stop, .fini = fini};
