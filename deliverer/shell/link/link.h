/* link.h - sessions with the scheduler nodes (link.c), and the messages from them (link_in.c) and to them (link_out.c).
 */
#ifndef PR_DELIVERER_SHELL_LINK_H
#define PR_DELIVERER_SHELL_LINK_H

#include "common/wire/detour.h"
#include "deliverer/shell/worker_state.h"

/* The link to one scheduler node. */
struct link {
    struct dlv_worker *w;
    uint32_t node; /* index, which the lane uses as the node's number */
    char *name, *address, *bulk_address;
    struct pr_bus *control, *bulk, *scout;
    struct wire_detour detour;
    unsigned session;
    bool registered;    /* HELLO_OK has arrived */
    bool bulk_up;       /* on bulk too; until then the node drops requests there */
    bool gone;          /* no longer in the configuration: no sockets */
    bool broken;        /* a message was lost: start a new session */
    uint32_t level;     /* its feature level */
    uint64_t node_boot; /* boot id of the scheduler; 0: not known yet */
    pr_mono heard, next_hello, next_bulk_hello, next_heartbeat, last_beat, next_version_log;
    uint64_t owed;           /* one bit per shard whose inventory is due */
    uint64_t sent, received; /* frames on control in this session, except HELLO */
};

PR_MUST_USE int dlv_links_open(struct dlv_worker *w);
/* Applies a changed list of nodes; links to nodes that stay are kept. */
void dlv_links_configure(struct dlv_worker *w, const struct pr_config *c, pr_mono now);
void dlv_links_tick(struct dlv_worker *w, pr_mono now);
pr_mono dlv_links_deadline(const struct dlv_worker *w);
void dlv_links_close(struct dlv_worker *w);
void dlv_links_free(struct dlv_worker *w);
/* The link to the leader of a shard. NULL: there is no leader, or the link is down. */
struct link *dlv_link_leader(const struct dlv_worker *w, uint32_t shard);
/* With link NULL the message is dropped, because everything important is repeated or follows from the next inventory.
 */
void dlv_link_send(struct link *l, bool bulk, const struct wire_msg *m);
/* The node has registered this lane. */
void dlv_link_registered(struct link *l, uint64_t node_boot, pr_mono now);
/* A message was lost: the next tick starts a new session. */
void dlv_link_lost(struct link *l);
/* Starts again with HELLO; both sides count from zero. */
void dlv_link_begin_anew(struct link *l, pr_mono now);

/* Replaces the sockets. control: one that is connected already, or NULL. */
void dlv_link_new_session(struct link *l, struct pr_bus *control, pr_mono now);
void dlv_link_open_scout(struct link *l);
void dlv_link_close_scout(struct link *l);

/* link_detour.c */
void dlv_link_detour_tick(struct link *l, pr_mono now);

/* link_in.c */
void dlv_link_on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *msg);

/* link_out.c: sends all results, inventories, credits and requests that are due. */
void dlv_links_flush(struct dlv_worker *w, pr_mono now);

#endif
