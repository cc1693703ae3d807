#include "scheduler/events/batch.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/delivery/formats/formats.h"
#include "common/sys/clock.h"
#include "scheduler/events/event_csv.h"
#include "scheduler/events/follower.h"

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
                              .kinds = conf->n_kinds != 0 ? 0
                                       : webhook          ? pr_format_usual_kinds(conf->webhook.format)
                                                          : MAIL_EVENTS_USUAL,
                              .events_max = conf->batch_events != 0 ? conf->batch_events : webhook ? 1000 : 10000,
                              .bytes_max = (size_t)(bytes - PR_MIN(bytes, (uint64_t)AROUND_BYTES))};
    if (webhook && pr_format_is_single(conf->webhook.format))
        b->events_max = 1;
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
    size_t most;
};

static unsigned kinds_in(void *data, uint32_t shard)
{
    const struct filling *f = data;
    return f->b->end.next[shard] == 0 ? 0 : f->b->kinds;
}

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

/* False: the format has no such event. */
static bool add_converted(const struct filling *f, uint32_t shard, const struct event *e)
{
    struct pr_buf ours = {0};
    sched_event_json(f->rules, shard, e, &ours);
    bool has = pr_format_line(f->b->conf->webhook.format, pr_buf_slice(&ours), &f->b->out.lines);
    pr_buf_str(&f->b->out.lines, has ? "\n" : "");
    pr_buf_fini(&ours);
    return has;
}

static enum log_verdict on_event(void *data, const struct shard_log *log, const struct event *e)
{
    struct filling *f = data;
    const struct pr_conf_consumer *conf = f->b->conf;
    struct outlet_batch *out = &f->b->out;
    size_t before = out->lines.len;
    if (!wants_tenant(conf, e->envelope->tenant))
        return LOG_NEXT;
    if (conf->type == PR_CONSUMER_FILE && conf->file.format == PR_CONSUMER_CSV) {
        sched_event_csv(f->rules, log->shard, e, &out->lines);
    } else if (conf->type == PR_CONSUMER_WEBHOOK && conf->webhook.format != CUST_FORMAT_POSTRIDER) {
        if (!add_converted(f, log->shard, e))
            return LOG_NEXT;
    } else {
        sched_event_json(f->rules, log->shard, e, &out->lines);
        pr_buf_char(&out->lines, '\n');
    }
    if (out->lines.len > f->b->bytes_max && out->n > 0) {
        out->lines.len = before;
        return LOG_NO_ROOM;
    }
    if (f->b->keyed)
        add_key(log->shard, e, &out->keys);
    return ++out->n < f->most ? LOG_NEXT : LOG_FULL;
}

int sched_batch_fill(struct event_batch *b, struct replicas *shards, const struct pr_replies *rules, const struct event_position *from, size_t most)
{
    struct filling f = {.b = b, .rules = rules, .most = most};
    struct log_step step = {.take = on_event, .data = &f, .kinds = kinds_in, .max_bytes = READ_BYTES};
    pr_buf_clear(&b->out.lines);
    pr_buf_clear(&b->out.keys);
    b->out.n = 0;
    b->end = *from;
    int rc = sched_follow_logs(&step, shards, &b->end, &b->first_shard);
    b->missed = step.missed;
    b->more = step.more || step.full;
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
