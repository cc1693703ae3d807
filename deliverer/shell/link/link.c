/* The lane's two sockets to each scheduler node: control and bulk.
 *
 * 1. The lane sends HELLO until HELLO_OK arrives. 2. HELLO_OK then comes every second and says which shards the node
 *    leads, in which terms. 3. The lane sends a heartbeat every second. The lane knows the leader of each shard, and
 *    messages about a shard go there.
 * After an unsent message, or a long silence of the node or of this process, both sides may have a different state.
 * Then a new session begins, on new sockets with a new identity, and all counters start at zero. A node that was
 * restarted needs only a new HELLO. The shards of other nodes are not affected. */
#include <inttypes.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/link/own_faults.h"

enum { HELLO_MS = 100, HEARTBEAT_MS = 1000, SILENCE_MS = 4000, NODE_IN_IDENTITY = 20, NODES_MAX = 32 };

static bool try_send(struct link *l, bool bulk, const struct wire_msg *m)
{
    struct dlv_worker *w = l->w;
    struct pr_bus *bus = bulk ? l->bulk : l->control;
    pr_buf_clear(&w->header);
    pr_wire_encode(m, &w->header, NULL);
    if (bus == NULL || pr_bus_send(bus, (struct pr_slice){NULL, 0}, pr_buf_slice(&w->header), NULL) != 0) {
        pr_metric_inc1(w->node->metrics, DM_BUS_DROPPED, DM_DROP_NOT_CONNECTED);
        /* Losing a message matters only on control, and not for results, which are repeated. Bulk may connect later
         * than control, and carries only what is repeated. */
        if (l->registered && !bulk && m->type != WIRE_RESULT)
            l->broken = true;
        return false;
    }
    pr_metric_inc2(w->node->metrics, DM_BUS_MESSAGES, 1, m->type);
    if (!bulk && m->type != WIRE_HELLO)
        l->sent++;
    return true;
}

void dlv_link_send(struct link *l, bool bulk, const struct wire_msg *m)
{
    if (l != NULL)
        (void)try_send(l, bulk, m);
}

struct link *dlv_link_leader(const struct dlv_worker *w, uint32_t shard)
{
    uint32_t node = dlv_lane_leader(w->lane, shard);
    return node < w->n_links && w->links[node].registered ? &w->links[node] : NULL;
}

/* --- sessions --- */

static void on_bus_closed(void *data)
{
    struct dlv_worker *w = data;
    w->buses--;
}

static void close_buses(struct link *l)
{
    if (l->control != NULL)
        pr_bus_close(l->control, on_bus_closed, l->w);
    if (l->bulk != NULL)
        pr_bus_close(l->bulk, on_bus_closed, l->w);
    l->control = l->bulk = NULL;
}

static int connect_one(struct link *l, bool detour, bool bulk, struct pr_bus **ret)
{
    struct dlv_worker *w = l->w;
    const struct link *to = detour ? &w->links[l->detour.via] : l;
    const char *address = bulk ? to->bulk_address : to->address;
    struct pr_buf id = {0};
    char *text = NULL;
    if (detour || ret == &l->scout)
        pr_wire_detour_identity(detour ? l->name : NULL, pr_random_seed(), &id);
    else /* Routing ids must be short: a long node name is cut off; the boot id makes the id unique. */
        pr_buf_printf(&id, "d:%.*s:%016" PRIx64 ":%u:%u%s", NODE_IN_IDENTITY, w->node->node_id, w->node->boot_id, w->index,
                      l->session, bulk ? ":bulk" : "");
    int rc = pr_bus_connect(w->node->bus, w->loop, address, pr_buf_slice(&id), dlv_link_on_message, l, ret, &text);
    if (rc != 0)
        pr_error(w->node->log, EV_FAILED, PR_S("address", address), PR_S("error", text == NULL ? pr_strerror(rc) : text));
    else
        w->buses++;
    pr_free(text);
    pr_buf_fini(&id);
    return rc;
}

static int open_buses(struct link *l)
{
    l->session++;
    int rc = l->control != NULL ? 0 : connect_one(l, l->detour.taken, false, &l->control);
    if (rc == 0)
        rc = connect_one(l, l->detour.taken, true, &l->bulk);
    return rc;
}

void dlv_link_open_scout(struct link *l)
{
    (void)connect_one(l, !l->detour.taken, false, &l->scout);
}

void dlv_link_close_scout(struct link *l)
{
    if (l->scout != NULL)
        pr_bus_close(l->scout, on_bus_closed, l->w);
    l->scout = NULL;
}

static void forget_detour(struct link *l)
{
    dlv_link_close_scout(l);
    l->detour = (struct wire_detour){.taken = false};
}

static void set_addresses(struct link *l, const struct pr_conf_node *n)
{
    pr_free(l->address);
    pr_free(l->bulk_address);
    l->address = pr_strdup(n->address);
    l->bulk_address = pr_strdup(n->bulk_address);
}

/* A node keeps its index for ever, because the lane identifies it by that. */
static int add_link(struct dlv_worker *w, const struct pr_conf_node *n)
{
    if (w->n_links == NODES_MAX) {
        pr_error(w->node->log, EV_FAILED, PR_S("node", n->name), PR_S("error", "32 nodes have been seen: restart the deliverer"));
        return 0;
    }
    struct link *l = &w->links[w->n_links];
    l->w = w;
    l->node = w->n_links++;
    l->name = pr_strdup(n->name);
    set_addresses(l, n);
    return open_buses(l);
}

int dlv_links_open(struct dlv_worker *w)
{
    const struct pr_config *c = w->node->config;
    int rc = 0;
    w->links = pr_calloc(NODES_MAX, sizeof *w->links); /* fixed size, because sockets point to the links */
    __atomic_store_n(&w->n_listed, (unsigned)c->cluster.n_nodes, __ATOMIC_RELEASE);
    for (size_t i = 0; i < c->cluster.n_nodes && rc == 0; i++)
        rc = add_link(w, &c->cluster.nodes[i]);
    return rc;
}

void dlv_links_close(struct dlv_worker *w)
{
    for (uint32_t i = 0; i < w->n_links; i++) {
        close_buses(&w->links[i]);
        forget_detour(&w->links[i]);
    }
}

void dlv_links_free(struct dlv_worker *w)
{
    for (uint32_t i = 0; i < w->n_links; i++) {
        pr_free(w->links[i].name);
        pr_free(w->links[i].address);
        pr_free(w->links[i].bulk_address);
    }
    pr_free(w->links);
}

static void set_registered(struct link *l, bool on)
{
    if (l->registered == on)
        return;
    l->registered = on;
    pr_metric_add(l->w->node->metrics, DM_BUS_PEERS, 0, 0, 0, on ? 1 : -1);
    if (on)
        (void)__atomic_add_fetch(&l->w->n_registered, 1, __ATOMIC_RELEASE);
    else
        (void)__atomic_sub_fetch(&l->w->n_registered, 1, __ATOMIC_RELEASE);
}

void dlv_link_registered(struct link *l, uint64_t node_boot, pr_mono now)
{
    struct dlv_worker *w = l->w;
    l->node_boot = node_boot;
    l->last_beat = l->next_heartbeat = l->next_bulk_hello = now;
    set_registered(l, true);
    pr_info(w->node->log, EV_LANE_UP, PR_U("lane", w->index), PR_S("node", l->name), PR_U("session", l->session));
}

void dlv_link_begin_anew(struct link *l, pr_mono now)
{
    set_registered(l, false);
    l->broken = l->bulk_up = false;
    l->owed = l->sent = l->received = 0;
    l->next_hello = now;
    dlv_lane_lost(l->w->lane, l->node, now);
}

void dlv_link_lost(struct link *l)
{
    l->broken = true;
}

void dlv_link_new_session(struct link *l, struct pr_bus *control, pr_mono now)
{
    pr_warn(l->w->node->log, EV_LANE_LOST, PR_U("lane", l->w->index), PR_S("node", l->name));
    close_buses(l);
    l->control = control;
    dlv_link_begin_anew(l, now);
    l->heard = l->last_beat = now;
    if (open_buses(l) != 0)
        l->broken = true; /* the next tick tries again */
}

static const struct pr_conf_node *node_named(const struct pr_config *c, const char *name)
{
    for (size_t i = 0; i < c->cluster.n_nodes; i++)
        if (strcmp(c->cluster.nodes[i].name, name) == 0)
            return &c->cluster.nodes[i];
    return NULL;
}

static bool known(const struct dlv_worker *w, const char *name)
{
    for (uint32_t i = 0; i < w->n_links; i++)
        if (strcmp(w->links[i].name, name) == 0)
            return true;
    return false;
}

void dlv_links_configure(struct dlv_worker *w, const struct pr_config *c, pr_mono now)
{
    __atomic_store_n(&w->n_listed, (unsigned)c->cluster.n_nodes, __ATOMIC_RELEASE);
    for (uint32_t i = 0; i < w->n_links; i++) {
        struct link *l = &w->links[i];
        const struct pr_conf_node *n = node_named(c, l->name);
        if (n != NULL && !l->gone && strcmp(n->address, l->address) == 0 && strcmp(n->bulk_address, l->bulk_address) == 0)
            continue;
        forget_detour(l);
        if (n != NULL)
            set_addresses(l, n);
        if (n != NULL) {
            l->gone = false;
            dlv_link_new_session(l, NULL, now);
        } else if (!l->gone) {
            pr_info(w->node->log, EV_LANE_LOST, PR_U("lane", w->index), PR_S("node", l->name), PR_S("reason", "not listed any more"));
            l->gone = true;
            close_buses(l);
            dlv_link_begin_anew(l, now);
        }
    }
    for (size_t i = 0; i < c->cluster.n_nodes; i++)
        if (!known(w, c->cluster.nodes[i].name) && add_link(w, &c->cluster.nodes[i]) != 0)
            w->links[w->n_links - 1].broken = true; /* the next tick tries again */
}

static bool say_hello(struct link *l, bool bulk)
{
    struct dlv_worker *w = l->w;
    struct pr_arena arena = {0};
    size_t n_sources;
    struct pr_slice *sources = dlv_sources_to_offer(w, &arena, &n_sources);
    const struct wire_msg m = {.type = WIRE_HELLO,
                               .hello = {.role = WIRE_ROLE_DELIVERER,
                                         .node_id = pr_slice_str(w->node->node_id),
                                         .boot_id = w->node->boot_id,
                                         .lane = w->index,
                                         .bulk = bulk,
                                         .max_jobs = w->set->lane.jobs_max,
                                         .fetches = true,
                                         .sources = sources,
                                         .n_sources = n_sources,
                                         .http = pr_slice_str(w->node->http_address)}};
    bool sent = try_send(l, bulk, &m);
    pr_arena_fini(&arena);
    return sent;
}

static void send_heartbeat(struct link *l)
{
    struct pr_buf problems = {0};
    if (l->w->index == 0)
        pr_problems_json(l->w->node->log, &problems);
    const struct wire_msg beat = {.type = WIRE_HEARTBEAT, .heartbeat = {.frames = l->sent, .problems = pr_buf_slice(&problems)}};
    dlv_link_send(l, false, &beat);
    pr_buf_fini(&problems);
}

static void tick(struct link *l, pr_mono now)
{
    dlv_link_detour_tick(l, now);
    bool silent = l->registered && pr_mono_since(now, l->heard) > SILENCE_MS;
    bool slept = l->registered && pr_mono_since(now, l->last_beat) > SILENCE_MS;
    if (l->broken || silent || slept)
        dlv_link_new_session(l, NULL, now);
    if (!l->registered && now.ms >= l->next_hello.ms) {
        l->next_hello = pr_mono_add(now, HELLO_MS);
        (void)say_hello(l, false);
    }
    if (now.ms >= l->next_heartbeat.ms) {
        l->next_heartbeat = pr_mono_add(now, HEARTBEAT_MS);
        l->last_beat = now;
        if (l->registered)
            send_heartbeat(l);
    }
    /* The node knows the bulk socket only after control is registered, and it may connect later. HELLO serves as its
     * heartbeat. */
    if (l->registered && now.ms >= l->next_bulk_hello.ms)
        l->next_bulk_hello = pr_mono_add(now, say_hello(l, true) ? HEARTBEAT_MS : HELLO_MS);
}

void dlv_links_tick(struct dlv_worker *w, pr_mono now)
{
    for (uint32_t i = 0; i < w->n_links && !w->closing; i++)
        if (!w->links[i].gone)
            tick(&w->links[i], now);
}

pr_mono dlv_links_deadline(const struct dlv_worker *w)
{
    pr_mono due = PR_MONO_NEVER;
    for (uint32_t i = 0; i < w->n_links; i++) {
        const struct link *l = &w->links[i];
        uint64_t hello = l->registered ? l->next_bulk_hello.ms : l->next_hello.ms;
        if (l->gone)
            continue;
        due.ms = PR_MIN(due.ms, PR_MIN(hello, l->next_heartbeat.ms));
        due.ms = PR_MIN(due.ms, pr_wire_detour_deadline(&l->detour).ms);
    }
    return due;
}
