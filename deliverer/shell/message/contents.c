/* The contents that come with jobs, and the memory that they take.
 *
 * A job may wait minutes for its host, and a few thousand of ordinary size would fill the lane and keep all others out. So above
 * their share the jobs that have waited longest drop their contents. When a connection is ready for one, the lane says so, and the
 * content is fetched from the queue; so it is for a job that came without. A job that has been on a connection keeps it: it
 * may have been converted. */
#include "common/base/alloc.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/message/contents.h"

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

void dlv_contents_keep(struct job *job)
{
    pr_list_remove(&job->in_line);
}

void dlv_contents_release(struct dlv_worker *w, struct job *job)
{
    dlv_contents_keep(job);
    dlv_batch_unref(w, job->batch);
    pr_free(job->copy);
    job->batch = NULL;
    job->copy = NULL;
    job->mail.content = job->here = pr_slice(NULL, 0);
    w->contents->held -= job->held;
    job->held = 0;
    tell_lane(w);
}

void dlv_contents_hold(struct dlv_worker *w, struct job *job, struct batch *b, struct pr_slice content)
{
    struct pr_list *oldest;
    while (in_use(w) + content.len > w->set->shares.kept_bytes && (oldest = pr_list_first(&w->contents->droppable)) != NULL) {
        struct job *waiting = pr_list_entry(oldest, struct job, in_line);
        dlv_contents_release(w, waiting);
        dlv_lane_lacks(&waiting->core);
    }
    job->held = content.len;
    w->contents->held += job->held;
    tell_lane(w);
    if (w->contents->pinned > w->set->shares.kept_bytes / 2) { /* or a slow job would keep the contents of a whole batch in memory */
        job->copy = pr_memdup(content.ptr, content.len);
        job->mail.content = pr_slice(job->copy, content.len);
        return;
    }
    job->mail.content = content;
    job->batch = b;
    b->refs++;
}

void dlv_contents_may_drop(struct dlv_worker *w, struct job *job)
{
    /* Older schedulers do not say where the content is. */
    if (job->core.phase != DLV_PHASE_READY || job->held == 0 || job->body_id == 0)
        return;
    pr_list_push_back(&w->contents->droppable, &job->in_line);
}

void dlv_contents_ask(struct dlv_worker *w, struct job *job)
{
    struct wire_msg m = {.type = WIRE_BODY_GET, .body_get = {job->core.shard, job->core.ref.msg_id, job->body_id, .seq = 0}};
    if (!pr_list_linked(&job->in_line))
        pr_list_push_back(&w->contents->asked, &job->in_line);
    dlv_link_send(dlv_link_leader(w, job->core.shard), true, &m);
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
    if (chunk->found && chunk->bytes.len == job->mail.size_bytes) {
        pr_metric_inc1(w->node->metrics, DM_BODY_CHUNKS, 0);
        dlv_contents_hold(w, job, b, chunk->bytes);
        dlv_contents_may_drop(w, job);
        dlv_lane_has(w->lane, &job->core);
    } else {
        pr_metric_inc1(w->node->metrics, DM_BODY_CHUNKS, 1);
        dlv_lane_give_back(w->lane, &job->core);
    }
    dlv_batch_unref(w, b);
    dlv_worker_touch(w);
    return true;
}
