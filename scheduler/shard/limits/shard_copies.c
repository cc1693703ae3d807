/* With a copy in its own log, a new leader needs no other shard, however far its node's replica of shard 0 lags behind.
 *
 * COPIED rows (rows.inc) are compared by their bytes. Suspensions and overrides are converted to the shard's time, so
 * "copied/KEY" has a hash of the row in shard 0 as it was copied, and only changes of that row are followed. So a row
 * that shard 0 never had stays: one that 0.2.0 wrote, or one that was written while shard 0 had no leader.
 * "copied" has an index of shard 0's log; a replica that has not applied it would undo newer changes. */
#include "scheduler/shard/limits/shard_copies.h"

#include "common/base/alloc.h"
#include "scheduler/shard/limits/shard_suspend.h"
#include "scheduler/shard/limits/shard_zero.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"

enum { CHANGES_MAX = 100 /* in one entry of the log */, SAME_ACT_MS = 5000 };

struct shard_copies {
    uint64_t index;    /* stored or proposed; 0: none */
    uint64_t compared; /* nothing differed at this index */
    uint64_t tag;      /* no suspension differed at this ROW_STOPS_TAG; 0: none */
    unsigned open;     /* entries */
    bool holding;      /* the shard is new, and sends nothing before it has its copies */
    shard_copy_fn write;
};

void sched_shard_copies_set_writer(struct shard *s, shard_copy_fn write) { s->copies->write = write; }

static void note_hash(struct shard *s, const struct admin_request *r, uint64_t hash)
{
    struct pr_buf key = {0};
    sched_suspension_key(r->suspension.of, r->suspension.scope, pr_slice_str(r->destination), &key);
    const struct pr_row row = {ROW_COPY_HASH, pr_buf_slice(&key), .gone = r->action != ADMIN_SUSPEND, .number = hash};
    (void)!sched_shard_put(s, &row, NULL, NULL);
    pr_buf_fini(&key);
}

static void entry_ended(struct shard *s, void *data, int error)
{
    (void)data;
    (void)error;
    s->copies->open--;
}

static void note_index(struct shard *s, uint64_t index)
{
    static const struct waiter_ops ops = {.ended = entry_ended};
    s->copies->index = PR_MAX(s->copies->index, index);
    s->copies->compared = 0;
    if (sched_shard_put(s, &(struct pr_row){ROW_COPY_INDEX, .number = s->copies->index}, &ops, NULL) == 0)
        s->copies->open++;
}

void sched_shard_copies_note(struct shard *s, const struct admin_request *r)
{
    if (s->o.id == 0)
        return;
    sched_shard_batch_join(s, true);
    s->copies->tag = 0;
    note_hash(s, r, 0);
    note_index(s, r->suspension.index);
    sched_shard_batch_join(s, false);
}

/* ---- comparing ---- */

struct comparison {
    struct shard *s;
    uint64_t now_ms; /* in shard 0 */
    uint64_t tag;
    struct pr_map copied; /* key -> its hash, in the turn's arena; those that shard 0 has are taken out */
    struct pr_slice *keys;
    size_t n_keys, cap_keys;
    struct admin_request *changes[CHANGES_MAX];
    uint64_t hashes[CHANGES_MAX];
    bool has_row[CHANGES_MAX]; /* only its hash is missing */
    size_t n;
    struct pr_row_changes rows;
};

static bool on_copied(void *data, const struct pr_row *row)
{
    struct comparison *c = data;
    uint64_t *hash = pr_arena_alloc(&c->s->turn, sizeof *hash);
    *hash = row->number;
    c->keys = sched_shard_grow(c->keys, c->n_keys, &c->cap_keys, sizeof *c->keys);
    c->keys[c->n_keys] = pr_arena_dup(&c->s->turn, row->name);
    (void)pr_map_put_str(&c->copied, c->keys[c->n_keys++], hash);
    return true;
}

static bool is_near(uint64_t a_ms, uint64_t b_ms) { return (a_ms > b_ms ? a_ms - b_ms : b_ms - a_ms) < SAME_ACT_MS; }

/* In 0.2.0 a command wrote to one shard after the other. A copy would change the recorded times. */
static bool has_same_row(struct shard *s, const struct suspension *x)
{
    struct suspension own = *x;
    return sched_suspension_read(s->stage, &own, &s->turn) == 0 && is_near(own.since_ms, x->since_ms) &&
           is_near(own.until_ms, x->until_ms) && pr_slice_eq(own.reason, x->reason) &&
           pr_slice_eq(own.limits, x->limits);
}

static bool on_original(void *data, const struct suspension *x)
{
    struct comparison *c = data;
    struct pr_buf text = {0};
    if (x->until_ms <= c->now_ms || !sched_suspension_is_everywhere(x->scope, x->name))
        return true;
    sched_suspension_key(x->of, x->scope, x->name, &text);
    const uint64_t *copied = pr_map_del_str(&c->copied, pr_buf_slice(&text));
    bool has_row = copied == NULL && has_same_row(c->s, x);
    sched_suspension_encode(x, &text);
    uint64_t hash = pr_hash(pr_buf_slice(&text), 0);
    pr_buf_fini(&text);
    if ((copied == NULL || *copied != hash) && c->n < CHANGES_MAX) {
        c->hashes[c->n] = hash;
        c->has_row[c->n] = has_row;
        c->changes[c->n++] = sched_shard_suspend_request(ADMIN_SUSPEND, x, c->now_ms);
    }
    return true;
}

static int compare(struct comparison *c, const struct shard_zero *z)
{
    for (enum pr_row_kind kind = 0; kind < ROW_UNKNOWN; kind++)
        if (pr_row_is_copied(kind))
            PR_TRY(pr_rows_compare(z->stage, c->s->stage, kind, &c->s->turn, &c->rows));
    c->tag = pr_row_number(z->stage, ROW_STOPS_TAG);
    if (c->tag != 0 && c->tag == c->s->copies->tag)
        return 0;
    PR_TRY(pr_rows_each(c->s->stage, ROW_COPY_HASH, "", on_copied, c));
    for (unsigned of = 0; of < SUSPENSION_OF_NR; of++)
        PR_TRY(sched_suspension_each(z->stage, (enum suspension_of)of, on_original, c));
    for (size_t i = 0; i < c->n_keys && c->n < CHANGES_MAX; i++) {
        struct suspension x = {0};
        if (pr_map_get_str(&c->copied, c->keys[i]) != NULL && sched_suspension_decode_key(c->keys[i], &x) == 0)
            c->changes[c->n++] = sched_shard_suspend_request(ADMIN_RESUME, &x, c->now_ms);
    }
    return 0;
}

/* What was suspended before a shard was made is in the log of shard 0 before the record that made it. */
static bool is_new_enough(const struct shard *s, const struct shard_zero *z)
{
    if (!s->copies->holding)
        return z->applied >= s->copies->index;
    struct cluster_map *map = s->o.cluster(s->o.data);
    bool is = map != NULL && s->o.id < map->c.n_places && z->revision >= map->c.places[s->o.id].since;
    sched_cluster_map_unref(map);
    return is && z->applied >= s->copies->index;
}

static void propose_changes(struct shard *s, const struct comparison *c, uint64_t index)
{
    for (size_t i = 0; i < c->n; i++) {
        if (!c->has_row[i]) {
            if (sched_shard_suspend_propose(s, c->changes[i]) != 0)
                continue;
            sched_shard_batch_join(s, true);
        }
        note_hash(s, c->changes[i], c->hashes[i]);
    }
    note_index(s, index);
    sched_shard_batch_join(s, false);
    if (c->rows.n == 0)
        return;
    /* After the index, so that no later leader undoes them. The next comparison waits for the last entry. */
    for (size_t i = 0; i < c->rows.n; i++)
        s->copies->write(s, &c->rows.of[i], c->rows.gone[i]);
    note_index(s, index);
}

static bool has_copies(const struct shard *s) { return s->o.id != 0 && s->o.replicas != NULL; }

static void follow(struct shard *s)
{
    struct shard_zero z;
    if (!has_copies(s) || s->copies->open > 0 || !sched_shard_zero_enter(s, &z))
        return;
    struct comparison c = {.s = s, .now_ms = sched_shard_now(s).wall.ms + (uint64_t)z.ahead_ms};
    pr_map_init(&c.copied, 0);
    bool valid = z.applied != s->copies->compared && is_new_enough(s, &z) && compare(&c, &z) == 0;
    valid = sched_shard_zero_leave(s, &z) && valid;
    if (valid)
        s->copies->tag = c.n == 0 ? c.tag : 0;
    if (valid && c.n + c.rows.n > 0)
        propose_changes(s, &c, z.applied);
    else if (valid)
        s->copies->compared = z.applied;
    for (size_t i = 0; i < c.n; i++)
        sched_admin_request_unref(c.changes[i]);
    pr_map_fini(&c.copied);
    pr_free(c.keys);
}

bool sched_shard_copies_reach(struct shard *s, uint64_t index)
{
    follow(s);
    return !has_copies(s) || s->copies->compared >= index;
}

/* ---- life ---- */

static void second(struct shard *s)
{
    follow(s);
    if (!s->copies->holding || s->copies->compared == 0)
        return;
    s->copies->holding = false;
    (void)!sched_shard_put(s, &(struct pr_row){ROW_COPY_DONE, .number = s->copies->compared}, NULL, NULL);
    sched_resume_tenant(s->sched, sched_shard_now(s), PR_SLICE_LIT(SCHED_ALL_TENANTS));
}

/* Tenants and campaigns are stopped by the shard itself; the rest by gates, and those are in the homes. */
static void take_over(struct shard *s)
{
    s->copies->index = pr_row_number(s->stage, ROW_COPY_INDEX);
    s->copies->compared = s->copies->tag = 0;
    s->copies->holding =
        s->o.id >= s->o.n_homes && s->o.replicas != NULL && pr_row_number(s->stage, ROW_COPY_DONE) == 0;
    if (s->copies->holding)
        sched_suspend_tenant(s->sched, sched_shard_now(s), PR_SLICE_LIT(SCHED_ALL_TENANTS), PR_MONO_NEVER);
}

const struct shard_part sched_shard_copies_part = {
    SHARD_STATE(copies),
    .take_over = take_over,
    .taken_over = second,
    .second = second,
};
