#include "scheduler/events/batch.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/sys/clock.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/events/event_csv.h"

enum {
    READ_BYTES = 1 << 20, /* of one shard for one batch */
    AROUND_BYTES = 512,   /* more than what a request or a file has besides the events */
};

void sched_batch_init(struct event_batch *b, const struct pr_conf_consumer *conf, bool keyed)
{
    bool webhook = conf->type == PR_CONSUMER_WEBHOOK;
    uint64_t bytes = conf->batch_bytes != 0 ? conf->batch_bytes : webhook ? 512 << 10 : 4 << 20;
    if (conf->type == PR_CONSUMER_FILE)
        bytes = PR_MIN(bytes, conf->file.rotate_bytes);
    *b = (struct event_batch){.conf = conf,
                              .keyed = keyed,
                              .events_max = conf->batch_events != 0 ? conf->batch_events : webhook ? 1000 : 10000,
                              .bytes_max = (size_t)(bytes - PR_MIN(bytes, (uint64_t)AROUND_BYTES))};
    for (size_t i = 0; i < conf->n_kinds; i++)
        b->kinds |= 1U << pr_mail_event_named(pr_slice_str(conf->kinds[i]));
}

void sched_batch_fini(struct event_batch *b)
{
    pr_buf_fini(&b->out.lines);
    pr_buf_fini(&b->out.keys);
    b->out.n = 0;
}

struct filling {
    struct event_batch *b;
    const struct pr_replies *rules;
    uint32_t shard;
    size_t most;
    bool full;
    uint64_t left_out; /* the number of the event that did not fit; 0: none */
};

static bool wants_tenant(const struct pr_conf_consumer *conf, struct pr_slice tenant)
{
    return pr_name_listed(tenant, conf->tenants, conf->n_tenants) || conf->n_tenants == 0;
}

/* The events of a message have one key, so they stay in order. */
static void add_key(uint32_t shard, const struct event *e, struct pr_buf *out)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(pr_event_message_shard(e, shard), e->msg_id, id);
    pr_buf_len16(out, e->msg_id != 0 ? pr_slice_str(id) : e->recipient);
}

static bool on_event(void *data, const struct event *e)
{
    struct filling *f = data;
    const struct pr_conf_consumer *conf = f->b->conf;
    struct outlet_batch *out = &f->b->out;
    size_t before = out->lines.len;
    if (!wants_tenant(conf, e->envelope->tenant))
        return true;
    if (conf->type == PR_CONSUMER_FILE && conf->file.format == PR_CONSUMER_CSV) {
        sched_event_csv(f->rules, f->shard, e, &out->lines);
    } else {
        sched_event_json(f->rules, f->shard, e, &out->lines);
        pr_buf_char(&out->lines, '\n');
    }
    if (out->lines.len > f->b->bytes_max && out->n > 0) {
        out->lines.len = before;
        f->left_out = e->number;
        f->full = true;
        return false;
    }
    if (f->b->keyed)
        add_key(f->shard, e, &out->keys);
    f->full = ++out->n >= f->most;
    return !f->full;
}

int sched_batch_fill(struct event_batch *b, struct replicas *shards, const struct pr_replies *rules, const struct event_position *from, size_t most)
{
    struct filling f = {.b = b, .rules = rules, .most = most};
    int rc = 0;
    pr_buf_clear(&b->out.lines);
    pr_buf_clear(&b->out.keys);
    b->out.n = 0;
    b->end = *from;
    b->missed = 0;
    b->more = false;
    for (uint32_t i = 0; i < from->n && (i == 0 || from->next[b->first_shard] == 0); i++)
        b->first_shard = (b->first_shard + 1) % from->n;
    for (uint32_t i = 0; rc == 0 && !f.full && i < from->n; i++) {
        f.shard = (b->first_shard + i) % from->n;
        if (from->next[f.shard] == 0 || !sched_replicas_has(shards, f.shard))
            continue;
        struct event_query q = {.from = from->next[f.shard], .max_bytes = READ_BYTES, .kinds = b->kinds};
        rc = pr_events_read(sched_shard_stage(shards->of[f.shard]), &q, on_event, &f);
        b->end.next[f.shard] = f.left_out != 0 ? f.left_out : q.from;
        b->missed += q.missed;
        b->more = b->more || f.full || (q.more && q.from > from->next[f.shard]);
    }
    if (rc != 0)
        b->out.n = 0;
    if (b->out.n > 0)
        pr_random_bytes(b->out.id, sizeof b->out.id);
    return rc;
}

void sched_batch_follow(struct event_batch *b, const struct event_position *was, const struct event_position *is)
{
    b->end.n = is->n;
    for (uint32_t i = 0; i < is->n; i++) {
        if (is->next[i] == was->next[i])
            continue;
        if (b->end.next[i] != was->next[i])
            b->out.n = 0;
        b->end.next[i] = is->next[i];
    }
}
