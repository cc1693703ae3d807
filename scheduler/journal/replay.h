/* replay.h - applies one shard's journal to the state of its backup, and notes where the journal has gaps.
 * Give it the shard's segments in the order of their names; they may overlap.
 *
 * Owns: its results. Borrows: the state machine. Thread: one at a time. Errors: those of pr_fsm_apply. */
#ifndef PR_SCHEDULER_JOURNAL_REPLAY_H
#define PR_SCHEDULER_JOURNAL_REPLAY_H

#include "scheduler/journal/lost_mail.h"
#include "scheduler/journal/segment.h"
#include "scheduler/storage/queue/fsm.h"

enum gap_cause { GAP_OFF, GAP_MISSING, GAP_DAMAGED, GAP_OVERFLOW_MAIL, GAP_OVERFLOW_ALL, GAP_CAUSE_NR };
struct journal_gap {
    uint32_t shard;
    enum gap_cause cause;
    uint64_t from_ms, to_ms; /* the second is 0 if it lasts to the end */
};
struct journal_gaps {
    struct journal_gap *of;
    size_t n, cap;
};

struct replay {
    /* Set by the caller. */
    struct fsm *fsm; /* NULL: the backup lacks the shard */
    uint32_t shard;
    uint64_t began_ms;         /* when the backup began */
    struct journal_gaps *gaps; /* grows */
    uint64_t undo_ms;          /* not 0: of what came later, only deliveries and what undo.h keeps are applied */
    bool only_gaps;            /* without fsm: it does not list the lost mail either */
    bool keeps_additions;      /* with undo_ms: as in undo.h */
    /* These may be NULL. The first leaves rows out. The second sees each record before it is applied. */
    bool (*skips)(struct replay *r, uint64_t number, const struct journal_row *row);
    int (*observe)(struct replay *r, const struct journal_record *x, uint64_t time_ms);

    /* Results. */
    uint64_t until_ms; /* what happened later is not known */
    uint64_t finished; /* recipients of the backup's mail */
    uint64_t changes;  /* other commands */
    uint64_t undone;   /* recipients and commands */
    uint32_t n_shards; /* the most that the cluster had */
    struct lost_mail lost;

    /* For replay.c. */
    bool on, in_gap;
    bool restored; /* the next journal is that of a cluster that was restored from this one */
    bool unborn;   /* the shard is not in the backup, and no segment has come yet */
    enum journal_loss loss;
    uint64_t since_ms, term, next;
    uint64_t last_id; /* of the backup */
    struct cmd_batch batch;
    struct lost_mail requeued; /* after undo_ms, so the state has these recipients in their earlier groups */
    struct pr_map undeleted;
};

/* Call fini also if this fails. */
PR_MUST_USE int sched_replay_begin(struct replay *r);
/* After begin, without fsm: the backup has the rows before that one. */
void sched_replay_seek(struct replay *r, const struct segment_name *end);
/* The segments that follow are those of a cluster that was restored from this one. */
void sched_replay_successor(struct replay *r);
/* False: it has nothing new, so it need not be read. */
bool sched_replay_wants(const struct replay *r, const struct segment_name *name);
PR_MUST_USE int sched_replay_segment(struct replay *r, const struct segment *s);
/* Instead of a segment that cannot be read. */
void sched_replay_damaged(struct replay *r);
void sched_replay_missing(struct replay *r);
void sched_replay_end(struct replay *r);
void sched_replay_fini(struct replay *r);

#endif
