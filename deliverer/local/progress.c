/* The queue has one result for a recipient, whose .forward file may name several places. While one of them defers the
 * mail, a file lists the others that have it. So it does if the deliverer has gone before the reply. Without that
 * file they get it again; nothing is lost. */
#include <fcntl.h>
#include <unistd.h>

#include "common/sys/file.h"
#include "deliverer/local/job.h"

enum { FILE_MAX = 1 << 20 };

static const char *file_name(struct local_job *j)
{
    const struct agent_delivery *d = &j->order.d;
    return pr_arena_printf(&j->arena, "%.40s.%016llx", dlv_local_tame(j, d->queue_id, "./"),
                           (unsigned long long)pr_hash(d->recipient, pr_hash(d->original, 0)));
}

void dlv_local_progress_read(struct local_job *j)
{
    uint64_t step;
    int fd = openat(j->host->progress, file_name(j), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    if (pr_file_read_fd(fd, FILE_MAX, &j->done) != 0 || j->done.len % sizeof step != 0)
        pr_buf_clear(&j->done);
    for (struct pr_slice rest = pr_buf_slice(&j->done); pr_get_le64(&rest, &step) == 0;)
        (void)pr_map_put(&j->steps, step | 1, j);
    (void)close(fd);
}

void dlv_local_progress_keep(struct local_job *j)
{
    if (j->done.len == 0 || j->order.d.queue_id.len == 0)
        return;
    int fd = openat(j->host->progress, file_name(j), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)!pr_file_write(fd, pr_buf_slice(&j->done));
        (void)close(fd);
    }
}

void dlv_local_progress_end(struct local_job *j, bool heard)
{
    if (heard && j->reply.ptr[0] != '4')
        (void)unlinkat(j->host->progress, file_name(j), 0);
    else
        dlv_local_progress_keep(j);
}

uint64_t dlv_local_step(struct local_job *j, const char *kind, struct pr_slice target)
{
    uint64_t step = pr_hash(target, pr_hash(pr_slice_str(kind), 0)) | 1;
    return pr_map_put(&j->steps, step, j) == NULL ? step : 0;
}

void dlv_local_step_ended(struct local_job *j, uint64_t step, struct pr_slice reply)
{
    if (reply.len == 0)
        dlv_local_say(j, "4.3.0", "The delivery ended without a result");
    else if (reply.ptr[0] == '2')
        pr_buf_le64(&j->done, step);
    dlv_local_note(j, reply);
}
