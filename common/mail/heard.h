/* heard.h - the kinds of events in a recipient's life, and those that we hear of from outside the queue: later bounces, complaints,
 * unsubscribes, changes of the suppression lists.
 *
 * The encoding is the same on the bus, in the Raft log and in the event log, and never changes: fields may only be added at the end of an item.
 *
 * Borrows: decoded items point into their input. Thread: any. Errors: PR_EPARSE. */
#ifndef PR_MAIL_HEARD_H
#define PR_MAIL_HEARD_H

#include "common/mail/envelope.h"

/* Stored: never reorder. */
enum mail_event {
    MAIL_EVENT_ACCEPTED,
    MAIL_EVENT_DEFERRED,
    MAIL_EVENT_DELIVERED,
    MAIL_EVENT_BOUNCED,
    MAIL_EVENT_EXPIRED,
    MAIL_EVENT_HELD,
    MAIL_EVENT_RELEASED,
    MAIL_EVENT_DELETED,
    MAIL_EVENT_BOUNCED_LATER, /* the first of those that are heard */
    MAIL_EVENT_COMPLAINED,
    MAIL_EVENT_UNSUBSCRIBED,
    MAIL_EVENT_REPLIED, /* by an automatic reply */
    MAIL_EVENT_SUPPRESSED,
    MAIL_EVENT_UNSUPPRESSED,
    /* Of a sending domain. `remote` is the domain, `enhanced` the purpose of a record, and `diagnostic`
     * the record itself: name, type and value, with blanks between them. */
    MAIL_EVENT_DOMAIN_VERIFIED,
    MAIL_EVENT_DOMAIN_BROKEN,
    MAIL_EVENT_DOMAIN_REPAIRED,
    MAIL_EVENT_DOMAIN_KEY_PENDING,
    MAIL_EVENT_DOMAIN_KEY_ROTATED,
    MAIL_EVENT_DOMAIN_KEY_REMOVED,
    /* Of a tenant or campaign. */
    MAIL_EVENT_GUARD_SLOWED,
    MAIL_EVENT_GUARD_SUSPENDED,
    MAIL_EVENT_GUARD_LIFTED,
    /* Here and in the guard's events, `remote` is the tenant's ID. */
    MAIL_EVENT_TENANT_SUSPENDED,
    MAIL_EVENT_TENANT_RESUMED,
    MAIL_EVENT_TENANT_DELETED, /* quiet: it closes the tenant's balance */
    MAIL_EVENT_DOMAIN_MOVED, /* to another tenant */
    /* `reason` names the rule or limit. */
    MAIL_EVENT_REFUSED,
    MAIL_EVENT_LIMIT_NEAR,
    MAIL_EVENT_LIMIT_REACHED,
    /* `code` has their marks, and `diagnostic` the URL of a click. */
    MAIL_EVENT_OPENED,
    MAIL_EVENT_CLICKED,
    MAIL_EVENT_NR,
};
_Static_assert(MAIL_EVENT_NR <= 32, "sets of kinds are bits of an unsigned int");
#define MAIL_EVENTS_READ (1U << MAIL_EVENT_OPENED | 1U << MAIL_EVENT_CLICKED)
/* The kinds that a reader of the log gets without asking for them. */
#define MAIL_EVENTS_USUAL (((1U << MAIL_EVENT_REFUSED) - 1) | MAIL_EVENTS_READ)
extern const char *const pr_mail_event_names[MAIL_EVENT_NR];
/* MAIL_EVENT_NR: there is none of this name. */
enum mail_event pr_mail_event_named(struct pr_slice name);

/* Each accepted recipient has exactly one of these. */
static inline bool pr_mail_event_is_final(enum mail_event e)
{
    return e == MAIL_EVENT_DELIVERED || e == MAIL_EVENT_BOUNCED || e == MAIL_EVENT_EXPIRED || e == MAIL_EVENT_DELETED;
}

static inline bool pr_mail_event_is_read(enum mail_event e) { return e == MAIL_EVENT_OPENED || e == MAIL_EVENT_CLICKED; }

/* The marks of an open or a click. "First" is among those of its kind for this recipient. Stored: never renumber. */
enum {
    MAIL_BY_PREFETCH = 1,
    MAIL_BY_SCANNER = 2,
    MAIL_BY_MACHINE = MAIL_BY_PREFETCH | MAIL_BY_SCANNER,
    MAIL_FIRST = 4, /* these two leave machines out */
    MAIL_FIRST_ON_LINK = 8,
    MAIL_FIRST_OF_ALL = 16,
    MAIL_FIRST_ON_LINK_OF_ALL = 32,
};
/* The same open or click within this time is one event. */
enum { MAIL_READ_REPEAT_MS = 2000 };

/* Why an address is suppressed. Stored: never reorder. */
enum mail_cause { MAIL_CAUSE_MANUAL, MAIL_CAUSE_BOUNCE, MAIL_CAUSE_COMPLAINT, MAIL_CAUSE_UNSUBSCRIBE, MAIL_CAUSE_NR };
extern const char *const pr_mail_cause_names[MAIL_CAUSE_NR];

/* Who changes the suppression list. Stored: never reorder. */
enum mail_authority {
    MAIL_AUTHORITY_USUAL, /* feedback, a credential with full rights, or an earlier version */
    MAIL_AUTHORITY_OPERATOR,
    MAIL_AUTHORITY_TENANT, /* a credential with MAIL_PROTECT_SUPPRESSIONS */
    MAIL_AUTHORITY_NR,
};

enum {
    MAIL_HEARD_TEXT_MAX = 1024,        /* the encoder cuts longer texts */
    MAIL_HEARD_BYTES_MAX = 256 * 1024, /* of the items that are committed together */
};

struct mail_heard {
    enum mail_event kind;
    bool quiet;   /* it changes the suppression list of the shard that gets it, and is no event */
    bool look_up; /* the leader takes recipient to message_id from the log, by msg_id, group and index; if the log has forgotten the
                   * message, they stay as the ingress has read them in a signed link */
    bool elsewhere; /* shard 0 lists it: this shard does not, and drops its copy of the entry */
    uint64_t msg_id; /* in the shard that logs the event; 0: none */
    uint8_t former_shard; /* not 0: the message was in this shard, whose heir logs the event */
    uint32_t group, index;
    uint64_t time_ms;  /* when it happened; the leader puts its time in the place of 0 */
    uint64_t until_ms; /* the end of the suppression that it causes; 0: none */
    struct pr_slice recipient, sender, tenant, campaign, list, message_id;
    enum mail_class class_;
    enum mail_cause cause; /* suppressed */
    enum mail_authority authority; /* suppressed, unsuppressed */
    uint16_t code;
    struct pr_slice enhanced, diagnostic, remote;
    struct pr_slice reason; /* type of a complaint; why an address is suppressed; whom a later bounce names, if `recipient` is empty */
    struct pr_slice orcpt;  /* from the log, like the recipient */
    struct mail_sender_data data; /* likewise */
    /* From the event `delivered`. signers: only if it names a stored sending domain. */
    struct pr_slice source, delivered_to, signers;
    uint64_t link_msg_id; /* the message of an unsubscribe link, in whichever shard; only on the bus */
    struct pr_slice subject; /* refused */
};

/* Appends one item. */
void pr_mail_heard_encode(const struct mail_heard *h, struct pr_buf *out);
/* Reads the first item of *in, and moves on. */
PR_MUST_USE int pr_mail_heard_next(struct pr_slice *in, struct mail_heard *ret);
/* One or more whole items, and not too many? */
bool pr_mail_heard_valid(struct pr_slice items);

/* By the type of a feedback report. */
static inline bool pr_mail_report_is_complaint(struct pr_slice type)
{
    return !pr_slice_ieq_str(type, "not-spam") && !pr_slice_ieq_str(type, "auth-failure");
}

#endif
