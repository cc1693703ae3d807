/* The replicas: Raft's model behind the interface of scheduler/storage/raft/raft_host.h. These definitions take the place of the real
 * ones when the program is linked. Their disks: disks.c.
 *
 * As in the real host, callbacks come from turns of the shard's loop; proposals made inside one wait for its end; an entry
 * is answered when it is applied; those open when leadership is lost get PR_EUNKNOWN; on_leader comes when the first entry
 * of the term is applied.
 *
 * Checked here: one leader per term; what was committed once never changes, on no replica; nothing is committed that a
 * majority of disks does not have. */
#include "scheduler/storage/queue/left_bodies.h"
#include "accidents.h"
#include "replica.h"

/* --- checks --- */

static void check_leader(struct raft_host *h)
{
    struct replica *r = h->r;
    uint64_t term = h->rm.disk->term;
    void *before = pr_map_put(&r->w->raft->leaders[r->shard], term, (void *)(uintptr_t)(r->node + 1));
    if (before != NULL && before != (void *)(uintptr_t)(r->node + 1))
        broken("shard %u has two leaders in term %" PRIu64, r->shard, term);
}

static unsigned disks_with(const struct raft_world *rw, const struct world *w, uint32_t shard, uint64_t index, uint64_t term)
{
    unsigned n = 0;
    for (unsigned i = 0; i < w->plan.nodes; i++) {
        const struct rm_disk *d = &rw->replicas[i][shard].disk;
        n += accidents_took_disk(w, i) || index < d->first || (index <= d->synced && rm_disk_term(d, index) == term);
    }
    return n;
}

static void check_committed(struct raft_host *h, uint64_t index, const struct rm_entry *e)
{
    struct world *w = h->r->w;
    struct raft_world *rw = w->raft;
    uint32_t s = h->r->shard;
    struct committed c = {e->term, e->bytes == NULL ? 0 : pr_hash(pr_slice(e->bytes->data, e->bytes->len), 1)};
    if (index <= rw->n_committed[s]) {
        const struct committed *was = &rw->committed[s][index - 1];
        if (was->term != c.term || was->hash != c.hash)
            broken("shard %u: entry %" PRIu64 " was committed in term %" PRIu64 " and is another one, of term %" PRIu64
                   ", on node %u",
                   s, index, was->term, c.term, h->r->node);
        return;
    }
    if (index != rw->n_committed[s] + 1)
        broken("shard %u: entry %" PRIu64 " is committed after %" PRIu64, s, index, rw->n_committed[s]);
    if (w->mutation != MUT_ACK_BEFORE_SYNC && disks_with(rw, w, s, index, c.term) < w->plan.nodes / 2 + 1)
        broken("shard %u: entry %" PRIu64 " is committed on too few disks", s, index);
    if (index > rw->cap_committed[s]) {
        rw->cap_committed[s] = PR_MAX(2 * rw->cap_committed[s], (uint64_t)1024);
        rw->committed[s] = pr_realloc(rw->committed[s], rw->cap_committed[s] * sizeof *rw->committed[s]);
    }
    rw->committed[s][index - 1] = c;
    rw->n_committed[s] = index;
}

/* --- time, messages, writes --- */

uint64_t host_local_ms(const struct raft_host *h)
{
    return proc_now(h->proc).mono.ms;
}

void host_arm(struct raft_host *h);

static void on_tick(struct world *w, void *ptr, uint64_t value)
{
    struct raft_host *h = ptr;
    (void)value;
    if (h->armed_us > w->us)
        return; /* another event was set */
    h->armed_us = 0;
    if (rm_deadline(&h->rm) <= host_local_ms(h))
        rm_tick(&h->rm, host_local_ms(h));
    host_arm(h);
}

void host_arm(struct raft_host *h)
{
    struct world *w = h->r->w;
    uint64_t at = proc_when(h->proc, rm_deadline(&h->rm));
    if (h->armed_us != 0 && h->armed_us <= at)
        return;
    h->armed_us = PR_MAX(at, w->us + 1);
    after(w, h->proc, h->armed_us - w->us, on_tick, h, 0);
}

void host_arrive(struct world *w, void *ptr, uint64_t value)
{
    struct rm_msg *m = ptr;
    struct replica *r = &w->raft->replicas[m->to][value];
    if (r->host != NULL && r->host->proc->paused_us > w->us) {
        after(w, NULL, r->host->proc->paused_us - w->us, host_arrive, m, value);
        return;
    }
    if (r->host != NULL && !w->cut[PROC_NODE + m->from][PROC_NODE + m->to] && accidents_pass(w, m->from, m->to, m->type < RM_APPEND)) {
        struct proc *before = dlv_client_enter(r->host->proc);
        rm_receive(&r->host->rm, m, host_local_ms(r->host));
        host_arm(r->host);
        leave(before);
    }
    rm_msg_free(m);
}

static struct rm_msg *copy_of(const struct rm_msg *m)
{
    struct rm_msg *c = pr_memdup(m, sizeof *m);
    for (size_t i = 0; i < c->n; i++)
        (void)rm_bytes_ref(c->entries[i].bytes);
    return c;
}

static void io_send(void *data, struct rm_msg *m)
{
    struct raft_host *h = data;
    struct world *w = h->r->w;
    if (chance(w, w->loss_ppm)) {
        rm_msg_free(m);
        return;
    }
    uint64_t late = w->loss_ppm > 0 && chance(w, 10000) ? 2000000 : 1500;
    if (w->loss_ppm > 0 && chance(w, 5000))
        after(w, NULL, 100 + pr_rng_below(&w->rng, 3000000), host_arrive, copy_of(m), h->r->shard);
    after(w, NULL, 100 + pr_rng_below(&w->rng, late), host_arrive, m, h->r->shard);
}

static uint64_t write_us(struct raft_host *h)
{
    struct world *w = h->r->w;
    uint64_t slow = w->raft->slow_us[h->r->node];
    return slow > 0 ? between(w, slow / 10, slow) : between(w, 150, 2500);
}

static void begin_sync(struct raft_host *h);

static void sync_done(struct world *w, void *ptr, uint64_t value)
{
    struct raft_host *h = ptr;
    (void)value;
    if (w->raft->full[h->r->node]) { /* repeated as long as the disk is full */
        after(w, h->proc, 1000000, sync_done, h, 0);
        return;
    }
    h->syncing = false;
    uint64_t index = h->sync_index;
    rm_synced(&h->rm, index, h->sync_term, host_local_ms(h));
    if (h->rm.disk->synced < rm_disk_last(h->rm.disk))
        begin_sync(h);
    host_arm(h);
    loop_kick(h->loop);
}

static void begin_sync(struct raft_host *h)
{
    if (h->syncing)
        return;
    h->syncing = true;
    h->sync_index = rm_disk_last(h->rm.disk);
    h->sync_term = rm_disk_term(h->rm.disk, h->sync_index);
    after(h->r->w, h->proc, write_us(h), sync_done, h, 0);
}

static void io_sync(void *data, uint64_t index)
{
    (void)index;
    begin_sync(data);
}

static void io_committed(void *data)
{
    struct raft_host *h = data;
    loop_kick(h->loop);
}

static void io_changed(void *data)
{
    struct raft_host *h = data;
    trace("shard %u: role %d, term %" PRIu64, h->r->shard, h->rm.role, h->rm.disk->term);
    if (h->rm.role == RM_CANDIDATE)
        h->r->w->n.elections++;
    if (h->rm.role == RM_LEADER)
        check_leader(h);
    loop_kick(h->loop);
}

/* --- the turn of a loop --- */

static void answer(struct raft_host *h, struct proposal *p, int status, const struct fsm_effects *effects)
{
    pr_list_remove(&p->link);
    h->inflight--;
    bool before = h->calls;
    h->calls = true;
    p->on_done(p->data, status, p->index, effects);
    h->calls = before;
    rm_bytes_unref(p->bytes);
    pr_free(p);
}

static struct proposal *proposal_at(struct raft_host *h, uint64_t index, uint64_t term)
{
    struct pr_list *it = pr_list_first(&h->proposals);
    struct proposal *p = it == NULL ? NULL : pr_list_entry(it, struct proposal, link);
    return p != NULL && p->index == index && p->term == term ? p : NULL;
}

static void fail_open(struct raft_host *h, int status)
{
    struct pr_list *it;
    while ((it = pr_list_first(&h->proposals)) != NULL)
        answer(h, pr_list_entry(it, struct proposal, link), status, NULL);
    while ((it = pr_list_first(&h->waiting)) != NULL)
        answer(h, pr_list_entry(it, struct proposal, link), status == PR_EUNKNOWN ? PR_ENOTLEADER : status, NULL);
}

/* What spills may leave to the log: as pr_raft_flush_tell. */
static void tell_log(struct raft_host *h, uint64_t index)
{
    pr_stage_set_log(pr_fsm_stage(h->fsm),
                     &(struct stage_log){.index = index, .from = h->generation, .stored = h->rm.disk->synced, .least = 1000});
}

static void apply_one(struct raft_host *h)
{
    uint64_t index = h->applied + 1;
    pr_assert(index >= h->rm.disk->first);
    struct rm_entry e = h->rm.disk->log[index - h->rm.disk->first];
    check_committed(h, index, &e);
    h->applied = index;
    if (e.bytes == NULL) {
        pr_fsm_skip(h->fsm, index, e.term);
        return;
    }
    struct proposal *p = proposal_at(h, index, e.term);
    (void)rm_bytes_ref(e.bytes);
    tell_log(h, index);
    int rc = pr_fsm_apply(h->fsm, index, e.term, pr_slice(e.bytes->data, e.bytes->len), p == NULL ? NULL : &h->effects);
    if (rc != 0)
        broken("node %u: %s", h->r->node, pr_fsm_error(h->fsm));
    if (p != NULL)
        answer(h, p, 0, &h->effects);
    rm_bytes_unref(e.bytes);
}

static void submit(struct raft_host *h, struct proposal *p)
{
    p->index = rm_propose(&h->rm, rm_bytes_ref(p->bytes), host_local_ms(h));
    p->term = h->rm.disk->term;
    if (p->index == 0) {
        rm_bytes_unref(p->bytes);
        answer(h, p, PR_ENOTLEADER, NULL);
        return;
    }
    pr_list_remove(&p->link);
    pr_list_push_back(&h->proposals, &p->link);
}

static void submit_waiting(struct raft_host *h)
{
    struct pr_list *it;
    while ((it = pr_list_first(&h->waiting)) != NULL)
        submit(h, pr_list_entry(it, struct proposal, link));
}

static void watch_leadership(struct raft_host *h)
{
    struct world *w = h->r->w;
    bool leads = h->rm.role == RM_LEADER && !h->r->resigning;
    uint64_t term = h->rm.disk->term;
    if (h->led_term != 0 && (!leads || term != h->led_term)) {
        fail_open(h, PR_EUNKNOWN);
        /* The shard learns of it soon, but not always at once. */
        if (!h->follower_late && chance(w, 200000)) {
            h->follower_late = true;
            loop_kick(h->loop);
            return;
        }
        h->follower_late = false;
        h->led_term = 0;
        h->calls = true;
        h->callbacks.on_follower(h->callbacks.data);
        h->calls = false;
    }
    if (!leads || h->led_term != 0 || rm_disk_term(h->rm.disk, h->applied) != term)
        return;
    h->led_term = term;
    w->n.leaders++;
    h->calls = true;
    h->callbacks.on_leader(h->callbacks.data, term);
    h->calls = false;
}

/* The store is flushed now and then, and the log is then shortened. */
static void keep_house(struct raft_host *h)
{
    struct world *w = h->r->w;
    uint64_t durable;
    if (w->us < h->next_spill_us)
        return;
    h->next_spill_us = w->us + between(w, 500, 9000) * 1000;
    bool spill = !chance(w, 300000);
    if (spill) {
        tell_log(h, h->applied);
        if (pr_fsm_spill(h->fsm) != 0)
            broken("spill: %s", pr_fsm_error(h->fsm));
        h->generation = h->applied + 1;
    }
    if (!chance(w, 300000)) {
        replica_checkpoint(h->r);
        h->store_needs = pr_stage_needs(pr_fsm_stage(h->fsm));
    }
    if (pr_fsm_durable(h->fsm, &durable) != 0)
        broken("the durable index cannot be read");
    uint64_t keep = chance(w, 300000) ? 2 : between(w, 20, 400);
    durable = PR_MIN(PR_MIN(durable, h->applied), h->store_needs - 1);
    if (durable > keep)
        rm_disk_trim(h->rm.disk, durable - keep);
}

static void on_turn(void *data)
{
    struct raft_host *h = data;
    h->calls = true;
    while (h->applied < h->rm.commit)
        apply_one(h);
    h->calls = false;
    watch_leadership(h);
    submit_waiting(h);
    keep_house(h);
    host_arm(h);
}

/* --- scheduler/storage/raft/raft_host.h --- */

void pr_raft_host_settings_default(struct raft_host_settings *s) { *s = (struct raft_host_settings){.node_id = 1}; }

static struct pr_slice entry_at(void *data, uint64_t index)
{
    const struct rm_disk *d = &((struct raft_host *)data)->r->disk;
    const struct rm_bytes *b = index < d->first || index > rm_disk_last(d) ? NULL : d->log[index - d->first].bytes;
    return b == NULL ? pr_slice(NULL, 0) : pr_slice(b->data, b->len);
}

static void read_bodies(struct raft_host *h)
{
    uint64_t index = 0;
    h->generation = h->r->disk.first;
    if (pr_left_bodies_read(pr_fsm_stage(h->fsm), entry_at, h, &index) != 0)
        broken("node %u, shard %u: the log lacks a body of entry %" PRIu64, h->r->node, h->r->shard, index);
    h->store_needs = pr_stage_needs(pr_fsm_stage(h->fsm));
}

int pr_raft_host_start(const struct raft_host_config *c, struct raft_host **ret_host, struct pr_buf *reterr)
{
    struct world *w = the_world();
    struct replica *r = replica_at(c->dir);
    struct raft_host *h = pr_new(struct raft_host);
    struct rm_io io = {h, io_send, io_sync, replica_need_image, io_committed, io_changed};
    (void)reterr;
    h->r = r;
    h->proc = w->running;
    h->loop = c->loop;
    h->fsm = c->fsm;
    h->callbacks = c->callbacks;
    h->applied = r->disk.first - 1;
    pr_list_init(&h->waiting);
    pr_list_init(&h->proposals);
    h->rm.broken = (struct rm_broken){.ack_before_sync = w->mutation == MUT_ACK_BEFORE_SYNC,
                                      .count_old_terms = w->mutation == MUT_OLD_TERMS,
                                      .forget_vote = w->mutation == MUT_FORGET_VOTE};
    if (pr_fsm_applied(h->fsm) < h->applied && w->mutation != MUT_APPLIED_APART)
        broken("node %u, shard %u: the store stands at %" PRIu64 ", the log begins after %" PRIu64, r->node, r->shard,
               pr_fsm_applied(h->fsm), h->applied);
    read_bodies(h);
    pr_fsm_set_spill(h->fsm, 64 * 1024, (size_t)between(w, 50, 2000));
    r->host = h;
    rm_start(&h->rm, &r->disk, &io, r->node, w->plan.nodes, h->applied, pr_rng_next(&w->rng), host_local_ms(h));
    loop_hook(h->loop, on_turn, h);
    host_arm(h);
    *ret_host = h;
    return 0;
}

void pr_raft_host_stop(struct raft_host *h, void (*on_stopped)(void *data), void *data)
{
    fail_open(h, PR_EUNKNOWN);
    h->r->host = NULL;
    pr_stage_set_log(pr_fsm_stage(h->fsm), &(struct stage_log){.from = UINT64_MAX});
    pr_fsm_effects_fini(&h->effects);
    pr_free(h);
    on_stopped(data);
}

static int propose(struct raft_host *h, struct pr_slice entry, raft_host_done_fn on_done, void *data)
{
    struct world *w = h->r->w;
    if (h->led_term == 0 || h->r->resigning || (h->rm.role != RM_LEADER && !h->calls))
        return PR_ENOTLEADER;
    if (w->raft->full[h->r->node])
        return PR_ENOSPC;
    pr_assert(entry.len > 0 && entry.len % 8 == 0 && entry.len <= CMD_ENTRY_HARD_MAX);
    struct proposal *p = pr_new(struct proposal);
    pr_list_init(&p->link);
    p->bytes = rm_bytes_new(entry);
    p->on_done = on_done;
    p->data = data;
    h->inflight++;
    pr_list_push_back(&h->waiting, &p->link);
    if (h->calls)
        loop_kick(h->loop);
    else
        submit_waiting(h);
    return 0;
}

int pr_raft_host_propose(struct raft_host *h, struct pr_buf *entry, raft_host_done_fn on_done, void *data)
{
    int rc = propose(h, pr_buf_slice(entry), on_done, data);
    pr_buf_fini(entry);
    return rc;
}

uint32_t pr_raft_host_inflight(const struct raft_host *h) { return h->inflight; }

void pr_raft_host_write_ahead(struct raft_host *h) { (void)h; /* this disk keeps several writes apart in any case */ }

bool raft_settled(struct world *w)
{
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        bool led = false;
        for (unsigned n = 0; n < w->plan.nodes; n++) {
            const struct raft_host *h = w->raft->replicas[n][s].host;
            if (h == NULL || h->applied != w->raft->n_committed[s] || rm_disk_last(h->rm.disk) != h->applied)
                return false;
            led = led || h->led_term != 0;
        }
        if (!led)
            return false;
    }
    return true;
}

void pr_raft_host_stats(const struct raft_host *h, struct pr_raft_host_stats *ret)
{
    *ret = (struct pr_raft_host_stats){.term = h->rm.disk->term,
                                       .last_index = rm_disk_last(h->rm.disk),
                                       .commit_index = h->rm.commit,
                                       .applied_index = h->applied};
}

uint64_t pr_raft_host_leader(const struct raft_host *h, uint64_t *ret_term)
{
    *ret_term = h->rm.disk->term;
    return h->rm.leader < h->rm.n ? h->rm.leader + 1 : 0;
}

/* These are needed only for membership changes and a real network, which the simulation does not have. */

void pr_raft_host_receive(struct raft_host *h, uint64_t from_node, struct pr_slice frame)
{
    (void)frame;
    broken("node %u gets a frame of %" PRIu64, h->r->node, from_node);
}

void pr_raft_host_receive_bulk(struct raft_host *h, uint64_t from_node, struct pr_slice frame)
{
    pr_raft_host_receive(h, from_node, frame);
}

void pr_raft_host_members(const struct raft_host *h, struct raft_members *ret)
{
    *ret = (struct raft_members){.n = h->r->w->plan.bystander || h->r->w->plan.strict ? h->rm.n : 0};
    for (unsigned i = 0; i < ret->n; i++) {
        bool known = h->rm.role == RM_LEADER && i != h->rm.me;
        ret->items[i] = (struct raft_member){.node = i + 1,
                                             .role = RAFT_MEMBER_VOTER,
                                             .is_self = i == h->rm.me,
                                             .is_leader = i == h->rm.leader,
                                             .contact_ms = known ? host_local_ms(h) - h->rm.contact_ms[i] : 0};
    }
}

int pr_raft_host_change(struct raft_host *h, enum raft_change_op op, uint64_t node, raft_host_changed_fn on_done,
                        void *data)
{
    (void)op;
    (void)on_done;
    (void)data;
    broken("node %u is to change the member %" PRIu64, h->r->node, node);
}

int pr_raft_host_transfer(struct raft_host *h, uint64_t node, raft_host_changed_fn on_done, void *data)
{
    (void)on_done;
    (void)data;
    if (h->r->w->plan.bystander || h->r->w->plan.strict || h->r->w->raft->full[h->r->node])
        return PR_EUNAVAIL; /* the model cannot hand over, so leaders stay where they were elected */
    broken("node %u is to hand over to %" PRIu64, h->r->node, node);
}

int pr_raft_host_hash(struct raft_host *h, raft_host_hash_fn on_done, void *data)
{
    (void)on_done;
    (void)data;
    broken("node %u is asked for a hash", h->r->node);
}

bool pr_raft_host_reached(struct raft_host *h, uint64_t index) { return pr_fsm_applied(h->fsm) >= index; }

int pr_raft_host_backup(struct raft_host *h, const char *path, raft_host_hash_fn on_done, void *data)
{
    (void)path;
    (void)on_done;
    (void)data;
    broken("node %u is asked for a backup", h->r->node);
}
