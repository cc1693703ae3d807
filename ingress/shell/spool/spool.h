/* spool.h - the way of a message to the queue, one per loop thread: a link to each scheduler node (control and bulk
 * lane), choice of a shard, batches, parts of large bodies, resends until the answer is known.
 *
 *   upload_open -> upload_append* -> upload_commit -> owner.committed
 *                       |                |
 *                       +-> owner.space  +-> upload_abort: the owner no longer waits
 *                       +-> owner.lost
 *
 * Owns: sockets, uploads, their memory (counted in the budget). Borrows: owners, until upload_abort or committed.
 * Thread: that of its loop. Reentrancy: owner callbacks come from the loop, never from inside a call into the spool;
 * they may call the spool. Errors: the state of the queue is reported as enum ing_spool_status. */
#ifndef PR_INGRESS_SHELL_SPOOL_H
#define PR_INGRESS_SHELL_SPOOL_H

#include <uv.h>

#include "common/base/log.h"
#include "common/conf/config.h"
#include "common/link/notes.h"
#include "common/mailauth/dkim/hash.h"
#include "common/net/bus/bus.h"
#include "common/wire/messages.h"
#include "ingress/cluster/handover.h"
#include "ingress/cluster/rate_book.h"
#include "ingress/core/session.h"
#include "ingress/shell/spool/budget.h"
#include "ingress/shell/metrics.h"

struct spool;
struct upload;

struct spool_owner {
    /* There is room for another chunk after upload_append returned false. */
    void (*space)(void *owner);
    /* Before commit: the queue has lost the parts. The owner must call upload_abort. */
    void (*lost)(void *owner, enum ing_spool_status status);
    /* After commit: the milters have agreed, and the queue gets the message. May be NULL. */
    void (*agreed)(void *owner);
    /* The upload ends with this call. id is borrowed until return. */
    void (*committed)(void *owner, enum ing_spool_status status, struct pr_slice id);
    /* So it does with this one: milters or rules refuse the message. Not used if there are none. */
    void (*refused)(void *owner, const struct ing_verdict *verdict);
};

struct spool_options {
    struct pr_bus_ctx *ctx;
    const struct pr_conf_node *nodes; /* borrowed until return */
    size_t n_nodes;
    struct pr_slice node_id; /* borrowed until return */
    struct pr_slice http;    /* where this process serves its metrics; borrowed */
    uint64_t boot_id;
    uint32_t lane, lanes;
    struct budget *budget;   /* borrowed */
    struct pr_metrics *metrics;
    struct pr_log *log;
    const struct spool_owner *owner;
    void (*on_intake)(void *data, enum ing_intake intake); /* called when it changes */
    void (*on_rate_grant)(void *data, const struct wire_rate_grant *grant); /* borrowed until return */
    void (*on_notes)(void *data, const struct wire_notes *notes);           /* likewise */
    void (*sender_faults)(void *data, struct pr_buf *out); /* what all nodes should know; NULL: another lane says it */
    void *data;
};

PR_MUST_USE int ing_spool_new(uv_loop_t *loop, const struct spool_options *o, struct spool **ret);
/* Sets another list of nodes; links to nodes that stay are kept. */
void ing_spool_set_nodes(struct spool *sp, const struct pr_conf_node *nodes, size_t n);
/* For what goes into envelopes (describe.c), and for packing. Without it neither happens. Borrowed until the next call. */
void ing_spool_set_config(struct spool *sp, const struct pr_config *config);
/* No upload may be left. on_closed is called from the loop, after the spool is freed. */
void ing_spool_close(struct spool *sp, void (*on_closed)(void *data), void *data);

enum ing_intake ing_spool_intake(const struct spool *sp);
/* Number of shards that take mail now; *ret_shards: of those that are not closed. */
size_t ing_spool_writable(const struct spool *sp, size_t *ret_shards);
/* Number of hand-overs without an answer, including those that wait for a leader. */
size_t ing_spool_pending(const struct spool *sp);
/* Age of the oldest unanswered hand-over. */
uint64_t ing_spool_oldest_us(const struct spool *sp);
/* The same for the quickest of the shards that take mail, if there are any. */
uint64_t ing_spool_quickest_us(const struct spool *sp);
/* Call this at the end of a loop turn: sends what was gathered. */
void ing_spool_flush(struct spool *sp);
/* Call this about ten times a second: heartbeats, resends, silent nodes. */
void ing_spool_tick(struct spool *sp);
/* True: a slow tick is enough (common/base/tick/tick.h). */
bool ing_spool_may_rest(const struct spool *sp);

/* The shard that counts a name, and the node that leads it (ingress/cluster/rate_book.h). */
uint32_t ing_spool_rate_shard(const struct spool *sp, struct pr_slice name);
bool ing_spool_rate_tally(struct spool *sp, uint32_t shard, uint64_t *ret_term);
/* The spool configures and flushes it; the caller frees it when the spool has closed. */
struct pr_customers *ing_spool_customers(const struct spool *sp);
/* Borrows the spool. The caller passes it the answers of on_notes, and frees it. */
struct pr_notes *ing_spool_notes_new(struct spool *sp);
/* Call this about ten times a second. */
void ing_spool_notes_tick(struct spool *sp, struct pr_notes *n);
void ing_spool_rate_send(struct spool *sp, const struct wire_rate_req *req);

struct upload *ing_upload_open(struct spool *sp, void *owner, uint64_t size_hint);
/* Call before the first byte: uses these callbacks instead of those in the spool's options. */
void ing_upload_own(struct upload *u, const struct spool_owner *ops);
/* Call before the first byte: uses the caller's token, so that the caller can send the message again. The same token
 * leads to the same shard, so the queue recognises it (during its life) and answers with the first id, or with
 * ING_SPOOL_TAKEN if the first one had another fingerprint `request`. False: an upload with this token is under way here. */
bool ing_upload_bind(struct upload *u, const struct wire_token *token, uint64_t request, enum wire_key_life life);
/* Call before the first byte: the message goes to the shard that keeps the note with this key. */
void ing_upload_place(struct upload *u, struct pr_slice key);
/* Text for the Received field; lives as long as the upload. */
struct pr_slice ing_upload_token(const struct upload *u);
/* Call before the first byte: computes the body hash of DKIM (RFC 6376) on the way for a body too large to travel with
 * its jobs, so that the deliverer need not read it twice. */
void ing_upload_hash(struct upload *u, enum dkim_canon canon);
/* Call before the first byte: the milters judge the message before the queue hears of it, and may change it. They must have
 * been told its envelope, and live as long as the upload. What the envelope of upload_commit points to is then borrowed until
 * the upload has ended. False: no memory for a message of the announced size. */
struct milters;
PR_MUST_USE bool ing_upload_judge(struct upload *u, struct milters *milters, const struct pr_config *config);
/* Call before the commit: the message goes to this content filter first, a domain of routes[] that begins with filter:. NULL: to none.
 * The last call counts. Borrowed until the upload has ended. */
void ing_upload_filter(struct upload *u, const char *route);
/* Call before the commit: the envelope keeps this name, which is borrowed, and the login. */
void ing_upload_listener(struct upload *u, const char *name);
/* Instead of the commit: the message is accepted and nobody gets it (status OK), or it fails. */
void ing_upload_drop(struct upload *u, enum ing_spool_status status);
/* The message has passed all stages; only the queue's answer is missing. */
bool ing_upload_is_queued(const struct upload *u);
/* Call before each piece, with its length. Not NULL: write there whose dictionaries the message may use (ingress/core/scope.h), if
 * that is certain by now. Pieces without a scope stay plain. */
struct pr_buf *ing_upload_scope(struct upload *u, size_t len);
/* Call for each piece but the last: how much of it to append. The rest begins the next piece, so that what several messages have in
 * common is cut alike in all of them. */
size_t ing_upload_cut(struct upload *u, struct pr_slice piece);
/* Takes the bytes. False: no more before owner.space. */
bool ing_upload_append(struct upload *u, struct pr_buf *chunk);
/* Takes the bytes; borrows the envelope until return. */
void ing_upload_commit(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last);
/* Ends the upload; no callback follows. */
void ing_upload_abort(struct upload *u);

#endif
