#include "deploy/cli/client/busiest.h"

#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/client/merged_list.h"

/* Up to so many are listed in full, and counted; a question is at most so long. */
enum { FEW = 1000, QUESTION_MAX = 6000 };
static const char path_of_all[] = "/api/v1/destinations";

uint64_t cli_busiest_weight(const json_t *d)
{
    return cli_api_destination_ready(d) + cli_api_num(d, "scheduled") + cli_api_destination_inflight(d);
}

static int by_weight(const void *a, const void *b, void *data)
{
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    uint64_t m = cli_busiest_weight(x), n = cli_busiest_weight(y);
    (void)data;
    return m != n ? (m < n) - (m > n) : strcmp(cli_api_str(x, "destination"), cli_api_str(y, "destination"));
}

int cli_busiest(struct api *a, size_t most, json_t **ret, bool *ret_all)
{
    struct pr_buf path = {0};
    size_t top = PR_MAX(most, (size_t)FEW);
    pr_buf_str(&path, path_of_all);
    if (most > 0)
        pr_buf_printf(&path, "?top=%zu", top);
    int code = cli_api_all(a, "GET", pr_buf_cstr(&path), NULL, cli_api_merge_destinations, ret);
    pr_buf_fini(&path);
    if (code != CLI_OK)
        return code;
    *ret_all = most == 0 || json_array_size(*ret) < top;
    cli_sort(*ret, by_weight, NULL);
    return CLI_OK;
}

/* Adds the answers for the names of the question to `found`. Nodes of an earlier version refuse it. */
static bool ask(struct api *a, const char *path, json_t *found)
{
    json_t *some = NULL, *d;
    size_t i;
    bool ok = cli_api_all(a, "GET", path, NULL, cli_api_merge_destinations, &some) == CLI_OK;
    if (ok)
        json_array_foreach(some, i, d)(void) json_object_set(found, cli_api_str(d, "destination"), d);
    json_decref(some);
    return ok;
}

void cli_busiest_complete(struct api *a, json_t *list)
{
    const unsigned missing = a->missing;
    const bool quiet = a->quiet;
    json_t *found = json_object(), *d;
    struct pr_buf path = {0};
    size_t i, n = cli_api_nodes(a)->n == 1 ? 0 : json_array_size(list);
    bool ok = true;
    a->quiet = true; /* the errors would be the same again */
    for (i = 0; i < n && ok; i++) {
        pr_buf_printf(&path, "%s%s", path.len == 0 ? path_of_all : "", path.len == 0 ? "?names=" : ",");
        pr_percent_encode(pr_slice_str(cli_api_str(json_array_get(list, i), "destination")), &path);
        if (path.len < QUESTION_MAX && i + 1 < n)
            continue;
        ok = ask(a, pr_buf_cstr(&path), found);
        pr_buf_clear(&path);
    }
    for (i = 0; i < n; i++)
        if ((d = json_object_get(found, cli_api_str(json_array_get(list, i), "destination"))) != NULL)
            (void)json_array_set(list, i, d);
    a->quiet = quiet;
    a->missing = missing;
    json_decref(found);
    pr_buf_fini(&path);
}
