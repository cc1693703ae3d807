#include "scheduler/api/destinations/path_metrics.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/base/controls/controls.h"
#include "scheduler/api/destinations/dest_paths.h"

enum { BOUND, WINDOW, RATE, CONNECTIONS, NETWORK, PER_CONNECTION, PER_HOUR, GAUGES };
static const char *const gauges[GAUGES][2] = {
    [BOUND] = {"bound", "Always 1; the label says what bounds the rate."},
    [WINDOW] = {"allowed_connections", "Connections that the source may have now."},
    [RATE] = {"hourly_messages", "Measured rate of messages."},
    [CONNECTIONS] = {"learned_connections", "Learned limit of connections; 0: none."},
    [NETWORK] = {"learned_network_connections", "Learned limit of connections from all sources together; 0: none."},
    [PER_CONNECTION] = {"learned_connection_messages", "Learned limit of messages per connection; 0: none."},
    [PER_HOUR] = {"learned_hourly_messages", "Learned rate limit; 0: none."},
};

struct busiest {
    struct row {
        uint64_t weight; /* 0: free */
        struct pr_buf labels;
        enum gate_bound bound;
        uint64_t values[GAUGES];
    } * rows, *least;
    size_t n;
};

static void consider(void *data, const struct gate_path_info *p)
{
    struct busiest *b = data;
    struct row *r = b->least;
    const struct gate_learned *l = p->learned;
    if (sched_bus_path_is_idle(p) || p->wants < r->weight)
        return;
    pr_buf_fini(&r->labels);
    *r = (struct row){.weight = (uint64_t)p->wants + 1,
                      .bound = p->bound,
                      .values = {1, p->window, p->per_hour, l[0].level, l[1].level, l[2].level, l[3].level}};
    pr_buf_str(&r->labels, "destination=");
    pr_controls_label(p->destination, &r->labels);
    pr_buf_str(&r->labels, ",source=");
    pr_controls_label(p->pool, &r->labels);
    for (r = b->rows; r < b->rows + b->n; r++)
        b->least = r->weight < b->least->weight ? r : b->least;
}

void sched_path_metrics(struct bus_server *bus, size_t top, struct pr_buf *out)
{
    struct row *rows = pr_calloc(top, sizeof *rows);
    sched_bus_server_gate(bus, consider, &(struct busiest){rows, rows, top});
    for (size_t g = 0; g < GAUGES; g++) {
        const char *name = gauges[g][0];
        pr_buf_printf(out, "# HELP postrider_path_%s %s\n# TYPE postrider_path_%s gauge\n", name, gauges[g][1], name);
        for (size_t i = 0; i < top && rows[i].weight > 0; i++) {
            pr_buf_printf(out, "postrider_path_%s{%s", name, pr_buf_cstr(&rows[i].labels));
            if (g == BOUND)
                pr_buf_printf(out, ",bound=\"%s\"", sched_bound_names[rows[i].bound]);
            pr_buf_printf(out, "} %" PRIu64 "\n", rows[i].values[g]);
        }
    }
    for (size_t i = 0; i < top; i++)
        pr_buf_fini(&rows[i].labels);
    pr_free(rows);
}
