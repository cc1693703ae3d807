#include "scheduler/storage/event_index/event_index.h"

#include <dirent.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/file.h"
#include "scheduler/storage/queue/erasure_rows.h"

_Static_assert((int)INDEX_SEGMENT == (int)ERASURE_EVENT_RANGE, "an erasure marks the segments that it changes");

struct event_index {
    struct stage *stage;
    char *dir;
    atomic_bool damaged; /* a file must be built again */

    pthread_mutex_t lock; /* for changing these, and for reading them on other threads */
    uint64_t low, next;   /* it covers the events [low, next); both begin a run */
    uint64_t open;        /* the number of `newest`; those before it are files */
    struct index_segment newest;

    /* Of the thread that extends it. */
    uint64_t stamp; /* of the event before `next` */
    uint64_t purge; /* the last one that it has followed */
    struct pr_buf scratch;
};

struct event_index *pr_event_index_new(const char *shard_dir, struct stage *stage)
{
    struct event_index *x = pr_new(struct event_index);
    pr_buf_printf(&x->scratch, "%s/event-index", shard_dir);
    x->dir = pr_strdup(pr_buf_cstr(&x->scratch));
    x->stage = stage;
    pthread_mutex_init(&x->lock, NULL);
    return x;
}

void pr_event_index_free(struct event_index *x)
{
    if (x == NULL)
        return;
    pr_index_segment_fini(&x->newest);
    pr_buf_fini(&x->scratch);
    pthread_mutex_destroy(&x->lock);
    pr_free(x->dir);
    pr_free(x);
}

static const char *path_of(const struct event_index *x, uint64_t segment, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_printf(out, "%s/%llu", x->dir, (unsigned long long)segment);
    return pr_buf_cstr(out);
}

/* ---- extending ---- */

/* 0: it cannot be read. */
static uint64_t stamp_before(const struct event_index *x, uint64_t number)
{
    struct event_head head;
    struct event_mark at;
    if (pr_events_head(x->stage, &head) != 0 ||
        pr_events_mark(x->stage, EVENT_BY_NUMBER, pr_events_until(&head, number) - 1, &at) != 0)
        return 0;
    return pr_hash_u64(at.time_ms) ^ at.offset ^ pr_erasure_mark(x->stage, pr_erasure_mark_of_event(number - 1));
}

static void remove_files_below(const struct event_index *x, uint64_t first)
{
    DIR *d = opendir(x->dir);
    uint64_t segment;
    if (d == NULL)
        return;
    for (const struct dirent *e; (e = readdir(d)) != NULL;) { /* NOLINT(concurrency-mt-unsafe): a stream of its own */
        struct pr_slice ending, name = pr_slice_cut(pr_slice_str(e->d_name), '.', &ending);
        if (pr_parse_u64(name, UINT64_MAX, &segment) == 0 && segment < first)
            (void)unlinkat(dirfd(d), e->d_name, 0);
    }
    (void)closedir(d);
}

static void begin_at(struct event_index *x, uint64_t low, uint64_t next)
{
    pthread_mutex_lock(&x->lock);
    x->low = low;
    x->next = next;
    x->open = next / INDEX_SEGMENT;
    pr_index_segment_fini(&x->newest);
    pthread_mutex_unlock(&x->lock);
}

static void follow_head(struct event_index *x, const struct event_head *head)
{
    uint64_t low = head->first / INDEX_RUN * INDEX_RUN, before = x->low;
    /* A snapshot or a repair may have given the store another content. */
    bool other = x->next > head->next || low < x->low ||
                 (x->next > head->first && head->next - x->next >= INDEX_RUN && stamp_before(x, x->next) != x->stamp);
    uint64_t purge = pr_erasure_mark(x->stage, ERASURE_PURGE);
    other = other || purge != x->purge;
    x->purge = purge;
    if (atomic_exchange(&x->damaged, false) || other || (x->next <= low && x->low != low))
        begin_at(x, low, low);
    pthread_mutex_lock(&x->lock);
    x->low = low;
    pthread_mutex_unlock(&x->lock);
    if (low / INDEX_SEGMENT != before / INDEX_SEGMENT)
        remove_files_below(x, low / INDEX_SEGMENT);
}

static bool has_file(struct event_index *x, uint64_t stamp)
{
    struct index_file f;
    bool has = pr_index_file_open(path_of(x, x->open, &x->scratch), &f) == 0 && f.stamp == stamp;
    pr_index_file_close(&f);
    return has;
}

static int write_file(struct event_index *x)
{
    struct pr_buf bytes = {0};
    if (mkdir(x->dir, 0750) != 0 && errno != EEXIST)
        return errno;
    pr_index_segment_encode(&x->newest, x->stamp, &bytes);
    int err =
        pr_file_replace(x->dir, path_of(x, x->open, &x->scratch) + strlen(x->dir) + 1, 0640, pr_buf_slice(&bytes));
    pr_buf_fini(&bytes);
    return err;
}

static bool on_event(void *data, const struct event *e)
{
    struct event_index *x = data;
    struct index_keys keys = pr_index_keys_of(e, &x->scratch);
    pthread_mutex_lock(&x->lock);
    for (unsigned i = 0; i < keys.n; i++)
        pr_index_segment_add(&x->newest, keys.of[i], (uint32_t)(e->number / INDEX_RUN % INDEX_RUNS));
    pthread_mutex_unlock(&x->lock);
    return true;
}

static int add_events(struct event_index *x, uint64_t until)
{
    struct event_query q = {.from = x->next, .until = until, .max_bytes = SIZE_MAX};
    if (pr_events_read(x->stage, &q, on_event, x) != 0 || q.from < until) {
        x->damaged = true;
        return EIO;
    }
    pthread_mutex_lock(&x->lock);
    x->next = until;
    pthread_mutex_unlock(&x->lock);
    return 0;
}

int pr_event_index_extend(struct event_index *x, bool *ret_more)
{
    struct event_head head;
    *ret_more = false;
    if (pr_events_head(x->stage, &head) != 0)
        return EIO;
    follow_head(x, &head);
    uint64_t after_jump = pr_events_from(&head, x->next) / INDEX_SEGMENT * INDEX_SEGMENT;
    if (x->next % INDEX_SEGMENT == 0 && after_jump > x->next) { /* the segments in between get no files */
        begin_at(x, x->low, after_jump);
        x->stamp = stamp_before(x, after_jump);
    }
    uint64_t end = (x->open + 1) * INDEX_SEGMENT, until = PR_MIN(end, head.next / INDEX_RUN * INDEX_RUN);
    if (x->next == until && until < end)
        return 0;
    x->stamp = stamp_before(x, until);
    if (until < end)
        return add_events(x, until);
    if (!has_file(x, x->stamp)) {
        PR_TRY(add_events(x, end));
        PR_TRY(write_file(x));
    }
    begin_at(x, x->low, end);
    *ret_more = true;
    return 0;
}

/* ---- looking ---- */

/* f NULL: in the newest segment, with the lock held. */
static int find(const struct event_index *x, const struct index_file *f, uint32_t key, struct pr_bits *runs)
{
    if (f != NULL)
        return pr_index_file_find(f, key, runs);
    pr_index_segment_find(&x->newest, key, runs);
    return 0;
}

/* Removes only runs that are known to lack something, also if it fails. */
static int narrow(const struct event_index *x, const struct index_file *f, const struct index_query *q,
                  struct pr_bits *runs)
{
    struct pr_bits of_kinds = {0};
    for (unsigned i = 0; i < q->keys.n && !pr_bits_empty(runs); i++) {
        struct pr_bits of_key = {0};
        PR_TRY(find(x, f, q->keys.of[i], &of_key));
        pr_bits_keep(runs, &of_key);
    }
    if (q->kinds == 0 || pr_bits_empty(runs))
        return 0;
    for (unsigned kind = 0; kind < MAIL_EVENT_NR; kind++)
        if ((q->kinds >> kind & 1) != 0)
            PR_TRY(find(x, f, pr_index_key_of_number(INDEX_KIND, kind), &of_kinds));
    pr_bits_keep(runs, &of_kinds);
    return 0;
}

static void narrow_by_file(struct event_index *x, uint64_t segment, const struct index_query *q, struct pr_bits *runs)
{
    struct pr_buf path = {0};
    struct index_file f;
    int rc = pr_index_file_open(path_of(x, segment, &path), &f);
    if (rc == 0)
        rc = narrow(x, &f, q, runs);
    if (rc == PR_ECORRUPT) {
        (void)unlink(pr_buf_cstr(&path));
        x->damaged = true;
    }
    pr_index_file_close(&f);
    pr_buf_fini(&path);
}

struct pr_bits pr_event_index_runs(struct event_index *x, uint64_t segment, const struct index_query *q)
{
    struct pr_bits runs;
    memset(&runs, 0xff, sizeof runs);
    if (q->keys.n == 0 && q->kinds == 0)
        return runs;
    pthread_mutex_lock(&x->lock);
    bool in_file = segment >= x->low / INDEX_SEGMENT && segment < x->open;
    if (segment == x->open && narrow(x, NULL, q, &runs) == 0)
        for (uint64_t run = x->next / INDEX_RUN - segment * INDEX_RUNS; run < INDEX_RUNS; run++)
            pr_bits_add(&runs, (uint32_t)run);
    pthread_mutex_unlock(&x->lock);
    if (in_file)
        narrow_by_file(x, segment, q, &runs);
    return runs;
}
