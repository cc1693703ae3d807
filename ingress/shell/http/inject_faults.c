/* inject_faults.c - ingress.sender_faults for messages by HTTP. */
#include "common/mail/mime/header.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/http/inject_internal.h"
#include "ingress/shell/deliverability/sender_check.h"

static bool leaves(const struct delivery *d, const struct inject_message *m)
{
    struct mail_address address;
    struct pr_slice rest;
    for (size_t i = 0; i < m->n_rcpts; i++)
        if (pr_mail_address_parse(m->rcpts[i].address, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &address, &rest) == 0 &&
            ing_relay_decide(d->policy->relay, false, &address) == ING_RELAY_REFUSED)
            return true;
    return false;
}

/* All messages of a request have the same domain. */
static bool is_stored(struct delivery *d, struct pr_slice domain)
{
    struct pr_slice tenant = d->marked.marks.of[MAIL_MARK_TENANT];
    if (!d->stored.known)
        d->stored.is = d->token->source == PRINCIPAL_CREDENTIAL || (!pr_slice_eq_str(tenant, "default") && ing_errand_is_stored(d->worker, tenant, domain));
    d->stored.known = true;
    return d->stored.is;
}

enum pr_fault_then ing_inject_faults(struct delivery *d, size_t i)
{
    struct pr_mail_header_scan scan;
    struct pr_buf domain = {0}, why = {0};
    size_t at = pr_slice_rfind(d->request.from, '@');
    if (d->in->shared->senders == NULL || !leaves(d, &d->request.messages[i]))
        return PR_FAULT_IGNORE;
    pr_mail_header_scan_init(&scan);
    pr_mail_header_scan(&scan, pr_buf_slice(&d->list[i].body));
    if (at != SIZE_MAX)
        pr_mail_domain_normalize(pr_slice_from(d->request.from, at + 1), &domain);
    const struct ing_author a = {.domain = pr_buf_slice(&domain),
                                 .sender = d->request.sender,
                                 .seen = scan.seen,
                                 .twice = scan.twice,
                                 .leaves = true,
                                 .stored = is_stored(d, pr_buf_slice(&domain)),
                                 .marked = &d->marked};
    enum pr_fault_then then = ing_sender_check(d->in->shared, d->policy->config, PR_FAULT_REFUSE, &a, &why);
    /* All messages of a request have the same domain and fields: the first reason does for the others. */
    if (then >= PR_FAULT_HOLD && d->fault.len == 0)
        pr_buf_add(&d->fault, pr_buf_slice(&why));
    pr_buf_fini(&domain);
    pr_buf_fini(&why);
    return then;
}
