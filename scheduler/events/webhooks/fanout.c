/* fanout.c - the webhooks that the core knows, and what it can tell about them. */
#include <stdio.h>

#include "common/base/bits.h"
#include "common/delivery/formats/formats.h"
#include "scheduler/events/webhooks/fanout_internal.h"

struct fanout *sched_fanout_new(const struct fanout_ops *ops, void *data, uint64_t seed, struct pr_now now)
{
    struct fanout *f = pr_new(struct fanout);
    f->ops = ops;
    f->data = data;
    f->now = now;
    pr_rng_init(&f->rng, seed);
    pr_map_init(&f->hooks, seed);
    pr_map_init(&f->tenants, seed);
    pr_fair_init(&f->bytes, 0);
    pr_timerq_init(&f->pauses, now.mono.ms);
    for (size_t i = 0; i < PACE_NR; i++) {
        pr_list_init(&f->waiting[i]);
        pr_list_init(&f->running[i]);
        pr_fair_init(&f->connections[i], 0);
    }
    return f;
}

void sched_fanout_free(struct fanout *f)
{
    if (f == NULL)
        return;
    sched_fanout_list_begin(f);
    sched_fanout_list_end(f);
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        sched_fanout_resign(f, i);
    pr_map_fini(&f->hooks);
    pr_map_fini(&f->tenants);
    pr_fair_fini(&f->bytes);
    for (size_t i = 0; i < PACE_NR; i++)
        pr_fair_fini(&f->connections[i]);
    pr_buf_fini(&f->dropping);
    pr_free(f);
}

void sched_fanout_limit(struct fanout *f, struct fanout_limits limits) { f->limits = limits; }

void sched_fanout_time(struct fanout *f, struct pr_now now) { f->now = now; }

/* ---- webhooks ---- */

static struct hook *hook_new(struct fanout *f, const struct cust_object *o)
{
    struct hook *h = pr_new(struct hook);
    h->name = pr_strndup(o->name.ptr, o->name.len);
    h->tenant = pr_strndup(o->tenant.ptr, o->tenant.len);
    h->created = o->created;
    h->most = FIRST_BATCH_EVENTS;
    pr_list_init(&h->streams);
    pr_list_init(&h->turn);
    pr_timer_init(&h->pause);
    (void)pr_map_put_str(&f->hooks, o->name, h);
    h->sibling = pr_map_put_str(&f->tenants, o->tenant, h);
    f->newest.ms = PR_MAX(f->newest.ms, PR_MIN(o->created.ms, f->now.wall.ms));
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (f->feeds[i] != NULL)
            sched_stream_from_creation(f, h, f->feeds[i]);
    return h;
}

static void leave_tenant(struct fanout *f, const struct hook *h)
{
    struct pr_slice tenant = pr_slice_str(h->tenant);
    struct hook *first = pr_map_del_str(&f->tenants, tenant), **at = &first;
    while (*at != h)
        at = &(*at)->sibling;
    *at = h->sibling;
    if (first != NULL)
        (void)pr_map_put_str(&f->tenants, tenant, first);
}

void sched_fanout_delete(struct fanout *f, struct pr_slice name)
{
    struct hook *h = pr_map_del_str(&f->hooks, name);
    if (h == NULL)
        return;
    sched_fanout_cancel(f, h);
    STREAMS_EACH (s, &h->streams, of_hook) {
        sched_fanout_orphan(s);
        sched_stream_free(f, s);
    }
    leave_tenant(f, h);
    pr_list_remove(&h->turn);
    pr_timerq_cancel(&f->pauses, &h->pause);
    pr_free(h->name);
    pr_free(h->tenant);
    pr_free(h->error);
    pr_free(h);
}

static unsigned kinds_of(const struct cust_webhook *w)
{
    unsigned kinds = w->n_kinds == 0 ? pr_format_usual_kinds(w->format) : 0;
    for (size_t i = 0; i < w->n_kinds; i++)
        kinds |= (unsigned)(UINT64_C(1) << pr_mail_event_named(w->kinds[i])); /* an unknown one has no bit */
    return kinds;
}

/* Its owner may have mended it, so it is tried at once. */
static void change(struct fanout *f, struct hook *h, const struct cust_object *o)
{
    uint64_t url_hash = pr_hash(o->as_webhook.url, 0);
    bool moved = h->revision == 0 || url_hash != h->url_hash;
    h->revision = o->revision;
    h->url_hash = url_hash;
    h->kinds = kinds_of(&o->as_webhook);
    h->paused = o->as_webhook.paused;
    h->format = o->as_webhook.format;
    h->resend = o->as_webhook.resend;
    h->ceiling = pr_format_is_single(h->format)    ? 1
                 : o->as_webhook.batch_events != 0 ? o->as_webhook.batch_events
                                                   : BATCH_EVENTS;
    h->most = PR_MIN(h->most, h->ceiling);
    if (moved || h->paused)
        sched_fanout_cancel(f, h);
    if (moved) {
        h->pace = PACE_UNKNOWN;
        h->failures = 0;
    }
    STREAMS_EACH (s, &h->streams, of_hook)
        sched_stream_rewind(f, s, 0);
    pr_timerq_cancel(&f->pauses, &h->pause);
    sched_fanout_review(f, h);
}

void sched_fanout_put(struct fanout *f, const struct cust_object *webhook)
{
    struct hook *h = pr_map_get_str(&f->hooks, webhook->name);
    if (h == NULL || h->created.ms != webhook->created.ms) {
        sched_fanout_delete(f, webhook->name);
        h = hook_new(f, webhook);
    }
    h->listing = f->listing;
    if (h->revision != webhook->revision)
        change(f, h, webhook);
}

void sched_fanout_list_begin(struct fanout *f) { f->listing++; }

void sched_fanout_list_end(struct fanout *f)
{
    size_t it = 0;
    for (const struct hook *h; (h = pr_map_next(&f->hooks, &it, NULL)) != NULL;)
        if (h->listing != f->listing)
            sched_fanout_delete(f, pr_slice_str(h->name));
}

void sched_fanout_knows(struct fanout *f, uint64_t revision)
{
    f->revision = revision;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (f->feeds[i] != NULL)
            f->feeds[i]->changed = true;
}

size_t sched_fanout_webhooks(const struct fanout *f) { return pr_map_count(&f->hooks); }

/* ---- what it knows ---- */

static bool is_behind(const struct fanout *f, const struct stream *s)
{
    return sched_stream_is_late(f, s) || (sched_stream_next(s) != 0 && s->hook->failures > 0);
}

void sched_fanout_status(const struct fanout *f, const struct cust_object *webhook, const struct pr_bits *shards,
                         struct fanout_status *ret)
{
    const struct hook *h = pr_map_get_str(&f->hooks, webhook->name);
    *ret = (struct fanout_status){0};
    if (h == NULL || h->created.ms != webhook->created.ms)
        return;
    ret->success = h->success;
    ret->failure = h->failure;
    (void)snprintf(ret->error, sizeof ret->error, "%s", h->error == NULL ? "" : h->error);
    STREAMS_EACH (s, &h->streams, of_hook) {
        if (!pr_bits_has(shards, s->feed->shard))
            continue;
        if (is_behind(f, s) && (ret->behind_since.ms == 0 || s->oldest.ms < ret->behind_since.ms))
            ret->behind_since = s->oldest;
        ret->dropped += s->dropped;
        ret->set_aside += s->aside.n;
        for (size_t i = 0; i < s->aside.n && ret->n_listed < FANOUT_LISTED_MAX; i++)
            ret->listed[ret->n_listed++] =
                (struct fanout_listed){s->feed->shard, s->aside.list[i].number, {s->aside.list[i].at_ms}};
        ret->dropped_at.ms = PR_MAX(ret->dropped_at.ms, s->dropped_at.ms);
    }
}

const struct fanout_counts *sched_fanout_counts(const struct fanout *f) { return &f->counts; }

void sched_fanout_name_dropping(struct fanout *f, struct pr_buf *out)
{
    pr_buf_add(out, pr_buf_slice(&f->dropping));
    pr_buf_clear(&f->dropping);
    f->namings++;
}

static const struct stream *first_behind(const struct fanout *f, const struct hook *h)
{
    STREAMS_EACH (s, &h->streams, of_hook)
        if (is_behind(f, s))
            return s;
    return NULL;
}

struct fanout_gauges sched_fanout_gauges(const struct fanout *f)
{
    struct fanout_gauges g = {.requests = f->n_requests, .bytes = pr_fair_total(&f->bytes)};
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        if (f->feeds[i] == NULL)
            continue;
        STREAMS_EACH (s, &f->feeds[i]->streams, of_feed) {
            bool counts = first_behind(f, s->hook) == s;
            g.behind += counts;
            g.failing += counts && s->hook->failures > 0;
        }
    }
    return g;
}
