/* link.h - the links of one lane, of an ingress or a deliverer, to the scheduler nodes: two sockets each, control and
 * bulk.
 *
 *   1. The lane sends HELLO on control until HELLO_OK arrives, and then on bulk, which may connect later. The node
 *      drops what arrives on a socket that it does not know.
 *   2. HELLO_OK then keeps coming and says which shards the node leads. The lane sends a heartbeat every second. Both
 *      carry the number of frames before them, because a connection that is restored by itself may have lost some.
 *   3. After a lost connection, lost frames or silence, or if the node has forgotten the lane, both sides may have a
 *      different state, and the link begins again. Other links are not affected.
 *   4. While the direct link is cut, it goes through another node (common/wire/detour.h).
 *   5. The heartbeats of lane 0 name the roster that the process has, and a node with a newer one sends it. All lanes
 *      have links to the listed nodes and to those of the roster.
 *   6. A link without traffic pauses step 2 (idle.h).
 *
 * Owns: sockets. Thread: that of its loop. Errors: reported to the callbacks; a link keeps trying. */
#ifndef PR_LINK_LINK_H
#define PR_LINK_LINK_H

#include "common/base/log.h"
#include "common/base/metrics.h"
#include "common/conf/config.h"
#include "common/net/bus/bus_roster.h"
#include "common/wire/detour.h"
#include "common/wire/messages.h"

enum { PR_LINKS_MAX = 128 };

enum pr_link_loss {
    PR_LINK_SILENT,
    PR_LINK_DISCONNECTED,
    PR_LINK_FORGOTTEN,
    PR_LINK_FRAMES_LOST,
    PR_LINK_RENEWED,
    PR_LINK_RESTARTED,
    PR_LINK_VERSION,
    PR_LINK_DETOUR,
    PR_LINK_DIRECT,
    PR_LINK_MOVED,
    PR_LINK_UNLISTED,
    PR_LINK_LOSS_NR,
};
extern const char *const pr_link_loss_names[PR_LINK_LOSS_NR];

struct pr_link {
    struct pr_links *set;
    uint32_t node; /* its index; when all are used, a new node gets that of one which is gone */
    char *name, *address, *bulk_address;
    unsigned session;
    bool up, bulk_up;
    uint64_t answered; /* as in struct wire_heartbeat */
    /* private */
    struct pr_bus *control, *bulk, *scout;
    struct wire_detour detour;
    struct {
        bool is;
        unsigned first_ups; /* of lane 0's link, when it began */
        pr_mono used, asked;
    } idle;
    bool bulk_used; /* since the last heartbeat */
    unsigned ups;   /* how often it has come up */
    bool unlisted;  /* no longer in the configuration or the roster: no sockets */
    bool too_old;   /* the node is refused; it does not know that, and goes on sending */
    bool broken;    /* the tick opens new sockets, because of `loss` */
    enum pr_link_loss loss;
    uint64_t boot_id;        /* of the node; 0: not known yet */
    uint64_t sources_told;   /* the digest of the last list of sources in a HELLO */
    pr_mono next_sources;    /* when that list is sent again */
    uint64_t sent, received; /* frames on control: sent since our last HELLO; received since the node knows us */
    pr_mono heard, last_beat, next_hello, next_bulk_hello, next_heartbeat, next_open, next_version_log;
};

/* What differs between an ingress and a deliverer. Messages and what they point to are borrowed until return. */
struct pr_link_role {
    enum wire_role role;
    const char *name, *traffic; /* "This NAME cannot reach ... TRAFFIC through ..." */
    /* A link that begins again gets new sockets and a new identity, so that no frame of the old session arrives, and
     * also begins again when this process has stood still. */
    bool renews;
    uint32_t silence_ms;    /* without a frame from the node, the link is lost */
    uint32_t hello_ms;      /* between HELLOs until they are answered */
    uint32_t bulk_hello_ms; /* afterwards: on bulk they serve as heartbeats */
    struct {
        unsigned messages, peers, dropped; /* ids */
        unsigned undecoded, lost;          /* labels of `dropped` */
    } metrics;
    /* Add to the message that is about to be sent. Either may be NULL. */
    void (*hello)(void *data, struct wire_hello *h, struct pr_arena *arena);
    void (*heartbeat)(void *data, const struct pr_link *l, struct pr_buf *sender_faults);
    /* restarted: the node has another boot id than when the link was up last. */
    void (*up)(void *data, struct pr_link *l, const struct wire_hello_ok *h, bool restarted);
    void (*down)(void *data, struct pr_link *l, enum pr_link_loss why, bool was_up);
    /* Each HELLO_OK on control while the link is up. */
    void (*shards)(void *data, struct pr_link *l, const struct wire_hello_ok *h);
    /* bulk_up has changed while the link is up. */
    void (*bulk)(void *data, struct pr_link *l);
    /* Called once a second in place of `shards` while the link is idle, and before. False: it must not be. May be NULL.
     */
    bool (*may_idle)(void *data, const struct pr_link *l, pr_mono now);
    /* Any other message. Takes over the frame. */
    void (*message)(void *data, struct pr_link *l, bool bulk, const struct wire_msg *m, struct pr_bus_msg *frame);
    /* Something has arrived, so the deadline may have changed; or a message could not be sent. Either may be NULL. */
    void (*arrived)(void *data);
    void (*unsent)(void *data);
    /* For the log, whose event names belong to the daemon. */
    void (*version_refused)(void *data, const struct pr_link *l, uint32_t version);
    void (*connect_failed)(void *data, const char *address, const char *error);
    void (*too_many)(void *data, const char *node);
};

/* Set the members up to `data`, and leave the others zeroed. What they point to is borrowed. Must not move. */
struct pr_links {
    const struct pr_link_role *role;
    struct pr_bus_ctx *ctx;
    uv_loop_t *loop;
    struct pr_log *log;
    struct pr_metrics *metrics;
    struct pr_slice node_id, http;
    uint64_t boot_id;
    uint32_t lane;
    void *data;

    struct pr_link links[PR_LINKS_MAX];
    uint32_t n;
    unsigned open_sockets;
    uint32_t unacked_ms;       /* for heartbeats; the role keeps it up to date */
    _Atomic unsigned n_wanted; /* nodes of the list and the roster; any thread */
    /* private */
    struct pr_arena arena;
    struct pr_conf_node *listed; /* in arena */
    size_t n_listed;
    unsigned roster_changes;
    pr_mono next_look; /* at the roster, which another thread may change */
    bool closed;
    struct pr_buf header;
    struct pr_customers *customers; /* see customers_lane.h; may be NULL */
    void (*on_closed)(void *data);
};

/* Call this once, before the lanes start. Only links may connect in this context. */
void pr_links_prepare(struct pr_bus_ctx *ctx);
/* Sets the nodes of the configuration, the first time and later; links to nodes that stay are kept. Returns the first
 * error. */
int pr_links_set_nodes(struct pr_links *s, const struct pr_conf_node *nodes, size_t n, pr_mono now);
/* Call this at the deadline, or about ten times a second. */
void pr_links_tick(struct pr_links *s, pr_mono now);
pr_mono pr_links_deadline(const struct pr_links *s);
/* For a caller that ticks periodically. True: all links work, and nothing waits for an answer. */
bool pr_links_are_calm(const struct pr_links *s, pr_mono now);
/* on_closed, which may be NULL, is called when open_sockets is 0: at once, or from the loop. Then call fini. */
void pr_links_close(struct pr_links *s, void (*on_closed)(void *data));
void pr_links_fini(struct pr_links *s);
/* What `hello` adds has changed: the next tick tells all nodes. */
void pr_links_hello_again(struct pr_links *s, pr_mono now);

/* False: the node cannot be reached now. Takes payload, which may be NULL. */
bool pr_link_send(struct pr_link *l, bool bulk, const struct wire_msg *m, struct pr_buf *payload);
/* The same for a message whose only content is that payload. */
bool pr_link_send_shared(struct pr_link *l, bool bulk, const struct wire_msg *m, struct pr_shared *payload);
/* The link must begin again. If the role renews, `down` is called by the next tick; otherwise at once. */
void pr_link_lose(struct pr_link *l, enum pr_link_loss why);

#endif
