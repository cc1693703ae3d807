/* stored.h - reads one cluster's journal from the storage: for a restore, a recovery, and the check of the backups.
 *
 * Owns: the heads and names. Thread: that of the storage. Errors: with a sentence in reterr. An object that is missing
 * or damaged is no error, but a gap. */
#ifndef PR_SCHEDULER_JOURNAL_STORED_H
#define PR_SCHEDULER_JOURNAL_STORED_H

#include "common/backup/storage.h"
#include "common/wire/messages.h"
#include "scheduler/journal/replay.h"

struct stored_head {
    int rc; /* of reading it; with an error, the segment is all zero */
    struct segment segment;
};
PR_MUST_USE int sched_stored_head(struct pr_storage *s, uint64_t cluster_id, uint32_t shard, struct stored_head *ret,
                                  struct pr_buf *reterr);

struct stored_journal {
    struct pr_storage *storage;
    uint64_t cluster_id;
    uint32_t n_shards; /* at least; it grows by what the heads say */
    struct stored_head heads[WIRE_SHARDS_MAX];
    struct storage_names names; /* of all clusters */
};
PR_MUST_USE int sched_stored_heads(struct stored_journal *j, struct pr_buf *reterr);
/* The heads, and then the names, which need fini. So what a running cluster adds meanwhile does not look like a gap. */
PR_MUST_USE int sched_stored_read(struct stored_journal *j, struct pr_buf *reterr);
/* Is names[i] a segment with rows of that shard? */
bool sched_stored_is_of(const struct stored_journal *j, size_t i, uint32_t shard, struct segment_name *ret);
/* sched_replay_seek to the row `next` of the journal that began at since_ms, unless that is 0. */
void sched_stored_seek(const struct stored_journal *j, struct replay *p, uint64_t since_ms, uint64_t next);
/* Gives it the segments that it wants, and then the head, if that could be read. */
PR_MUST_USE int sched_stored_replay(const struct stored_journal *j, struct replay *p, struct pr_buf *reterr);

enum { JOURNAL_SILENT_S = 35 }; /* more than two uploads */
struct writer_watch {
    struct pr_storage *storage;
    uint64_t cluster_id;
    pr_mono began; /* this and the next are 0 at first */
    uint64_t written_ms;
};
/* Finds out whether the cluster still writes its journal. 0: it does not; PR_ECONFLICT, without a sentence: it does;
 * PR_EAGAIN: call again in a second, for JOURNAL_SILENT_S at most. */
PR_MUST_USE int sched_stored_watch(struct writer_watch *w, struct pr_now now, struct pr_buf *reterr);

/* Errors: those of pr_storage_get. */
PR_MUST_USE int sched_stored_backup(struct pr_storage *s, const char *name, struct pr_arena *arena,
                                    struct wire_backup *ret, struct pr_buf *reterr);

#endif
