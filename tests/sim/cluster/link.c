/* A lane's link to one node, as in common/link/link.c. */
#include "bystander.h"
#include "deliverer.h"

static struct pr_bus *open_socket(struct link *k, bool detour, bool scout)
{
    struct lane *l = k->lane;
    struct pr_buf id = {0};
    struct pr_bus *bus;
    char address[48];
    if (detour || scout)
        pr_wire_detour_identity(detour ? l->w->procs[PROC_NODE + k->node].name : NULL, pr_rng_next(&l->w->rng), &id);
    else
        pr_buf_printf(&id, "d:%s:%016" PRIx64 ":0:%u", l->proc->name, l->boot, ++k->session_no);
    bus_address(detour ? k->detour.via : k->node, false, address, sizeof address);
    if (pr_bus_connect(NULL, NULL, address, pr_buf_slice(&id), lane_on_message, k, &bus, NULL) != 0)
        broken("no socket");
    pr_buf_fini(&id);
    return bus;
}

static void close_socket(struct pr_bus **bus)
{
    if (*bus != NULL)
        pr_bus_close(*bus, NULL, NULL);
    *bus = NULL;
}

void lane_link_open(struct link *k) { k->bus = open_socket(k, k->detour.taken, false); }

void lane_link_close(struct link *k)
{
    close_socket(&k->bus);
    close_socket(&k->scout);
    k->registered = false;
}

void lane_link_begin_anew(struct link *k, pr_mono now)
{
    k->registered = k->broken = false;
    k->owed = k->sent = k->received = 0;
    k->next_hello = now;
    dlv_lane_lost(k->lane->core, k->node);
}

static void new_session(struct link *k, struct pr_bus *bus, pr_mono now)
{
    trace("new session with node %u%s", k->node, k->detour.taken ? ", through another" : "");
    pr_bus_close(k->bus, NULL, NULL);
    lane_link_begin_anew(k, now);
    k->heard = now;
    k->bus = bus;
    if (bus == NULL)
        lane_link_open(k);
}

static bool try_send(struct link *k, const struct wire_msg *m)
{
    struct pr_buf header = {0};
    pr_wire_encode(m, &header, NULL);
    int rc = pr_bus_send(k->bus, (struct pr_slice){NULL, 0}, pr_buf_slice(&header), NULL);
    pr_buf_fini(&header);
    k->sent += rc == 0 && m->type != WIRE_HELLO;
    return rc == 0;
}

void lane_link_send(struct link *k, const struct wire_msg *m)
{
    if (!try_send(k, m) && k->registered && m->type != WIRE_RESULT)
        k->broken = true;
}

struct link *lane_link_to(struct lane *l, uint32_t shard)
{
    uint32_t node = dlv_lane_leader(l->core, shard);
    return node < NODES_MAX && l->links[node].registered ? &l->links[node] : NULL;
}

void lane_shard_send(struct lane *l, uint32_t shard, const struct wire_msg *m)
{
    struct link *k = lane_link_to(l, shard);
    if (k != NULL)
        lane_link_send(k, m);
}

static void say_hello(struct link *k)
{
    const struct wire_msg m = {.type = WIRE_HELLO,
                               .hello = {.role = WIRE_ROLE_DELIVERER,
                                         .node_id = pr_slice_str(k->lane->proc->name),
                                         .boot_id = k->lane->boot,
                                         .feature_level = lane_level(k->lane),
                                         .lane = 0,
                                         .max_jobs = 200}};
    (void)try_send(k, &m);
}

static uint32_t helpers_of(const struct link *k, pr_mono now)
{
    uint32_t helpers = 0;
    for (unsigned n = 0; n < k->lane->w->config->cluster.n_nodes; n++) {
        const struct link *other = &k->lane->links[n];
        if (other != k && other->registered && pr_wire_detour_can_help(&other->detour, now))
            helpers |= 1U << n;
    }
    return k->lane->w->config->cluster.n_nodes > 1 ? helpers : 0;
}

static void ping(struct link *k)
{
    struct pr_buf header = {0};
    pr_wire_encode(&(struct wire_msg){.type = WIRE_HEARTBEAT}, &header, NULL);
    (void)!pr_bus_send(k->scout, PR_SLICE_LIT(""), pr_buf_slice(&header), NULL);
    pr_buf_fini(&header);
}

static bool detour_step(struct link *k, pr_mono now)
{
    switch (pr_wire_detour_next(&k->detour, helpers_of(k, now), now)) {
    case WIRE_DETOUR_NOTHING:
        return false;
    case WIRE_DETOUR_OPEN:
        k->scout = open_socket(k, !k->detour.taken, true);
        break;
    case WIRE_DETOUR_PING:
        ping(k);
        break;
    case WIRE_DETOUR_CLOSE:
        close_socket(&k->scout);
        break;
    case WIRE_DETOUR_SWITCH:
        new_session(k, k->scout, now);
        k->scout = NULL;
        break;
    case WIRE_DETOUR_LEAVE:
        close_socket(&k->scout);
        new_session(k, NULL, now);
        break;
    }
    return true;
}

void lane_link_tick(struct link *k, pr_mono now)
{
    while (detour_step(k, now))
        continue;
    if (pr_wire_detour_lasts(&k->detour, now))
        bystander_named(k->lane->w, PR_PROBLEM_LINK_DOWN);
    const struct wire_msg beat = {.type = WIRE_HEARTBEAT, .heartbeat = {.frames = k->sent}};
    if (k->broken || (k->registered && pr_mono_since(now, k->heard) > SILENCE_MS))
        new_session(k, NULL, now);
    if (!k->registered && now.ms >= k->next_hello.ms) {
        k->next_hello = pr_mono_add(now, HELLO_MS);
        say_hello(k);
    }
    if (now.ms < k->next_beat.ms)
        return;
    k->next_beat = pr_mono_add(now, BEAT_MS);
    if (k->registered)
        lane_link_send(k, &beat);
}
