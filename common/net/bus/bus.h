/* bus.h - ZeroMQ sockets inside a uv loop: a ROUTER that binds (scheduler) or a DEALER that connects to one node (ingress,
 * deliverer). Frames: header (protobuf, see common/wire) and an optional payload of raw bytes.
 *
 * A successful send does not mean delivery: rely on the application's acknowledgements. Credit is the only flow
 * control, so high-water marks are off. The descriptor is edge-triggered, so only bus.c may read it.
 *
 * Once the context has keys (pr_bus_ctx_secure) every socket uses CURVE. Its address must be in the security table, and
 * a client needs a listed key in a role that the socket accepts (ZAP, ZeroMQ RFC 27). Each message then carries the
 * identity of its sender. If a key is removed from the list, its frames are dropped at once, although the connection
 * stays open. After a refusal the client connects again, which ZeroMQ 4.3.4 alone would not do.
 *
 * Owns: socket, poll handles. Thread: that of its loop; pr_bus_msg_* any. Errors: see each. */
#ifndef PR_NET_BUS_H
#define PR_NET_BUS_H

#include <stdbool.h>
#include <uv.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/shared.h"
#include "common/base/slice.h"
#include "common/net/bus/keys.h"

struct pr_security; /* security.h */

enum { PR_BUS_MSG_MAX = 4 * 1024 * 1024, PR_BUS_PEER_MAX = 64 };

/* The process-wide ZeroMQ context. Create it before the threads, and free it after the last socket. */
struct pr_bus_ctx;
struct pr_bus_ctx *pr_bus_ctx_new(unsigned io_threads);
/* For several contexts of one process: what one of them has bound, the others reach without a copy and without the kernel. Such
 * sockets are not secured. The hub outlives them. */
struct pr_bus_hub;
struct pr_bus_hub *pr_bus_hub_new(void);
void pr_bus_hub_free(struct pr_bus_hub *h);
struct pr_bus_ctx *pr_bus_ctx_new_in(struct pr_bus_hub *h);
void pr_bus_ctx_free(struct pr_bus_ctx *c);

enum pr_bus_refused {
    PR_BUS_ADMITTED,
    PR_BUS_REFUSED_HANDSHAKE,   /* no CURVE, a wrong server key, or not ZeroMQ at all */
    PR_BUS_REFUSED_UNKNOWN_KEY, /* not listed */
    PR_BUS_REFUSED_ROLE,        /* listed, but not for this socket */
    PR_BUS_REFUSED_REVOKED,     /* the connection was accepted, but its key is no longer listed */
    PR_BUS_REFUSED_SPOOFED,     /* the message names another sender than its key */
    PR_BUS_REFUSED_FLOOD,       /* a message above the limit of messages per second */
    PR_BUS_REFUSED_BY_NODE,     /* on our side: the node that we connect to refuses us */
    PR_BUS_REFUSED_NR,
};
extern const char *const pr_bus_refused_names[PR_BUS_REFUSED_NR + 1]; /* NULL at the end */

struct pr_bus_refusal {
    enum pr_bus_refused why;
    const char *where;      /* address of the peer, or of our socket if the peer's is unknown */
    const char *role, *node; /* as listed; NULL: unknown */
    uint64_t unreported;    /* number of refusals since the last report that were not reported */
};
/* Called at most once a second, on any thread and under a lock: log it and return. */
typedef void (*pr_bus_refused_fn)(void *data, const struct pr_bus_refusal *r);

/* Takes over s in any case. Call it before the first socket is made, and again when keys or the list have changed:
 * running sockets then follow, and lanes connect again if their own key or that of their node has changed. A bound socket
 * uses a changed key of our own only after it was closed and opened again. PR_EIO: the thread could not be started. */
PR_MUST_USE int pr_bus_ctx_secure(struct pr_bus_ctx *c, struct pr_security *s);
/* Sets the schedulers that are accepted in addition to those in the security table. Replaces the previous list; copied. Any thread. */
void pr_bus_ctx_peers(struct pr_bus_ctx *c, const struct pr_allowed *list, size_t n);
void pr_bus_ctx_watch(struct pr_bus_ctx *c, pr_bus_refused_fn on_refused, void *data);
/* Counts since the start. Any thread. */
void pr_bus_ctx_refused(const struct pr_bus_ctx *c, uint64_t ret[PR_BUS_REFUSED_NR]);
/* How often a node that has the expected key has not accepted ours. Any thread. */
uint64_t pr_bus_ctx_denied(const struct pr_bus_ctx *c);

/* A received message with both frames. Borrowed slices live until pr_bus_msg_free (any thread). */
struct pr_bus_msg;
struct pr_slice pr_bus_msg_peer(const struct pr_bus_msg *m); /* routing id; ROUTER only */
const char *pr_bus_msg_address(const struct pr_bus_msg *m); /* the IP address that it came from; NULL: unknown */
struct pr_slice pr_bus_msg_header(const struct pr_bus_msg *m);
struct pr_slice pr_bus_msg_payload(const struct pr_bus_msg *m); /* empty if there was none */
/* A reference to the payload, which outlives the message. */
struct pr_shared *pr_bus_msg_share(struct pr_bus_msg *m);
/* Role and node of the key that opened the connection. False: the socket is not secured. node is borrowed from m. */
bool pr_bus_msg_sender(const struct pr_bus_msg *m, enum pr_role *ret_role, struct pr_slice *ret_node);
/* May the holder of that key use this node_id? It must be the node that the key is bound to, alone or followed by
 * "/MACHINE". True on a socket that is not secured. */
bool pr_bus_msg_is_from(const struct pr_bus_msg *m, enum pr_role role, struct pr_slice node_id);
/* The routing id under which a scheduler passes this message on to another one. There it counts as sent with the key that
 * it has here, which must be listed there too. Different senders need different numbers. */
void pr_bus_msg_stand_in(const struct pr_bus_msg *m, uint64_t number, struct pr_buf *out);
void pr_bus_msg_free(struct pr_bus_msg *m);

struct pr_bus;
/* Takes over the message. */
typedef void (*pr_bus_recv_fn)(void *data, struct pr_bus *bus, struct pr_bus_msg *msg);
/* on_lost is called with the data of each DEALER of this context whose connection has ended, after its last message. Call
 * this before the first socket is made. */
void pr_bus_ctx_on_lost(struct pr_bus_ctx *c, void (*on_lost)(void *data, struct pr_bus *bus));
/* What the threads of this context share; it is freed with the context. Attach it once, before they start. */
void pr_bus_ctx_attach(struct pr_bus_ctx *c, void *data, void (*free_data)(void *data));
void *pr_bus_ctx_attached(const struct pr_bus_ctx *c); /* NULL: nothing */

/* address: ipc:///path or tcp://host:port; with a name for host it binds on all addresses of the machine. PR_EDENIED:
 * the context is secured, and its table does not have this address. */
PR_MUST_USE int pr_bus_bind(struct pr_bus_ctx *c, uv_loop_t *loop, const char *address, pr_bus_recv_fn on_msg, void *data,
                            struct pr_bus **ret, char **reterr_text);
/* identity: routing id (<= PR_BUS_PEER_MAX bytes, not starting with NUL). Reconnects by itself for ever. */
PR_MUST_USE int pr_bus_connect(struct pr_bus_ctx *c, uv_loop_t *loop, const char *address, struct pr_slice identity,
                               pr_bus_recv_fn on_msg, void *data, struct pr_bus **ret, char **reterr_text);

/* Copies the header and takes over payload's memory. payload may be NULL or empty, and is empty afterwards in any case.
 * peer: routing id for a ROUTER, ignored for a DEALER. PR_EUNAVAIL: no such peer, or not connected. ZeroMQ's queue has
 * no limit; the callers' credit limits it. */
PR_MUST_USE int pr_bus_send(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, struct pr_buf *payload);
/* As pr_bus_send for a DEALER, but with a payload that is not copied: free_fn gets it back in any case, on any thread. */
typedef void pr_bus_free_fn(void *bytes, void *hint);
PR_MUST_USE int pr_bus_send_given(struct pr_bus *b, struct pr_slice header, void *bytes, size_t len, pr_bus_free_fn *free_fn, void *hint);
/* As pr_bus_send, with a payload that is not copied. Takes a reference of its own. */
PR_MUST_USE int pr_bus_send_shared(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, struct pr_shared *payload);

/* Counts and reports a message that names another sender than its key. */
void pr_bus_spoofed(struct pr_bus *b, const struct pr_bus_msg *m);

struct pr_bus_counts {
    uint64_t sent, received, dropped /* malformed: frames, header, routing id */;
};
void pr_bus_count(const struct pr_bus *b, struct pr_bus_counts *ret);
/* The address it is bound to, with the real port instead of `*`. False if it does not fit into out. */
bool pr_bus_endpoint(const struct pr_bus *b, char *out, size_t size);
/* May be called inside on_msg. Nothing is received any more; queued messages have 2 s to be sent (pr_bus_ctx_free waits for that). */
void pr_bus_close(struct pr_bus *b, void (*on_closed)(void *data), void *data);

#endif
