/* doctor_checks.c - each function checks one thing and adds advice. The checks change nothing, and wait at most a few
 * seconds for an answer. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/timex.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/parse/lost.h"
#include "common/net/bus/keys.h"
#include "common/net/start_note.h"
#include "common/net/tls.h"
#include "common/sys/file.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/base/net.h"
#include "deploy/cli/check/check_files.h"
#include "deploy/cli/commands/doctor/doctor.h"
#include "deploy/cli/commands/doctor/stored_domain.h"

enum { WAIT_MS = 3000, FILES_WANTED = 16384, STATUS_MAX = 65536, PEM_MAX = 1 << 20, RENEW_DAYS = 14, SHOWN = 20 };

void cli_doctor_problems(struct doctor *d, const json_t *status)
{
    json_t *list = json_object_get(status, "problems"), *p;
    size_t i;
    json_array_foreach(list, i, p) {
        /* A sentence that recommends this command is left out. */
        const char *text = cli_api_str(p, "text"), *hint = strstr(text, "`postrider doctor");
        const char *rest = hint == NULL ? NULL : strstr(hint, ". ");
        cli_doctor_find(d, cli_api_str(p, "kind"), cli_api_bool(p, "warning") ? DOCTOR_WARNING : DOCTOR_BAD,
                        cli_api_str(p, "runbook"), "%s %s: %.*s%s", cli_api_str(p, "role"), cli_api_str(p, "node"),
                        rest == NULL ? 0 : (int)(hint - text), text, rest == NULL ? text : rest + 2);
    }
}

static void check_copies(struct doctor *d, const json_t *status)
{
    uint64_t lacking = cli_api_num(status, "short_of_copies");
    if (lacking > 0)
        cli_doctor_find(d, "copies", DOCTOR_WARNING, "postrider cluster status shows which replicas are silent, behind or being added",
                        "%llu %s too few current copies", (unsigned long long)lacking, lacking == 1 ? "shard has" : "shards have");
}

/* In the Helm chart each role has pods of its own, so this one has no listeners to try. */
static bool is_pod(const struct doctor *d) { return d->api.config->cluster.stateful_set != NULL; }

static void check_ingress_pods(struct doctor *d, const json_t *status)
{
    if (cli_api_find(json_object_get(status, "peers"), "role", "ingress") != NULL)
        cli_doctor_find(d, "listener", DOCTOR_GOOD, NULL, "an ingress pod is connected");
    else
        cli_doctor_find(d, "listener", DOCTOR_BAD, "kubectl get pods -l app.kubernetes.io/component=ingress, and read their logs",
                        "no ingress pod is connected, so no mail is accepted");
}

/* A scheduler that runs has these among its problems. */
static void check_starts(struct doctor *d)
{
    struct pr_buf note = {0};
    for (unsigned role = 0; role <= PR_ROLE_DELIVERER; role++)
        if (pr_start_note_read(d->api.config->runtime_dir, pr_role_names[role], &note))
            cli_doctor_find(d, "start_failed", DOCTOR_BAD, "correct that, and start it again", "%s", pr_buf_cstr(&note));
    pr_buf_fini(&note);
}

static void check_schedulers(struct doctor *d)
{
    json_t *o = NULL, *node;
    size_t i;
    int code = cli_api_one(&d->api, "GET", "/api/v2/status", NULL, &o);
    if (code != CLI_OK) {
        cli_doctor_find(d, "scheduler", DOCTOR_BAD,
                        "start it (systemctl start postrider), and look at its log if it exits",
                        "no scheduler answers");
        check_starts(d);
        return;
    }
    const json_t *nodes = json_object_get(o, "nodes");
    size_t silent = json_array_size(json_object_get(o, "missing_nodes"));
    json_array_foreach(nodes, i, node) {
        if (!cli_api_bool(node, "ready"))
            cli_doctor_find(d, "scheduler", DOCTOR_BAD,
                            "postrider cluster status shows which shard has no leader, and why", "%s is not ready",
                            cli_api_str(node, "node"));
        else if (strcmp(cli_api_str(node, "version"), POSTRIDER_VERSION) != 0)
            cli_doctor_find(d, "scheduler", DOCTOR_WARNING, "fine while you upgrade; finish it soon",
                            "%s runs version %s, this is %s", cli_api_str(node, "node"), cli_api_str(node, "version"),
                            POSTRIDER_VERSION);
        else
            cli_doctor_find(d, "scheduler", DOCTOR_GOOD, NULL, "%s is ready", cli_api_str(node, "node"));
        if (cli_api_num(node, "quarantined") > 0)
            cli_doctor_find(
                d, "quarantine", DOCTOR_BAD,
                "postrider queue list --state held shows them; msg get has the reason; then msg release or msg delete",
                "%llu messages on %s are held because a process crashed each time it handled them",
                (unsigned long long)cli_api_num(node, "quarantined"), cli_api_str(node, "node"));
    }
    cli_doctor_problems(d, o);
    if (cli_api_find(json_object_get(o, "peers"), "role", "deliverer") == NULL)
        cli_doctor_find(d, "deliverer", DOCTOR_BAD, "start one, and read its log if it exits",
                        "no deliverer is connected, so no mail leaves");
    check_copies(d, o);
    if (is_pod(d))
        check_ingress_pods(d, o);
    if (silent > 0)
        cli_doctor_find(d, "scheduler", DOCTOR_BAD,
                        "check that these machines are up and their admin addresses are reachable",
                        "%zu %s not answer", silent, silent == 1 ? "node does" : "nodes do");
    json_decref(o);
}

/* False if nobody answers at the ingress' own address. An ingress that runs has all of its ports, because it ends if it
 * cannot open one. */
static bool ingress_runs(const struct doctor *d)
{
    const char *why;
    return cli_probe(&d->api.config->admin.ingress, WAIT_MS, &why) != PR_EUNAVAIL;
}

static void check_listener(struct doctor *d, const struct pr_conf_listener *l)
{
    const char *why = "";
    if (pr_config_lacks(d->api.config, l)) {
        cli_doctor_find(d, "listener", DOCTOR_BAD, "postrider config check names the setting", "%s is closed: a value cannot be read", l->name);
        return;
    }
    int rc = cli_probe(&l->address, WAIT_MS, &why);
    if (rc == PR_OK && !ingress_runs(d))
        cli_doctor_find(d, "listener", DOCTOR_BAD, "ss -ltnp shows which program it is: stop that, then start the ingress",
                        "another program is using the port of %s, and the ingress is not running", l->name);
    else if (rc == PR_OK)
        cli_doctor_find(d, "listener", DOCTOR_GOOD, NULL, "%s takes connections", l->name);
    else
        cli_doctor_find(
            d, "listener", DOCTOR_BAD,
            "check that the ingress is running and owns the port (ss -ltnp); ports below 1024 need CAP_NET_BIND_SERVICE",
            "%s does not accept connections: %s", l->name, why[0] == '\0' ? pr_strerror(rc) : why);
}

static void check_disk(struct doctor *d)
{
    const struct pr_config *c = d->api.config;
    struct statvfs v;
    if (statvfs(c->data_dir, &v) != 0) {
        cli_doctor_find(d, "disk", errno == EACCES ? DOCTOR_WARNING : DOCTOR_BAD,
                        errno == EACCES ? "run this as the daemons' user, or as root" : "create it, or set data_dir",
                        "%s: %s", c->data_dir, strerrordesc_np(errno));
        return;
    }
    uint64_t left = (uint64_t)v.f_bavail * v.f_frsize;
    bool few_inodes = v.f_files > 0 && v.f_favail < v.f_files / 100;
    if (left < c->queue.free_space_low)
        cli_doctor_find(d, "disk", DOCTOR_BAD, "free up disk space: below this limit mail is refused with 452",
                        "%s free in %s, less than %s", cli_size(left).text, c->data_dir, cli_size(c->queue.free_space_low).text);
    else if (left < 2 * c->queue.free_space_low || few_inodes)
        cli_doctor_find(d, "disk", DOCTOR_WARNING, "free up disk space before mail is refused", "%s free in %s%s",
                        cli_size(left).text, c->data_dir, few_inodes ? ", and almost no inodes" : "");
    else
        cli_doctor_find(d, "disk", DOCTOR_GOOD, NULL, "%s free in %s", cli_size(left).text, c->data_dir);
}

static void check_clock(struct doctor *d)
{
    struct timex t = {.modes = 0};
    int state = adjtimex(&t);
    if (state < 0)
        cli_doctor_find(d, "clock", DOCTOR_WARNING, NULL, "status unavailable: %s", strerrordesc_np(errno));
    else if (state == TIME_ERROR || (t.status & STA_UNSYNC) != 0)
        cli_doctor_find(d, "clock", DOCTOR_WARNING,
                        "run chrony or systemd-timesyncd: dates in mail, signatures and logs depend on it",
                        "nothing keeps it synchronised");
    else
        cli_doctor_find(d, "clock", DOCTOR_GOOD, NULL, "synchronised, off by at most %ld ms", t.maxerror / 1000);
}

/* Reads the first number of "Max open files  1024  524288  files". */
static uint64_t open_files_max(const char *pid)
{
    struct pr_buf path = {0}, text = {0};
    uint64_t n = 0;
    pr_buf_printf(&path, "/proc/%s/limits", pid);
    if (cli_read_file(pr_buf_cstr(&path), STATUS_MAX, &text, NULL) == 0) {
        const char *line = strstr(pr_buf_cstr(&text), "Max open files");
        struct pr_slice rest = pr_slice_str(line == NULL ? "" : line + strlen("Max open files"));
        if (pr_parse_u64(pr_slice_cut(pr_slice_trim(rest), ' ', &rest), UINT64_MAX, &n) != 0)
            n = 0; /* unlimited */
    }
    pr_buf_fini(&path);
    pr_buf_fini(&text);
    return n;
}

static void check_descriptors(struct doctor *d)
{
    DIR *proc = opendir("/proc");
    uint64_t least = UINT64_MAX;
    for (struct dirent *e; proc != NULL && (e = readdir(proc)) != NULL;) {
        struct pr_buf path = {0}, name = {0};
        pr_buf_printf(&path, "/proc/%s/comm", e->d_name);
        /* The kernel cuts process names to 15 letters there. */
        if (pr_is_digit(e->d_name[0]) && cli_read_file(pr_buf_cstr(&path), STATUS_MAX, &name, NULL) == 0 &&
            strncmp(pr_buf_cstr(&name), "postrider-", strlen("postrider-")) == 0) {
            uint64_t n = open_files_max(e->d_name);
            least = n == 0 ? least : PR_MIN(least, n);
        }
        pr_buf_fini(&path);
        pr_buf_fini(&name);
    }
    if (proc != NULL)
        (void)closedir(proc);
    if (least == UINT64_MAX)
        return;
    if (least < FILES_WANTED)
        cli_doctor_find(d, "open files", DOCTOR_WARNING,
                        "LimitNOFILE=524288 in the unit, or ulimit -Hn: each connection takes one",
                        "a daemon may open %llu files", (unsigned long long)least);
    else
        cli_doctor_find(d, "open files", DOCTOR_GOOD, NULL, "each daemon may open %llu files", (unsigned long long)least);
}

static void check_keys(struct doctor *d)
{
    struct pr_buf why = {0};
    const char *dir = d->api.config->cluster.keys;
    if (dir == NULL)
        return;
    if (pr_keys_check(dir, &why) == 0)
        cli_doctor_find(d, "keys", DOCTOR_GOOD, NULL, "%s: no problems found", dir);
    for (struct pr_slice rest = pr_buf_slice(&why); rest.len > 0;) {
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        if (line.len > 0)
            cli_doctor_find(d, "keys", DOCTOR_BAD, "postrider help keys", "%.*s", PR_SLICE_ARG(line));
    }
    pr_buf_fini(&why);
}

static void check_life(struct doctor *d, const char *file, int64_t not_after_s)
{
    static const char advice[] = "renew it: the daemons load the new file automatically";
    int64_t left = not_after_s - (int64_t)time(NULL);
    long long days = left / 86400;
    if (left <= 0)
        cli_doctor_find(d, "certificate", DOCTOR_BAD, advice, "%s is no longer valid", file);
    else if (days < RENEW_DAYS)
        cli_doctor_find(d, "certificate", DOCTOR_WARNING, advice, "%s is valid for %lld more days", file, days);
    else
        cli_doctor_find(d, "certificate", DOCTOR_GOOD, NULL, "%s is valid for %lld more days", file, days);
}

static void check_certificate(struct doctor *d, const struct pr_conf_certificate *c)
{
    struct pr_buf certificate = {0}, key = {0};
    struct pr_tls_ctx *tls = NULL;
    char *error = NULL;
    bool read = pr_file_read(c->certificate, PEM_MAX, &certificate) == 0 && pr_file_read(c->key, PEM_MAX, &key) == 0;
    if (!read)
        cli_doctor_find(d, "certificate", DOCTOR_WARNING,
                        is_pod(d) ? "only the pods that use it have it: run this there" : "let the daemons' user read both; see install.md for certbot",
                        "%s or its key cannot be read", c->certificate);
    else if (pr_tls_server_new(pr_buf_cstr(&certificate), pr_buf_cstr(&key), &tls, &error) != 0)
        cli_doctor_find(d, "certificate", DOCTOR_BAD, "use a PEM file whose first certificate matches the key", "%s: %s",
                        c->certificate, error);
    else
        check_life(d, c->certificate, pr_tls_not_after(tls, 0));
    pr_tls_unref(tls);
    pr_free(error);
    pr_buf_fini(&certificate);
    pr_buf_fini(&key);
}

static void check_pair(struct doctor *d, char *certificate, char *key)
{
    if (certificate != NULL && key != NULL)
        check_certificate(d, &(struct pr_conf_certificate){.certificate = certificate, .key = key});
}

static void check_certificates(struct doctor *d, const struct pr_config *c)
{
    for (size_t i = 0; i < c->ingress.n_certificates; i++)
        check_certificate(d, &c->ingress.certificates[i]);
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        check_pair(d, c->ingress.listeners[i].tls_certificate, c->ingress.listeners[i].tls_key);
    check_pair(d, c->ingress.http.certificate, c->ingress.http.key);
    check_pair(d, c->feedback.unsubscribe.certificate, c->feedback.unsubscribe.key);
    for (size_t i = 0; i < c->delivery.n_tls_policies; i++)
        check_pair(d, c->delivery.tls_policies[i].certificate, c->delivery.tls_policies[i].key);
}

/* Faults of ours that messages had in the last day: receivers may refuse them, or show them as spam. */
static void check_senders(struct doctor *d, const char *sound_domain)
{
    const struct pr_hostport here = {.unix_path = d->api.config->admin.ingress_socket};
    json_t *o = NULL, *f;
    size_t i;
    bool quiet = d->api.quiet;
    d->api.quiet = true; /* check_schedulers and check_listener have said it if they do not run */
    int code = cli_api_call(&d->api, "GET", "/api/v2/sender-faults", NULL, &o);
    if (code != CLI_OK)
        code = cli_api_call_node(&d->api, &here, "GET", "/api/v2/sender-faults", NULL, &o);
    d->api.quiet = quiet;
    const json_t *list = json_object_get(o, "faults");
    json_array_foreach(list, i, f)
    {
        struct pr_buf advice = {0};
        const char *fault = cli_api_str(f, "fault");
        bool header = strcmp(fault, "header") == 0 || strcmp(fault, "unsubscribe") == 0;
        if (i == SHOWN) {
            cli_doctor_find(d, "sender", DOCTOR_WARNING, "grep sender_fault in the log", "%zu more faults", json_array_size(list) - i);
            break;
        }
        if (!header && sound_domain != NULL && strcmp(cli_api_str(f, "domain"), sound_domain) == 0) {
            cli_doctor_find(d, "sender", DOCTOR_GOOD, NULL, "%s: corrected since earlier mail had this fault: %s",
                            sound_domain, cli_api_str(f, "text"));
            continue;
        }
        if (header)
            pr_buf_str(&advice, "correct the program that writes these messages");
        else
            pr_buf_printf(&advice, "postrider doctor --domain %s says what to publish", cli_api_str(f, "domain"));
        cli_doctor_find(d, "sender", DOCTOR_WARNING, pr_buf_cstr(&advice), "%s: %s (%llu messages)", cli_api_str(f, "domain"),
                        cli_api_str(f, "text"), (unsigned long long)cli_api_num(f, "messages"));
        pr_buf_fini(&advice);
    }
    if (code == CLI_OK && json_array_size(list) == 0)
        cli_doctor_find(d, "sender", DOCTOR_GOOD, NULL, "no faults in the last day's mail");
    json_decref(o);
}

void cli_doctor_backoffs(struct doctor *d, const json_t *answer)
{
    struct pr_arena arena = {0};
    size_t i, n = 0;
    json_t *s;
    const char *when = d->mail_fails ? "once the other faults are corrected" : "if you have corrected the cause";
    json_array_foreach(d->findings, i, s)
        if (pr_has_iword(PR_SLICE_LIT("no_delivery mail_refused"), pr_slice_str(cli_api_str(s, "check"))))
            pr_tree_put(s, "advice",
                        json_sprintf("%s, end any back-off below, and retry with postrider queue flush; see %s", when,
                                     cli_api_str(s, "advice")));
    json_array_foreach(json_object_get(answer, "silences"), i, s) {
        const char *to = cli_api_str(s, "destination"), *about = cli_api_str(s, "about"), *name = cli_api_str(s, "name");
        bool pauses = pr_has_iword(PR_SLICE_LIT("wait other_source"), pr_slice_str(cli_api_str(s, "then")));
        if (!pauses || strcmp(about, "recipient") == 0 || n++ >= SHOWN)
            continue;
        const char *advice = pr_arena_printf(&arena, "%s, end the pause: postrider queue flush '%s'", when, to);
        cli_doctor_find(d, "back-off", DOCTOR_WARNING, advice, "mail to %s is paused for the %s%s%s, after: %s", to, about,
                        name[0] == '\0' ? "" : " ", name, cli_api_str(s, "reply"));
    }
    if (n > SHOWN)
        cli_doctor_find(d, "back-off", DOCTOR_WARNING, "see postrider backoff list", "%zu more pauses", n - SHOWN);
    pr_arena_fini(&arena);
}

struct table_findings {
    struct doctor *d;
    const char *table;
    unsigned n;
};

static void on_table(void *data, enum pr_conf_severity severity, const char *text)
{
    struct table_findings *f = data;
    f->n++;
    cli_doctor_find(f->d, "tables", severity == PR_CONF_ERROR ? DOCTOR_BAD : DOCTOR_WARNING,
                    "its lookups fail, and clients get 451: see docs/receive/databases.md", "table %s: %s", f->table, text);
}

/* Asks the servers of a table. `config check` reads those in files. */
static void check_table(struct doctor *d, const struct pr_conf_table *t)
{
    struct table_findings f = {d, t->name, 0};
    if (t->shared == NULL)
        return;
    cli_check_table(d->api.config, t, on_table, &f);
    if (f.n == 0)
        cli_doctor_find(d, "tables", DOCTOR_GOOD, NULL, "table %s: its servers answer", t->name);
}

static void check_warmup(struct doctor *d, const struct pr_conf_pool *pool)
{
    enum { DAY_MS = 24 * 3600 * 1000 };
    uint64_t first_day = UINT64_MAX;
    for (size_t i = 0; i < pool->n_members; i++)
        first_day = PR_MIN(first_day, pool->members[i].source->warmup.first_day);
    if (pool->n_members > 0 && first_day > cli_wall_ms() / DAY_MS)
        cli_doctor_find(d, "warm-up", DOCTOR_WARNING, "to send now, set sources[].warmup.start to today's date in UTC",
                        "no mail leaves the pool %s until its warm-up starts on %.10s", pool->name,
                        cli_time(first_day * DAY_MS).text);
}

void cli_doctor_check(struct doctor *d)
{
    const struct pr_config *c = d->api.config;
    check_schedulers(d);
    for (size_t i = 0; i < c->ingress.n_listeners && !is_pod(d); i++)
        check_listener(d, &c->ingress.listeners[i]);
    cli_doctor_check_changes(d);
    check_disk(d);
    check_clock(d);
    check_senders(d, cli_doctor_mail(d, true));
    for (size_t i = 0; i < c->n_pools; i++)
        check_warmup(d, &c->pools[i]);
    check_descriptors(d);
    cli_doctor_check_users(d);
    cli_doctor_spf_include(d);
}

void cli_doctor_check_files(struct doctor *d)
{
    const struct pr_config *c = d->api.config;
    check_keys(d);
    for (size_t i = 0; i < c->n_tables; i++)
        check_table(d, &c->tables[i]);
    check_certificates(d, c);
}
