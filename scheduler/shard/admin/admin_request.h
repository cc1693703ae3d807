/* admin_request.h - an operator's action. It runs on the shard's thread while an HTTP thread waits. It is shared by
 * reference, so after a timeout the HTTP thread can leave and the shard finish. */
#ifndef PR_SCHEDULER_SHARD_ADMIN_REQUEST_H
#define PR_SCHEDULER_SHARD_ADMIN_REQUEST_H

#include <pthread.h>

#include "scheduler/core/sched.h"
#include "scheduler/member/cluster_map.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/suspension.h"
#include "scheduler/storage/queue/queue_read.h"

struct shard;

enum admin_action {
    ADMIN_RETRY,
    ADMIN_HOLD,
    ADMIN_RELEASE,
    ADMIN_DELETE,
    ADMIN_BOUNCE,   /* return the message to its sender */
    ADMIN_REDIRECT, /* send it to other recipients */
    ADMIN_REQUEUE,  /* handle it like a new message */
    ADMIN_FLUSH,
    ADMIN_RESEND,  /* a kept message */
    ADMIN_SUSPEND, /* see suspension.h */
    ADMIN_RESUME,
    ADMIN_FORGET,      /* silences: see silence.h */
    ADMIN_FORGET_NOTE, /* the note with the key `destination` */
    ADMIN_TLS_REPORTS, /* send them now: to the domain `destination`, or NULL for all */
    ADMIN_DESTINATIONS,
    ADMIN_WRITE, /* proposes `command` */
    ADMIN_WHERE,
    ADMIN_QUOTAS,  /* `ids` gets what the tenants in `to` have used of the quotas that this shard keeps */
    ADMIN_WAYS,    /* of one message, as far as its source is refused */
    ADMIN_CLUSTER, /* on shard 0's leader: change the cluster's record */
    ADMIN_HASH,    /* on any replica */
    ADMIN_BACKUP,  /* on any replica that has applied entry snapshot.applied, otherwise PR_EAGAIN */
    ADMIN_ACTION_NR,
};
enum admin_by { ADMIN_BY_PATH, ADMIN_BY_SOURCE, ADMIN_BY_TENANT, ADMIN_BY_NR };
enum admin_flows { ADMIN_NO_FLOWS, ADMIN_FLOWS_BY_DOMAIN, ADMIN_FLOWS_BY_DESTINATION, ADMIN_FLOWS_BY_TENANT };
/* The mail of one path or flow, without the names that would need most of the time and memory when there are a million.
 */
struct admin_size {
    uint64_t destination; /* sched_admin_hash of its name */
    uint32_t rows, flow;
};
struct admin_destination {
    char *destination, *source; /* owned; source is empty for none. With BY_SOURCE and BY_TENANT destination holds the
                                 * name of the source or tenant */
    uint64_t rows, later, backlog, inflight, held, next_due_ms, credit;
    uint32_t next_flow;
    uint64_t stopped;     /* see sched_dest_info */
    char *stopped_tenant; /* owned */
    uint64_t limited;     /* likewise */
    uint64_t unanswered;  /* likewise */
    char *limited_tenant; /* owned */
    bool limited_everywhere;
};
/* A message that waits or goes another way, because a destination refuses its source. The slices are in edit_arena. */
struct admin_way {
    struct pr_slice domain;
    struct silence refusal;
    struct pr_slice source, relay; /* it leaves from here, and goes there; an empty relay is none */
    bool waits;
};
struct admin_site {
    struct pr_slice domain, destination;
};

/* Arguments, then results, of SUSPEND and RESUME; DESTINATIONS; CLUSTER; HASH and BACKUP. */
struct admin_suspension {
    enum suspension_of of;
    enum suspension_scope scope; /* of the request's `destination` */
    uint64_t for_ms;             /* UINT64_MAX for no end */
    uint64_t age_ms;             /* of a copy */
    uint64_t index;              /* shard 0 has the same change at this index of its log; 0: it has not */
    char *limits;                /* in the form of suspension.h; owned */
};
/* Sees every flow, on the shard's thread. */
struct admin_visitor {
    void (*visit)(void *data, struct shard *s, const struct sched_listed_flow *f);
    void (*free)(void *data); /* called with the request's last reference */
    void *data;
};
struct admin_listing {
    struct admin_visitor visitor; /* if it is set, nothing is listed */
    enum admin_by sum_by;
    bool sizes_only;        /* fill `sizes` instead of `destinations` */
    enum admin_flows flows; /* with sizes_only: those of flows, under this name; and `by_age` */
    bool sites_only;        /* fill the request's `sites` instead */
    bool paths_of_flows;    /* only the names in `destinations`, one for each flow in the request's `ids` */
    uint64_t *only;         /* list only those with these hashes, which ascend; NULL: all; owned */
    size_t n_only;
    size_t top; /* only this number, those with the most mail; 0: all */
    struct admin_destination *destinations;
    size_t n_destinations;
    struct admin_size *sizes;
    size_t n_sizes;
    uint64_t by_age[QREAD_SHAPE_BUCKETS]; /* messages */
    uint64_t rows;                        /* of all flows, at the same moment as by_age; the sizes are older */
    bool counted;                         /* false: the leader is new, and some sizes are still too small */
    uint32_t cursor;                      /* private */
};
struct admin_cluster {
    struct cluster_edit edit; /* slices borrow from edit_arena */
    bool by_itself;           /* automatic, without an operator who waits */
    const char *refusal;      /* the reason; static. NULL: not refused */
    uint64_t revision;
};
struct admin_snapshot {
    char *path; /* BACKUP: directory to create; owned */
    uint64_t applied, hash;
};
/* All in edit_arena. */
struct admin_resend {
    uint64_t msg_id;
    struct mail_envelope *envelope;
    struct pr_slice content;
    struct mail_rcpt *rcpts; /* `readdress` has their transports */
    size_t n_rcpts;
    uint64_t new_id;     /* results */
    const char *refusal; /* static */
};
/* Of an action by filter, whose messages come in many requests. */
struct admin_selection {
    /* HOLD, DELETE: until the last request, no such message leaves. It is called on the shard's thread; may be NULL.
     * It appends the selected recipients to `only` (rcpt_set.h). */
    bool (*selects)(struct shard *s, const void *filter, uint64_t msg_id, struct pr_buf *only);
    void *filter;                  /* in edit_arena */
    void (*release)(void *filter); /* called with the request's last reference; may be NULL */
    uint64_t end;                  /* only lower ids are selected. The shard replaces 0 */
    uint64_t name;                 /* of the action, together with `end` */
    bool last;
    uint64_t patience_ms; /* DELETE waits so long for transactions that have begun */
    size_t intercepted;   /* result: further messages that were changed because they were about to leave */
    size_t intercepted_recipients;
};

struct admin_request {
    enum admin_action action;
    uint64_t *ids; /* RETRY to REQUEUE, WHERE, WAYS; owned */
    size_t n_ids;
    struct pr_slice *only; /* RETRY to REQUEUE: the recipients of each (rcpt_set.h); in edit_arena. NULL: all */
    char *destination;     /* FLUSH: NULL for all; DESTINATIONS: a domain whose site is wanted, or NULL; owned */
    char *by, *reason;     /* SUSPEND, RETRY to REQUEUE: owned */
    bool no_notice;        /* BOUNCE: the sender gets no bounce message */
    char *silence;         /* FORGET: key of one; NULL: all of `destination`; owned */
    struct pr_slice *to;   /* REDIRECT: addresses; in edit_arena */
    size_t n_to;
    struct readdress *readdress; /* REQUEUE: look-ups for all their addresses; owned */
    const struct cmd *command;   /* WRITE; in edit_arena */
    bool dry_run;                /* CLUSTER: only check it; FLUSH, FORGET: only count */
    struct pr_arena edit_arena;
    struct admin_suspension suspension;
    struct admin_listing listing;
    struct admin_cluster cluster;
    struct admin_snapshot snapshot;
    struct admin_selection selection;
    struct admin_resend resend;
    /* Results, valid after sched_admin_request_run returned 0. */
    size_t changed;         /* number of messages changed; with FLUSH of messages waiting */
    size_t busy;            /* messages left alone because they are being delivered */
    size_t ending;          /* DELETE: messages whose running attempt is their last */
    size_t recipients;      /* of the changed and the ending messages */
    size_t too_early;       /* messages that cannot be changed in part before the cluster has WIRE_LEVEL_0_7 */
    size_t gone;            /* messages that had left the queue */
    char *site;             /* DESTINATIONS: the destination that the domain `destination` shares; NULL: none; owned */
    struct admin_way *ways; /* WAYS; in edit_arena */
    size_t n_ways;
    struct admin_site *sites; /* FLUSH, DESTINATIONS; in edit_arena */
    size_t n_sites;
    enum sched_where *where; /* WHERE: state of group 0 for each id */
    /* private */
    int status;
    size_t next, open, awaited;
    bool done;
    int refs;
    pthread_mutex_t lock;
    pthread_cond_t cond;
};
uint64_t sched_admin_hash(struct pr_slice destination);
struct admin_request *sched_admin_request_new(enum admin_action action);
struct admin_request *sched_admin_request_ref(struct admin_request *r);
void sched_admin_request_unref(struct admin_request *r);
/* Posts to the shard and waits: PR_ETIMEOUT, PR_ENOTLEADER, PR_ECLOSED, PR_EIO. */
PR_MUST_USE int sched_admin_request_start(struct shard *s, struct admin_request *r);
PR_MUST_USE int sched_admin_request_wait(struct admin_request *r, uint64_t timeout_ms);
/* Both. */
PR_MUST_USE int sched_admin_request_run(struct shard *s, struct admin_request *r, uint64_t timeout_ms);

/* For the shard: wakes the waiting thread. Only the first call counts. */
void sched_shard_admin_finish(struct admin_request *r, int status);
/* The `ended` of a waiter whose data is a reference to a request: finishes the request, and drops the reference. */
void sched_shard_admin_ended(struct shard *s, void *data, int error);

#endif
