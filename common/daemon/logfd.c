/* logfd.c - the way of a line:
 *   1. the caller formats it at the end of `pending`, under the lock;
 *   2. the first line wakes the writer, which waits a moment for more lines, takes the whole buffer and writes it.
 * An error line wakes the writer at once, and its caller waits until it is written, but at most ERROR_WAIT_MS: if the
 * reader of our descriptor hangs, mail must still flow.
 * When the unwritten bytes reach RING_BYTES, lines below warn are dropped; warn and error may use RESERVE_BYTES more.
 * If the descriptor accepts nothing for STALL_MS while we stop, the rest is lost. */
#include "common/daemon/logfd.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/clock.h"
#include "common/base/json.h"
#include "common/base/log_postfix.h"
#include "common/net/failures.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"

enum {
    RING_BYTES = 4 * 1024 * 1024,
    RESERVE_BYTES = 1024 * 1024,
    KEEP_BYTES = 256 * 1024, /* memory kept between bursts */
    BATCH_BYTES = 64 * 1024,
    BATCH_WAIT_MS = 20,
    ERROR_WAIT_MS = 200,
    STALL_MS = 2000,
    HOST_LEN = 64,
};

struct logfd {
    struct pr_log log; /* first member, because a pr_log is cast to this struct */
    int fd;
    bool regular; /* a regular file: writes never wait for a reader */
    char *program;
    char host[HOST_LEN + 1]; /* name of the machine, for Postfix's format */
    pthread_t thread;

    pthread_mutex_t lock;
    pthread_cond_t wake;    /* wakes the writer */
    pthread_cond_t written; /* wakes callers that wait for their error line */
    struct pr_buf pending;  /* formatted, not yet taken by the writer */
    size_t writing;         /* bytes that the writer is writing */
    uint64_t taken;         /* total bytes added to pending */
    uint64_t done;          /* total bytes written or given up */
    enum pr_log_format format;
    enum pr_log_level level; /* as configured; log.level may let more through */
    bool waiting, urgent, stopping;
    bool stalled; /* a caller has waited in vain: no other waits until the descriptor accepts data again */
    uint64_t by_level[PR_LOG_LEVEL_NR];
    uint64_t dropped, dropped_reported;
    struct pr_buf last_error;
};

static void add_digits(struct pr_buf *b, int value, size_t width)
{
    char *p = pr_buf_reserve(b, width);
    for (size_t i = width; i > 0; i--, value /= 10)
        p[i - 1] = (char)('0' + value % 10);
    b->len += width;
}

/* RFC 3339, UTC, milliseconds. */
static void add_time(struct pr_buf *b)
{
    struct pr_civil c = pr_civil_utc(pr_clock_now().wall);
    add_digits(b, c.year, 4);
    pr_buf_char(b, '-');
    add_digits(b, c.month, 2);
    pr_buf_char(b, '-');
    add_digits(b, c.day, 2);
    pr_buf_char(b, 'T');
    add_digits(b, c.hour, 2);
    pr_buf_char(b, ':');
    add_digits(b, c.minute, 2);
    pr_buf_char(b, ':');
    add_digits(b, c.second, 2);
    pr_buf_char(b, '.');
    add_digits(b, c.ms, 3);
    pr_buf_char(b, 'Z');
}

static void add_json_line(struct pr_buf *b, const char *program, enum pr_log_level level, const char *event,
                          const struct pr_log_field *fields)
{
    pr_json(b, J_OPEN_OBJECT(NULL));
    size_t begin = pr_json_begin_string(b, "time");
    add_time(b);
    pr_json_end_string(b, begin);
    pr_log_json(b, program, level, event, fields);
}

static void add_text_line(struct pr_buf *b, const char *program, enum pr_log_level level, const char *event,
                          const struct pr_log_field *fields)
{
    add_time(b);
    pr_buf_char(b, ' ');
    pr_buf_str(b, pr_log_level_names[level]);
    pr_buf_char(b, ' ');
    pr_buf_str(b, program);
    pr_buf_char(b, ' ');
    pr_buf_str(b, event);
    pr_log_text(b, fields);
    pr_buf_char(b, '\n');
}

static void add_postfix_lines(struct logfd *l, enum pr_log_level level, const char *event, const struct pr_log_field *fields)
{
    struct pr_buf time = {0};
    add_time(&time);
    const struct pr_log_postfix head = {pr_buf_slice(&time), l->host, l->program, (uint64_t)getpid()};
    pr_log_postfix(&l->pending, &head, level, event, fields);
    pr_buf_fini(&time);
}

static void add_line(struct logfd *l, enum pr_log_level level, const char *event, const struct pr_log_field *fields)
{
    size_t before = l->pending.len;
    if (l->format == PR_LOG_POSTFIX)
        add_postfix_lines(l, level, event, fields);
    else if (l->format == PR_LOG_JSON)
        add_json_line(&l->pending, l->program, level, event, fields);
    else
        add_text_line(&l->pending, l->program, level, event, fields);
    l->taken += l->pending.len - before;
    l->by_level[level]++;
}

static void wait_written(struct logfd *l, uint64_t upto)
{
    struct timespec deadline = pr_cond_deadline(ERROR_WAIT_MS);
    while (l->done < upto && !l->stalled)
        if (pthread_cond_timedwait(&l->written, &l->lock, &deadline) != 0)
            l->stalled = true;
}

static void on_emit(struct pr_log *log, enum pr_log_level level, const char *event, const struct pr_log_field *fields)
{
    struct logfd *l = (struct logfd *)(void *)log;
    if (level > __atomic_load_n(&l->level, __ATOMIC_RELAXED)) {
        if (!pr_log_postfix_knows(event))
            return;
        level = PR_LOG_INFO;
    }
    pthread_mutex_lock(&l->lock);
    size_t limit = level <= PR_LOG_WARN ? RING_BYTES + RESERVE_BYTES : RING_BYTES;
    if (l->pending.len + l->writing >= limit) {
        l->dropped++;
        pthread_mutex_unlock(&l->lock);
        return;
    }
    add_line(l, level, event, fields);
    if (level == PR_LOG_ERROR) {
        l->urgent = true;
        pr_buf_clear(&l->last_error);
        pr_failure_describe(event, fields, &l->last_error);
    }
    if (l->waiting || l->urgent || l->pending.len >= BATCH_BYTES)
        pthread_cond_signal(&l->wake);
    if (level == PR_LOG_ERROR)
        wait_written(l, l->taken);
    pthread_mutex_unlock(&l->lock);
}

/* A pipe that poll reports as writable accepts PIPE_BUF bytes without blocking. Whole lines, because daemons share the
 * pipe: after another's write, the rest of a line, which may be a peer's text, would begin a new one. */
static size_t pipe_portion(struct pr_slice bytes)
{
    size_t most = PR_MIN(bytes.len, (size_t)PIPE_BUF);
    const char *end = memrchr(bytes.ptr, '\n', most);
    return end == NULL ? most : (size_t)(end - bytes.ptr) + 1;
}

/* Writes everything. Gives up if the descriptor is broken, or accepts nothing while we stop. */
static void write_out(struct logfd *l, struct pr_slice bytes)
{
    while (bytes.len > 0) {
        if (!l->regular) {
            struct pollfd p = {.fd = l->fd, .events = POLLOUT};
            if (poll(&p, 1, STALL_MS) == 0) {
                pthread_mutex_lock(&l->lock);
                bool stopping = l->stopping;
                pthread_mutex_unlock(&l->lock);
                if (stopping)
                    return;
                continue;
            }
        }
        ssize_t n = write(l->fd, bytes.ptr, l->regular ? bytes.len : pipe_portion(bytes));
        if (n < 0 && errno != EINTR && errno != EAGAIN)
            return;
        if (n > 0)
            bytes = pr_slice_from(bytes, (size_t)n);
    }
}

static void report_dropped(struct logfd *l)
{
    uint64_t n = l->dropped - l->dropped_reported;
    if (n == 0 || l->pending.len >= RING_BYTES)
        return;
    l->dropped_reported = l->dropped;
    add_line(l, PR_LOG_WARN, "log_dropped", (const struct pr_log_field[]){PR_U("lines", n), {.type = PR_LOG_END}});
}

static void wait_for_lines(struct logfd *l)
{
    while (l->pending.len == 0 && !l->stopping) {
        l->waiting = true;
        pthread_cond_wait(&l->wake, &l->lock);
    }
    l->waiting = false;
    struct timespec deadline = pr_cond_deadline(BATCH_WAIT_MS);
    while (!l->urgent && !l->stopping && l->pending.len < BATCH_BYTES)
        if (pthread_cond_timedwait(&l->wake, &l->lock, &deadline) != 0)
            break;
    l->urgent = false;
}

static void *writer(void *arg)
{
    struct logfd *l = arg;
    struct pr_buf out = {0};
    pthread_mutex_lock(&l->lock);
    for (;;) {
        wait_for_lines(l);
        report_dropped(l);
        if (l->pending.len == 0)
            break; /* stopping */
        struct pr_buf taken = l->pending;
        l->pending = out;
        out = taken;
        l->writing = out.len;
        pthread_mutex_unlock(&l->lock);
        write_out(l, pr_buf_slice(&out));
        pthread_mutex_lock(&l->lock);
        l->done += out.len;
        l->writing = 0;
        l->stalled = false;
        pthread_cond_broadcast(&l->written);
        if (out.cap > KEEP_BYTES)
            pr_buf_fini(&out);
        pr_buf_clear(&out);
    }
    pthread_mutex_unlock(&l->lock);
    pr_buf_fini(&out);
    return NULL;
}

static void start_writer(struct logfd *l)
{
    int rc = pr_thread_start(&l->thread, NULL, writer, l);
    pr_assert(rc == 0);
    (void)pthread_setname_np(l->thread, "log");
}

struct pr_log *pr_logfd_new(const struct pr_logfd_options *o)
{
    struct logfd *l = pr_new(struct logfd);
    l->log = (struct pr_log){.emit_fields = on_emit};
    l->fd = o->fd;
    l->program = pr_strdup(o->program);
    if (gethostname(l->host, HOST_LEN) != 0 || l->host[0] == '\0')
        (void)memcpy(l->host, "localhost", sizeof "localhost");
    struct stat st;
    l->regular = fstat(o->fd, &st) == 0 && S_ISREG(st.st_mode);
    pthread_mutex_init(&l->lock, NULL);
    pr_cond_init(&l->wake);
    pr_cond_init(&l->written);
    pr_logfd_configure(&l->log, o->level, o->format);
    start_writer(l);
    return &l->log;
}

void pr_logfd_configure(struct pr_log *log, enum pr_log_level level, enum pr_log_format format)
{
    struct logfd *l = (struct logfd *)(void *)log;
    /* Postfix always logs some events that are of level debug here. */
    bool more = format == PR_LOG_POSTFIX && level == PR_LOG_INFO;
    __atomic_store_n(&l->level, level, __ATOMIC_RELAXED);
    __atomic_store_n(&log->level, more ? PR_LOG_DEBUG : level, __ATOMIC_RELAXED);
    pthread_mutex_lock(&l->lock);
    l->format = format;
    pthread_mutex_unlock(&l->lock);
}

uint64_t pr_logfd_flush(struct pr_log *log)
{
    struct logfd *l = (struct logfd *)(void *)log;
    pthread_mutex_lock(&l->lock);
    l->urgent = l->pending.len > 0;
    pthread_cond_signal(&l->wake);
    uint64_t taken = l->taken;
    wait_written(l, taken);
    pthread_mutex_unlock(&l->lock);
    return taken;
}

void pr_logfd_last_error(struct pr_log *log, struct pr_buf *out)
{
    struct logfd *l = (struct logfd *)(void *)log;
    pthread_mutex_lock(&l->lock);
    pr_buf_add(out, pr_buf_slice(&l->last_error));
    pthread_mutex_unlock(&l->lock);
}

void pr_logfd_end(struct pr_log *log)
{
    struct logfd *l = (struct logfd *)(void *)log;
    pthread_mutex_lock(&l->lock);
    l->stopping = true;
    pthread_cond_signal(&l->wake);
    pthread_mutex_unlock(&l->lock);
    pthread_join(l->thread, NULL);
}

void pr_logfd_free(struct pr_log *log)
{
    struct logfd *l = (struct logfd *)(void *)log;
    if (l == NULL)
        return;
    pr_logfd_end(log);
    pthread_cond_destroy(&l->written);
    pthread_cond_destroy(&l->wake);
    pthread_mutex_destroy(&l->lock);
    pr_buf_fini(&l->pending);
    pr_buf_fini(&l->last_error);
    pr_free(l->program);
    pr_free(l);
}

void pr_logfd_counts(struct pr_log *log, uint64_t ret_by_level[PR_LOG_LEVEL_NR], uint64_t *ret_dropped)
{
    struct logfd *l = (struct logfd *)(void *)log;
    pthread_mutex_lock(&l->lock);
    for (size_t i = 0; i < PR_LOG_LEVEL_NR; i++)
        ret_by_level[i] = l->by_level[i];
    *ret_dropped = l->dropped;
    pthread_mutex_unlock(&l->lock);
}
