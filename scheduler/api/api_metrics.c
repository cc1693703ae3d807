/* GET /metrics; /metrics/detailed, for names that would be too many labels there; /api/v1/sd, which lists the targets
 * for Prometheus. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/controls/controls.h"
#include "common/base/json.h"
#include "common/conf/member_admin.h"
#include "common/http/exposition.h"
#include "common/net/problems.h"
#include "common/sys/ip_text.h"
#include "scheduler/api/api.h"
#include "scheduler/api/destinations/path_metrics.h"
#include "scheduler/api/merge/merge.h"
#include "scheduler/events/webhooks/webhooks.h"
#include "scheduler/reputation/reputation.h"

enum { TOP_DEFAULT = 50, TOP_MAX = 200, SPARE = 4 };

/* Tenants may reach /metrics too, and must not learn of each other. */
static bool may_see_tenants(struct node *n, const struct pr_http_request *req)
{
    struct sched_api_caller caller;
    struct pr_config *c = sched_node_config(n);
    sched_api_caller(n, req, &caller);
    bool may = c->reputation.public_tenant_metrics || (caller.role >= API_VIEWER && caller.tenant.len == 0);
    sched_api_caller_fini(&caller);
    pr_config_unref(c);
    return may;
}

static void collect_health(struct node *n)
{
    json_t *status = sched_api_own_status(n);
    pr_metric_set(n->metrics, SM_HEALTHY, 0, 0, 0, strcmp(pr_tree_text(json_object_get(status, "health"), "state"), "good") == 0);
    json_decref(status);
}

void sched_api_metrics(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    sched_node_collect_metrics(n);
    collect_health(n);
    sched_consumers_metrics(n->consumers, pr_http_metrics_format(req), &out->body);
    sched_webhooks_metrics(n->webhooks, pr_http_metrics_format(req), &out->body);
    if (n->reputation != NULL)
        sched_reputation_metrics(n->reputation, may_see_tenants(n, req), pr_http_metrics_format(req), &out->body);
    pr_problems_metrics(n->log, pr_http_metrics_format(req), &out->body);
    pr_http_metrics(req, n->metrics, out);
}

/* ---- detailed metrics ---- */

static const struct by {
    const char *name;
    enum admin_by by;
    const char *help;
} bys[] = {
    {"destination", ADMIN_BY_PATH, "Messages that wait for a destination; only the largest are listed."},
    {"source", ADMIN_BY_SOURCE, "Messages that wait to leave from a source; only the largest are listed."},
    {"tenant", ADMIN_BY_TENANT, "Messages of a tenant that wait; only the largest are listed."},
};

struct sums {
    struct admin_destination *items; /* names borrowed from the requests */
    size_t n, cap;
    struct admin_request *requests[WIRE_SHARDS_MAX];
};

/* Adds up the values of all shards, and of a destination's paths (one for each source). */
static void add_up(struct sums *s, const struct admin_destination *d)
{
    size_t i = 0;
    while (i < s->n && strcmp(s->items[i].destination, d->destination) != 0)
        i++;
    PR_ARRAY_GROW(s->items, i, s->cap, 64);
    if (i == s->n)
        s->items[s->n++] = (struct admin_destination){.destination = d->destination};
    s->items[i].rows += d->rows;
    s->items[i].later += d->later;
    s->items[i].inflight += d->inflight;
    s->items[i].held += d->held;
    s->items[i].stopped += d->stopped;
}

/* Gets a few more names from each shard than wanted, because one that is large in total need not be large in every
 * shard. */
static int gather(struct node *n, enum admin_by by, size_t top, struct sums *s)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < n->replicas.end; i++) {
        if (!sched_api_holds(n, i))
            continue;
        struct admin_request *r = s->requests[i] = sched_admin_request_new(ADMIN_DESTINATIONS);
        r->listing.sum_by = by;
        r->listing.top = top * SPARE;
        rc = sched_admin_request_run(n->replicas.of[i], r, API_TIMEOUT_MS);
        for (size_t k = 0; rc == 0 && k < r->listing.n_destinations; k++)
            add_up(s, &r->listing.destinations[k]);
        if (rc == PR_ENOTLEADER && n->join != NULL)
            rc = 0;
    }
    return rc;
}

static int by_rows(const void *a, const void *b)
{
    const struct admin_destination *x = a, *y = b;
    return x->rows != y->rows ? (x->rows < y->rows) - (x->rows > y->rows) : strcmp(x->destination, y->destination);
}

static void write_one(const struct by *by, const struct admin_destination *d, const char *state, uint64_t value, struct pr_buf *b)
{
    pr_buf_printf(b, "postrider_%s_messages{%s=", by->name, by->name);
    pr_controls_label(pr_slice_str(d->destination), b);
    if (state != NULL)
        pr_buf_printf(b, ",state=\"%s\"", state);
    pr_buf_printf(b, "} %" PRIu64 "\n", value);
}

static void write_sums(const struct by *by, const struct sums *s, size_t top, struct pr_buf *b)
{
    pr_buf_printf(b, "# HELP postrider_%s_messages %s\n# TYPE postrider_%s_messages gauge\n", by->name, by->help, by->name);
    for (size_t i = 0; i < s->n && i < top; i++) {
        const struct admin_destination *d = &s->items[i];
        if (by->by == ADMIN_BY_TENANT) { /* the states are known only by destination */
            write_one(by, d, NULL, d->rows, b);
            continue;
        }
        /* The sum of all states is the number of rows. Suspended mail counts neither as ready nor as scheduled. */
        uint64_t busy = d->inflight + d->held + d->stopped, waiting = d->rows > busy ? d->rows - busy : 0;
        uint64_t later = PR_MIN(d->later, waiting);
        write_one(by, d, "ready", waiting - later, b);
        write_one(by, d, "scheduled", later, b);
        write_one(by, d, "inflight", d->inflight, b);
        write_one(by, d, "held", d->held, b);
        write_one(by, d, "suspended", d->stopped, b);
    }
}

/* Prometheus sends a list of parameters as one name that comes several times. */
struct asked {
    bool by[PR_ARRAY_LEN(bys)], paths, wrong, any;
};

static void ask(void *data, const char *name, const char *value)
{
    struct asked *a = data;
    size_t i = 0;
    if (strcmp(name, "by") != 0)
        return;
    while (i < PR_ARRAY_LEN(bys) && strcmp(value, bys[i].name) != 0)
        i++;
    if (i < PR_ARRAY_LEN(bys))
        a->any = a->by[i] = true;
    else if (strcmp(value, "path") == 0)
        a->any = a->paths = true;
    else
        a->wrong = true;
}

static int write_by(struct node *n, const struct by *by, size_t top, struct pr_buf *b)
{
    struct sums s = {.n = 0};
    int rc = gather(n, by->by, top, &s);
    if (s.n > 1)
        qsort(s.items, s.n, sizeof *s.items, by_rows);
    if (rc == 0)
        write_sums(by, &s, top, b);
    for (size_t i = 0; i < WIRE_SHARDS_MAX; i++)
        sched_admin_request_unref(s.requests[i]);
    pr_free(s.items);
    return rc;
}

void sched_api_metrics_detailed(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const char *text = pr_http_query(req, "top");
    uint64_t top = TOP_DEFAULT;
    struct asked a = {.any = false};
    struct pr_buf found = {0};
    int rc = 0;
    pr_http_params(req, ask, &a);
    if (!a.any || a.wrong || (text != NULL && (pr_parse_u64(pr_slice_str(text), TOP_MAX, &top) != 0 || top == 0))) {
        pr_http_error(out, 400, "bad_query", "by must be destination, source, tenant or path; top must be a number from 1 to %d", TOP_MAX);
        return;
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(bys) && rc == 0; i++)
        if (a.by[i])
            rc = write_by(data, &bys[i], top, &found);
    if (a.paths)
        sched_path_metrics(((struct node *)data)->bus, top, &found);
    if (rc != 0) {
        sched_api_error_reply(out, rc);
    } else {
        out->content_type = "text/plain; version=0.0.4; charset=utf-8";
        pr_buf_add(&out->body, pr_buf_slice(&found));
    }
    pr_buf_fini(&found);
}

/* ---- targets ---- */

static void write_target(const char *role, struct pr_slice node, const char *address, bool tls, struct pr_buf *b)
{
    if (address[0] != '\0')
        pr_json(b, J_OBJECT(NULL, J_ARRAY("targets", J_STR(NULL, address)),
                            J_OBJECT("labels", J_STR("__meta_postrider_role", role), J_SLICE("__meta_postrider_node", node),
                                     J_IF(tls, J_STR("__scheme__", "https")))));
}

static void write_scheduler(const struct pr_config *c, struct pr_slice name, const struct pr_hostport *admin, struct pr_buf *b)
{
    struct pr_buf address = {0};
    pr_config_http_address(c, admin, &address);
    write_target("scheduler", name, pr_buf_cstr(&address), pr_config_admin_has_tls(c), b);
    pr_buf_fini(&address);
}

static void write_schedulers(struct node *n, const struct pr_config *c, struct pr_buf *b)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    struct pr_arena arena = {0};
    for (size_t i = 0; map == NULL && i < c->cluster.n_nodes; i++)
        write_scheduler(c, pr_slice_str(!c->cluster.on ? n->node_id : c->cluster.nodes[i].name), &c->cluster.nodes[i].admin, b);
    for (size_t i = 0; map != NULL && i < map->c.n; i++) {
        const struct wire_member *m = &map->c.members[i];
        struct pr_hostport admin = pr_config_member_admin(c, &(struct pr_member_addresses){m->name, m->admin, m->address}, &arena);
        write_scheduler(c, m->name, &admin, b);
    }
    pr_arena_fini(&arena);
    sched_cluster_map_unref(map);
}

/* All lanes of a process have one address, so list it once. */
static bool told_before(const struct bus_lane_view *lanes, size_t i)
{
    for (size_t k = 0; k < i; k++)
        if (strcmp(lanes[k].facts.http, lanes[i].facts.http) == 0)
            return true;
    return false;
}

/* A process that listens on all addresses gives its hostname. Where machines share that, their addresses are listed. */
static void tell_apart(struct bus_lane_view *lanes, size_t n)
{
    bool *shared = pr_calloc(n + 1, sizeof *shared);
    struct in6_addr literal;
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < n && !shared[i]; k++)
            shared[i] = !IN6_ARE_ADDR_EQUAL(&lanes[i].facts.ip, &lanes[k].facts.ip) &&
                        lanes[i].facts.boot_id != lanes[k].facts.boot_id &&
                        strcmp(lanes[i].facts.http, lanes[k].facts.http) == 0;
    for (size_t i = 0; i < n; i++) {
        struct lane_facts *f = &lanes[i].facts;
        const struct lane_facts given = *f;
        struct pr_slice port, host = pr_slice_cut(pr_slice_str(given.http), ':', &port);
        char ip[INET6_ADDRSTRLEN];
        bool v6 = !IN6_IS_ADDR_V4MAPPED(&f->ip);
        if (shared[i] && port.len > 0 && host.ptr[0] != '[' && !pr_ip_parse(host, &literal) &&
            !IN6_IS_ADDR_UNSPECIFIED(&f->ip))
            (void)snprintf(f->http, sizeof f->http, "%s%s%s:%.5s", v6 ? "[" : "", pr_ip_text(&f->ip, ip), v6 ? "]" : "",
                           port.ptr);
    }
    pr_free(shared);
}

void sched_api_targets(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct pr_config *c = sched_node_config(n);
    struct bus_lane_view *lanes = pr_calloc(API_LANES_MAX, sizeof *lanes);
    size_t count = sched_bus_server_lanes(n->bus, lanes, API_LANES_MAX);
    (void)req;
    pr_json(&out->body, J_OPEN_ARRAY(NULL));
    write_schedulers(n, c, &out->body);
    tell_apart(lanes, count);
    for (size_t i = 0; i < count; i++)
        if (!told_before(lanes, i))
            write_target(lanes[i].facts.role == WIRE_ROLE_INGRESS ? "ingress" : "deliverer",
                         pr_slice(lanes[i].facts.node, lanes[i].facts.node_len), lanes[i].facts.http, false, &out->body);
    pr_json(&out->body, J_CLOSE_ARRAY, J_END_LINE);
    pr_free(lanes);
    pr_config_unref(c);
}
