/* peers.c - connections ("lanes") to the other schedulers.
 *
 * The way of a frame: the sending thread copies it once, after a record of the account that its bytes count against,
 * and passes it to the DEALER of its lane. ZeroMQ's thread frees it, which releases the bytes from the account. A frame
 * that cannot be sent is freed by the same function. */
#include "common/net/bus/peers.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/bus/bus_internal.h"
#include "common/sys/clock.h"
#include "common/net/bus/peers_header.h"

enum {
    UNACKNOWLEDGED_MS = 2000, /* so frames queued for a peer that is gone are freed, without frames that probe it */
    RECONNECT_MS = 50,
    RECONNECT_MAX_MS = 500,
};
static const uint64_t default_queue_bytes[PR_PEER_CHANNEL_NR] = {64u << 20, 8u << 20};

const char *const pr_peer_drop_names[PR_PEER_DROP_NR + 1] = {
    "not_connected", "full", "unknown", "spoofed", "malformed", "version", "cluster", NULL};

/* Bytes queued for one peer. It may outlive the peer, because ZeroMQ frees messages at any later time. */
struct account {
    atomic_uint refs;
    atomic_uint_fast64_t bytes;
};

struct frame {
    struct account *account;
    size_t len;
    struct pr_shared *shared; /* has the octets, if they are not in `bytes` */
    char *start;              /* of the octets: the sending thread need not read `shared`, which another may free later */
    char bytes[];
};

struct peer {
    uint64_t id;
    char *name, *addresses[PR_PEER_CHANNEL_NR], *key;
    struct pr_bus *lanes[PR_PEER_CHANNEL_NR];
    struct account *accounts[PR_PEER_CHANNEL_NR];
    bool listed;    /* it is in the list that pr_peers_set is applying */
    bool refused;   /* under lock */
    uint32_t level; /* under lock: the level that it last sent; 0: never heard */
};

struct pr_peers {
    struct pr_peers_options o;
    uv_loop_t *loop;
    struct pr_bus *router;
    uint64_t instance;
    unsigned lanes_made, open; /* sockets not yet closed */
    bool closing;              /* used by the loop only */
    void (*on_closed)(void *data);
    void *on_closed_data;
    pthread_mutex_t sending; /* for the lanes' sockets and `header`, and to change by_id; taken before `lock` */
    struct pr_buf header;
    pthread_mutex_t lock;
    /* Under lock. Only the loop changes these, so it may read them without the lock. */
    uint64_t cluster_id, self;
    struct pr_map by_id; /* Raft id -> struct peer */
    bool closed;
    struct pr_peers_counts counts;
};

/* --- accounts and frames --- */

static struct account *account_new(void)
{
    struct account *a = pr_new(struct account);
    atomic_init(&a->refs, 1);
    return a;
}

static void account_unref(struct account *a)
{
    if (atomic_fetch_sub_explicit(&a->refs, 1, memory_order_acq_rel) == 1)
        pr_free(a);
}

/* Called on any thread, also on ZeroMQ's. */
static void frame_free(void *bytes, void *hint)
{
    struct frame *f = hint;
    FRAME_ARRIVES(bytes);
    (void)atomic_fetch_sub_explicit(&f->account->bytes, f->len, memory_order_relaxed);
    account_unref(f->account);
    pr_shared_unref(f->shared);
    pr_free(f);
}

static void count_drop(struct pr_peers *p, enum pr_peer_drop why)
{
    pthread_mutex_lock(&p->lock);
    p->counts.dropped[why]++;
    pthread_mutex_unlock(&p->lock);
}

/* --- sending --- */

/* Charges len bytes to the peer's account and returns it with a reference. NULL: the frame must be dropped. The caller holds the lock. */
static struct account *reserve(struct pr_peers *p, uint64_t to, enum pr_peer_channel channel, size_t len)
{
    uint64_t limit = p->o.queue_bytes[channel];
    size_t max = channel == PR_PEER_BULK ? (size_t)PR_BUS_MSG_MAX : (size_t)PR_PEER_FRAME_MAX;
    struct peer *peer = to == 0 || p->self == 0 || p->closed ? NULL : pr_map_get(&p->by_id, to);
    if (len == 0 || len > max) {
        p->counts.dropped[PR_PEER_DROP_MALFORMED]++;
        return NULL;
    }
    if (peer == NULL) {
        p->counts.dropped[PR_PEER_DROP_UNKNOWN]++;
        return NULL;
    }
    if (peer->refused) {
        p->counts.dropped[PR_PEER_DROP_VERSION]++;
        return NULL;
    }
    struct account *a = peer->accounts[channel];
    uint64_t before = atomic_load_explicit(&a->bytes, memory_order_relaxed);
    if (before > 0 && before + len > limit) {
        p->counts.dropped[PR_PEER_DROP_FULL]++;
        return NULL;
    }
    (void)atomic_fetch_add_explicit(&a->bytes, len, memory_order_relaxed);
    (void)atomic_fetch_add_explicit(&a->refs, 1, memory_order_relaxed);
    return a;
}

/* The caller holds `sending`. */
static void give_frame(struct pr_peers *p, struct frame *f, const struct peers_header *h)
{
    const struct peer *peer = pr_map_get(&p->by_id, (uint32_t)h->to);
    struct pr_bus *lane = peer == NULL ? NULL : peer->lanes[h->channel];
    size_t len = f->len;
    if (lane == NULL) {
        frame_free(f->start, f);
        count_drop(p, peer == NULL ? PR_PEER_DROP_UNKNOWN : PR_PEER_DROP_NOT_CONNECTED);
        return;
    }
    pr_buf_clear(&p->header);
    pr_peers_header_encode(h, &p->header);
    if (pr_bus_send_given(lane, pr_buf_slice(&p->header), f->start, len, frame_free, f) != 0) {
        count_drop(p, PR_PEER_DROP_NOT_CONNECTED);
        return;
    }
    pthread_mutex_lock(&p->lock);
    p->counts.sent++;
    p->counts.sent_bytes += len;
    pthread_mutex_unlock(&p->lock);
}

static void send_frame(struct pr_peers *p, uint32_t generation, uint64_t to, enum pr_peer_channel channel, uint32_t shard,
                       struct pr_slice frame, struct pr_shared *shared)
{
    pthread_mutex_lock(&p->lock);
    struct account *a = reserve(p, (uint32_t)to, channel, frame.len);
    const struct peers_header h = {.channel = (uint8_t)channel,
                                   .cluster_id = p->cluster_id,
                                   .shard = shard,
                                   .from = (uint64_t)generation << 32 | p->self,
                                   .to = to,
                                   .level = p->o.feature_level};
    pthread_mutex_unlock(&p->lock);
    if (a == NULL)
        return;
    struct frame *f = pr_malloc(sizeof *f + (shared == NULL ? frame.len : 0));
    *f = (struct frame){.account = a, .len = frame.len};
    if (shared == NULL)
        memcpy(f->bytes, frame.ptr, frame.len);
    else
        f->shared = pr_shared_ref(shared);
    f->start = shared == NULL ? f->bytes : pr_shared_view(shared).ptr;
    pthread_mutex_lock(&p->sending);
    give_frame(p, f, &h);
    pthread_mutex_unlock(&p->sending);
}

void pr_peers_send(struct pr_peers *p, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame)
{
    send_frame(p, 0, to, channel, shard, frame, NULL);
}

void pr_peers_send_as(struct pr_peers *p, uint32_t generation, uint64_t to, enum pr_peer_channel channel, uint32_t shard,
                      struct pr_slice frame)
{
    send_frame(p, generation, to, channel, shard, frame, NULL);
}

void pr_peers_share(struct pr_peers *p, uint32_t generation, uint64_t to, uint32_t shard, struct pr_shared *frame)
{
    send_frame(p, generation, to, PR_PEER_RAFT, shard, frame->bytes, frame);
}

/* --- receiving --- */

/* PR_PEER_DROP_NR: the frame is accepted. The caller holds the lock. */
static enum pr_peer_drop check(struct pr_peers *p, const struct pr_bus_msg *m, enum pr_peer_channel channel,
                               const struct peers_header *h)
{
    enum pr_role role;
    struct pr_slice node;
    if (h->channel != channel || pr_bus_msg_payload(m).len == 0)
        return PR_PEER_DROP_MALFORMED;
    if (p->self == 0 || h->cluster_id != p->cluster_id || (uint32_t)h->to != p->self)
        return PR_PEER_DROP_CLUSTER;
    struct peer *from = (uint32_t)h->from == 0 ? NULL : pr_map_get(&p->by_id, (uint32_t)h->from);
    if (from == NULL)
        return PR_PEER_DROP_UNKNOWN;
    if (pr_ctx_secured(p->o.ctx) &&
        (!pr_bus_msg_sender(m, &role, &node) || role != PR_ROLE_SCHEDULER || !pr_slice_eq_str(node, from->name)))
        return PR_PEER_DROP_SPOOFED;
    from->level = h->level;
    return from->refused ? PR_PEER_DROP_VERSION : PR_PEER_DROP_NR;
}

static void report_spoofed(struct pr_peers *p, const struct pr_bus_msg *m)
{
    struct pr_allowed who = {0};
    struct pr_slice node;
    if (!pr_bus_msg_sender(m, &who.role, &node))
        return;
    memcpy(who.node, node.ptr, PR_MIN(node.len, (size_t)PR_KEY_NODE_MAX));
    pr_ctx_refuse(p->o.ctx, PR_BUS_REFUSED_SPOOFED, p->o.address, &who);
}

/* Takes over the message. */
static void receive(struct pr_peers *p, enum pr_peer_channel channel, struct pr_bus_msg *m)
{
    struct peers_header h = {0};
    int rc = pr_peers_header_decode(pr_bus_msg_header(m), &h);
    enum pr_peer_drop drop = rc == PR_EVERSION ? PR_PEER_DROP_VERSION : PR_PEER_DROP_MALFORMED;
    size_t len = pr_bus_msg_payload(m).len;
    pthread_mutex_lock(&p->lock);
    if (rc == 0)
        drop = p->closed ? PR_PEER_DROP_CLUSTER : check(p, m, channel, &h);
    if (drop == PR_PEER_DROP_NR) {
        p->counts.received++;
        p->counts.received_bytes += len;
    } else {
        p->counts.dropped[drop]++;
    }
    pthread_mutex_unlock(&p->lock);
    if (drop != PR_PEER_DROP_NR) {
        if (drop == PR_PEER_DROP_SPOOFED)
            report_spoofed(p, m);
        pr_bus_msg_free(m);
        return;
    }
    struct pr_peer_frame *f = pr_new(struct pr_peer_frame);
    *f = (struct pr_peer_frame){.msg = m,
                                .channel = channel,
                                .shard = h.shard,
                                .from = (uint32_t)h.from,
                                .from_generation = (uint32_t)(h.from >> 32),
                                .to_generation = (uint32_t)(h.to >> 32),
                                .bytes = pr_bus_msg_payload(m)};
    p->o.on_frame(p->o.data, f);
}

static void on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *m)
{
    (void)bus;
    receive(data, PR_PEER_RAFT, m);
}

bool pr_peers_take(struct pr_peers *p, struct pr_bus_msg *msg)
{
    if (!pr_peers_header_is(pr_bus_msg_header(msg)))
        return false;
    receive(p, PR_PEER_BULK, msg);
    return true;
}

void pr_peer_frame_free(struct pr_peer_frame *f)
{
    if (f == NULL)
        return;
    pr_bus_msg_free(f->msg);
    pr_free(f);
}

/* --- the list --- */

static void maybe_closed(struct pr_peers *p)
{
    if (p->open > 0)
        return;
    pr_map_fini(&p->by_id);
    pr_buf_fini(&p->header);
    (void)pthread_mutex_destroy(&p->sending);
    (void)pthread_mutex_destroy(&p->lock);
    if (p->on_closed != NULL)
        p->on_closed(p->on_closed_data);
    pr_free(p);
}

static void on_one_closed(void *data)
{
    struct pr_peers *p = data;
    p->open--;
    if (p->closing)
        maybe_closed(p);
}

/* A lane's DEALER only sends, so a message received there is an error. */
static void on_unasked(void *data, struct pr_bus *bus, struct pr_bus_msg *m)
{
    (void)bus;
    pr_bus_msg_free(m);
    count_drop(data, PR_PEER_DROP_MALFORMED);
}

static void notice(const struct pr_peers *p, const char *text)
{
    if (p->o.on_notice != NULL)
        p->o.on_notice(p->o.data, text);
}

static void open_lane(struct pr_peers *p, struct peer *peer, enum pr_peer_channel channel)
{
    struct pr_buf identity = {0};
    char *text = NULL;
    if (peer->key != NULL && !pr_key_valid(pr_slice_str(peer->key))) {
        notice(p, "the key of a peer is not valid");
        return;
    }
    pr_buf_printf(&identity, "p:%016" PRIx64 ":%u", p->instance, ++p->lanes_made);
    const struct bus_options o = {.address = peer->addresses[channel],
                                  .identity = pr_buf_slice(&identity),
                                  .server_key = peer->key,
                                  .unacknowledged_ms = UNACKNOWLEDGED_MS,
                                  .reconnect_ms = RECONNECT_MS,
                                  .reconnect_max_ms = RECONNECT_MAX_MS,
                                  .shared = &p->sending,
                                  .on_msg = on_unasked,
                                  .data = p};
    if (pr_bus_open(p->o.ctx, p->loop, &o, &peer->lanes[channel], &text) == 0)
        p->open++;
    else
        notice(p, text);
    pr_free(text);
    pr_buf_fini(&identity);
}

/* NULL and "" are equal. */
static bool same_text(const char *a, const char *b)
{
    return strcmp(a == NULL ? "" : a, b == NULL ? "" : b) == 0;
}

static bool same_peer(const struct peer *a, const struct pr_peer *b)
{
    return same_text(a->name, b->name) && same_text(a->addresses[PR_PEER_RAFT], b->address) &&
           same_text(a->addresses[PR_PEER_BULK], b->bulk_address) && same_text(a->key, b->key);
}

/* Closes its lanes; ZeroMQ frees what they have queued. */
static void peer_remove(struct pr_peers *p, struct peer *peer)
{
    pthread_mutex_lock(&p->sending);
    pthread_mutex_lock(&p->lock);
    (void)pr_map_del(&p->by_id, peer->id);
    pthread_mutex_unlock(&p->lock);
    pthread_mutex_unlock(&p->sending);
    for (unsigned i = 0; i < PR_PEER_CHANNEL_NR; i++) {
        if (peer->lanes[i] != NULL)
            pr_bus_close(peer->lanes[i], on_one_closed, p);
        account_unref(peer->accounts[i]);
        pr_free(peer->addresses[i]);
    }
    pr_free(peer->name);
    pr_free(peer->key);
    pr_free(peer);
}

static char *copy_or_null(const char *s)
{
    return s == NULL || s[0] == '\0' ? NULL : pr_strdup(s);
}

static struct peer *peer_new(struct pr_peers *p, const struct pr_peer *from)
{
    struct peer *peer = pr_new(struct peer);
    peer->id = from->id;
    peer->name = pr_strdup(from->name);
    peer->addresses[PR_PEER_RAFT] = pr_strdup(from->address);
    peer->addresses[PR_PEER_BULK] = copy_or_null(from->bulk_address);
    peer->key = copy_or_null(from->key);
    for (unsigned i = 0; i < PR_PEER_CHANNEL_NR; i++) {
        peer->accounts[i] = account_new();
        if (peer->addresses[i] != NULL)
            open_lane(p, peer, (enum pr_peer_channel)i);
    }
    return peer;
}

/* Accepts the peers' keys before our lanes connect, because that makes them connect to us. */
static void admit(struct pr_peers *p, const struct pr_peer *list, size_t n)
{
    struct pr_allowed *allowed = pr_calloc(n + 1, sizeof *allowed);
    size_t count = 0;
    for (size_t i = 0; i < n; i++) {
        if (list[i].key == NULL || !pr_key_valid(pr_slice_str(list[i].key)) || !pr_key_node_valid(pr_slice_str(list[i].name)))
            continue;
        struct pr_allowed *a = &allowed[count++];
        a->role = PR_ROLE_SCHEDULER;
        memcpy(a->key, list[i].key, PR_KEY_TEXT);
        memcpy(a->node, list[i].name, strlen(list[i].name));
    }
    pr_bus_ctx_peers(p->o.ctx, allowed, count);
    pr_free(allowed);
}

/* Removes the peers that left the list or have changed. */
static void drop_others(struct pr_peers *p)
{
    size_t it = 0;
    for (struct peer *peer; (peer = pr_map_next(&p->by_id, &it, NULL)) != NULL;)
        if (!peer->listed)
            peer_remove(p, peer);
}

void pr_peers_set(struct pr_peers *p, uint64_t cluster_id, uint64_t self, const struct pr_peer *list, size_t n)
{
    pr_assert(n <= PR_PEERS_MAX && !p->closing);
    pthread_mutex_lock(&p->lock);
    p->cluster_id = cluster_id;
    p->self = self;
    pthread_mutex_unlock(&p->lock);
    admit(p, list, n);
    size_t it = 0;
    for (struct peer *peer; (peer = pr_map_next(&p->by_id, &it, NULL)) != NULL;)
        peer->listed = false;
    for (size_t i = 0; i < n; i++) {
        struct peer *old = pr_map_get(&p->by_id, list[i].id);
        if (old != NULL)
            old->listed = same_peer(old, &list[i]);
    }
    drop_others(p);
    for (size_t i = 0; i < n; i++) {
        if (list[i].id == self || list[i].id == 0)
            continue;
        struct peer *peer = pr_map_get(&p->by_id, list[i].id);
        if (peer == NULL)
            peer = peer_new(p, &list[i]);
        pthread_mutex_lock(&p->sending);
        pthread_mutex_lock(&p->lock);
        peer->refused = list[i].refused;
        (void)pr_map_put(&p->by_id, peer->id, peer);
        pthread_mutex_unlock(&p->lock);
        pthread_mutex_unlock(&p->sending);
    }
}

/* --- life --- */

int pr_peers_new(uv_loop_t *loop, const struct pr_peers_options *o, struct pr_peers **ret, char **reterr_text)
{
    struct pr_peers *p = pr_new(struct pr_peers);
    p->o = *o;
    p->loop = loop;
    p->instance = pr_random_seed();
    for (unsigned i = 0; i < PR_PEER_CHANNEL_NR; i++)
        if (p->o.queue_bytes[i] == 0)
            p->o.queue_bytes[i] = default_queue_bytes[i];
    const struct bus_options b = {.address = o->address,
                                  .frame_max = PR_PEER_FRAME_MAX,
                                  .on_msg = on_message,
                                  .data = p};
    int rc = pr_bus_open(o->ctx, loop, &b, &p->router, reterr_text);
    if (rc != 0) {
        pr_free(p);
        return rc;
    }
    rc = pthread_mutex_init(&p->lock, NULL);
    pr_assert(rc == 0);
    pr_map_init(&p->by_id, 0);
    rc = pthread_mutex_init(&p->sending, NULL);
    pr_assert(rc == 0);
    p->open = 1;
    *ret = p;
    return 0;
}

uint32_t pr_peers_level(struct pr_peers *p, uint64_t id)
{
    pthread_mutex_lock(&p->lock);
    const struct peer *peer = id == 0 ? NULL : pr_map_get(&p->by_id, id);
    uint32_t level = peer == NULL ? 0 : peer->level;
    pthread_mutex_unlock(&p->lock);
    return level;
}

void pr_peers_count(struct pr_peers *p, struct pr_peers_counts *ret)
{
    size_t it = 0;
    pthread_mutex_lock(&p->lock);
    *ret = p->counts;
    ret->queued_bytes = 0;
    for (struct peer *peer; (peer = pr_map_next(&p->by_id, &it, NULL)) != NULL;)
        for (unsigned i = 0; i < PR_PEER_CHANNEL_NR; i++)
            ret->queued_bytes += atomic_load_explicit(&peer->accounts[i]->bytes, memory_order_relaxed);
    pthread_mutex_unlock(&p->lock);
}

void pr_peers_close(struct pr_peers *p, void (*on_closed)(void *data), void *data)
{
    size_t it = 0;
    if (p->closing)
        return;
    pthread_mutex_lock(&p->lock);
    p->closed = true;
    pthread_mutex_unlock(&p->lock);
    p->on_closed = on_closed;
    p->on_closed_data = data;
    for (struct peer *peer; (peer = pr_map_next(&p->by_id, &it, NULL)) != NULL;)
        peer_remove(p, peer);
    p->closing = true;
    pr_bus_close(p->router, on_one_closed, p);
}
