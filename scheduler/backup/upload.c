#include "scheduler/backup/upload.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/backup/catalog.h"
#include "common/backup/upload_settings.h"
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/scan.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "common/sys/spawn.h"

#define PROGRAM "postrider"

enum { READ_BYTES = 4096, SAID_MAX = 350, SILENT_MS = 3600 * 1000 /* checking a large shard gives no news */ };

void sched_upload_clean(const char *data_dir)
{
    char *scratch = pr_strdup_printf(BACKUP_SCRATCH, data_dir);
    (void)pr_file_remove_tree(scratch);
    pr_free(scratch);
}

static int spawn_upload(struct backup_upload *u, const struct upload_options *w, const char *path)
{
    struct pr_arena arena = {0};
    const char *const words[] = {PROGRAM, "backup", "upload", w->name, u->scratch, w->rescue ? "--rescue" : NULL};
    char *arguments[PR_ARRAY_LEN(words) + 1] = {0};
    for (size_t i = 0; i < PR_ARRAY_LEN(words) && words[i] != NULL; i++)
        arguments[i] = pr_arena_cstr(&arena, pr_slice_str(words[i]));
    char **environment = pr_upload_environment(w->config, w->in_cluster, &arena);
    int err = pr_spawn(&(struct pr_spawn){path, arguments, environment, true}, &u->fd, &u->pid);
    pr_arena_fini(&arena);
    return err;
}

int sched_upload_start(struct backup_upload *u, const struct upload_options *w, struct pr_buf *reterr)
{
    struct pr_buf path = {0};
    *u = (struct backup_upload){
        .scratch = pr_strdup_printf(BACKUP_SCRATCH, w->config->data_dir), .log = w->log, .heard = pr_clock_now().mono};
    sched_upload_clean(w->config->data_dir);
    int err = pr_program_dir(&path) ? 0 : errno;
    pr_buf_str(&path, "/" PROGRAM);
    if (err == 0)
        err = spawn_upload(u, w, pr_buf_cstr(&path));
    if (err != 0) {
        pr_buf_printf(reterr, "cannot run %s: %s", pr_buf_cstr(&path), strerrordesc_np(err));
        pr_free(u->scratch);
        *u = (struct backup_upload){0};
    }
    pr_buf_fini(&path);
    return err == 0 ? 0 : PR_EIO;
}

static void take_line(struct backup_upload *u, struct pr_slice line)
{
    const struct pr_slice prefix = PR_SLICE_LIT(PROGRAM ": ");
    uint64_t *figures[] = {&u->progress.shards_done, &u->progress.shards, &u->progress.bytes};
    if (pr_slice_starts(line, PR_SLICE_LIT(BACKUP_PROGRESS))) {
        (void)pr_take_word(&line, " ");
        for (size_t i = 0; i < PR_ARRAY_LEN(figures); i++)
            (void)!pr_parse_u64(pr_take_word(&line, " "), INT64_MAX, figures[i]);
        return;
    }
    line = pr_slice_from(line, pr_slice_starts(line, prefix) ? prefix.len : 0);
    pr_warn(u->log, "backup_message", PR_SL("text", line));
    if (u->said.len < SAID_MAX && !pr_slice_starts(line, PR_SLICE_LIT("warning: "))) {
        pr_buf_str(&u->said, u->said.len > 0 ? "; " : "");
        pr_buf_add(&u->said, pr_utf8_head(line, SAID_MAX));
    }
}

/* False: the child has closed its end. */
static bool listen_to_child(struct backup_upload *u)
{
    ssize_t n = read(u->fd, pr_buf_reserve(&u->line, READ_BYTES), READ_BYTES);
    if (n <= 0)
        return n < 0 && errno == EINTR;
    u->line.len += (size_t)n;
    u->heard = pr_clock_now().mono;
    for (size_t end; (end = pr_slice_find(pr_buf_slice(&u->line), '\n')) != SIZE_MAX;) {
        take_line(u, pr_slice(u->line.ptr, end));
        pr_buf_consume(&u->line, end + 1);
    }
    return true;
}

/* reterr may be NULL. */
static int reap(struct backup_upload *u, struct pr_buf *reterr)
{
    int status = -1;
    pr_assert(u->pid > 0);
    while (waitpid(u->pid, &status, 0) < 0 && errno == EINTR)
        continue;
    if (status != 0 && reterr != NULL) {
        pr_buf_add(reterr, pr_buf_slice(&u->said));
        if (WIFSIGNALED(status))
            pr_buf_printf(reterr, "%sthe upload was ended by signal %d", u->said.len > 0 ? "; " : "", WTERMSIG(status));
        else if (u->said.len == 0)
            pr_buf_printf(reterr, "the upload ended with exit code %d", WEXITSTATUS(status));
    }
    (void)close(u->fd);
    (void)pr_file_remove_tree(u->scratch);
    pr_free(u->scratch);
    pr_buf_fini(&u->line);
    pr_buf_fini(&u->said);
    *u = (struct backup_upload){.progress = u->progress};
    return status == 0 ? 0 : PR_EIO;
}

int sched_upload_poll(struct backup_upload *u, int wait_ms, struct pr_buf *reterr)
{
    if (poll(&(struct pollfd){.fd = u->fd, .events = POLLIN}, 1, wait_ms) > 0)
        return listen_to_child(u) ? PR_EAGAIN : reap(u, reterr);
    if (pr_mono_since(pr_clock_now().mono, u->heard) < SILENT_MS)
        return PR_EAGAIN;
    sched_upload_kill(u);
    pr_buf_str(reterr, "the upload made no progress for an hour");
    return PR_EIO;
}

void sched_upload_kill(struct backup_upload *u)
{
    if (u->pid == 0)
        return;
    (void)kill(-u->pid, SIGKILL);
    (void)reap(u, NULL);
}
