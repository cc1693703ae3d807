/* cmd_sink.c - sink run, list, cat, behave: the server of `postrider dev` that catches all mail. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/log.h"
#include "common/http/http.h"
#include "common/json/read.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/net.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/trial/sink.h"

static void answer_list(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    uint64_t limit = 0;
    const char *text = pr_http_query(req, "limit");
    if (text != NULL && pr_parse_u64(pr_slice_str(text), UINT64_MAX, &limit) != PR_OK) {
        pr_http_error(out, 400, "bad_request", "limit is a number");
        return;
    }
    const struct sink_parts *parts = data;
    json_t *list = cli_mailbox_list(parts->mailbox, limit, pr_http_query(req, "message_id"));
    cli_api_dump(list, true, &out->body);
    json_decref(list);
}

static void answer_content(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct sink_parts *parts = data;
    uint64_t n = 0;
    if (pr_parse_u64(pr_http_tail(req), UINT64_MAX, &n) != PR_OK ||
        !cli_mailbox_content(parts->mailbox, n, &out->body)) {
        pr_http_error(out, 404, "not_found", "no such message in the sink");
        return;
    }
    out->content_type = "message/rfc822";
}

static json_t *body_of(const struct pr_http_request *req)
{
    struct pr_slice body = pr_http_body(req);
    return pr_tree_read(body, JSON_REJECT_DUPLICATES, NULL);
}

/* A bench announces its messages: {"run", "messages"}. */
static void begin_tally(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct sink_parts *parts = data;
    json_t *o = body_of(req);
    uint64_t run = 0;
    if (pr_parse_hex64(pr_slice_str(cli_api_str(o, "run")), &run) != PR_OK ||
        !cli_tally_begin(parts->tally, run, cli_api_num(o, "messages")))
        pr_http_error(out, 400, "bad_request", "run is a hexadecimal number, messages one up to %d", TALLY_MESSAGES_MAX);
    else
        pr_buf_str(&out->body, "{}\n");
    json_decref(o);
}

static void answer_tally(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct sink_parts *parts = data;
    struct tally_count n;
    uint64_t run = 0;
    if (pr_parse_hex64(pr_http_tail(req), &run) != PR_OK || !cli_tally_get(parts->tally, run, &n)) {
        pr_http_error(out, 404, "not_found", "the sink does not know this run: it may have been restarted");
        return;
    }
    pr_json_spaced(&out->body,
                   J_OBJECT(NULL, J_UINT("messages", n.messages), J_UINT("arrived", n.arrived), J_UINT("again", n.again),
                            J_UINT("returned", n.returned), J_UINT("last_ms", n.last_ms)),
                   J_END_LINE);
}

static void answer_manner(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct sink_parts *parts = data;
    (void)req;
    unsigned now = atomic_load(&parts->manners->now);
    const struct manner_info *m = &cli_manner_infos[now];
    struct manner_counts *n = &parts->manners->counts[now];
    pr_json_spaced(&out->body,
                   J_OBJECT(NULL, J_STR("manner", m->name), J_STR("help", m->help), J_UINT("refusals", atomic_load(&n->refusals)),
                            J_UINT("early", atomic_load(&n->early))),
                   J_END_LINE);
}

static void change_manner(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct sink_parts *parts = data;
    json_t *o = body_of(req);
    enum manner m = cli_manner_find(cli_api_str(o, "manner"));
    if (m == MANNER_NR) {
        pr_http_error(out, 400, "bad_request", "there is no such mode");
    } else {
        atomic_store(&parts->manners->now, m);
        answer_manner(data, req, out);
    }
    json_decref(o);
}

static const struct pr_http_route routes[] = {
    {"GET", "/api/v1/inbox", answer_list},      {"GET", "/api/v1/inbox/*", answer_content},
    {"POST", "/api/v1/tally", begin_tally},     {"GET", "/api/v1/tally/*", answer_tally},
    {"GET", "/api/v1/manner", answer_manner},   {"POST", "/api/v1/manner", change_manner},
};

/* A descriptor that becomes readable when a signal asks us to stop. */
static int stop_signals(void)
{
    sigset_t mask;
    (void)sigemptyset(&mask);
    (void)sigaddset(&mask, SIGTERM);
    (void)sigaddset(&mask, SIGINT);
    (void)sigprocmask(SIG_BLOCK, &mask, NULL);
    return signalfd(-1, &mask, SFD_CLOEXEC | SFD_NONBLOCK);
}

static void note_http_error(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    (void)log, (void)level;
    cli_note("%s%.*s", event, PR_SLICE_ARG(fields));
}

static int serve(const struct pr_hostport *at, const char *http_path, enum manner manner)
{
    struct pr_http *http = NULL;
    char *why = NULL;
    int stop_fd = stop_signals(), listen_fd = cli_listen(at);
    if (listen_fd < 0) {
        (void)close(stop_fd);
        return cli_fail(CLI_FAILED, "cannot listen on %s:%u: %s", at->host, (unsigned)at->port, strerrordesc_np(errno));
    }
    struct sink_parts parts = {cli_mailbox_new(), cli_tally_new(), pr_new(struct manners)};
    atomic_store(&parts.manners->now, manner);
    struct sink *sink = cli_sink_new(listen_fd, &parts);
    struct pr_log log = {.level = PR_LOG_WARN, .emit = note_http_error};
    struct pr_http_options o = {.log = &log, .name = "sink", .unix_path = http_path, .threads = 1};
    int code = CLI_OK;
    if (http_path != NULL && pr_http_start(&o, routes, PR_ARRAY_LEN(routes), &parts, &http, &why) != PR_OK)
        code = cli_fail(CLI_FAILED, "cannot serve %s: %s", http_path, why == NULL ? "" : why);
    else
        cli_sink_serve(sink, stop_fd);
    pr_http_stop(http);
    cli_sink_free(sink);
    cli_mailbox_free(parts.mailbox);
    cli_tally_free(parts.tally);
    pr_free(parts.manners);
    (void)close(stop_fd);
    pr_free(why);
    return code;
}

int cli_cmd_sink_run(struct cli *c)
{
    struct pr_arena arena = {0};
    struct pr_hostport at;
    enum manner manner = cli_sink_manner(c->values[CLI_BEHAVE]);
    if (manner == MANNER_NR)
        return CLI_USAGE;
    const char *text = cli_has(c, CLI_LISTEN) ? c->values[CLI_LISTEN] : "127.0.0.1:2500";
    int code = cli_parse_address(text, &arena, &at);
    if (code == CLI_OK)
        code = serve(&at, c->values[CLI_HTTP], manner);
    pr_arena_fini(&arena);
    return code;
}

/* The socket of --http, or the one beside that of the scheduler. */
static int sink_request(const struct cli *c, const char *method, const char *path, struct pr_slice body, struct http_answer *ret)
{
    struct api a;
    struct pr_buf socket_path = {0};
    int code = cli_api_init(&a, c);
    if (code != CLI_OK)
        return code;
    pr_buf_printf(&socket_path, "%s/sink.http", a.config->runtime_dir);
    char *unix_path = pr_strdup(cli_has(c, CLI_HTTP) ? c->values[CLI_HTTP] : pr_buf_cstr(&socket_path));
    struct pr_hostport to = {NULL, 0, unix_path};
    const char *text = "";
    int rc = cli_http_request(&to, NULL, method, path, body, a.timeout_ms, ret, &text);
    if (rc != PR_OK)
        code = cli_fail(rc == PR_ETIMEOUT ? CLI_TIMEOUT : CLI_UNAVAILABLE, "no sink at %s: only `postrider dev` has one",
                        unix_path);
    else if (ret->status != 200)
        code = cli_fail(cli_api_exit_code(ret->status), "no such message in the sink");
    if (code != CLI_OK && rc == PR_OK)
        pr_buf_fini(&ret->body);
    pr_free(unix_path);
    pr_buf_fini(&socket_path);
    cli_api_fini(&a);
    return code;
}

static void recipient_cell(const json_t *to, struct pr_buf *out)
{
    cli_as_text(json_array_get(to, 0), out);
    pr_buf_str(out, json_array_size(to) > 1 ? " ..." : "");
}

static const struct cli_column columns[] = {
    {"N", "n", cli_as_number},
    {"RECEIVED (UTC)", "received_ms", cli_as_time},
    {">SIZE", "size", cli_as_size},
    {"SENDER", "sender", cli_as_sender},
    {"RECIPIENT", "recipients", recipient_cell},
    {"SUBJECT", "subject", cli_as_text},
    {0},
};

static void print_inbox(const struct cli *c, const json_t *o, struct pr_buf *out)
{
    const json_t *messages = json_object_get(o, "messages");
    if (c->output == CLI_TABLE)
        cli_columns_print(c, columns, messages, out);
    else /* what `sink cat` takes */
        for (size_t i = 0; i < json_array_size(messages); i++)
            pr_buf_printf(out, "%llu\n", (unsigned long long)cli_api_num(json_array_get(messages, i), "n"));
}

int cli_cmd_sink_list(struct cli *c)
{
    struct pr_buf path = {0};
    struct http_answer r = {0};
    pr_buf_printf(&path, "/api/v1/inbox?limit=%llu", (unsigned long long)c->limit);
    int code = sink_request(c, "GET", pr_buf_cstr(&path), (struct pr_slice){NULL, 0}, &r);
    if (code == CLI_OK) {
        json_t *o = pr_tree_read(pr_buf_slice(&r.body), 0, NULL);
        code = cli_show(c, o, NULL, print_inbox);
        json_decref(o);
        pr_buf_fini(&r.body);
    }
    pr_buf_fini(&path);
    return code;
}

int cli_cmd_sink_cat(struct cli *c)
{
    struct pr_buf path = {0};
    struct http_answer r = {0};
    pr_buf_str(&path, "/api/v1/inbox/");
    pr_percent_encode(pr_slice_str(c->args[0]), &path);
    int code = sink_request(c, "GET", pr_buf_cstr(&path), (struct pr_slice){NULL, 0}, &r);
    if (code == CLI_OK) {
        code = cli_print(&r.body);
        pr_buf_fini(&r.body);
    }
    pr_buf_fini(&path);
    return code;
}

static void show_manner(const struct cli *c, const json_t *o, struct pr_buf *out)
{
    bool counts = c->n_args == 0;
    unsigned long long refusals = cli_api_num(o, "refusals"), early = cli_api_num(o, "early");
    const struct provider *p = cli_manner_infos[cli_manner_find(cli_api_str(o, "manner"))].provider;
    pr_buf_printf(out, "%s: the sink %s\n", cli_api_str(o, "manner"), cli_api_str(o, "help"));
    if (counts && (refusals > 0 || p != NULL))
        pr_buf_printf(out, "refusals: %llu\n", refusals);
    if (counts && p != NULL)
        pr_buf_printf(out, "attempts within the back-off after a refusal: %llu\n", early);
}

int cli_cmd_sink_behave(struct cli *c)
{
    struct pr_buf body = {0};
    struct http_answer r = {0};
    bool change = c->n_args > 0;
    if (change && cli_sink_manner(c->args[0]) == MANNER_NR)
        return CLI_USAGE;
    if (change)
        pr_json(&body, J_OBJECT(NULL, J_STR("manner", c->args[0])));
    int code = sink_request(c, change ? "POST" : "GET", "/api/v1/manner", pr_buf_slice(&body), &r);
    if (code == CLI_OK) {
        json_t *o = pr_tree_read(pr_buf_slice(&r.body), 0, NULL);
        code = cli_show(c, o, cli_api_str(o, "manner"), show_manner);
        json_decref(o);
        pr_buf_fini(&r.body);
    }
    pr_buf_fini(&body);
    return code;
}
