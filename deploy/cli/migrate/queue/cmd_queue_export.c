/* cmd_queue_export.c - postrider queue export. At no time can both servers deliver a message, and a second run finishes
 * whatever the first has begun:
 *
 *   1. An empty file postrider/exporting/ID.QUEUE notes whether the message was on hold, or suspended.
 *      Postfix has no suspensions, so both go into its hold queue.
 *   2. The message is put on hold, and its file is filled and synced.
 *   3. The message is deleted.
 *   4. The file moves into its queue. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/file.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/listing.h"
#include "deploy/cli/client/message_filter.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/migrate/queue/spool.h"
#include "deploy/cli/migrate/queue/summary.h"
#include "deploy/cli/sendmail/stored.h"

enum { BATCH = 200, CREATE = O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW };
static const char exporting[] = "postrider/exporting";

struct exporter {
    const struct cli *c;
    struct api api;
    struct postfix_spool spool;
    int dir;
    struct stat owner; /* of Postfix's queues */
    size_t messages, held, suppressed;
    json_t *left;
};

static int failed(const struct exporter *x, int err)
{
    return cli_fail(CLI_FAILED, "cannot write to %s: %s", x->spool.path, strerrordesc_np(err));
}

static int sync_all(const struct exporter *x) { return syncfs(x->dir) == 0 ? CLI_OK : failed(x, errno); }

static const char *queue_of(const json_t *m)
{
    if (strcmp(cli_stored_queue(m), "hold") == 0)
        return "hold";
    return json_object_get(m, "suspended_by") != NULL || cli_api_bool(m, "destination_suspended") ? "suspended"
                                                                                                  : "deferred";
}

static int note(void *data, const json_t *m)
{
    static const char *const queues[] = {"deferred", "hold", "suspended"};
    struct exporter *x = data;
    struct pr_buf name = {0};
    bool noted = false;
    for (size_t i = 0; i < PR_ARRAY_LEN(queues); i++) {
        pr_buf_printf(&name, "%s.%s", cli_api_str(m, "id"), queues[i]);
        noted |= faccessat(x->dir, pr_buf_cstr(&name), F_OK, 0) == 0;
        pr_buf_clear(&name);
    }
    pr_buf_printf(&name, "%s.%s", cli_api_str(m, "id"), queue_of(m));
    int code = noted || mknodat(x->dir, pr_buf_cstr(&name), S_IFREG | 0600, 0) == 0 ? CLI_OK : failed(x, errno);
    pr_buf_fini(&name);
    return code;
}

/* NULL: there is none. */
static const char *obstacle(const json_t *m)
{
    const json_t *rcpts = json_object_get(m, "recipients");
    for (size_t i = 0; i < json_array_size(rcpts); i++)
        if (strcmp(cli_api_str(json_array_get(rcpts, i), "suppressed"), "unknown") == 0)
            return "the suppression list cannot be read now";
    return json_string_value(json_object_get(m, "not_exportable"));
}

/* The other server has no suppression list, so it gets these recipients as finished. False: no other is left. */
static bool drop_suppressed(struct exporter *x, json_t *m)
{
    bool wanted = false;
    size_t i;
    json_t *r;
    json_array_foreach (json_object_get(m, "recipients"), i, r) {
        if (json_object_get(r, "suppressed") != NULL) {
            (void)json_object_set_new(r, "status", json_string("failed"));
            x->suppressed++;
        }
        wanted |= strcmp(cli_api_str(r, "status"), "pending") == 0;
    }
    return wanted;
}

static int only_count(void *data, const json_t *m)
{
    struct exporter *x = data;
    if (obstacle(m) != NULL) {
        cli_summary_leave(x->left, cli_api_str(m, "id"), obstacle(m));
    } else {
        x->messages++;
        x->held += strcmp(queue_of(m), "deferred") != 0;
    }
    return CLI_OK;
}

static int act(struct exporter *x, const char *action, json_t *ids)
{
    json_t *answer = NULL;
    if (json_array_size(ids) == 0)
        return CLI_OK;
    json_t *body =
        json_pack("{s:s, s:O, s:b, s:s}", "action", action, "ids", ids, "dry_run", 0, "reason", "queue export");
    int code = cli_api_one(&x->api, "POST", "/api/v2/actions", body, &answer);
    json_decref(answer);
    json_decref(body);
    return code;
}

/* Postfix takes the time of a deferred file for that of its next attempt. */
static int write_file(const struct exporter *x, const struct spool_entry *e, struct pr_slice bytes, uint64_t due_ms)
{
    const struct timespec due[2] = {{.tv_sec = (time_t)(due_ms / 1000)}, {.tv_sec = (time_t)(due_ms / 1000)}};
    int fd = openat(x->dir, ".new", CREATE | O_TRUNC, 0600);
    bool ok = fd >= 0 && pr_file_write(fd, bytes) == 0 && fchmod(fd, 0700) == 0 &&
              (geteuid() != 0 || fchown(fd, x->owner.st_uid, x->owner.st_gid) == 0) && futimens(fd, due) == 0 &&
              renameat(x->dir, ".new", x->dir, e->name) == 0;
    int code = ok ? CLI_OK : failed(x, errno);
    if (fd >= 0)
        (void)close(fd);
    return code;
}

/* *ret is NULL if the leader of its shard says that the message is gone. */
static int look_up(struct exporter *x, const struct spool_entry *e, json_t **ret)
{
    *ret = NULL;
    x->api.quiet = true;
    int code = cli_stored_describe(&x->api, e->id, ret);
    x->api.quiet = false;
    return code == CLI_OK || code == CLI_NOTHING
               ? CLI_OK
               : cli_fail(code, "cannot look up the message %s: check postrider status", e->id);
}

/* Step 2. The message joins `written`, or stays in the queue as it was. */
static int fill(struct exporter *x, const struct spool_entry *e, json_t *written)
{
    struct pr_buf bytes = {0};
    json_t *m;
    int code = look_up(x, e, &m);
    if (code != CLI_OK || m == NULL)
        return code;
    const char *why = strcmp(cli_stored_queue(m), "hold") == 0 ? obstacle(m) : "it could not be put on hold";
    if (why == NULL && drop_suppressed(x, m) && cli_stored_format(&x->api, m, &bytes) != CLI_OK)
        why = "its content cannot be read";
    if (why == NULL) {
        code = write_file(x, e, pr_buf_slice(&bytes), PR_MAX(cli_api_num(m, "due_ms"), cli_wall_ms()));
        (void)json_array_append_new(written, json_string(e->id));
    } else {
        json_t *id = json_pack("[s]", e->id);
        cli_summary_leave(x->left, e->id, why);
        code = strcmp(e->queue, "hold") == 0 ? CLI_OK : act(x, "release", id);
        if (code == CLI_OK)
            (void)unlinkat(x->dir, e->name, 0);
        json_decref(id);
    }
    pr_buf_fini(&bytes);
    json_decref(m);
    return code;
}

/* A queue id of Postfix is five digits of microseconds and the file's inode number. Its first digit is the
 * subdirectory. */
static int move_to_queue(const struct exporter *x, const struct spool_entry *e, const struct stat *st)
{
    struct pr_buf id = {0};
    struct pr_buf dir = {0};
    pr_buf_printf(&id, "%05X%llX", (unsigned)(st->st_ctim.tv_nsec / 1000), (unsigned long long)st->st_ino);
    pr_buf_printf(&dir, "deferred/%c", id.ptr[0]);
    const char *to = strcmp(e->queue, "deferred") != 0 ? "hold" : pr_buf_cstr(&dir);
    int fd = cli_spool_dir(&x->spool, to, true);
    int err =
        fd >= 0 && fchown(fd, st->st_uid, (gid_t)-1) == 0 ? cli_spool_move(&x->spool, e, to, pr_buf_cstr(&id)) : errno;
    if (fd >= 0)
        (void)close(fd);
    pr_buf_fini(&id);
    pr_buf_fini(&dir);
    return err;
}

/* Step 4. The file is still empty if the message was delivered before its hold, or is for nobody any more. */
static int publish(struct exporter *x, const struct spool_entry *e)
{
    struct stat st;
    json_t *m;
    if (fstatat(x->dir, e->name, &st, 0) != 0)
        return errno == ENOENT ? CLI_OK : failed(x, errno);
    int code = look_up(x, e, &m);
    if (code != CLI_OK || m != NULL) {
        json_decref(m);
        return code != CLI_OK
                   ? code
                   : cli_fail(CLI_UNAVAILABLE, "cannot delete the message %s: check postrider status", e->id);
    }
    if (st.st_size == 0)
        return unlinkat(x->dir, e->name, 0) == 0 ? CLI_OK : failed(x, errno);
    int err = move_to_queue(x, e, &st);
    if (err != 0)
        return failed(x, err);
    x->messages++;
    x->held += strcmp(e->queue, "deferred") != 0;
    return CLI_OK;
}

static int move_batch(struct exporter *x, const struct spool_entry *entries, size_t n)
{
    json_t *ids = json_array();
    for (size_t i = 0; i < n; i++)
        (void)json_array_append_new(ids, json_string(entries[i].id));
    int code = act(x, "hold", ids);
    (void)json_array_clear(ids);
    for (size_t i = 0; i < n && code == CLI_OK; i++)
        code = fill(x, &entries[i], ids);
    if (code == CLI_OK)
        code = sync_all(x);
    if (code == CLI_OK)
        code = act(x, "delete", ids);
    for (size_t i = 0; i < n && code == CLI_OK; i++)
        code = publish(x, &entries[i]);
    json_decref(ids);
    return code;
}

static int move_all(struct exporter *x, const char *query)
{
    struct spool_list list = {0};
    uint64_t progress_ms = 0;
    (void)mkdirat(x->spool.fd, "deferred", 0700);
    if (fstatat(x->spool.fd, "deferred", &x->owner, 0) != 0)
        return failed(x, errno);
    x->dir = cli_spool_dir(&x->spool, exporting, true);
    if (x->dir < 0)
        return failed(x, errno);
    int code = cli_listing_each(&x->api, query, NULL, note, x);
    if (code == CLI_OK)
        code = sync_all(x);
    if (code == CLI_OK)
        code = cli_spool_list(&x->spool, exporting, &list);
    for (size_t i = 0; i < list.n && code == CLI_OK; i += BATCH) {
        cli_spool_progress(i, list.n, &progress_ms);
        code = move_batch(x, list.items + i, PR_MIN(list.n - i, (size_t)BATCH));
    }
    if (code == CLI_OK)
        code = sync_all(x);
    else if (list.n > 0)
        cli_note("the export is incomplete and some messages are on hold: run the same command again");
    pr_free(list.items);
    (void)close(x->dir);
    return code;
}

static int export_to(struct exporter *x, const char *path, const char *query)
{
    if (!cli_has(x->c, CLI_YES) && !(cli_interactive() && cli_confirm("Move the messages out of Postrider's queue?")))
        return cli_fail(CLI_REFUSED,
                        "this removes the messages from Postrider's queue: confirm with --yes, or try --dry-run");
    (void)mkdir(path, 0700);
    int code = cli_spool_open(&x->spool, path, true);
    if (code == CLI_OK)
        code = move_all(x, query);
    cli_spool_close(&x->spool);
    return code;
}

int cli_cmd_queue_export(struct cli *c)
{
    struct exporter x = {.c = c, .left = json_array()};
    struct pr_buf query = {0};
    int code = cli_select_query(c, &query);
    if (code == CLI_OK)
        code = cli_api_init(&x.api, c);
    if (code == CLI_OK)
        code = cli_has(c, CLI_DRY_RUN) ? cli_listing_each(&x.api, pr_buf_cstr(&query), NULL, only_count, &x)
                                       : export_to(&x, c->args[0], pr_buf_cstr(&query));
    const struct summary_row rows[] = {{"messages", "Messages exported:", x.messages},
                                       {"held", "  on hold:", x.held},
                                       {"suppressed", "Suppressed recipients:", x.suppressed}};
    if (code == CLI_OK || x.messages > 0)
        code = cli_summary_print(c, rows, PR_ARRAY_LEN(rows), x.left, cli_api_end(&x.api, code));
    json_decref(x.left);
    pr_buf_fini(&query);
    cli_api_fini(&x.api);
    return code;
}
