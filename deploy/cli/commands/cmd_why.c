/* cmd_why.c - msg why, campaign why, dest why. */
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/unknown.h"
#include "deploy/cli/client/wait.h"

static void print_wait(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    if (strcmp(c->command->noun, "msg") != 0)
        pr_buf_printf(out, "%-12s%s%llu\n", "messages", cli_lacks_shards(answer) ? "unknown; at least " : "",
                      (unsigned long long)cli_api_num(answer, "messages"));
    cli_wait_print(answer, out);
}

int cli_cmd_why(struct cli *c)
{
    const char *noun = c->command->noun, *parameter = strcmp(noun, "dest") == 0 ? "destination" : noun;
    struct pr_buf path = {0};
    if (c->args[0][0] == '\0')
        return cli_fail(CLI_USAGE, "the argument is empty");
    pr_buf_printf(&path, "/api/v2/wait?%s=", strcmp(noun, "msg") == 0 ? "id" : parameter);
    pr_percent_encode(pr_slice_str(c->args[0]), &path);
    cli_http_parameter("tenant", c->values[CLI_TENANT], &path);
    int code = cli_view(c, &(struct cli_view){.path = pr_buf_cstr(&path), .name = "reason", .print = print_wait});
    pr_buf_fini(&path);
    return code;
}
