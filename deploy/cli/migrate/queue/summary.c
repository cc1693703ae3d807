#include "deploy/cli/migrate/queue/summary.h"

#include "common/base/json.h"
#include "common/json/read.h"
#include "deploy/cli/base/table.h"

void cli_summary_leave(json_t *left, const char *name, const char *reason)
{
    struct pr_buf b = {0};
    cli_clean(pr_slice_str(name), &b);
    pr_buf_str(&b, ": ");
    cli_clean(pr_slice_str(reason), &b);
    cli_note("%s", pr_buf_cstr(&b));
    pr_buf_clear(&b);
    pr_json(&b, J_OBJECT(NULL, J_STR("name", name), J_STR("reason", reason))); /* jansson would refuse invalid UTF-8 */
    (void)json_array_append_new(left, pr_tree_read(pr_buf_slice(&b), 0, NULL));
    pr_buf_fini(&b);
}

int cli_summary_print(const struct cli *c, const struct summary_row *rows, size_t n, json_t *left, int code)
{
    struct pr_buf out = {0};
    if (c->output == CLI_JSON || c->output == CLI_JSONL) {
        json_t *o = json_pack("{s:b}", "dry_run", cli_has(c, CLI_DRY_RUN));
        for (size_t i = 0; i < n; i++)
            (void)json_object_set_new(o, rows[i].name, json_integer((json_int_t)rows[i].count));
        (void)json_object_set(o, "left", left);
        cli_api_dump(o, c->output == CLI_JSONL, &out);
        json_decref(o);
    } else {
        pr_buf_str(&out, cli_has(c, CLI_DRY_RUN) ? "Dry run: nothing was changed.\n" : "");
        for (size_t i = 0; i < n; i++)
            if (i == 0 || rows[i].count > 0)
                pr_buf_printf(&out, "%-40s %zu\n", rows[i].label, rows[i].count);
        pr_buf_printf(&out, "%-40s %zu\n", "Messages left behind:", json_array_size(left));
    }
    if (cli_print(&out) != CLI_OK)
        return CLI_FAILED;
    return code == CLI_OK && json_array_size(left) > 0 ? CLI_PARTIAL : code;
}
