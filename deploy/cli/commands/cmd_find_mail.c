/* cmd_find_mail.c - msg find ADDRESS: the queued, finished and refused mail to one recipient, and its suppressions. */
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/log_search.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/wait.h"

enum { PAGE = 1000, EXPLAINED = 5 };

static int path_of(const struct cli *c, struct pr_buf *out)
{
    uint64_t since_s = 0;
    if ((c->n_args > 0) + cli_has(c, CLI_RECIPIENT) + cli_has(c, CLI_DOMAIN) != 1)
        return cli_fail(CLI_USAGE, "name one recipient or domain, like this: postrider msg find ann@example.com");
    if (cli_has(c, CLI_SENDER) || cli_has(c, CLI_MESSAGE_ID) || cli_has(c, CLI_CAMPAIGN))
        return cli_fail(CLI_USAGE, "only --tenant, --outcome, --since and --until narrow the mail to an ADDRESS");
    pr_buf_printf(out, "/api/v2/mail?limit=%d", c->limit == 0 || c->limit > PAGE ? PAGE : (int)c->limit);
    cli_http_parameter("recipient", c->n_args > 0 ? c->args[0] : NULL, out);
    cli_http_parameter("outcome", c->values[CLI_OUTCOME], out);
    PR_TRY(cli_log_age(c, CLI_SINCE, &since_s));
    if (since_s > 0)
        pr_buf_printf(out, "&since_s=%llu", (unsigned long long)since_s);
    return cli_log_filter(c, out);
}

static void explain_newest(const struct api *a, json_t *rows)
{
    size_t i, n = 0;
    json_t *row;
    json_array_foreach (rows, i, row) {
        if (strcmp(cli_api_str(row, "outcome"), "queued") != 0 || n++ >= EXPLAINED)
            continue;
        json_t *wait = cli_wait_about(a, "id", cli_api_str(row, "id"));
        (void)json_object_set(row, "detail", json_object_get(wait, "why"));
        json_decref(wait);
    }
}

/* The last page, with the rows of all pages. */
static int fetch_mail(struct api *a, const struct cli *c, json_t **ret)
{
    struct pr_buf path = {0};
    json_t *rows = json_array(), *page = NULL;
    int code = path_of(c, &path);
    size_t fixed = path.len, most = c->limit == 0 ? SIZE_MAX : (size_t)c->limit;
    for (bool more = true; more && code == CLI_OK;) {
        path.len = fixed;
        cli_http_parameter("cursor", cli_api_str(page, "next"), &path);
        json_decref(page);
        page = NULL;
        code = cli_api_one(a, "GET", pr_buf_cstr(&path), NULL, &page);
        (void)json_array_extend(rows, json_object_get(page, "mail"));
        more = cli_api_str(page, "next")[0] != '\0' && json_array_size(rows) < most;
    }
    if (cli_api_str(page, "next")[0] != '\0' || json_array_size(rows) > most)
        cli_note("there may be older mail (--limit)");
    pr_tree_cut(rows, most);
    if (c->output == CLI_TABLE)
        explain_newest(a, rows);
    (void)json_object_set_new(page, "mail", rows);
    pr_buf_fini(&path);
    *ret = page;
    return code;
}

static void print_mail(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    static const struct cli_column mail[] = {
        {"TIME (UTC)", "at_ms", cli_as_time},    {"TENANT", "tenant", cli_as_text_or_dash},
        {"RECIPIENT", "recipient", cli_as_text}, {"SUBJECT", "subject", cli_as_text_or_dash},
        {"OUTCOME", "outcome", cli_as_text},     {"ID", "id", cli_as_text_or_dash},
        {"DETAIL", "detail", cli_as_text},       {0},
    };
    static const struct cli_column suppressions[] = {
        {"SUPPRESSED (UTC)", "since_ms", cli_as_time},
        {"TENANT", "tenant", cli_as_text_or_dash},
        {"LIST", "list", cli_as_text_or_dash},
        {"CAUSE", "cause", cli_as_text},
        {"ORIGIN", "origin", cli_as_text},
        {"REASON", "reason", cli_as_text},
        {0},
    };
    if (json_array_size(json_object_get(answer, "mail")) > 0)
        cli_columns_print(c, mail, json_object_get(answer, "mail"), out);
    if (json_array_size(json_object_get(answer, "suppressions")) == 0)
        return;
    pr_buf_str(out, "\n");
    cli_columns_print(c, suppressions, json_object_get(answer, "suppressions"), out);
    pr_buf_str(out, "To lift one: postrider suppress rm ADDRESS --tenant TENANT --cause CAUSE\n");
}

static int judge_mail(const struct cli *c, const json_t *answer)
{
    bool none = json_array_size(json_object_get(answer, "mail")) == 0;
    if (!cli_api_bool(answer, "on"))
        return cli_fail(CLI_NOTHING, "this search needs events.enabled; `msg find --recipient ADDRESS` works without");
    if (cli_api_bool(answer, "behind"))
        return cli_fail(CLI_PARTIAL, "the latest mail and outcomes may be missing: see `postrider cluster status`");
    if (cli_log_aged_ms(answer) != 0 && cli_log_expects_all(c) && cli_api_str(answer, "next")[0] == '\0')
        return cli_log_fail_aged(cli_log_aged_ms(answer));
    if (none)
        cli_note("no such mail since %s UTC", cli_time(cli_api_num(answer, "since_ms")).text);
    return none ? CLI_NOTHING : CLI_OK;
}

int cli_cmd_msg_find_mail(struct cli *c)
{
    const struct cli_view v = {
        .fetch = fetch_mail, .rows = "mail", .name = "id", .print = print_mail, .verdict = judge_mail};
    return cli_view(c, &v);
}
