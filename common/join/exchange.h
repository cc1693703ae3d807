/* exchange.h - the request of a newcomer and the scheduler's answer, as JSON on a channel.
 *
 * Borrows: decoded texts are in the arena. Thread: any that may block. Errors: PR_EPARSE, and those of channel.h. */
#ifndef PR_JOIN_EXCHANGE_H
#define PR_JOIN_EXCHANGE_H

#include "common/base/arena.h"
#include "common/conf/config.h"
#include "common/join/channel.h"

struct pr_join_request {
    const char *secret;
    const char *node;
    const char *keys[PR_ROLE_NR];         /* public, by role; NULL: it does not ask for that role */
    uint64_t cluster_id, id, incarnation; /* of a scheduler that is a member, as far as it knows; otherwise 0 */
};

enum pr_join_status {
    PR_JOIN_ADMITTED,
    PR_JOIN_FORMING,   /* there is no cluster yet; the roster has only the node that answers */
    PR_JOIN_GONE,      /* the member that asks has been removed */
    PR_JOIN_ELSEWHERE, /* text: the address of the scheduler that can decide */
    PR_JOIN_LATER,     /* text: why nobody can decide now */
    PR_JOIN_REFUSED,   /* text: why */
    PR_JOIN_STATUS_NR,
};

/* Texts that are absent are NULL. */
struct pr_join_answer {
    enum pr_join_status status;
    const char *text;
    const char *roster;
    const char *allowed, *admin_token; /* for a scheduler: the content of these files (common/conf/joined.h) */
    const char *own_host;              /* not sent: the client's own IP address on this connection */
};

PR_MUST_USE int pr_join_request_parse(struct pr_slice text, struct pr_arena *arena, struct pr_join_request *ret);
unsigned pr_join_request_roles(const struct pr_join_request *r);
void pr_join_answer_print(const struct pr_join_answer *a, struct pr_buf *out);

/* Asks at a join port, and follows ELSEWHERE. PR_EDENIED: that scheduler does not know the token. The text is static.
 */
PR_MUST_USE int pr_join_ask(const struct pr_hostport *at, const struct pr_join_request *r, struct pr_arena *arena,
                            struct pr_join_answer *ret, const char **reterr_text);

#endif
