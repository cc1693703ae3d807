/* Lanes: the sockets of ingresses and deliverers that have sent HELLO. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/net/bus/bus_roster.h"
#include "common/net/problems.h"
#include "common/sys/ip_text.h"
#include "common/wire/detour.h"
#include "common/wire/version.h"
#include "scheduler/bus/bus_server_internal.h"

enum { LANE_SILENT_MS = 5000, VERSION_LOG_EVERY_MS = 10000, LANES_MAX = 4096 };

static struct wire_msg hello_ok(struct bus_server *b, const struct peer *to)
{
    const struct lane *known = pr_map_get_str(to->bulk ? &b->by_bulk : &b->by_routing, bus_routing(to));
    const struct lane *l = to->bulk ? NULL : known;
    struct wire_msg m = {.type = WIRE_HELLO_OK,
                         .hello_ok = {.node_id = b->o.node_id,
                                      .boot_id = b->o.boot_id,
                                      .frames = l == NULL ? 0 : l->sent,
                                      .unknown = known == NULL,
                                      .question = l == NULL ? 0 : l->confirm.asked}};
    sched_bus_shards_describe(b, l, &m.hello_ok);
    return m;
}

void sched_bus_hello_ok(struct bus_server *b, const struct peer *to) { sched_bus_answer(b, to, false); }

void sched_bus_answer(struct bus_server *b, const struct peer *to, bool padded)
{
    struct bus_post *post = sched_bus_post_new(BUS_POST_SEND);
    struct wire_msg m = hello_ok(b, to);
    m.hello_ok.ping = m.hello_ok.unknown && !padded; /* a scout then asks again, with padding */
    sched_bus_post_add(post, to, &m);
    if (padded)
        pr_wire_detour_pad(&pr_list_entry(post->out.next, struct bus_out, link)->payload);
    sched_bus_send_all(b, post);
}

bool sched_bus_is_connected(struct bus_server *b, const struct lane *l)
{
    struct bus_post *post = sched_bus_post_new(BUS_POST_SEND);
    struct wire_msg m = hello_ok(b, &l->facts.control);
    sched_bus_post_add(post, &l->facts.control, &m);
    bool sent = sched_bus_send_one(b, pr_list_entry(post->out.next, struct bus_out, link));
    sched_bus_post_free(post);
    return sent;
}

void sched_bus_beat(struct bus_server *b)
{
    struct bus_post *post = sched_bus_post_new(BUS_POST_SEND);
    size_t it = 0;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;) {
        if (l->idle && !b->news_due)
            continue;
        struct wire_msg m = hello_ok(b, &l->facts.control);
        m.hello_ok.ping = sched_bus_slow_pings(b, l);
        sched_bus_post_add(post, &l->facts.control, &m);
    }
    b->news_due = false;
    sched_bus_send_all(b, post);
}

void sched_bus_hello_ok_to_all(struct bus_server *b)
{
    b->news_due = true;
    sched_bus_beat(b);
}

/* A lane that calls itself idle has not got a frame that was sent a moment ago. It will get it, or be found silent. */
void sched_bus_note_frame(struct bus_server *b, struct lane *l, const struct wire_msg *m)
{
    pr_mono now = pr_clock_now().mono;
    bool was_idle = l->idle;
    pthread_mutex_lock(&b->lock);
    l->last_seen = now;
    pthread_mutex_unlock(&b->lock);
    l->idle = m->type == WIRE_HEARTBEAT && m->heartbeat.idle && l->facts.lane != 0 &&
              pr_mono_since(now, l->used) >= WIRE_IDLE_AFTER_MS / 2;
    if (was_idle && !l->idle)
        sched_bus_hello_ok(b, &l->facts.control);
}

static void count_peers(struct bus_server *b)
{
    int64_t n[WIRE_ROLE_NR] = {0};
    size_t it = 0;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        n[l->facts.role]++;
    for (unsigned r = 0; r < WIRE_ROLE_NR; r++)
        pr_metric_set(b->o.metrics, SM_BUS_PEERS, r, 0, 0, n[r]);
}

void sched_bus_lane_free(struct lane *l)
{
    for (size_t i = 0; i < l->n_early; i++)
        sched_shard_post_free(l->early[i]);
    pr_buf_fini(&l->sender_faults);
    pr_buf_fini(&l->problems);
    pr_free(l);
}

static void lane_down(struct bus_server *b, struct lane *l, const char *reason)
{
    if (pr_map_get(&b->firsts, bus_process_of(l)) == l)
        (void)pr_map_del(&b->firsts, bus_process_of(l));
    pthread_mutex_lock(&b->lock);
    pr_map_del_str(&b->by_routing, bus_routing(&l->facts.control));
    pr_map_del_str(&b->by_bulk, pr_slice(l->bulk_routing, l->bulk_len));
    if (l->facts.role == WIRE_ROLE_DELIVERER)
        sched_gate_set_lane_down(b->gates, &l->facts);
    pthread_mutex_unlock(&b->lock);
    sched_bus_tell_shards(b, l, SHARD_POST_LANE_DOWN);
    pr_info(b->o.log, "lane_down", PR_SL("node", pr_slice(l->facts.node, l->facts.node_len)), PR_U("lane", l->facts.lane),
            PR_S("reason", reason));
    sched_bus_lane_free(l);
    count_peers(b);
}

static bool same_lane(const struct lane *l, const struct wire_hello *h)
{
    return l->facts.role == h->role && l->facts.lane == h->lane &&
           pr_slice_eq(pr_slice(l->facts.node, l->facts.node_len), h->node_id);
}

/* Removes older versions of the same lane. An older boot has ended with its sockets and jobs. An older session of the
 * same boot has ended on the other side, which will list the jobs it still has. */
static void drop_older(struct bus_server *b, const struct wire_hello *h)
{
    size_t it = 0;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        if (same_lane(l, h))
            lane_down(b, l, l->facts.boot_id != h->boot_id ? "restarted" : "new session");
}

static void lane_up(struct bus_server *b, const struct peer *from, const struct wire_hello *h, const char *ip)
{
    drop_older(b, h);
    if (pr_map_count(&b->by_routing) >= LANES_MAX) {
        pr_metric_inc1(b->o.metrics, SM_BUS_DROPPED, SM_DROP_UNKNOWN_PEER);
        return;
    }
    struct lane *l = pr_new(struct lane);
    l->facts = (struct lane_facts){.lane_id = ++b->next_lane_id,
                                   .role = h->role,
                                   .boot_id = h->boot_id,
                                   .lane = h->lane,
                                   .max_jobs = h->max_jobs,
                                   .control = *from,
                                   .node_len = (uint8_t)h->node_id.len};
    l->facts.control.lane_id = l->facts.lane_id;
    memcpy(l->facts.node, h->node_id.ptr, h->node_id.len);
    (void)snprintf(l->facts.http, sizeof l->facts.http, "%.*s", PR_SLICE_ARG(h->http));
    if (ip == NULL || !pr_ip_parse(pr_slice_str(ip), &l->facts.ip))
        l->facts.ip = in6addr_any;
    l->last_seen = pr_clock_now().mono;
    if (h->lane == 0)
        (void)pr_map_put(&b->firsts, bus_process_of(l), l);
    pthread_mutex_lock(&b->lock);
    pr_map_put_str(&b->by_routing, bus_routing(from), l);
    pthread_mutex_unlock(&b->lock);
    sched_bus_tell_shards(b, l, SHARD_POST_LANE_UP);
    pr_info(b->o.log, "lane_up", PR_SL("node", h->node_id), PR_U("lane", h->lane),
            PR_S("role", h->role == WIRE_ROLE_INGRESS ? "ingress" : "deliverer"));
    count_peers(b);
}

/* Registers the bulk socket of a known lane. */
static void bulk_up(struct bus_server *b, const struct peer *from, const struct wire_hello *h)
{
    size_t it = 0;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;) {
        if (!same_lane(l, h) || l->facts.boot_id != h->boot_id)
            continue;
        pthread_mutex_lock(&b->lock);
        pr_map_del_str(&b->by_bulk, pr_slice(l->bulk_routing, l->bulk_len));
        memcpy(l->bulk_routing, from->routing, from->routing_len);
        l->bulk_len = from->routing_len;
        pr_map_put_str(&b->by_bulk, bus_routing(from), l);
        pthread_mutex_unlock(&b->lock);
        sched_bus_hello_ok(b, from);
        return;
    }
}

/* Answers HELLO nevertheless, so that the other side can log the problem too. */
static void refuse_version(struct bus_server *b, const struct peer *from, const struct wire_hello *h)
{
    pr_mono now = pr_clock_now().mono;
    pr_metric_inc1(b->o.metrics, SM_BUS_DROPPED, SM_DROP_VERSION);
    if (now.ms >= b->next_version_log.ms) {
        b->next_version_log = pr_mono_add(now, VERSION_LOG_EVERY_MS);
        pr_warn(b->o.log, "lane_version_refused", PR_SL("node", h->node_id), PR_U("lane", h->lane), PR_U("version", h->version),
                PR_U("oldest", WIRE_VERSION_OLDEST), PR_U("newest", WIRE_VERSION));
    }
    sched_bus_hello_ok(b, from);
}

/* It gets no answer, so it does not count this node as one that it can use. */
static void refuse_level(struct bus_server *b, const struct wire_hello *h)
{
    const char *role = h->role == WIRE_ROLE_INGRESS ? "ingress" : "deliverer";
    char subject[PR_PROBLEM_SUBJECT_MAX];
    (void)snprintf(subject, sizeof subject, "old %s %.*s", role, PR_SLICE_ARG(h->node_id));
    pr_metric_inc1(b->o.metrics, SM_BUS_DROPPED, SM_DROP_VERSION);
    pr_problem(b->o.log, PR_PROBLEM_LINK_DOWN, pr_slice_str(subject), WIRE_TOO_OLD_MS, "The %s %.*s " WIRE_TOO_OLD, role,
               PR_SLICE_ARG(h->node_id));
}

void sched_bus_on_hello(struct bus_server *b, const struct peer *from, const struct wire_hello *h, const char *ip)
{
    if (!pr_wire_version_supported(h->version)) {
        refuse_version(b, from, h);
        return;
    }
    if (h->feature_level < WIRE_LEVEL_OLDEST) {
        refuse_level(b, h);
        return;
    }
    if (!h->bulk && sched_bus_keeps_out(b, h))
        return;
    sched_source_book_hear(b->o.sources, h, pr_clock_now().mono);
    if (h->bulk) {
        bulk_up(b, from, h);
        return;
    }
    struct lane *l = pr_map_get_str(&b->by_routing, bus_routing(from));
    if (l != NULL && (!same_lane(l, h) || l->facts.boot_id != h->boot_id)) {
        lane_down(b, l, "identity reused");
        l = NULL;
    }
    if (l == NULL)
        lane_up(b, from, h, ip);
    else {
        l->received = 0;
        l->delay.pinged = (pr_mono){0};
        l->idle = false;
    }
    sched_bus_hello_ok(b, from);
}

/* A connection that is restored by itself may have lost frames. Neither side knows which, so both must start again: the
 * lane is told that it is unknown. */
bool sched_bus_frames_lost(struct bus_server *b, struct lane *l, const struct sched_shard_post *item)
{
    bool beat = item->msg.type == WIRE_HEARTBEAT && item->msg.heartbeat.frames != 0;
    bool lost = beat && item->msg.heartbeat.frames != l->received;
    l->received++;
    if (!lost)
        return false;
    pr_metric_inc1(b->o.metrics, SM_BUS_DROPPED, SM_DROP_LOST);
    lane_down(b, l, "frames lost");
    return true;
}

static void send_roster(struct bus_server *b, const struct lane *l, struct pr_slice known)
{
    struct pr_roster *roster = pr_bus_roster(b->o.ctx);
    if (roster != NULL && pr_roster_is_news(roster, known)) {
        struct bus_post *post = sched_bus_post_new(BUS_POST_SEND);
        struct wire_msg m = hello_ok(b, &l->facts.control);
        m.hello_ok.roster = roster->text;
        sched_bus_post_add(post, &l->facts.control, &m);
        sched_bus_send_all(b, post);
    }
    pr_roster_unref(roster);
}

void sched_bus_note_heartbeat(struct bus_server *b, struct lane *l, const struct wire_heartbeat *beat)
{
    l->delay.unacked_ms = beat->unacked_ms;
    if (beat->pong)
        l->delay.pinged = (pr_mono){0};
    if (beat->roster.len > 0)
        send_roster(b, l, beat->roster);
    pthread_mutex_lock(&b->lock);
    sched_bus_lane_answered(l, beat->answered);
    if (beat->sender_faults.len > 0 && l->facts.role == WIRE_ROLE_INGRESS) {
        pr_buf_clear(&l->sender_faults);
        pr_buf_add(&l->sender_faults, beat->sender_faults);
    }
    pr_buf_clear(&l->problems);
    pr_buf_add(&l->problems, beat->problems);
    pthread_mutex_unlock(&b->lock);
}

void sched_bus_drop_silent_lanes(struct bus_server *b, pr_mono now)
{
    size_t it = 0;
    pthread_mutex_lock(&b->lock);
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;) {
        const struct lane *first = l->idle ? pr_map_get(&b->firsts, bus_process_of(l)) : NULL;
        if (first != NULL)
            l->last_seen.ms = PR_MAX(l->last_seen.ms, first->last_seen.ms);
    }
    pthread_mutex_unlock(&b->lock);
    it = 0;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        if (pr_mono_since(now, l->last_seen) > LANE_SILENT_MS)
            lane_down(b, l, "silent");
}

struct lane *sched_bus_lane_by_id(struct bus_server *b, uint32_t lane_id)
{
    size_t it = 0;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        if (l->facts.lane_id == lane_id)
            return l;
    return NULL;
}
