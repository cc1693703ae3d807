/* raft_propose.c - passes proposed entries to the log.
 *
 * A proposal is answered when its entry is applied, which on a leader means that it is committed. libraft's own
 * callback comes later and matters only for proposals that were not applied: it is unknown whether they will be
 * committed.
 *
 * Proposals made inside one of libraft's callbacks wait for the next turn of the loop, because libraft is not re-entrant. */
#include "common/base/alloc.h"
#include "scheduler/storage/raft/raft_internal.h"

void pr_raft_host_answer(struct proposal *p, int status, uint64_t index, const struct fsm_effects *effects)
{
    if (p->answered)
        return;
    p->answered = true;
    p->host->inflight--;
    p->host->inflight_bytes -= p->bytes;
    p->on_done(p->data, status, index, effects);
}

static void proposal_free(struct proposal *p)
{
    pr_list_remove(&p->link);
    pr_free(p);
}

static void on_raft_apply(struct raft_apply *req, int status, void *result)
{
    (void)result;
    struct proposal *p = req->data;
    struct raft_host *h = p->host;
    h->calls++;
    /* Proposals that were applied are answered already. LEADERSHIPLOST, SHUTDOWN: other members may still commit the entry. */
    pr_raft_host_answer(p, status == 0 && h->dead ? PR_EIO : PR_EUNKNOWN, req->index, NULL);
    h->calls--;
    proposal_free(p);
}

/* On failure the caller owns the proposal again. */
static int submit(struct raft_host *h, struct proposal *p)
{
    p->req.data = p;
    p->term = raft_current_term(&h->raft);
    pr_list_push_back(&h->proposals, &p->link);
    h->calls++;
    int rv = raft_apply(&h->raft, &p->req, &p->buf, 1, on_raft_apply);
    h->calls--;
    if (rv == 0)
        return 0;
    pr_list_remove(&p->link);
    /* Only after these two errors do the bytes still belong to us; after others libraft may have freed them. */
    if (rv == RAFT_NOTLEADER || rv == RAFT_NOSPACE) {
        raft_free(p->buf.base);
        return rv == RAFT_NOTLEADER ? PR_ENOTLEADER : PR_ENOSPC;
    }
    pr_raft_host_fatal(h, "cannot add an entry to the log in %s: %s", h->dir, raft_strerror(rv));
    return PR_EIO;
}

/* Committed entries may be applied before our own disk has them. Their number is limited here, so that the next start
 * can tell this case from a log that has lost its end. */
static bool room_in_log(const struct raft_host *h) { return h->appends < h->settings.max_inflight && !pr_raft_flush_is_behind(h); }

void pr_raft_propose_waiting(struct raft_host *h)
{
    struct pr_list *link;
    while (!h->dead && !pr_raft_members_paused(h) && room_in_log(h) &&
           (link = pr_list_pop_front(&h->waiting)) != NULL) {
        struct proposal *p = pr_list_entry(link, struct proposal, link);
        int err = submit(h, p);
        if (err != 0) {
            pr_raft_host_answer(p, err, 0, NULL);
            pr_free(p);
        }
    }
}

void pr_raft_propose_drop(struct raft_host *h)
{
    struct pr_list *link;
    while ((link = pr_list_pop_front(&h->waiting)) != NULL) {
        struct proposal *p = pr_list_entry(link, struct proposal, link);
        raft_free(p->buf.base);
        pr_raft_host_answer(p, PR_ECLOSED, 0, NULL);
        pr_free(p);
    }
}

static int may_propose(const struct raft_host *h, size_t len)
{
    if (h->dead || h->stopping)
        return PR_ECLOSED;
    if (h->led_term == 0 || h->repair.resigning || pr_raft_repair_is_lost(h)) /* the entry may rest on a failed read */
        return PR_ENOTLEADER;
    return len == 0 || len % 8 != 0 || len > CMD_ENTRY_HARD_MAX ? PR_ETOOBIG : 0;
}

int pr_raft_host_propose(struct raft_host *h, struct pr_buf *entry, raft_host_done_fn on_done, void *data)
{
    int err = may_propose(h, entry->len);
    if (err != 0) {
        pr_buf_fini(entry);
        return err;
    }
    struct proposal *p = pr_new(struct proposal);
    pr_list_init(&p->link);
    p->host = h;
    p->on_done = on_done;
    p->data = data;
    p->bytes = (uint32_t)entry->len;
    p->buf = (struct raft_buffer){.base = entry->ptr, .len = entry->len}; /* raft_free is free, because libraft uses the default heap */
    pr_buf_init(entry);
    pr_cmd_entry_set_acked(p->buf.base, p->buf.len, pr_fsm_applied(h->fsm));
    h->inflight++;
    h->inflight_bytes += p->bytes;
    if (h->calls > 0 || pr_raft_members_paused(h) || !room_in_log(h) || !pr_list_empty(&h->waiting)) {
        pr_list_push_back(&h->waiting, &p->link);
        pr_raft_host_wake(h);
        return 0;
    }
    err = submit(h, p);
    if (err != 0) {
        h->inflight--;
        h->inflight_bytes -= p->bytes;
        pr_free(p);
    }
    return err;
}

uint32_t pr_raft_host_inflight(const struct raft_host *h) { return h->inflight; }
