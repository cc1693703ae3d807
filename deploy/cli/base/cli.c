#include "deploy/cli/base/cli.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/controls/controls.h"
#include "common/conf/parse/lost.h"
#include "common/sys/clock.h"
#include "deploy/cli/base/csv_output.h"
#include "deploy/cli/base/yaml.h"

static const char system_config[] = "/etc/postrider/postrider.yaml";

const struct cli_option_info cli_options[CLI_OPTION_NR] = {
#define OPTION(id, ...) {__VA_ARGS__},
#include "deploy/cli/base/options.inc"
#undef OPTION
};

int cli_run(struct cli *c)
{
    if (c->variant == CLI_CSV && c->output == CLI_JSONL)
        return cli_run_csv(c);
    return c->variant == CLI_YAML ? cli_run_yaml(c) : c->command->run(c);
}

/* A pipe gets the exact octets: they may be a message, or names for the next command. */
static bool write_shown(struct pr_slice text, FILE *to)
{
    struct pr_buf shown = {0};
    if (isatty(fileno(to))) {
        pr_controls_replace(text, PR_CONTROLS_PAGE, &shown);
        text = pr_buf_slice(&shown);
    }
    bool ok = text.len == 0 || fwrite(text.ptr, 1, text.len, to) == text.len;
    pr_buf_wipe(&shown);
    return ok && fflush(to) == 0;
}

int cli_fail(int code, const char *fmt, ...)
{
    struct pr_buf b = {0};
    va_list ap;
    pr_buf_str(&b, "postrider: ");
    va_start(ap, fmt);
    pr_buf_vprintf(&b, fmt, ap);
    va_end(ap);
    pr_buf_char(&b, '\n');
    (void)write_shown(pr_buf_slice(&b), stderr);
    pr_buf_fini(&b);
    return code;
}

int cli_print(struct pr_buf *b)
{
    bool ok = write_shown(pr_buf_slice(b), stdout);
    pr_buf_wipe(b);
    return ok ? CLI_OK : CLI_FAILED;
}

bool cli_interactive(void)
{
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

bool cli_confirm(const char *question)
{
    char line[16] = "";
    (void)fprintf(stderr, "%s [y/N] ", question);
    return fgets(line, sizeof line, stdin) != NULL && (line[0] == 'y' || line[0] == 'Y');
}

void cli_dev_link(struct pr_buf *out)
{
    const char *tmp = getenv("TMPDIR");
    pr_buf_printf(out, "%s/postrider-dev-%u", tmp == NULL || tmp[0] != '/' ? "/tmp" : tmp, (unsigned)geteuid());
}

/* Everybody can write to the folder, so only a link owned by this user counts. */
static bool dev_config(struct pr_buf *out)
{
    struct stat st;
    cli_dev_link(out);
    if (lstat(pr_buf_cstr(out), &st) != 0 || !S_ISLNK(st.st_mode) || st.st_uid != geteuid())
        return false;
    pr_buf_str(out, "/postrider.yaml");
    return access(pr_buf_cstr(out), R_OK) == 0;
}

const char *cli_config_path(const struct cli *c, bool dev, struct pr_buf *scratch)
{
    if (cli_has(c, CLI_CONFIG))
        return c->values[CLI_CONFIG];
    const char *env = getenv("POSTRIDER_CONFIG");
    if (env != NULL && env[0] != '\0')
        return env;
    if (dev && dev_config(scratch))
        return pr_buf_cstr(scratch);
    /* If we lack the right to see the file, assume that it exists: the error from reading it tells why it cannot be
     * used. */
    return access(system_config, F_OK) == 0 || errno != ENOENT ? system_config : NULL;
}

void cli_print_errors(const struct pr_conf_errors *errors)
{
    struct pr_buf out = {0};
    pr_conf_errors_render(errors, &out);
    (void)fputs(pr_buf_cstr(&out), stderr);
    pr_buf_fini(&out);
}

int cli_load_config(const struct cli *c, bool dev, struct pr_config **ret)
{
    struct pr_buf path = {0};
    struct pr_conf_errors *errors = NULL;
    int rc = pr_config_load_by(PR_CONF_BY_COMMAND | PR_CONF_AT_START, cli_config_path(c, dev, &path), ret, &errors);
    if (rc != PR_OK)
        cli_print_errors(errors);
    pr_conf_errors_free(errors);
    pr_buf_fini(&path);
    return rc == PR_OK ? CLI_OK : CLI_FAILED;
}

uint64_t cli_now_ms(void) { return pr_clock_now().mono.ms; }

uint64_t cli_wall_ms(void) { return pr_clock_now().wall.ms; }

void cli_sleep_ms(uint64_t ms)
{
    (void)poll(NULL, 0, (int)ms);
}
