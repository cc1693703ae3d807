/* cmd_migrate_queue.c - postrider migrate queue. A file leaves Postfix's queues before it is sent, so that a Postfix
 * that starts after an interruption cannot deliver it too:
 *
 *   QUEUE/ID -> postrider/importing/ID.QUEUE -> sent -> postrider/imported/ID.QUEUE
 *
 * One that the cluster knows from an earlier import goes to postrider/known instead, from where --again takes it. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/sys/thread.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/net.h"
#include "deploy/cli/base/smtp_client.h"
#include "deploy/cli/migrate/queue/summary.h"
#include "deploy/cli/migrate/queue/transfer.h"

enum { CONNECTIONS = 16, CONNECTIONS_MAX = 100, PATIENCE_MS = 60000, GIVE_UP_AFTER = 3, LOG_KINDS = 2 };
static const char importing[] = "postrider/importing";
static const char imported[] = "postrider/imported";
static const char known[] = "postrider/known";

struct run {
    struct transfer_job model;
    struct pr_hostport to;
    struct postfix_spool spool;
    struct spool_list files, logs[LOG_KINDS];
    struct pr_map log_of[LOG_KINDS]; /* by queue id */
    pthread_mutex_t lock;            /* for all that follows */
    size_t next, done, messages, held, skipped, known;
    bool again;
    size_t unavailable; /* files in a row that failed for want of the listener */
    struct transfer_result sum;
    json_t *left;
    uint64_t progress_ms;
};

enum outcome { MOVED, KNOWN, SKIPPED, LEFT };

static enum outcome leave(struct transfer_result *result, const char *what, const char *why)
{
    pr_buf_clear(&result->why);
    pr_buf_printf(&result->why, "%s: %s", what, why);
    return LEFT;
}

static int read_logs(const struct run *r, struct transfer_job *job)
{
    int err = 0;
    for (size_t i = 0; i < LOG_KINDS && err == 0; i++) {
        const struct spool_entry *log = pr_map_get_str(&r->log_of[i], pr_slice_str(job->entry->id));
        struct stat st;
        err = log == NULL ? 0 : cli_spool_read(&r->spool, log, &job->log, &st);
        pr_buf_str(&job->log, "\n\n");
    }
    return err;
}

/* The name is taken if the queue has been restored from a backup. */
static int put_away(const struct run *r, const struct spool_entry *e, const char *dir)
{
    struct pr_buf name = {0};
    pr_buf_str(&name, e->name);
    int err;
    while ((err = cli_spool_move(&r->spool, e, dir, pr_buf_cstr(&name))) == EEXIST)
        pr_buf_char(&name, '~');
    pr_buf_fini(&name);
    return err;
}

static enum outcome move(const struct run *r, struct transfer_job *job, struct transfer_result *result)
{
    const struct spool_entry *e = job->entry;
    struct pr_buf name = {0};
    job->again = strcmp(e->dir, known) == 0;
    bool resumed = job->again || strcmp(e->dir, importing) == 0;
    pr_buf_printf(&name, "%s.%s", e->id, e->queue);
    const struct spool_entry ours = resumed ? *e : (struct spool_entry){.dir = importing, .name = pr_buf_cstr(&name)};
    int err = resumed ? 0 : cli_spool_move(&r->spool, e, ours.dir, ours.name);
    bool ok = err == 0 && cli_transfer(job, result);
    bool passed_over = result->known && !resumed;
    if (ok)
        err = put_away(r, &ours, passed_over ? known : imported);
    else if (err == 0 && !resumed && (result->touched || cli_spool_move(&r->spool, &ours, e->dir, e->name) != 0))
        pr_buf_printf(&result->why, " (the file waits in %s)", importing);
    pr_buf_fini(&name);
    if (err != 0)
        return leave(result, "cannot move the file", strerrordesc_np(err));
    return !ok ? LEFT : passed_over ? KNOWN : MOVED;
}

static enum outcome take(const struct run *r, struct transfer_job *job, struct pr_buf *bytes,
                         struct transfer_result *result)
{
    if (strcmp(job->entry->queue, "corrupt") == 0)
        return leave(result, "damaged", "Postfix has set it aside");
    int err = cli_spool_read(&r->spool, job->entry, bytes, &job->st);
    if (err == 0)
        err = read_logs(r, job);
    if (err == EWOULDBLOCK)
        return leave(result, "locked", "a Postfix process is still delivering it");
    if (err != 0)
        return err == ENOENT && job->to == NULL ? SKIPPED : leave(result, "cannot read the file", strerrordesc_np(err));
    bool arriving = strcmp(job->entry->queue, "incoming") == 0 || strcmp(job->entry->queue, "maildrop") == 0;
    if (arriving && (job->st.st_mode & S_IXUSR) == 0) /* never acknowledged, so its client still has it */
        return SKIPPED;
    const char *fault = cli_queue_file_parse(pr_buf_slice(bytes), &job->file);
    if (fault != NULL)
        return leave(result, "damaged", fault);
    if (job->file.probe)
        return SKIPPED;
    if (job->to == NULL)
        return cli_transfer(job, result) ? MOVED : LEFT;
    return move(r, job, result);
}

static void count(struct run *r, const struct spool_entry *e, enum outcome outcome, struct transfer_result *result)
{
    r->skipped += outcome == SKIPPED;
    r->known += outcome == KNOWN;
    r->unavailable += result->unavailable;
    if (outcome == MOVED) {
        r->unavailable = 0;
        r->messages++;
        r->held += result->held;
        r->sum.recipients += result->recipients;
        r->sum.finished += result->finished;
        r->sum.returned += result->returned;
        r->sum.reports += result->reports;
    } else if (outcome == LEFT) {
        struct pr_buf name = {0};
        pr_buf_printf(&name, "%s/%s", e->dir, e->name);
        cli_summary_leave(r->left, pr_buf_cstr(&name), pr_buf_cstr(&result->why));
        pr_buf_fini(&name);
    }
    cli_spool_progress(++r->done, r->files.n, &r->progress_ms);
}

static void *work(void *data)
{
    struct run *r = data;
    (void)pthread_mutex_lock(&r->lock);
    while (r->next < r->files.n && r->unavailable < GIVE_UP_AFTER) {
        struct transfer_job job = r->model;
        struct transfer_result result = {0};
        struct pr_buf bytes = {0};
        job.entry = &r->files.items[r->next++];
        (void)pthread_mutex_unlock(&r->lock);
        enum outcome outcome = take(r, &job, &bytes, &result);
        cli_queue_file_fini(&job.file);
        pr_buf_fini(&job.log);
        pr_buf_fini(&bytes);
        (void)pthread_mutex_lock(&r->lock);
        count(r, job.entry, outcome, &result);
        pr_buf_fini(&result.why);
    }
    (void)pthread_mutex_unlock(&r->lock);
    return NULL;
}

static int work_through(const struct cli *c, struct run *r, uint32_t connections)
{
    pthread_t threads[CONNECTIONS_MAX];
    size_t n = 0;
    while (n + 1 < PR_MIN((size_t)connections, r->files.n) && pr_thread_start(&threads[n], NULL, work, r) == 0)
        n++;
    (void)work(r);
    while (n > 0)
        (void)pthread_join(threads[--n], NULL);
    int code = CLI_OK;
    if (r->model.to != NULL && syncfs(r->spool.fd) != 0)
        code = cli_fail(CLI_FAILED, "cannot sync %s: %s", r->spool.path, strerrordesc_np(errno));
    if (r->unavailable > 0)
        code = cli_fail(CLI_UNAVAILABLE,
                        "Postrider does not take mail now: check postrider status, then run this command again");
    if (r->known > 0)
        cli_note("%zu messages were imported before, and are not queued again. If that mail was deleted, as after a "
                 "trial, repeat this command with --again",
                 r->known);
    const struct summary_row rows[] = {
        {"messages", "Messages imported:", r->messages},
        {"held", "  on hold:", r->held},
        {"recipients", "Recipients queued:", r->sum.recipients},
        {"finished", "Recipients that Postfix had finished:", r->sum.finished},
        {"returned", "Recipients expired or rejected:", r->sum.returned},
        {"reports", "Bounces and other DSNs queued:", r->sum.reports},
        {"known", "Messages known from an earlier import:", r->known},
        {"skipped", "Incomplete files and address probes:", r->skipped},
        {"not_tried", "Messages not tried:", r->files.n - r->done},
    };
    return cli_summary_print(c, rows, PR_ARRAY_LEN(rows), r->left, code);
}

static int list_files(struct run *r)
{
    static const char *const queues[] = {importing, "active", "incoming", "maildrop", "deferred", "hold", "corrupt"};
    static const char *const logs[LOG_KINDS] = {"bounce", "trace"};
    bool any = false;
    int code = r->again ? cli_spool_list(&r->spool, known, &r->files) : CLI_OK;
    for (size_t i = 0; i < PR_ARRAY_LEN(queues) && code == CLI_OK; i++) {
        any |= faccessat(r->spool.fd, queues[i], F_OK, 0) == 0;
        code = cli_spool_list(&r->spool, queues[i], &r->files);
    }
    for (size_t i = 0; i < LOG_KINDS && code == CLI_OK; i++) {
        code = cli_spool_list(&r->spool, logs[i], &r->logs[i]);
        for (size_t k = 0; k < r->logs[i].n; k++)
            (void)pr_map_put_str(&r->log_of[i], pr_slice_str(r->logs[i].items[k].id), &r->logs[i].items[k]);
    }
    return any || code != CLI_OK
               ? code
               : cli_fail(CLI_USAGE, "%s is not a Postfix queue directory (see postconf queue_directory)",
                          r->spool.path);
}

static int try_listener(const struct run *r)
{
    const struct smtp_envelope e = {.mail = "MAIL FROM:<> XIMPORT=arrival:0", .verify = true};
    const struct smtp_job job = {.to = &r->to,
                                 .helo = r->model.config->hostname,
                                 .envelope = &e,
                                 .deadline_ms = cli_now_ms() + r->model.patience_ms};
    struct smtp_result result;
    int code = CLI_OK;
    if (cli_smtp_send(&job, &result) != PR_OK)
        code = cli_fail(CLI_UNAVAILABLE,
                        "cannot reach the import listener: %s. Start Postrider, or run postrider config apply",
                        result.why);
    else if (result.code / 100 == 5)
        code =
            cli_fail(CLI_REFUSED, "the listener needs kind: import, and this host in its trusted_networks. It said: %s",
                     pr_buf_cstr(&result.reply));
    pr_buf_fini(&result.reply);
    return code;
}

static int find_listener(const struct cli *c, struct run *r)
{
    const struct pr_config *config = r->model.config;
    r->model.to = &r->to;
    if (cli_has(c, CLI_LISTEN))
        return cli_parse_address(c->values[CLI_LISTEN], &r->spool.arena, &r->to) == CLI_OK ? try_listener(r)
                                                                                           : CLI_USAGE;
    for (size_t i = 0; i < config->ingress.n_listeners; i++)
        if (config->ingress.listeners[i].kind == PR_LISTENER_IMPORT) {
            r->to = config->ingress.listeners[i].address;
            return try_listener(r);
        }
    return cli_fail(CLI_REFUSED,
                    "there is no import listener. Add this entry to ingress.listeners and run postrider config apply:\n"
                    "  - {name: import, kind: import, address: \"unix:%s/import\"}",
                    config->runtime_dir);
}

int cli_cmd_migrate_queue(struct cli *c)
{
    struct pr_config *config = NULL;
    uint32_t connections = CONNECTIONS;
    bool dry = cli_has(c, CLI_DRY_RUN);
    if (cli_has(c, CLI_CONNECTIONS) &&
        (pr_parse_u32(pr_slice_str(c->values[CLI_CONNECTIONS]), CONNECTIONS_MAX, &connections) != 0 ||
         connections == 0))
        return cli_fail(CLI_USAGE, "--connections must be a number from 1 to %d", CONNECTIONS_MAX);
    if (cli_load_config(c, false, &config) != CLI_OK) /* never the sandbox, which would discard the mail */
        return CLI_FAILED;
    struct run r = {.model = {.config = config, .patience_ms = c->timeout_ms != 0 ? c->timeout_ms : PATIENCE_MS},
                    .lock = PTHREAD_MUTEX_INITIALIZER,
                    .again = cli_has(c, CLI_AGAIN),
                    .left = json_array()};
    int code = cli_spool_open(&r.spool, c->n_args > 0 ? c->args[0] : "/var/spool/postfix", !dry);
    if (code == CLI_OK)
        code = list_files(&r);
    if (code == CLI_OK && !dry)
        code = find_listener(c, &r);
    if (code == CLI_OK)
        code = work_through(c, &r, connections);
    for (size_t i = 0; i < LOG_KINDS; i++) {
        pr_map_fini(&r.log_of[i]);
        pr_free(r.logs[i].items);
    }
    pr_free(r.files.items);
    json_decref(r.left);
    cli_spool_close(&r.spool);
    pr_config_unref(config);
    return code;
}
