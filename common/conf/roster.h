/* roster.h - the schedulers of a cluster with their addresses and public keys: what every daemon needs of the cluster's
 * record. It is the same text on the bus, in the answer to a machine that joins, and on disk:
 *
 *     postrider-roster CLUSTER REVISION HASH
 *     NAME <tab> ADDRESS <tab> BULK-ADDRESS <tab> PEER-ADDRESS <tab> ADMIN <tab> KEY
 *
 * Owns: a roster is immutable, and freed with its last reference. Thread: any. Errors: PR_EPARSE. */
#ifndef PR_CONF_ROSTER_H
#define PR_CONF_ROSTER_H

#include <stdatomic.h>

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/conf/config.h"

enum { PR_ROSTER_MAX = 128, PR_ROSTER_TEXT_MAX = 256 * 1024, PR_SCHEDULERS_MAX = 2 * PR_ROSTER_MAX };

struct pr_roster {
    atomic_int refs;
    struct pr_arena arena;
    uint64_t cluster_id; /* 0: these nodes have not founded their cluster yet */
    uint64_t revision;   /* of the record */
    uint64_t hash;       /* of the nodes */
    struct pr_conf_node *nodes;
    size_t n;
    struct pr_slice text, head; /* head: the first line */
};

/* Leaves out nodes that the text cannot hold, such as one without an address. */
struct pr_roster *pr_roster_new(uint64_t cluster_id, uint64_t revision, const struct pr_conf_node *nodes, size_t n);
PR_MUST_USE int pr_roster_parse(struct pr_slice text, struct pr_roster **ret);
struct pr_roster *pr_roster_ref(struct pr_roster *r);
void pr_roster_unref(struct pr_roster *r); /* NULL is a no-op */

/* True if somebody whose roster begins with that line should get this one. */
bool pr_roster_is_news(const struct pr_roster *r, struct pr_slice head);

/* The listed ones of `nodes`, then those of the roster (which may be NULL) that have other names. They borrow from
 * both. Returns their number. */
size_t pr_roster_merge(const struct pr_conf_node *nodes, size_t n, const struct pr_roster *r,
                       struct pr_conf_node out[PR_SCHEDULERS_MAX]);

/* NULL: there is none with this name. */
const struct pr_conf_node *pr_conf_node_named(const struct pr_conf_node *nodes, size_t n, const char *name);
struct pr_conf_node pr_conf_node_copy(struct pr_arena *arena, const struct pr_conf_node *n);
/* An admin address as "unix:PATH" or "HOST:PORT", and back. Empty: none. */
void pr_conf_admin_print(const struct pr_hostport *at, struct pr_buf *out);
struct pr_hostport pr_conf_admin_parse(struct pr_arena *arena, struct pr_slice text);

#endif
