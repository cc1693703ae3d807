/* A fenced shard stores nothing, so it still has all its journal rows from the snapshot on. The two histories diverge
 * at the first row that the storage has differently. */
#include "scheduler/journal/repair.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/backup/catalog.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/state/suspension.h"
#include "scheduler/storage/queue/campaigns/reader_rows.h"
#include "scheduler/storage/queue/event_jump.h"

enum { COMMIT_MS = 10000, BATCH_COMMANDS = 1000, GAP_PROBLEM_MS = 3600 * 1000 };

struct repair {
    struct replay replay;
    struct reverted_shard of;
    uint64_t diverges_at; /* the number of a row */
    uint64_t replaced;    /* the message whose REPLACE has just ended its recipients; 0: none */
    bool knows_readers;   /* all its replicas understand CMD_READERS */
    bool lost_readers;
    struct cmd_batch batch;
    struct pr_buf row;
    struct pr_arena arena;
};

/* NULL: this node no longer leads it. Otherwise leave the follower afterwards. */
static struct shard *enter(struct repair *r)
{
    if (r->of.follower->stopping || !sched_follower_enter(r->of.follower))
        return NULL;
    if (sched_replicas_leads(r->of.node->shards, r->of.shard))
        return r->of.node->shards->of[r->of.shard];
    sched_follower_leave(r->of.follower);
    return NULL;
}

static int commit(struct repair *r, struct cmd c)
{
    struct shard *s = enter(r);
    if (s == NULL)
        return PR_ENOTLEADER;
    const int rc = sched_events_write(s, &c, COMMIT_MS);
    sched_follower_leave(r->of.follower);
    return rc;
}

static int flush(struct repair *r)
{
    const struct pr_slice entry = pr_cmd_batch_finish(&r->batch, (pr_wall){0});
    const int rc =
        entry.len == 0 ? 0 : commit(r, (struct cmd){CMD_JOURNAL, .journal = {CMD_JOURNAL_REPLAY, .entry = entry}});
    pr_cmd_batch_clear(&r->batch);
    return rc;
}

static int add(struct repair *r, struct cmd c)
{
    PR_TRY(pr_cmd_batch_add(&r->batch, &c));
    return r->batch.count < BATCH_COMMANDS && cmd_batch_size(&r->batch) < CMD_ENTRY_SOFT_MAX ? 0 : flush(r);
}

/* A suspension takes effect only through the leader's hook, which counts its duration from now. Shards make their own
 * copies, and the operator ends the pause. */
static int write_suspension(struct repair *r, const struct pr_row *row, struct pr_arena *arena)
{
    struct suspension x = {0};
    PR_TRY(row->gone ? sched_suspension_decode_key(row->key, &x) : sched_suspension_decode(row->key, row->bytes, &x));
    if ((x.of == SUSPENSION_OF_MAIL && sched_suspension_is_all(x.scope, x.name)) ||
        (r->of.shard != 0 && sched_suspension_is_everywhere(x.scope, x.name)))
        return 0;
    x.since_ms = pr_clock_now().wall.ms;
    const struct pr_row rest = sched_suspension_row(&x, x.until_ms <= x.since_ms, arena);
    return commit(r, pr_row_command(&rest, arena));
}

static int repeat_command(struct repair *r, struct cmd c, struct pr_arena *arena)
{
    struct pr_row row = {.kind = ROW_UNKNOWN};
    if (pr_row_of_command(&c, arena, &row) && (row.kind == ROW_SUSPENSION || row.kind == ROW_OVERRIDE))
        return write_suspension(r, &row, arena);
    if (c.type == CMD_CUSTOMERS) /* with a known token it would have no effect */
        pr_random_bytes(&c.customers.token, sizeof c.customers.token);
    if (c.type == CMD_REPLACE)
        r->replaced = c.replace.by->msg_id;
    return row.kind == ROW_COPY_HASH || row.kind == ROW_STOPS_TAG ? 0 : add(r, c);
}

static int repeat_entry(struct repair *r, struct pr_slice entry)
{
    struct pr_arena arena = {0};
    struct cmd_reader reader;
    struct cmd c;
    bool found;
    PR_TRY(pr_cmd_reader_init(&reader, entry));
    int rc = pr_cmd_reader_next(&reader, &arena, &c, &found);
    if (rc == 0 && found)
        rc = repeat_command(r, c, &arena);
    pr_arena_fini(&arena);
    return rc;
}

/* Also for mail that was accepted after the snapshot, so that another run of its campaign sends no second copy. */
static int restore_reader(struct repair *r, const struct journal_record *x, uint64_t time_ms)
{
    if (r->knows_readers || pr_slice_starts(x->bytes, pr_row_prefix(ROW_READER)))
        return add(r, (struct cmd){CMD_READERS, .readers = {CMD_READERS_RESTORE, x->bytes, time_ms, x->msg_id}});
    r->lost_readers = true;
    return 0;
}

static int on_record(struct replay *p, const struct journal_record *x, uint64_t time_ms)
{
    struct repair *r = pr_container_of(p, struct repair, replay);
    if (x->type == JOURNAL_COMMAND)
        return repeat_entry(r, x->bytes);
    if (x->type == JOURNAL_FINISHED && x->bytes.len > 0)
        PR_TRY(restore_reader(r, x, time_ms));
    if (x->type == JOURNAL_ACCEPTED)
        r->replaced = 0;
    if (x->type == JOURNAL_ACCEPTED && x->group == 0) /* from here on, an id may stand for other mail in this shard */
        p->last_id = PR_MIN(p->last_id, x->msg_id - 1);
    if (x->type != JOURNAL_FINISHED || x->msg_id > p->last_id || x->msg_id == r->replaced)
        return 0;
    return add(r, (struct cmd){CMD_JOURNAL, .journal = {CMD_JOURNAL_FINISH, .msg_id = x->msg_id, .group = x->group,
                                                        .index = x->index, .event = (uint8_t)x->event}});
}

static int read_own_row(struct repair *r, uint64_t number, struct journal_row *ret)
{
    struct pr_slice row = {0};
    struct shard *s = enter(r);
    if (s == NULL)
        return PR_ENOTLEADER;
    pr_stage_lock(sched_shard_stage(s));
    const int rc =
        pr_stage_peek(sched_shard_stage(s), pr_row_family(ROW_JOURNAL), pr_journal_key(number, &r->row), &row);
    pr_buf_clear(&r->row);
    pr_buf_add(&r->row, row);
    pr_stage_unlock(sched_shard_stage(s));
    sched_follower_leave(r->of.follower);
    return rc != 0 ? rc : pr_journal_row_decode(pr_buf_slice(&r->row), ret);
}

static bool is_shared(struct replay *p, uint64_t number, const struct journal_row *row)
{
    struct repair *r = pr_container_of(p, struct repair, replay);
    struct journal_row own;
    if (number != r->diverges_at || read_own_row(r, number, &own) != 0 || own.time_ms != row->time_ms ||
        !pr_slice_eq(own.records, row->records))
        return false;
    r->diverges_at++;
    return true;
}

/* What was done after the revert is newer, so it must come last. */
static int repeat_own_commands(struct repair *r)
{
    struct journal_row row;
    struct journal_record x;
    for (uint64_t number = r->diverges_at; number < r->of.journal.next; number++) {
        PR_TRY(read_own_row(r, number, &row));
        while (row.records.len > 0) {
            PR_TRY(pr_journal_record_next(&row.records, &x));
            PR_TRY(x.type == JOURNAL_COMMAND ? repeat_entry(r, x.bytes) : 0);
        }
    }
    return flush(r);
}

static void list_lost(struct repair *r)
{
    const struct event_node *n = r->of.node;
    struct match erased = {0};
    uint64_t lost = 0;
    if (sched_replicas_has(n->shards, 0))
        (void)!sched_lost_read_erasures(sched_shard_stage(n->shards->of[0]), &erased);
    const char *path = pr_arena_printf(&erased.arena, "%s/queue/" BACKUP_LOST_FILE, r->of.follower->config->data_dir);
    const int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    const int err = fd < 0 ? errno : sched_lost_write(&r->replay.lost, r->of.shard, &erased, fd, &lost);
    pr_warn(n->log, "shard_revert_repaired", PR_U("shard", r->of.shard), PR_U("lost", lost),
            PR_S("list", err == 0 ? path : strerrordesc_np(err)));
    if (fd >= 0) {
        (void)futimens(fd, NULL); /* `backup lost` prints the latest list */
        (void)close(fd);
    }
    sched_match_fini(&erased);
}

static int repair(struct repair *r, struct stored_journal *j, struct pr_buf *reterr)
{
    struct shard *s = enter(r);
    if (s == NULL)
        return PR_ENOTLEADER;
    r->knows_readers = pr_row_number(sched_shard_stage(s), ROW_READERS_SINCE) != 0;
    sched_follower_leave(r->of.follower);
    PR_TRY(sched_replay_begin(&r->replay));
    PR_TRY(sched_stored_read(j, reterr));
    sched_stored_seek(j, &r->replay, r->of.journal.since_ms, r->of.journal.first);
    PR_TRY(sched_stored_replay(j, &r->replay, reterr));
    PR_TRY(repeat_own_commands(r));
    const bool has_gap = r->replay.gaps->n > 0 || j->heads[r->of.shard].segment.since_ms != r->of.journal.since_ms;
    if (has_gap || r->lost_readers)
        PR_TRY(add(r, pr_readers_lost(pr_clock_now().wall, &r->arena)));
    s = enter(r);
    if (s == NULL)
        return PR_ENOTLEADER;
    list_lost(r);
    if (has_gap)
        pr_problem(r->of.node->log, PR_PROBLEM_JOURNAL_BEHIND, PR_SLICE_LIT("repair"), GAP_PROBLEM_MS,
                   "The journal of shard %u has a gap after the snapshot, so the repair is incomplete. Mail from the "
                   "snapshot may be sent again: review it with `postrider msg list` before you resume delivery.",
                   r->of.shard);
    const int rc = pr_events_jump(sched_shard_stage(s), pr_clock_now().wall.ms, &r->batch);
    sched_follower_leave(r->of.follower);
    return rc != 0 ? rc : flush(r);
}

int sched_journal_repair(const struct reverted_shard *of, struct pr_buf *reterr)
{
    struct stored_journal j = {of->storage, of->cluster_id, .n_shards = of->shard + 1};
    struct journal_gaps gaps = {0};
    struct repair r = {.of = *of, .diverges_at = of->journal.first};
    r.replay = (struct replay){
        .shard = of->shard, .gaps = &gaps, .skips = is_shared, .observe = on_record, .last_id = UINT64_MAX};
    const int rc = repair(&r, &j, reterr);
    if (rc != 0 && reterr->len == 0)
        pr_buf_printf(reterr, "shard %u cannot be repaired: %s", of->shard, pr_strerror(rc));
    sched_replay_fini(&r.replay);
    pr_storage_names_fini(&j.names);
    pr_buf_fini(&r.batch.buf);
    pr_buf_fini(&r.row);
    pr_arena_fini(&r.arena);
    pr_free(gaps.of);
    return rc;
}
