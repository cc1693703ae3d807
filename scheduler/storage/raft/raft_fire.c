/* raft_fire.c - calls the callbacks of requests that libraft has completed.
 *
 * libraft 0.22 puts completed requests into a queue in struct raft. Its own libuv backend calls their callbacks from
 * the loop, with a function that the library does not export. Because we use another backend, we must do it; raft.h
 * describes the queue, the request types and their fields. This runs in each turn of the loop, never inside another
 * call of libraft. */
#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_internal.h"

#if RAFT_VERSION_NUMBER >= 2300
#error "compare the queue of completed requests (src/legacy.c) with that of 0.22 before using a later libraft"
#endif

enum { TYPE_TRANSFER = RAFT_CHANGE + 1 }; /* the only type without a name in raft.h */

/* A link has two pointers, next and previous, to the neighbours' links. All requests begin with the same fields, so any
 * request can be read as a raft_apply at first. */
static struct raft_apply *pop(void *head[2])
{
    if (head[0] == (void *)head)
        return NULL;
    struct raft_apply *req = pr_container_of(head[0], struct raft_apply, queue);
    void **next = req->queue[0], **prev = req->queue[1];
    prev[0] = next;
    next[1] = prev;
    return req;
}

static void fire(struct raft_apply *req)
{
    void *any = req;
    if (req->type == RAFT_COMMAND)
        req->cb(req, req->status, req->result);
    else if (req->type == RAFT_BARRIER)
        ((struct raft_barrier *)any)->cb(any, req->status);
    else if (req->type == RAFT_CHANGE)
        ((struct raft_change *)any)->cb(any, req->status);
    else if (req->type == TYPE_TRANSFER)
        ((struct raft_transfer *)any)->cb(any);
    else
        pr_unreachable();
}

void pr_raft_fire_completed(struct raft_host *h)
{
    struct raft_apply *req;
    while ((req = pop(h->raft.legacy.requests)) != NULL) {
        h->calls++;
        fire(req);
        h->calls--;
    }
}
