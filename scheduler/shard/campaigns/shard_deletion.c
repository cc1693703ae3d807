/* Deletes the mail of one cancelled campaign after the other, a page at a time, as an operator's action does. */
#include "common/base/alloc.h"
#include "scheduler/shard/admin/shard_actions.h"
#include "scheduler/shard/campaigns/cancels_state.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"
#include "scheduler/storage/queue/tenant_mail.h"
#include "scheduler/storage/queue_index/queue_index.h"

enum { PAGE = 512, POLL_MS = 10 };

static struct pr_slice name_of(const struct cancel *c) { return pr_slice(c->name, c->len); }

static bool has_mail(struct shard *s, const struct cancel *c)
{
    struct wire_campaign is;
    return pr_campaign_read(s->stage, name_of(c), &is) == 0 && is.recipients > 0 &&
           is.recipients > pr_campaign_ending(s->stage, name_of(c));
}

static void rest(struct shard_cancels *x, struct cancel *c)
{
    sched_cancel_look_again(x, c, PR_MAX(2 * c->pause_ms, (uint64_t)CANCEL_PAUSE_MIN_MS));
}

static void choose(struct shard *s)
{
    struct shard_cancels *x = s->cancels;
    const pr_mono now = pr_clock_now().mono;
    size_t it = 0;
    x->look_at = PR_MONO_NEVER;
    x->cursor = 0;
    for (struct cancel *c; (c = pr_map_next(&x->all, &it, NULL)) != NULL;) {
        if (x->swept != NULL || c->look_at.ms > now.ms)
            x->look_at.ms = PR_MIN(x->look_at.ms, c->look_at.ms);
        else if (has_mail(s, c))
            x->swept = c;
        else
            rest(x, c);
    }
}

struct page {
    struct shard *s;
    uint64_t ids[PAGE];
    size_t n;
};

static bool on_message(void *data, const struct qread_msg *m)
{
    struct page *p = data;
    struct pr_slice campaign = pr_campaign_of_message(m->tenant, m->envelope, &p->s->turn);
    if (m->groups_left > 0 && pr_slice_eq(campaign, name_of(p->s->cancels->swept)))
        p->ids[p->n++] = m->msg_id;
    return true;
}

static void delete_page(struct shard *s, const struct page *p)
{
    struct suspension x = {.scope = SUSPENSION_CAMPAIGN, .name = name_of(s->cancels->swept)};
    struct admin_request *r = s->cancels->deletion = sched_admin_request_new(ADMIN_DELETE);
    r->by = sched_suspension_read(s->stage, &x, &s->turn) == 0 ? pr_strndup(x.by.ptr, x.by.len) : pr_strdup("");
    r->reason = pr_strdup("its campaign is cancelled");
    r->ids = pr_memdup(p->ids, p->n * sizeof *p->ids);
    r->n_ids = p->n;
    sched_shard_act(s, r);
}

static void sweep(struct shard *s)
{
    struct shard_cancels *x = s->cancels;
    struct page p = {.s = s};
    bool more = false;
    const struct index_keys keys =
        pr_queue_index_keys(&(struct queue_terms){.campaign = pr_mail_campaign_of(name_of(x->swept))});
    x->cursor = pr_queue_index_next(s->queue_index, &keys, x->cursor).after;
    int rc = pr_qread_tenant_messages(s->stage, pr_mail_tenant_of(name_of(x->swept)), &x->cursor, PAGE, on_message, &p,
                                      &more);
    if (p.n > 0)
        delete_page(s, &p);
    if (rc != 0)
        sched_shard_read_failed(s);
    if (x->swept == NULL || (rc == 0 && more))
        return;
    rest(x, x->swept);
    x->swept = NULL;
}

static void turn(struct shard *s)
{
    struct shard_cancels *x = s->cancels;
    if (pr_map_count(&x->all) == 0 || (x->deletion != NULL && !x->deletion->done))
        return;
    sched_admin_request_unref(x->deletion);
    x->deletion = NULL;
    if (x->swept == NULL && pr_clock_now().mono.ms >= x->look_at.ms)
        choose(s);
    if (x->swept != NULL)
        sweep(s);
}

static pr_mono deadline(const struct shard *s)
{
    const struct shard_cancels *x = s->cancels;
    if (pr_map_count(&x->all) == 0)
        return PR_MONO_NEVER;
    if (x->deletion != NULL && !x->deletion->done)
        return pr_mono_add(pr_clock_now().mono, POLL_MS);
    return x->swept != NULL ? (pr_mono){0} : x->look_at;
}

static void forget(struct shard *s)
{
    pr_map_fini_all(&s->cancels->all);
    sched_admin_request_unref(s->cancels->deletion);
    *s->cancels = (struct shard_cancels){0};
}

const struct shard_part sched_shard_cancels_part = {
    SHARD_STATE(cancels), .fini = forget, .step_down = forget, .turn = turn, .deadline = deadline,
};
