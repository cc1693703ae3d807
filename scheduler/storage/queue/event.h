/* event.h - what the event log of a shard holds, as its readers see it (event_read.h). README.md has the rows. */
#ifndef PR_QUEUE_EVENT_H
#define PR_QUEUE_EVENT_H

#include "common/mail/smtp/classify.h"
#include "common/mail/heard.h"

/* Something that happened to one recipient. */
struct event {
    uint64_t number; /* in its shard: from 1 on, without gaps but for the jump at each restore */
    uint64_t time_ms; /* of the commit; never less than that of the event before */
    enum mail_event kind;
    uint64_t msg_id; /* 0: it is about no message */
    uint8_t former_shard; /* mail_heard.former_shard */
    uint32_t group, index;
    uint32_t attempt; /* attempts so far */
    uint64_t received_ms; /* 0 for one that was heard */
    /* Never NULL. For one that was heard it has only sender, tenant, class, campaign, list, message_id, subject,
     * data and signers. */
    const struct mail_envelope *envelope;
    struct pr_slice recipient, orcpt;
    struct pr_slice owner; /* as in mail_rcpt; empty for one that was heard */
    unsigned notify;       /* likewise */
    struct pr_slice way; /* the routing key of its group; empty for one that was heard */
    uint16_t code; /* of the reply; 0: there was none */
    struct pr_slice enhanced, diagnostic, remote;
    struct pr_slice source, local, tls; /* of an attempt: name of the source, our address, "TLSv1.3" */
    struct pr_slice delivered_to;       /* heard: `remote` of the delivery, if known; `source` is then its source */
    enum mail_stage stage;              /* of the attempt as a whole: its recipients share it only up to MAIL */
    struct pr_slice reason; /* deleted, complained, suppressed */
    uint64_t until_ms;      /* suppressed: its end; 0: none */
    enum mail_cause cause;  /* suppressed */
    enum mail_authority authority;
    uint16_t marks;         /* of an open or a click, whose `diagnostic` is the URL */
    uint64_t heard_ms;      /* mail_heard.time_ms */
};

/* The shard in the id of its message. */
static inline uint32_t pr_event_message_shard(const struct event *e, uint32_t logged_by) { return e->former_shard != 0 ? e->former_shard : logged_by; }

/* These types of feedback (RFC 6430, RFC 6591) are no wish of the recipient to get less. */
static inline bool pr_event_is_complaint(const struct event *e)
{
    return e->kind == MAIL_EVENT_COMPLAINED && pr_mail_report_is_complaint(e->reason);
}

enum { EVENT_JUMPS_MAX = 16 };

struct event_head {
    bool on;
    uint64_t first, next;       /* the log has the numbers [first, next) */
    uint64_t dropped, written;  /* octets of the rows that are gone, and of all rows ever */
    uint64_t since_id, since_ms; /* it was turned on last after this message, at this time; the balance leaves older ones out */
    uint32_t n_jumps;
    struct event_jump {
        uint64_t from, to; /* no event has these numbers (event_jump.h), and `first` is not among them */
    } jumps[EVENT_JUMPS_MAX]; /* ascending */
};

/* How many of the numbers [from, to) belong to events, whether they are kept or not. */
uint64_t pr_events_between(const struct event_head *h, uint64_t from, uint64_t to);
/* These step over jumps: the first number from `from` on that may be an event's, and the end of the last one below `until`. */
uint64_t pr_events_from(const struct event_head *h, uint64_t from);
uint64_t pr_events_until(const struct event_head *h, uint64_t until);

/* Recipients of one tenant. `waiting` follows the rows of the queue, the others follow the events. */
struct event_balance {
    uint64_t accepted, delivered, bounced, expired, deleted, waiting;
};

/* 0, unless a recipient was lost or counted twice. */
static inline int64_t pr_event_difference(const struct event_balance *b)
{
    return (int64_t)(b->accepted - b->delivered - b->bounced - b->expired - b->deleted - b->waiting);
}

#endif
