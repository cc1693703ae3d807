#include "common/base/alloc.h"
#include "common/mail/dsn/dsn.h"
#include "common/mail/mime/signers.h"
#include "common/sys/clock.h"
#include "scheduler/core/quota.h"
#include "scheduler/events/event_traits.h"
#include "scheduler/events/webhooks/led_shards.h"
#include "scheduler/removal/steps.h"
#include "scheduler/shard/customers.h"
#include "scheduler/shard/writes.h"
#include "scheduler/storage/queue/balance_pages.h"
#include "scheduler/storage/queue/tenant_mail.h"

enum { PAGE = 256, WEBHOOKS_MS = 5000 };
enum { NOTICES_MAX = 2 }; /* bounces from each shard for list mail and programs, whose other mail fails without one */

struct visit {
    struct removal *r;
    struct shard *shard;
    uint64_t ids[PAGE]; /* to end */
    bool is_ours[PAGE], needs_bounce[PAGE];
    size_t n;
    bool awaits; /* a message that is to be delivered */
    int rc;
};

/* ---- mail ---- */

/* A login or header field may go on using the name. That mail has no stored sending domain, and is left alone. */
static bool on_message(void *data, const struct qread_msg *m)
{
    struct visit *v = data;
    const struct wire_tombstone *t = &v->r->tombstone;
    struct mail_envelope e;
    if (pr_wire_envelope_decode(m->envelope, &v->r->arena, &e) != 0)
        e = (struct mail_envelope){0};
    uint64_t received_ms =
        m->received_ms + (uint64_t)(sched_shard_ahead_ms(v->shard) - sched_shard_ahead_ms(v->r->zero));
    bool is_bounce = sched_is_our_own_mail(&e), is_older = t->created_ms != 0 && received_ms <= t->deleted_ms;
    if (!is_older && !is_bounce && pr_mail_signers_stored(e.signers).len == 0)
        return true;
    /* Delay warnings may have piled up behind a suspension. */
    bool is_stale = is_older && t->mail == REMOVAL_BOUNCE;
    v->is_ours[v->n] = is_bounce;
    v->needs_bounce[v->n] = pr_mail_relies_on_bounces(&e);
    if (is_bounce && t->mail != REMOVAL_DELETE && !is_stale)
        v->awaits = t->step == REMOVAL_BOUNCES;
    else if (t->mail == REMOVAL_DELIVER)
        v->awaits = true;
    else if (received_ms <= t->step_ms + REMOVAL_SETTLE_MS)
        v->ids[v->n++] = m->msg_id;
    return !v->awaits;
}

static int end_some(const struct visit *v, const uint64_t *ids, size_t n, bool no_notice, struct removal_progress *p)
{
    struct admin_request *a =
        sched_admin_request_new(v->r->tombstone.mail == REMOVAL_BOUNCE ? ADMIN_BOUNCE : ADMIN_DELETE);
    a->ids = pr_memdup(ids, n * sizeof *ids);
    a->n_ids = n;
    a->no_notice = no_notice;
    a->by = pr_strdup("postrider");
    a->reason = pr_strdup("the sender's account has been deleted");
    int rc = sched_admin_request_run(v->shard, a, REMOVAL_COMMIT_MS);
    p->notices += !no_notice && (rc != 0 || a->changed > 0); /* mail in flight is left for the next pass */
    sched_admin_request_unref(a);
    return rc;
}

static int end_messages(const struct visit *v, struct removal_progress *p)
{
    unsigned most = v->r->tombstone.mail == REMOVAL_BOUNCE ? NOTICES_MAX : 0;
    uint64_t rest[PAGE];
    size_t n = 0;
    for (size_t i = 0; i < v->n; i++) {
        if ((p->notices < most || (most > 0 && v->needs_bounce[i])) && !v->is_ours[i])
            PR_TRY(end_some(v, &v->ids[i], 1, false, p));
        else
            rest[n++] = v->ids[i];
    }
    return n == 0 ? 0 : end_some(v, rest, n, most > 0, p);
}

/* It is done after a whole pass that has found nothing. */
static int end_mail(struct visit *v, struct removal_progress *p)
{
    bool more = false;
    if (p->cursor == 0)
        p->pass_again = sched_shard_stored_now_ms(v->r->zero) < v->r->tombstone.deleted_ms + REMOVAL_SETTLE_MS;
    int rc =
        pr_qread_tenant_messages(sched_shard_stage(v->shard), v->r->tenant, &p->cursor, PAGE, on_message, v, &more);
    p->pass_again = p->pass_again || rc != 0 || v->awaits || v->n > 0;
    if (v->n > 0)
        PR_TRY(end_messages(v, p));
    if (rc == 0 && more && !v->awaits) {
        v->r->more = true;
        return PR_EAGAIN;
    }
    p->cursor = 0;
    return p->pass_again ? PR_EAGAIN : 0;
}

/* ---- events and counters ---- */

static int await_readers(struct visit *v, uint32_t shard, struct removal_progress *p)
{
    struct removal *r = v->r;
    struct event_head head;
    struct event_position counted;
    struct cust_page hooks;
    PR_TRY(pr_events_head(sched_shard_stage(v->shard), &head));
    if (p->log_end == 0)
        *p = (struct removal_progress){.log_end = head.next, .began = pr_clock_now().mono};
    if (head.first >= p->log_end)
        return 0;
    if (r->config->statistics.enabled &&
        (sched_position_read(r->zero, POSITION_OF_STATISTICS, &counted) != 0 || counted.next[shard] < p->log_end))
        return PR_EAGAIN;
    PR_TRY(sched_customers_list(r->node->customers, &(struct cust_query){CUST_WEBHOOK, r->tenant, .limit = 1},
                                &r->arena, &hooks));
    bool sending = hooks.n > 0 && sched_webhooks_needed(r->node, shard) < p->log_end;
    return sending && pr_mono_since(pr_clock_now().mono, p->began) < WEBHOOKS_MS ? PR_EAGAIN : 0;
}

static bool reset_row(void *data, const struct pr_row *found)
{
    struct visit *v = data;
    struct pr_row row = *found;
    row.gone = row.kind == ROW_BUDGET;
    if (row.gone || pr_balance_page_forget(&row, v->r->tenant, &v->r->arena))
        v->rc = removal_put(v->r, v->shard, row);
    return v->rc == 0;
}

static int reset_counters(struct visit *v)
{
    struct removal *r = v->r;
    struct pr_buf item = {0};
    const char *quotas = pr_arena_printf(&r->arena, "%.*s%c", PR_SLICE_ARG(r->tenant), QUOTA_NAME_MARK);
    PR_TRY(pr_rows_each(sched_shard_stage(v->shard), ROW_BUDGET, quotas, reset_row, v));
    PR_TRY(v->rc);
    PR_TRY(pr_rows_each(sched_shard_stage(v->shard), ROW_BALANCE, "", reset_row, v));
    PR_TRY(v->rc);
    pr_mail_heard_encode(&(struct mail_heard){MAIL_EVENT_TENANT_DELETED, .quiet = true, .tenant = r->tenant}, &item);
    struct cmd c = {.type = CMD_HEARD, .heard.items = pr_arena_take(&r->arena, &item)};
    pr_random_bytes(&c.heard.token, sizeof c.heard.token);
    return sched_events_write(v->shard, &c, REMOVAL_COMMIT_MS);
}

int sched_removal_shard_step(struct removal *r, uint32_t shard, struct removal_progress *p)
{
    struct visit v = {r, .shard = r->node->shards->of[shard]};
    if (r->tombstone.step == REMOVAL_EVENTS) {
        PR_TRY(await_readers(&v, shard, p));
        PR_TRY(reset_counters(&v));
    } else {
        PR_TRY(end_mail(&v, p));
    }
    const struct pr_row done = removal_done_row(r, shard);
    return sched_write_row(r->node->writes, 0, &done, REMOVAL_COMMIT_MS);
}
