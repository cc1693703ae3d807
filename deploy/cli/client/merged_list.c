#include "deploy/cli/client/merged_list.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/client/pace.h"

uint32_t cli_top(const struct cli *c, uint32_t usual)
{
    enum { MAX = 100000 };
    uint32_t top = usual;
    if (!cli_has(c, CLI_TOP) || (pr_parse_u32(pr_slice_str(c->values[CLI_TOP]), MAX, &top) == 0 && top > 0))
        return top;
    (void)cli_fail(CLI_USAGE, "--top must be a number from 1 to %d, not \"%s\"", MAX, c->values[CLI_TOP]);
    return 0;
}

/* Puts the largest numbers first, and sorts texts alphabetically. */
static int by_member(const json_t *a, const json_t *b, const char *key)
{
    const json_t *x = json_object_get(a, key), *y = json_object_get(b, key);
    double m = json_number_value(x), n = json_number_value(y);
    if (strcmp(key, "ready") == 0 && json_is_integer(x)) { /* as the table shows it */
        m = (double)cli_api_destination_ready(a);
        n = (double)cli_api_destination_ready(b);
    }
    if (json_is_number(x) || json_is_number(y))
        return (m < n) - (m > n);
    return strcmp(json_is_string(x) ? json_string_value(x) : "", json_is_string(y) ? json_string_value(y) : "");
}

int cli_sort_rows(const struct cli *c, json_t *rows)
{
    const char *key = c->values[CLI_SORT_BY], *known;
    json_t *value, *row = json_array_get(rows, 0);
    struct pr_buf names = {0};
    int code = CLI_OK;
    if (key == NULL || row == NULL)
        return CLI_OK;
    if (json_is_number(json_object_get(row, key)) || json_is_string(json_object_get(row, key))) {
        pr_tree_sort(rows, by_member, key);
        return CLI_OK;
    }
    json_object_foreach(row, known, value)
        if (json_is_number(value) || json_is_string(value))
            pr_buf_printf(&names, "%s%s", names.len == 0 ? "" : ", ", known);
    code = cli_fail(CLI_USAGE, "--sort-by must be one of %s, not \"%s\"", pr_buf_cstr(&names), key);
    pr_buf_fini(&names);
    return code;
}

static void show(const struct cli *c, const struct cli_view *v, const json_t *answer, const json_t *rows, struct pr_buf *out)
{
    size_t i;
    json_t *row;
    if (c->output == CLI_TABLE) {
        v->print(c, answer, out);
    } else if (c->output == CLI_NAME && rows == NULL) {
        json_array_foreach(json_object_get(answer, "nodes"), i, row) pr_buf_printf(out, "%s\n", cli_api_str(row, v->name));
    } else if (c->output == CLI_JSON || rows == NULL) {
        cli_api_dump(v->rows_only ? rows : answer, c->output == CLI_JSONL, out);
    } else {
        json_array_foreach(rows, i, row) {
            if (c->output == CLI_JSONL)
                cli_api_dump(row, true, out);
            else
                pr_buf_printf(out, "%s\n", cli_api_str(row, v->name));
        }
    }
}

int cli_view(struct cli *c, const struct cli_view *v)
{
    struct api a = {0};
    struct pr_buf out = {0};
    json_t *answer = NULL;
    int code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = v->fetch != NULL ? v->fetch(&a, c, &answer) : cli_api_one(&a, "GET", v->path, NULL, &answer);
    if (code == CLI_OK) {
        json_t *rows = v->rows == NULL ? answer : json_object_get(answer, v->rows);
        if (v->prepare != NULL)
            v->prepare(c, rows);
        code = cli_sort_rows(c, rows);
        if (code == CLI_OK) {
            /* Tables print all rows and the total instead. */
            if (c->output != CLI_TABLE && cli_has(c, CLI_LIMIT) && c->limit > 0)
                pr_tree_cut(rows, (size_t)c->limit);
            show(c, v, answer, rows, &out);
            code = cli_print(&out);
        }
        if (code == CLI_OK && v->verdict != NULL)
            code = v->verdict(c, answer);
        code = cli_api_end(&a, code);
    }
    json_decref(answer);
    cli_api_fini(&a);
    return code;
}
