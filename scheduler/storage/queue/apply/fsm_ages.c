/* fsm_ages.c - how many messages there are of each age, without a scan of the queue: counts per minute of arrival,
 * updated with each message. A row covers the minutes after the previous row's up to its own. When there are too many
 * rows, neighbours are merged as long as the merged row spans at most 1/32 of its age. All of it follows from the
 * commands alone, so all replicas have the same rows. */
#include "common/base/array.h"
#include "scheduler/storage/queue/apply/fsm_internal.h"

enum { ROWS_MAX = 512, MINUTE_MS = 60000, PART_OF_AGE = 32 };

static uint32_t minute_of(uint64_t ms)
{
    return (uint32_t)PR_MIN(ms / MINUTE_MS, (uint64_t)UINT32_MAX);
}

/* The row that covers the minute; a->n if the minute is later than all rows. */
static size_t fsm_ages_find(const struct ages *a, uint32_t minute)
{
    size_t low = 0, high = a->n;
    if (a->n > 0 && minute > a->rows[a->n - 1].minute)
        return a->n;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (a->rows[middle].minute < minute)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void thin(struct ages *a)
{
    uint32_t newest = a->rows[a->n - 1].minute, before = 0;
    size_t n = 1; /* rows[n - 1] begins after minute `before` */
    for (size_t i = 1; i < a->n; i++) {
        struct age_row r = a->rows[i];
        if (n > 1 && r.minute - before <= (newest - r.minute) / PART_OF_AGE) {
            a->rows[n - 1].minute = r.minute;
            a->rows[n - 1].messages += r.messages;
        } else {
            before = a->rows[n - 1].minute;
            a->rows[n++] = r;
        }
    }
    a->n = n;
}

void pr_ages_add(struct ages *a, uint64_t received_ms)
{
    uint32_t minute = minute_of(received_ms);
    size_t at = fsm_ages_find(a, minute);
    if (at < a->n && a->rows[at].minute == minute) {
        a->rows[at].messages++;
        return;
    }
    PR_ARRAY_GROW(a->rows, a->n, a->cap, 16);
    memmove(&a->rows[at + 1], &a->rows[at], (a->n - at) * sizeof *a->rows);
    a->rows[at] = (struct age_row){minute, 1};
    if (++a->n > ROWS_MAX)
        thin(a);
}

void pr_ages_remove(struct ages *a, uint64_t received_ms)
{
    if (a->n == 0)
        return;
    size_t at = PR_MIN(fsm_ages_find(a, minute_of(received_ms)), a->n - 1);
    if (--a->rows[at].messages > 0)
        return;
    a->n--;
    memmove(&a->rows[at], &a->rows[at + 1], (a->n - at) * sizeof *a->rows);
}

void pr_ages_fini(struct ages *a)
{
    pr_free(a->rows);
    *a = (struct ages){NULL, 0, 0};
}

/* ---- in the store ---- */

void pr_ages_encode(const struct ages *a, struct pr_buf *out)
{
    pr_buf_clear(out);
    for (size_t i = 0; i < a->n; i++) {
        pr_buf_le32(out, a->rows[i].minute);
        pr_buf_le32(out, a->rows[i].messages);
    }
}

static bool decode(struct ages *a, struct pr_slice row, uint64_t messages)
{
    a->cap = a->n = row.len / 8;
    a->rows = pr_calloc(a->cap + 1, sizeof *a->rows);
    uint64_t sum = 0;
    for (size_t i = 0; i < a->n; i++) {
        if (pr_get_le32(&row, &a->rows[i].minute) != 0 || pr_get_le32(&row, &a->rows[i].messages) != 0)
            return false;
        sum += a->rows[i].messages;
    }
    return row.len == 0 && sum == messages;
}

/* Counts by a scan, once: the store was written by a version without these counts. */
static int count_all(struct fsm *f)
{
    struct stage_iter *it = pr_stage_iter_new(f->stage, KV_MSG, PR_SLICE_LIT(""), PR_SLICE_LIT(""));
    int err = 0;
    for (; err == 0 && pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        struct rec_msg m;
        err = pr_rec_msg_decode(pr_stage_iter_value(it), &m);
        if (err == 0)
            pr_ages_add(&f->ages, m.received_ms);
    }
    if (err == 0)
        err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    return err;
}

int pr_ages_load(struct fsm *f)
{
    struct key k = pr_key_ages();
    struct pr_slice row;
    pr_ages_fini(&f->ages);
    int err = pr_stage_get(f->stage, KV_META, key_slice(&k), &row);
    if (err == 0 && decode(&f->ages, row, f->counters.shown.messages))
        return 0;
    pr_ages_fini(&f->ages);
    return err == 0 || err == PR_ENOTFOUND ? count_all(f) : err;
}

void pr_fsm_by_age(const struct fsm *f, uint64_t now_ms, const uint64_t *below_ms, size_t n, uint64_t *ret)
{
    size_t band = n;
    memset(ret, 0, (n + 1) * sizeof *ret);
    for (size_t i = 0; i < f->ages.n; i++) { /* oldest first */
        uint64_t received_ms = (uint64_t)f->ages.rows[i].minute * MINUTE_MS;
        uint64_t age = now_ms > received_ms ? now_ms - received_ms : 0;
        while (band > 0 && age < below_ms[band - 1])
            band--;
        ret[band] += f->ages.rows[i].messages;
    }
}
