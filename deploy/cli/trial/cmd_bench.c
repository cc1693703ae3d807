/* cmd_bench.c - bench: sends many messages at once and follows them to their end.
 *   1. Checks that the server is a trial, whose sink catches everything. If not, sends only to one address, which the
 *      user must name together with --yes.
 *   2. Sends the messages, each with its own sender.
 *   3. Asks the sink which ones have arrived, until nothing is left in the queue.
 *   4. Prints the result. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/net.h"
#include "deploy/cli/trial/bench.h"
#include "deploy/cli/trial/bench_follow.h"
#include "deploy/cli/trial/control.h"

enum { MESSAGES = 10000, CONNECTIONS = 20, SIZE = 4096, SIZE_MAX_BYTES = 25 << 20, CONTROL_MS = 5000 };

struct job {
    const struct cli *cli;
    struct api api;
    struct pr_hostport to, sink;
    struct pr_arena arena;
    struct pr_buf sink_path, sender, domain;
    struct bench_plan plan;
    struct bench_result sent;
    struct bench_follow follow;
    bool trial, paints;
    uint64_t start_ms, start_wall_ms, shown_ms;
};

/* ---- options ---- */

static int number(const struct cli *c, enum cli_option o, uint64_t usual, uint64_t max, uint64_t *ret)
{
    *ret = usual;
    if (!cli_has(c, o) || (pr_parse_u64(pr_slice_str(c->values[o]), max, ret) == PR_OK && *ret > 0))
        return CLI_OK;
    return cli_fail(CLI_USAGE, "--%s must be a number from 1 to %llu, not \"%s\"", cli_options[o].name,
                    (unsigned long long)max, c->values[o]);
}

static int read_options(struct job *j)
{
    const struct cli *c = j->cli;
    uint64_t connections = 0, size = SIZE;
    int code = number(c, CLI_MESSAGES, MESSAGES, TALLY_MESSAGES_MAX, &j->plan.messages);
    if (code == CLI_OK)
        code = number(c, CLI_CONNECTIONS, CONNECTIONS, BENCH_CONNECTIONS_MAX, &connections);
    if (code == CLI_OK && cli_has(c, CLI_SIZE) &&
        (!cli_parse_size(c->values[CLI_SIZE], &size) || size > SIZE_MAX_BYTES))
        code = cli_fail(CLI_USAGE, "--size must be a size up to 25MiB, like 4KiB, not \"%s\"", c->values[CLI_SIZE]);
    struct mail_address to;
    struct pr_slice rest;
    if (code == CLI_OK && cli_has(c, CLI_TO) &&
        pr_mail_address_parse(pr_slice_str(c->values[CLI_TO]), MAIL_ADDRESS_BARE, &to, &rest) != PR_OK)
        code = cli_fail(CLI_USAGE, "--to must be an address, not \"%s\"", c->values[CLI_TO]);
    if (code == CLI_OK)
        pr_buf_add(&j->domain, cli_has(c, CLI_TO) ? to.domain : PR_SLICE_LIT(TALLY_DOMAIN));
    j->plan.connections = (unsigned)PR_MIN(connections, j->plan.messages);
    j->plan.size_bytes = (size_t)size;
    j->plan.recipient = c->values[CLI_TO];
    return code;
}

/* ---- the server ---- */

/* True if a trial is running and its ingress has the address that we send to. */
static bool is_trial(const struct job *j)
{
    struct pr_buf path = {0}, to = {0};
    json_t *o = NULL;
    pr_buf_printf(&path, "%s/" CONTROL_NAME, j->api.config->runtime_dir);
    pr_buf_printf(&to, "%s:%u", j->to.host == NULL ? "" : j->to.host, (unsigned)j->to.port);
    bool trial = cli_control_ask(pr_buf_cstr(&path), "status", cli_now_ms() + CONTROL_MS, &o) == PR_OK &&
                 strcmp(cli_api_str(o, "smtp"), pr_buf_cstr(&to)) == 0;
    json_decref(o);
    pr_buf_fini(&path);
    pr_buf_fini(&to);
    return trial;
}

static int choose_target(struct job *j)
{
    const struct cli *c = j->cli;
    int code = cli_api_init(&j->api, c);
    if (code != CLI_OK)
        return code;
    j->to = j->api.config->ingress.listeners[0].address;
    if (cli_has(c, CLI_LISTEN))
        code = cli_parse_address(c->values[CLI_LISTEN], &j->arena, &j->to);
    if (code != CLI_OK)
        return code;
    j->trial = is_trial(j);
    if (!j->trial && (!cli_has(c, CLI_TO) || !cli_has(c, CLI_YES)))
        return cli_fail(CLI_REFUSED,
                        "%s is not the ingress of a running `postrider dev`: these messages would really be sent.\n"
                        "Start a sandbox with `postrider dev`, or say --to ADDRESS --yes to send all %llu of them there.",
                        j->to.unix_path != NULL ? j->to.unix_path
                        : j->to.host == NULL    ? "this"
                                                : j->to.host,
                        (unsigned long long)j->plan.messages);
    pr_buf_printf(&j->sink_path, "%s/sink.http", j->api.config->runtime_dir);
    j->sink = (struct pr_hostport){NULL, 0, (char *)(uintptr_t)pr_buf_cstr(&j->sink_path)};
    if (!j->trial)
        pr_buf_printf(&j->sender, "postmaster@%s", j->api.config->hostname);
    return CLI_OK;
}

/* ---- progress ---- */

/* Writes the number as 12,345. */
static void add_count(uint64_t n, struct pr_buf *out)
{
    char digits[24];
    int len = snprintf(digits, sizeof digits, "%llu", (unsigned long long)n);
    for (int i = 0; i < len; i++) {
        if (i > 0 && (len - i) % 3 == 0)
            pr_buf_char(out, ',');
        pr_buf_char(out, digits[i]);
    }
}

static void say_count(const char *before, uint64_t n, const char *behind, struct pr_buf *out)
{
    pr_buf_str(out, before);
    add_count(n, out);
    pr_buf_str(out, behind);
}

static void paint(struct job *j)
{
    struct pr_buf b = {0};
    uint64_t ms = cli_now_ms() - j->start_ms;
    if (!j->paints)
        return;
    say_count("\r", j->sent.taken, " of ", &b);
    say_count("", j->plan.messages, " accepted", &b);
    if (j->trial)
        say_count(", ", j->follow.count.arrived, " delivered", &b);
    pr_buf_printf(&b, ", %llu.%llu s\033[K", (unsigned long long)(ms / 1000), (unsigned long long)(ms / 100 % 10));
    (void)fwrite(b.ptr, 1, b.len, stderr);
    pr_buf_fini(&b);
}

static void on_sending(void *data, const struct bench_result *sofar)
{
    struct job *j = data;
    (void)sofar; /* the same as j->sent */
    if (!j->paints)
        return;
    if (j->trial)
        (void)cli_bench_follow_look(&j->follow);
    paint(j);
}

static void on_following(void *data, const struct tally_count *sofar)
{
    (void)sofar;
    paint(data);
}

static int send_all(struct job *j)
{
    uint64_t deadline = j->cli->timeout_ms == 0 ? UINT64_MAX : cli_now_ms() + j->cli->timeout_ms;
    sigset_t mask;
    (void)sigemptyset(&mask);
    (void)sigaddset(&mask, SIGINT);
    (void)sigaddset(&mask, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &mask, NULL);
    int stop_fd = signalfd(-1, &mask, SFD_CLOEXEC | SFD_NONBLOCK);
    if (getrandom(&j->plan.run, sizeof j->plan.run, 0) != (ssize_t)sizeof j->plan.run)
        j->plan.run = cli_wall_ms();
    j->follow = (struct bench_follow){.api = &j->api,
                                      .sink = &j->sink,
                                      .run = j->plan.run,
                                      .domain = pr_buf_cstr(&j->domain),
                                      .deadline_ms = deadline,
                                      .stop_fd = stop_fd,
                                      .tick = on_following,
                                      .data = j};
    int code = j->trial ? cli_bench_follow_begin(&j->follow, j->plan.messages) : CLI_OK;
    if (code != CLI_OK)
        return code;
    j->plan.to = &j->to;
    j->plan.helo = j->api.config->hostname;
    j->plan.subject = "Postrider bench";
    j->plan.sender = j->trial ? NULL : pr_buf_cstr(&j->sender);
    j->plan.deadline_ms = deadline;
    j->plan.stop_fd = stop_fd;
    j->plan.tick = on_sending;
    j->plan.data = j;
    j->start_ms = cli_now_ms();
    j->start_wall_ms = cli_wall_ms();
    cli_bench_send(&j->plan, &j->sent);
    j->follow.taken = j->sent.taken;
    /* The first Ctrl-C ends the sending, the second one the waiting. */
    struct signalfd_siginfo info;
    (void)!read(stop_fd, &info, sizeof info);
    if (j->trial && !cli_has(j->cli, CLI_NO_WAIT))
        cli_bench_follow_end(&j->follow);
    if (j->paints)
        (void)fputs("\r\033[K", stderr);
    (void)close(stop_fd);
    return CLI_OK;
}

/* ---- the result ---- */

static uint64_t missing(const struct job *j)
{
    uint64_t ended = j->follow.count.arrived + j->follow.count.returned;
    return j->sent.taken > ended ? j->sent.taken - ended : 0;
}

static uint64_t rate(const struct job *j) { return j->sent.taken * 1000 / PR_MAX(j->sent.took_ms, (uint64_t)1); }

static uint64_t delivered_ms(const struct job *j)
{
    return j->follow.count.last_ms > j->start_wall_ms ? j->follow.count.last_ms - j->start_wall_ms : 0;
}

static void add_ms(const char *before, uint64_t us, const char *behind, struct pr_buf *out)
{
    if (us < 10000)
        pr_buf_printf(out, "%s%llu.%llu ms%s", before, (unsigned long long)(us / 1000),
                      (unsigned long long)(us / 100 % 10), behind);
    else
        pr_buf_printf(out, "%s%llu ms%s", before, (unsigned long long)(us / 1000), behind);
}

static void print_text(const struct job *j, struct pr_buf *out)
{
    const struct bench_result *r = &j->sent;
    const struct tally_count *n = &j->follow.count;
    say_count("", r->taken, " accepted", out);
    if (j->follow.known) {
        say_count(", ", n->arrived, " delivered", out);
        if (n->returned > 0)
            say_count(", ", n->returned, " returned to their senders", out);
        if (!j->follow.settled && missing(j) > 0)
            say_count(", ", missing(j), " still on their way", out);
        say_count(", ", j->follow.settled ? missing(j) : 0, " lost", out);
        say_count(", ", n->again, " duplicated", out);
    }
    say_count("\n  ", rate(j), " accepted/s", out);
    add_ms("; 250 after ", cli_percentiles_get(&r->us, 50), " (p50), ", out);
    add_ms("", cli_percentiles_get(&r->us, 99), " (p99), ", out);
    add_ms("", r->us.max, " at most", out);
    if (n->last_ms > 0)
        pr_buf_printf(out, "; the last one delivered after %llu.%llu s", (unsigned long long)(delivered_ms(j) / 1000),
                      (unsigned long long)(delivered_ms(j) / 100 % 10));
    pr_buf_char(out, '\n');
    if (r->again > 0) {
        say_count("  ", r->again, " attempts failed temporarily and were repeated", out);
        if (r->unsure > 0)
            say_count("; ", r->unsure, " of them after the content, when it is unknown whether the message was stored", out);
        pr_buf_char(out, '\n');
    }
}

static void print_json(const struct job *j, struct pr_buf *out)
{
    const struct bench_result *r = &j->sent;
    const struct tally_count *n = &j->follow.count;
    json_t *o = json_pack(
        "{s:I, s:I, s:I, s:I, s:I, s:I, s:{s:I, s:I, s:I}, s:I}", "messages", (json_int_t)j->plan.messages, "accepted",
        (json_int_t)r->taken, "accepted_per_s", (json_int_t)rate(j), "accepted_ms", (json_int_t)r->took_ms, "repeated",
        (json_int_t)r->again, "repeated_unsure", (json_int_t)r->unsure, "reply_us", "p50",
        (json_int_t)cli_percentiles_get(&r->us, 50), "p99", (json_int_t)cli_percentiles_get(&r->us, 99), "max",
        (json_int_t)r->us.max, "longest_pause_ms", (json_int_t)r->pause_ms);
    if (j->follow.known) {
        json_t *end = json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "delivered", (json_int_t)n->arrived, "returned",
                                (json_int_t)n->returned, "waiting", (json_int_t)(j->follow.settled ? 0 : missing(j)),
                                "lost", (json_int_t)(j->follow.settled ? missing(j) : 0), "duplicated",
                                (json_int_t)n->again, "delivered_ms", (json_int_t)delivered_ms(j));
        (void)json_object_update(o, end);
        json_decref(end);
    }
    cli_api_dump(o, j->cli->output == CLI_JSONL, out);
    json_decref(o);
}

static int cmd_bench_verdict(const struct job *j)
{
    const struct bench_result *r = &j->sent;
    if (r->refusal.len > 0)
        return cli_fail(CLI_REFUSED, "the ingress refuses these messages: %.*s",
                        PR_SLICE_ARG(pr_buf_slice(&r->refusal)));
    if (r->taken == 0)
        return cli_fail(CLI_UNAVAILABLE, "no ingress has taken anything");
    if (j->follow.settled && missing(j) > 0)
        return cli_fail(CLI_FAILED, "%llu messages are lost: that must not happen", (unsigned long long)missing(j));
    int early = cli_now_ms() >= j->follow.deadline_ms ? CLI_TIMEOUT : CLI_PARTIAL;
    if (r->stopped && r->taken < j->plan.messages)
        return cli_fail(early, "stopped before all were accepted");
    if (cli_has(j->cli, CLI_NO_WAIT) || !j->trial)
        return CLI_OK;
    if (!j->follow.known)
        return cli_fail(CLI_PARTIAL, "the sink was restarted and has lost its counts");
    return j->follow.settled
               ? CLI_OK
               : cli_fail(early, "stopped before all had left the queue: `postrider dest list` says why they wait");
}

int cli_cmd_bench(struct cli *c)
{
    struct job j = {.cli = c, .paints = isatty(STDERR_FILENO) && c->output == CLI_TABLE};
    struct pr_buf out = {0};
    int code = read_options(&j);
    if (code == CLI_OK)
        code = choose_target(&j);
    if (code == CLI_OK)
        code = send_all(&j);
    if (code == CLI_OK) {
        if (c->output == CLI_TABLE)
            print_text(&j, &out);
        else
            print_json(&j, &out);
        code = cli_print(&out);
        int verdict = cmd_bench_verdict(&j);
        code = verdict != CLI_OK ? verdict : code;
    }
    cli_bench_result_fini(&j.sent);
    cli_api_fini(&j.api);
    pr_arena_fini(&j.arena);
    pr_buf_fini(&j.sink_path);
    pr_buf_fini(&j.sender);
    pr_buf_fini(&j.domain);
    return code;
}
