/* cluster status: the members, where each shard lives, and what is amiss. */
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/cluster_view.h"
#include "deploy/cli/client/output.h"

enum { SHARDS_SHOWN = 24 }; /* of more than these, only those that are not at rest */

/* ---- members ---- */

static const char *role_of(const struct cluster_view *v, const json_t *record)
{
    bool drained = cli_api_bool(record, "drained");
    if (cli_api_bool(record, "leaving"))
        return "is being removed";
    /* With places, the record's vote is that in shard 0 only. */
    if (cli_cluster_view_placed(v) ? !cli_api_bool(record, "standby") : cli_api_bool(record, "voter"))
        return drained ? "voter, drained" : "voter";
    return drained ? "learner, drained" : "learner";
}

/* The state as the node itself reports it. If it does not answer, leaders may still hear from it. */
static const char *state_of(const struct cluster_view *v, const char *name)
{
    const json_t *o = cli_api_find(v->answers, "node", name);
    return o == NULL ? "NO ANSWER" : cli_api_bool(o, "ready") ? "ready" : "NOT READY";
}

struct progress {
    uint64_t lag; /* log entries */
    unsigned leads, fetching, silent;
};

static struct progress progress_of(const struct cluster_view *v, uint64_t id)
{
    struct progress p = {0};
    for (size_t s = 0; s < cli_cluster_view_shards(v); s++) {
        const json_t *shard = cli_cluster_view_shard(v, s), *m = cli_cluster_view_member(shard, id);
        p.leads += shard != NULL && cli_api_num(shard, "leader_id") == id;
        p.lag += cli_api_num(m, "lag");
        p.fetching += cli_api_bool(m, "fetching");
        p.silent += m != NULL && !cli_api_bool(m, "heard");
    }
    return p;
}

static void note_cell(const json_t *m, const struct progress *p, struct cli_table *t)
{
    enum { SILENT_MS = 5000 };
    if (p->silent > 0 && cli_api_num(m, "silent_ms") > SILENT_MS)
        cli_table_cell(t, "no contact for %s", cli_duration(cli_api_num(m, "silent_ms")).text);
    else if (p->silent > 0)
        cli_table_cell(t, "no contact");
    else
        cli_table_cell(t, "%s",
                       p->fetching > 0                  ? "fetching a checkpoint"
                       : cli_api_bool(m, "nearly_full") ? "nearly full"
                                                        : "");
}

static void member_row(const struct cluster_view *v, const json_t *m, struct cli_table *t)
{
    struct progress p = progress_of(v, cli_api_num(m, "id"));
    cli_table_row(t);
    cli_table_cell(t, "%s", cli_api_str(m, "name"));
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(m, "id"));
    cli_table_cell(t, "%s", role_of(v, m));
    cli_table_cell(t, "%s", state_of(v, cli_api_str(m, "name")));
    cli_table_cell(t, "%u", p.leads);
    cli_table_cell(t, "%llu", (unsigned long long)p.lag);
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(m, "replicas"));
    cli_table_cell(
        t, "%s", json_is_integer(json_object_get(m, "free_bytes")) ? cli_size(cli_api_num(m, "free_bytes")).text : "-");
    cli_table_cell(t, "%s", cli_api_str(m, "zone")[0] == '\0' ? "-" : cli_api_str(m, "zone"));
    note_cell(m, &p, t);
}

static void print_members(const struct cluster_view *v, bool headers, struct pr_buf *out)
{
    static const char *const names[] = {"NODE",      ">ID",   "ROLE", "STATE", ">LEADS", ">LAG",
                                        ">REPLICAS", ">FREE", "ZONE", "",      NULL};
    static const char *const waiting[] = {"-", "asks to join", "waits", "0", "0", "0", "-", "-"};
    struct cli_table t;
    size_t i;
    json_t *m;
    cli_table_init(&t, names, headers);
    json_array_foreach (json_object_get(v->newest, "members"), i, m)
        member_row(v, m, &t);
    json_array_foreach (json_object_get(v->newest, "pending"), i, m) {
        cli_table_row(&t);
        cli_table_cell(&t, "%s", cli_api_str(m, "name"));
        for (size_t k = 0; k < PR_ARRAY_LEN(waiting); k++)
            cli_table_cell(&t, "%s", waiting[k]);
        cli_table_cell(&t, "postrider member %s",
                       cli_cluster_view_record(v, cli_api_str(m, "name")) == NULL ? "add" : "replace");
    }
    cli_table_row(&t);
    cli_table_end(&t, out);
}

/* ---- shards ---- */

struct tally {
    unsigned all, hidden, leaderless, lacking, moving, closed;
};

/* False if the shard is at rest. */
static bool count_shard(const json_t *listed, const json_t *led, struct tally *t)
{
    bool lacks = cli_api_num(led, "current") < cli_api_num(led, "wanted");
    bool moves = cli_api_bool(led != NULL ? led : listed, "moving"),
         closed = strcmp(cli_api_str(listed, "life"), "closed") == 0;
    t->all++;
    t->leaderless += led == NULL;
    t->lacking += lacks;
    t->moving += moves;
    t->closed += closed;
    return led == NULL || lacks || moves;
}

static void replicas_cell(const json_t *shard, struct cli_table *t)
{
    struct pr_buf text = {0};
    size_t i;
    json_t *r;
    json_array_foreach (json_object_get(shard, "replicas"), i, r) {
        const char *state = cli_api_str(r, "state");
        pr_buf_printf(&text, "%s%s", i == 0 ? "" : ", ", cli_api_str(r, "name"));
        if (strcmp(state, "current") != 0 && strcmp(state, "unknown") != 0)
            pr_buf_printf(&text, " (%s)", state);
    }
    cli_table_cell(t, "%s%s", pr_buf_cstr(&text), strcmp(cli_api_str(shard, "life"), "closed") == 0 ? "; closed" : "");
    pr_buf_fini(&text);
}

static void shard_row(const json_t *listed, const json_t *led, bool hash, struct cli_table *t)
{
    size_t i, voters = 0;
    json_t *m;
    json_array_foreach (json_object_get(led, "members"), i, m)
        voters += strcmp(cli_api_str(m, "role"), "voter") == 0;
    cli_table_row(t);
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(listed, "shard"));
    cli_table_cell(t, "%s", led == NULL ? "NO LEADER" : cli_api_str(led, "leader"));
    const uint64_t figures[] = {cli_api_num(led, "term"), voters, cli_api_num(led, "applied"),
                                cli_api_num(led, "messages")};
    for (i = 0; i < PR_ARRAY_LEN(figures); i++) {
        if (led == NULL) /* only a leader knows them */
            cli_table_cell(t, "-");
        else
            cli_table_cell(t, "%llu", (unsigned long long)figures[i]);
    }
    if (hash)
        cli_table_cell(t, "%s", cli_api_str(led, "hash"));
    replicas_cell(led != NULL ? led : listed, t);
}

static void print_summary(const struct cluster_view *v, const struct tally *t, struct pr_buf *out)
{
    const struct {
        unsigned n;
        const char *text;
    } parts[] = {{t->leaderless, "without a leader"},
                 {t->lacking, "with too few copies"},
                 {t->moving, "moving"},
                 {t->closed, "closed"}};
    size_t nodes = json_array_size(json_object_get(v->newest, "members"));
    pr_buf_printf(out, "\n%u shard%s on %zu node%s", t->all, t->all == 1 ? "" : "s", nodes, nodes == 1 ? "" : "s");
    if (cli_cluster_view_placed(v))
        pr_buf_printf(out, ", queue.copies %llu", (unsigned long long)cli_api_num(v->newest, "copies"));
    for (size_t i = 0; i < PR_ARRAY_LEN(parts); i++)
        if (parts[i].n > 0)
            pr_buf_printf(out, "; %u %s", parts[i].n, parts[i].text);
    pr_buf_str(out,
               t->hidden > 0 ? "\nShards that have a leader and all their copies are listed with -o wide.\n" : "\n");
}

static void print_shards(const struct cli *c, const struct cluster_view *v, bool headers, struct pr_buf *out)
{
    static const char *const hashed[] = {">SHARD",    "LEADER", ">TERM",    ">VOTERS", ">APPLIED",
                                         ">MESSAGES", "HASH",   "REPLICAS", NULL};
    static const char *const plain[] = {">SHARD",   "LEADER",    ">TERM",    ">VOTERS",
                                        ">APPLIED", ">MESSAGES", "REPLICAS", NULL};
    bool hash = cli_has(c, CLI_HASH);
    bool all = hash || !headers || c->variant == CLI_WIDE ||
               json_array_size(json_object_get(v->newest, "shards")) <= SHARDS_SHOWN;
    struct tally tally = {0};
    struct cli_table t;
    cli_table_init(&t, hash ? hashed : plain, headers);
    for (size_t s = 0; s < cli_cluster_view_shards(v); s++) {
        const json_t *listed = cli_cluster_view_listed(v, s), *led = cli_cluster_view_shard(v, s);
        if (listed != NULL && (count_shard(listed, led, &tally) || all))
            shard_row(listed, led, hash, &t);
        else
            tally.hidden += listed != NULL;
    }
    cli_table_row(&t);
    if (all || tally.hidden < tally.all) {
        pr_buf_char(out, '\n');
        cli_table_print(&t, out);
    }
    cli_table_fini(&t);
    if (headers && tally.all > 0)
        print_summary(v, &tally, out);
}

static void print_view(const struct cli *c, const struct cluster_view *v, struct pr_buf *out)
{
    if (c->output == CLI_TABLE) {
        print_members(v, !cli_has(c, CLI_NO_HEADERS), out);
        print_shards(c, v, !cli_has(c, CLI_NO_HEADERS), out);
    } else {
        cli_dump_rows(
            c, c->output == CLI_NAME || c->variant == CLI_CSV ? json_object_get(v->newest, "members") : v->answers,
            "name", out);
    }
}

int cli_cmd_cluster_status(struct cli *c)
{
    struct api a = {0};
    struct cluster_view v = {0};
    struct pr_buf out = {0};
    int code = cli_api_init(&a, c);
    if (code == CLI_OK && (c->output == CLI_TABLE || c->output == CLI_NAME || c->variant == CLI_CSV))
        code = cli_cluster_view_summary(&a, cli_has(c, CLI_HASH), &v);
    else if (code == CLI_OK) /* the JSON is the list of all nodes' own views */
        code = cli_cluster_view_get(&a, cli_has(c, CLI_HASH), false, &v);
    if (code == CLI_OK) {
        print_view(c, &v, &out);
        code = cli_print(&out);
        if (json_array_size(json_object_get(v.newest, "members")) == 0)
            cli_note("there is no cluster yet: it forms when all nodes in cluster.nodes are running and can reach each "
                     "other");
        if (code == CLI_OK && a.missing == 0 && !cli_cluster_view_ready(&a, &v))
            code = cli_fail(CLI_UNAVAILABLE, "not ready");
        code = cli_api_end(&a, code);
    }
    cli_cluster_view_fini(&v);
    cli_api_fini(&a);
    return code;
}
