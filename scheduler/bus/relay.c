#include "scheduler/bus/relay.h"

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/net/bus/bus_roster.h"
#include "common/sys/clock.h"
#include "common/wire/detour.h"

enum {
    UNUSED_MS = 5000, /* lanes send on each of their sockets more often than that */
    PIPES_MAX = 256,  /* a secured one takes three of the 1023 sockets that ZeroMQ allows */
};

struct pipe {
    struct pr_bus *from, *to;
    struct pr_buf lane, identity; /* routing ids: of the lane here, and ours there */
    pr_mono used;
};

struct relay {
    struct pr_bus_ctx *ctx;
    uv_loop_t *loop;
    struct pr_config *config;
    struct pr_map pipes; /* by identity */
};

struct relay *sched_relay_new(struct pr_bus_ctx *ctx, uv_loop_t *loop, struct pr_config *config)
{
    struct relay *r = pr_new(struct relay);
    *r = (struct relay){.ctx = ctx, .loop = loop, .config = pr_config_ref(config)};
    pr_map_init(&r->pipes, 0);
    return r;
}

static void pipe_free(struct pipe *p)
{
    if (p->to != NULL)
        pr_bus_close(p->to, NULL, NULL);
    pr_buf_fini(&p->lane);
    pr_buf_fini(&p->identity);
    pr_free(p);
}

void sched_relay_free(struct relay *r)
{
    size_t it = 0;
    for (struct pipe *p; (p = pr_map_next(&r->pipes, &it, NULL)) != NULL;)
        pipe_free(p);
    pr_map_fini(&r->pipes);
    pr_config_unref(r->config);
    pr_free(r);
}

void sched_relay_configure(struct relay *r, struct pr_config *config)
{
    pr_config_unref(r->config);
    r->config = pr_config_ref(config);
}

bool sched_relay_has_peers(const struct relay *r)
{
    struct pr_roster *roster = pr_bus_roster(r->ctx);
    bool has = r->config->cluster.n_listed > 1 || (roster != NULL && roster->n > 1);
    pr_roster_unref(roster);
    return has;
}

/* Takes the message. A frame that cannot be sent is lost, as with a connection. */
static void pass_on(struct pr_bus *to, struct pr_slice peer, struct pr_bus_msg *msg)
{
    struct pr_buf payload = {0};
    pr_buf_add(&payload, pr_bus_msg_payload(msg));
    (void)!pr_bus_send(to, peer, pr_bus_msg_header(msg), &payload);
    pr_bus_msg_free(msg);
}

static void on_answer(void *data, struct pr_bus *bus, struct pr_bus_msg *msg)
{
    const struct pipe *p = data;
    (void)bus;
    pass_on(p->from, pr_buf_slice(&p->lane), msg);
}

static const char *address_among(const struct pr_conf_node *nodes, size_t n, struct pr_slice lane, bool bulk)
{
    for (size_t i = 0; i < n; i++)
        if (pr_wire_detour_leads_to(lane, nodes[i].name))
            return bulk ? nodes[i].bulk_address : nodes[i].address;
    return NULL;
}

static struct pipe *pipe_open(struct relay *r, struct pr_bus *from, bool bulk, struct pr_slice lane,
                              struct pr_slice identity, const struct pr_roster *roster)
{
    const char *address = address_among(r->config->cluster.listed, r->config->cluster.n_listed, lane, bulk);
    if (address == NULL && roster != NULL)
        address = address_among(roster->nodes, roster->n, lane, bulk);
    if (address == NULL || pr_map_count(&r->pipes) >= PIPES_MAX)
        return NULL;
    struct pipe *p = pr_new(struct pipe);
    char *error = NULL;
    p->from = from;
    pr_buf_add(&p->lane, lane);
    pr_buf_add(&p->identity, identity);
    if (pr_bus_connect(r->ctx, r->loop, address, identity, on_answer, p, &p->to, &error) != 0) {
        pr_free(error);
        pipe_free(p);
        return NULL;
    }
    (void)pr_map_put_str(&r->pipes, identity, p);
    return p;
}

bool sched_relay_take(struct relay *r, struct pr_bus *from, bool bulk, struct pr_bus_msg *msg)
{
    struct pr_slice lane = pr_bus_msg_peer(msg);
    struct pr_buf identity = {0};
    if (!pr_wire_detour_is_wanted(lane))
        return false;
    pr_bus_msg_stand_in(msg, pr_hash(lane, pr_hash_u64(bulk)), &identity);
    struct pipe *p = pr_map_get_str(&r->pipes, pr_buf_slice(&identity));
    if (p == NULL) {
        struct pr_roster *roster = pr_bus_roster(r->ctx);
        p = pipe_open(r, from, bulk, lane, pr_buf_slice(&identity), roster);
        pr_roster_unref(roster);
    }
    pr_buf_fini(&identity);
    if (p == NULL) {
        pr_bus_msg_free(msg);
        return true;
    }
    p->used = pr_clock_now().mono;
    pass_on(p->to, PR_SLICE_LIT(""), msg);
    return true;
}

void sched_relay_tick(struct relay *r, pr_mono now)
{
    size_t it = 0;
    for (struct pipe *p; (p = pr_map_next(&r->pipes, &it, NULL)) != NULL;)
        if (pr_mono_since(now, p->used) >= UNUSED_MS)
            pipe_free(pr_map_del_str(&r->pipes, pr_buf_slice(&p->identity)));
}
