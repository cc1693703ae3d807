/* cmd_status.c - status: the daemons and the queue on one screen. */
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/net/start_note.h"
#include "common/conf/delivery/pool_relay.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/commands/status_problems.h"

static const char *why_not_ready(const json_t *o)
{
    enum { NO_SPACE = 4 };
    if (json_array_size(json_object_get(o, "shards")) == 0)
        return ", has no queue yet";
    return cli_api_num(o, "admission") >= NO_SPACE ? ", its disk is full: mail is refused with 452" : ", lacks the leader of a shard";
}

static void node_row(const json_t *o, struct cli_table *t)
{
    cli_table_row(t);
    cli_table_cell(t, "%s", cli_api_str(o, "role"));
    cli_table_cell(t, "%s", cli_api_str(o, "node"));
    cli_table_cell(t, "%s", cli_api_bool(o, "ready") ? "ready" : "NOT READY");
    cli_table_cell(t, "version %s%s", cli_api_str(o, "version"), cli_api_bool(o, "ready") ? "" : why_not_ready(o));
}

/* A process has several lanes, and is shown once. */
static void peer_rows(const json_t *peers, struct cli_table *t)
{
    size_t i, k;
    json_t *p;
    json_array_foreach(peers, i, p) {
        for (k = 0; pr_tree_by_members(json_array_get(peers, k), p, "boot role") != 0;)
            k++;
        if (k < i)
            continue;
        cli_table_row(t);
        cli_table_cell(t, "%s", cli_api_str(p, "role"));
        cli_table_cell(t, "%s", cli_api_str(p, "node"));
        cli_table_cell(t, "connected");
        cli_table_cell(t, "seen %s ago", cli_duration(cli_api_num(p, "last_seen_ms")).text);
    }
}

/* Each node lists its own replicas. */
struct shard_reports {
    const json_t *of[PR_BITS_MAX]; /* that of the leader, if it has answered; NULL: no node has the shard */
    const char *leader[PR_BITS_MAX];
    size_t n, led;
};

static void find_shards(const json_t *nodes, struct shard_reports *ret)
{
    size_t i, k;
    json_t *node, *s;
    *ret = (struct shard_reports){.n = 0};
    json_array_foreach(nodes, k, node)
        json_array_foreach(json_object_get(node, "shards"), i, s) {
            size_t at = cli_api_num(s, "shard") % PR_BITS_MAX;
            if (ret->leader[at] != NULL || (ret->of[at] != NULL && !cli_api_bool(s, "leader")))
                continue;
            ret->n += ret->of[at] == NULL;
            ret->of[at] = s;
            ret->leader[at] = cli_api_bool(s, "leader") ? cli_api_str(node, "node") : NULL;
            ret->led += ret->leader[at] != NULL;
        }
    json_array_foreach(nodes, k, node) /* all replicas of some may be on nodes that do not answer */
        ret->n = PR_MAX(ret->n, (size_t)cli_api_num(node, "cluster_shards"));
}

static void shard_rows(const struct shard_reports *r, bool alone, struct cli_table *t)
{
    for (size_t i = 0; i < PR_BITS_MAX; i++) {
        const json_t *s = r->of[i];
        if (s == NULL)
            continue;
        cli_table_row(t);
        cli_table_cell(t, "%zu", i);
        cli_table_cell(t, "%s", r->leader[i] == NULL ? "NO LEADER" : alone ? "leader" : r->leader[i]);
        cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(s, "term"));
        cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(s, "applied"));
        cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(s, "messages"));
        cli_table_cell(t, "%s", cli_size(cli_api_num(s, "bytes")).text);
    }
}

/* Only leaders count, so without one nobody knows what its shard holds. */
static void queue_line(const json_t *o, size_t n, size_t led, struct pr_buf *out)
{
    const json_t *q = json_object_get(o, "queue");
    if (led == 0)
        pr_buf_str(out, "\nqueue: unknown while no shard has a leader\n");
    else if (led == n && cli_api_num(q, "messages") == 0)
        pr_buf_str(out, "\nqueue: empty\n");
    else
        pr_buf_printf(out, "\nqueue: %llu message%s, %s: %llu ready, %llu scheduled, %llu in flight, %llu held%s\n",
                      (unsigned long long)cli_api_num(q, "messages"), cli_api_num(q, "messages") == 1 ? "" : "s", cli_size(cli_api_num(q, "bytes")).text,
                      (unsigned long long)cli_api_num(q, "ready"), (unsigned long long)cli_api_num(q, "scheduled"),
                      (unsigned long long)cli_api_num(q, "inflight"), (unsigned long long)cli_api_num(q, "held"),
                      led < n ? "; without the shards that have no leader" : "");
    if (cli_api_num(q, "dictionaries") > 0 && cli_api_num(q, "stored_bytes") < cli_api_num(q, "bytes"))
        pr_buf_printf(out, "compressed: to %s\n", cli_size(cli_api_num(q, "stored_bytes")).text);
    if (cli_api_num(q, "kept_messages") > 0)
        pr_buf_printf(out, "kept after delivery: %llu, %s\n", (unsigned long long)cli_api_num(q, "kept_messages"), cli_size(cli_api_num(q, "kept_bytes")).text);
}

/* The share is rounded down, so that a missed objective never looks met. */
static void objective_line(const json_t *o, struct pr_buf *out)
{
    const json_t *hour = json_object_get(o, "hour");
    bool recent = cli_api_num(hour, "on_time") + cli_api_num(hour, "late") > 0;
    const json_t *period = recent ? hour : json_object_get(o, "day");
    unsigned long long on_time = cli_api_num(period, "on_time"), all = on_time + cli_api_num(period, "late");
    unsigned long long waiting = cli_api_num(o, "waiting"), basis_points = all == 0 ? 0 : on_time * 10000 / all;
    if (all + waiting == 0)
        return;
    pr_buf_str(out, "transactional: ");
    if (all > 0)
        pr_buf_printf(out, "%g%% of %llu on time in the last %s%s", (double)basis_points / 100, all, recent ? "hour" : "day", waiting > 0 ? ", " : "");
    if (waiting > 0)
        pr_buf_printf(out, "%llu late and still queued", waiting);
    pr_buf_printf(out, " (objective: %g%% within %s)\n", (double)cli_api_num(o, "basis_points") / 100, cli_duration(cli_api_num(o, "within_ms")).text);
}

static void upgrade_line(const json_t *nodes, struct pr_buf *out)
{
    const json_t *rollback = NULL;
    for (size_t i = 0; rollback == NULL && i < json_array_size(nodes); i++)
        rollback = json_object_get(json_array_get(nodes, i), "rollback");
    if (rollback != NULL && cli_api_bool(rollback, "possible"))
        pr_buf_printf(out, "upgrade: can be rolled back to %s; to finalize it, restart the schedulers without rollback_to\n",
                      cli_api_str(rollback, "to"));
    else if (rollback != NULL)
        pr_buf_printf(out, "upgrade: rollback_to has no effect, because the data is already too new for %s\n", cli_api_str(rollback, "to"));
}

static void pause_line(const json_t *list, struct pr_buf *out)
{
    enum { NAMED_MAX = 5 };
    size_t n = json_array_size(list);
    for (size_t i = 0; i < n && i < NAMED_MAX; i++) {
        const char *scope = cli_api_str(json_array_get(list, i), "scope");
        pr_buf_printf(out, "%s%s ", i == 0 ? "suspended: " : ", ", scope);
        cli_clean(pr_slice_str(cli_api_str(json_array_get(list, i), scope)), out);
    }
    if (n > 0)
        pr_buf_printf(out, "%s (postrider suspensions)\n", n > NAMED_MAX ? " and more" : "");
}

static void print_health(const json_t *o, struct pr_buf *out)
{
    const json_t *health = json_object_get(o, "health"), *p;
    struct pr_buf line = {0};
    size_t i;
    if (health != NULL) {
        pr_buf_printf(out, "health: %s%s", cli_api_str(health, "state"), cli_api_str(health, "reason")[0] == '\0' ? "" : ": ");
        cli_clean(pr_slice_str(cli_api_str(health, "reason")), out);
        pr_buf_char(out, '\n');
    }
    json_array_foreach(json_object_get(o, "problems"), i, p) {
        pr_buf_clear(&line);
        pr_buf_printf(&line, "PROBLEM: %s %s, for %s: %s (%s)", cli_api_str(p, "role"), cli_api_str(p, "node"),
                      cli_duration(cli_api_num(p, "age_ms")).text, cli_api_str(p, "text"), cli_api_str(p, "runbook"));
        pr_buf_str(out, i == 0 ? "\n" : "");
        cli_clean(pr_buf_slice(&line), out);
        pr_buf_char(out, '\n');
    }
    pr_buf_fini(&line);
}

static void print_status(const struct cli *c, const json_t *o, struct pr_buf *out)
{
    static const char *const roles[] = {"ROLE", "NODE", "STATE", "DETAIL", NULL};
    static const char *const shards[] = {">SHARD", "LEADER", ">TERM", ">APPLIED", ">MESSAGES", ">SIZE", NULL};
    struct cli_table t;
    bool headers = !cli_has(c, CLI_NO_HEADERS);
    const json_t *nodes = json_object_get(o, "nodes");
    size_t i;
    json_t *node;
    cli_table_init(&t, roles, headers);
    json_array_foreach(nodes, i, node)
        node_row(node, &t);
    peer_rows(json_object_get(o, "peers"), &t);
    cli_table_row(&t);
    cli_table_end(&t, out);
    pr_buf_char(out, '\n');
    cli_table_init(&t, shards, headers);
    struct shard_reports reports;
    find_shards(nodes, &reports);
    shard_rows(&reports, json_array_size(nodes) == 1, &t);
    cli_table_end(&t, out);
    queue_line(o, reports.n, reports.led, out);
    objective_line(json_object_get(o, "objective"), out);
    upgrade_line(nodes, out);
    if (cli_api_num(o, "restorable_ms") != 0)
        pr_buf_printf(out, "backup: restorable up to %s UTC\n", cli_time(cli_api_num(o, "restorable_ms")).text);
    else if (json_object_get(o, "restorable_ms") != NULL)
        pr_buf_str(out, "backup: none is known to be restorable\n");
    cli_relay_lines(json_object_get(o, "sources"), out);
    pause_line(json_object_get(o, "suspensions"), out);
    print_health(o, out);
}

static int cmd_status_verdict(const struct cli *c, const json_t *o)
{
    (void)c;
    return cli_api_bool(o, "ready") ? CLI_OK : cli_fail(CLI_UNAVAILABLE, "not ready");
}

static void fetch_field(const struct api *a, const char *path, const char *field, json_t *status)
{
    struct api aside = {.config = a->config, .timeout_ms = a->timeout_ms, .quiet = true};
    json_t *answer = NULL;
    if (cli_api_one(&aside, "GET", path, NULL, &answer) == CLI_OK)
        (void)json_object_set(status, field, json_object_get(answer, field));
    json_decref(answer);
}

/* A node that hangs is itself the news, so it is not waited for long. NRPE gives a plug-in ten seconds. */
static int ask_status(struct api *a, const struct cli *c, json_t **ret)
{
    enum { NODE_WAIT_MS = 5000, PLUGIN_MS = 8000 };
    const bool alone = a->config->cluster.n_nodes <= 1;
    if (cli_has(c, CLI_PLUGIN)) {
        const uint64_t all_ms = c->timeout_ms != 0 ? c->timeout_ms : PLUGIN_MS;
        a->deadline_ms = cli_now_ms() + all_ms;
        a->timeout_ms = all_ms * (alone ? 6 : 3) / 8;
    } else if (c->timeout_ms == 0 && !alone) {
        a->timeout_ms = NODE_WAIT_MS;
    }
    return cli_api_one(a, "GET", "/api/v2/status", NULL, ret);
}

/* Appends a line for each daemon of this machine that cannot start, unless a scheduler has reported it. */
static void start_failures(const struct pr_config *config, const json_t *status, struct pr_buf *out)
{
    static const char *const roles[] = {"scheduler", "ingress", "deliverer"};
    struct pr_buf note = {0};
    for (size_t i = 0; config != NULL && i < PR_ARRAY_LEN(roles); i++) {
        if (!pr_start_note_read(config->runtime_dir, roles[i], &note) ||
            cli_api_find(json_object_get(status, "problems"), "text", pr_buf_cstr(&note)) != NULL)
            continue;
        pr_buf_str(out, "PROBLEM: ");
        cli_clean(pr_buf_slice(&note), out);
        pr_buf_char(out, '\n');
    }
    pr_buf_fini(&note);
}

static void note_start_failures(const struct pr_config *config, const json_t *status)
{
    struct pr_buf lines = {0};
    start_failures(config, status, &lines);
    (void)fputs(pr_buf_cstr(&lines), stderr);
    pr_buf_fini(&lines);
}

void cli_note_failures(const struct api *a)
{
    unsigned http_status;
    json_t *o = cli_api_peek(&a->config->admin.scheduler, a->config, "GET", "/api/v1/status", (struct pr_slice){0}, &http_status), *p;
    size_t i;
    json_array_foreach(json_object_get(o, "problems"), i, p)
        if (pr_slice_iends(pr_slice_str(cli_api_str(p, "kind")), PR_SLICE_LIT("_failed")))
            cli_note("PROBLEM: %s", cli_api_str(p, "text"));
    note_start_failures(a->config, o);
    json_decref(o);
}

enum { OK, WARNING, CRITICAL, UNKNOWN };

int cli_status_check_misused(void)
{
    struct pr_buf out = {0};
    pr_buf_str(&out, "POSTRIDER UNKNOWN - wrong arguments: see postrider status --help\n");
    (void)cli_print(&out);
    return UNKNOWN;
}

/* As the Monitoring Plugins' guidelines ask: the first line is the summary, and a bar would begin performance data. */
static int check(struct cli *c)
{
    static const char *const words[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
    struct api a = {0};
    struct pr_buf out = {0}, failures = {0};
    json_t *o = NULL;
    int code = cli_api_init(&a, c), state = CRITICAL;
    if (code == CLI_OK)
        code = ask_status(&a, c, &o);
    start_failures(a.config, o, &failures);
    if (code != CLI_OK && code != CLI_UNAVAILABLE && code != CLI_TIMEOUT)
        state = UNKNOWN;
    else if (failures.len == 0 && strcmp(cli_api_str(json_object_get(o, "health"), "state"), "good") == 0)
        state = json_array_size(json_object_get(o, "problems")) > 0 ? WARNING : OK;
    pr_buf_printf(&out, "POSTRIDER %s - %s", words[state], pr_buf_cstr(&failures));
    if (o == NULL)
        pr_buf_str(&out, state == UNKNOWN ? "cannot ask for the status: run postrider status\n" : "no scheduler answers\n");
    print_health(o, &out);
    for (char *bar; (bar = memchr(out.ptr, '|', out.len)) != NULL;)
        *bar = '/';
    pr_buf_fini(&failures);
    json_decref(o);
    cli_api_fini(&a);
    return cli_print(&out) == CLI_OK ? state : UNKNOWN;
}

/* Scripts find the members of a single node at the top. */
static int fetch_status(struct api *a, const struct cli *c, json_t **ret)
{
    int code = ask_status(a, c, ret);
    note_start_failures(a->config, *ret);
    PR_TRY(code);
    if (a->missing == 0 && cli_api_bool(*ret, "ready")) { /* a silent node would be waited for twice */
        if (c->output == CLI_TABLE)
            fetch_field(a, "/api/v2/suspensions", "suspensions", *ret);
        if (c->output == CLI_TABLE && pr_config_has_pool_relays(a->config))
            fetch_field(a, "/api/v2/sources", "sources", *ret);
        if (a->config->backup.to != NULL)
            fetch_field(a, "/api/v2/backups", "restorable_ms", *ret);
    }
    if (json_array_size(json_object_get(*ret, "nodes")) == 1)
        (void)json_object_update_missing(*ret, json_array_get(json_object_get(*ret, "nodes"), 0));
    return CLI_OK;
}

int cli_cmd_status(struct cli *c)
{
    const struct cli_view v = {.fetch = fetch_status,
                               .rows = "",
                               .name = "node",
                               .print = print_status,
                               .verdict = cmd_status_verdict};
    return cli_has(c, CLI_PLUGIN) ? check(c) : cli_view(c, &v);
}
