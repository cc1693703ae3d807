/* link.h - sessions with the scheduler nodes (link.c), and the messages from them (link_in.c) and to them (link_out.c).
 */
#ifndef PR_DELIVERER_SHELL_LINK_H
#define PR_DELIVERER_SHELL_LINK_H

#include "common/link/link.h"
#include "deliverer/shell/worker_state.h"

struct dlv_links {
    struct pr_links nodes;
    pr_mono unacked_at;     /* when nodes.unacked_ms was measured */
    struct pr_bits owed;    /* shards whose leader is due an inventory */
    struct pr_bits further; /* those beyond the homes that have had a leader, until they retire */
    uint32_t n_homes;       /* 0: not known yet */
    unsigned n_registered;  /* atomic */
    bool leaving;           /* inventories say goodbye */
};

void dlv_links_new(struct dlv_worker *w);
void dlv_links_free(struct dlv_worker *w);
/* As pr_links_set_nodes. */
int dlv_links_configure(struct dlv_worker *w, const struct pr_config *c, pr_mono now);

/* link_send.c */
/* The link to the leader of a shard. NULL: there is no leader, or the link is down. */
struct pr_link *dlv_link_leader(const struct dlv_worker *w, uint32_t shard);
/* With link NULL the message is dropped, because everything important is repeated or follows from the next inventory.
 */
void dlv_link_send(struct pr_link *l, bool bulk, const struct wire_msg *m);

/* link_in.c: for struct pr_link_role. */
void dlv_link_on_shards(void *data, struct pr_link *l, const struct wire_hello_ok *h);
void dlv_link_on_bulk(void *data, struct pr_link *l);
void dlv_link_on_message(void *data, struct pr_link *l, bool bulk, const struct wire_msg *m, struct pr_bus_msg *frame);

/* link_out.c: sends all results, inventories, credits and requests that are due. */
void dlv_links_flush(struct dlv_worker *w, pr_mono now);
/* For a drained lane without connections. Each shard's leader gets an inventory with a goodbye, and so does its
 * successor. */
void dlv_links_say_goodbye(struct dlv_worker *w, pr_mono now);

#endif
