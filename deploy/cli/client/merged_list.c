#include "deploy/cli/client/merged_list.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/client/action.h"
#include "deploy/cli/client/log_search.h"
#include "deploy/cli/client/pace.h"
#include "deploy/cli/client/unknown.h"

uint32_t cli_top(const struct cli *c, uint32_t usual)
{
    enum { MAX = 100000 };
    uint32_t top = c->variant == CLI_CSV ? UINT32_MAX : usual;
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

static int sort_rows(const struct cli *c, json_t *rows)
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

static int show(const struct cli *c, const struct cli_view *v, const json_t *answer)
{
    if (v->rows == NULL)
        return cli_show(c, answer, cli_api_str(answer, v->name), v->print);
    struct pr_buf out = {0};
    json_t *rows = json_object_get(answer, v->rows);
    if (v->prepare != NULL)
        v->prepare(c, rows);
    PR_TRY(sort_rows(c, rows));
    /* Tables print all rows and the total instead. */
    if (c->output != CLI_TABLE && cli_has(c, CLI_LIMIT) && c->limit > 0)
        pr_tree_cut(rows, (size_t)c->limit);
    if (c->output == CLI_NAME && rows == NULL)
        cli_dump_rows(c, json_object_get(answer, "nodes"), v->name, &out);
    else if (c->output == CLI_JSON || (c->output == CLI_JSONL && rows == NULL))
        cli_api_dump(v->rows_only ? rows : answer, c->output == CLI_JSONL, &out);
    else if (c->output != CLI_TABLE)
        cli_dump_rows(c, rows, v->name, &out);
    else if (v->none != NULL && json_array_size(rows) == 0 && !cli_lacks_shards(answer) && !cli_api_bool(answer, "behind"))
        cli_note("%s", v->none);
    else if (v->print != NULL)
        v->print(c, answer, &out);
    else
        cli_columns_print(c, v->columns, rows, &out);
    return cli_print(&out);
}

int cli_view(struct cli *c, const struct cli_view *v)
{
    struct api a = {0};
    json_t *answer = NULL;
    int code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = v->fetch != NULL ? v->fetch(&a, c, &answer) : cli_api_one(&a, "GET", v->path, NULL, &answer);
    if (code == CLI_OK && a.missing == 0 && cli_lacks_shards(answer)) { /* one node has answered for the cluster */
        cli_note_missing_shards(json_object_get(answer, "missing_shards"), "it is missing in this answer");
        a.missing++;
    }
    if (code == CLI_OK) {
        code = show(c, v, answer);
        if (code == CLI_OK && v->verdict != NULL)
            code = v->verdict(c, answer);
        if (code == CLI_OK && cli_api_bool(answer, "behind"))
            code = cli_fail(CLI_PARTIAL, "no scheduler that answers is up to date, so recent changes may be missing");
    }
    code = cli_api_end(&a, code); /* what was not found may be in a shard that is missing */
    json_decref(answer);
    cli_api_fini(&a);
    return code;
}

int cli_post(const struct cli *c, const char *path, json_t *body, int (*report)(const struct cli *c, struct api *a, const json_t *answer))
{
    struct api a = {0};
    json_t *answer = NULL;
    int code = body == NULL ? cli_fail(CLI_USAGE, "the name is not valid UTF-8") : cli_api_init(&a, c);
    cli_api_add_wishes(c, body);
    if (code == CLI_OK)
        code = strcmp(path, CLI_ACTIONS) == 0 ? cli_act(&a, body, &answer) : cli_api_one(&a, "POST", path, body, &answer);
    if (code == CLI_OK)
        code = cli_api_end(&a, report(c, &a, answer));
    json_decref(body);
    json_decref(answer);
    cli_api_fini(&a);
    return code;
}
