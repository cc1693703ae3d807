#include "deploy/cli/client/unknown.h"

#include <stdarg.h>

bool cli_lacks_shards(const json_t *answer) { return json_array_size(json_object_get(answer, "missing_shards")) > 0; }

int cli_none(const json_t *answer, const char *fmt, ...)
{
    struct pr_buf text = {0};
    va_list args;
    if (cli_lacks_shards(answer))
        return cli_fail(CLI_PARTIAL, "the result is unknown: nothing was found, but some shards do not answer");
    va_start(args, fmt);
    pr_buf_vprintf(&text, fmt, args);
    va_end(args);
    const int code = cli_fail(CLI_NOTHING, "%s", pr_buf_cstr(&text));
    pr_buf_fini(&text);
    return code;
}

static bool has(const json_t *list, const json_t *item)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_equal(json_array_get(list, i), item))
            return true;
    return false;
}

void cli_add_missing_shards(json_t *into, const json_t *page)
{
    json_t *shard;
    size_t i;
    if (cli_lacks_shards(page) && !cli_lacks_shards(into))
        pr_tree_put(into, "missing_shards", json_array());
    json_t *all = json_object_get(into, "missing_shards");
    json_array_foreach (json_object_get(page, "missing_shards"), i, shard)
        if (!has(all, shard))
            (void)json_array_append(all, shard);
}
