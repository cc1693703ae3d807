/* cmd_chaos.c - chaos kill-leader, kill: kills a process of a running trial with SIGKILL, and measures the time until
 * the trial works again.
 *
 * `postrider dev` itself sends the signal to its own child. No process is searched by name or id, so no other process
 * can be killed. */
#include <stdio.h>
#include <string.h>

#include "common/json/read.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/smtp_client.h"
#include "deploy/cli/client/cluster_view.h"
#include "deploy/cli/trial/control.h"
#include "deploy/cli/trial/trial.h"

enum { CONTROL_MS = 5000, DEFAULT_TIMEOUT_MS = 60000, POLL_MS = 10 };

struct chaos {
    struct api api;
    struct trial steps;
    struct pr_buf control;
    uint64_t start_ms, deadline_ms;
    json_t *result;
};

static int no_trial(void)
{
    return cli_fail(CLI_REFUSED, "chaos needs a sandbox on this machine: start one with `postrider dev --nodes 3`");
}

static int begin(struct cli *c, struct chaos *x)
{
    json_t *o = NULL;
    int code = cli_api_init(&x->api, c);
    if (code != CLI_OK)
        return code;
    pr_buf_printf(&x->control, "%s/" CONTROL_NAME, x->api.config->runtime_dir);
    if (cli_control_ask(pr_buf_cstr(&x->control), "status", cli_now_ms() + CONTROL_MS, &o) != PR_OK)
        code = no_trial();
    json_decref(o);
    x->result = json_object();
    x->steps.quiet = c->output != CLI_TABLE;
    x->deadline_ms = cli_now_ms() + (c->timeout_ms != 0 ? c->timeout_ms : DEFAULT_TIMEOUT_MS);
    return code;
}

static uint64_t elapsed(const struct chaos *x) { return cli_now_ms() - x->start_ms; }

static void note_time(struct chaos *x, const char *key)
{
    (void)json_object_set_new(x->result, key, json_integer((json_int_t)elapsed(x)));
}

/* ---- the leader ---- */

/* A trial with one scheduler has no cluster API to ask. */
static bool is_alone(const struct chaos *x) { return x->api.config->cluster.n_nodes == 1; }

static bool look_at_one(struct chaos *x, struct pr_buf *out)
{
    struct http_answer r = {0};
    const char *why;
    bool ready = cli_http_request(&x->api.config->admin.scheduler, x->api.config, "GET", "/api/v1/status", (struct pr_slice){NULL, 0},
                                  CONTROL_MS, &r, &why) == PR_OK;
    json_t *o = ready ? pr_tree_read(pr_buf_slice(&r.body), 0, NULL) : NULL;
    ready = cli_api_bool(o, "ready");
    pr_buf_str(out, "all shards by the one scheduler there is");
    json_decref(o);
    pr_buf_fini(&r.body);
    return ready;
}

static bool answers(const struct pr_hostport *to, const char *path, unsigned status)
{
    struct http_answer r = {0};
    const char *why;
    bool answered = cli_http_request(to, NULL, "GET", path, (struct pr_slice){NULL, 0}, CONTROL_MS, &r, &why) == PR_OK &&
                    (status == 0 || r.status == status);
    pr_buf_fini(&r.body);
    return answered;
}

/* Are ingress and deliverer connected to the queue, and is the sink there? */
static bool are_others_back(const struct pr_config *c)
{
    return answers(&c->admin.ingress, "/readyz", 200) && answers(&c->admin.deliverer, "/readyz", 200) && answers(&c->admin.inbox, "/", 0);
}

/* Writes "shard 0 by node-1, shard 1 by node-3". False: a shard has no leader, or (if `ready` is set) the cluster is
 * not fully ready. */
static bool cmd_chaos_look(struct chaos *x, bool ready, struct pr_buf *out)
{
    if (is_alone(x))
        return look_at_one(x, out);
    struct cluster_view v = {0};
    bool ok =
        cli_cluster_view_get(&x->api, false, true, &v) == CLI_OK && (!ready || cli_cluster_view_ready(&x->api, &v));
    size_t shards = cli_cluster_view_shards(&v);
    ok = ok && shards > 0;
    for (size_t s = 0; s < shards; s++) {
        const json_t *shard = cli_cluster_view_shard(&v, s);
        if (cli_cluster_view_listed(&v, s) == NULL)
            continue;
        ok = ok && shard != NULL;
        pr_buf_printf(out, "%sshard %zu by %s", s == 0 ? "" : ", ", s, cli_api_str(shard, "leader"));
    }
    cli_cluster_view_fini(&v);
    return ok;
}

/* The node that leads the most shards; NULL if there is none. The caller frees the name. */
static const char *find_leader(struct chaos *x, unsigned *ret_leads, size_t *ret_shards)
{
    struct cluster_view v = {0};
    const struct pr_config *c = x->api.config;
    const char *best = NULL;
    *ret_leads = 0;
    (void)cli_cluster_view_get(&x->api, false, true, &v);
    *ret_shards = cli_cluster_view_shards(&v);
    for (size_t i = 0; i < c->cluster.n_nodes; i++) {
        unsigned leads = 0;
        for (size_t s = 0; s < *ret_shards; s++)
            leads += strcmp(cli_api_str(cli_cluster_view_shard(&v, s), "leader"), c->cluster.nodes[i].name) == 0;
        if (leads > *ret_leads) {
            *ret_leads = leads;
            best = c->cluster.nodes[i].name;
        }
    }
    cli_cluster_view_fini(&v);
    return best;
}

/* ---- the kill ---- */

static int strike(struct chaos *x, const char *name)
{
    struct pr_buf request = {0};
    json_t *o = NULL;
    pr_buf_printf(&request, "kill %s", name);
    x->start_ms = cli_now_ms();
    int rc = cli_control_ask(x->control.ptr, pr_buf_cstr(&request), cli_now_ms() + CONTROL_MS, &o);
    uint64_t pid = cli_api_num(o, "pid");
    json_decref(o);
    pr_buf_fini(&request);
    if (rc != PR_OK)
        return no_trial();
    if (pid == 0)
        return cli_fail(CLI_NOTHING, "the sandbox runs no process \"%s\"", name);
    (void)json_object_set_new(x->result, "killed", json_string(name));
    (void)json_object_set_new(x->result, "pid", json_integer((json_int_t)pid));
    cli_trial_step(&x->steps, elapsed(x), "killed", "%s, process %llu, with SIGKILL", name, (unsigned long long)pid);
    return CLI_OK;
}

/* Sends a message until it is accepted, to measure the effect on clients. */
static int wait_accepted(struct chaos *x)
{
    struct smtp_job job = {.to = &x->api.config->ingress.listeners[0].address,
                           .helo = "chaos.localhost",
                           .sender = "chaos@example.org",
                           .recipient = "friend@example.com",
                           .content = PR_SLICE_LIT("Subject: Sent after a kill -9\r\n\r\nIs anybody there?\r\n"),
                           .deadline_ms = x->deadline_ms};
    for (;;) {
        struct smtp_result r;
        int rc = cli_smtp_send(&job, &r);
        if (rc == PR_OK && r.accepted) {
            note_time(x, "accepted_after_ms");
            cli_trial_step(&x->steps, elapsed(x), "accepted", "a new message: %s", pr_buf_cstr(&r.reply));
        }
        pr_buf_fini(&r.reply);
        if (rc == PR_OK && r.accepted)
            return CLI_OK;
        if (cli_now_ms() >= x->deadline_ms)
            return cli_fail(CLI_TIMEOUT, "no message has been accepted since");
        cli_sleep_ms(POLL_MS);
    }
}

static int wait_cluster(struct chaos *x, bool ready, const char *step, const char *key)
{
    for (;;) {
        struct pr_buf who = {0};
        bool ok = cmd_chaos_look(x, ready, &who) && (!ready || are_others_back(x->api.config));
        if (ok) {
            note_time(x, key);
            cli_trial_step(&x->steps, elapsed(x), step, "%s%s", ready ? "all nodes are ready; " : "",
                           pr_buf_cstr(&who));
        }
        pr_buf_fini(&who);
        if (ok)
            return CLI_OK;
        if (cli_now_ms() >= x->deadline_ms)
            return cli_fail(CLI_TIMEOUT, "the cluster is not ready in time: see `postrider cluster status`");
        cli_sleep_ms(POLL_MS);
    }
}

static int kill_and_watch(struct chaos *x, const char *name)
{
    int code = strike(x, name);
    if (code == CLI_OK)
        code = wait_accepted(x);
    if (code == CLI_OK)
        code = wait_cluster(x, false, "led", "led_after_ms");
    return code == CLI_OK ? wait_cluster(x, true, "whole", "whole_after_ms") : code;
}

static int end(const struct cli *c, struct chaos *x, int code)
{
    if (c->output != CLI_TABLE && x->steps.steps != NULL) {
        struct pr_buf out = {0};
        (void)json_object_set(x->result, "steps", x->steps.steps);
        if (c->output != CLI_NAME)
            cli_api_dump(x->result, c->output == CLI_JSONL, &out);
        else if (json_object_get(x->result, "killed") != NULL)
            pr_buf_printf(&out, "%s\n", cli_api_str(x->result, "killed"));
        int printed = cli_print(&out);
        code = code != CLI_OK ? code : printed;
    }
    json_decref(x->result);
    cli_trial_fini(&x->steps);
    pr_buf_fini(&x->control);
    cli_api_fini(&x->api);
    return code;
}

int cli_cmd_chaos_kill_leader(struct cli *c)
{
    struct chaos x = {0};
    unsigned leads = 0;
    size_t shards = 0;
    int code = begin(c, &x);
    bool alone = code == CLI_OK && is_alone(&x);
    const char *name = alone ? "node-1" : code == CLI_OK ? find_leader(&x, &leads, &shards) : NULL;
    if (code == CLI_OK && name == NULL)
        code = cli_fail(CLI_UNAVAILABLE, "no node leads anything at present");
    if (code == CLI_OK) {
        (void)json_object_set_new(x.result, "led_shards", json_integer(leads));
        if (c->output == CLI_TABLE && !alone)
            (void)printf("%s leads %u of %zu shards.\n", name, leads, shards);
        if (alone)
            cli_note("there is one scheduler, so mail waits until it is back; with `postrider dev --nodes 3` others "
                     "take over");
        code = kill_and_watch(&x, name);
    }
    return end(c, &x, code);
}

int cli_cmd_chaos_kill(struct cli *c)
{
    struct chaos x = {0};
    int code = begin(c, &x);
    if (code == CLI_OK)
        code = kill_and_watch(&x, c->args[0]);
    return end(c, &x, code);
}
