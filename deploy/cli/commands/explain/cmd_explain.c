/* cmd_explain.c - explain: goes through the stages of an SMTP dialogue without holding one. It uses the code of the
 * ingress: relay table, sender rule for logins, and restriction lists (common/filter/access) on its own loop. */
#include <arpa/inet.h>
#include <uv.h>

#include "common/conf/receiving/virtual.h"
#include "common/filter/access/access.h"
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/json.h"
#include "common/conf/receiving/principal.h"
#include "common/conf/suppression.h"
#include "common/net/stream.h"
#include "common/sys/ip_text.h"
#include "common/table/ask.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/hosted.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/commands/explain/explain.h"
#include "ingress/core/relay.h"

struct explain {
    struct cli *cli;
    struct pr_config *config;
    const struct pr_conf_listener *listener;
    struct in6_addr client;
    struct mail_address from, to;
    struct pr_access_facts facts;
    struct pr_access *access;
    uv_loop_t loop;
    struct pr_tables *tables;
    bool heard;
    struct pr_buf said; /* by a permanent list of the screen */

    struct cli_table table;
    struct pr_buf json; /* the rows */
    /* From the first refusal. */
    bool refused;
    uint16_t code;
    struct pr_buf status, text, by;
};

/* ---- arguments ---- */

static bool parse_mailbox(const char *text, unsigned flags, struct mail_address *ret)
{
    struct pr_slice rest, s = pr_slice_str(text);
    *ret = (struct mail_address){.kind = MAIL_ADDRESS_NULL};
    if (s.len == 0 && (flags & MAIL_ADDRESS_ALLOW_NULL) != 0)
        return true;
    flags |= MAIL_ADDRESS_ALLOW_UTF8 | (s.len > 0 && s.ptr[0] == '<' ? 0U : (unsigned)MAIL_ADDRESS_BARE);
    return pr_mail_address_parse(s, flags, ret, &rest) == 0 && rest.len == 0;
}

static int read_arguments(struct explain *x)
{
    const struct cli *c = x->cli;
    const char *client = c->values[CLI_CLIENT], *to = c->values[CLI_TO], *from = c->values[CLI_FROM];
    if (!pr_ip_parse(pr_slice_str(client), &x->client))
        return cli_fail(CLI_USAGE, "--client takes an IP address, not %s", client);
    if (!parse_mailbox(from == NULL ? "" : from, MAIL_ADDRESS_ALLOW_NULL, &x->from))
        return cli_fail(CLI_USAGE, "--from: %s is not an address", from);
    if (!parse_mailbox(to, 0, &x->to))
        return cli_fail(CLI_USAGE, "--to: %s is not an address", to);
    x->listener = cli_explain_listener(x->config, c->values[CLI_LISTENER], cli_has(c, CLI_LOGIN));
    if (x->listener == NULL && cli_has(c, CLI_LISTENER))
        return cli_fail(CLI_USAGE, "there is no listener %s", c->values[CLI_LISTENER]);
    if (x->listener == NULL)
        return cli_fail(CLI_USAGE, "no listener has AUTH, so nobody logs in");
    return CLI_OK;
}

/* ---- results ---- */

static void cmd_explain_refuse(struct explain *x, const char *by, uint16_t code, const char *status, const char *text)
{
    if (x->refused)
        return;
    x->refused = true;
    x->code = code;
    pr_buf_str(&x->by, by);
    pr_buf_str(&x->status, status);
    pr_buf_str(&x->text, text);
}

/* index 0: a check that always applies, not a rule of a list. */
static void row(struct explain *x, const char *stage, size_t index, const char *rule, const char *result, bool decides, const char *detail)
{
    cli_table_row(&x->table);
    cli_table_cell(&x->table, "%s", stage);
    if (index > 0)
        cli_table_cell(&x->table, "%zu", index);
    else
        cli_table_cell(&x->table, "-");
    cli_table_cell(&x->table, "%s", rule);
    cli_table_cell(&x->table, "%s%s", result, decides ? " (decides)" : "");
    cli_table_cell(&x->table, "%s", detail);
    pr_json_spaced(&x->json, J_IF(x->cli->output == CLI_JSON, J_BREAK),
                   J_OBJECT(NULL, J_STR("stage", stage), J_UINT("index", index), J_STR("rule", rule), J_STR("result", result),
                            J_BOOL("decides", decides), J_STR("detail", detail)));
}

static void always(struct explain *x, const char *rule, bool refuses, uint16_t code, const char *status, const char *text)
{
    row(x, pr_access_stage_names[x->facts.stage], 0, rule, refuses ? "reject" : "no", refuses && !x->refused, refuses ? text : "");
    if (refuses)
        cmd_explain_refuse(x, rule, code, status, text);
}

static void on_step(void *data, const struct pr_access_step *s)
{
    struct explain *x = data;
    const char *stage = pr_access_list_name(x->facts.stage, s->rule);
    const char *result = s->elsewhere                 ? "other listeners"
                         : s->calls                   ? "its class"
                         : s->orders                  ? (s->decides ? "discard" : "action")
                         : s->then == PR_THEN_AUTO    ? "no"
                                                      : pr_access_then_names[s->then];
    row(x, stage, s->index + 1, pr_access_if_names[s->rule->if_], result, s->decides && !x->refused, s->detail);
}

static void on_done(void *data)
{
    ((struct explain *)data)->heard = true;
}

static void await(struct explain *x)
{
    while (!x->heard)
        (void)uv_run(&x->loop, UV_RUN_ONCE);
}

static enum pr_access_then run_stage(struct explain *x, enum pr_access_stage stage)
{
    static const struct pr_access_ops ops = {.done = on_done, .step = on_step, .all = true};
    x->facts.stage = stage;
    struct pr_access_run *run = pr_access_run_new(x->access, &x->facts, &ops, x);
    x->heard = pr_access_run_start(run);
    await(x);
    const struct pr_access_result *res = pr_access_result(run);
    enum pr_access_then then = res->then;
    if (then == PR_THEN_REJECT || then == PR_THEN_DEFER) {
        struct pr_buf text = {0};
        char by[PR_ACCESS_PLACE_MAX];
        pr_access_place(stage, res->rule, res->index, by);
        pr_buf_add(&text, pr_buf_slice(&res->text));
        cmd_explain_refuse(x, by, res->code, res->enhanced, pr_buf_cstr(&text));
        pr_buf_fini(&text);
    }
    pr_access_run_free(run);
    return then;
}

static bool is_foreign(const struct explain *x)
{
    const struct pr_config *c = x->config;
    struct ing_relay *relay = ing_relay_new(0);
    ing_relay_add_list(relay, c->ingress.own_domains, c->ingress.n_own_domains, ING_RELAY_OWN);
    ing_relay_add_list(relay, c->rewrite.virtual_domains, c->rewrite.n_virtual_domains, ING_RELAY_OWN);
    ing_relay_add_list(relay, c->ingress.relay_domains, c->ingress.n_relay_domains, ING_RELAY_PARTNER);
    ing_relay_allow_routes(relay, c->ingress.untrusted_routing);
    bool foreign = ing_relay_is_foreign(relay, &x->to, false);
    if (foreign && x->to.kind == MAIL_ADDRESS_DOMAIN) {
        struct pr_buf domain = {0};
        pr_mail_domain_normalize(x->to.domain, &domain);
        foreign = ing_relay_is_foreign(relay, &x->to, cli_listed_domain(x->config, pr_buf_slice(&domain)) != PR_DOMAIN_FOREIGN);
        pr_buf_fini(&domain);
    }
    ing_relay_free(relay);
    return foreign;
}

static void run_sender_login(struct explain *x)
{
    static const struct pr_access_ops ops = {.done = on_done};
    struct pr_access_run *run = pr_access_run_new(x->access, &x->facts, &ops, x);
    pr_access_run_owner(run);
    x->heard = !x->facts.login_mismatch || pr_access_run_start(run);
    await(x);
    enum pr_access_then said = pr_access_result(run)->then;
    pr_access_run_free(run);
    if (said == PR_THEN_DEFER)
        always(x, "sender_login", true, 451, "4.3.0", "A table of sender_owners does not answer");
    else
        always(x, "sender_login", x->facts.login_mismatch && said != PR_THEN_PERMIT, 553, "5.7.1", "Your login may not use this sender address");
}

static void run_mail(struct explain *x)
{
    struct pr_slice login = x->facts.login;
    const struct principal user = pr_config_user(x->config, login);
    x->facts.sender = &x->from;
    x->facts.login_mismatch = login.len > 0 && !pr_principal_may_send(&user, x->from.text, x->config->rewrite.recipient_delimiter);
    x->facts.stage = PR_ACCESS_MAIL;
    if (pr_conf_listener_auth(x->listener) == PR_LISTENER_AUTH_REQUIRED)
        always(x, "auth_required", login.len == 0, 530, "5.7.0", "Authentication required");
    (void)run_stage(x, PR_ACCESS_MAIL);
    if (pr_config_sender_login(x->config, &user) == PR_SENDER_LOGIN_REJECT && login.len > 0)
        run_sender_login(x);
}

/* Relaying is refused before the list is evaluated, unless the list has rules about relaying. */
static void run_rcpt(struct explain *x)
{
    bool judged = pr_conf_rules_check_relay(x->config, x->listener);
    x->facts.stage = PR_ACCESS_RCPT;
    x->facts.recipient = &x->to;
    x->facts.foreign = is_foreign(x);
    x->facts.relays = x->facts.foreign && !x->facts.trusted && x->facts.login.len == 0;
    if (!judged)
        always(x, "relay", x->facts.relays, 550, "5.7.1", "Relaying denied");
    enum pr_access_then then = run_stage(x, PR_ACCESS_RCPT);
    if (judged)
        always(x, "relay", x->facts.relays && then != PR_THEN_RELAY, 550, "5.7.1", "Relaying denied");
    x->facts.n_rcpts = 1;
    x->facts.only_recipient = x->to.text;
}

/* The list is about the address after aliases. Of an alias for several, the queue drops those that are listed. */
static void run_suppression(struct explain *x)
{
    bool submits = (x->facts.trusted || x->facts.login.len > 0) && !x->listener->filtered;
    if (!pr_conf_suppression_refuses(x->config) || !submits || x->from.kind == MAIL_ADDRESS_NULL)
        return;
    struct mail_rewrite_rules rules;
    pr_config_rewrite_rules(x->config, &rules);
    struct pr_table_reader *tables = pr_table_reader_new(x->config);
    struct mail_rewrite *r = pr_mail_rewrite_new(&rules, MAIL_REWRITE_RECIPIENT, x->to.text, true);
    size_t n = 0;
    const struct pr_slice *to = pr_table_rewrite(tables, r) == MAIL_REWRITE_DONE ? pr_mail_rewrite_results(r, &n) : NULL;
    if (n == 1) {
        struct mail_suppress_query q = cli_explain_query(x->cli, x->config, to[0], true);
        enum mail_cause cause;
        if (!cli_explain_suppressed(x->config, &q, &cause))
            row(x, pr_access_stage_names[x->facts.stage], 0, "suppression", "no", false, "not known, because no scheduler answers");
        else if (cause == MAIL_CAUSE_NR)
            always(x, "suppression", false, 0, "", "");
        else
            always(x, "suppression", true, 550, pr_mail_cause_status(cause), pr_mail_cause_text(cause));
    }
    pr_mail_rewrite_free(r);
    pr_table_reader_free(tables);
}

/* ---- the screen ---- */

static void on_said(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct explain *x = data;
    pr_buf_clear(&x->said);
    if (status == PR_TABLE_FOUND)
        pr_buf_add(&x->said, value);
    x->heard = true;
}

/* A failed test: the client is refused at once, or later with each of its recipients. */
static void screen_test(struct explain *x, enum pr_screen_test test, bool failed, const char *detail)
{
    enum pr_screen_then then = x->config->ingress.screen.then[test];
    bool refuses = failed && (then == PR_SCREEN_ENFORCE || then == PR_SCREEN_DROP);
    row(x, "screen", 0, pr_screen_test_names[test], !failed ? "no" : refuses ? "reject" : pr_screen_then_names[then], refuses && !x->refused, detail);
    if (refuses)
        cmd_explain_refuse(x, pr_screen_test_names[test], then == PR_SCREEN_DROP ? 521 : 550, "5.7.1", "No service for you");
}

/* True: a permanent list has decided. */
static bool screen_lists(struct explain *x, const char *address)
{
    const struct pr_config *c = x->config;
    for (size_t i = 0; i < c->ingress.screen.n_tables; i++) {
        x->heard = false;
        (void)pr_table_find(x->tables, pr_slice_str(c->ingress.screen.tables[i]), pr_slice_str(address), on_said, x);
        await(x);
        enum pr_access_screen said = pr_access_screen_value(pr_buf_slice(&x->said));
        bool permits = said == PR_ACCESS_SCREEN_PERMIT;
        if (permits)
            row(x, "screen", 0, c->ingress.screen.tables[i], "permit", false, "no further test");
        else if (said == PR_ACCESS_SCREEN_REJECT)
            screen_test(x, PR_SCREEN_DENIED, true, c->ingress.screen.tables[i]);
        if (permits || x->refused)
            return true;
    }
    return false;
}

/* The greeting and the DNS lists. True: they know the client as good, so that it passes at once. */
static bool screen_score(struct explain *x)
{
    static const struct pr_access_ops ops = {.done = on_done};
    const struct pr_config *c = x->config;
    const enum pr_screen_then *then = c->ingress.screen.then;
    struct pr_access_run *run = NULL;
    struct pr_access_score found = {.listed = ""};
    struct pr_buf detail = {0};
    if (then[PR_SCREEN_DNSBL] != PR_SCREEN_OFF && c->ingress.n_dnsbl > 0) {
        run = pr_access_client_new(x->access, &x->client, &ops, x);
        x->heard = pr_access_score_start(run);
        await(x);
        found = pr_access_score_found(run);
    }
    bool good = c->ingress.screen.dnswl_score > 0 && found.score <= -(int64_t)c->ingress.screen.dnswl_score;
    if (!good && then[PR_SCREEN_EARLY] != PR_SCREEN_OFF)
        row(x, "screen", 0, pr_screen_test_names[PR_SCREEN_EARLY], "no", false, "a new client waits for the greeting");
    if (found.listed[0] != '\0')
        pr_buf_printf(&detail, "score %lld: %s%s", (long long)found.score, found.listed, good ? "; it passes at once" : "");
    if (run != NULL) {
        screen_test(x, PR_SCREEN_DNSBL, found.score >= (int64_t)c->ingress.screen.dnsbl_score, pr_buf_cstr(&detail));
        pr_access_run_free(run);
    }
    pr_buf_fini(&detail);
    return good;
}

/* What depends on how the client behaves is only named. */
static void run_screen(struct explain *x)
{
    const struct pr_config *c = x->config;
    const enum pr_screen_then *then = c->ingress.screen.then;
    char address[INET6_ADDRSTRLEN];
    if (!x->listener->screen || x->facts.trusted)
        return;
    pr_addr_plain(&x->client, address);
    if (!screen_lists(x, address) && !screen_score(x)) {
        for (unsigned i = PR_SCREEN_COMMANDS; i < PR_SCREEN_TEST_NR; i++)
            if (then[i] != PR_SCREEN_OFF)
                row(x, "screen", 0, pr_screen_test_names[i], "no", false, "a new client gets 450 once");
    }
}

static void run(struct explain *x)
{
    char *error = NULL;
    int rc = uv_loop_init(&x->loop);
    pr_assert(rc == 0);
    x->tables = pr_tables_new(&x->loop, x->config);
    x->access = pr_access_new(&x->loop, x->config, x->tables, &error);
    if (error != NULL)
        cli_note("%s", error);
    pr_free(error);
    x->facts = (struct pr_access_facts){
        .listener = x->listener,
        .address = &x->client,
        .trusted = pr_conf_listener_trusts(x->config, x->listener, &x->client),
        .login = pr_slice_str(x->cli->values[CLI_LOGIN]),
        .tls = pr_conf_listener_tls(x->config, x->listener) != PR_LISTENER_TLS_NONE,
    };
    run_screen(x);
    if (pr_conf_listener_is_private(x->listener))
        always(x, "private", !x->facts.trusted, 554, "5.7.1", "No service for you here");
    (void)run_stage(x, PR_ACCESS_CONNECT);
    x->facts.helo = pr_slice_str(x->cli->values[CLI_HELO]);
    (void)run_stage(x, PR_ACCESS_HELO);
    run_mail(x);
    run_rcpt(x);
    run_suppression(x);
    (void)run_stage(x, PR_ACCESS_DATA);
    (void)run_stage(x, PR_ACCESS_END);
    pr_access_close(x->access, NULL, NULL);
    pr_tables_close(x->tables, NULL, NULL);
    (void)uv_run(&x->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&x->loop);
}

static void print(struct explain *x, const char *marks, struct pr_buf *out)
{
    if (x->cli->output == CLI_JSON || x->cli->output == CLI_JSONL) {
        pr_json_spaced(out, J_OPEN_OBJECT(NULL), J_BOOL("accepted", !x->refused), J_STR("listener", x->listener->name));
        if (x->refused)
            pr_json_spaced(out, J_UINT("code", x->code), J_SLICE("status", pr_buf_slice(&x->status)), J_SLICE("text", pr_buf_slice(&x->text)),
                           J_SLICE("decided_by", pr_buf_slice(&x->by)));
        else
            pr_json_spaced(out, J_STR("marks", marks));
        pr_json_spaced(out, J_ARRAY("rules", J_RAW(NULL, pr_buf_slice(&x->json))), J_CLOSE_OBJECT, J_END_LINE);
        return;
    }
    if (x->cli->output != CLI_NAME) {
        cli_table_print(&x->table, out);
        pr_buf_char(out, '\n');
    }
    if (x->refused)
        pr_buf_printf(out, "refused by %s: %u %s %s\n", pr_buf_cstr(&x->by), x->code, pr_buf_cstr(&x->status),
                      pr_buf_cstr(&x->text));
    else
        pr_buf_printf(out, "%s\ntaken on listener %s\n", marks, x->listener->name);
}

int cli_cmd_explain(struct cli *c)
{
    static const char *const headers[] = {"STAGE", ">#", "RULE", "RESULT", "DETAIL", NULL};
    struct explain x = {.cli = c};
    struct pr_buf out = {0}, marks = {0};
    int code = cli_load_config(c, true, &x.config);
    if (code != CLI_OK)
        return code;
    pr_virtual_complete(x.config);
    if (!cli_has(c, CLI_TO) || !cli_has(c, CLI_CLIENT)) {
        code =
            cli_has(c, CLI_TO)
                ? cli_explain_way(c, x.config)
                : cli_fail(CLI_USAGE, "--to is required; add --client (192.0.2.7) to see whether the ingress accepts the "
                                      "mail");
        pr_config_unref(x.config);
        return code;
    }
    cli_table_init(&x.table, headers, !cli_has(c, CLI_NO_HEADERS));
    code = read_arguments(&x);
    if (code == CLI_OK) {
        run(&x);
        cli_explain_marks_line(c, x.config, x.facts.trusted, &marks);
        print(&x, pr_buf_cstr(&marks), &out);
        code = cli_print(&out) != CLI_OK ? CLI_FAILED : x.refused ? CLI_REFUSED : CLI_OK;
    }
    cli_table_fini(&x.table);
    struct pr_buf *bufs[] = {&out, &marks, &x.said, &x.json, &x.status, &x.text, &x.by};
    for (size_t i = 0; i < PR_ARRAY_LEN(bufs); i++)
        pr_buf_fini(bufs[i]);
    pr_config_unref(x.config);
    return code;
}
