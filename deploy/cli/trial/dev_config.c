#include "deploy/cli/trial/dev_config.h"

#include <stdio.h>
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "deploy/cli/trial/sample/fill.h"

/* All schedulers share one file. Their environment tells each one which node it is and where its data is. */
static void write_cluster(const struct dev_config *d, FILE *f)
{
    (void)fprintf(f,
                  "data_dir: %s/data/${env:" DEV_NODE_VARIABLE ":-node-1}\n"
                  "cluster:\n"
                  "  node: ${env:" DEV_NODE_VARIABLE ":-node-1}\n"
                  "  nodes:\n",
                  d->dir);
    for (unsigned i = 1; i <= d->nodes; i++)
        (void)fprintf(f,
                      "    - name: node-%u\n"
                      "      address: ipc://%s/run/node-%u\n"
                      "      admin: unix:%s/run/node-%u.http\n",
                      i, d->dir, i, d->dir, i);
}

bool cli_dev_config_write(const struct dev_config *d, const char *path)
{
    FILE *f = fopen(path, "we");
    if (f == NULL)
        return false;
    (void)fprintf(f,
                  "# Made by postrider dev: loopback only, all mail goes to the sink.\n"
                  "hostname: dev.localhost\n"
                  "runtime_dir: %s/run\n",
                  d->dir);
    if (d->nodes > 1)
        write_cluster(d, f);
    else
        (void)fprintf(f, "data_dir: %s/data\n", d->dir);
    (void)fprintf(f,
                  "admin:\n"
                  "  dashboard: 127.0.0.1:${env:" DEV_DASHBOARD_VARIABLE ":-%u}\n"
                  "  inbox: unix:%s/run/sink.http\n"
                  "  history: 16MiB\n",
                  (unsigned)d->dashboard_port, d->dir);
    (void)fprintf(f,
                  "ingress:\n"
                  "  listeners:\n"
                  "    - name: smtp\n"
                  "      address: 127.0.0.1:%u\n"
                  "  trusted_networks: [127.0.0.1/32]\n"
                  "queue:\n"
                  "  shards: %u\n"
                  "  retry: [5s, 10s, 30s, 1m, 5m, 15m, 1h]\n"
                  "  free_space: {low: 128MiB, floor: 64MiB}\n"
                  "events:\n"
                  "  size: 256MiB\n"
                  "routes:\n"
                  "  - domain: \"*\"\n"
                  "    via: \"[127.0.0.1]:%u\"\n",
                  (unsigned)d->smtp_port, d->nodes > 1 ? PR_MIN(d->nodes, 3U) : 2U, (unsigned)d->sink_port);
    struct pr_buf safe = {0};
    if (d->sample_data)
        cli_sample_routes(d->sink_port, &safe);
    cli_safe_start_settings(d->start, &safe);
    if (d->sample_data)
        cli_sample_settings(&safe);
    (void)fputs(pr_buf_cstr(&safe), f);
    pr_buf_fini(&safe);
    bool ok = ferror(f) == 0;
    ok = fclose(f) == 0 && ok;
    return ok && chmod(path, 0644) == 0;
}
