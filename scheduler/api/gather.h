/* gather.h - a handler asks other nodes' admin APIs, all at once and in the name of its caller, who must have been
 * checked. Its worker is replaced meanwhile, so nodes that ask each other cannot block each other.
 *
 * Owns: the answers, until sched_gather_fini. Thread: an HTTP worker. Errors: none; what is missing is named. */
#ifndef PR_SCHEDULER_API_GATHER_H
#define PR_SCHEDULER_API_GATHER_H

#include "common/net/client/calls.h"
#include "scheduler/api/context.h"

/* ---- forward.c: one node ---- */

struct forward_wish;
/* That node's answer is ours. */
void sched_forward_answer(struct node *n, const struct forward_wish *w, const struct pr_http_request *req,
                          struct pr_http_response *out);
/* The same for the node that leads the shard. Answers as sched_api_say_leader if there is none, or if the request was
 * passed on already. */
void sched_forward_to_leader(struct node *n, uint32_t shard, const struct pr_http_request *req,
                             struct pr_http_response *out);

enum pr_http_hop sched_forward_hop(const struct pr_http_request *req);

struct forward {
    struct pr_arena arena;
    const char *node;
    struct pr_http_pending pending; /* pending.answer is the node's, or an error reply that says why it has none */
    bool reached;
};
struct forward_wish {
    struct pr_slice node;
    struct pr_slice method, target, body; /* method empty: those of the request, without its `node` */
    bool last;                            /* the node must not pass it on */
    bool same_version;                    /* otherwise it is asked in version 1 */
    bool for_node;                        /* the caller will not see the answer, so its token is not passed on */
    uint64_t wait_ms;                     /* 0: as the request says, or the usual time */
    const char *parameter, *value;        /* replaces one of the query; or NULL */
};
/* f is all zero. Between these two calls the worker counts as away. If the node answers 429, so does the request:
 * the rest would look like a whole answer. */
void sched_forward_start(struct forward *f, struct node *n, const struct pr_http_request *req,
                         const struct forward_wish *w);
void sched_forward_wait(struct forward *f, const struct pr_http_request *req);
void sched_forward_fini(struct forward *f);

/* ---- gather.c: many nodes ---- */

struct gather_wish {
    struct pr_bits shards;
    struct pr_slice target; /* of a GET, to which shards=BITS is added */
    bool any_replica;       /* if the leader does not answer, other replicas are asked */
    bool same_version;      /* as in forward_wish */
    bool for_node;          /* likewise */
};
struct gathered {
    struct forward **parts; /* the answers with status 200; pending.answer.shards says what each covers */
    size_t n, cap;
    struct pr_bits missing;
};
/* Asks the leaders of these shards, but never this node: read what it has before, and leave that out. */
void sched_gather_shards(struct node *n, const struct pr_http_request *req, const struct gather_wish *w,
                         struct gathered *ret);
void sched_gather_fini(struct gathered *g);

/* The other side: true if the query has `shards` (add the word to the route). The handler then reads only its own
 * replicas of these, and says which it has covered. If the value is malformed, the set is empty. */
bool sched_gather_is_asked(const struct pr_http_request *req, struct pr_bits *ret_shards);
void sched_gather_say_covered(const struct pr_bits *shards, uint32_t end, struct pr_http_response *out);

/* Appends a JSON array of the numbers. */
void sched_gather_write_shards(const char *key, const struct pr_bits *shards, struct pr_buf *b);
struct pr_bits sched_gather_uncovered(const struct pr_bits *covered, uint32_t end);

#endif
