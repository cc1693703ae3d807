/* cmd_heard.c - backoff list, clear: silences that other hosts have asked for. */
#include "common/conf/delivery/site.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/merged_list.h"

static void print_heard(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    static const char *const headers[] = {"DESTINATION", "ABOUT", "NAME", "THEN", "ENDS", "RULE", "REPLY", NULL};
    struct cli_table t;
    size_t i;
    json_t *s;
    if (json_array_size(json_object_get(answer, "silences")) == 0) {
        cli_note("no active back-offs");
        return;
    }
    cli_table_init(&t, headers, !cli_has(c, CLI_NO_HEADERS));
    json_array_foreach(json_object_get(answer, "silences"), i, s) {
        uint64_t now = cli_wall_ms(), until = cli_api_num(s, "until_ms");
        cli_table_row(&t);
        cli_table_cell(&t, "%s", cli_api_str(s, "destination"));
        cli_table_cell(&t, "%s", cli_api_str(s, "about"));
        cli_table_cell(&t, "%s", cli_api_str(s, "name"));
        cli_table_cell(&t, "%s", cli_api_str(s, json_object_get(s, "rate") != NULL ? "rate" : "then"));
        cli_table_cell(&t, "in %s", cli_duration(until > now ? until - now : 0).text);
        cli_table_cell(&t, "%s", cli_api_str(s, "rule"));
        cli_table_cell(&t, "%s", cli_api_str(s, "reply"));
    }
    cli_table_end(&t, out);
}

/* A domain stands for the site or provider that its mail waits for. Whatever fails here is reported by the call that follows. */
static void destination_of(struct cli *c, const char *name, struct pr_buf *out)
{
    struct api a = {0};
    struct pr_buf path = {0};
    json_t *o = NULL;
    pr_buf_str(&path, "/api/v2/destinations/");
    pr_percent_encode(pr_slice_str(name), &path);
    bool known = name[0] != '\0' && cli_api_init(&a, c) == CLI_OK;
    a.quiet = a.may_lack = true;
    known = known && pr_config_has_sites(a.config) && cli_api_one(&a, "GET", pr_buf_cstr(&path), NULL, &o) == CLI_OK;
    pr_buf_str(out, known ? cli_api_str(o, "destination") : name);
    json_decref(o);
    cli_api_fini(&a);
    pr_buf_fini(&path);
}

int cli_cmd_reply_heard(struct cli *c)
{
    struct pr_buf path = {0};
    pr_buf_str(&path, "/api/v2/silences");
    if (c->n_args > 0) {
        pr_buf_str(&path, "?destination=");
        struct pr_buf name = {0};
        destination_of(c, c->args[0], &name);
        pr_percent_encode(pr_buf_slice(&name), &path);
        pr_buf_fini(&name);
    }
    const struct cli_view v = {.path = pr_buf_cstr(&path),
                               .rows = "silences",
                               .name = "destination",
                               .rows_only = true,
                               .print = print_heard};
    int code = cli_view(c, &v);
    pr_buf_fini(&path);
    return code;
}

static int report(const struct cli *c, const json_t *o)
{
    struct pr_buf out = {0};
    uint64_t changed = cli_api_num(o, "changed");
    if (cli_api_num(o, "shards") == 0)
        return cli_fail(CLI_UNAVAILABLE, "the shard that stores the back-off has no leader: try again");
    if (changed == 0)
        return cli_fail(CLI_NOTHING, "%s has no such back-off: see `postrider backoff list`", c->args[0]);
    if (c->output == CLI_NAME)
        pr_buf_printf(&out, "%s\n", c->args[0]);
    else if (c->output != CLI_TABLE)
        cli_api_dump(o, c->output == CLI_JSONL, &out);
    else
        pr_buf_printf(&out, "%s: back-off cleared; delivery resumes\n", c->args[0]);
    int code = cli_print(&out);
    if (cli_has(c, CLI_DRY_RUN))
        cli_note("nothing has been changed (--dry-run)");
    return code;
}

int cli_cmd_reply_forget(struct cli *c)
{
    struct api a = {0};
    struct pr_buf name = {0};
    destination_of(c, c->args[0], &name);
    json_t *o = NULL, *body = json_pack("{s:s, s:s, s:s, s:s}", "action", "forget", "destination", pr_buf_cstr(&name), "about",
                                        c->n_args > 1 ? c->args[1] : "", "name", c->n_args > 2 ? c->args[2] : "");
    int code = body == NULL ? cli_fail(CLI_USAGE, "the name is not valid UTF-8") : CLI_OK;
    if (code == CLI_OK) {
        cli_api_add_wishes(c, body);
        code = cli_api_init(&a, c);
    }
    if (code == CLI_OK)
        code = cli_api_one(&a, "POST", "/api/v2/silences", body, &o);
    if (code == CLI_OK) {
        int said = report(c, o);
        a.missing = 0; /* the one node that counts has answered */
        code = cli_api_end(&a, said);
    }
    json_decref(o);
    json_decref(body);
    pr_buf_fini(&name);
    cli_api_fini(&a);
    return code;
}
