/* history.h - records what happens to the messages of a shard while this node leads it, so that operators can follow a
 * message even after it has left the queue. It is only an aid: a ring of bytes in memory, in which new events overwrite
 * the oldest, and which ends with the process. An event costs one copy. The events of a message form a chain through
 * the ring, so no table of messages is needed.
 *
 * It also keeps the last answers of destinations (last_replies.c): the latest outcomes, and the latest different replies.
 *
 * Owns: its ring. Borrows: slices until the call returns. Thread: events from the shard's, reading from any (one lock).
 * A NULL history ignores events and returns none. */
#ifndef PR_SCHEDULER_SHARD_HISTORY_H
#define PR_SCHEDULER_SHARD_HISTORY_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/slice.h"

enum { HISTORY_TEXTS = 4, HISTORY_TEXT_MAX = 2000, HISTORY_GROUP_MAX = 16000 /* text 1 */, HISTORY_OF_MESSAGE_MAX = 4096 };

enum history_kind {
    HISTORY_RECEIVED, /* from an ingress, or a report made here; not yet committed. Texts: envelope, first group, token, Message-ID */
    HISTORY_GROUP,    /* another group of recipients. Texts: none; group */
    HISTORY_QUEUED,   /* committed */
    HISTORY_SENT,     /* given to a deliverer. Text: node */
    HISTORY_REPLY,    /* outcome for n recipients. Texts: diagnostic, enhanced, remote */
    HISTORY_REPORTED, /* number: the message that informs the sender */
    HISTORY_ACT,      /* code: enum history_act. Texts: who, why */
    HISTORY_GONE,     /* left the queue; code: enum sched_history_end */
    HISTORY_UPLOAD, /* the first part of a large body; msg_id is the id of the body. Texts: none, none, none, Message-ID */
    HISTORY_RETURNED, /* the job came back before the attempt began */
    HISTORY_WAITING,  /* like REPLY, but the deliverer has kept the mail from the host, and says why */
    HISTORY_KIND_NR,
};
extern const char *const sched_history_kind_names[HISTORY_KIND_NR];
enum history_act {
    HISTORY_RETRY,
    HISTORY_HOLD,
    HISTORY_RELEASE,
    HISTORY_DELETE,
    HISTORY_BOUNCE,
    HISTORY_REDIRECT,
    HISTORY_REQUEUE,
    HISTORY_ACT_NR
};
extern const char *const sched_history_act_names[HISTORY_ACT_NR];
enum sched_history_end {
    HISTORY_DELIVERED,
    HISTORY_SUPPRESSED,
    HISTORY_BOUNCED,
    HISTORY_EXPIRED,
    HISTORY_DELETED,
    HISTORY_END_NR
};
extern const char *const sched_history_end_names[HISTORY_END_NR];

struct history_event {
    enum history_kind kind;
    uint64_t at_ms; /* wall */
    uint64_t msg_id;
    uint16_t group;
    uint8_t outcome;   /* REPLY: enum mail_outcome */
    bool expired;      /* REPLY: it was the last attempt */
    uint16_t code;     /* REPLY: SMTP code; ACT, GONE: see above */
    uint32_t attempt;  /* SENT: counts from 1 */
    uint32_t first, n; /* REPLY: the recipients of the group that it concerns; RECEIVED: n is the number of all recipients */
    uint64_t number;   /* RECEIVED: size; REPLY: time of the next attempt, 0 for none; REPORTED: see above */
    struct pr_slice text[HISTORY_TEXTS];
    struct pr_slice tenant; /* only for adding; empty: as in the message's last event */
};

struct history;
struct history *sched_history_new(size_t bytes); /* uses at least 64 KiB */
void sched_history_free(struct history *h);
void sched_history_add(struct history *h, const struct history_event *e);

/* Appends the events of a message, oldest first, for sched_history_next. *ret_since: no later event is missing, provided that
 * this node led the shard. */
void sched_history_of(struct history *h, uint64_t msg_id, struct pr_buf *out, uint64_t *ret_since_ms);
/* Appends the events after *position, at most `max` (0: from the beginning; UINT64_MAX: only set *position to the end).
 * With a tenant it leaves out most events of others, and may stop early. False: some events in between have been overwritten. */
bool sched_history_after(struct history *h, struct pr_slice tenant, uint64_t *position, size_t max, struct pr_buf *out);
/* Takes the first event; its slices borrow from `in`. False: there are no more. */
bool sched_history_next(struct pr_slice *in, struct history_event *ret);
/* True if what was sent came back before the attempt began, because the deliverer had no connection for it. `later`: the events
 * after it. The attempt is then the next one that was sent. */
bool sched_history_came_back(const struct history_event *sent, struct pr_slice later);
/* Finds the queue id of the message with this token, which its Received field contains. Searches all remembered events
 * without blocking other threads for long. False: not found. */
bool sched_history_by_token(struct history *h, struct pr_slice tenant, struct pr_slice token, uint64_t *ret_msg_id);
/* How a REPLY ends its recipients; HISTORY_END_NR: they still wait. */
enum sched_history_end sched_history_reply_end(const struct history_event *reply);
/* How a message ended that has left the queue; appends "CODE TEXT (REMOTE)". False: unknown. */
bool sched_history_end(struct history *h, uint64_t msg_id, enum sched_history_end *ret_how, struct pr_buf *out);
/* For erasures. fn gets each event, and each reply of a destination as an event without a message. It may overwrite the texts.
 * False removes the event. */
typedef bool (*history_edit_fn)(void *data, const struct history_event *e);
void sched_history_edit(struct history *h, history_edit_fn fn, void *data);

/* ---- destinations ---- */

enum { REPLIES_MAX = 8, REPLIES_STRIP = 50, REPLIES_TEXT_MAX = 240 };
struct reply_seen {
    uint64_t at_ms; /* when it was last seen */
    uint32_t count;
    uint8_t outcome;
    uint16_t code, len;
    char text[REPLIES_TEXT_MAX];
};
struct replies {
    uint8_t strip[REPLIES_STRIP]; /* outcomes, the latest at the end */
    uint8_t n_strip;
    uint8_t n;
    struct reply_seen seen[REPLIES_MAX]; /* different replies, the latest first; all successes count as one */
};
/* Records the end of an attempt for the destination. */
void sched_history_reply(struct history *h, struct pr_slice destination, uint8_t outcome, uint16_t code,
                         struct pr_slice text, uint64_t at_ms);
/* False: nothing is known about the destination. */
bool sched_history_replies(struct history *h, struct pr_slice destination, struct replies *ret);

#endif
