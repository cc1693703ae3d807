/* bus_internal.h - shared by the files of the bus; private to common/net. */
#ifndef PR_NET_BUS_INTERNAL_H
#define PR_NET_BUS_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <zmq.h>

#include "common/base/list.h"
#include "common/net/bus/bus_roster.h"
#include "common/net/bus/flood.h"
#include "common/net/bus/security.h"

/* ZeroMQ hands frames from thread to thread through pipes that ThreadSanitizer cannot see. A frame also arrives at its free
 * function: each race that has to be suppressed there holds up ZeroMQ's thread for a search through the sanitizer's history. */
#if defined(__has_feature)
#if __has_feature(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#define FRAME_LEAVES(bytes) __tsan_release(bytes)
#define FRAME_ARRIVES(bytes) __tsan_acquire(bytes)
#endif
#endif
#ifndef FRAME_LEAVES
#define FRAME_LEAVES(bytes) (void)sizeof(bytes)
#define FRAME_ARRIVES(bytes) (void)sizeof(bytes)
#endif

struct zap;

struct pr_bus_hub {
    void *zmq;
    pthread_mutex_t lock;
    struct pr_map bound; /* under lock: the addresses; the values mean nothing */
};
/* "inproc://ADDRESS" if a socket of this process has bound the address, else the address itself. */
void pr_bus_hub_way(struct pr_bus_hub *h, const char *address, struct pr_buf *out);
void pr_bus_hub_bound(struct pr_bus_hub *h, const char *address);

/* bus_roster.c */
struct bus_learned {
    pthread_mutex_t learning; /* guards the members up to `roster`; taken before the context's lock */
    struct pr_config *config;
    struct pr_log *log;
    enum pr_role role;
    char *local_scheduler;
    bool stored, told_no_key;
    struct pr_roster *roster; /* changed under both locks */
    struct pr_map keys;       /* under the context's lock: public key -> struct pr_allowed */
    atomic_uint changes;
    atomic_uint_fast64_t keys_due_ms; /* until then, `keys` is not known yet */
    void (*stop)(void *data);
    void *stop_data;
};
void pr_learned_init(struct bus_learned *l);
void pr_learned_fini(struct bus_learned *l);
/* Under the context's lock. */
bool pr_learned_key(const struct bus_learned *l, const char *key, struct pr_allowed *ret);
/* Sets only the key. */
bool pr_learned_endpoint(const struct bus_learned *l, const char *address, struct pr_secured_endpoint *ret);

struct pr_bus_ctx {
    struct bus_learned learned;
    void *zmq;
    struct pr_bus_hub *hub; /* NULL: zmq is our own */
    pthread_mutex_t lock;
    struct pr_security *security; /* under lock; NULL: sockets are not secured */
    struct pr_map peers;          /* under lock: public key -> struct pr_allowed, set by pr_bus_ctx_peers */
    atomic_uint generation;       /* changes with security and peers: sockets then check their senders again */
    struct pr_map names;          /* under lock: what nodes are called -> what is known of it (bus_name.c) */
    atomic_uint monitors;         /* numbers the monitors' addresses */
    atomic_uint connects[64];     /* by a hash of the address: sockets that have connected to it */
    struct zap *zap;              /* NULL: no socket needs it yet */
    atomic_uint_fast64_t refused[PR_BUS_REFUSED_NR], denied;
    pr_bus_refused_fn on_refused; /* under lock */
    void *on_refused_data;
    uint64_t last_report_ms; /* under lock */
    uint64_t unreported;
    void (*on_lost)(void *data, struct pr_bus *bus);
    void *attached, (*free_attached)(void *data);
    uid_t role_users[PR_ROLE_DELIVERER + 1]; /* bus_roles.c; 0: the role has none */
};

/* Is the key listed for one of these roles? Any thread. */
enum pr_bus_refused pr_ctx_admit(struct pr_bus_ctx *c, const char *key, unsigned roles, struct pr_allowed *ret);
/* Counts a refusal, and reports at most one a second. Any thread. where: address of the peer or the socket; a: NULL if unknown. */
void pr_ctx_refuse(struct pr_bus_ctx *c, enum pr_bus_refused why, const char *where, const struct pr_allowed *a);
bool pr_ctx_secured(struct pr_bus_ctx *c);
/* Our key pair and the table's entry for the address. False: there is none. */
bool pr_ctx_endpoint(struct pr_bus_ctx *c, const char *address, struct pr_key_pair *ret_own,
                     struct pr_secured_endpoint *ret);
uint32_t pr_ctx_frames_per_s(struct pr_bus_ctx *c);

/* Starts the thread that answers ZAP requests until the context is terminated. Call it before the first socket binds. */
PR_MUST_USE int pr_zap_start(struct pr_bus_ctx *c, struct zap **ret);
/* Waits for the thread. Without a hub, call it after zmq_ctx_term has started in another thread, or has returned. */
void pr_zap_join(struct zap *z);

struct pr_bus_msg {
    zmq_msg_t peer, frames[2];
    struct pr_allowed *on_behalf; /* the lane whose message a scheduler has passed on; or NULL */
    unsigned only_roles;          /* PR_ROLE_BIT of the user that has sent it; 0: that user has no role */
};

static inline bool pr_bus_msg_may_be(const struct pr_bus_msg *m, enum pr_role role)
{
    return m->only_roles == 0 || (m->only_roles & PR_ROLE_BIT(role)) != 0;
}

enum bus_state { BUS_CONNECTING, BUS_REFUSED, BUS_UP };

/* Options of a socket; zero means the default. */
struct bus_options {
    const char *address;
    struct pr_slice identity;  /* connects when not empty, else binds */
    const char *server_key;    /* for a DEALER: used instead of the key in the context's table */
    uint64_t frame_max;        /* bytes; PR_BUS_MSG_MAX */
    int unacknowledged_ms;     /* a connection whose data has waited so long for TCP's acknowledgement ends */
    int reconnect_ms, reconnect_max_ms;
    /* Of a DEALER that expects no messages: any thread that holds this lock may send. The loop holds it in on_msg. */
    pthread_mutex_t *shared;
    pr_bus_recv_fn on_msg;
    void *data;
};

/* A sender, as this socket has checked it. */
struct bus_sender {
    unsigned generation; /* the context's, when it was checked */
    bool admitted;
    struct pr_allowed who;
    struct pr_flood flood;
};

struct pr_bus {
    struct pr_bus_ctx *ctx;
    void *socket;
    pthread_mutex_t *shared; /* see bus_options */
    bool router, draining, closing, secured, guarded /* guarded: the watchdog's handles are open */;
    uv_poll_t poll;
    uv_idle_t idle;
    uv_timer_t timer; /* the watchdog's */
    uv_poll_t monitor_poll;
    void *monitor;
    unsigned handles;
    pr_bus_recv_fn on_msg;
    void *data;
    struct pr_bus_counts counts;
    void (*on_closed)(void *data);
    void *on_closed_data;
    char *address;
    /* A DEALER whose address has a name (bus_name.c). */
    bool named, looking;
    char *endpoint; /* what the name stands for at present; NULL: not known yet */
    uint64_t moved_ms;
    uv_getaddrinfo_t lookup;
    int role_directory; /* bus_roles.c: `endpoint` leads through this descriptor; 0: none */
    /* The rest is for bus_guard.c. */
    bool also_plain; /* it was bound without keys first: pr_bus_bind_secured */
    unsigned roles, generation;
    char *server_key; /* given by the caller; NULL: use the table's */
    struct pr_key_pair own;
    char used_key[PR_KEY_TEXT + 1];
    enum bus_state state;
    bool hung_up; /* the node has ended a handshake without a word, and none has succeeded since */
    bool lost;    /* on_lost is due */
    uint64_t tried_ms;
    struct pr_map senders; /* public key -> struct bus_sender */
    uint32_t frames_per_s;
    uint64_t now_ms;       /* time of this turn */
};

PR_MUST_USE int pr_bus_open(struct pr_bus_ctx *c, uv_loop_t *loop, const struct bus_options *o, struct pr_bus **ret,
                            char **reterr_text);
/* Around what the loop does with the socket. */
void pr_bus_enter(struct pr_bus *b);
void pr_bus_leave(struct pr_bus *b);
void pr_bus_on_poll(uv_poll_t *h, int status, int events);
void pr_bus_on_idle(uv_idle_t *h);
/* One of its handles or requests is over; the last one frees it. */
void pr_bus_release(struct pr_bus *b);

/* --- names (bus_name.c) --- */

bool pr_bus_has_name(const char *address);
void pr_bus_names_free(struct pr_bus_ctx *c);
/* Connects when the name is found. Does nothing if that is under way, or was a moment ago. */
void pr_bus_look_up(struct pr_bus *b);

/* --- secured sockets (bus_guard.c) --- */

/* Sets the keys. Returns errors like pr_bus_open. */
PR_MUST_USE int pr_bus_guard_options(struct pr_bus *b, const struct bus_options *o, const char **reterr_why);
/* Starts the monitor. Call it before the socket binds or connects, so that no event is missed. */
PR_MUST_USE int pr_bus_guard_monitor(struct pr_bus *b);
PR_MUST_USE int pr_bus_guard_start(struct pr_bus *b, uv_loop_t *loop);
void pr_bus_connect_anew(struct pr_bus *b);
/* May this message pass? If not, it is counted and reported. */
bool pr_bus_guard_admits(struct pr_bus *b, struct pr_bus_msg *m);
void pr_bus_guard_close(struct pr_bus *b, uv_close_cb on_closed);
void pr_bus_guard_free(struct pr_bus *b);

/* bus_roles.c. False: errno says why. */
bool pr_bus_roles_bind(struct pr_bus *b);
void pr_bus_roles_connect(struct pr_bus *b);
bool pr_bus_roles_admit(struct pr_bus *b, struct pr_bus_msg *m);

#endif
