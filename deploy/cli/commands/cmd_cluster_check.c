/* cmd_cluster_check.c - cluster check: may this configuration take effect? It may not leave out nodes that are still
 * members of the cluster, because they would still count as voters after their machines are gone. The Helm chart runs
 * this before each upgrade. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/conf/load.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/cluster_view.h"

static bool lists(const struct pr_config *c, const char *name)
{
    for (size_t i = 0; i < c->cluster.n_nodes; i++)
        if (strcmp(c->cluster.nodes[i].name, name) == 0)
            return true;
    return false;
}

/* Does `now` lack a node of the configuration at path? Also true if that cannot be determined. */
static bool leaves_out(const struct pr_config *now, const char *path)
{
    struct pr_conf_errors *errors = NULL;
    struct pr_config *old = NULL;
    bool out = false;
    if (access(path, F_OK) != 0 && errno == ENOENT) {
        cli_note("there is no %s, so this is the first configuration", path);
        return false;
    }
    int rc = pr_config_load(path, &old, &errors);
    pr_conf_errors_free(errors);
    if (rc != PR_OK)
        return true;
    for (size_t i = 0; i < old->cluster.n_nodes; i++)
        out |= !lists(now, old->cluster.nodes[i].name);
    pr_config_unref(old);
    return out;
}

static int cmd_cluster_check_verdict(const struct pr_config *now, const struct cluster_view *v)
{
    int code = CLI_OK;
    size_t i;
    json_t *m;
    /* Such schedulers know the others from the record, and leave it by themselves. */
    if (now->cluster.stateful_set != NULL)
        return CLI_OK;
    json_array_foreach(json_object_get(v->newest, "members"), i, m) {
        const char *name = cli_api_str(m, "name");
        if (lists(now, name))
            continue;
        if (cli_api_bool(m, "leaving"))
            code = cli_fail(CLI_REFUSED, "%s is being removed from the cluster, but is still there: try again in a moment", name);
        else
            code =
                cli_fail(CLI_REFUSED,
                         "%s is still a member of the cluster%s, and the configuration leaves it out. Run this first: "
                         "postrider member remove %s",
                         name, cli_api_bool(m, "voter") ? " and votes" : "", name);
    }
    return code;
}

int cli_cmd_cluster_check(struct cli *c)
{
    struct api a = {0};
    struct cluster_view v = {0};
    struct pr_buf out = {0};
    struct pr_config *config = NULL;
    int code = cli_load_config(c, true, &config);
    bool learns = code == CLI_OK && config->cluster.on && config->cluster.n_listed == 0; /* from seeds, or since it joined */
    pr_config_unref(config);
    if (code == CLI_OK && !learns)
        code = cli_api_init(&a, c);
    if (code == CLI_OK && !learns && (c->n_args == 0 || leaves_out(a.config, c->args[0]))) {
        code = cli_cluster_view_get(&a, false, false, &v);
        if (code == CLI_OK)
            code = cmd_cluster_check_verdict(a.config, &v);
        else
            code = cli_fail(code, "no configured scheduler reports the cluster's members, so no node may be left out of it now");
        cli_cluster_view_fini(&v);
    }
    if (code == CLI_OK) {
        pr_buf_str(&out, "the configuration leaves out no member of the cluster\n");
        code = cli_print(&out);
    }
    cli_api_fini(&a);
    return code;
}
