#include "deploy/cli/client/known_names.h"

#include <string.h>

#include "deploy/cli/client/request.h"

int cli_confirm_new_name(const char *problem)
{
    cli_note("%s", problem);
    if (!cli_interactive())
        return cli_fail(CLI_REFUSED, "if the name is new and spelt correctly, add --new-name");
    return cli_confirm("Is it a new name, and spelt correctly?") ? CLI_OK : cli_fail(CLI_REFUSED, "not confirmed");
}

/* *ret_problem stays empty if they are known. */
static int ask_about(struct api *a, const char *tenant, const char *campaign, struct pr_buf *ret_problem)
{
    struct pr_buf query = {0}, path = {0};
    json_t *answer = NULL;
    cli_http_parameter("tenant", tenant, &query);
    cli_http_parameter("campaign", campaign, &query);
    pr_buf_printf(&path, CLI_API_V2 "names?%s", pr_buf_cstr(&query) + 1);
    int code = cli_api_one(a, "GET", pr_buf_cstr(&path), NULL, &answer);
    pr_buf_str(ret_problem, cli_api_str(answer, "message"));
    json_decref(answer);
    pr_buf_fini(&query);
    pr_buf_fini(&path);
    return code;
}

int cli_confirm_tenant(const struct cli *c, struct api *a)
{
    struct pr_buf problem = {0};
    if (!cli_has(c, CLI_TENANT) || cli_has(c, CLI_NEW_NAME))
        return CLI_OK;
    int code = ask_about(a, c->values[CLI_TENANT], NULL, &problem);
    if (code != CLI_OK)
        cli_note("--tenant could not be checked: try again, or add --new-name if it is spelt correctly");
    else if (problem.len > 0)
        code = cli_confirm_new_name(pr_buf_cstr(&problem));
    pr_buf_fini(&problem);
    return code;
}

static bool takes(const struct cli *c, enum cli_option option)
{
    for (const enum cli_option *o = c->command->options; o != NULL && *o != CLI_OPTION_NR; o++)
        if (*o == option)
            return true;
    return false;
}

/* Those that can make a new name have been checked by the server, and one that follows events may wait for it. */
static bool searches_by_name(const struct cli *c)
{
    const enum cli_group g = c->command->group;
    if (takes(c, CLI_NEW_NAME))
        return false;
    return (cli_has(c, CLI_TENANT) || cli_has(c, CLI_CAMPAIGN)) && !cli_has(c, CLI_FOLLOW) &&
           (g == CLI_QUEUE || g == CLI_SHAPING || g == CLI_SUPPRESSION || g == CLI_EVENTS ||
            strcmp(c->command->noun, "stats") == 0);
}

int cli_check_searched_names(const struct cli *c, int code)
{
    struct api a = {0};
    struct pr_buf problem = {0};
    const bool may_be_empty = code == CLI_NOTHING || (code == CLI_OK && !takes(c, CLI_DRY_RUN));
    if (!may_be_empty || !searches_by_name(c))
        return code;
    if (cli_api_init(&a, c) == CLI_OK) {
        a.quiet = true;
        (void)ask_about(&a, c->values[CLI_TENANT], c->values[CLI_CAMPAIGN], &problem);
    }
    if (problem.len > 0)
        code = cli_fail(CLI_NOTHING, "%s", pr_buf_cstr(&problem));
    cli_api_fini(&a);
    pr_buf_fini(&problem);
    return code;
}
