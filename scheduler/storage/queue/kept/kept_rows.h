/* kept_rows.h - mail that has left the queue, and is kept. Its chunks and dictionaries stay where they are.
 *
 *   ROW_KEPT      msg u64            -> struct kept_mail
 *   ROW_KEPT      msg u64, group u16 -> struct kept_group; written when the group ends, so perhaps before the message
 *   ROW_KEPT_END  until u64, msg u64 -> nothing
 *
 * Borrows: decoded rows point into their input. Thread: any; reads take the stage's lock, and copy into the arena.
 * Errors: those of the store; PR_ENOTFOUND; PR_ECORRUPT. */
#ifndef PR_QUEUE_KEPT_ROWS_H
#define PR_QUEUE_KEPT_ROWS_H

#include "scheduler/storage/queue/records.h"

enum { KEPT_RESENDS_MAX = 20 };

struct kept_mail {
    uint64_t until_ms;
    struct pr_slice resends; /* the ids of the latest, each as le64 */
    struct rec_msg rec;
};

struct kept_group {
    struct pr_slice sent;    /* an octet for each recipient; 0: it was deleted instead */
    struct pr_slice encoded; /* pr_wire_group_encode */
};

struct key pr_kept_key(uint64_t msg_id);
struct key pr_kept_group_key(uint64_t msg_id, uint16_t group);
struct key pr_kept_end_key(uint64_t until_ms, uint64_t msg_id);
/* The first number in any of these keys. */
uint64_t pr_kept_key_number(struct pr_slice key);
bool pr_kept_is_group_key(struct pr_slice key);

/* Both clear `out` first. */
void pr_kept_encode(const struct kept_mail *k, struct pr_buf *out);
void pr_kept_group_encode(const struct kept_group *g, struct pr_buf *out);
PR_MUST_USE int pr_kept_decode(struct pr_slice in, struct kept_mail *ret);
PR_MUST_USE int pr_kept_group_decode(struct pr_slice in, struct kept_group *ret);

PR_MUST_USE int pr_kept_read(struct stage *s, uint64_t msg_id, struct pr_arena *arena, struct kept_mail *ret);
/* A message that is queued, for which ret_kept is all zero, or kept. */
PR_MUST_USE int pr_kept_or_queued(struct stage *s, uint64_t msg_id, struct pr_arena *arena, struct qread_msg *ret,
                                  struct kept_mail *ret_kept);
/* Those to whom it was sent. */
PR_MUST_USE int pr_kept_recipients(struct stage *s, const struct qread_msg *m, struct pr_arena *arena,
                                   struct mail_group *ret);

#endif
