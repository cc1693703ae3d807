/* The contents that come with jobs, and the memory that they take.
 *
 * A job may wait minutes for its host, and a few thousand of ordinary size would fill the lane and keep all others out. So above
 * their share the jobs that have waited longest drop their contents. When a connection is ready for one, the lane says so, and the
 * content is fetched from the queue; so it is for a job that came without. A job that has been on a connection keeps it: it
 * may have been converted.
 *
 * A packed content stays packed until a connection takes its job. From then on the original counts in its place. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/bus/bus.h"
#include "deliverer/shell/message/contents.h"
#include "deliverer/shell/message/unpacking.h"

struct dlv_contents {
    size_t held;   /* octets of content of all jobs in hand */
    size_t pinned; /* octets of the batches that hold some of it */
    size_t n_fetches;
    bool full;
    struct pr_list droppable, asked; /* jobs that can do without their contents, oldest first; that want them back */
};

struct dlv_contents *dlv_contents_new(void)
{
    struct dlv_contents *c = pr_new(struct dlv_contents);
    pr_list_init(&c->droppable);
    pr_list_init(&c->asked);
    return c;
}

size_t dlv_contents_fetches(struct dlv_contents *c, int change) { return c->n_fetches += (size_t)change; }

/* A message of the bus whose contents are in use. */
struct batch {
    struct pr_bus_msg *msg;
    unsigned refs;
    size_t size;
};

struct batch *dlv_batch_new(struct dlv_worker *w, struct pr_bus_msg *msg)
{
    struct batch *b = pr_new(struct batch);
    *b = (struct batch){msg, 1, pr_bus_msg_header(msg).len + pr_bus_msg_payload(msg).len};
    w->contents->pinned += b->size;
    return b;
}

void dlv_batch_unref(struct dlv_worker *w, struct batch *b)
{
    if (b == NULL || --b->refs > 0)
        return;
    w->contents->pinned -= b->size;
    pr_bus_msg_free(b->msg);
    pr_free(b);
}

/* A large content that is being sent takes at least a chunk. */
static uint64_t in_use(const struct dlv_worker *w) { return w->contents->held + w->contents->n_fetches * WIRE_CHUNK_MAX; }

/* For contents that cannot be dropped. The gap keeps a full lane from asking for each job that it has just refused. */
static void tell_lane(struct dlv_worker *w)
{
    uint64_t kept = w->set->shares.kept_bytes;
    w->contents->full = in_use(w) > (w->contents->full ? kept / 2 * 3 : kept * 2);
    dlv_lane_full(w->lane, w->contents->full);
}

/* Gives up the content in the form in which it came. */
static void let_go(struct dlv_worker *w, struct job *job)
{
    pr_list_remove(&job->in_line);
    dlv_batch_unref(w, job->batch);
    pr_free(job->copy);
    job->batch = NULL;
    job->copy = NULL;
    job->mail.content = job->here = job->packing.packed = pr_slice(NULL, 0);
    w->contents->held -= job->held;
    job->held = 0;
}

void dlv_contents_release(struct dlv_worker *w, struct job *job)
{
    let_go(w, job);
    dlv_unpacking_close(w, job);
    tell_lane(w);
}

static void count(struct dlv_worker *w, struct job *job, size_t size)
{
    struct pr_list *oldest;
    while (in_use(w) + size > w->set->shares.kept_bytes && (oldest = pr_list_first(&w->contents->droppable)) != NULL) {
        struct job *waiting = pr_list_entry(oldest, struct job, in_line);
        dlv_contents_release(w, waiting);
        dlv_lane_lacks(&waiting->core);
    }
    job->held = size;
    w->contents->held += job->held;
    tell_lane(w);
}

void dlv_contents_hold(struct dlv_worker *w, struct job *job, struct batch *b, struct pr_slice content, bool packed)
{
    struct pr_slice *place = packed ? &job->packing.packed : &job->mail.content;
    count(w, job, content.len);
    if (w->contents->pinned > w->set->shares.kept_bytes / 2) { /* or a slow job would keep the contents of a whole batch in memory */
        job->copy = pr_memdup(content.ptr, content.len);
        *place = pr_slice(job->copy, content.len);
        return;
    }
    *place = content;
    job->batch = b;
    b->refs++;
}

void dlv_contents_wait(struct dlv_worker *w, struct job *job)
{
    if (job->core.phase != DLV_PHASE_READY || job->held == 0)
        return;
    if (job->packing.packed.len > 0)
        dlv_unpacking_watch(w, job);
    pr_list_push_back(&w->contents->droppable, &job->in_line);
}

bool dlv_contents_open(struct dlv_worker *w, struct job *job, pr_mono now)
{
    pr_list_remove(&job->in_line);
    if (job->packing.packed.len == 0)
        return true;
    if (dlv_unpacking_open(w, job)) {
        let_go(w, job);
        count(w, job, job->packing.original.cap);
        job->mail.content = pr_buf_slice(&job->packing.original);
        return true;
    }
    dlv_contents_release(w, job);
    dlv_lane_lacks(&job->core);
    bool waits = dlv_lane_requeue(w->lane, &job->core, true, now);
    pr_assert(waits); /* this connection does not count */
    dlv_worker_touch(w);
    return false;
}

void dlv_contents_ask(struct dlv_worker *w, struct job *job)
{
    if (job->held > 0) /* packed, and its dictionary is not here */
        dlv_contents_release(w, job);
    if (!pr_list_linked(&job->in_line))
        pr_list_push_back(&w->contents->asked, &job->in_line);
    dlv_unpacking_ask(w, job, 0);
}

static struct job *who_asked(const struct dlv_worker *w, const struct wire_body_chunk *chunk)
{
    for (const struct pr_list *it = w->contents->asked.next; it != &w->contents->asked; it = it->next) {
        struct job *job = pr_list_entry(it, struct job, in_line);
        bool given_back = job->core.waits_in == NULL;
        if (!given_back && job->core.shard == chunk->shard && job->core.ref.msg_id == chunk->msg_id && job->body_id == chunk->body_id)
            return job;
    }
    return NULL;
}

bool dlv_contents_arrived(struct dlv_worker *w, struct pr_bus_msg *msg, const struct wire_body_chunk *chunk)
{
    struct job *job = who_asked(w, chunk);
    if (job == NULL)
        return false;
    struct batch *b = dlv_batch_new(w, msg);
    pr_list_remove(&job->in_line);
    bool packed = chunk->packed_with.len > 0;
    if (chunk->found && (packed || chunk->bytes.len == job->mail.size_bytes)) {
        pr_metric_inc1(w->node->metrics, DM_BODY_CHUNKS, 0);
        dlv_contents_hold(w, job, b, chunk->bytes, packed);
        dlv_lane_has(w->lane, &job->core);
        dlv_contents_wait(w, job);
    } else {
        pr_metric_inc1(w->node->metrics, DM_BODY_CHUNKS, 1);
        dlv_lane_give_back(w->lane, &job->core);
    }
    dlv_batch_unref(w, b);
    dlv_worker_touch(w);
    return true;
}
