/* run_lane SCRIPT: replays a text file against the deliverer's book of a lane (deliverer/core/lane.h): shards, nodes, jobs,
 * results. There is one destination; its slots come with GRANT and last.
 *
 *   NODE N SHARD leads TERM = first|known|void    what node N says; first: results and inventory are owed to it
 *   NODE N SHARD follows
 *   CONTACT SHARD TERM                            any other word of the leader of that term
 *   LOST N                                        the connection to a node is made anew
 *   DEMAND SHARD TERM BACKLOG
 *   GRANT SLOTS
 *   JOB NAME SHARD TERM = ok|stale|duplicate|refused     a name that is there already: the same attempt again
 *   TURN                                          connections open, jobs start
 *   DOT NAME | DONE NAME | CANCEL NAME = cut|left | ACK NAME = taken|unknown
 *   IS NAME ready|started|dot|done|gone
 *   HELD SHARD [NAME...]                          the inventory, in this order
 *   LEADER SHARD NODE|none | TERM SHARD TERM
 *   FLUSH | CREDITS                               what is to be sent; followed by one line for each, in order:
 *   -> RETURN NAME no_slot|draining|stale_term|cancelled | -> RESULT NAME NODE; -> CREDIT SHARD NODE JOBS
 *   T+MS                                          time passes, in steps of 100 ms with a tick and a turn each; what is cut:
 *   -> ABORT NAME */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/slice.h"
#include "deliverer/core/lane.h"

enum { JOBS = 64, CONNS = 64, WORDS = 10, TICK_MS = 100, EPOCH = 1, TTL_MS = 24 * 3600 * 1000 };

struct work {
    struct dlv_job job; /* first */
    char name[16];
    bool held; /* by the lane */
};

struct run {
    const char *path;
    unsigned line;
    struct dlv_lane *lane;
    pr_mono now;
    struct work works[JOBS];
    size_t n;
    struct dlv_conn conns[CONNS];
    size_t n_conns;
    uint64_t next_seq;
    struct pr_buf said;
};

static const struct pr_slice dest = {"dst.example", 11}, pool = {"default", 7};

static void fail(const struct run *r, const char *what, struct pr_slice detail)
{
    (void)fprintf(stderr, "%s:%u: %s: %.*s\n", r->path, r->line, what, PR_SLICE_ARG(detail));
    exit(1);
}

static uint64_t number(const struct run *r, struct pr_slice s)
{
    uint64_t v;
    if (pr_parse_u64(s, UINT64_MAX, &v) != 0)
        fail(r, "not a number", s);
    return v;
}

static uint32_t small(const struct run *r, struct pr_slice s)
{
    return (uint32_t)number(r, s);
}

static void expect(const struct run *r, struct pr_slice word, const char *is)
{
    if (!pr_slice_eq_str(word, is))
        fail(r, "it is otherwise", pr_slice_str(is));
}

static struct work *find(struct run *r, struct pr_slice name)
{
    for (size_t i = 0; i < r->n; i++)
        if (pr_slice_eq_str(name, r->works[i].name))
            return &r->works[i];
    return NULL;
}

static struct work *get(struct run *r, struct pr_slice name)
{
    struct work *w = find(r, name);
    if (w == NULL)
        fail(r, "no such job", name);
    return w;
}

static const char *name_of(const struct dlv_job *job)
{
    return ((const struct work *)job)->name;
}

/* --- events --- */

static void on_node(struct run *r, const struct pr_slice *w)
{
    bool leads = pr_slice_eq_str(w[3], "leads");
    uint64_t term = leads ? number(r, w[4]) : 0;
    uint32_t shard = small(r, w[2]);
    bool known = dlv_lane_leader(r->lane, shard) == small(r, w[1]) && dlv_lane_term(r->lane, shard) == term;
    bool first = dlv_lane_hears(r->lane, small(r, w[1]), shard, term, leads, r->now);
    if (leads)
        expect(r, w[6], first ? "first" : known ? "known" : "void");
}

static void on_job(struct run *r, const struct pr_slice *w)
{
    static const char *const admits[] = {"ok", "stale", "duplicate", "refused"};
    struct work *old = find(r, w[1]);
    if (r->n == JOBS)
        fail(r, "too many jobs", w[1]);
    struct work *job = &r->works[r->n];
    *job = (struct work){.job = {.shard = small(r, w[2]), .term = number(r, w[3])}};
    job->job.ref = old != NULL ? old->job.ref : (struct dlv_ref){.msg_id = r->n + 1, .group = 0, .attempt_id = 1000 + r->n};
    enum dlv_admit admit = dlv_lane_add(r->lane, &job->job, dest, pool, r->now);
    expect(r, w[5], admits[admit]);
    if (admit != DLV_ADMIT_OK)
        return;
    if (old != NULL)
        old->name[0] = '\0';
    (void)snprintf(job->name, sizeof job->name, "%.*s", PR_SLICE_ARG(w[1]));
    job->held = true;
    r->n++;
}

static void on_grant(struct run *r, const struct pr_slice *w)
{
    struct dlv_want wants[4];
    struct dlv_grant g = {.destination = dest, .pool = pool, .seq = ++r->next_seq, .slots = small(r, w[1])};
    uint64_t epoch, t_seq;
    bool full;
    dlv_lane_gate_epoch(r->lane, 0, EPOCH, r->now);
    (void)dlv_lane_gate_request(r->lane, 0, wants, PR_ARRAY_LEN(wants), &epoch, &t_seq, &full, r->now);
    if (!dlv_lane_gate_grant(r->lane, 0, EPOCH, t_seq, TTL_MS, &g, 1, r->now))
        fail(r, "the grant is not taken", w[1]);
}

static struct dlv_conn *free_conn(struct run *r)
{
    for (size_t i = 0; i < CONNS; i++)
        if (r->conns[i].dest == NULL)
            return &r->conns[i];
    fail(r, "too many connections", pr_slice_str(""));
    return NULL;
}

/* All jobs of an aborted connection are undecided: they go back to the queue of the lane, or are decided as aborted. */
static void on_abort(struct run *r, struct dlv_conn *conn)
{
    for (size_t i = 0; i < r->n; i++) {
        struct dlv_job *job = &r->works[i].job;
        if (!r->works[i].held || job->conn != conn)
            continue;
        pr_buf_printf(&r->said, "-> ABORT %s\n", r->works[i].name);
        dlv_lane_done(r->lane, job, DLV_SITE_UNTOUCHED, pr_slice_str("aborted"));
    }
    dlv_lane_closed(r->lane, conn, r->now);
}

static void turn(struct run *r)
{
    struct dlv_lane_action a;
    while (dlv_lane_next(r->lane, &a, r->now)) {
        if (a.type == DLV_LANE_OPEN) {
            struct dlv_conn *conn = free_conn(r);
            dlv_lane_open(r->lane, conn, a.dest, r->now);
            dlv_lane_ready(r->lane, conn, r->now);
        } else if (a.type == DLV_LANE_ABORT) {
            on_abort(r, a.conn);
        } else if (a.type == DLV_LANE_QUIT && a.conn->jobs == 0) {
            dlv_lane_closed(r->lane, a.conn, r->now);
        }
    }
}

static void on_done(struct run *r, struct dlv_job *job)
{
    struct dlv_conn *conn = job->conn;
    dlv_lane_dot(r->lane, job);
    dlv_lane_done(r->lane, job, DLV_SITE_OK, pr_slice_str(""));
    if (conn->jobs == 0)
        dlv_lane_idle(r->lane, conn, r->now);
}

static void on_ack(struct run *r, const struct pr_slice *w)
{
    struct work *job = get(r, w[1]);
    bool taken = dlv_lane_ack(r->lane, job->job.shard, &job->job.ref) != NULL;
    expect(r, w[3], taken ? "taken" : "unknown");
    job->held = job->held && !taken;
}

static void on_flush(struct run *r)
{
    static const char *const reasons[] = {"no_slot", "draining", "stale_term", "cancelled"};
    struct dlv_job *job;
    while ((job = dlv_lane_next_return(r->lane)) != NULL) {
        pr_buf_printf(&r->said, "-> RETURN %s %s\n", name_of(job), reasons[job->reason]);
        ((struct work *)job)->held = false;
    }
    while ((job = dlv_lane_next_result(r->lane, r->now)) != NULL)
        pr_buf_printf(&r->said, "-> RESULT %s %u\n", name_of(job), dlv_lane_leader(r->lane, job->shard));
}

static void on_credits(struct run *r)
{
    struct dlv_credit c;
    while (dlv_lane_next_credit(r->lane, &c))
        pr_buf_printf(&r->said, "-> CREDIT %u %u %llu\n", c.shard, dlv_lane_leader(r->lane, c.shard),
                      (unsigned long long)c.jobs_allowed);
}

static void on_is(struct run *r, const struct pr_slice *w)
{
    static const char *const phases[] = {"ready", "started", "dot", "done"};
    const struct work *job = get(r, w[1]);
    expect(r, w[2], job->held ? phases[job->job.phase] : "gone");
}

static void on_held(struct run *r, const struct pr_slice *w, size_t n)
{
    size_t i = 2;
    for (struct dlv_job *job = NULL; (job = dlv_lane_shard_next(r->lane, small(r, w[1]), job)) != NULL; i++) {
        if (i >= n)
            fail(r, "holds also", pr_slice_str(name_of(job)));
        expect(r, w[i], name_of(job));
    }
    if (i < n)
        fail(r, "does not hold", w[i]);
}

static void pass(struct run *r, uint64_t ms)
{
    for (uint64_t end = r->now.ms + ms; r->now.ms < end;) {
        r->now = pr_mono_add(r->now, TICK_MS);
        dlv_lane_tick(r->lane, r->now);
        turn(r);
    }
}

static void on_cancel(struct run *r, const struct pr_slice *w)
{
    expect(r, w[3], dlv_lane_cancel(r->lane, &get(r, w[1])->job) ? "cut" : "left");
}

static void on_leader(struct run *r, const struct pr_slice *w)
{
    uint32_t is = dlv_lane_leader(r->lane, small(r, w[1]));
    if (is != (pr_slice_eq_str(w[2], "none") ? DLV_NO_NODE : small(r, w[2])))
        fail(r, "another leader", w[1]);
}

static void on_event(struct run *r, struct pr_slice line)
{
    struct pr_slice w[WORDS] = {{NULL, 0}}, rest = line;
    size_t n = 0;
    while ((rest = pr_slice_trim(rest)).len > 0 && n < WORDS)
        w[n++] = pr_slice_cut(rest, ' ', &rest);
    if (pr_slice_eq_str(w[0], "NODE"))
        on_node(r, w);
    else if (pr_slice_eq_str(w[0], "CONTACT"))
        dlv_lane_contact(r->lane, small(r, w[1]), number(r, w[2]), r->now);
    else if (pr_slice_eq_str(w[0], "LOST"))
        dlv_lane_lost(r->lane, small(r, w[1]));
    else if (pr_slice_eq_str(w[0], "DEMAND"))
        dlv_lane_demand(r->lane, small(r, w[1]), number(r, w[2]), dest, pool, small(r, w[3]), 1, r->now);
    else if (pr_slice_eq_str(w[0], "GRANT"))
        on_grant(r, w);
    else if (pr_slice_eq_str(w[0], "JOB"))
        on_job(r, w);
    else if (pr_slice_eq_str(w[0], "TURN"))
        turn(r);
    else if (pr_slice_eq_str(w[0], "DOT"))
        dlv_lane_dot(r->lane, &get(r, w[1])->job);
    else if (pr_slice_eq_str(w[0], "DONE"))
        on_done(r, &get(r, w[1])->job);
    else if (pr_slice_eq_str(w[0], "CANCEL"))
        on_cancel(r, w);
    else if (pr_slice_eq_str(w[0], "ACK"))
        on_ack(r, w);
    else if (pr_slice_eq_str(w[0], "IS"))
        on_is(r, w);
    else if (pr_slice_eq_str(w[0], "HELD"))
        on_held(r, w, n);
    else if (pr_slice_eq_str(w[0], "LEADER"))
        on_leader(r, w);
    else if (pr_slice_eq_str(w[0], "FLUSH"))
        on_flush(r);
    else if (pr_slice_eq_str(w[0], "CREDITS"))
        on_credits(r);
    else if (pr_slice_starts(w[0], PR_SLICE_LIT("T+")))
        pass(r, number(r, pr_slice_from(w[0], 2)));
    else if (!pr_slice_eq_str(w[0], "TERM"))
        fail(r, "what is that", line);
    else if (dlv_lane_term(r->lane, small(r, w[1])) != number(r, w[2]))
        fail(r, "another term", w[1]);
}

static void on_expected(struct run *r, struct pr_slice line)
{
    struct pr_slice rest, said = pr_slice_cut(pr_buf_slice(&r->said), '\n', &rest);
    if (!pr_slice_eq(said, line))
        fail(r, "expected otherwise; said", said);
    pr_buf_consume(&r->said, said.len + 1);
}

/* Everything ends, so that the book may be closed. */
static void end(struct run *r)
{
    for (size_t i = 0; i < r->n; i++) {
        struct dlv_job *job = &r->works[i].job;
        if (r->works[i].held && (job->phase == DLV_PHASE_STARTED || job->phase == DLV_PHASE_DOT))
            on_done(r, job);
    }
    dlv_lane_drain(r->lane);
    turn(r);
    for (struct dlv_job *job; (job = dlv_lane_next_return(r->lane)) != NULL;)
        ((struct work *)job)->held = false;
    for (size_t i = 0; i < r->n; i++)
        if (r->works[i].held)
            (void)dlv_lane_ack(r->lane, r->works[i].job.shard, &r->works[i].job.ref);
    for (size_t i = 0; i < CONNS; i++)
        if (r->conns[i].dest != NULL)
            dlv_lane_closed(r->lane, &r->conns[i], r->now);
    if (!dlv_lane_empty(r->lane))
        fail(r, "something is left", pr_slice_str("in the lane"));
    dlv_lane_free(r->lane);
    pr_buf_fini(&r->said);
}

int main(int argc, char **argv)
{
    char text[512];
    FILE *f = argc == 2 ? fopen(argv[1], "r") : NULL;
    if (f == NULL) {
        (void)fprintf(stderr, "usage: %s SCRIPT\n", argv[0]);
        return 2;
    }
    struct run *r = pr_new(struct run);
    r->path = argv[1];
    r->now = (pr_mono){1000000};
    r->lane = dlv_lane_new(&dlv_lane_defaults, r->now);
    while (fgets(text, sizeof text, f) != NULL) {
        struct pr_slice line = pr_slice_str(text);
        r->line++;
        if (line.len > 0 && line.ptr[line.len - 1] == '\n')
            line.len--;
        if (line.len == 0 || line.ptr[0] == '#')
            continue;
        if (pr_slice_starts(line, PR_SLICE_LIT("->"))) {
            on_expected(r, line);
            continue;
        }
        if (r->said.len > 0)
            fail(r, "not expected", pr_buf_slice(&r->said));
        on_event(r, line);
    }
    if (r->said.len > 0)
        fail(r, "not expected", pr_buf_slice(&r->said));
    end(r);
    (void)fclose(f);
    pr_free(r);
    return 0;
}
