/* The shares of a tenant that has logged in by SMTP. */
#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/spool/shares.h"
#include "ingress/shell/stages/stage.h"

static void turn_away(struct connection *c)
{
    ing_share_blame(&c->use, SHARE_CONNECTIONS);
    ing_share_end(&c->use);
    ing_connection_session_ops.send(
        c, PR_SLICE_LIT("421 4.7.0 Too many connections of this account, try again later\r\n"));
    ing_connection_session_ops.close(c, ING_CLOSE_REFUSED);
}

/* Not one whose message the queue may have. */
static void evict(struct worker *w, struct pr_slice tenant)
{
    struct connection *chosen = NULL;
    for (struct pr_list *it = w->connections.next; it != &w->connections; it = it->next) {
        struct connection *c = pr_list_entry(it, struct connection, link);
        if (c->closing || !pr_slice_eq(c->use.tenant, tenant) || ing_session_waits(c->session))
            continue;
        chosen = c;
        if (ing_session_rests(c->session))
            break;
    }
    if (chosen != NULL)
        turn_away(chosen);
}

bool ing_connection_join(struct connection *c, struct pr_slice tenant)
{
    const struct shared *sh = c->worker->shared;
    const struct pr_conf_listener *l = c->listener->conf;
    struct pr_buf larger = {0};
    if (c->closing)
        return false;
    uint64_t capacity = ing_limits_most(l), used = ing_limits_count(sh->limits, l->name, NULL);
    /* Many tenants may share one address, which by default gets half of the connections. */
    bool gets_half =
        l->max_connections_per_client == 0 && !(c->client.trusted && l->max_connections_per_trusted_client > 0);
    uint64_t of_address = gets_half && c->client.has_addr ? ing_limits_count(sh->limits, l->name, &c->client.addr) : 0;
    if (2 * of_address > used) {
        capacity = (capacity + 1) / 2;
        used = of_address;
    }
    ing_share_end(&c->use);
    ing_share_begin(&c->use, sh->shares, tenant);
    bool admitted = ing_share_connection(&c->use, capacity - PR_MIN(capacity, used), capacity, &larger);
    if (!admitted)
        turn_away(c);
    if (larger.len > 0)
        evict(c->worker, pr_buf_slice(&larger));
    pr_buf_fini(&larger);
    return admitted;
}

/* A message under way keeps the most that it has had, so it can always go on when its parts are stored. */
bool ing_connection_may_reserve(struct connection *c, size_t bytes)
{
    enum { STEP = 8 << 10 };
    uint64_t all = bytes;
    if (c->upload != NULL)
        all = PR_MAX((bytes + ing_upload_held(c->upload)) / STEP * STEP + STEP, c->use.held[SHARE_MEMORY]);
    bool admitted = ing_share_memory(&c->use, all);
    if (!admitted)
        ing_share_blame(&c->use, SHARE_MEMORY);
    return admitted;
}

void ing_connection_hear_paced(struct connection *c, struct pr_slice bytes)
{
    enum { UNPACED_BYTES = 16 << 10 };
    c->use.heard += bytes.len;
    uint64_t began_us = ing_share_applies(&c->use) && c->use.heard > UNPACED_BYTES ? pr_clock_us() : 0;
    ing_connection_hear(c, bytes);
    if (began_us == 0 || c->closing || !ing_share_applies(&c->use) ||
        ing_share_time(&c->use, SHARE_SMTP_TIME, pr_clock_us() - began_us) || pr_list_linked(&c->paced))
        return;
    pr_list_push_back(&c->worker->paced, &c->paced);
    ing_connection_set_reading(c);
}

void ing_connections_pace(struct worker *w)
{
    ing_shares_slow_down(w->shared->shares, ing_spool_lags_until(w->spool));
    for (struct pr_list *it = w->paced.next, *next; it != &w->paced; it = next) {
        struct connection *c = pr_list_entry(it, struct connection, paced);
        next = it->next;
        if (c->closing || (ing_share_applies(&c->use) && !ing_share_time(&c->use, SHARE_SMTP_TIME, 0)))
            continue;
        pr_list_remove(it);
        ing_connection_set_reading(c);
    }
}
