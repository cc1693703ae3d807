/* pass.h - one search through a shard that this node leads, for all orders that were open when it began. It stores no
 * position: edits can be repeated, so the next leader begins again.
 *
 * Owns: its orders. Thread: the eraser's, between enter and leave of the replicas. Errors: those of the store and of
 * writes.h; the pass must then be freed. */
#ifndef PR_SCHEDULER_ERASURE_PASS_H
#define PR_SCHEDULER_ERASURE_PASS_H

#include "scheduler/erasure/match.h"
#include "scheduler/events/event_node.h"
#include "scheduler/storage/queue/content_read.h"

enum { PASS_COMMIT_MS = 5000, PASS_WRITES = 64 };

struct pass {
    /* Set by the caller. */
    const struct event_node *node;
    uint32_t shard;
    bool dry_run;
    bool is_last; /* in shard 0, after all shards have had theirs */
    struct match match;
    /* Results. */
    bool done;
    bool waits;           /* the last step has waited for something else */
    uint64_t searched_us; /* time of all steps, without their commits */
    uint64_t zero_index;  /* of its report in shard 0 */

    /* Of the present step. */
    const struct pr_config *config;
    struct shard *replica;
    struct stage *stage;
    struct pr_arena arena;
    uint64_t began_us;
    struct write *writes[PASS_WRITES];
    size_t n_writes, write_bytes;
    int error;
    bool fresh; /* the row has not been counted yet */

    /* Of the present phase. */
    unsigned phase;
    struct pr_buf cursor, counted;
    uint64_t end;

    /* pass_mail.c, pass_content.c */
    struct content_reader reader;
    struct packer *packer;
    struct pr_map retired;   /* dictionaries by id */
    struct pr_buf unsettled; /* keys of messages that were edited, or could not be */
    unsigned rounds;
    struct pr_buf kept_cursor, kept_counted; /* pass_kept.c, which runs in each round */
    uint64_t last_kept;
};
void sched_pass_free(struct pass *p); /* NULL is a no-op */
/* Works for some milliseconds, and waits for its commits. */
PR_MUST_USE int sched_pass_step(struct pass *p, const struct pr_config *config);

/* ---- for the phases, which return PR_EAGAIN until they are complete ---- */

/* In a dry run these two do nothing. */
void sched_pass_write(struct pass *p, const struct cmd *c);
void sched_pass_edit(struct pass *p, const struct wire_edit *e);
PR_MUST_USE int sched_pass_commit(struct pass *p);
bool sched_pass_is_full(const struct pass *p);
/* A time of this shard by the clock of shard 0, which orders use. */
uint64_t sched_pass_time_ms(const struct pass *p, uint64_t stored_ms);

/* The value is a writable copy. PR_EAGAIN: the next step comes back to this row. */
typedef int (*pass_row_fn)(struct pass *p, struct pr_slice key, struct pr_slice value);
/* Goes on through the rows below `upper`, and through those of a kind. */
PR_MUST_USE int sched_pass_walk(struct pass *p, enum kv_cf family, struct pr_slice upper, pass_row_fn fn);
PR_MUST_USE int sched_pass_walk_kind(struct pass *p, enum pr_row_kind kind, pass_row_fn fn);

PR_MUST_USE int sched_pass_ban_dictionaries(struct pass *p);
PR_MUST_USE int sched_pass_dictionaries(struct pass *p);
PR_MUST_USE int sched_pass_mail(struct pass *p);
/* Part of that, for the ids below `end`. */
PR_MUST_USE int sched_pass_kept(struct pass *p);
PR_MUST_USE int sched_pass_events(struct pass *p);
PR_MUST_USE int sched_pass_notes(struct pass *p);
PR_MUST_USE int sched_pass_replies(struct pass *p);
PR_MUST_USE int sched_pass_suppressions(struct pass *p);
PR_MUST_USE int sched_pass_audit(struct pass *p);

/* pass_content.c. PR_EAGAIN: the message has needed a retired dictionary; some chunk still needs one. */
PR_MUST_USE int sched_pass_repack(struct pass *p, const struct qread_msg *m);
PR_MUST_USE int sched_pass_drop_retired(struct pass *p);
void sched_pass_content_fini(struct pass *p);

#endif
