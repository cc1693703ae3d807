#include "scheduler/shard/limits/site_requests.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/site.h"
#include "common/mail/address.h"

enum { WAIT_MS = 2000 }; /* a node that has passed the request on waits five seconds */

struct site_request {
    struct pr_list link;
    struct admin_request *request;
    struct site_domain *domain;
    pr_mono deadline;
};

void sched_site_destination(const struct pr_config *c, const struct site_domain *d, struct pr_buf *out)
{
    const struct pr_conf_provider *p =
        d->provider == NULL ? NULL : pr_config_provider_named(c, pr_slice_str(d->provider));
    if (p != NULL && p->n_networks > 0)
        pr_mail_domain_normalize(pr_slice_str(p->name), out);
    else
        pr_config_site(c, d->name, pr_slice_str(d->site->name), d->site->hosts, d->site->n_hosts, out);
}

void sched_site_requests_init(struct site_requests *q, struct site_book *book)
{
    q->book = book;
    pr_list_init(&q->waiting);
}

void sched_site_requests_add(struct site_requests *q, struct admin_request *r, pr_mono now)
{
    struct pr_slice name = pr_slice_str(r->destination);
    if (r->dry_run && sched_sites_find(q->book, name) == NULL) {
        sched_shard_admin_finish(r, PR_ENOTFOUND);
        return;
    }
    struct site_request *x = pr_new(struct site_request);
    x->request = sched_admin_request_ref(r);
    x->domain = sched_sites_join(q->book, name);
    x->deadline = pr_mono_add(now, WAIT_MS);
    pr_list_push_back(&q->waiting, &x->link);
    if (x->domain->site == NULL)
        sched_sites_use(q->book, x->domain, PR_SLICE_LIT(SITE_TURN_OPERATOR), now);
}

static void finish(struct site_requests *q, struct site_request *x, int status)
{
    sched_shard_admin_finish(x->request, status);
    sched_admin_request_unref(x->request);
    sched_sites_leave(q->book, x->domain);
    pr_list_remove(&x->link);
    pr_free(x);
}

void sched_site_requests_answer(struct site_requests *q, const struct pr_config *c, bool can_ask, pr_mono now)
{
    struct pr_list *it, *next;
    pr_list_foreach (it, next, &q->waiting) {
        struct site_request *x = pr_list_entry(it, struct site_request, link);
        const struct site_domain *d = x->domain;
        if (d->site != NULL) {
            struct pr_buf name = {0};
            sched_site_destination(c, d, &name);
            x->request->site = pr_buf_steal(&name, NULL);
            finish(q, x, 0);
        } else if (!can_ask || !sched_sites_is_pending(d) || now.ms >= x->deadline.ms) {
            finish(q, x, d->no_hosts ? 0 : PR_EAGAIN);
        }
    }
}

pr_mono sched_site_requests_deadline(const struct site_requests *q)
{
    if (pr_list_empty(&q->waiting))
        return PR_MONO_NEVER;
    return pr_list_entry(q->waiting.next, const struct site_request, link)->deadline;
}

void sched_site_requests_cancel(struct site_requests *q)
{
    struct pr_list *it, *next;
    pr_list_foreach (it, next, &q->waiting)
        finish(q, pr_list_entry(it, struct site_request, link), PR_ENOTLEADER);
}
