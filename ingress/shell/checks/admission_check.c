/* admission_check.c - ingress/core/admission.h for SMTP. A credential is refused before the content where possible.
 * Recipients count at the end of the data, when tenant and class are certain. */
#include "common/base/alloc.h"
#include "ingress/shell/checks/check.h"
#include "ingress/shell/customers/inquiry.h"
#include "ingress/shell/customers/intake.h"
#include "ingress/shell/worker_internal.h"

struct admission_check {
    struct intake *intake; /* NULL until it is needed, because it is large */
};

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)config;
    return 1U << ING_AT_EOD | (pr_conf_listener_auth(listener) != PR_LISTENER_AUTH_OFF ? 1U << ING_AT_RCPT : 0);
}

static struct intake *intake_of(const struct check_context *x) { return ((struct admission_check *)x->state)->intake; }

static void conclude(struct check_context *x)
{
    const struct intake *in = intake_of(x);
    const struct ing_denial *no = &in->denial;
    enum ing_reason reason = no->reply.code < 500 ? ING_WHY_UNAVAILABLE : ING_WHY_POLICY;
    if (no->rule != NULL)
        x->verdict = (struct ing_verdict){.reply = &no->reply,
                                          .reason = in->facts.exceeded != ING_LIMIT_NONE ? ING_WHY_RATE : reason,
                                          .rule = pr_slice_str(no->rule)};
}

static void on_decided(void *data)
{
    struct check_context *x = data;
    conclude(x);
    x->resume(x);
}

static void stop(struct check_context *x)
{
    if (intake_of(x) != NULL)
        ing_intake_fini(intake_of(x));
}

static bool ask(struct check_context *x)
{
    struct admission_check *p = x->state;
    const struct principal *credential = ing_session_credential(x->session);
    bool at_end = x->question->stage == ING_AT_EOD;
    if (at_end ? credential == NULL && !ing_session_submits(x->session)
               : credential == NULL || !ing_check_begins_message(x))
        return true;
    struct pr_slice tenant = credential != NULL ? credential->marks.of[MAIL_MARK_TENANT] : x->question->tenant;
    if (credential == NULL && !ing_inquiry_is_needed(x->worker, x->policy->config, tenant))
        return true;
    stop(x);
    if (p->intake == NULL)
        p->intake = pr_new(struct intake);
    *p->intake = (struct intake){x->worker,
                                 x->policy->config,
                                 tenant,
                                 at_end ? NULL : credential,
                                 ing_session_sender(x->session),
                                 .recipients = x->question->n_rcpts,
                                 .done = on_decided,
                                 .data = x};
    p->intake->facts.class_ = at_end ? x->question->class_ : ing_check_top_class(x);
    if (!ing_intake_take(p->intake))
        return false;
    conclude(x);
    return true;
}

static void fini(struct check_context *x)
{
    stop(x);
    pr_free(intake_of(x));
}

const struct check ing_check_admission = {
    .state_size = sizeof(struct admission_check), .stages = stages, .ask = ask, .abort = stop, .fini = fini};
