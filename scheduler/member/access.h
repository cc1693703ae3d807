/* access.h - changes of the cluster's record that say who may connect, and where: join tokens, the keys that have
 * joined, and a member's addresses. Pure.
 *
 * Borrows: the changed record is in the arena, and borrows from the old one and the edit. Thread: any. */
#ifndef PR_SCHEDULER_MEMBER_ACCESS_H
#define PR_SCHEDULER_MEMBER_ACCESS_H

#include "common/net/bus/keys.h"
#include "common/wire/cluster.h"

/* A token stays in the record for so long after it has expired, so that its holder can be told why it is refused. */
enum { ACCESS_EXPIRED_MS = 3600 * 1000 };

enum access_op {
    ACCESS_ADD_TOKEN,  /* token */
    ACCESS_DROP_TOKEN, /* token.hash */
    ACCESS_ADMIT,      /* keys; with by_token it uses up token.hash */
    ACCESS_REVOKE,     /* name: a key, or a node for all of its keys */
    ACCESS_UPDATE,     /* member: what it says of itself now */
};

struct access_edit {
    enum access_op op;
    uint64_t now_ms; /* wall clock */
    struct wire_join_token token;
    bool by_token;
    struct wire_admitted keys[PR_ROLE_NR];
    size_t n_keys;
    struct pr_slice name;
    struct wire_member member;
};

/* c->members must be the caller's own copy. Errors, with a static text: PR_EDENIED (the token), PR_ENOTFOUND,
 * PR_EEXIST, PR_ETOOBIG, PR_ECONFLICT. */
PR_MUST_USE int sched_access_apply(const struct access_edit *e, struct wire_cluster *c, struct pr_arena *arena,
                                   const char **ret_refusal);
/* Forgets the admission of schedulers that have become members, so that a removed one does not come back. */
void sched_access_tidy(struct wire_cluster *c, struct pr_arena *arena);

/* Why nobody may join in these roles with the token; NULL: somebody may. t NULL: it is unknown. */
const char *sched_access_token_refusal(const struct wire_join_token *t, unsigned roles, uint64_t now_ms);
/* NULL: there is none. The hash is compared in constant time. */
const struct wire_join_token *sched_access_token(const struct wire_cluster *c, const uint8_t *hash);
/* The admission of a scheduler with this name and key; NULL: there is none. */
const struct wire_admitted *sched_access_scheduler(const struct wire_cluster *c, struct pr_slice name,
                                                   struct pr_slice key);
/* True if the member's entry is not what it says of itself now. */
bool sched_access_is_outdated(const struct wire_member *entry, const struct wire_member *said);

#endif
