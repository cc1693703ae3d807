/* cmd_cluster.c - wait; the commands that change the record of members: member, leader, shard,
 * drain. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/roster.h"
#include "common/json/read.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/daemons.h"
#include "deploy/cli/client/cluster_view.h"
#include "deploy/cli/commands/status_problems.h"

enum { POLL_MS = 200, WAIT_MS = 120000, MOVE_WAIT_MS = 24 * 3600 * 1000 };

/* -------------------------------------------------------------------------------------------------------------- wait */

/* The member or shard that a command changes, and how to tell that the change is done. */
struct target {
    const char *name;
    uint64_t shard;
    uint64_t old_id; /* id of the member with this name before the change; 0: none */
    uint64_t *told;  /* not NULL: say how many replicas it has left whenever that differs from this number */
    uint64_t revision; /* of the record that has the change */
};
typedef bool (*goal_fn)(const struct api *a, const struct cluster_view *v, const struct target *t);

static int wait_for(struct api *a, goal_fn goal, const struct target *t, uint64_t wait_ms)
{
    uint64_t until = cli_now_ms() + wait_ms;
    for (;;) {
        struct cluster_view v;
        bool there = cli_cluster_view_get(a, false, true, &v) == CLI_OK && goal(a, &v, t);
        cli_cluster_view_fini(&v);
        a->missing = 0;
        if (there)
            return CLI_OK;
        if (cli_now_ms() >= until)
            return CLI_TIMEOUT;
        cli_sleep_ms(POLL_MS);
    }
}

static bool goal_ready(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    (void)t;
    return cli_cluster_view_ready(a, v);
}

static bool goal_led(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    (void)a;
    (void)t;
    return cli_cluster_view_led(v);
}

static bool goal_plus_one(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    (void)t;
    return cli_cluster_view_plus_one(a, v);
}

static bool goal_leads_nothing(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    size_t n = cli_cluster_view_shards(v);
    bool ok = n > 0;
    (void)a;
    for (size_t s = 0; ok && s < n; s++) {
        const char *leader = cli_api_str(cli_cluster_view_shard(v, s), "leader");
        ok = cli_cluster_view_listed(v, s) == NULL || (leader[0] != '\0' && strcmp(leader, t->name) != 0);
    }
    return ok;
}

/* An unknown node would simply never reach the goal. */
static int check_node(struct api *a, const char *name)
{
    return cli_api_node_named(a, name) != NULL ? CLI_OK : cli_fail(CLI_USAGE, "the cluster has no node %s", name);
}

/* A scheduler that has just started may have an old record, while the stored roster has all nodes. */
static size_t roster_size(const struct api *a)
{
    struct pr_roster *roster = NULL;
    size_t n = pr_roster_parse(pr_slice_str(a->config->cluster.roster), &roster) == 0 ? roster->n : 0;
    pr_roster_unref(roster);
    return n;
}

/* A file with one node may name a seed of a larger cluster, which does not answer yet. */
static bool is_single(struct api *a)
{
    const struct cli_nodes *nodes = cli_api_nodes(a);
    return nodes->n == 1 && roster_size(a) <= 1 && (nodes->sure || !a->config->cluster.on);
}

/* Waits for a single node without a cluster. Once it is ready, the conditions for a cluster are met too. */
static int wait_alone(struct api *a, const char *word, uint64_t wait_ms)
{
    uint64_t until = cli_now_ms() + wait_ms;
    if (strcmp(word, "quorum-plus-one") == 0)
        return cli_fail(CLI_REFUSED, "this is a single node; the condition needs a cluster");
    a->quiet = true;
    for (;;) {
        json_t *o = NULL;
        bool ready = cli_api_ask(a, &a->nodes.items[0], "GET", "/api/v1/status", NULL, &o) == CLI_OK && cli_api_bool(o, "ready");
        json_decref(o);
        if (ready)
            return CLI_OK;
        if (cli_now_ms() >= until)
            return cli_fail(CLI_TIMEOUT, "not ready in time: see postrider status");
        cli_sleep_ms(POLL_MS);
    }
}

/* Waits until a daemon of this machine, if it has one, is connected and listens. A full queue is not waited for: it must not hold
 * up a rolling restart. */
static int wait_connected(const struct pr_config *config, const char *role, const struct pr_hostport *at, uint64_t until)
{
    static const char *const starting[] = {"no_leader", "not_listening", "not_registered"};
    for (;;) {
        unsigned status;
        json_t *o = cli_api_peek(at, NULL, "GET", "/readyz", (struct pr_slice){NULL, 0}, &status);
        const char *reason = status == 0 && cli_node_supervises(config, role) ? "no answer" : NULL;
        for (size_t i = 0; i < PR_ARRAY_LEN(starting); i++)
            if (strcmp(cli_api_str(o, "reason"), starting[i]) == 0)
                reason = starting[i];
        json_decref(o);
        if (reason == NULL)
            return CLI_OK;
        if (cli_now_ms() >= until)
            return cli_fail(CLI_TIMEOUT, "not ready in time: the %s of this machine (%s); see its log", role, reason);
        cli_sleep_ms(POLL_MS);
    }
}

static size_t count_voters(const struct cluster_view *v)
{
    size_t i, n = 0;
    json_t *m;
    json_array_foreach(json_object_get(v->newest, "members"), i, m) n += cli_api_bool(m, "voter") && !cli_api_bool(m, "leaving");
    return n;
}

static int say_late(struct api *a, const char *word)
{
    struct cluster_view v;
    const char *absent = cli_cluster_view_get(a, false, true, &v) == CLI_OK ? cli_cluster_view_absent(&v) : NULL;
    bool small = strcmp(word, "quorum-plus-one") == 0 && count_voters(&v) < 3 && roster_size(a) < 3;
    int code =
        small ? cli_fail(CLI_TIMEOUT, "%zu voters cannot tolerate a failure: add more nodes", count_voters(&v))
        : absent != NULL && cli_cluster_view_led(&v)
            ? cli_fail(
                  CLI_TIMEOUT,
                  "not %s in time: %s is missing. Every shard has a leader, so mail still flows (postrider wait leaders)",
                  word, absent)
            : cli_fail(CLI_TIMEOUT, "not %s in time: see postrider cluster status", word);
    cli_cluster_view_fini(&v);
    return code;
}

int cli_cmd_wait(struct cli *c)
{
    static const struct {
        const char *word;
        goal_fn goal;
        unsigned n_args;
    } goals[] = {{"ready", goal_ready, 1}, {"leaders", goal_led, 1}, {"quorum-plus-one", goal_plus_one, 1}, {"drained", goal_leads_nothing, 2}};
    struct api a = {0};
    size_t i = 0;
    while (i < PR_ARRAY_LEN(goals) && strcmp(c->args[0], goals[i].word) != 0)
        i++;
    if (i == PR_ARRAY_LEN(goals) || c->n_args != goals[i].n_args)
        return cli_fail(CLI_USAGE, "wait for ready, leaders, quorum-plus-one, or drained NODE");
    const struct target t = {.name = c->n_args > 1 ? c->args[1] : NULL};
    uint64_t wait_ms = c->timeout_ms != 0 ? c->timeout_ms : WAIT_MS, until = cli_now_ms() + wait_ms;
    int code = cli_api_init(&a, c);
    a.timeout_ms = PR_MIN(a.timeout_ms, (uint64_t)5000);
    if (code == CLI_OK && t.name != NULL)
        code = check_node(&a, t.name);
    /* Machines that have joined become members only some time after they start. */
    bool grows = code == CLI_OK && goals[i].goal == goal_plus_one && a.config->cluster.joined != 0;
    if (code == CLI_OK && !grows && is_single(&a))
        code = wait_alone(&a, c->args[0], wait_ms);
    else if (code == CLI_OK && (code = wait_for(&a, goals[i].goal, &t, wait_ms)) == CLI_TIMEOUT)
        code = say_late(&a, c->args[0]);
    if (code == CLI_OK && goals[i].goal == goal_ready)
        code = wait_connected(a.config, "ingress", &(struct pr_hostport){.unix_path = a.config->admin.ingress_socket}, until);
    if (code == CLI_OK && goals[i].goal == goal_ready)
        code = wait_connected(a.config, "deliverer", &(struct pr_hostport){.unix_path = a.config->admin.deliverer_socket}, until);
    if ((code == CLI_OK || code == CLI_TIMEOUT) && goals[i].goal == goal_ready)
        cli_note_failures(&a);
    cli_api_fini(&a);
    return code;
}

/* ----------------------------------------------------------------------------------------------------------- changes
 */

/* The role that a member of this role has in one shard's group; NULL: none. With places only some members are in it. */
static const char *role_in(const struct cluster_view *v, size_t shard, uint64_t id, const char *role)
{
    const json_t *m;
    size_t i;
    if (role == NULL || !cli_cluster_view_placed(v))
        return role;
    bool votes = strcmp(role, "voter") == 0;
    json_array_foreach(json_object_get(cli_cluster_view_listed(v, shard), "replicas"), i, m)
        if (votes && cli_api_num(m, "id") == id && strcmp(cli_api_str(m, "state"), "going") != 0)
            return role;
    return shard == 0 ? "learner" : NULL;
}

/* True if all shards have a leader, and the member has the wanted role in their groups; role NULL: it is in none. */
static bool in_groups(const struct cluster_view *v, uint64_t id, const char *role)
{
    size_t n = cli_cluster_view_shards(v);
    bool ok = n > 0 && id != 0;
    for (size_t s = 0; ok && s < n; s++) {
        const json_t *shard = cli_cluster_view_shard(v, s), *m = cli_cluster_view_member(shard, id);
        const char *wanted = role_in(v, s, id, role);
        ok = cli_cluster_view_listed(v, s) == NULL ||
             (shard != NULL && (wanted == NULL ? m == NULL : m != NULL && strcmp(cli_api_str(m, "role"), wanted) == 0));
    }
    return ok;
}

static uint64_t id_of(const struct cluster_view *v, const char *name)
{
    return cli_api_num(cli_cluster_view_record(v, name), "id");
}

static bool goal_added(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    (void)a;
    return in_groups(v, id_of(v, t->name), "learner") || in_groups(v, id_of(v, t->name), "voter");
}

static bool goal_voter(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    (void)a;
    return in_groups(v, id_of(v, t->name), "voter");
}

static bool goal_learner(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    (void)a;
    return in_groups(v, id_of(v, t->name), "learner");
}

static void say_progress(const struct cluster_view *v, const struct target *t)
{
    const json_t *m = cli_cluster_view_record(v, t->name);
    uint64_t left = cli_api_num(m, "replicas");
    if (t->told == NULL || m == NULL || left == *t->told || !cli_api_bool(v->newest, "placed"))
        return;
    *t->told = left;
    if (left > 1) /* it keeps shard 0 to the end */
        cli_note("%s has %llu replica%s left to move", t->name, (unsigned long long)left - 1, left == 2 ? "" : "s");
}

static bool goal_removed(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    (void)a;
    say_progress(v, t);
    return id_of(v, t->name) != t->old_id && in_groups(v, t->old_id, NULL);
}

/* The new member votes under the same name, and the old one is gone. */
static bool goal_replaced(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    (void)a;
    return id_of(v, t->name) != t->old_id && in_groups(v, id_of(v, t->name), "voter") && in_groups(v, t->old_id, NULL);
}

static bool goal_leads(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    (void)a;
    return strcmp(cli_api_str(cli_cluster_view_shard(v, t->shard), "leader"), t->name) == 0;
}

/* The leader of shard 0 judges that. */
static bool goal_preferred(const struct api *a, const struct cluster_view *v, const struct target *t)
{
    const json_t *zero = cli_cluster_view_shard(v, 0);
    (void)a;
    return cli_cluster_view_led(v) && !cli_api_bool(zero, "leaders_moving") &&
           cli_api_num(zero, "balanced_revision") >= t->revision;
}

struct change {
    const char *op;
    bool vote; /* make the added node a voter */
    goal_fn goal;
    const char *done; /* message when done, with the name */
};

static bool is_written_down(struct api *a, const struct change *what, const struct target *t)
{
    struct cluster_view v;
    const json_t *m = cli_cluster_view_get(a, false, true, &v) == CLI_OK ? cli_cluster_view_record(&v, t->name) : NULL;
    bool done = v.newest != NULL &&
                (cli_api_num(m, "id") != t->old_id || (strcmp(what->op, "promote") == 0 && cli_api_bool(m, "voter")));
    cli_cluster_view_fini(&v);
    a->missing = 0;
    return done;
}

/* A new node asks each member about once per second, so one may have heard it before the leader has. */
static bool asks_to_join(struct api *a, const struct change *what, const char *name)
{
    struct cluster_view v;
    bool asks = false;
    size_t i, j;
    json_t *answer, *m;
    if (strcmp(what->op, "add") != 0 && strcmp(what->op, "replace") != 0)
        return false;
    (void)cli_cluster_view_get(a, false, true, &v);
    json_array_foreach(v.answers, i, answer) json_array_foreach(json_object_get(answer, "pending"), j, m) asks =
        asks || strcmp(cli_api_str(m, "name"), name) == 0;
    cli_cluster_view_fini(&v);
    a->missing = 0;
    return asks;
}

/* Any node passes the change to the leader of shard 0, who keeps the record, or fails with 503. If an answer was lost,
 * or the leader could not finish, the change may have been recorded all the same. Then the second attempt is refused,
 * because it is already done. */
static int post_change(struct api *a, const struct change *what, struct target *t, json_t *body, uint64_t deadline_ms)
{
    char *text = json_dumps(body, JSON_COMPACT);
    bool again = true, unsure = false;
    while (again) {
        for (size_t i = 0; i < cli_api_nodes(a)->n; i++) {
            struct api quiet = *a;
            quiet.quiet = true;
            struct cli_question q;
            cli_question_start(&q, &quiet, &quiet.nodes.items[i], "POST", "/api/v2/cluster", pr_slice_str(text));
            int rc = cli_question_wait(&q, &quiet);
            struct http_answer r = q.pending.answer;
            bool lost = q.pending.rc == PR_ECLOSED || rc == CLI_TIMEOUT || r.status == 504 || (rc != CLI_OK && q.node->through);
            bool elsewhere = rc != CLI_OK || r.status == 503 || r.status == 504 ||
                             (r.status == 404 && cli_now_ms() < deadline_ms && asks_to_join(a, what, t->name));
            int code = elsewhere                                                        ? CLI_UNAVAILABLE
                       : r.status / 100 == 2 || (unsure && is_written_down(a, what, t)) ? CLI_OK
                                                                                        : cli_api_report_error(&r);
            unsure = unsure || lost || r.status == 503;
            json_t *answer = pr_tree_read(pr_buf_slice(&r.body), 0, NULL);
            t->revision = cli_api_num(answer, "revision");
            json_decref(answer);
            pr_buf_fini(&r.body);
            if (elsewhere)
                continue;
            pr_free(text);
            return code;
        }
        again = cli_now_ms() < deadline_ms;
        if (again)
            cli_sleep_ms(POLL_MS);
    }
    pr_free(text);
    return cli_fail(CLI_UNAVAILABLE,
                    "no node leads shard 0, which stores the membership: a majority of its voters must be up");
}

/* Prints as JSON what was asked for, and whether the groups have followed. */
static int say_done(const struct cli *c, const struct change *what, const char *name, json_t *body)
{
    struct pr_buf out = {0};
    bool dry_run = cli_has(c, CLI_DRY_RUN), no_wait = cli_has(c, CLI_NO_WAIT);
    if (c->output == CLI_JSON || c->output == CLI_JSONL) {
        (void)json_object_set_new(body, "complete", json_boolean(!dry_run && !no_wait));
        cli_api_dump(body, c->output == CLI_JSONL, &out);
    } else if (c->output == CLI_NAME) {
        pr_buf_printf(&out, "%s%s", name, name[0] == '\0' ? "" : "\n");
    } else if (dry_run) {
        pr_buf_str(&out, "the change would be made; nothing was changed\n");
    } else {
        pr_buf_printf(&out, "%s%s%s\n", name, name[0] == '\0' ? "" : " ", no_wait ? "(change recorded)" : what->done);
    }
    return cli_print(&out);
}

static int change(struct cli *c, const struct change *what, const char *name, json_t *shard)
{
    struct api a = {0};
    uint64_t wait_ms = c->timeout_ms != 0 ? c->timeout_ms : WAIT_MS, deadline = cli_now_ms() + wait_ms;
    json_t *body = json_object();
    (void)json_object_set_new(body, "op", json_string(what->op));
    (void)json_object_set_new(body, "name", json_string(name));
    uint64_t told = 0;
    struct target t = {.name = name, .shard = (uint64_t)json_integer_value(shard), .told = c->output == CLI_TABLE ? &told : NULL};
    if (shard != NULL)
        (void)json_object_set_new(body, "shard", shard);
    if (what->vote)
        (void)json_object_set_new(body, "vote", json_true());
    cli_api_add_wishes(c, body);
    bool dry_run = cli_has(c, CLI_DRY_RUN);
    int code = json_object_get(body, "name") == NULL ? cli_fail(CLI_USAGE, "the name is not valid UTF-8")
               : c->n_args > 0 && name[0] == '\0'    ? cli_fail(CLI_USAGE, "the name of the node is empty")
                                                     : cli_api_init(&a, c);
    a.timeout_ms = PR_MIN(a.timeout_ms, (uint64_t)10000);
    a.unconfirmed = cli_has(c, CLI_NO_WAIT) || a.timeout_ms < 10000; /* the scheduler's wait must fit in */
    if (code == CLI_OK) {
        struct cluster_view before;
        (void)cli_cluster_view_get(&a, false, true, &before);
        t.old_id = id_of(&before, name);
        if (c->timeout_ms == 0 && what->goal == goal_removed && cli_api_bool(before.newest, "placed"))
            deadline = cli_now_ms() + MOVE_WAIT_MS;
        cli_cluster_view_fini(&before);
        code = post_change(&a, what, &t, body, cli_now_ms() + PR_MIN(wait_ms, (uint64_t)10000));
    }
    if (code == CLI_OK && !dry_run && !cli_has(c, CLI_NO_WAIT)) {
        uint64_t now = cli_now_ms();
        code = wait_for(&a, what->goal, &t, deadline > now ? deadline - now : 0);
        if (code == CLI_TIMEOUT)
            code = cli_fail(CLI_TIMEOUT,
                            "change recorded; timed out waiting for all shards to apply it: see postrider cluster status");
    }
    if (code == CLI_OK)
        code = say_done(c, what, name, body);
    json_decref(body);
    cli_api_fini(&a);
    return code;
}

int cli_cmd_member_add(struct cli *c)
{
    static const struct change voter = {"add", true, goal_voter, "has joined as a voter"};
    static const struct change learner = {"add", false, goal_added, "has joined as a learner"};
    return change(c, cli_has(c, CLI_LEARNER) ? &learner : &voter, c->args[0], NULL);
}

int cli_cmd_member_promote(struct cli *c)
{
    static const struct change promote = {"promote", false, goal_voter, "is a voter"};
    return change(c, &promote, c->args[0], NULL);
}

int cli_cmd_member_demote(struct cli *c)
{
    static const struct change demote = {"demote", false, goal_learner, "is a learner"};
    return change(c, &demote, c->args[0], NULL);
}

int cli_cmd_member_remove(struct cli *c)
{
    static const struct change drop = {"remove", false, goal_removed, "is no longer a member"};
    return change(c, &drop, c->args[0], NULL);
}

int cli_cmd_member_replace(struct cli *c)
{
    static const struct change replace = {"replace", false, goal_replaced, "has been replaced and is a voter"};
    return change(c, &replace, c->args[0], NULL);
}

int cli_cmd_drain(struct cli *c)
{
    static const struct change drain = {"drain", false, goal_leads_nothing, "leads no shards and can be stopped"};
    return change(c, &drain, c->args[0], NULL);
}

int cli_cmd_undrain(struct cli *c)
{
    static const struct change undrain = {"undrain", false, goal_preferred, "is undrained and leads its shards again"};
    return change(c, &undrain, c->args[0], NULL);
}

int cli_cmd_leader_transfer(struct cli *c)
{
    static const struct change prefer = {"prefer", false, goal_leads, "leads the shard"};
    uint32_t shard;
    if (pr_parse_u32(pr_slice_str(c->args[0]), 1023, &shard) != PR_OK)
        return cli_fail(CLI_USAGE, "the shard must be a number, not \"%s\"", c->args[0]);
    return change(c, &prefer, c->args[1], json_integer((json_int_t)shard));
}

int cli_cmd_shard_rebalance(struct cli *c)
{
    static const struct change rebalance = {"rebalance", false, goal_preferred, "shard leadership is rebalanced"};
    return change(c, &rebalance, "", NULL);
}
