/* Life of the spool, and its reactions to news from the links: whether new messages are accepted, and where waiting
 * ones go. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/shares.h"
#include "common/link/customers_lane.h"
#include "common/sys/choices.h"
#include "common/sys/clock.h"
#include "common/wire/key_owners.h"
#include "ingress/shell/spool/backlogs.h"
#include "ingress/shell/spool/spool_internal.h"
#include "ingress/shell/spool/token_lookup.h"

_Static_assert((int)PR_LINKS_MAX <= (int)ING_NODES_MAX, "the book knows a node by the index of its link");
_Static_assert((int)WIRE_SHARDS_MAX == (int)ING_SHARDS_MAX && (int)WIRE_HOMES_MAX == (int)ING_HOMES_MAX, "and all shards");

/* ---- intake ---- */

enum ing_intake ing_spool_intake(const struct spool *sp)
{
    return sp->intake;
}

size_t ing_spool_writable(const struct spool *sp, size_t *ret_shards)
{
    *ret_shards = 0;
    for (uint32_t s = 0; s < sp->book.shards.n; s++)
        *ret_shards += !sp->book.shards.views[s].closed && !pr_bits_has(&sp->layout.sealed, s);
    return ing_shards_writable(&sp->book.shards);
}

static void update_intake(struct spool *sp)
{
    enum ing_intake now = ing_book_intake(&sp->book);
    if (now == sp->intake)
        return;
    sp->intake = now;
    sp->o.on_intake(sp->o.data, now);
}

struct pr_link *ing_spool_leader(struct spool *sp, uint32_t shard)
{
    uint32_t node = sp->book.shards.leader[shard];
    return node == ING_NO_NODE ? NULL : &sp->links.links[node];
}

struct ing_key_route ing_spool_key_route(const struct ing_item *it)
{
    const struct upload *u = pr_container_of(it, const struct upload, item);
    struct wire_key_route r = pr_wire_key_route(&u->spool->layout.key_owners, u->spool->n_homes, &u->token);
    return (struct ing_key_route){r.owner, r.former};
}

void ing_spool_news(struct spool *sp)
{
    pr_mono now = pr_clock_now().mono;
    update_intake(sp);
    ing_book_tick(&sp->book, now);
    ing_parts_follow(sp, now);
    sp->dirty = true;
}

/* ---- rate limits ---- */

uint32_t ing_spool_rate_shard(const struct spool *sp, struct pr_slice name)
{
    return sp->n_homes == 0 ? UINT32_MAX : pr_wire_gate_shard(name, sp->n_homes);
}

bool ing_spool_rate_tally(struct spool *sp, uint32_t shard, uint64_t *ret_term)
{
    if (ing_spool_leader(sp, shard) == NULL)
        return false;
    *ret_term = sp->book.shards.term[shard];
    return true;
}

void ing_spool_rate_send(struct spool *sp, const struct wire_rate_req *req)
{
    const struct wire_msg m = {.type = WIRE_RATE_REQ, .rate_req = *req};
    struct pr_link *l = ing_spool_leader(sp, req->shard);
    if (l != NULL)
        (void)pr_link_send(l, false, &m, NULL); /* the book asks again */
}

/* ---- notes ---- */

static uint32_t count_shards(void *data) { return ((struct spool *)data)->n_homes; }

static struct pr_link *notes_leader(void *data, uint32_t shard, uint64_t *ret_term)
{
    struct spool *sp = data;
    struct pr_link *l = ing_spool_leader(sp, shard);
    if (l != NULL)
        *ret_term = sp->book.shards.term[shard];
    return l;
}

struct pr_notes *ing_spool_notes_new(struct spool *sp)
{
    return pr_notes_new(&(struct pr_notes_options){.rules = {.entries_max = 16384, .wait_ms = 1000}, .n_shards = count_shards,
                                                   .leader = notes_leader, .data = sp});
}

static void count_asks(const struct spool *sp, enum im_note_ask what, uint64_t now, uint64_t told)
{
    if (now > told)
        pr_metric_add(sp->o.metrics, IM_NOTE_ASKS, what, 0, 0, (int64_t)(now - told));
}

void ing_spool_notes_tick(struct spool *sp, struct pr_notes *n)
{
    pr_notes_tick(n, pr_clock_now().mono);
    struct pr_note_counts c = pr_notes_counts(n);
    count_asks(sp, IM_NOTE_AT_ONCE, c.at_once, sp->notes_told.at_once);
    count_asks(sp, IM_NOTE_WAITED, c.waited, sp->notes_told.waited);
    count_asks(sp, IM_NOTE_UNANSWERED, c.unanswered, sp->notes_told.unanswered);
    sp->notes_told = c;
}

struct pr_customers *ing_spool_customers(const struct spool *sp) { return sp->links.customers; }

/* ---- messages ---- */

size_t ing_spool_pending(const struct spool *sp)
{
    return sp->book.n;
}

static uint64_t oldest_of(const struct pr_list *list, uint64_t oldest)
{
    if (pr_list_empty(list))
        return oldest;
    const struct ing_item *it = pr_list_entry(list->next, const struct ing_item, link);
    return PR_MIN(oldest, pr_container_of(it, const struct upload, item)->committed_us);
}

uint64_t ing_spool_oldest_us(const struct spool *sp)
{
    uint64_t now = pr_clock_us(), oldest = oldest_of(&sp->book.homeless, now);
    for (size_t i = 0; i < sp->book.shards.n; i++)
        oldest = oldest_of(&sp->book.lanes[i].queue, oldest_of(&sp->book.lanes[i].sent, oldest));
    return now - oldest;
}

uint64_t ing_spool_quickest_us(const struct spool *sp)
{
    uint64_t now = pr_clock_us(), least = ing_spool_oldest_us(sp);
    for (size_t i = 0; i < sp->book.shards.n; i++) {
        uint64_t age = now - oldest_of(&sp->book.lanes[i].queue, oldest_of(&sp->book.lanes[i].sent, now));
        if (ing_shard_admits(&sp->book.shards.views[i]))
            least = PR_MIN(least, age);
    }
    return least;
}

static void count_resent(struct spool *sp)
{
    for (; sp->resent < sp->book.resent; sp->resent++)
        pr_metric_inc(sp->o.metrics, IM_RESENT);
}

void ing_spool_tick(struct spool *sp)
{
    pr_mono now = pr_clock_now().mono;
    pr_links_tick(&sp->links, now);
    ing_parts_tick(sp, now);
    ing_book_tick(&sp->book, now);
    ing_batch_give_up(sp, now);
    ing_refused_tick(&sp->refused, now);
    ing_token_lookups_tick(sp, now);
    ing_packing_tick(&sp->packing, now);
    update_intake(sp);
    count_resent(sp);
    sp->dirty = true;
    ing_spool_flush(sp);
}

bool ing_spool_may_rest(const struct spool *sp)
{
    return sp->book.n == 0 && pr_links_are_calm(&sp->links, pr_clock_now().mono);
}

void ing_spool_flush(struct spool *sp)
{
    ing_uploads_flush(sp);
    if (sp->dirty)
        ing_batch_flush(sp);
    pr_customers_flush(sp->links.customers, pr_clock_now().mono);
}

struct upload *ing_spool_find(struct spool *sp, const struct wire_token *token)
{
    uint64_t key;
    memcpy(&key, token->bytes, sizeof key);
    struct upload *u = pr_map_get(&sp->uploads, key);
    if (u == NULL || memcmp(&u->token, token, sizeof *token) != 0) {
        pr_metric_inc1(sp->o.metrics, IM_BUS_DROPPED, IM_DROP_UNKNOWN_TOKEN);
        return NULL;
    }
    return u;
}

/* ---- life ---- */

static void on_links_closed(void *data)
{
    struct spool *sp = data;
    void (*on_closed)(void *) = sp->on_closed;
    void *on_closed_data = sp->on_closed_data;
    pr_links_fini(&sp->links);
    ing_packing_fini(&sp->packing);
    ing_shares_fini(&sp->shares);
    pr_map_fini(&sp->uploads);
    ing_backlogs_free(sp->backlogs);
    pr_free(sp->node_id);
    pr_free(sp);
    if (on_closed != NULL)
        on_closed(on_closed_data);
}

void ing_spool_set_nodes(struct spool *sp, const struct pr_conf_node *nodes, size_t n)
{
    if (!sp->closing)
        (void)pr_links_set_nodes(&sp->links, nodes, n, pr_clock_now().mono); /* logged, and tried again */
}

int ing_spool_new(uv_loop_t *loop, const struct spool_options *o, struct spool **ret)
{
    struct spool *sp = pr_new(struct spool);
    sp->o = *o;
    sp->node_id = pr_strndup(o->node_id.ptr, o->node_id.len);
    sp->intake = ING_INTAKE_NO_LEADER;
    pr_map_init(&sp->uploads, pr_random_seed());
    sp->backlogs = ing_backlogs_new();
    ing_book_init(&sp->book, pr_choices_seed("ingress", o->lane));
    sp->book.key_route = ing_spool_key_route;
    sp->packing.metrics = o->metrics;
    ing_shares_init(&sp->shares);
    ing_refused_init(&sp->refused);
    pr_list_init(&sp->with_parts);
    pr_list_init(&sp->token_questions);
    pr_list_init(&sp->later);
    sp->links = (struct pr_links){.role = &ing_spool_role, .ctx = o->ctx, .loop = loop, .log = o->log, .metrics = o->metrics,
                                  .node_id = pr_slice_str(sp->node_id), .http = o->http, .boot_id = o->boot_id, .lane = o->lane, .data = sp};
    int rc = pr_links_set_nodes(&sp->links, o->nodes, o->n_nodes, pr_clock_now().mono);
    if (rc != 0) {
        ing_spool_close(sp, NULL, NULL);
        return rc;
    }
    (void)pr_customers_new(&sp->links, (struct pr_customers_metrics){IM_CUSTOMER_ASKS, IM_CUSTOMER_BYTES});
    *ret = sp;
    return 0;
}

void ing_spool_set_config(struct spool *sp, const struct pr_config *config)
{
    sp->config = config;
    pr_customers_configure(sp->links.customers, config, sp->o.lanes);
    sp->packing.limit_bytes = config->queue.compression ? pr_share_of_catalogue(config, PR_MAX(sp->o.lanes, 1u)) : 0;
}

void ing_spool_close(struct spool *sp, void (*on_closed)(void *data), void *data)
{
    ing_refused_fini(&sp->refused);
    pr_assert(pr_map_count(&sp->uploads) == 0 && !sp->closing);
    sp->closing = true;
    sp->on_closed = on_closed;
    sp->on_closed_data = data;
    pr_links_close(&sp->links, on_links_closed);
}
