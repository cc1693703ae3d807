/* Life of the spool, and its reactions to news from the links: whether new messages are accepted, and where waiting
 * ones go. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "ingress/shell/spool/spool_internal.h"

/* ---- intake ---- */

enum ing_intake ing_spool_intake(const struct spool *sp)
{
    return sp->intake;
}

size_t ing_spool_writable(const struct spool *sp, size_t *ret_shards)
{
    *ret_shards = sp->book.shards.n;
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

struct spool_link *ing_spool_leader(const struct spool *sp, uint32_t shard)
{
    uint32_t node = sp->book.shards.leader[shard];
    return node == ING_NO_NODE ? NULL : &sp->links[node];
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
    size_t n = sp->book.shards.n;
    return n == 0 ? UINT32_MAX : pr_wire_gate_shard(name, (uint32_t)n);
}

enum ing_rate_tally ing_spool_rate_tally(const struct spool *sp, uint32_t shard, uint64_t *ret_term)
{
    const struct spool_link *l = ing_spool_leader(sp, shard);
    if (l == NULL)
        return ING_RATE_TALLY_NONE;
    *ret_term = sp->book.shards.claims[shard][l->node].term;
    return l->counts_rates ? ING_RATE_TALLY_OK : ING_RATE_TALLY_OLD;
}

void ing_spool_rate_send(struct spool *sp, const struct wire_rate_req *req)
{
    const struct wire_msg m = {.type = WIRE_RATE_REQ, .rate_req = *req};
    struct spool_link *l = ing_spool_leader(sp, req->shard);
    if (l != NULL)
        (void)ing_link_send(l, false, &m, NULL); /* the book asks again */
}

enum ing_note_leader ing_spool_note_leader(const struct spool *sp, uint32_t shard, uint64_t *ret_term)
{
    const struct spool_link *l = ing_spool_leader(sp, shard);
    if (l == NULL)
        return ING_NOTE_LEADER_NONE;
    *ret_term = sp->book.shards.claims[shard][l->node].term;
    return l->keeps_notes ? ING_NOTE_LEADER_OK : ING_NOTE_LEADER_OLD;
}

void ing_spool_notes_send(struct spool *sp, const struct wire_notes_req *req)
{
    const struct wire_msg m = {.type = WIRE_NOTES_REQ, .notes_req = *req};
    struct spool_link *l = ing_spool_leader(sp, req->shard);
    if (l != NULL)
        (void)ing_link_send(l, false, &m, NULL);
}

bool ing_spool_can_hold(const struct spool *sp)
{
    for (uint32_t i = 0; i < sp->n_links; i++)
        if (sp->links[i].up && !sp->links[i].holds)
            return false;
    return true;
}

bool ing_spool_keeps_times(const struct spool *sp)
{
    for (uint32_t i = 0; i < sp->n_links; i++)
        if (sp->links[i].up && !sp->links[i].keeps_times)
            return false;
    return true;
}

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

static void count_resent(struct spool *sp)
{
    for (; sp->resent < sp->book.resent; sp->resent++)
        pr_metric_inc(sp->o.metrics, IM_RESENT);
}

void ing_spool_tick(struct spool *sp)
{
    pr_mono now = pr_clock_now().mono;
    for (uint32_t i = 0; i < sp->n_links; i++)
        ing_link_tick(&sp->links[i], now);
    ing_parts_tick(sp, now);
    ing_book_tick(&sp->book, now);
    update_intake(sp);
    count_resent(sp);
    sp->dirty = true;
    ing_spool_flush(sp);
}

void ing_spool_flush(struct spool *sp)
{
    ing_uploads_flush(sp);
    if (sp->dirty)
        ing_batch_flush(sp);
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

static void destroy(struct spool *sp)
{
    for (uint32_t i = 0; i < sp->n_links; i++) {
        pr_free(sp->links[i].name);
        pr_free(sp->links[i].address);
        pr_free(sp->links[i].bulk_address);
    }
    pr_free(sp->links);
    pr_map_fini(&sp->uploads);
    pr_buf_fini(&sp->header);
    pr_free(sp->node_id);
    pr_free(sp);
}

void ing_spool_on_socket_closed(void *data)
{
    struct spool *sp = data;
    if (--sp->open_sockets > 0 || !sp->closing)
        return;
    void (*on_closed)(void *) = sp->on_closed;
    void *on_closed_data = sp->on_closed_data;
    destroy(sp);
    if (on_closed != NULL)
        on_closed(on_closed_data);
}

static void close_links(struct spool *sp)
{
    /* Closing the last socket frees the spool, from the loop. */
    for (uint32_t i = 0; i < sp->n_links; i++)
        ing_link_close(&sp->links[i]);
}

static struct spool_link *link_named(struct spool *sp, const char *name)
{
    for (uint32_t i = 0; i < sp->n_links; i++)
        if (strcmp(sp->links[i].name, name) == 0)
            return &sp->links[i];
    return NULL;
}

static void set_addresses(struct spool_link *l, const struct spool_node *n)
{
    pr_free(l->address);
    pr_free(l->bulk_address);
    l->address = pr_strdup(n->address);
    l->bulk_address = pr_strdup(n->bulk_address);
}

/* A node keeps its index for ever, because the book identifies it by that. */
static int add_link(struct spool *sp, const struct spool_node *n)
{
    if (sp->n_links == ING_NODES_MAX) {
        pr_error(sp->o.log, "too_many_nodes", PR_S("node", n->name), PR_S("hint", "restart the ingress: it has seen 32 of them"));
        return 0;
    }
    struct spool_link *l = &sp->links[sp->n_links];
    l->spool = sp;
    l->node = sp->n_links++;
    l->name = pr_strdup(n->name);
    set_addresses(l, n);
    return ing_link_open(l);
}

static const struct spool_node *node_named(const struct spool_node *nodes, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(nodes[i].name, name) == 0)
            return &nodes[i];
    return NULL;
}

void ing_spool_set_nodes(struct spool *sp, const struct spool_node *nodes, size_t n)
{
    if (sp->closing)
        return;
    for (uint32_t i = 0; i < sp->n_links; i++) {
        struct spool_link *l = &sp->links[i];
        const struct spool_node *now = node_named(nodes, n, l->name);
        bool same = now != NULL && strcmp(now->address, l->address) == 0 && strcmp(now->bulk_address, l->bulk_address) == 0;
        if (l->control != NULL && !same) {
            ing_link_down(l, now == NULL ? "not listed any more" : "another address", false);
            ing_link_close(l);
        }
        if (l->control == NULL && now != NULL) {
            set_addresses(l, now);
            (void)!ing_link_open(l); /* link_open has logged the error */
        }
    }
    for (size_t i = 0; i < n; i++)
        if (link_named(sp, nodes[i].name) == NULL)
            (void)!add_link(sp, &nodes[i]);
}

int ing_spool_new(uv_loop_t *loop, const struct spool_options *o, struct spool **ret)
{
    struct spool *sp = pr_new(struct spool);
    int rc = 0;
    sp->o = *o;
    sp->node_id = pr_strndup(o->node_id.ptr, o->node_id.len);
    sp->intake = ING_INTAKE_NO_LEADER;
    pr_map_init(&sp->uploads, pr_random_seed());
    ing_book_init(&sp->book, pr_random_seed());
    pr_list_init(&sp->with_parts);
    pr_list_init(&sp->later);
    sp->loop = loop;
    sp->links = pr_calloc(ING_NODES_MAX, sizeof *sp->links); /* fixed size, because sockets point to the links */
    for (size_t i = 0; i < o->n_nodes && rc == 0; i++)
        rc = add_link(sp, &o->nodes[i]);
    if (rc == 0) {
        *ret = sp;
        return 0;
    }
    sp->closing = true;
    if (sp->open_sockets > 0)
        close_links(sp);
    else
        destroy(sp);
    return rc;
}

void ing_spool_set_config(struct spool *sp, const struct pr_config *config) { sp->config = config; }

void ing_spool_close(struct spool *sp, void (*on_closed)(void *data), void *data)
{
    pr_assert(pr_map_count(&sp->uploads) == 0 && !sp->closing);
    sp->closing = true;
    sp->on_closed = on_closed;
    sp->on_closed_data = data;
    sp->open_sockets++; /* counts this function itself: all nodes may have been closed before */
    close_links(sp);
    ing_spool_on_socket_closed(sp);
}
