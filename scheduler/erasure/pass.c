#include "scheduler/erasure/pass.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "scheduler/erasure/orders.h"
#include "scheduler/shard/writes.h"
#include "scheduler/storage/queue/queue_read_internal.h"

enum { STEP_US = 10000, STEP_BYTES = 1024 * 1024, ROWS = 16 /* under the stage's lock at a time */ };

void sched_pass_free(struct pass *p)
{
    if (p == NULL)
        return;
    sched_pass_content_fini(p);
    sched_match_fini(&p->match);
    pr_buf_fini(&p->cursor);
    pr_buf_fini(&p->counted);
    pr_buf_fini(&p->unsettled);
    pr_buf_fini(&p->kept_cursor);
    pr_buf_fini(&p->kept_counted);
    pr_free(p);
}

uint64_t sched_pass_time_ms(const struct pass *p, uint64_t stored_ms)
{
    return stored_ms + (uint64_t)(sched_shard_ahead_ms(p->replica) - sched_shard_ahead_ms(p->node->shards->of[0]));
}

/* ---- writing ---- */

int sched_pass_commit(struct pass *p)
{
    uint64_t began_us = pr_clock_us();
    for (size_t i = 0; i < p->n_writes; i++) {
        uint64_t index = 0;
        if (p->error == 0)
            p->error = sched_write_wait(p->writes[i], &index);
        p->zero_index = PR_MAX(p->zero_index, index);
        sched_write_free(p->writes[i]);
    }
    p->n_writes = 0;
    p->began_us += pr_clock_us() - began_us;
    return p->error;
}

static void write_to(struct pass *p, uint32_t shard, const struct cmd *c)
{
    pr_assert(shard == 0 || (shard == p->shard && !p->dry_run));
    if (p->error == 0 && (p->n_writes < PASS_WRITES || sched_pass_commit(p) == 0))
        p->writes[p->n_writes++] = sched_write_start(
            p->node->writes, &(struct write_wish){.shard = shard, .command = c, .timeout_ms = PASS_COMMIT_MS});
}

void sched_pass_write(struct pass *p, const struct cmd *c)
{
    if (!p->dry_run)
        write_to(p, p->shard, c);
}

void sched_pass_edit(struct pass *p, const struct wire_edit *e)
{
    const struct cmd c = pr_erasure_command(e, &p->arena);
    p->write_bytes += c.erase.len;
    sched_pass_write(p, &c);
}

/* ---- reading ---- */

bool sched_pass_is_full(const struct pass *p)
{
    return p->waits || p->write_bytes >= STEP_BYTES || pr_clock_us() - p->began_us >= STEP_US;
}

static void set_key(struct pr_buf *b, struct pr_slice key)
{
    pr_buf_clear(b);
    pr_buf_add(b, key);
}

/* *again: the first row that the next step comes back to. */
static int visit(struct pass *p, const struct qread_row *row, pass_row_fn fn, struct pr_slice *again)
{
    p->fresh = pr_slice_cmp(row->key, pr_buf_slice(&p->counted)) > 0;
    if (p->fresh)
        set_key(&p->counted, row->key);
    set_key(&p->cursor, row->key);
    pr_buf_char(&p->cursor, '\0');
    int rc = fn(p, row->key, row->value);
    if (rc == PR_EAGAIN && again->len == 0)
        *again = row->key;
    return rc == PR_EAGAIN ? 0 : rc;
}

int sched_pass_walk(struct pass *p, enum kv_cf family, struct pr_slice upper, pass_row_fn fn)
{
    struct qread_row rows[ROWS];
    struct pr_slice again = {0};
    size_t n, i;
    do {
        PR_TRY(pr_qread_rows(p->stage, family, pr_buf_slice(&p->cursor), upper, ROWS, &p->arena, rows, &n));
        for (i = 0; i < n && (i == 0 || !sched_pass_is_full(p)); i++)
            PR_TRY(visit(p, &rows[i], fn, &again));
    } while (i == ROWS && !sched_pass_is_full(p));
    if (again.len > 0)
        set_key(&p->cursor, again);
    return again.len == 0 && i == n && n < ROWS ? 0 : PR_EAGAIN;
}

int sched_pass_walk_kind(struct pass *p, enum pr_row_kind kind, pass_row_fn fn)
{
    struct pr_buf upper = {0};
    if (!pr_slice_starts(pr_buf_slice(&p->cursor), pr_row_prefix(kind)))
        set_key(&p->cursor, pr_row_prefix(kind));
    pr_row_keys_end(kind, &upper);
    return sched_pass_walk(p, pr_row_family(kind), pr_arena_take(&p->arena, &upper), fn);
}

/* ---- phases ---- */

/* Also if nothing was found: the files may have mail that has left the queue. */
static int ask_for_purge(struct pass *p)
{
    sched_pass_edit(p, &(struct wire_edit){.op = ERASE_PURGE});
    PR_TRY(sched_pass_commit(p));
    return sched_shard_leads(p->replica) ? 0 : PR_ENOTLEADER; /* the report reads the mark here */
}

static int report(struct pass *p)
{
    pr_assert(p->n_writes == 0); /* nothing counts as erased before its edits are committed */
    uint64_t marks[WIRE_SHARDS_MAX] = {0}, mark = pr_erasure_mark(p->stage, ERASURE_PURGE);
    struct wire_erasure news = {.marks = {p->shard + 1, marks}, .erased_ms = p->is_last ? pr_clock_now().wall.ms : 0};
    marks[p->shard] = PR_MAX(mark, UINT64_C(1));
    news.purged_ms = p->dry_run ? news.erased_ms : 0;
    p->zero_index = 0;
    for (const struct order *o = p->match.orders; o != NULL; o = o->next) {
        news.counts = (struct wire_numbers){ERASED_NR, o->counts};
        const struct cmd c = sched_erasure_progress(o->name, &news, &p->arena);
        write_to(p, 0, &c);
    }
    return 0;
}

/* Until all shards have had their pass, their events and back-offs may still add to shard 0. */
enum { ZERO_FIRST = 1, ZERO_LAST = 2 };
static const struct {
    int (*step)(struct pass *p);
    unsigned in_zero;
    bool for_people;
} phases[] = {
    {sched_pass_ban_dictionaries, ZERO_FIRST, true},
    {sched_pass_dictionaries, ZERO_FIRST, false},
    {sched_pass_mail, ZERO_FIRST, false},
    {sched_pass_events, ZERO_FIRST, false},
    {sched_pass_notes, ZERO_FIRST, true},
    {sched_pass_replies, ZERO_LAST, true},
    {sched_pass_suppressions, ZERO_LAST, false},
    {sched_pass_audit, ZERO_LAST, false},
    {ask_for_purge, ZERO_LAST, false},
    {report, ZERO_FIRST | ZERO_LAST, false},
};

static bool is_needed(const struct pass *p)
{
    return (p->shard != 0 || (phases[p->phase].in_zero & (p->is_last ? ZERO_LAST : ZERO_FIRST)) != 0) &&
           (!phases[p->phase].for_people || sched_match_has_people(&p->match));
}

int sched_pass_step(struct pass *p, const struct pr_config *config)
{
    p->config = config;
    p->replica = p->node->shards->of[p->shard];
    p->stage = sched_shard_stage(p->replica);
    p->began_us = pr_clock_us();
    p->write_bytes = 0;
    p->waits = false;
    int rc = is_needed(p) ? phases[p->phase].step(p) : 0;
    rc = sched_pass_commit(p) != 0 ? p->error : rc;
    p->searched_us += pr_clock_us() - p->began_us;
    pr_arena_fini(&p->arena);
    if (rc != 0)
        return rc == PR_EAGAIN ? 0 : rc;
    p->end = p->cursor.len = p->counted.len = 0;
    p->done = ++p->phase == PR_ARRAY_LEN(phases);
    return 0;
}
