/* own_domains.c - refuses at MAIL what stages/upload_owner.c would refuse after the content: a credential that has been
 * revoked, or a sender that is not its tenant's. At the end of the content it tells sender_faults whether the message
 * is in the care of a sending domain. */
#include "ingress/shell/checks/check.h"
#include "ingress/shell/customers/holder.h"
#include "ingress/shell/customers/inquiry.h"
#include "ingress/shell/worker_internal.h"

struct own_domains {
    struct inquiry inquiry;
    struct mail_reply reply;
};

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    unsigned at_mail = pr_conf_listener_auth(listener) != PR_LISTENER_AUTH_OFF ? 1U << ING_AT_MAIL : 0;
    return at_mail | ing_check_sender_faults.stages(config, listener);
}

static void conclude(struct check_context *x)
{
    struct own_domains *d = x->state;
    if (x->question->stage == ING_AT_EOD)
        x->found.stored_domain = d->inquiry.core.verdict != ING_OWNED_UNCONCERNED;
    else if (d->inquiry.core.verdict != ING_OWNED_YES)
        ing_inquiry_refusal(&d->inquiry, &d->reply, &x->verdict);
}

static void on_verdict(void *data)
{
    struct check_context *x = data;
    conclude(x);
    x->resume(x);
}

/* Each of these two: is there something to ask? */
static bool begin_sender(struct check_context *x, struct inquiry *q)
{
    const struct principal *h = ing_session_credential(x->session);
    if (h == NULL)
        return false;
    ing_inquiry_begin(q, x->worker, x->policy->config, ing_holder_case(h));
    ing_ownership_sender(&q->core, x->verdict.n_mailboxes > 0 ? x->verdict.mailboxes[0] : x->question->from->path.text);
    return true;
}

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
    struct own_domains *d = x->state;
    if (!(x->question->stage == ING_AT_EOD ? begin_author : begin_sender)(x, &d->inquiry))
        return true;
    if (!ing_inquiry_run(&d->inquiry, on_verdict, x))
        return false;
    conclude(x);
    return true;
}

static void stop(struct check_context *x) { ing_inquiry_fini(&((struct own_domains *)x->state)->inquiry); }

const struct check ing_check_own_domains = {
    .state_size = sizeof(struct own_domains), .stages = stages, .ask = ask, .abort = stop, .fini = stop};
