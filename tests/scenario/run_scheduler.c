/* run_scheduler FILE.scn...: replays text files against the scheduler core and the gate core.
 *
 *   # comment
 *   > event key=value ...     feeds an event
 *   < action key=value ...    the next action must read exactly so
 *   ? question = answer       looks in
 *   T+30s  T+150ms  T+5m      time passes; the cores are ticked at their deadlines
 *
 * Actions that no line expects fail the run. Times in lines are milliseconds from the start of the file. The runner keeps
 * a little store of rows for scans: `put` only stores, `file` stores and tells the core, `gone` takes away and tells.
 * Attempts are named by their order: attempt=2 is the second that was issued in the file. */
#include "scheduler/core/watchdog.h"
#include "scheduler/script.h"
#include "tests/support/support.h"

static struct sched_row row_of(const struct run *r)
{
    return (struct sched_row){.flow = (uint32_t)num_or(r, "flow", 1),
                              .key = {at(num_or(r, "due", since(r->now.wall.ms))), num(r, "msg"),
                                      (uint32_t)num_or(r, "group", 0)},
                              .attempt = (uint32_t)num_or(r, "tries", 0),
                              .n_rcpts = 1,
                              .size_bytes = num_or(r, "size", 1000)};
}

static void store_row(struct run *r, const struct sched_row *row)
{
    if (r->n_rows == ROWS_MAX)
        fail(r, "too many rows", (struct pr_slice){NULL, 0});
    r->rows[r->n_rows++] = *row;
}

static struct sched_row *stored(struct run *r)
{
    for (size_t i = 0; i < r->n_rows; i++)
        if (r->rows[i].key.msg_id == num(r, "msg") && r->rows[i].key.group == num_or(r, "group", 0))
            return &r->rows[i];
    fail(r, "no such row", word(r, "msg"));
    return NULL;
}

static void ev_group(struct run *r)
{
    (void)snprintf(r->grouped, sizeof r->grouped, "%.*s", PR_SLICE_ARG(word(r, "dest")));
    sched_regroup(r->sched);
}

static void ev_start(struct run *r)
{
    if (r->sched == NULL)
        r->sched = sched_new(&r->cfg, &sched_says, r);
    else
        sched_stop(r->sched);
    sched_start(r->sched, r->now, num(r, "term"));
}

static void ev_flow(struct run *r)
{
    struct sched_flow_spec spec = {.flow = (uint32_t)num_or(r, "id", 1),
                                   .tenant = text_or(r, "tenant", "default"),
                                   .class_ = MAIL_CLASS_NORMAL,
                                   .pool = PR_SLICE_LIT("default"),
                                   .destination = text_or(r, "dest", "a.example"),
                                   .cold = flag(r, "cold")};
    struct pr_slice class_ = text_or(r, "class", "normal");
    if (pr_slice_eq_str(class_, "transactional"))
        spec.class_ = MAIL_CLASS_TRANSACTIONAL;
    else if (pr_slice_eq_str(class_, "bulk"))
        spec.class_ = MAIL_CLASS_BULK;
    sched_flow_added(r->sched, r->now, &spec);
}

static void ev_leases_done(struct run *r) { sched_leases_done(r->sched, r->now); }
static void ev_stop(struct run *r) { sched_stop(r->sched); }

static void ev_put(struct run *r)
{
    struct sched_row row = row_of(r);
    for (uint64_t i = 0; i < num_or(r, "count", 1); i++, row.key.msg_id++)
        store_row(r, &row);
}

static void ev_file(struct run *r)
{
    struct sched_row row = row_of(r);
    for (uint64_t i = 0; i < num_or(r, "count", 1); i++, row.key.msg_id++) {
        store_row(r, &row);
        sched_row_filed(r->sched, r->now, &row);
    }
}

static void ev_gone(struct run *r)
{
    struct sched_row *row = stored(r), copy = *row;
    *row = r->rows[--r->n_rows];
    sched_row_gone(r->sched, r->now, copy.flow, &copy.key);
}

static void ev_retry(struct run *r) { sched_retry_row(r->sched, r->now, stored(r)); }

static void ev_propose(struct run *r)
{
    struct sched_row row = row_of(r);
    struct sched_issue issue;
    if (sched_propose(r->sched, r->now, &row, (uint32_t)num_or(r, "lane", 0), &issue) != 0) {
        say(r, "no");
        return;
    }
    remember(r, &issue);
    say(r, "proposed msg=%" PRIu64 " lane=%u", issue.ref.msg_id, issue.lane);
}

static void ev_abort(struct run *r)
{
    struct sched_ref ref = attempt(r);
    sched_propose_abort(r->sched, r->now, &ref);
}

static void ev_issued(struct run *r)
{
    struct sched_ref ref = attempt(r);
    sched_issue_done(r->sched, r->now, &ref, !flag(r, "refused"));
}

static void ev_lane(struct run *r)
{
    sched_lane_up(r->sched, r->now, (uint32_t)num(r, "lane"), num_or(r, "holder", num(r, "lane")), num_or(r, "boot", 1),
                  (uint32_t)num_or(r, "max", 1000));
}

static void ev_lane_down(struct run *r) { sched_lane_down(r->sched, r->now, (uint32_t)num(r, "lane")); }

static void ev_credit(struct run *r)
{
    sched_credit(r->sched, r->now, (uint32_t)num_or(r, "lane", 1), text_or(r, "dest", "a.example"), PR_SLICE_LIT("default"),
                 num(r, "jobs"));
}

static void ev_returned(struct run *r)
{
    struct sched_ref ref = attempt(r);
    sched_returned(r->sched, r->now, (uint32_t)num_or(r, "lane", 1), &ref, 1,
                   flag(r, "draining") ? SCHED_RETURN_DRAINING : SCHED_RETURN_NO_SLOT);
}

static void ev_lease(struct run *r)
{
    struct sched_lease lease = {.row = *stored(r), .attempt_id = num(r, "attempt"), .holder = num(r, "holder"),
                                .boot_id = num_or(r, "boot", 1)};
    if (r->n_attempts == ATTEMPTS_MAX)
        fail(r, "too many attempts", (struct pr_slice){NULL, 0});
    r->attempts[r->n_attempts++] = (struct sched_ref){lease.row.key.msg_id, lease.row.key.group, lease.attempt_id};
    sched_lease_found(r->sched, r->now, &lease);
}

static void ev_inventory(struct run *r)
{
    struct sched_inventory_item item = {.done = flag(r, "done")};
    size_t n = word(r, "attempt").ptr != NULL;
    if (n > 0)
        item.ref = attempt(r);
    if (flag(r, "goodbye"))
        sched_lane_goodbye(r->sched, r->now, (uint32_t)num_or(r, "lane", 1));
    sched_inventory(r->sched, r->now, (uint32_t)num_or(r, "lane", 1), &item, n, flag(r, "last"));
}

static void ev_result(struct run *r)
{
    struct sched_result result = {.ref = attempt(r), .lane = (uint32_t)num_or(r, "lane", 1),
                                  .pending_left = flag(r, "pending"), .aborted = flag(r, "aborted"),
                                  .site_failure = flag(r, "site"),
                                  .expiry = {word(r, "expiry").ptr == NULL ? 0 : at(num(r, "expiry"))}};
    struct sched_decision d;
    int rc = sched_result(r->sched, r->now, &result, &d);
    if (rc != 0)
        say(r, rc == PR_EEXIST ? "drop" : "acknowledge");
    else if (!result.pending_left)
        say(r, "commit current=%d", d.current);
    else if (d.expire)
        say(r, "commit current=%d expire", d.current);
    else
        say(r, "commit current=%d due=%" PRIu64, d.current, since(d.next_due_ms));
}

static void ev_result_done(struct run *r)
{
    struct sched_ref ref = attempt(r);
    sched_result_done(r->sched, r->now, &ref, !flag(r, "failed"));
}

static void ev_flush(struct run *r)
{
    uint64_t rows = sched_waiting(r->sched, text_or(r, "dest", ""));
    sched_flush(r->sched, r->now, text_or(r, "dest", ""));
    say(r, "flushed rows=%" PRIu64, rows);
}

static void ev_move(struct run *r)
{
    sched_flow_moved(r->sched, r->now, (uint32_t)num_or(r, "flow", 1), text_or(r, "dest", ""),
                     text_or(r, "pool", "default"));
}

static void ev_flow_gone(struct run *r) { sched_flow_gone(r->sched, r->now, (uint32_t)num_or(r, "flow", 1)); }
static void ev_show_scans(struct run *r) { r->show_scans = true; }

static bool is_named(void *data, const struct sched_dest_ref *dest) { return pr_slice_eq(dest->destination, text_or(data, "reason", "")); }

/* watch [reason=DESTINATION] */
static void ev_watch(struct run *r)
{
    struct sched_stuck x;
    sched_watch(r->sched, r->now, is_named, r, &x);
    if (x.paths > 0)
        say(r, "stuck paths=%" PRIu64 " largest=%.*s", x.paths, PR_SLICE_ARG(x.largest.destination));
    if (x.held > 0)
        say(r, "stuck held=%" PRIu64, x.held);
}

static void ev_rate(struct run *r) { sched_dest_has_rate(r->sched, r->now, word(r, "dest"), PR_SLICE_LIT("default")); }
static void ev_explained(struct run *r) { sched_watch_explained(r->sched, word(r, "dest"), PR_SLICE_LIT("default")); }

static void ev_set(struct run *r)
{
    r->cfg.jobs_max = num_or(r, "jobs_max", r->cfg.jobs_max);
    r->cfg.inflight_max = num_or(r, "inflight_max", r->cfg.inflight_max);
    r->cfg.window_min = (unsigned)num_or(r, "window_min", r->cfg.window_min);
    r->cfg.retry_jitter_percent = (unsigned)num_or(r, "jitter", r->cfg.retry_jitter_percent);
    r->gate_cfg.holder_slots = (unsigned)num_or(r, "holder_slots", r->gate_cfg.holder_slots);
    if (r->sched != NULL)
        sched_configure(r->sched, &r->cfg);
}

static void ev_gate(struct run *r)
{
    uint64_t members[2] = {num_or(r, "member", 0), num_or(r, "member2", 0)};
    sched_gate_free(r->gate);
    r->gate = sched_gate_new(&r->gate_cfg, &gate_says, r, r->now, (uint32_t)num(r, "epoch"), members,
                       (size_t)(members[0] != 0) + (members[1] != 0), !flag(r, "unknown"));
}

static void ev_limit(struct run *r)
{
    struct pr_slice d = word(r, "dest");
    size_t i = 0;
    while (i < r->n_limits && !pr_slice_eq_str(d, r->limits[i].destination))
        i++;
    if (i == PATHS_MAX || d.len >= sizeof r->limits[i].destination)
        fail(r, "too many limits", d);
    r->n_limits = i == r->n_limits ? i + 1 : r->n_limits;
    memcpy(r->limits[i].destination, d.ptr, d.len);
    r->limits[i].destination[d.len] = '\0';
    r->limits[i].limit = (struct gate_limit){.connections = (uint32_t)num(r, "connections"), .messages_per_connection = 100,
                                             .recipients_per_message = 100, .rate_count = num_or(r, "rate", 0), .rate_per_ms = 1000};
    struct pr_slice provider = pr_slice_head(text_or(r, "provider", ""), GATE_PROVIDER_MAX);
    memcpy(r->limits[i].provider, provider.ptr, provider.len);
    r->limits[i].provider[provider.len] = '\0';
    r->limits[i].limit.provider = pr_slice_str(r->limits[i].provider);
    if (r->gate != NULL)
        sched_gate_limits_changed(r->gate, r->now);
}

static void ev_gate_up(struct run *r) { sched_gate_lane_up(r->gate, r->now, num(r, "holder"), num_or(r, "boot", 1)); }

static void ev_want(struct run *r)
{
    uint64_t holder = num(r, "holder");
    struct pr_slice dest = text_or(r, "dest", "a.example");
    struct gate_want w = {.destination = dest, .pool = PR_SLICE_LIT("default"), .open = (uint32_t)num_or(r, "open", 0),
                          .wants = (uint32_t)num_or(r, "wants", 0),
                          .acked_seq = flag(r, "ack") ? *last_seq(r, holder, dest) : flag(r, "old"),
                          .ok = (uint32_t)num_or(r, "ok", 0), .site_failures = (uint32_t)num_or(r, "failures", 0)};
    w.accepted = w.open;
    sched_gate_request(r->gate, r->now, holder, num_or(r, "boot", 1), (uint32_t)num_or(r, "epoch", sched_gate_epoch(r->gate)),
                 ++r->t_seq, flag(r, "full"), &w, flag(r, "nothing") ? 0 : 1);
}

static void ev_gate_flush(struct run *r)
{
    say(r, "flushed paths=%zu", sched_gate_flush(r->gate, r->now, text_or(r, "dest", "")));
}

/* dest=, source= or provider= of the gate; tenant= of the scheduler core. */
static enum gate_stop stop_of(const struct run *r, struct pr_slice *ret_name)
{
    static const char *const words[] = {[GATE_STOP_SOURCE] = "source", [GATE_STOP_PROVIDER] = "provider"};
    for (int what = GATE_STOP_SOURCE; what <= GATE_STOP_PROVIDER; what++)
        if ((*ret_name = word(r, words[what])).ptr != NULL)
            return (enum gate_stop)what;
    *ret_name = text_or(r, "dest", "a.example");
    return GATE_STOP_DESTINATION;
}

static void ev_suspend(struct run *r)
{
    uint64_t ms = num_or(r, "for", 0);
    struct pr_slice name = word(r, "tenant");
    if (name.ptr != NULL) {
        sched_suspend_tenant(r->sched, r->now, name, ms == 0 ? PR_MONO_NEVER : pr_mono_add(r->now.mono, ms));
        return;
    }
    enum gate_stop what = stop_of(r, &name);
    sched_gate_suspend(r->gate, r->now, what, name, ms == 0 ? PR_MONO_NEVER : pr_mono_add(r->now.mono, ms));
}

static void ev_resume(struct run *r)
{
    struct pr_slice name = word(r, "tenant");
    if (name.ptr != NULL) {
        sched_resume_tenant(r->sched, r->now, name);
        return;
    }
    enum gate_stop what = stop_of(r, &name);
    sched_gate_resume(r->gate, r->now, what, name);
}

static const struct {
    const char *name;
    void (*run)(struct run *r);
} events[] = {
    {"start", ev_start}, {"flow", ev_flow}, {"leases-done", ev_leases_done}, {"put", ev_put}, {"file", ev_file},
    {"gone", ev_gone}, {"retry", ev_retry}, {"propose", ev_propose}, {"abort", ev_abort}, {"issued", ev_issued},
    {"lane", ev_lane}, {"lane-down", ev_lane_down}, {"credit", ev_credit}, {"returned", ev_returned},
    {"lease", ev_lease}, {"inventory", ev_inventory}, {"result", ev_result}, {"result-done", ev_result_done},
    {"flush", ev_flush}, {"move", ev_move}, {"flow-gone", ev_flow_gone}, {"show-scans", ev_show_scans}, {"set", ev_set},
    {"stop", ev_stop}, {"gate", ev_gate}, {"limit", ev_limit}, {"gate-up", ev_gate_up}, {"want", ev_want},
    {"gate-flush", ev_gate_flush}, {"suspend", ev_suspend}, {"resume", ev_resume}, {"group", ev_group},
    {"watch", ev_watch}, {"explained", ev_explained}, {"has-rate", ev_rate},
};

static void settle(struct run *r)
{
    while (r->check_pending) {
        r->check_pending = false;
        sched_checks_done(r->sched, r->now, false);
    }
    if (r->sched != NULL)
        sched_check_invariants(r->sched);
    if (r->gate != NULL)
        sched_gate_check_invariants(r->gate);
}

static void event(struct run *r)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(events); i++) {
        if (pr_slice_eq_str(r->words[0], events[i].name)) {
            events[i].run(r);
            settle(r);
            return;
        }
    }
    fail(r, "no such event", r->words[0]);
}

static uint64_t next_deadline(const struct run *r)
{
    uint64_t t = UINT64_MAX;
    if (r->sched != NULL)
        t = sched_deadline(r->sched).ms;
    if (r->gate != NULL && sched_gate_deadline(r->gate).ms < t)
        t = sched_gate_deadline(r->gate).ms;
    return t;
}

static void pass(struct run *r, uint64_t ms)
{
    uint64_t end = r->now.mono.ms + ms, t;
    while ((t = next_deadline(r)) <= end) {
        uint64_t step = t > r->now.mono.ms ? t - r->now.mono.ms : 0;
        r->now.mono.ms += step;
        r->now.wall.ms += step;
        if (r->sched != NULL && sched_deadline(r->sched).ms <= r->now.mono.ms)
            sched_tick(r->sched, r->now);
        if (r->gate != NULL && sched_gate_deadline(r->gate).ms <= r->now.mono.ms)
            sched_gate_tick(r->gate, r->now);
        settle(r);
    }
    r->now.wall.ms += end - r->now.mono.ms;
    r->now.mono.ms = end;
}

/* Group 1 is left out. */
struct oldest {
    struct run *r;
    uint64_t due, unthrottled_due;
};

static void on_backlog(void *data, const struct sched_backlog *b)
{
    struct oldest *o = data;
    if (sched_says.group(o->r, b->dest->destination) == 1)
        return;
    o->due = PR_MIN(o->due, b->due_ms);
    o->unthrottled_due = PR_MIN(o->unthrottled_due, b->unthrottled_due_ms);
}

static void answer(struct run *r, struct pr_buf *out)
{
    struct sched_dest_info d;
    struct gate_path_info p;
    struct sched_stats s;
    if (pr_slice_eq_str(r->words[0], "where")) {
        pr_buf_str(out, sched_where_names[sched_where(r->sched, num(r, "msg"), (uint32_t)num_or(r, "group", 0))]);
    } else if (pr_slice_eq_str(r->words[0], "stats")) {
        sched_stats(r->sched, &s);
        pr_buf_printf(out, "rows=%" PRIu64 " ready=%zu held=%zu cold=%zu evicted=%" PRIu64, s.rows, s.ready, s.held, s.cold,
                      s.evicted);
    } else if (pr_slice_eq_str(r->words[0], "dest")) {
        if (sched_dest_get(r->sched, text_or(r, "dest", "a.example"), PR_SLICE_LIT("default"), &d) != 0) {
            pr_buf_str(out, "unknown");
            return;
        }
        pr_buf_printf(out, "rows=%" PRIu64 " backlog=%" PRIu64 " inflight=%zu held=%zu", d.rows, d.backlog, d.inflight, d.held);
        if (d.stopped > 0)
            pr_buf_printf(out, " stopped=%" PRIu64 " tenant=%.*s", d.stopped, PR_SLICE_ARG(d.stopped_tenant));
    } else if (pr_slice_eq_str(r->words[0], "group")) {
        struct sched_group_info g = sched_group_rows(r->sched, (unsigned)num_or(r, "id", 1));
        pr_buf_printf(out, "ready=%" PRIu64 " scheduled=%" PRIu64, g.ready, g.scheduled);
    } else if (pr_slice_eq_str(r->words[0], "oldest")) {
        uint32_t cursor = 0;
        struct oldest o = {r, UINT64_MAX, UINT64_MAX};
        do
            sched_backlogs_each(r->sched, &cursor, 1, on_backlog, &o);
        while (cursor != 0);
        if (o.due == UINT64_MAX)
            pr_buf_str(out, "none");
        else
            pr_buf_printf(out, "due=%" PRIu64 "%s", since(o.due), o.unthrottled_due == o.due ? "" : " throttled");
    } else if (pr_slice_eq_str(r->words[0], "path")) {
        if (sched_gate_path_get(r->gate, r->now, text_or(r, "dest", "a.example"), PR_SLICE_LIT("default"), &p) != 0)
            pr_buf_str(out, "unknown");
        else
            pr_buf_printf(out, "%s%s window=%u granted=%u", sched_gate_state_names[p.state],
                          p.stopped ? " stopped" : "", p.window, p.granted);
    } else if (pr_slice_eq_str(r->words[0], "learning")) {
        pr_buf_str(out, sched_gate_learning(r->gate) ? "yes" : "no");
    } else {
        fail(r, "no such question", r->words[0]);
    }
}

static void question(struct run *r, struct pr_slice line)
{
    struct pr_buf got = {0};
    struct pr_slice want, ask = line;
    size_t eq = pr_slice_find_slice(line, PR_SLICE_LIT(" = "));
    if (eq == SIZE_MAX)
        fail(r, "no answer", line);
    ask = pr_slice_head(line, eq);
    want = pr_slice_trim(pr_slice_from(line, eq + 3));
    split(r, ask);
    answer(r, &got);
    if (!pr_slice_eq(pr_buf_slice(&got), want))
        fail(r, "answer is", pr_buf_slice(&got));
    pr_buf_fini(&got);
}

static void run_line(struct run *r, struct pr_slice line)
{
    struct pr_slice rest;
    line = pr_slice_trim(pr_slice_cut(line, '#', &rest));
    if (line.len == 0)
        return;
    char kind = line.ptr[0];
    if (kind == '<') {
        expect(r, pr_slice_trim(pr_slice_from(line, 1)));
        return;
    }
    no_leftovers(r);
    if (kind == '>') {
        split(r, pr_slice_from(line, 1));
        event(r);
    } else if (kind == '?') {
        question(r, pr_slice_from(line, 1));
    } else if (pr_slice_starts(line, PR_SLICE_LIT("T+"))) {
        pass(r, span_of(r, pr_slice_from(line, 2)));
    } else {
        fail(r, "no such line", line);
    }
}

static void run_file(const char *path)
{
    struct run *r = pr_new(struct run);
    char *text = NULL;
    size_t cap = 0;
    ssize_t n;
    FILE *f = fopen(path, "r");
    r->file = path;
    if (f == NULL)
        fail(r, "cannot be read", pr_slice_str(path));
    r->now = (struct pr_now){{1000000}, {at(0)}};
    sched_config_default(&r->cfg);
    r->cfg.retry_jitter_percent = 0;
    sched_gate_config_default(&r->gate_cfg);
    r->gate_cfg.first_window = UINT32_MAX;
    while ((n = getline(&text, &cap, f)) >= 0) {
        r->line++;
        run_line(r, pr_slice_trim(pr_slice(text, (size_t)n - (n > 0 && text[n - 1] == '\n'))));
    }
    no_leftovers(r);
    free(text);
    fclose(f);
    sched_free(r->sched);
    sched_gate_free(r->gate);
    pr_free(r);
}

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        run_file(argv[i]);
    return argc > 1 ? 0 : 2;
}
