/* milter_pool.h - the connections of one loop thread to one milter. A call borrows a connection; a call that only waits for
 * its client can lose it to another one, because a milter can be told everything again.
 *
 *   begin --> (began) --> packet* --> end
 *                  \--> lost: answer by the default action, or begin again
 *
 * Owns: connections, the milter's addresses. Borrows: calls until end, lost or pool_unref. Thread: that of its loop.
 * Reentrancy: callbacks come from the loop only; they may call the pool. Errors: as text in lost. */
#ifndef PR_INGRESS_SHELL_MILTER_POOL_H
#define PR_INGRESS_SHELL_MILTER_POOL_H

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/conf/config.h"
#include "ingress/protocol/milter_talk.h"

struct worker;
struct milter_pool;
struct milter_line;
struct milter_call;

struct milter_call_ops {
    /* The call has a connection now; as ING_MILTER_CALL_READY. */
    void (*began)(struct milter_call *call);
    /* A complete packet, borrowed until return. An error closes the connection; lost follows. */
    int (*packet)(struct milter_call *call, struct pr_slice packet);
    /* There is room for more output, after milter_call_full. */
    void (*drained)(struct milter_call *call);
    /* While the call waited: it has no connection any more. */
    void (*lost)(struct milter_call *call, const char *why);
};

struct milter_call {
    const struct milter_call_ops *ops;
    struct milter_pool *pool;
    struct milter_line *line; /* NULL: none. It can become NULL whenever the call waits for nothing */
    struct pr_list link;      /* in the pool: callers in the queue, or those with a connection, longest unused first */
    pr_mono until;            /* when the wait ends */
    bool waits;               /* for a connection, or for an answer */
};

/* Adds itself to the worker's list, until it is freed. delegates: a policy server, whose packets are answers of
 * ingress/core/delegation.h. */
struct milter_pool *ing_milter_pool_new(struct worker *w, struct pr_config *config, const struct pr_conf_milter *conf, bool delegates);
struct milter_pool *ing_milter_pool_ref(struct milter_pool *p);
void ing_milter_pool_unref(struct milter_pool *p);
const struct pr_conf_milter *ing_milter_pool_conf(const struct milter_pool *p);
/* What the milter wanted last; version 0: not known. */
uint32_t ing_milter_pool_wishes(const struct milter_pool *p, uint32_t *ret_version);
/* From the node in the worker's list. */
struct milter_pool *ing_milter_pool_of(struct pr_list *link);
/* Label in metrics. */
unsigned ing_milter_pool_label(const struct milter_pool *p);
void ing_milter_pool_tick(struct milter_pool *p, pr_mono now);
/* Call this at the end of a loop turn: finds connections for calls in the queue. */
void ing_milter_pool_flush(struct milter_pool *p);

void ing_milter_call_init(struct milter_call *c, struct milter_pool *p, const struct milter_call_ops *ops);
enum milter_call_state {
    ING_MILTER_CALL_READY,  /* the call has a connection, to a milter that knows nothing yet except its options */
    ING_MILTER_CALL_WAIT,   /* began or lost will follow */
    ING_MILTER_CALL_FAILED, /* the milter did not answer a moment ago */
};
enum milter_call_state ing_milter_call_begin(struct milter_call *c);
/* Sends, and waits so long for an answer. 0: none is expected yet. */
void ing_milter_call_send(struct milter_call *c, struct pr_slice bytes, uint64_t timeout_ms);
/* The answer has come, and the client has the next word. */
void ing_milter_call_rest(struct milter_call *c);
/* True: wait for drained before sending more. */
bool ing_milter_call_full(struct milter_call *c);
struct ing_milter_options *ing_milter_call_options(const struct milter_call *c);
/* Gives the connection back, if there is one, and leaves the queue. No callback follows. Idempotent.
 * reusable: the other side would take the next client on this connection; otherwise it is closed. */
void ing_milter_call_end(struct milter_call *c, bool reusable);

/* Which milters do not answer, for the probes: written by the loop threads when that changes.
 *
 * Owns: its texts. Thread: any. */
struct milter_board;
struct milter_board *ing_milter_board_new(void);
void ing_milter_board_free(struct milter_board *b);
/* why NULL: it answers this thread again, or is no longer used. */
void ing_milter_board_set(struct milter_board *b, uint32_t thread, const char *milter, const char *why);
/* Appends "without rspamd: connection refused, ..."; nothing if all answer. */
void ing_milter_board_text(struct milter_board *b, struct pr_buf *out);

#endif
