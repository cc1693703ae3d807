/* How a frame is handled: it is received, decoded into the item's own arena, and checked against the registry (sender
 * and role). Then it is posted to its shard, or answered here (HELLO, HEARTBEAT, GATE_REQ). A frame from an unknown
 * lane is answered with HELLO_OK: the lane sees the new boot id and sends HELLO again. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/wire/stand_in.h"
#include "scheduler/bus/bus_server_internal.h"

/* The shard that a message is for; PR_EDENIED if the role may not send it. */
static int shard_of(const struct wire_msg *m, enum wire_role role, uint32_t *ret_shard)
{
    enum { INGRESS = 1 << WIRE_ROLE_INGRESS, DELIVERER = 1 << WIRE_ROLE_DELIVERER };
    static const struct {
        unsigned roles;
        size_t shard_at;
    } types[WIRE_TYPE_NR] = {
        [WIRE_ENQUEUE] = {INGRESS, offsetof(struct wire_msg, enqueue.shard)},
        [WIRE_PART] = {INGRESS, offsetof(struct wire_msg, part.shard)},
        [WIRE_RATE_REQ] = {INGRESS, offsetof(struct wire_msg, rate_req.shard)},
        /* Both keep notes; the shard knows whose are which. */
        [WIRE_NOTES_REQ] = {INGRESS | DELIVERER, offsetof(struct wire_msg, notes_req.shard)},
        [WIRE_CUSTOMERS_REQ] = {INGRESS | DELIVERER, offsetof(struct wire_msg, customers.shard)},
        [WIRE_CREDIT] = {DELIVERER, offsetof(struct wire_msg, credit.shard)},
        [WIRE_RETURN] = {DELIVERER, offsetof(struct wire_msg, return_.shard)},
        [WIRE_RESULT] = {DELIVERER, offsetof(struct wire_msg, results.shard)},
        [WIRE_INVENTORY] = {DELIVERER, offsetof(struct wire_msg, inventory.shard)},
        [WIRE_BODY_GET] = {DELIVERER, offsetof(struct wire_msg, body_get.shard)},
    };
    if ((types[m->type].roles & 1U << role) == 0)
        return PR_EDENIED;
    memcpy(ret_shard, (const char *)m + types[m->type].shard_at, sizeof *ret_shard);
    return 0;
}

/* Takes the item. If the lane's record is not committed yet, the request is kept until it is. */
void sched_bus_on_gate_request(struct bus_server *b, struct lane *l, struct sched_shard_post *item)
{
    struct bus_post *post = sched_bus_post_new(BUS_POST_SEND);
    pthread_mutex_lock(&b->lock);
    struct pr_now now = pr_clock_now();
    int rc = PR_EUNAVAIL;
    if (!pr_wire_is_stand_in(item->msg.gate_req.gate_epoch) || sched_bus_stand_in_hears(b, l, &item->msg.gate_req, now, post))
        rc = sched_gate_set_request(b->gates, &l->facts, &item->msg.gate_req, now, post);
    pthread_mutex_unlock(&b->lock);
    sched_bus_send_all(b, post);
    if (rc == PR_EAGAIN && l->n_early < EARLY_MAX)
        l->early[l->n_early++] = item;
    else
        sched_shard_post_free(item);
}

static void on_rate_request(struct bus_server *b, const struct sched_shard_post *item)
{
    struct bus_post *post = sched_bus_post_new(BUS_POST_SEND);
    pthread_mutex_lock(&b->lock);
    sched_rate_set_request(b->rates, &item->from, &item->msg.rate_req, pr_clock_now(), post);
    pthread_mutex_unlock(&b->lock);
    sched_bus_send_all(b, post);
}

static bool is_from(const struct sched_shard_post *item, enum wire_role role, struct pr_slice node)
{
    return pr_bus_msg_is_from(item->bus_msg, role == WIRE_ROLE_INGRESS ? PR_ROLE_INGRESS : PR_ROLE_DELIVERER, node);
}

/* Checks the owner of the key, because anybody can choose a routing id. */
static bool is_spoofed(struct bus_server *b, const struct sched_shard_post *item, const struct lane *l)
{
    const struct wire_hello *h = &item->msg.hello;
    bool honest = item->msg.type == WIRE_HELLO
                      ? is_from(item, h->role, h->node_id)
                      : l == NULL || is_from(item, l->facts.role, pr_slice(l->facts.node, l->facts.node_len));
    if (!honest)
        pr_bus_spoofed(item->from.bulk ? b->bulk : b->control, item->bus_msg);
    return !honest;
}

/* Handles a request from a scheduler, which is not a lane. */
static void on_join(struct bus_server *b, struct sched_shard_post *item)
{
    struct wire_msg m = {.type = WIRE_JOIN_OK};
    struct bus_post *post = sched_bus_post_new(BUS_POST_SEND);
    if (b->o.answer_join != NULL && pr_bus_msg_is_from(item->bus_msg, PR_ROLE_SCHEDULER, item->msg.join.name)) {
        b->o.answer_join(b->o.data, &item->msg.join, &item->arena, &m.join_ok);
        sched_bus_post_add(post, &item->from, &m);
    }
    sched_bus_send_all(b, post);
}

/* True: it has taken the item. */
static bool on_frame(struct bus_server *b, struct sched_shard_post *item)
{
    struct lane *l = pr_map_get_str(item->from.bulk ? &b->by_bulk : &b->by_routing, bus_routing(&item->from));
    uint32_t shard = 0;
    if (item->msg.type == WIRE_JOIN && item->from.bulk) {
        on_join(b, item);
        return false;
    }
    if (is_spoofed(b, item, l))
        return false;
    if (item->msg.type == WIRE_HELLO) {
        sched_bus_on_hello(b, &item->from, &item->msg.hello, pr_bus_msg_address(item->bus_msg));
        return false;
    }
    bool padded = item->msg.type == WIRE_HEARTBEAT && pr_bus_msg_payload(item->bus_msg).len > 0;
    if (l == NULL) {
        if (item->msg.type != WIRE_HEARTBEAT || item->msg.heartbeat.frames != 0) /* not a scout (common/wire/detour.h) */
            pr_metric_inc1(b->o.metrics, SM_BUS_DROPPED, SM_DROP_UNKNOWN_PEER);
        sched_bus_answer(b, &item->from, padded);
        return false;
    }
    if (!item->from.bulk && sched_bus_frames_lost(b, l, item)) {
        sched_bus_hello_ok(b, &item->from);
        return false;
    }
    sched_bus_note_frame(b, l, &item->msg);
    item->from.lane_id = l->facts.lane_id;
    item->lane.role = l->facts.role;
    if (item->msg.type == WIRE_HEARTBEAT) {
        sched_bus_note_heartbeat(b, l, &item->msg.heartbeat);
        if (padded)
            sched_bus_answer(b, &item->from, true);
    } else if (item->msg.type == WIRE_GATE_REQ && l->facts.role == WIRE_ROLE_DELIVERER) {
        if (item->msg.gate_req.n > 0)
            sched_bus_note_work(b);
        sched_bus_on_gate_request(b, l, item);
        return true;
    } else if (item->msg.type == WIRE_RATE_REQ && !item->msg.rate_req.monthly && l->facts.role == WIRE_ROLE_INGRESS) {
        on_rate_request(b, item);
    } else if (shard_of(&item->msg, l->facts.role, &shard) == 0) {
        sched_bus_to_shard(b, shard, item);
        return true;
    } else {
        pr_metric_inc1(b->o.metrics, SM_BUS_DROPPED, SM_DROP_ROLE);
    }
    return false;
}

void sched_bus_on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *msg)
{
    struct bus_server *b = data;
    struct pr_slice routing = pr_bus_msg_peer(msg);
    if (bus == b->bulk && b->o.take_peer != NULL && b->o.take_peer(b->o.data, msg))
        return;
    if (sched_relay_take(b->relay, bus, bus == b->bulk, msg))
        return;
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = SHARD_POST_MSG;
    item->bus_msg = msg;
    item->from.bulk = bus == b->bulk;
    item->from.routing_len = (uint8_t)PR_MIN(routing.len, sizeof item->from.routing);
    memcpy(item->from.routing, routing.ptr, item->from.routing_len);
    if (pr_wire_decode(pr_bus_msg_header(msg), pr_bus_msg_payload(msg), &item->arena, &item->msg) != 0) {
        struct lane *l = item->from.bulk ? NULL : pr_map_get_str(&b->by_routing, bus_routing(&item->from));
        if (l != NULL)
            l->received++;
        pr_metric_inc1(b->o.metrics, SM_BUS_DROPPED, SM_DROP_DECODE);
        sched_shard_post_free(item);
        return;
    }
    pr_metric_inc2(b->o.metrics, SM_BUS_MESSAGES, 0, item->msg.type);
    if (!on_frame(b, item))
        sched_shard_post_free(item);
}
