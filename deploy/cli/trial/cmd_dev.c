/* cmd_dev.c - dev: runs everything on loopback without any preparation:
 *   1. makes a temporary folder with a configuration that routes all mail to the trial's sink;
 *   2. starts scheduler (or, with --nodes, several), ingress, deliverer and sink under the supervisor of `run`;
 *   3. sends a message through them and prints each step with its time;
 *   4. with --once stops, otherwise runs until a signal;
 *   5. removes the folder, unless --keep is given. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/conf/own_token.h"
#include "common/sys/file.h"
#include "common/sys/spawn.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/daemons.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/base/net.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/trial/control.h"
#include "deploy/cli/trial/dev_config.h"
#include "deploy/cli/trial/dev_ports.h"
#include "deploy/cli/trial/sample/fill.h"
#include "deploy/cli/trial/sink.h"
#include "deploy/cli/trial/trial.h"

enum { READY_MS = 60000, TRIAL_MS = 30000, LOG_TAIL = 6000, REBOOT_MS = 5000 };

struct dev {
    struct pr_buf dir, config_path, log_path, sink_http, link;
    struct pr_buf other; /* where the link went before: another trial that runs */
    struct dev_ports ports;
    unsigned nodes;
    struct cli_node_user user;
    struct supervisor *supervisor;
    struct pr_config *config;
    int log_fd, control_fd;
    const char *behave; /* manner of the sink; NULL: well-behaved */
    bool keep;
};

static bool make_folder(struct dev *d)
{
    const char *tmp = getenv("TMPDIR");
    pr_buf_printf(&d->dir, "%s/postrider-dev-XXXXXX", tmp == NULL || tmp[0] != '/' ? "/tmp" : tmp);
    (void)pr_buf_cstr(&d->dir);
    if (mkdtemp(d->dir.ptr) == NULL) {
        (void)cli_fail(CLI_FAILED, "cannot make a folder like %s: %s", d->dir.ptr, strerrordesc_np(errno));
        pr_buf_clear(&d->dir);
        return false;
    }
    pr_buf_printf(&d->config_path, "%s/postrider.yaml", d->dir.ptr);
    pr_buf_printf(&d->log_path, "%s/postrider.log", d->dir.ptr);
    pr_buf_printf(&d->sink_http, "%s/run/sink.http", d->dir.ptr);
    (void)pr_buf_cstr(&d->config_path);
    (void)pr_buf_cstr(&d->log_path);
    (void)pr_buf_cstr(&d->sink_http);
    return d->user.uid == 0 || chown(d->dir.ptr, d->user.uid, d->user.gid) == 0;
}

static int add_sink(struct dev *d)
{
    struct pr_buf program = {0}, listen_at = {0};
    if (!pr_program_dir(&program))
        return cli_fail(CLI_FAILED, "cannot tell where this program is");
    pr_buf_str(&program, "/postrider");
    pr_buf_printf(&listen_at, "127.0.0.1:%u", (unsigned)d->ports.sink);
    const char *const argv[] = {pr_buf_cstr(&program), "sink",   "run",           "--listen",
                                pr_buf_cstr(&listen_at), "--http", d->sink_http.ptr,
                                d->behave == NULL ? NULL : "--behave", d->behave, NULL};
    cli_supervisor_add(d->supervisor, "sink", argv, 5000);
    pr_buf_fini(&program);
    pr_buf_fini(&listen_at);
    return CLI_OK;
}

static void read_link(const char *link, struct pr_buf *ret)
{
    enum { TARGET_MAX = 4096 };
    ssize_t n = readlink(link, pr_buf_reserve(ret, TARGET_MAX), TARGET_MAX);
    ret->len = n > 0 ? (size_t)n : 0;
}

/* Makes the link by which other commands find this trial without --config. */
static void set_link(struct dev *d)
{
    struct stat st;
    cli_dev_link(&d->link);
    (void)pr_buf_cstr(&d->link);
    if (lstat(d->link.ptr, &st) == 0 && S_ISLNK(st.st_mode) && st.st_uid == geteuid()) {
        read_link(d->link.ptr, &d->other);
        (void)unlink(d->link.ptr);
    }
    if (symlink(d->dir.ptr, d->link.ptr) != 0)
        pr_buf_clear(&d->link); /* another user's file is in the way, so the other commands need --config */
}

/* The sink's socket is there as long as its trial runs. */
static bool other_runs(struct dev *d)
{
    struct pr_buf socket = {0};
    pr_buf_printf(&socket, "%s/run/sink.http", pr_buf_cstr(&d->other));
    bool runs = d->other.len > 0 && access(pr_buf_cstr(&socket), F_OK) == 0;
    pr_buf_fini(&socket);
    return runs;
}

/* Leaves the link alone when it does not lead to this trial any more: a later one has replaced it. */
static void remove_link(struct dev *d)
{
    struct pr_buf target = {0};
    if (d->link.len == 0)
        return;
    read_link(d->link.ptr, &target);
    if (pr_slice_eq_str(pr_buf_slice(&target), d->dir.ptr)) {
        (void)unlink(d->link.ptr);
        if (other_runs(d))
            (void)!symlink(pr_buf_cstr(&d->other), d->link.ptr);
    }
    pr_buf_fini(&target);
}

/* Makes a folder for each scheduler beside the default one of the configuration. */
static int prepare_folders(struct dev *d)
{
    int code = cli_node_prepare(d->config, d->config_path.ptr, &d->user);
    for (unsigned i = 2; code == CLI_OK && i <= d->nodes; i++) {
        struct pr_buf dir = {0};
        pr_buf_printf(&dir, "%s/data/node-%u", d->dir.ptr, i);
        if (!cli_node_make_dir(pr_buf_cstr(&dir), &d->user))
            code = cli_fail(CLI_FAILED, "cannot use the folder %s: %s", pr_buf_cstr(&dir), strerrordesc_np(errno));
        pr_buf_fini(&dir);
    }
    return code;
}

static int prepare(struct dev *d, const struct cli *c)
{
    int code = cli_dev_ports_choose(c, d->nodes, &d->ports);
    if (code != CLI_OK)
        return code;
    if (!make_folder(d))
        return CLI_FAILED;
    const struct safe_start start = {"example.org", "dev", d->dir.ptr, DKIM_ED25519_SHA256, .sandbox = true};
    const struct dev_config plan = {d->dir.ptr, d->ports.smtp, d->ports.sink, d->ports.dashboards[0], d->nodes, &start,
                                    cli_has(c, CLI_SAMPLE_DATA)};
    if (cli_safe_start_secrets(&start, &d->user) != CLI_OK)
        return CLI_FAILED;
    if (!cli_dev_config_write(&plan, d->config_path.ptr))
        return cli_fail(CLI_FAILED, "cannot write %s: %s", d->config_path.ptr, strerrordesc_np(errno));
    if (pr_config_load(d->config_path.ptr, &d->config, NULL) != PR_OK)
        return cli_fail(CLI_FAILED, "%s is too long a path: set TMPDIR to a shorter one", d->dir.ptr);
    d->log_fd = open(d->log_path.ptr, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (d->log_fd < 0)
        return cli_fail(CLI_FAILED, "cannot write %s: %s", d->log_path.ptr, strerrordesc_np(errno));
    return prepare_folders(d);
}

/* Adds the daemons in the order in which they stop. */
static int add_daemons(struct dev *d)
{
    enum { QUICK_MS = 5000, SCHEDULER_MS = 10000 };
    int code = cli_node_add_daemon(d->supervisor, "ingress", "ingress", d->config_path.ptr, QUICK_MS);
    if (code == CLI_OK)
        code = cli_node_add_daemon(d->supervisor, "deliverer", "deliverer", d->config_path.ptr, QUICK_MS);
    for (unsigned i = 0; code == CLI_OK && i < d->nodes; i++) {
        struct pr_buf name = {0}, port = {0};
        pr_buf_printf(&name, DEV_NODE_VARIABLE "=node-%u", i + 1);
        pr_buf_printf(&port, DEV_DASHBOARD_VARIABLE "=%u", (unsigned)d->ports.dashboards[i]);
        code = cli_node_add_daemon(d->supervisor, "scheduler", strchr(pr_buf_cstr(&name), '=') + 1, d->config_path.ptr,
                                   SCHEDULER_MS);
        if (code == CLI_OK && d->nodes > 1)
            cli_supervisor_setenv(d->supervisor, pr_buf_cstr(&name));
        if (code == CLI_OK) {
            cli_supervisor_setenv(d->supervisor, pr_buf_cstr(&port));
            cli_supervisor_setenv(d->supervisor, PR_SANDBOX_VARIABLE "=1");
        }
        pr_buf_fini(&name);
        pr_buf_fini(&port);
    }
    return code;
}

static json_t *processes(const struct dev *d)
{
    json_t *list = json_array();
    pid_t pid;
    const char *name;
    for (size_t i = 0; (name = cli_supervisor_child(d->supervisor, i, &pid)) != NULL; i++)
        (void)json_array_append_new(list, json_pack("{s:s, s:I}", "name", name, "pid", (json_int_t)pid));
    return list;
}

/* Answers `bench`, which asks whether this is a trial, and `chaos`, which asks to kill a process. */
static void on_control(void *data)
{
    static const char kill_word[] = "kill ";
    struct dev *d = data;
    struct control_request r;
    if (!cli_control_receive(d->control_fd, &r))
        return;
    json_t *answer = NULL;
    if (strcmp(r.text, "status") == 0) {
        struct pr_buf smtp = {0};
        pr_buf_printf(&smtp, "127.0.0.1:%u", (unsigned)d->ports.smtp);
        answer = json_pack("{s:s, s:o}", "smtp", pr_buf_cstr(&smtp), "processes", processes(d));
        pr_buf_fini(&smtp);
    } else if (strncmp(r.text, kill_word, sizeof kill_word - 1) == 0) {
        const char *name = r.text + sizeof kill_word - 1;
        /* A killed node stays away for a while, like a machine that restarts, so that the others must take over. */
        uint64_t pause_ms = d->nodes > 1 && strncmp(name, "node-", 5) == 0 ? REBOOT_MS : 0;
        answer = json_pack("{s:s, s:I}", "name", name, "pid",
                           (json_int_t)cli_supervisor_kill(d->supervisor, name, pause_ms));
    }
    cli_control_answer(d->control_fd, &r, answer);
    json_decref(answer);
}

static int add_control(struct dev *d)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/run/" CONTROL_NAME, d->dir.ptr);
    d->control_fd = cli_control_listen(pr_buf_cstr(&path));
    int code = d->control_fd >= 0 ? CLI_OK : cli_fail(CLI_FAILED, "cannot listen on %s: %s", path.ptr, strerrordesc_np(errno));
    if (code == CLI_OK)
        cli_supervisor_watch(d->supervisor, d->control_fd, on_control, d);
    pr_buf_fini(&path);
    return code;
}

static int start(struct dev *d)
{
    struct supervisor_options o = {
        .uid = d->user.uid, .gid = d->user.gid, .user = d->user.name, .log_fd = d->log_fd, .quiet = true};
    if (cli_supervisor_new(&o, &d->supervisor) != PR_OK)
        return cli_fail(CLI_FAILED, "cannot take over signals");
    int code = add_daemons(d);
    if (code == CLI_OK)
        code = add_sink(d);
    if (code == CLI_OK)
        code = add_control(d);
    if (code == CLI_OK)
        set_link(d);
    return code;
}

/* Prints the end of the daemons' log, which contains the reason. */
static void print_log_tail(const struct dev *d)
{
    struct pr_buf tail = {0};
    struct stat st;
    int fd = open(d->log_path.ptr, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &st) == 0) {
        ssize_t n = pread(fd, pr_buf_reserve(&tail, LOG_TAIL), LOG_TAIL, st.st_size > LOG_TAIL ? st.st_size - LOG_TAIL : 0);
        tail.len = n > 0 ? (size_t)n : 0;
        (void)fprintf(stderr, "The end of %s:\n%.*s", d->log_path.ptr, PR_SLICE_ARG(pr_buf_slice(&tail)));
    }
    if (fd >= 0)
        (void)close(fd);
    pr_buf_fini(&tail);
}

/* Runs the supervisor during a wait; false: the user stops the trial, or a daemon keeps failing. */
static bool dev_idle(void *data, uint64_t ms)
{
    enum { FAILURES_MAX = 3 };
    struct dev *d = data;
    uint64_t until = cli_now_ms() + ms;
    do {
        uint64_t now = cli_now_ms();
        cli_supervisor_step(d->supervisor, until > now ? until - now : 0);
    } while (cli_now_ms() < until && !cli_supervisor_stopping(d->supervisor));
    return !cli_supervisor_stopping(d->supervisor) && cli_supervisor_failures(d->supervisor) < FAILURES_MAX;
}

static bool scheduler_ready(const struct pr_hostport *admin)
{
    unsigned status;
    json_t *o = cli_api_peek(admin, NULL, "GET", "/api/v1/status", (struct pr_slice){NULL, 0}, &status);
    bool ingress = false, deliverer = false, ready = cli_api_bool(o, "ready");
    size_t i;
    json_t *peer;
    json_array_foreach(json_object_get(o, "peers"), i, peer) {
        ingress = ingress || strcmp(cli_api_str(peer, "role"), "ingress") == 0;
        deliverer = deliverer || strcmp(cli_api_str(peer, "role"), "deliverer") == 0;
    }
    json_decref(o);
    return ready && ingress && deliverer;
}

static bool schedulers_ready(const struct dev *d)
{
    bool ready = true;
    for (size_t i = 0; ready && i < d->config->cluster.n_nodes; i++)
        ready = scheduler_ready(&d->config->cluster.nodes[i].admin);
    return ready;
}

static bool accepts(const struct pr_hostport *at)
{
    const char *why;
    return cli_probe(at, 1000, &why) == PR_OK;
}

static int wait_ready(struct dev *d, uint64_t deadline_ms)
{
    struct pr_hostport sink = {NULL, 0, d->sink_http.ptr};
    while (!schedulers_ready(d) || !accepts(&d->config->ingress.listeners[0].address) || !accepts(&sink)) {
        if (!dev_idle(d, 20))
            return cli_supervisor_stopping(d->supervisor) ? CLI_FAILED
                                                          : cli_fail(CLI_FAILED, "a daemon does not stay up");
        if (cli_now_ms() >= deadline_ms)
            return cli_fail(CLI_TIMEOUT, "the daemons are not ready in time");
    }
    return CLI_OK;
}

static void print_table(const struct dev *d, uint64_t ready_ms)
{
    (void)printf("Postrider " POSTRIDER_VERSION "  dev, ready after %llu ms, data in %s (%s)\n", (unsigned long long)ready_ms,
                 d->dir.ptr, d->keep ? "kept" : "deleted on exit; --keep keeps it");
    for (size_t i = 0; i < d->config->cluster.n_nodes; i++) {
        const struct pr_conf_node *n = &d->config->cluster.nodes[i];
        (void)printf("  %-12s", d->nodes > 1 ? n->name : "scheduler");
        if (d->nodes <= 3) /* a larger cluster adds shards, and each node has some of them */
            (void)printf("%u shards, ", d->config->queue.shards);
        (void)printf("admin API %s\n", n->admin.unix_path);
    }
    (void)printf("  ingress     smtp                127.0.0.1:%u\n", (unsigned)d->ports.smtp);
    (void)printf("  deliverer   smtp                all domains via [127.0.0.1]:%u\n", (unsigned)d->ports.sink);
    (void)printf("  sink        smtp                127.0.0.1:%u  (catches ALL outgoing mail)\n", (unsigned)d->ports.sink);
    (void)printf("  log         %s\n\n", d->log_path.ptr);
    (void)printf("Dashboard     http://127.0.0.1:%u/%s\n\n", (unsigned)d->ports.dashboards[0],
                 d->nodes > 1 ? "   (each scheduler has one, on the ports that follow)" : "");
    (void)fflush(stdout);
}

static void print_next(const struct dev *d)
{
    struct pr_buf dir = {0};
    const char *path = pr_program_dir(&dir) ? pr_buf_cstr(&dir) : "";
    if (d->link.len == 0)
        (void)printf("\nexport POSTRIDER_CONFIG=%s\n", d->config_path.ptr);
    if (d->nodes > 3)
        (void)printf("\nWhere the shards live: %s/postrider cluster status --watch\n", path);
    (void)printf("\nTry, in another terminal:\n"
                 "  %s/postrider send test --to you@example.com\n"
                 "  %s/postrider top\n"
                 "  %s/postrider sink behave greylist    # good, throttle, bounce, slow ...\n"
                 "  %s/postrider bench --messages 20000\n"
                 "and while that runs, in a third one:\n"
                 "  %s/postrider chaos kill-leader%s\n"
                 "Nothing leaves this machine in dev mode. Ctrl-C ends it.\n",
                 path, path, path, path, path, d->nodes > 1 ? "" : "       # better with postrider dev --nodes 3");
    (void)fflush(stdout);
    pr_buf_fini(&dir);
}

/* Sends a message through all daemons. CLI_OK only if it reaches the sink. */
static int try_message(struct dev *d, uint64_t timeout_ms)
{
    struct pr_hostport sink = {NULL, 0, d->sink_http.ptr};
    struct trial t = {
        .smtp = &d->config->ingress.listeners[0].address,
        .config = d->config,
        .sink = &sink,
        .helo = "client.localhost",
        .sender = "you@example.org",
        .recipient = "friend@example.com",
        .subject = "Hello from Postrider",
        .deadline_ms = cli_now_ms() + timeout_ms,
        .idle = dev_idle,
        .data = d,
    };
    (void)printf("A message from <%s> to <%s>:\n", t.sender, t.recipient);
    int code = cli_trial_send(&t, true);
    if (code == CLI_OK)
        code = cli_trial_follow(&t);
    if (code == CLI_TIMEOUT)
        code = cli_fail(CLI_TIMEOUT, t.in_sink ? "the message is in the sink, but has not left the queue"
                                               : "the message has not reached the sink in time");
    cli_trial_fini(&t);
    return code;
}

static int add_sample_data(struct dev *d)
{
    uint64_t began = cli_now_ms();
    (void)printf("\nAdding a month of invented figures, and some messages for the sink ...\n");
    (void)fflush(stdout);
    int code = cli_sample_fill(d->config, dev_idle, d);
    if (code == CLI_OK)
        (void)printf("Sample data   http://127.0.0.1:%u/#/deliverability   (after %llu ms)\n", (unsigned)d->ports.dashboards[0],
                     (unsigned long long)(cli_now_ms() - began));
    return code;
}

static int run_trial(struct dev *d, const struct cli *c)
{
    uint64_t began = cli_now_ms();
    int code = wait_ready(d, began + (c->timeout_ms != 0 ? c->timeout_ms : READY_MS));
    if (code == CLI_OK) {
        print_table(d, cli_now_ms() - began);
        code = try_message(d, c->timeout_ms != 0 ? c->timeout_ms : TRIAL_MS);
    }
    if (code == CLI_OK && cli_has(c, CLI_SAMPLE_DATA))
        code = add_sample_data(d);
    if (code != CLI_OK && !cli_supervisor_stopping(d->supervisor))
        print_log_tail(d);
    if (code == CLI_OK && !cli_has(c, CLI_ONCE)) {
        print_next(d);
        while (!cli_supervisor_stopping(d->supervisor))
            cli_supervisor_step(d->supervisor, 60000);
    }
    return code;
}

static void stop(struct dev *d)
{
    if (d->supervisor != NULL && !cli_supervisor_stopping(d->supervisor))
        cli_supervisor_stop(d->supervisor);
    while (d->supervisor != NULL && !cli_supervisor_stopped(d->supervisor))
        cli_supervisor_step(d->supervisor, 1000);
    cli_supervisor_free(d->supervisor);
    if (d->log_fd >= 0)
        (void)close(d->log_fd);
    if (d->control_fd >= 0)
        (void)close(d->control_fd);
    remove_link(d);
    if (d->dir.len > 0 && d->keep)
        (void)printf("Kept: %s\n", d->dir.ptr);
    else if (d->dir.len > 0)
        (void)pr_file_remove_tree(d->dir.ptr);
    pr_config_unref(d->config);
    cli_node_user_fini(&d->user);
    pr_buf_fini(&d->dir);
    pr_buf_fini(&d->config_path);
    pr_buf_fini(&d->log_path);
    pr_buf_fini(&d->sink_http);
    pr_buf_fini(&d->link);
    pr_buf_fini(&d->other);
}

int cli_cmd_dev(struct cli *c)
{
    struct dev d = {
        .log_fd = -1, .control_fd = -1, .keep = cli_has(c, CLI_KEEP), .nodes = 1, .behave = c->values[CLI_BEHAVE]};
    uint32_t nodes = 1;
    if (cli_has(c, CLI_NODES) && (pr_parse_u32(pr_slice_str(c->values[CLI_NODES]), DEV_NODES_MAX, &nodes) != PR_OK || nodes == 0))
        return cli_fail(CLI_USAGE, "--nodes must be a number from 1 to %d", DEV_NODES_MAX);
    if (cli_sink_manner(d.behave) == MANNER_NR)
        return CLI_USAGE;
    d.nodes = nodes;
    int code = cli_node_user(NULL, &d.user);
    if (code == CLI_OK)
        code = prepare(&d, c);
    if (code == CLI_OK)
        code = start(&d);
    if (code == CLI_OK)
        code = run_trial(&d, c);
    stop(&d);
    return code;
}
