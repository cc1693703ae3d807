/* Hosts that were silent lately are tried by one connection at a time, for all domains behind the same address; see core/dead.h. The others
 * keep their slot, but have no socket. Proxies are not asked to wait: what they find about a host reaches only those who use them. */
#include "deliverer/core/reach.h"
#include "deliverer/shell/connect/attempt.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/connect/visits.h"

bool dlv_visit_must_wait(struct conn *c)
{
    if (dlv_conn_proxy(c) != NULL || dlv_conn_doubts_source(&c->core))
        return false;
    pr_timerq_cancel(&c->w->timers, &c->timer);
    return !dlv_visit_begin(&c->w->dead, &c->visit, &c->target.addr, c->target.port, pr_clock_now().mono);
}

void dlv_visit_heard(struct conn *c, enum dlv_heard heard)
{
    dlv_visit_end(&c->w->dead, &c->visit, heard);
    if (!pr_list_empty(&c->w->dead.woken))
        dlv_worker_touch(c->w);
}

void dlv_visits_wake(struct dlv_worker *w)
{
    struct dlv_visit *v;
    while ((v = dlv_visit_woken(&w->dead)) != NULL)
        dlv_attempt_waited(pr_container_of(v, struct conn, visit), v->may_try);
}
