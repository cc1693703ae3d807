/* GET /api/v1/sources: the sources, the deliverers that can use each one, the mail that waits for it, and what may leave today if it is new. */
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/state/silence_book.h"

struct membership {
    struct membership *next;
    const char *pool;
    unsigned weight;
};

struct use {
    uint64_t connections, waiting;
    struct membership *pools;
};

/* Backwards, so that each list has the order of the pools. */
static void find_pools(const struct pr_config *c, struct use *uses, struct pr_arena *arena)
{
    for (size_t i = c->n_pools; i-- > 0;)
        for (size_t k = c->pools[i].n_members; k-- > 0;) {
            const struct pr_pool_member *member = &c->pools[i].members[k];
            if (member->source->nobody)
                continue;
            struct use *use = &uses[member->source - c->sources];
            struct membership *m = pr_arena_alloc(arena, sizeof *m);
            *m = (struct membership){use->pools, c->pools[i].name, member->weight};
            use->pools = m;
        }
}

static void write_pools(struct pr_buf *b, const struct use *use)
{
    pr_json(b, J_OPEN_ARRAY("pools"));
    for (const struct membership *m = use->pools; m != NULL; m = m->next)
        pr_json(b, J_OBJECT(NULL, J_STR("name", m->pool), J_UINT("weight", m->weight)));
    pr_json(b, J_CLOSE_ARRAY);
}

struct names {
    struct pr_buf *out;
    size_t n;
};

static void write_deliverer(void *data, struct pr_slice deliverer)
{
    struct names *names = data;
    names->n++;
    pr_json(names->out, J_SLICE(NULL, deliverer));
}

static void write_relay(struct node *n, const struct pr_conf_source *s, struct pr_buf *b)
{
    struct pr_arena arena = {0};
    struct silence x = {0};
    bool fails = sched_silence_book_read(n->silences, pr_slice_str(s->via.text), pr_slice_str(s->name), &arena, &x);
    pr_json(b, J_STR("via", s->via.text), J_OR_NULL(fails, J_SLICE("failure", x.reply)));
    pr_arena_fini(&arena);
}

static void write_source(struct node *n, const struct pr_config *c, const struct pr_conf_source *s, const struct use *use,
                         bool suspended, struct pr_buf *b)
{
    struct names names = {b, 0};
    const char *ehlo = s->ehlo != NULL ? s->ehlo : c->delivery.ehlo != NULL ? c->delivery.ehlo : c->hostname;
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("source", s->name), J_STR_OR_NULL("ipv4", s->ipv4), J_STR_OR_NULL("ipv6", s->ipv6),
            J_STR_OR_NULL("ehlo", ehlo), J_STR_OR_NULL("proxy", s->proxy.text));
    if (pr_source_is_relay(s))
        write_relay(n, s, b);
    write_pools(b, use);
    pr_json(b, J_OPEN_ARRAY("deliverers"));
    sched_source_book_deliverers(n->sources, pr_slice_str(s->name), pr_clock_now().mono, write_deliverer, &names);
    pr_json(b, J_CLOSE_ARRAY, J_STR("state", suspended ? "suspended" : names.n > 0 ? "ok" : "no deliverer"),
            J_UINT("connections", use->connections), J_UINT("waiting", use->waiting), J_KEY(PR_SLICE_LIT("warmup")));
    sched_api_write_warmups(n, c, s, b);
    pr_json(b, J_CLOSE_OBJECT);
}

static struct use *use_of(const struct pr_config *c, struct use *uses, struct pr_slice name)
{
    const struct pr_conf_source *s = pr_config_source_named(c, name);
    s = s != NULL && s->nobody ? s->spent : s;
    return s == NULL ? &uses[c->n_sources] : &uses[s - c->sources]; /* the last element is for all other names */
}

static int count_waiting(struct node *n, const struct pr_config *c, struct use *uses)
{
    int rc = 0;
    for (uint32_t s = 0; s < n->replicas.end && rc == 0; s++) {
        if (!sched_api_holds(n, s))
            continue;
        struct admin_request *r = sched_admin_request_new(ADMIN_DESTINATIONS);
        rc = sched_admin_request_run(n->replicas.of[s], r, API_TIMEOUT_MS);
        for (size_t i = 0; rc == 0 && i < r->listing.n_destinations; i++)
            use_of(c, uses, pr_slice_str(r->listing.destinations[i].source))->waiting += r->listing.destinations[i].rows - r->listing.destinations[i].inflight;
        sched_admin_request_unref(r);
    }
    return rc;
}

struct counting {
    const struct pr_config *config;
    struct use *uses;
};

static void count_connections(void *data, const struct gate_path_info *p)
{
    const struct counting *c = data;
    if (p->open > 0)
        use_of(c->config, c->uses, p->pool)->connections += p->open;
}

void sched_api_sources(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct pr_config *c = sched_node_config(n);
    struct use *uses = pr_calloc(c->n_sources + 1, sizeof *uses);
    struct pr_arena arena = {0};
    (void)req;
    find_pools(c, uses, &arena);
    sched_bus_server_gate(n->bus, count_connections, &(struct counting){c, uses});
    struct suspensions stops;
    int rc = sched_api_suspensions_read(n, SUSPENSION_OF_MAIL, &stops);
    if (rc == 0)
        rc = count_waiting(n, c, uses);
    pr_json(&out->body, J_OPEN_ARRAY(NULL));
    for (size_t i = 0; i < c->n_sources; i++)
        write_source(n, c, &c->sources[i], &uses[i],
                     sched_suspensions_find(&stops, SUSPENSION_SOURCE, pr_slice_str(c->sources[i].name)) != NULL,
                     &out->body);
    pr_json(&out->body, J_CLOSE_ARRAY, J_END_LINE);
    if (rc != 0)
        sched_api_error_reply(out, rc);
    sched_suspensions_fini(&stops);
    pr_arena_fini(&arena);
    pr_free(uses);
    pr_config_unref(c);
}
