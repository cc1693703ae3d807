/* disk_fixture.h - the disk below libraft on real files, and a model of what it must hold. */
#ifndef TESTS_CLUSTER_DISK_FIXTURE_H
#define TESTS_CLUSTER_DISK_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <raft.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "scheduler/storage/raftlog/disk.h"
#include "scheduler/storage/raftlog/disk_format.h"

#define MB (1024ULL * 1024)
enum { MODEL_MAX = 20000 };

struct model_entry {
    uint64_t term, seed;
    size_t len;
};

struct rig {
    char dir[96];
    uv_loop_t loop;
    struct raft_io io;
    struct disk *d;
    bool always_ahead;
    bool closed, no_restart;
    unsigned open;     /* appends and puts without an answer */
    unsigned failures; /* told by on_error */
    struct disk_report report;
    char error[1024];
    struct pr_rng rng;
    /* What the log must hold: [first, next); older entries may be there too. */
    struct model_entry model[MODEL_MAX];
    uint64_t first, next, term, vote, snapshot;
};

struct request {
    struct raft_io_append append;
    struct raft_io_snapshot_put put;
    struct rig *rig;
    struct raft_entry *entries;
    unsigned n;
    struct raft_snapshot snapshot;
    struct raft_buffer buf;
};

static inline void on_error(void *data, const char *text)
{
    struct rig *r = data;
    r->failures++;
    (void)snprintf(r->error, sizeof r->error, "%s", text);
}

/* ------------------------------------------------------------------------------------------------------------- the rig */

static inline int rig_open(struct rig *r, uint64_t needed)
{
    struct pr_buf err = {0};
    const struct disk_config c = {
        .loop = &r->loop, .dir = r->dir, .segment_bytes = 2 * MB, .retry_ms = 10, .write_ahead = pr_rng_below(&r->rng, 2) == 0 || r->always_ahead, .data = r, .on_error = on_error};
    assert_int_equal(uv_loop_init(&r->loop), 0);
    r->closed = false;
    r->d = pr_disk_new(&c);
    pr_disk_install(r->d, &r->io);
    int rv = pr_disk_open(r->d, needed, needed, &r->report, &err);
    (void)snprintf(r->error, sizeof r->error, "%s", pr_buf_cstr(&err));
    pr_buf_fini(&err);
    if (rv == 0) {
        assert_int_equal(r->io.init(&r->io, 1, "1"), 0);
        return 0;
    }
    pr_disk_free(r->d);
    assert_int_equal(uv_loop_close(&r->loop), 0);
    r->closed = true;
    return rv;
}

static inline void on_closed(struct raft_io *io)
{
    struct rig *r = pr_container_of(io, struct rig, io);
    pr_disk_free(r->d);
    r->closed = true;
}

static inline void rig_close(struct rig *r)
{
    r->io.close(&r->io, on_closed);
    while (!r->closed)
        uv_run(&r->loop, UV_RUN_ONCE);
    uv_run(&r->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&r->loop), 0);
    pr_disk_report_fini(&r->report);
}

static inline void free_entries(struct raft_entry *entries, size_t n)
{
    void *batch = NULL;
    for (size_t i = 0; i < n; i++) {
        if (entries[i].batch != batch)
            raft_free(entries[i].batch);
        batch = entries[i].batch;
    }
    raft_free(entries);
}

static inline void free_snapshot(struct raft_snapshot *s)
{
    raft_configuration_close(&s->configuration);
    raft_free(s->bufs[0].base);
    raft_free(s->bufs);
    raft_free(s);
}

static inline void fill(char *p, size_t len, uint64_t seed)
{
    struct pr_rng rng;
    pr_rng_init(&rng, seed);
    pr_rng_fill(&rng, p, len);
    memset(p + 16, 0, len < 24 ? 0 : 8); /* where a command names the highest index acknowledged */
}

static inline void check_entries(const struct rig *r, uint64_t start, const struct raft_entry *e, size_t n)
{
    char *want = pr_malloc(70000);
    if (start > r->first || start + n != r->next)
        fail_msg("log [%llu, %llu), wanted [%llu, %llu)", (unsigned long long)start, (unsigned long long)(start + n),
                 (unsigned long long)r->first, (unsigned long long)r->next);
    for (uint64_t i = r->first; i < r->next; i++) {
        const struct raft_entry *x = &e[i - start];
        const struct model_entry *m = &r->model[i];
        fill(want, m->len, m->seed);
        assert_true(x->term == m->term && x->buf.len == m->len && memcmp(x->buf.base, want, m->len) == 0);
    }
    pr_free(want);
}

static inline void rig_load(struct rig *r)
{
    raft_term term;
    raft_id vote;
    struct raft_snapshot *snapshot;
    raft_index start;
    struct raft_entry *entries;
    size_t n;
    assert_int_equal(r->io.load(&r->io, &term, &vote, &snapshot, &start, &entries, &n), 0);
    assert_true(term == r->term && vote == r->vote);
    assert_true((snapshot == NULL ? 0 : snapshot->index) == r->snapshot);
    check_entries(r, start, entries, n);
    if (n > 0)
        free_entries(entries, n);
    if (snapshot != NULL)
        free_snapshot(snapshot);
}

static inline void rig_wait(struct rig *r)
{
    uint64_t deadline = uv_hrtime() + 60 * 1000000000ULL;
    while (r->open > 0 && uv_hrtime() < deadline)
        uv_run(&r->loop, UV_RUN_ONCE);
    assert_int_equal(r->open, 0);
}

static inline void on_appended(struct raft_io_append *req, int status)
{
    struct request *q = req->data;
    assert_true(status == 0 || status == RAFT_CANCELED);
    q->rig->open--;
    for (unsigned i = 0; i < q->n; i++)
        pr_free(q->entries[i].buf.base);
    pr_free(q->entries);
    pr_free(q);
}

static inline size_t any_length(struct rig *r)
{
    static const size_t most[] = {24, 200, 3000, 65000};
    return (24 + pr_rng_below(&r->rng, most[pr_rng_below(&r->rng, 4)])) / 8 * 8;
}

static inline void rig_append(struct rig *r, unsigned n, size_t len)
{
    struct request *q = pr_new(struct request);
    q->rig = r;
    q->n = n;
    q->entries = pr_calloc(n, sizeof *q->entries);
    q->append.data = q;
    for (unsigned i = 0; i < n; i++) {
        struct model_entry *m = &r->model[r->next++];
        assert_true(r->next < MODEL_MAX);
        *m = (struct model_entry){r->term, pr_rng_next(&r->rng), len != 0 ? len : any_length(r)};
        char *p = pr_malloc(m->len);
        fill(p, m->len, m->seed);
        q->entries[i] = (struct raft_entry){.term = m->term, .type = RAFT_BARRIER, .buf = {p, m->len}};
    }
    r->open++;
    assert_int_equal(r->io.append(&r->io, &q->append, q->entries, n, on_appended), 0);
}

static inline void rig_truncate(struct rig *r, uint64_t index)
{
    assert_int_equal(r->io.truncate(&r->io, index), 0);
    r->next = index;
    r->first = PR_MIN(r->first, index);
}

static inline void rig_term(struct rig *r)
{
    assert_int_equal(r->io.set_term(&r->io, ++r->term), 0);
    r->vote = pr_rng_below(&r->rng, 3);
    if (r->vote != 0)
        assert_int_equal(r->io.set_vote(&r->io, r->vote), 0);
}

static inline void on_put(struct raft_io_snapshot_put *req, int status)
{
    struct request *q = req->data;
    assert_true(status == 0 || status == RAFT_CANCELED);
    q->rig->open--;
    raft_configuration_close(&q->snapshot.configuration);
    pr_free(q);
}

static inline void rig_put(struct rig *r, uint64_t index, uint64_t term, unsigned trailing)
{
    static char data[] = "manifest";
    struct request *q = pr_new(struct request);
    q->rig = r;
    q->put.data = q;
    q->buf = (struct raft_buffer){data, 8};
    q->snapshot = (struct raft_snapshot){
        .index = index, .term = term, .configuration_index = 1, .bufs = &q->buf, .n_bufs = 1};
    raft_configuration_init(&q->snapshot.configuration);
    assert_int_equal(raft_configuration_add(&q->snapshot.configuration, 1, "1", RAFT_VOTER), 0);
    r->open++;
    assert_int_equal(r->io.snapshot_put(&r->io, trailing, &q->put, &q->snapshot, on_put), 0);
    r->snapshot = index;
    if (trailing == 0)
        r->first = r->next = index + 1;
    else if (index > trailing)
        r->first = PR_MAX(r->first, index - trailing + 1);
}

static inline void rig_bootstrap(struct rig *r)
{
    struct raft_configuration c;
    raft_configuration_init(&c);
    assert_int_equal(raft_configuration_add(&c, 1, "1", RAFT_VOTER), 0);
    assert_int_equal(r->io.bootstrap(&r->io, &c), 0);
    assert_int_equal(r->io.bootstrap(&r->io, &c), RAFT_CANTBOOTSTRAP);
    raft_configuration_close(&c);
}

static inline void rig_restart(struct rig *r)
{
    rig_close(r);
    if (rig_open(r, r->next - 1) != 0)
        fail_msg("%s", r->error);
    assert_false(r->report.torn);
    rig_load(r);
}

/* An empty log of term 1. */
static inline int setup(void **state)
{
    struct rig *r = pr_new(struct rig);
    (void)snprintf(r->dir, sizeof r->dir, "/tmp/pr-disk-XXXXXX");
    assert_non_null(mkdtemp(r->dir));
    pr_rng_init(&r->rng, 1);
    r->first = r->next = 1;
    *state = r;
    assert_int_equal(rig_open(r, 0), 0);
    assert_true(r->report.empty);
    rig_load(r);
    rig_term(r);
    return 0;
}

static inline int teardown(void **state)
{
    struct rig *r = *state;
    char cmd[128];
    if (!r->closed)
        rig_close(r);
    (void)snprintf(cmd, sizeof cmd, "rm -r %s", r->dir);
    assert_int_equal(system(cmd), 0);
    pr_free(r);
    return 0;
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

#endif
