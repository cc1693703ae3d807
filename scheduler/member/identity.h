/* identity.h - the identity of this data directory: a file that is written once, when the node becomes a member. It
 * holds the cluster's id, the node's Raft id, and a random incarnation that the other nodes know. A directory that was
 * wiped gets another incarnation, so it is never mistaken for the member whose votes it has forgotten.
 *
 * Thread: the main one. Errors: PR_EIO and PR_ECORRUPT with a text. */
#ifndef PR_SCHEDULER_MEMBER_IDENTITY_H
#define PR_SCHEDULER_MEMBER_IDENTITY_H

#include "common/wire/messages.h"

struct identity {
    uint64_t incarnation;
    uint64_t cluster_id, id; /* 0: not a member yet */
    bool added;              /* it joined an existing cluster, so its groups must not be bootstrapped */
    bool started;            /* its shards were created: if one is missing now, it is lost */
    uint32_t level;          /* the feature level of the data; 0: that of 0.3.0, or lower */
    char *name;              /* of the node when it became a member; owned */
    struct pr_buf founding;  /* pr_wire_cluster_encode: the cluster as it was when this node became a member */
};

/* PR_ENOTFOUND: there is none. */
PR_MUST_USE int sched_identity_load(const char *dir, struct identity *ret, struct pr_buf *reterr);
/* The file is on disk when this returns. */
PR_MUST_USE int sched_identity_save(const char *dir, const struct identity *id, struct pr_buf *reterr);
void sched_identity_fini(struct identity *id);

/* The file `replicas` beside it: which replicas the node has. There is none until they differ from what the founding
 * record says. */
struct holdings {
    uint64_t ids[WIRE_SHARDS_MAX]; /* Raft ids; 0: none */
    bool made[WIRE_SHARDS_MAX];    /* its directory was complete: if it is missing now, it is lost */
    struct pr_buf record;          /* that they follow from; the caller frees it */
};
PR_MUST_USE int sched_holdings_load(const char *dir, struct holdings *ret, struct pr_buf *reterr);
PR_MUST_USE int sched_holdings_save(const char *dir, const struct holdings *h, struct pr_buf *reterr);

/* The file `witness` beside it: the stored part of witness.h. */
struct witness;
PR_MUST_USE int sched_witness_load(const char *dir, struct witness *ret, struct pr_buf *reterr);
PR_MUST_USE int sched_witness_save(const char *dir, const struct witness *w, struct pr_buf *reterr);

/* "dir/name"; the caller frees it. */
char *sched_path_in(const char *dir, const char *name);

#endif
