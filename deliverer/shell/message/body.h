/* body.h - fetches large contents from the queue, chunk by chunk. */
#ifndef PR_DELIVERER_SHELL_BODY_H
#define PR_DELIVERER_SHELL_BODY_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

struct pr_link;

/* A large content on its way from the queue to a connection. Two chunks are requested ahead, or more if they come
 * packed. */
enum { FETCH_AHEAD = 2, FETCH_AHEAD_MAX = 8 };
/* Why the chunks are fetched. A content that must be converted is read before it is sent: first to find out what
 * changes, then to hash the converted body. */
enum fetch_pass { FETCH_SEND, FETCH_LOOK, FETCH_HASH };
struct fetch {
    void (*tell)(struct conn *c, const struct dlv_client_event *ev); /* set by the connection: steps its client */
    struct job *job;                                                 /* NULL: none */
    struct checking *checking;                                       /* NULL: no rules for this pass */
    struct pr_list link;
    bool wanted;      /* the client waits for `next` */
    bool feeding;     /* a step with a chunk is under way */
    uint32_t next;    /* chunk the client gets next */
    uint32_t asked;   /* number of chunks requested so far: next <= asked <= next + FETCH_AHEAD_MAX */
    pr_mono asked_at; /* when the oldest missing one was requested */
    unsigned tries;
    struct pr_buf head;   /* chunks collected until the header, which must be signed, is complete */
    uint32_t gathered;    /* number of chunks in head */
    struct pr_buf masked; /* head with replaced addresses */
    struct pr_buf coded;  /* converted chunks */
    enum fetch_pass pass;
    struct dkim_hash *hash; /* FETCH_HASH */
    struct {
        struct pr_bus_msg *msg;
        struct pr_slice bytes;
        bool packed;
    } ready[FETCH_AHEAD_MAX]; /* by seq % FETCH_AHEAD_MAX */
};

void dlv_fetch_want(struct conn *c, struct job *job, uint32_t seq);
void dlv_fetch_stop(struct conn *c);
/* Call this when the output may have room. */
void dlv_fetch_feed(struct conn *c);
void dlv_fetch_arrived(struct pr_link *from, struct pr_bus_msg *msg, const struct wire_body_chunk *chunk);
/* The shard has a new leader: requests the missing chunks from it. */
void dlv_fetch_again(struct dlv_worker *w, uint32_t shard, pr_mono now);
void dlv_fetch_tick(struct dlv_worker *w, pr_mono now);

#endif
