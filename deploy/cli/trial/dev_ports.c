#include "deploy/cli/trial/dev_ports.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/slice.h"
#include "deploy/cli/base/net.h"

/* The daemons run as an ordinary user, who may not have lower ports. */
enum { LOWEST = 1024, PORTS_MAX = 2 + DEV_NODES_MAX };

struct wish {
    unsigned option;
    uint32_t port;
    uint16_t *ret;
};

/* A port looks free while its daemon starts or restarts, and two ingresses would then share it and each other's mail.
 * So this process holds an abstract socket for each of its ports until it ends. */
static bool reserve(uint16_t port)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    (void)snprintf(name.sun_path + 1, sizeof name.sun_path - 1, "postrider-dev-%u", (unsigned)port);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&name, sizeof name) == 0 || errno != EADDRINUSE)
        return true;
    (void)close(fd);
    return false;
}

static int dev_ports_take(const struct cli *c, const struct wish *w)
{
    uint16_t port = cli_free_port((uint16_t)w->port);
    while (port != 0 && !reserve(port))
        port = cli_free_port(0);
    if (cli_has(c, w->option) && port != w->port)
        return cli_fail(CLI_FAILED, "port %u of 127.0.0.1 is taken: choose another one with --%s", w->port,
                        cli_options[w->option].name);
    *w->ret = port;
    return port != 0 ? CLI_OK : cli_fail(CLI_FAILED, "no free port on 127.0.0.1");
}

static int read_port(const struct cli *c, unsigned option, uint32_t usual, unsigned more, uint32_t *ret)
{
    *ret = usual;
    if (cli_has(c, option) &&
        (pr_parse_u32(pr_slice_str(c->values[option]), UINT16_MAX - more, ret) != PR_OK || *ret < LOWEST))
        return cli_fail(CLI_USAGE, "--%s must be a number from %d to %u", cli_options[option].name, LOWEST,
                        UINT16_MAX - more);
    return CLI_OK;
}

int cli_dev_ports_choose(const struct cli *c, unsigned nodes, struct dev_ports *ret)
{
    *ret = (struct dev_ports){.smtp = 0};
    struct wish all[PORTS_MAX] = {{CLI_SMTP_PORT, 0, &ret->smtp}, {CLI_SINK_PORT, 0, &ret->sink}};
    uint32_t dashboard = 0;
    int code = read_port(c, CLI_SMTP_PORT, 2525, 0, &all[0].port);
    if (code == CLI_OK)
        code = read_port(c, CLI_SINK_PORT, 2500, 0, &all[1].port);
    if (code == CLI_OK)
        code = read_port(c, CLI_DASHBOARD_PORT, 8080, nodes - 1, &dashboard);
    for (unsigned i = 0; i < nodes; i++)
        all[2 + i] = (struct wish){CLI_DASHBOARD_PORT, dashboard + i, &ret->dashboards[i]};
    /* Take the ports that the user has named first, so that default ports avoid them. */
    for (int named = 1; named >= 0; named--)
        for (size_t i = 0; code == CLI_OK && i < 2 + nodes; i++)
            if (cli_has(c, all[i].option) == (named == 1))
                code = dev_ports_take(c, &all[i]);
    return code;
}
