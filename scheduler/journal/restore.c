#include "scheduler/journal/restore.h"

#include <inttypes.h>

#include "common/backup/hidden.h"
#include "common/backup/lineage.h"
#include "common/base/alloc.h"
#include "common/wire/cluster.h"
#include "scheduler/events/event_json.h"
#include "scheduler/journal/stored.h"
#include "scheduler/shard/stale/pause.h"
#include "scheduler/storage/queue/erasure_rows.h"
#include "scheduler/storage/store/kv_rocks.h"

enum { SHOWN_GAPS = 20, EARLY_MS = 60000 };

struct journal_restore {
    struct journal_source source;
    struct stored_journal stored;
    struct lineage successors; /* with undo_ms: the clusters that have continued the queue, oldest first */
    struct match erased;
    struct journal_gaps gaps;
    uint64_t until_ms[WIRE_SHARDS_MAX]; /* 0: the shard is not reported */
    uint64_t finished, changes, lost, undone;
    bool too_late; /* the backup has entries from after undo_ms */
    uint32_t n_shards;
    uint64_t other_id, other_ms; /* the cluster that wrote here last, apart from the backup's */
};

int sched_journal_restore_open(const struct journal_source *source, struct journal_restore **ret, struct pr_buf *reterr)
{
    struct journal_restore *r = pr_new(struct journal_restore);
    struct segment_name n;
    r->source = *source;
    r->stored.storage = source->storage;
    r->stored.cluster_id = source->cluster_id;
    r->stored.n_shards = source->n_shards;
    int rc = sched_stored_read(&r->stored, reterr);
    if (rc == 0 && source->undo_ms != 0)
        rc = pr_lineage_read(source->storage, &r->successors, reterr);
    pr_lineage_keep_successors(&r->successors, source->cluster_id);
    for (size_t i = 0; rc == 0 && i < r->stored.names.n; i++) {
        if (!sched_segment_name_parse(r->stored.names.names[i], &n) || n.written_ms < source->began_ms)
            continue;
        if (n.cluster_id == source->cluster_id || pr_lineage_has(&r->successors, n.cluster_id)) {
            r->n_shards = PR_MAX(r->n_shards, (uint32_t)n.shard + 1);
        } else if (n.written_ms > r->other_ms) {
            r->other_id = n.cluster_id;
            r->other_ms = n.written_ms;
        }
    }
    if (rc != 0)
        sched_journal_restore_free(r);
    *ret = rc == 0 ? r : NULL;
    return rc;
}

void sched_journal_restore_free(struct journal_restore *r)
{
    if (r == NULL)
        return;
    pr_storage_names_fini(&r->stored.names);
    sched_match_fini(&r->erased);
    pr_free(r->gaps.of);
    pr_free(r);
}

/* ---- one shard ---- */

/* An earlier restore may have brought the same mail back, and delivered it. */
static int replay_successors(const struct journal_restore *r, struct replay *p, struct pr_buf *reterr)
{
    for (size_t i = 0; i < r->successors.n; i++) {
        struct stored_journal j = {r->source.storage, r->successors.owners[i].cluster_id, .names = r->stored.names};
        PR_TRY(sched_stored_head(j.storage, j.cluster_id, p->shard, &j.heads[p->shard], reterr));
        sched_replay_successor(p);
        PR_TRY(sched_stored_replay(&j, p, reterr));
    }
    return 0;
}

static int replay_all(struct journal_restore *r, struct replay *p, struct pr_buf *reterr)
{
    const int head = r->stored.heads[p->shard].rc;
    int rc = sched_replay_begin(p);
    if (rc != 0)
        pr_buf_printf(reterr, "shard %u cannot be read: %s", p->shard, pr_strerror(rc));
    else
        rc = sched_stored_replay(&r->stored, p, reterr);
    /* Without the head, the last segments may be missing too. */
    if (head != 0 && head != PR_ENOTFOUND)
        sched_replay_damaged(p);
    else if (head != 0 && pr_erasure_number(r->source.journalled, p->shard) != 0)
        sched_replay_missing(p);
    sched_replay_end(p);
    if (rc == 0)
        rc = replay_successors(r, p, reterr);
    if (rc == 0 && p->fsm != NULL && (rc = pr_fsm_spill(p->fsm)) != 0)
        pr_buf_str(reterr, pr_fsm_error(p->fsm));
    return rc;
}

int sched_journal_read_erasures(struct journal_restore *r, struct stage *zero, struct pr_buf *reterr)
{
    int rc = sched_lost_read_erasures(zero, &r->erased);
    if (rc != 0)
        pr_buf_printf(reterr, "the erasures cannot be read: %s", pr_strerror(rc));
    return rc;
}

static int list_lost(struct journal_restore *r, struct replay *p, struct pr_buf *reterr)
{
    const int err = sched_lost_write(&p->lost, p->shard, &r->erased, r->source.lost_fd, &r->lost);
    if (err != 0)
        pr_buf_printf(reterr, "the list of lost mail cannot be written: %s", strerror(err));
    return err == 0 ? 0 : PR_EIO;
}

static int restore_state(struct journal_restore *r, uint32_t shard, struct fsm *f, bool mine, struct pr_buf *reterr)
{
    struct replay p = {
        .fsm = f, .shard = shard, .began_ms = r->source.began_ms, .gaps = &r->gaps, .undo_ms = r->source.undo_ms};
    size_t gaps_before = r->gaps.n;
    r->too_late |= p.undo_ms != 0 && f != NULL && pr_fsm_time(f) > p.undo_ms;
    int rc = replay_all(r, &p, reterr);
    if (rc == 0 && shard == 0 && f != NULL)
        rc = sched_journal_read_erasures(r, pr_fsm_stage(f), reterr);
    if (rc == 0 && mine)
        rc = list_lost(r, &p, reterr);
    r->n_shards = PR_MAX(r->n_shards, p.n_shards);
    if (mine) {
        r->until_ms[shard] = PR_MAX(p.until_ms, UINT64_C(1));
        r->finished += p.finished;
        r->changes += p.changes;
        r->undone += p.undone;
    } else {
        r->gaps.n = gaps_before;
    }
    sched_replay_fini(&p);
    return rc;
}

int sched_journal_restore_shard(struct journal_restore *r, uint32_t shard, const char *db, bool mine,
                                struct pr_buf *reterr)
{
    struct kv_rocks_settings settings;
    struct kv *kv = NULL;
    struct fsm *f = NULL;
    pr_kv_rocks_settings_default(&settings);
    int rc = db == NULL ? 0 : pr_kv_rocks_open(db, &settings, &kv, reterr);
    if (rc == 0 && db != NULL)
        rc = pr_fsm_open(kv, &f, reterr);
    if (rc == 0)
        rc = restore_state(r, shard, f, mine, reterr);
    pr_fsm_free(f);
    kv_close(kv);
    return rc;
}

int sched_journal_restore_added(struct journal_restore *r, uint32_t first, struct pr_buf *reterr)
{
    for (uint32_t i = first; i < r->n_shards; i++)
        PR_TRY(restore_state(r, i, NULL, true, reterr));
    return 0;
}

int sched_journal_catch_up(struct journal_restore *r, uint32_t shard, struct fsm *f, struct pr_buf *reterr)
{
    struct journal_head head;
    struct segment_name n;
    PR_TRY(pr_journal_head(pr_fsm_stage(f), &head));
    for (size_t i = 0; head.on && i < r->stored.names.n; i++)
        if (sched_stored_is_of(&r->stored, i, shard, &n) && n.since_ms >= head.since_ms && n.end > head.next &&
            n.term >= pr_fsm_applied_term(f))
            return restore_state(r, shard, f, true, reterr);
    return PR_ENOTFOUND;
}

bool sched_journal_restore_is_whole(const struct journal_restore *r)
{
    return r->gaps.n == 0 && r->n_shards <= r->source.n_shards;
}

/* ---- the report ---- */

static void say_gap(const struct journal_gap *g, struct pr_buf *out)
{
    static const char *const causes[GAP_CAUSE_NR] = {
        [GAP_OFF] = "the journal was off",
        [GAP_MISSING] = "objects are missing in the storage",
        [GAP_DAMAGED] = "an object is damaged, or has another key",
        [GAP_OVERFLOW_MAIL] = "the storage was away for too long, so mail was not recorded (all else was)",
        [GAP_OVERFLOW_ALL] = "the storage was away for too long, so nothing was recorded",
    };
    pr_buf_printf(out, "journal: GAP in shard %u from ", g->shard);
    sched_event_time(g->from_ms, out);
    pr_buf_str(out, g->to_ms == 0 ? " on" : " to ");
    if (g->to_ms != 0)
        sched_event_time(g->to_ms, out);
    pr_buf_printf(out, ": %s\n", causes[g->cause]);
}

static void say_ends(const struct journal_restore *r, struct pr_buf *out)
{
    uint64_t latest = 0, common = UINT64_MAX;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        latest = PR_MAX(latest, r->until_ms[i]);
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (r->until_ms[i] != 0 && r->until_ms[i] + EARLY_MS >= latest)
            common = PR_MIN(common, r->until_ms[i]);
    if (latest == 0)
        return;
    pr_buf_str(out, "journal: it ends at ");
    sched_event_time(common, out);
    pr_buf_char(out, '\n');
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        if (r->until_ms[i] == 0 || r->until_ms[i] >= common)
            continue;
        pr_buf_printf(out, "journal: in shard %u it ends earlier, at ", i);
        sched_event_time(r->until_ms[i], out);
        pr_buf_char(out, '\n');
    }
}

bool sched_journal_restore_report(const struct journal_restore *r, struct pr_buf *out)
{
    pr_buf_printf(out,
                  "journal: %" PRIu64 " recipients were finished after the backup and get no mail again; %" PRIu64
                  " other changes were applied\n"
                  "journal: %" PRIu64
                  " recipients were accepted after the backup and not delivered; their mail is lost\n",
                  r->finished, r->changes, r->lost);
    if (r->source.undo_ms != 0)
        pr_buf_printf(out, "journal: %" PRIu64 " deletions, bounces and other changes after --until were undone\n",
                      r->undone);
    if (r->too_late)
        pr_buf_str(out,
                   "journal: the backup itself reaches beyond --until; to undo all, name an older one with --backup\n");
    say_ends(r, out);
    for (size_t i = 0; i < r->gaps.n && i < SHOWN_GAPS; i++)
        say_gap(&r->gaps.of[i], out);
    if (r->gaps.n > SHOWN_GAPS)
        pr_buf_printf(out, "journal: and %zu more gaps\n", r->gaps.n - SHOWN_GAPS);
    if (r->gaps.n > 0 && pr_storage_has_versions(r->source.storage))
        pr_buf_str(out, "journal: a part is missing. " HIDDEN_ADVICE "\n");
    if (r->other_ms != 0) {
        pr_buf_printf(out, "journal: another cluster, %016" PRIx64 ", wrote a journal here until ", r->other_id);
        sched_event_time(r->other_ms, out);
        pr_buf_str(out, ", which was not applied; if it has a backup, restore that instead\n");
    }
    pr_buf_printf(out,
                  "journal: what happened after the end%s is unknown: deliveries repeat, lost mail is not listed, and "
                  "unsubscribes, erasures, suspensions and changes to customers are undone\n",
                  r->gaps.n > 0 ? " or in a gap" : "");
    return r->gaps.n == 0;
}

/* ---- the pause ---- */

static int add_row(const struct pr_row *row, struct pr_arena *arena, struct cmd_batch *batch)
{
    const struct cmd c = pr_row_command(row, arena);
    return pr_cmd_batch_add(batch, &c);
}

/* Each shard has it from the start, as a copy, so that it ends with the original (shard_copies.c). */
int sched_journal_pause(struct stage *state, uint32_t shard, bool drill, struct cmd_batch *batch)
{
    struct pr_arena arena = {0};
    struct suspension x = sched_stale_suspension(drill ? STALE_DRILL : STALE_RESTORED, "restored from a backup");
    struct suspension earlier = x;
    if (sched_suspension_read(state, &earlier, &arena) == 0 && earlier.until_ms == UINT64_MAX)
        x.reason = earlier.reason; /* the operator should see why it was suspended */
    const struct pr_row row = sched_suspension_row(&x, false, &arena);
    int rc = add_row(&row, &arena, batch);
    if (rc == 0 && shard != 0)
        rc = add_row(&(struct pr_row){ROW_COPY_HASH, row.key, .number = 0}, &arena, batch);
    pr_arena_fini(&arena);
    return rc;
}
