/* doctor_report.c - collects facts for support in a directory, and packs it into one file. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/commands/doctor/doctor.h"

enum { EVENTS_KEPT = 500, EVENT_PAGES_MAX = 400, LOG_TAIL = 1 << 20 };

struct report {
    struct doctor *d;
    const char *dir;
    int code;
};

static void doctor_report_put(struct report *r, const char *name, struct pr_slice text)
{
    struct pr_buf path = {0}, clean = {0};
    pr_buf_printf(&path, "%s/%s", r->dir, name);
    /* Remove secrets from every file, because a log may quote one. */
    if (r->d->api.config == NULL)
        pr_buf_add(&clean, text);
    else
        pr_config_hide_secrets(r->d->api.config, text, &clean);
    int err = text.len == 0 ? 0 : cli_replace_file(pr_buf_cstr(&path), pr_buf_slice(&clean), NULL);
    if (err != 0)
        r->code = cli_fail(CLI_FAILED, "cannot write %s: %s", pr_buf_cstr(&path), strerrordesc_np(err));
    pr_buf_fini(&path);
    pr_buf_wipe(&clean);
}

static void put_versions(struct report *r)
{
    struct utsname u;
    struct pr_buf out = {0}, os = {0};
    pr_buf_str(&out, "postrider " POSTRIDER_VERSION "\n");
    if (uname(&u) == 0)
        pr_buf_printf(&out, "%s %s %s\n", u.sysname, u.release, u.machine);
    if (cli_read_file("/etc/os-release", LOG_TAIL, &os, NULL) == 0)
        pr_buf_add(&out, pr_buf_slice(&os));
    doctor_report_put(r, "versions.txt", pr_buf_slice(&out));
    pr_buf_fini(&out);
    pr_buf_fini(&os);
}

/* Saves each node's own answers, because differences between them help to find the cause. */
static void put_views(struct report *r)
{
    static const struct {
        const char *file, *path;
    } views[] = {{"status.json", "/api/v1/status"},           {"cluster.json", "/api/v1/cluster"},
                 {"destinations.json", "/api/v1/destinations"}, {"sources.json", "/api/v1/sources"},
                 {"suspensions.json", "/api/v1/suspensions"},  {"audit.json", "/api/v1/audit"},
                 {"flow.json", "/api/v1/flow"}};
    const struct cli_nodes *all = cli_api_nodes(&r->d->api);
    const bool alone = all->n == 1 && !r->d->api.config->cluster.on;
    for (size_t v = 0; v < PR_ARRAY_LEN(views); v++) {
        struct pr_buf out = {0};
        json_t *nodes = json_object();
        bool none = alone && strcmp(views[v].path, "/api/v1/cluster") == 0; /* a node alone has no cluster to tell of */
        for (size_t i = 0; i < all->n && !none; i++) {
            json_t *answer = NULL;
            if (cli_api_ask(&r->d->api, &all->items[i], "GET", views[v].path, NULL, &answer) == CLI_OK)
                (void)json_object_set_new(nodes, all->items[i].name, answer);
        }
        cli_api_dump(nodes, false, &out);
        doctor_report_put(r, views[v].file, pr_buf_slice(&out));
        json_decref(nodes);
        pr_buf_fini(&out);
    }
}

static void put_metrics(struct report *r)
{
    const struct pr_config *c = r->d->api.config;
    const struct {
        const char *file;
        const struct pr_hostport *at;
    } daemons[] = {{"metrics-scheduler.txt", &c->admin.scheduler},
                   {"metrics-ingress.txt", &c->admin.ingress},
                   {"metrics-deliverer.txt", &c->admin.deliverer}};
    for (size_t i = 0; i < PR_ARRAY_LEN(daemons); i++) {
        struct http_answer answer = {0};
        const char *why;
        if (cli_http_request(daemons[i].at, daemons[i].at == &c->admin.scheduler ? c : NULL, "GET", "/metrics", (struct pr_slice){NULL, 0},
                             5000, &answer, &why) == PR_OK)
            doctor_report_put(r, daemons[i].file, pr_buf_slice(&answer.body));
        pr_buf_fini(&answer.body);
    }
}

/* Saves the latest events that the first node remembers. It reads them from the beginning and drops the oldest. */
static void put_events(struct report *r)
{
    struct pr_buf path = {0}, out = {0};
    json_t *kept = json_array(), *e;
    size_t i;
    bool more = true;
    pr_buf_str(&path, "/api/v1/events?after=0");
    for (size_t pages = 0; more && pages < EVENT_PAGES_MAX; pages++) {
        json_t *page = NULL;
        if (cli_api_call(&r->d->api, "GET", pr_buf_cstr(&path), NULL, &page) != CLI_OK)
            break;
        json_array_foreach(json_object_get(page, "events"), i, e)
            (void)json_array_append(kept, e);
        /* Even after an empty page there may be further ones. */
        struct pr_buf next = {0};
        pr_buf_printf(&next, "/api/v1/events?after=%s", cli_api_str(page, "next"));
        more = !pr_slice_eq(pr_buf_slice(&next), pr_buf_slice(&path));
        pr_buf_fini(&path);
        path = next;
        json_decref(page);
    }
    size_t from = json_array_size(kept) > EVENTS_KEPT ? json_array_size(kept) - EVENTS_KEPT : 0;
    for (i = from; i < json_array_size(kept); i++)
        cli_api_dump(json_array_get(kept, i), true, &out);
    doctor_report_put(r, "events.jsonl", pr_buf_slice(&out));
    json_decref(kept);
    pr_buf_fini(&path);
    pr_buf_fini(&out);
}

/* Runs a system program with its standard output in `out`, and with no input or error output. Returns its exit code;
 * 127: not found. */
static int run(int out, const char *const *argv)
{
    int status = 0;
    pid_t child = fork();
    if (child == 0) {
        int none = open("/dev/null", O_RDWR | O_CLOEXEC);
        if (none < 0 || dup2(none, STDIN_FILENO) < 0 || dup2(out, STDOUT_FILENO) < 0 || dup2(none, STDERR_FILENO) < 0)
            _exit(126);
        (void)execvp(argv[0], (char *const *)(uintptr_t)argv);
        _exit(127);
    }
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    return child > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : 126;
}

/* Without the right to read the journal there is no output, and so no file. */
static void put_journal(struct report *r)
{
    static const char *const argv[] = {"journalctl", "--no-pager", "-q", "-n", "2000", "-u", "postrider*", NULL};
    struct pr_buf path = {0}, text = {0};
    pr_buf_printf(&path, "%s/journal.txt", r->dir);
    int fd = open(pr_buf_cstr(&path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)run(fd, argv);
        (void)close(fd);
        int err = cli_read_file(pr_buf_cstr(&path), (size_t)LOG_TAIL * 64, &text, NULL);
        (void)unlink(pr_buf_cstr(&path));
        if (err == 0)
            doctor_report_put(r, "journal.txt", pr_buf_slice(&text));
    }
    pr_buf_fini(&path);
    pr_buf_fini(&text);
}

/* `postrider dev` writes its log next to its data. */
static void put_log(struct report *r)
{
    struct pr_buf path = {0}, text = {0};
    cli_dev_link(&path);
    pr_buf_str(&path, "/postrider.log");
    if (cli_read_file(pr_buf_cstr(&path), (size_t)LOG_TAIL * 64, &text, NULL) == 0)
        doctor_report_put(r, "dev.log", pr_slice_from(pr_buf_slice(&text), text.len > LOG_TAIL ? text.len - LOG_TAIL : 0));
    pr_buf_fini(&path);
    pr_buf_fini(&text);
}

/* Makes DIR.tar.gz, which only its owner may read. Without tar (as in the container image) only the directory is left. */
static void pack(struct report *r)
{
    struct pr_buf path = {0};
    char *whole = realpath(r->dir, NULL);
    char *name = whole == NULL ? NULL : strrchr(whole, '/');
    if (name == NULL) {
        free(whole);
        return;
    }
    pr_buf_printf(&path, "%s.tar.gz", whole);
    *name++ = '\0';
    const char *const argv[] = {"tar", "-C", whole[0] == '\0' ? "/" : whole, "-czf", "-", "--", name, NULL};
    int fd = open(pr_buf_cstr(&path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int code = fd < 0 ? 126 : run(fd, argv);
    const char *why = fd < 0 ? strerrordesc_np(errno) : code == 127 ? "tar is not installed" : "tar failed";
    if (fd >= 0)
        (void)close(fd);
    if (fd >= 0 && code != 0)
        (void)unlink(pr_buf_cstr(&path));
    if (code == 0)
        cli_note("%s is ready, and %s to be sent: it contains addresses, but no secrets or message content", r->dir, pr_buf_cstr(&path));
    else
        cli_note("%s is ready: it contains addresses, but no secrets or message content. %s was not made: %s", r->dir, pr_buf_cstr(&path), why);
    free(whole);
    pr_buf_fini(&path);
}

int cli_doctor_report(struct doctor *d, const char *dir)
{
    struct report r = {.d = d, .dir = dir};
    struct pr_buf out = {0};
    if (mkdir(dir, 0700) != 0)
        return cli_fail(errno == EEXIST ? CLI_REFUSED : CLI_FAILED, "cannot make the directory %s: %s", dir, strerrordesc_np(errno));
    put_versions(&r);
    cli_doctor_print(&(struct cli){.output = CLI_TABLE}, d->findings, &out);
    doctor_report_put(&r, "checks.txt", pr_buf_slice(&out));
    pr_buf_clear(&out);
    if (d->api.config != NULL) {
        pr_config_show(d->api.config, 0, &out);
        doctor_report_put(&r, "config.yaml", pr_buf_slice(&out));
        put_views(&r);
        put_metrics(&r);
        put_events(&r);
    }
    put_journal(&r);
    put_log(&r);
    pr_buf_fini(&out);
    if (r.code == CLI_OK)
        pack(&r);
    return r.code;
}
