/* campaign list. */
#include "common/base/scan.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/commands/campaign/hours.h"
#include "deploy/cli/commands/campaign/states.h"

enum { FETCHED_MAX = 50000 };

static void write_path(const char *campaign, const char *tenant, struct pr_buf *out)
{
    pr_buf_str(out, CLI_CAMPAIGNS "?limit=1000");
    cli_http_parameter("campaign", campaign, out);
    cli_http_parameter("tenant", tenant, out);
}

const char *cli_campaign_tenant(const struct cli *c)
{
    return cli_has(c, CLI_TENANT) ? c->values[CLI_TENANT] : "default";
}

json_t *cli_campaigns_named(const struct api *a, const char *campaign, const char *tenant)
{
    struct api quiet = *a;
    struct pr_buf path = {0};
    json_t *answer = NULL;
    quiet.quiet = true;
    write_path(campaign, tenant, &path);
    (void)cli_api_one(&quiet, "GET", pr_buf_cstr(&path), NULL, &answer);
    json_t *rows = json_incref(json_object_get(answer, "campaigns"));
    json_decref(answer);
    pr_buf_fini(&path);
    return rows;
}

static void add_word(const char *text, struct pr_buf *out)
{
    struct pr_buf word = {0};
    bool plain = pr_all_alnum(pr_slice_str(text), "._-");
    for (const char *at = text; *at != '\0'; at++)
        if (*at == '\'')
            pr_buf_str(&word, "'\\''");
        else
            pr_buf_char(&word, *at);
    pr_buf_str(out, plain ? " " : " '");
    cli_clean(pr_buf_slice(&word), out);
    pr_buf_str(out, plain ? "" : "'");
    pr_buf_fini(&word);
}

void cli_campaign_command(const char *verb, const json_t *campaign, struct pr_buf *out)
{
    pr_buf_printf(out, "postrider campaign %s", verb);
    add_word(cli_api_str(campaign, "campaign"), out);
    pr_buf_str(out, " --tenant");
    add_word(cli_api_str(campaign, "tenant"), out);
}

static int fetch(struct api *a, const struct cli *c, json_t **ret)
{
    struct pr_buf path = {0};
    write_path(c->n_args > 0 ? c->args[0] : NULL, c->values[CLI_TENANT], &path);
    cli_http_parameter("state", c->values[CLI_STATE], &path);
    int code = cli_api_pages(a, pr_buf_cstr(&path), "campaigns", c->limit == 0 ? SIZE_MAX : FETCHED_MAX, ret);
    if (code == CLI_OK && json_is_string(json_object_get(*ret, "next")))
        cli_note("there are more campaigns than these %d: name one or its tenant, or give --limit 0", FETCHED_MAX);
    pr_buf_fini(&path);
    return code;
}

static bool has_ended(const json_t *row)
{
    return strcmp(cli_api_str(row, "state"), "done") == 0 || strcmp(cli_api_str(row, "state"), "cancelled") == 0;
}

static int unfinished_first(const json_t *a, const json_t *b, const char *then)
{
    return has_ended(a) != has_ended(b) ? has_ended(a) - has_ended(b) : pr_tree_by_members(a, b, then);
}

static void sort_rows(const struct cli *c, json_t *rows)
{
    (void)c;
    pr_tree_sort(rows, unfinished_first, "-last_ms tenant campaign");
}

static void note_cell(const json_t *row, struct pr_buf *out)
{
    const json_t *stop = json_object_get(row, "suspension"), *hours = json_object_get(row, "hours");
    size_t begin = out->len;
    bool closed = hours != NULL && !cli_api_bool(hours, "open") && cli_api_num(row, "recipients") > 0;
    if (stop != NULL && cli_api_str(stop, "by")[0] != '\0') {
        pr_buf_printf(out, "by %s%s%s", cli_api_str(stop, "by"), cli_api_str(stop, "reason")[0] != '\0' ? ": " : "",
                      cli_api_str(stop, "reason"));
    } else if (json_object_get(row, "start_ms") != NULL) {
        pr_buf_str(out, "starts ");
        cli_as_until(json_object_get(row, "start_ms"), out);
    } else if (cli_api_bool(row, "submitting")) {
        pr_buf_str(out, "more mail may follow");
    }
    if (hours != NULL) {
        pr_buf_printf(out, "%s%s", out->len > begin ? "; " : "", closed ? "waits for its hours, " : "hours ");
        cli_hours_say(hours, out);
    }
}

static void age_cell(const json_t *ms, struct pr_buf *out) { (ms != NULL ? cli_as_age : cli_as_text_or_dash)(ms, out); }

static const struct cli_column columns[] = {
    {"CAMPAIGN", "campaign", cli_as_text},
    {"TENANT", "tenant", cli_as_text},
    {"STATE", "state", cli_as_text},
    {">ACCEPTED", "accepted", cli_as_number},
    {">DELIVERED", "delivered", cli_as_number},
    {">QUEUED", "recipients", cli_as_number},
    {"AGE", "first_ms", age_cell},
    {"NOTE", NULL, note_cell},
    {0},
};

static int verdict(const struct cli *c, const json_t *answer)
{
    bool whole = json_object_get(answer, "missing_shards") == NULL;
    if (json_array_size(json_object_get(answer, "campaigns")) > 0 || !whole)
        return CLI_OK;
    if (c->n_args > 0 || cli_has(c, CLI_TENANT) || cli_has(c, CLI_STATE))
        return cli_fail(CLI_NOTHING, "no campaign matches");
    if (c->output == CLI_TABLE)
        cli_note("no mail has named a campaign yet");
    return CLI_OK;
}

int cli_cmd_campaign_list(struct cli *c)
{
    static const struct cli_view view = {.fetch = fetch,
                                         .rows = "campaigns",
                                         .name = "campaign",
                                         .prepare = sort_rows,
                                         .columns = columns,
                                         .verdict = verdict};
    return cli_view(c, &view);
}
