/* Logs, stored rows and servers around the core of tenants' webhooks, on a virtual clock. Tenant N has the webhook
 * "N/w". The servers check that they get only their own events, in the order of each log. */
#ifndef TESTS_FANOUT_WORLD_H
#define TESTS_FANOUT_WORLD_H

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include "common/base/array.h"
#include "common/base/bits.h"
#include "common/base/map.h"
#include "common/base/rng.h"
#include "scheduler/events/webhooks/fanout.h"

#include <cmocka.h>

enum { SHARDS = 2, TICK_MS = 100, TIMEOUT_MS = 15000, STEP_EVENTS = 300, STEPS_IN_TICK = 20, START_MS = 1000000 };
enum { EACH_MS = 200 };

enum manner { QUICK, SLOW, REFUSES, HANGS, WANTS_FEW, PICKY, REJECTS, THROTTLES, SLOW_FOR_EACH };

struct server {
    char tenant[12], name[16];
    struct cust_object object; /* revision 0: there is no webhook */
    enum manner manner;
    uint64_t owed, got, repeats, requests, worst_delay_ms, served_ms;
};

struct logged {
    uint32_t tenant;
    uint64_t time_ms;
    bool owed, got;
};

struct stored_row {
    struct pr_buf bytes; /* key and value */
};

struct simulated_shard {
    struct logged *events; /* number N is events[N - 1] */
    size_t n, cap;
    uint64_t first, horizon;
    struct pr_map rows;
    struct pr_buf round;
};

struct flight {
    struct fanout_request *request;
    struct server *server;
    enum manner manner;
    uint64_t ends_ms;
};

struct world {
    struct fanout *core;
    struct fanout_limits limits;
    struct pr_rng rng;
    uint64_t now_ms, revision;
    struct server *servers;
    size_t n_servers;
    struct simulated_shard shards[SHARDS];
    struct flight *flights;
    size_t n_flights;
    uint64_t events_read, rows_written, overtaken;
};

static struct pr_now world_now(const struct world *w) { return (struct pr_now){{w->now_ms}, {w->now_ms}}; }

static void write_event(const void *data, struct pr_buf *out) { pr_buf_u64(out, *(const uint64_t *)data); }

static void read_log(void *data, struct fanout_scan *scan)
{
    struct world *w = data;
    const struct simulated_shard *s = &w->shards[scan->shard];
    uint64_t until = scan->until != 0 ? scan->until : s->n + 1;
    bool wanted = true;
    scan->missed += s->first - PR_MIN(scan->from, s->first);
    scan->from = PR_MAX(scan->from, s->first);
    for (size_t i = 0; wanted && i < STEP_EVENTS && scan->from < until; i++, scan->from++) {
        const struct logged *l = &s->events[scan->from - 1];
        const uint64_t id = scan->from * SHARDS + scan->shard;
        const struct fanout_event e = {scan->from,           {l->time_ms},
                                       MAIL_EVENT_DELIVERED, pr_slice_str(w->servers[l->tenant].tenant),
                                       write_event,          &id};
        wanted = sched_fanout_offer(scan, &e);
        w->events_read++;
    }
    scan->more = scan->from < until;
}

static uint64_t number_at(void *data, uint32_t shard, pr_wall time)
{
    const struct simulated_shard *s = &((struct world *)data)->shards[shard];
    uint64_t number = s->n + 1;
    while (number > s->first && s->events[number - 2].time_ms >= time.ms)
        number--;
    return number;
}

static void cancel(void *data, struct fanout_request *r)
{
    struct world *w = data;
    size_t i = 0;
    while (w->flights[i].request != r)
        i++;
    w->flights[i] = w->flights[--w->n_flights];
}

static void over_share(void *data, struct pr_slice tenant)
{
    (void)tenant;
    ((struct world *)data)->overtaken++;
}

/* ---- rows ---- */

/* Commits so many of each hundred rows of the round. */
static void commit(struct world *w, struct simulated_shard *s, unsigned percent)
{
    struct pr_slice rest = pr_buf_slice(&s->round), key, value;
    while (pr_get_len16(&rest, &key) == 0 && pr_get_len16(&rest, &value) == 0) {
        if (pr_rng_below(&w->rng, 100) >= percent)
            continue;
        struct stored_row *row = pr_map_del_str(&s->rows, key);
        w->rows_written++;
        if (row != NULL)
            pr_buf_fini(&row->bytes);
        pr_free(row);
        if (value.len == 0)
            continue;
        row = pr_new(struct stored_row);
        pr_buf_len16(&row->bytes, key);
        pr_buf_len16(&row->bytes, value);
        (void)pr_map_put_str(&s->rows, key, row);
    }
    pr_buf_clear(&s->round);
}

static void lead(struct world *w, uint32_t shard)
{
    struct pr_buf rows = {0};
    size_t it = 0;
    commit(w, &w->shards[shard], 50);
    for (const struct stored_row *row; (row = pr_map_next(&w->shards[shard].rows, &it, NULL)) != NULL;)
        pr_buf_add(&rows, pr_buf_slice(&row->bytes));
    sched_fanout_resign(w->core, shard);
    sched_fanout_lead(w->core, shard, pr_buf_slice(&rows));
    pr_buf_fini(&rows);
}

static uint64_t needed(const struct simulated_shard *s)
{
    const struct stored_row *row = pr_map_get_str(&s->rows, PR_SLICE_LIT(FANOUT_POSITION_ROW));
    return sched_fanout_needed(pr_slice_from(pr_buf_slice(&row->bytes), 2 + strlen(FANOUT_POSITION_ROW) + 2));
}

/* ---- what the tests do ---- */

/* Tells the core of the webhooks with revisions in (after, until]. */
static void tell(struct world *w, uint64_t after, uint64_t until)
{
    for (size_t i = 0; i < w->n_servers; i++)
        if (w->servers[i].object.revision > after && w->servers[i].object.revision <= until)
            sched_fanout_put(w->core, &w->servers[i].object);
    sched_fanout_knows(w->core, until);
}

/* Another node takes over, whose replica of shard 0 has that revision. */
static void fail_over(struct world *w, uint64_t revision)
{
    static const struct fanout_ops ops = {read_log, number_at, cancel, over_share};
    sched_fanout_free(w->core);
    w->core = sched_fanout_new(&ops, w, pr_rng_next(&w->rng), world_now(w));
    sched_fanout_limit(w->core, w->limits);
    tell(w, 0, revision);
    for (uint32_t i = 0; i < SHARDS; i++)
        lead(w, i);
}

/* The core is not told. */
static void create(struct world *w, size_t tenant)
{
    struct server *s = &w->servers[tenant];
    s->object = (struct cust_object){.kind = CUST_WEBHOOK,
                                     .name = pr_slice_str(s->name),
                                     .tenant = pr_slice_str(s->tenant),
                                     .revision = ++w->revision,
                                     .created = {++w->now_ms}};
}

static struct world *world_new(size_t tenants, size_t webhooks, struct fanout_limits limits, uint64_t seed)
{
    struct world *w = pr_new(struct world);
    *w = (struct world){.limits = limits, .now_ms = START_MS, .n_servers = tenants};
    pr_rng_init(&w->rng, seed);
    w->servers = pr_calloc(tenants, sizeof *w->servers);
    w->flights = pr_calloc(limits.connections, sizeof *w->flights);
    for (unsigned i = 0; i < tenants; i++) {
        (void)snprintf(w->servers[i].tenant, sizeof w->servers[i].tenant, "%u", i);
        (void)snprintf(w->servers[i].name, sizeof w->servers[i].name, "%u/w", i);
        if (i < webhooks)
            create(w, i);
    }
    for (size_t i = 0; i < SHARDS; i++) {
        w->shards[i].first = 1;
        pr_map_init(&w->shards[i].rows, seed);
    }
    fail_over(w, w->revision);
    return w;
}

static void world_free(struct world *w)
{
    sched_fanout_free(w->core);
    for (struct simulated_shard *s = w->shards; s < w->shards + SHARDS; s++) {
        size_t it = 0;
        for (struct stored_row *row; (row = pr_map_next(&s->rows, &it, NULL)) != NULL;) {
            pr_buf_fini(&row->bytes);
            pr_free(row);
        }
        pr_map_fini(&s->rows);
        pr_buf_fini(&s->round);
        pr_free(s->events);
    }
    pr_free(w->servers);
    pr_free(w->flights);
    pr_free(w);
}

static void happen(struct world *w, size_t tenant, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct simulated_shard *s = &w->shards[pr_rng_below(&w->rng, SHARDS)];
        bool owed = w->servers[tenant].object.revision != 0;
        PR_ARRAY_GROW(s->events, s->n, s->cap, 1024);
        s->events[s->n++] = (struct logged){.tenant = (uint32_t)tenant, .time_ms = w->now_ms, .owed = owed};
        w->servers[tenant].owed += owed;
    }
}

/* ---- servers ---- */

static void receive(struct world *w, struct server *server, struct pr_slice lines)
{
    uint64_t last[SHARDS] = {0};
    while (lines.len > 0) {
        uint64_t id = 0;
        assert_int_equal(pr_parse_u64(pr_slice_cut(lines, '\n', &lines), UINT64_MAX, &id), 0);
        struct logged *l = &w->shards[id % SHARDS].events[id / SHARDS - 1];
        assert_true(l->owed && &w->servers[l->tenant] == server && id > last[id % SHARDS]);
        last[id % SHARDS] = id;
        server->repeats += l->got;
        server->got += !l->got;
        server->worst_delay_ms = PR_MAX(server->worst_delay_ms, w->now_ms - l->time_ms);
        l->got = true;
    }
}

/* A picky server refuses one event in 97. */
static bool has_bad_event(struct pr_slice lines)
{
    for (uint64_t id = 0; lines.len > 0 && pr_parse_u64(pr_slice_cut(lines, '\n', &lines), UINT64_MAX, &id) == 0;)
        if (id % 97 == 0)
            return true;
    return false;
}

static void end_requests(struct world *w)
{
    for (size_t i = w->n_flights; i-- > 0;) {
        const struct flight f = w->flights[i];
        struct outlet_failure failure = {0};
        int rc = f.manner == REFUSES || f.manner == HANGS ? PR_EIO : 0;
        if (f.ends_ms > w->now_ms)
            continue;
        if (f.manner == WANTS_FEW && f.request->batch.n > 5)
            rc = PR_ETOOBIG;
        if (f.manner == REJECTS || (f.manner == PICKY && has_bad_event(pr_buf_slice(&f.request->batch.lines))))
            rc = PR_EINVAL;
        if (f.manner == THROTTLES && w->now_ms < f.server->served_ms + 1000)
            rc = PR_EAGAIN;
        if (rc == 0) {
            receive(w, f.server, pr_buf_slice(&f.request->batch.lines));
            f.server->served_ms = w->now_ms;
        }
        if (f.manner == SLOW_FOR_EACH && f.request->batch.n * EACH_MS > TIMEOUT_MS)
            rc = PR_ETIMEOUT;
        if (rc != 0)
            pr_buf_str(&failure.why, "no");
        w->flights[i] = w->flights[--w->n_flights];
        sched_fanout_ended(w->core, f.request, rc, &failure);
        pr_buf_fini(&failure.why);
    }
}

static void start_requests(struct world *w)
{
    static const uint64_t takes_ms[] = {[SLOW] = 3000, [HANGS] = TIMEOUT_MS, [SLOW_FOR_EACH] = 0};
    for (struct fanout_request *r; (r = sched_fanout_next(w->core)) != NULL;) {
        uint32_t tenant = 0;
        assert_int_equal(pr_parse_u32(pr_slice_head(r->webhook, r->webhook.len - 2), UINT32_MAX, &tenant), 0);
        struct server *s = &w->servers[tenant];
        assert_true(w->n_flights < w->limits.connections && r->batch.n > 0);
        uint64_t ms =
            s->manner == SLOW_FOR_EACH ? PR_MIN(r->batch.n * EACH_MS, (size_t)TIMEOUT_MS) : takes_ms[s->manner];
        w->flights[w->n_flights++] = (struct flight){r, s, s->manner, w->now_ms + ms};
        s->requests++;
    }
}

static void tick(struct world *w)
{
    w->now_ms += TICK_MS;
    sched_fanout_time(w->core, world_now(w));
    end_requests(w);
    for (uint32_t i = 0; i < SHARDS; i++) {
        struct simulated_shard *s = &w->shards[i];
        bool more = true;
        for (size_t step = 0; more && step < STEPS_IN_TICK; step++) {
            more = sched_fanout_read_new(w->core, i);
            more = sched_fanout_expire(w->core, i, s->horizon) || more;
            more = sched_fanout_catch_up(w->core, i) || more;
        }
        if (s->round.len > 0) {
            commit(w, s, 100);
            sched_fanout_rows_stored(w->core, i);
        }
        sched_fanout_rows(w->core, i, &s->round);
    }
    start_requests(w);
}

static void pass(struct world *w, uint64_t ms)
{
    for (uint64_t i = 0; i < ms / TICK_MS; i++)
        tick(w);
}

static struct fanout_status status_of(const struct world *w, size_t tenant)
{
    struct fanout_status status;
    struct pr_bits all = {0};
    for (uint32_t i = 0; i < SHARDS; i++)
        pr_bits_add(&all, i);
    sched_fanout_status(w->core, &w->servers[tenant].object, &all, &status);
    return status;
}

static void ask_again(struct world *w, size_t tenant)
{
    struct cust_object *o = &w->servers[tenant].object;
    o->as_webhook.resend = o->revision;
    o->revision = ++w->revision;
    tell(w, w->revision - 1, w->revision);
}

/* All servers are mended, and ask for what they have refused. Then each gets all its events, and nothing is left in
 * memory or in the rows. */
static void expect_all_to_arrive(struct world *w)
{
    uint64_t lacking = 1;
    for (size_t i = 0; i < w->n_servers; i++)
        w->servers[i].manner = QUICK;
    for (size_t round = 0; lacking > 0; round++) {
        assert_true(round < 200);
        pass(w, 2000);
        lacking = 0;
        for (size_t i = 0; i < w->n_servers; i++) {
            uint64_t aside = w->servers[i].object.revision == 0 ? 0 : status_of(w, i).set_aside;
            lacking += w->servers[i].owed - w->servers[i].got + aside;
            if (aside > 0)
                ask_again(w, i);
        }
    }
    pass(w, TIMEOUT_MS + w->limits.retry_max_ms + 10000);
    assert_int_equal(sched_fanout_gauges(w->core).bytes, 0);
    for (size_t i = 0; i < SHARDS; i++) {
        assert_int_equal(pr_map_count(&w->shards[i].rows), 1);
        assert_int_equal(needed(&w->shards[i]), w->shards[i].n + 1);
    }
}

#endif
