/* doctor_config.c - what `config check` and `config diff` say, as findings. */
#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/json/tree.h"
#include "common/sys/file.h"
#include "deploy/cli/check/inspect.h"
#include "deploy/cli/commands/config_changes.h"
#include "deploy/cli/commands/doctor/doctor.h"

struct inspection {
    struct doctor *d;
    const char *file;
    int fd; /* carries the findings out of the process that has the daemons' rights */
};

static void take_messages(const struct inspection *x, const struct pr_conf_errors *e, const char *user)
{
    const char *name = x->file == NULL ? "(defaults)" : x->file;
    for (size_t i = 0; i < e->n; i++) {
        const struct pr_conf_message *m = &e->items[i];
        cli_doctor_find(x->d, "config", m->severity == PR_CONF_ERROR ? DOCTOR_BAD : DOCTOR_WARNING, m->hint,
                        "%s:%u: %s%s%s", m->file != NULL ? m->file : name, m->line, m->message,
                        user == NULL ? "" : "; checked as user ", user == NULL ? "" : user);
    }
    if (e->n == 0)
        cli_doctor_find(x->d, "config", DOCTOR_GOOD, NULL, "%s has no errors", name);
    if (x->d->api.config != NULL)
        cli_doctor_check_files(x->d);
}

static int on_inspected(const struct pr_conf_errors *e, const char *user, void *data)
{
    const struct inspection *x = data;
    take_messages(x, e, user);
    return json_dumpfd(x->d->findings, x->fd, JSON_COMPACT) == 0 ? CLI_OK : CLI_FAILED;
}

static int inspect_as_daemons(struct inspection *x)
{
    const struct cli_inspection what = {.file = x->file, .in_use = true, .tell = on_inspected, .data = x};
    x->fd = memfd_create("findings", MFD_CLOEXEC);
    if (x->fd < 0)
        return cli_fail(CLI_FAILED, "cannot check the configuration: %s", strerrordesc_np(errno));
    bool done = cli_inspect(x->d->cli, &what) == CLI_OK && lseek(x->fd, 0, SEEK_SET) == 0;
    struct pr_buf text = {0};
    json_decref(x->d->findings);
    x->d->findings = done && pr_file_read_fd(x->fd, INT32_MAX, &text) == 0 ? pr_tree_parse(pr_buf_slice(&text)) : NULL;
    pr_buf_fini(&text);
    x->d->bad += cli_api_find(x->d->findings, "verdict", "bad") != NULL;
    (void)close(x->fd);
    return x->d->findings != NULL ? CLI_OK : cli_fail(CLI_FAILED, "cannot check the configuration");
}

int cli_doctor_check_config(struct doctor *d)
{
    struct pr_buf path = {0};
    struct pr_conf_errors *errors = NULL;
    struct inspection x = {.d = d, .file = cli_config_path(d->cli, true, &path)};
    int code = CLI_OK;
    if (pr_config_load(x.file, &d->api.config, &errors) == PR_OK && d->api.config->cluster.stateful_set == NULL)
        code = inspect_as_daemons(&x);
    else
        take_messages(&x, errors, NULL); /* a pod lacks the files of the other roles */
    pr_conf_errors_free(errors);
    pr_buf_fini(&path);
    return code;
}

void cli_doctor_check_changes(struct doctor *d)
{
    struct pr_buf path = {0};
    json_t *changes = NULL;
    d->api.quiet = true; /* this machine may have no scheduler */
    (void)cli_config_changes(&d->api, d->api.config, cli_config_path(d->cli, true, &path), &changes);
    d->api.quiet = false;
    const json_t *restart = cli_api_find(changes, "effect", "restart");
    if (json_array_size(changes) > 0)
        cli_doctor_find(d, "config diff", DOCTOR_WARNING,
                        restart != NULL ? "review postrider config diff, then restart: systemctl restart postrider"
                                        : "review postrider config diff, then run postrider config apply",
                        "the file differs from what the daemons use, in %s%s",
                        cli_api_str(restart != NULL ? restart : json_array_get(changes, 0), "path"),
                        json_array_size(changes) > 1 ? " and other settings" : "");
    json_decref(changes);
    pr_buf_fini(&path);
}
