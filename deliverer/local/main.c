#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "deliverer/local/server.h"

static const char usage[] =
    "usage: postrider-local [-c FILE] [--check] [--version]\n"
    "Delivers mail as its recipient, for routes with via: local, virtual or pipe:NAME. Start it as root.\n"
    "  -c, --config FILE  the configuration (default: /etc/postrider/postrider.yaml); only root may be able to change "
    "it\n"
    "  --check            check the configuration and its owner, and exit\n";

int main(int argc, char **argv)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"check", no_argument, NULL, 'k'},
                                            {"version", no_argument, NULL, 'V'},
                                            {"help", no_argument, NULL, 'h'},
                                            {0}};
    const char *config = "/etc/postrider/postrider.yaml";
    char here[PATH_MAX];
    struct pr_buf path = {0};
    bool only_check = false;
    int option;
    while ((option = getopt_long(argc, argv, "c:h", options, NULL)) == 'c' || option == 'k') {
        config = option == 'c' ? optarg : config;
        only_check = only_check || option == 'k';
    }
    if (option == 'h' || option == 'V')
        return fputs(option == 'h' ? usage : "postrider-local " POSTRIDER_VERSION "\n", stdout) < 0 ? EX_IOERR : EX_OK;
    if (option != -1 || optind < argc) {
        (void)fputs(usage, stderr);
        return EX_USAGE;
    }
    if (config[0] != '/' && getcwd(here, sizeof here) != NULL)
        pr_buf_printf(&path, "%s/", here);
    pr_buf_str(&path, config);
    int code = dlv_local_main(pr_buf_cstr(&path), only_check);
    pr_buf_fini(&path);
    return code;
}
