/* Each request is the deletion of a row that is never stored. */
#include "scheduler/api/destinations/backoffs.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/site.h"
#include "scheduler/api/api.h"
#include "scheduler/api/destinations/resolve.h"
#include "scheduler/api/in_force.h"

enum { WRITES_AT_ONCE = 128, WRITE_MS = 5000, LOOKUPS_MAX = 4 };

void sched_name_set_add(struct name_set *set, struct pr_slice name)
{
    if (name.len > 0 && pr_map_get_str(&set->map, name) == NULL)
        (void)pr_map_put_str(&set->map, name, pr_strndup(name.ptr, name.len));
}

void sched_name_set_fini(struct name_set *set) { pr_map_fini_all(&set->map); }

/* An action on many domains waits for no MX lookups: it takes the sites that the shards have found by themselves. */
void sched_backoffs_add_domains(struct node *n, const struct pr_http_request *req, const struct name_set *domains,
                                struct name_set *destinations)
{
    struct pr_config *c = sched_node_config(n);
    struct site_names sites = {0};
    size_t it = 0;
    bool looks_up = pr_map_count(&domains->map) <= LOOKUPS_MAX;
    if (pr_map_count(&domains->map) > 0)
        sched_site_names_read(&sites, n);
    for (const char *domain; (domain = pr_map_next(&domains->map, &it, NULL)) != NULL;) {
        struct pr_slice hop = pr_config_destination(c, pr_slice_str(domain));
        sched_name_set_add(destinations, pr_slice_str(domain));
        sched_name_set_add(destinations, hop);
        struct pr_slice site = sched_site_names_of(&sites, hop);
        sched_name_set_add(destinations, site);
        if (looks_up && pr_slice_eq_str(site, domain) && pr_config_by_site(c, site)) {
            struct pr_buf resolved = {0};
            looks_up = sched_api_resolve(n, req, site, &resolved) != RESOLVED_UNKNOWN;
            sched_name_set_add(destinations, pr_buf_slice(&resolved));
            pr_buf_fini(&resolved);
        }
    }
    sched_site_names_fini(&sites);
    pr_config_unref(c);
}

struct requests {
    struct node *node;
    enum pr_row_kind kind;
    struct {
        struct write *write;
        uint32_t home;
    } open[WRITES_AT_ONCE];
    size_t n_open;
    struct pr_bits changed, failed; /* homes */
};

static void collect(struct requests *r)
{
    for (size_t i = 0; i < r->n_open; i++) {
        int rc = sched_api_wait_while_led(r->node, r->open[i].home, r->open[i].write, 0, NULL);
        if (rc == 0 && sched_write_changed(r->open[i].write))
            pr_bits_add(&r->changed, r->open[i].home);
        else if (rc != 0 && rc != PR_ETOOBIG) /* no back-off is stored under so long a name */
            pr_bits_add(&r->failed, r->open[i].home);
        sched_write_free(r->open[i].write);
    }
    r->n_open = 0;
}

static void request(struct requests *r, uint32_t home, struct pr_slice destination)
{
    const struct pr_row row = {r->kind, destination, .gone = true};
    const struct write_wish wish = {.shard = home, .row = &row, .timeout_ms = WRITE_MS};
    if (pr_bits_has(&r->failed, home))
        return;
    r->open[r->n_open].home = home;
    r->open[r->n_open].write = sched_write_start(r->node->writes, &wish);
    if (++r->n_open == WRITES_AT_ONCE)
        collect(r);
}

static uint32_t home_of(const struct node *n, const char *destination)
{
    return pr_wire_gate_shard(pr_slice_str(destination), n->replicas.homes);
}

static void request_each(struct requests *r, const struct name_set *destinations)
{
    size_t it = 0;
    for (const char *name; r->node->replicas.end > 0 && (name = pr_map_next(&destinations->map, &it, NULL)) != NULL;)
        request(r, home_of(r->node, name), pr_slice_str(name));
    collect(r);
}

static void await_in_force(const struct requests *r, const struct pr_http_request *req)
{
    struct committed_change change = {CHANGE_LIMITS, .published = PUBLISHED_SILENCES};
    for (change.home = 0; change.home < r->node->replicas.homes; change.home++) {
        if (pr_bits_has(&r->failed, change.home))
            sched_api_name_unconfirmed(req, change.home);
        else if (pr_bits_has(&r->changed, change.home))
            (void)sched_api_await_in_force(r->node, req, change);
    }
}

/* This also reaches a gate that stands in for a home without a leader. NULL: all destinations. */
static void probe_own_gates(struct node *n, const char *destination)
{
    struct bus_post *post = sched_bus_post_new(BUS_POST_FLUSH);
    post->destination = destination == NULL ? NULL : pr_strdup(destination);
    sched_bus_server_post(n->bus, post);
}

void sched_backoffs_end_at_deliverers(struct node *n, const struct pr_http_request *req,
                                      const struct name_set *destinations)
{
    struct requests r = {.node = n, .kind = ROW_LIFT};
    request_each(&r, destinations);
    await_in_force(&r, req);
}

void sched_backoffs_end(struct node *n, const struct pr_http_request *req, const struct name_set *destinations)
{
    struct requests r = {.node = n, .kind = ROW_PROBE};
    size_t it = 0;
    request_each(&r, destinations);
    for (const char *name; !pr_bits_empty(&r.failed) && (name = pr_map_next(&destinations->map, &it, NULL)) != NULL;)
        if (pr_bits_has(&r.failed, home_of(n, name)))
            probe_own_gates(n, name);
    await_in_force(&r, req);
}

void sched_backoffs_end_everywhere(struct node *n, const struct pr_http_request *req)
{
    struct requests r = {.node = n, .kind = ROW_PROBE};
    for (uint32_t home = 0; n->replicas.end > 0 && home < n->replicas.homes; home++)
        request(&r, home, PR_SLICE_LIT(""));
    collect(&r);
    probe_own_gates(n, NULL);
    await_in_force(&r, req);
}
