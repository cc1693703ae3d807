#include "deploy/cli/client/problems.h"

#include "common/base/alloc.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"

static bool is_listed(const json_t *list, const json_t *problem)
{
    static const char *const keys[] = {"role", "node", "kind", "subject"};
    size_t i;
    const json_t *p;
    json_array_foreach (list, i, p) {
        size_t k = 0;
        while (k < PR_ARRAY_LEN(keys) && json_equal(json_object_get(p, keys[k]), json_object_get(problem, keys[k])))
            k++;
        if (k == PR_ARRAY_LEN(keys))
            return true;
    }
    return false;
}

json_t *cli_problems_of(const json_t *nodes)
{
    json_t *list = json_array(), *node, *p;
    size_t i, k;
    json_array_foreach (nodes, i, node)
        json_array_foreach (json_object_get(node, "problems"), k, p)
            if (!is_listed(list, p))
                (void)json_array_append(list, p);
    return list;
}

void cli_problems_print(const json_t *nodes, struct pr_buf *out)
{
    json_t *list = cli_problems_of(nodes), *p;
    struct pr_buf line = {0};
    size_t i;
    json_array_foreach (list, i, p) {
        pr_buf_clear(&line);
        pr_buf_printf(&line, "PROBLEM: %s %s, for ", cli_api_str(p, "role"), cli_api_str(p, "node"));
        cli_format_duration(cli_api_num(p, "age_ms"), &line);
        pr_buf_printf(&line, ": %s (%s)", cli_api_str(p, "text"), cli_api_str(p, "runbook"));
        pr_buf_str(out, i == 0 ? "\n" : "");
        cli_clean(pr_buf_slice(&line), out);
        pr_buf_char(out, '\n');
    }
    pr_buf_fini(&line);
    json_decref(list);
}
