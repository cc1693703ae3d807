#include "ingress/shell/http/injection.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/spool/spool.h"

enum { PATIENCE_MS = 3000 };

static bool is_held_up(const struct connection *c)
{
    if (c->session == NULL || c->closing)
        return false;
    if (c->upload != NULL && ing_upload_is_queued(c->upload))
        return false; /* the queue has it, and only the queue's answer tells what to reply */
    return c->core_pauses || ing_session_waits(c->session);
}

static void send_away(struct connection *c)
{
    const struct ing_ops *ops = &ing_connection_session_ops;
    pr_warn(c->worker->shared->log, "check_abandoned", PR_U("session", c->client.id),
            PR_S("client", c->client.addr_text));
    ops->spool_abort(c);
    ops->send(c, PR_SLICE_LIT("421 4.3.2 Service not available now, connect again later\r\n"));
    ops->close(c, ING_CLOSE_SHUTDOWN);
}

void ing_drain_tick(struct worker *w, uint32_t passed_ms)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &w->connections) {
        struct connection *c = pr_list_entry(it, struct connection, link);
        c->held_up_ms = is_held_up(c) ? c->held_up_ms + passed_ms : 0;
        if (c->held_up_ms > PATIENCE_MS)
            send_away(c);
    }
    pr_list_foreach (it, tmp, &w->injections) {
        struct injection *in = pr_list_entry(it, struct injection, link);
        if (in->upload != NULL && ing_upload_is_queued(in->upload))
            continue;
        in->held_up_ms += passed_ms;
        if (in->held_up_ms > PATIENCE_MS)
            ing_injection_withdraw(in);
    }
}
