/* postrider sources add */
#include <arpa/inet.h>
#include <time.h>

#include "common/base/arena.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/api.h"

static bool has_source(const struct pr_config *config, const char *name)
{
    for (size_t i = 0; i < config->n_sources; i++)
        if (strcmp(config->sources[i].name, name) == 0)
            return true;
    return false;
}

static int add(const struct cli *c, const struct pr_config *config, struct pr_arena *arena)
{
    const char *pool = cli_pool_of_own_sources(config), *name;
    const time_t now = (time_t)(cli_wall_ms() / 1000);
    char today[sizeof "2027-01-04"] = "";
    size_t n = 1;
    if (pool == NULL)
        return cli_fail(CLI_REFUSED, "there is no pool yet, so each machine sends from its own address already");
    do
        name = pr_arena_printf(arena, "out%zu", n++);
    while (has_source(config, name));
    (void)strftime(today, sizeof today, "%F", gmtime_r(&now, &(struct tm){0}));
    const char *source = pr_arena_printf(arena, "{name: %s, ipv4: %s%s%s, warmup: {start: \"%s\"}}", name, c->args[0],
                                         c->n_args > 1 ? ", bind_ipv4: " : "", c->n_args > 1 ? c->args[1] : "", today);
    return cli_config_set_together(
        c, (const char *const[]){"sources[]", source, pr_arena_printf(arena, "pools[%s].sources[]", pool), name, NULL});
}

int cli_cmd_sources_add(struct cli *c)
{
    struct api a = {0};
    struct pr_arena arena = {0};
    for (size_t i = 0; i < c->n_args; i++)
        if (inet_pton(AF_INET, c->args[i], &(struct in_addr){0}) != 1)
            return cli_fail(CLI_USAGE, "%s is not an IPv4 address", c->args[i]);
    int code = cli_api_init(&a, c);
    for (size_t i = 0; code == CLI_OK && i < a.config->n_sources; i++)
        if (pr_slice_eq_str(pr_slice_str(a.config->sources[i].ipv4), c->args[0]))
            code = cli_fail(CLI_REFUSED, "the source %s has that address already", a.config->sources[i].name);
    if (code == CLI_OK)
        code = add(c, a.config, &arena);
    pr_arena_fini(&arena);
    cli_api_fini(&a);
    return code;
}
