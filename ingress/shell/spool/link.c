/* What news from the scheduler nodes (common/link/link.h) means for the spool. A node whose link is down leads nothing. If it was
 * restarted, messages under way may be stored or not, so they are sent again with the same tokens. */
#include "common/sys/clock.h"
#include "common/wire/version.h"
#include "ingress/shell/spool/spool_internal.h"

enum { FAULTS_EVERY_MS = 5000 };

static void on_up(void *data, struct pr_link *l, const struct wire_hello_ok *h, bool restarted)
{
    struct spool *sp = data;
    if (restarted)
        ing_book_down(&sp->book, l->node, true);
    if (restarted) /* the cluster may have been restored; otherwise the next report brings it back */
        sp->layout = (struct wire_layout){0};
    sp->faults_told[l->node] = (pr_mono){0};
    pr_info(sp->o.log, "link_up", PR_U("lane", sp->o.lane), PR_S("node", l->name), PR_SL("node_id", h->node_id),
            PR_U("shards", h->n_shards));
    ing_book_up(&sp->book, l->node);
}

static void on_down(void *data, struct pr_link *l, enum pr_link_loss why, bool was_up)
{
    struct spool *sp = data;
    if (!was_up)
        return;
    pr_warn(sp->o.log, "link_down", PR_U("lane", sp->o.lane), PR_S("node", l->name), PR_S("reason", pr_link_loss_names[why]));
    ing_book_down(&sp->book, l->node, why == PR_LINK_RESTARTED || why == PR_LINK_VERSION);
    ing_spool_news(sp);
}

static void hear(struct spool *sp, const struct pr_link *l, const struct wire_shard_state *s, bool far)
{
    const struct ing_word word = {.shard = s->shard,
                                  .term = s->term,
                                  .leads = s->leader,
                                  .admission = s->admission,
                                  .queued = s->queued,
                                  .window = s->window_bytes,
                                  .closed = s->closed,
                                  .far = far};
    ing_book_say(&sp->book, l->node, &word, 1);
    if (s->shard < ING_SHARDS_MAX && sp->book.shards.leader[s->shard] == l->node)
        ing_packing_hear(&sp->packing, s->shard, s->packs);
}

static void on_shards(void *data, struct pr_link *l, const struct wire_hello_ok *h)
{
    struct spool *sp = data;
    struct pr_bits listed = {0};
    bool far = sp->config != NULL && sp->config->cluster.zone != NULL && !pr_slice_eq_str(h->zone, sp->config->cluster.zone);
    if (h->n_shards > 0) /* a node that is starting knows none */
        sp->n_homes = (uint32_t)h->n_shards;
    if (h->layout.revision > sp->layout.revision)
        sp->layout = h->layout;
    sp->book.shards.n = PR_MAX(sp->book.shards.n, (size_t)h->layout.end);
    for (size_t i = 0; i < h->n_shards; i++)
        hear(sp, l, &h->shards[i], far);
    for (size_t i = 0; i < h->n_further; i++) {
        hear(sp, l, &h->further[i], far);
        pr_bits_add(&listed, h->further[i].shard);
    }
    for (uint32_t s = sp->n_homes; s < sp->book.shards.n; s++)
        if (sp->book.shards.leader[s] == l->node && !pr_bits_has(&listed, s))
            hear(sp, l, &(struct wire_shard_state){.shard = s}, far);
    ing_spool_news(sp);
}

static void on_bulk(void *data, struct pr_link *l) { ing_parts_on_bulk(data, l); }

static void on_message(void *data, struct pr_link *l, bool bulk, const struct wire_msg *m, struct pr_bus_msg *frame)
{
    struct spool *sp = data;
    if (m->type == WIRE_ENQUEUE_ACK)
        ing_batch_on_ack(sp, l, &m->enqueue_ack);
    else if (m->type == WIRE_PART_ACK)
        ing_parts_on_ack(sp, l, &m->part_ack);
    else if (m->type == WIRE_RATE_GRANT && !bulk)
        sp->o.on_rate_grant(sp->o.data, &m->rate_grant);
    else if (m->type == WIRE_NOTES && !bulk)
        sp->o.on_notes(sp->o.data, &m->notes);
    else
        pr_metric_inc1(sp->o.metrics, IM_BUS_DROPPED, IM_DROP_TYPE);
    pr_bus_msg_free(frame);
}

static void on_heartbeat(void *data, const struct pr_link *l, struct pr_buf *sender_faults)
{
    struct spool *sp = data;
    pr_mono now = pr_clock_now().mono;
    if (sp->o.sender_faults == NULL || pr_mono_since(now, sp->faults_told[l->node]) < FAULTS_EVERY_MS)
        return;
    sp->o.sender_faults(sp->o.data, sender_faults);
    sp->faults_told[l->node] = now;
}

static void on_version_refused(void *data, const struct pr_link *l, uint32_t version)
{
    pr_warn(((struct spool *)data)->o.log, "node_version_refused", PR_S("node", l->name), PR_U("version", version),
            PR_U("oldest", WIRE_VERSION_OLDEST), PR_U("newest", WIRE_VERSION));
}

static void on_connect_failed(void *data, const char *address, const char *error)
{
    pr_error(((struct spool *)data)->o.log, "bus_connect_failed", PR_S("address", address), PR_S("error", error));
}

static void on_too_many(void *data, const char *node)
{
    pr_error(((struct spool *)data)->o.log, "too_many_nodes", PR_S("node", node), PR_S("hint", "restart the ingress: it has seen 32 of them"));
}

const struct pr_link_role ing_spool_role = {
    .role = WIRE_ROLE_INGRESS,
    .name = "ingress",
    .traffic = "Its mail goes there",
    .silence_ms = 3000,
    .hello_ms = 0, /* with each tick */
    .bulk_hello_ms = 3000,
    .metrics = {IM_BUS_MESSAGES, IM_BUS_PEERS, IM_BUS_DROPPED, IM_DROP_DECODE, IM_DROP_LOST},
    .heartbeat = on_heartbeat,
    .up = on_up,
    .down = on_down,
    .shards = on_shards,
    .bulk = on_bulk,
    .message = on_message,
    .version_refused = on_version_refused,
    .connect_failed = on_connect_failed,
    .too_many = on_too_many,
};
