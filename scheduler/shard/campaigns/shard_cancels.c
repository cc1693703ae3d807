#include "common/base/alloc.h"
#include "scheduler/shard/campaigns/cancels_state.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"

void sched_cancel_look_again(struct shard_cancels *x, struct cancel *c, uint64_t pause_ms)
{
    c->pause_ms = PR_MIN(pause_ms, (uint64_t)CANCEL_PAUSE_MAX_MS);
    c->look_at = pr_mono_add(pr_clock_now().mono, c->pause_ms);
    x->look_at.ms = PR_MIN(x->look_at.ms, c->look_at.ms);
}

void sched_shard_cancels_note(struct shard *s, struct pr_slice name, bool cancelled)
{
    struct shard_cancels *x = s->cancels;
    struct cancel *c = pr_map_del_str(&x->all, name);
    if (c == x->swept)
        x->swept = NULL;
    pr_free(c);
    if (!cancelled)
        return;
    c = pr_calloc(1, sizeof *c + name.len);
    c->len = name.len;
    memcpy(c->name, name.ptr, name.len);
    (void)pr_map_put_str(&x->all, name, c);
    sched_cancel_look_again(x, c, 0);
}

bool sched_shard_is_cancelled(const struct shard *s, struct pr_slice name)
{
    return pr_map_get_str(&s->cancels->all, name) != NULL;
}

/* Mail that returns from a filter or is imported was accepted before. Refusing it would cause a bounce. */
bool sched_shard_cancels_admit(struct shard *s, const struct wire_enqueue_item *it)
{
    struct shard_cancels *x = s->cancels;
    if (it->campaign.len == 0 || pr_map_count(&x->all) == 0)
        return true;
    struct cancel *c = pr_map_get_str(&x->all, pr_campaign_name(pr_mail_tenant_of(it->tenant), it->campaign, &s->turn));
    if (c != NULL && it->exempt && c->pause_ms > CANCEL_PAUSE_MIN_MS)
        sched_cancel_look_again(x, c, CANCEL_PAUSE_MIN_MS);
    return c == NULL || it->exempt;
}
