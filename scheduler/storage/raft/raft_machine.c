/* raft_machine.c - the state machine as libraft sees it.
 *
 * libraft's snapshots are manifests of some forty bytes. The state is in RocksDB, which is flushed before
 * (raft_flush.c). A manifest may name a later index than RocksDB has on disk: the entries in between stay in the log
 * (trailing), and load applies them when the process starts. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/queue/left_bodies.h"
#include "scheduler/storage/raft/raft_internal.h"
#include "scheduler/storage/store/kv.h"

#define NEVER_SNAPSHOT (1U << 30)

static struct raft_host *of(struct raft_fsm *machine) { return machine->data; }

/* ----------------------------------------------------------------------------------------------------------- apply */

/* The proposal for this entry, if this node made one. Proposals with lower indexes were overwritten by another leader;
 * libraft answers them. */
static struct proposal *proposal_at(struct raft_host *h, uint64_t index, uint64_t term)
{
    struct pr_list *link, *tmp;
    pr_list_foreach(link, tmp, &h->proposals)
    {
        struct proposal *p = pr_list_entry(link, struct proposal, link);
        if (p->req.index >= index)
            return p->req.index == index && p->term == term && !p->answered ? p : NULL;
    }
    return NULL;
}

static int on_apply(struct raft_fsm *machine, const struct raft_buffer *buf, void **result)
{
    struct raft_host *h = of(machine);
    *result = NULL;
    uint64_t index = raft_last_applied(&h->raft) + 1;
    if (h->dead)
        return RAFT_SHUTDOWN;
    uint64_t term = pr_log_ring_term(&h->log, index);
    pr_raft_repair_keep(h, index, term, pr_slice(buf->base, buf->len));
    if (pr_raft_repair_is_lost(h))
        return 0;
    struct proposal *p = proposal_at(h, index, term);
    pr_raft_flush_tell(h, index, h->raft.last_stored);
    if (p != NULL && h->callbacks.on_apply != NULL)
        h->callbacks.on_apply(p->data, pr_slice(buf->base, buf->len));
    int err = pr_fsm_apply(h->fsm, index, term, pr_slice(buf->base, buf->len), p != NULL ? &h->effects : NULL);
    if (err != 0) {
        pr_raft_repair_failed(h, pr_fsm_error(h->fsm));
        pr_stage_offer(pr_fsm_stage(h->fsm), NULL, NULL, 0);
        return h->dead ? RAFT_SHUTDOWN : 0;
    }
    h->applied_bytes += buf->len;
    if (p != NULL) {
        h->calls++;
        pr_raft_host_answer(p, 0, index, &h->effects);
        h->calls--;
    }
    return 0;
}

/* -------------------------------------------------------------------------------------------------------- snapshot */

/* The log must keep the entries that RocksDB does not have on disk, or not with their bodies, and, within bounds, those that members need after
 * fetching a checkpoint. That starts with the checkpoint's last entry; without it they would have to fetch again and
 * again. Never 0, which would mean an installed snapshot. */
static unsigned trailing_at(const struct raft_host *h, uint64_t index)
{
    uint64_t from = PR_MIN(h->durable + 1, h->store_needs);
    uint64_t behind = index >= from ? index - from + 1 : 0; /* the state of an adopted checkpoint may be ahead */
    uint64_t usual = PR_MIN(pr_log_ring_worth(&h->log, h->settings.trailing_bytes), pr_raft_purge_trailing(h, index));
    usual = PR_MIN(usual, pr_log_lone_entries(h->settings.trailing_bytes));
    uint64_t n = PR_MAX(behind, usual);
    uint64_t needs = h->serve == NULL ? UINT64_MAX : pr_bulk_serve_needs(h->serve);
    if (needs < index)
        n = PR_MAX(n, PR_MIN(index - needs + 1, pr_log_ring_worth(&h->log, h->settings.fetch_log_bytes)));
    return (unsigned)PR_MIN(n, (uint64_t)NEVER_SNAPSHOT);
}

/* libraft calls this at every event after the threshold. A snapshot is made only right after a flush. */
static int on_snapshot(struct raft_fsm *machine, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct raft_host *h = of(machine);
    if (!h->snapshot_wanted || h->dead || pr_raft_install_busy(h) || pr_raft_repair_needs_log(h) || pr_raft_members_are_outdated(h))
        return RAFT_BUSY;
    h->snapshot_wanted = false;
    raft_set_snapshot_threshold(&h->raft, NEVER_SNAPSHOT);
    uint64_t index = raft_last_applied(&h->raft);
    raft_set_snapshot_trailing(&h->raft, trailing_at(h, index));
    pr_raft_repair_restart(h, index);

    struct pr_buf text = {0};
    pr_raft_manifest_encode(
        &(struct raft_manifest){.index = index, .term = pr_log_ring_term(&h->log, index), .durable = h->durable},
        &text);
    *bufs = raft_malloc(sizeof **bufs);
    void *base = raft_malloc(text.len);
    if (*bufs == NULL || base == NULL) {
        raft_free(*bufs);
        raft_free(base);
        pr_buf_fini(&text);
        return RAFT_NOMEM;
    }
    memcpy(base, text.ptr, text.len);
    (*bufs)[0] = (struct raft_buffer){.base = base, .len = text.len};
    *n_bufs = 1;
    pr_buf_fini(&text);
    return 0;
}

/* Called at start, after load has applied the entries that RocksDB lacked, and after an install. */
static int on_restore(struct raft_fsm *machine, struct raft_buffer *buf)
{
    struct raft_host *h = of(machine);
    struct raft_manifest m;
    if (pr_raft_manifest_decode(pr_slice(buf->base, buf->len), &m) != 0) {
        pr_raft_host_fatal(h, "the snapshot manifest in %s is damaged", h->dir);
        return RAFT_CORRUPT;
    }
    uint64_t index = m.index;
    bool adopt = (pr_fsm_applied(h->fsm) < index || pr_raft_repair_is_lost(h)) && pr_raft_install_reaches(h, index);
    pr_raft_repair_restart(h, index);
    if (adopt && pr_raft_install_adopt(h, index) != 0)
        return RAFT_CORRUPT;
    if (pr_fsm_applied(h->fsm) < index && !pr_raft_repair_is_lost(h)) {
        pr_raft_host_fatal(
            h,
            "the queue database is at log index %llu, but the log in %s begins after %llu: the database is "
            "older than the log; restore both from the same backup",
            (unsigned long long)pr_fsm_applied(h->fsm), h->dir, (unsigned long long)index);
        return RAFT_CORRUPT;
    }
    raft_free(buf->base);
    h->snapshot_index = index;
    if (adopt)
        pr_raft_install_restored(h);
    else
        pr_raft_install_spared(h);
    return 0;
}

void pr_raft_machine_init(struct raft_host *h)
{
    h->machine = (struct raft_fsm){
        .version = 1,
        .data = h,
        .apply = on_apply,
        .snapshot = on_snapshot,
        .restore = on_restore,
    };
}

/* ------------------------------------------------------------------------------------------------------------ load */

static void remember_entries(struct raft_host *h, raft_index start_index, const struct raft_entry *entries, size_t n)
{
    pr_log_ring_reset(&h->log, start_index);
    for (size_t i = 0; i < n; i++)
        pr_log_ring_push(&h->log, (uint32_t)entries[i].buf.len, entries[i].term);
}

struct loaded {
    raft_index start;
    const struct raft_entry *entries;
    size_t n;
};

static struct pr_slice entry_at(void *data, uint64_t index)
{
    const struct loaded *l = data;
    if (index < l->start || index - l->start >= l->n)
        return pr_slice(NULL, 0);
    const struct raft_buffer *b = &l->entries[index - l->start].buf;
    return pr_slice(b->base, b->len);
}

/* The bodies that the store has left to the log return to the stage. */
static int read_bodies(struct raft_host *h, const struct raft_snapshot *snapshot, raft_index start_index,
                       const struct raft_entry *entries, size_t n)
{
    struct loaded l = {start_index, entries, n};
    uint64_t index;
    int err = pr_left_bodies_read(pr_fsm_stage(h->fsm), entry_at, &l, &index);
    h->generation = start_index;
    h->store_needs = pr_stage_needs(pr_fsm_stage(h->fsm));
    h->whole = h->store_needs == UINT64_MAX;
    if (err == 0 || (snapshot != NULL && pr_fsm_applied(h->fsm) < snapshot->index && pr_raft_install_reaches(h, snapshot->index)))
        return 0; /* on_restore replaces a state that the log no longer fits */
    if (pr_raft_repair_replaces(h, "the log lacks the content of a message"))
        return 0;
    pr_raft_host_fatal(h,
                       "the queue database needs the content of a message from entry %llu of the log, but the log in %s, which "
                       "begins at %llu, does not have it; restore both from the same backup",
                       (unsigned long long)index, h->dir, start_index);
    return RAFT_CORRUPT;
}

/* Applies the entries that the snapshot covers, because libraft will not pass them on again. */
static int catch_up(struct raft_host *h, uint64_t to, raft_index start_index, const struct raft_entry *entries,
                    size_t n)
{
    uint64_t from = pr_fsm_applied(h->fsm) + 1;
    if (from > to || pr_raft_repair_is_lost(h))
        return 0;
    if (from < start_index && pr_raft_install_reaches(h, to))
        return 0; /* on_restore adopts the checkpoint */
    if (from < start_index && pr_raft_repair_replaces(h, "it is older than the log"))
        return 0;
    if (from < start_index || to >= start_index + n) {
        pr_raft_host_fatal(
            h,
            "the queue database is at log index %llu, but the log in %s holds %llu to %llu: the database is "
            "older than the log; restore both from the same backup",
            (unsigned long long)from - 1, h->dir, start_index, start_index + n - 1);
        return RAFT_CORRUPT;
    }
    for (uint64_t index = from; index <= to; index++) {
        const struct raft_entry *e = &entries[index - start_index];
        int err = 0;
        pr_raft_flush_tell(h, index, start_index + n - 1);
        if (e->type == RAFT_COMMAND)
            err = pr_fsm_apply(h->fsm, index, e->term, pr_slice(e->buf.base, e->buf.len), NULL);
        else
            pr_fsm_skip(h->fsm, index, e->term);
        if (err != 0) {
            pr_raft_repair_failed(h, pr_fsm_error(h->fsm));
            return h->dead ? RAFT_CORRUPT : 0;
        }
        h->applied_bytes += e->buf.len;
    }
    return 0;
}

uint64_t pr_raft_machine_may_be_ahead(const struct raft_host *h, uint64_t applied)
{
    /* Entries are applied when a majority has them, possibly before our own disk has them. Their number is bounded: a
     * leader sends at most max_inflight entries beyond those we have confirmed, and as leader we give the log no more
     * than that at a time (room_in_log in raft_propose.c); a few barriers and membership changes may be added. */
    enum { SLACK = 8 };
    uint64_t under_way = h->settings.max_inflight + SLACK;
    struct bulk_mark origin;
    if (pr_raft_install_origin(h, &origin) && applied <= origin.index)
        under_way = applied - PR_MIN(applied, origin.min_index); /* the state started as a checkpoint that was ahead of
                                                                  * its log, and the log started at min_index */
    return PR_MIN(applied, under_way);
}

/* The log ends before the state's index. If this node is the only voter, the lost entries exist nowhere else, and new
 * entries with their indexes would be skipped as already applied. With several voters the committed entries come again.
 * But if more is missing than a crash can explain, this node may have lost entries that it had confirmed, and must not
 * go on as the same member. */
static int refuse_short_log(struct raft_host *h, uint64_t last, bool alone)
{
    uint64_t applied = pr_fsm_applied(h->fsm);
    if (applied <= last)
        return 0;
    if (!alone && applied - last <= pr_raft_machine_may_be_ahead(h, applied))
        return 0;
    pr_raft_host_fatal(
        h,
        "the log in %s ends at index %llu, but the queue database already contains %llu: the end of the log "
        "is lost; %s",
        h->dir, (unsigned long long)last, (unsigned long long)applied,
        alone ? "restore both from the same backup" : "wipe both, and let this node join again as a new member");
    return RAFT_CORRUPT;
}

static bool is_only_voter(const struct raft_configuration *c, uint64_t node)
{
    unsigned n = 0;
    bool found = false;
    for (unsigned i = 0; i < c->n; i++) {
        if (c->servers[i].role != RAFT_VOTER)
            continue;
        n++;
        found = found || c->servers[i].id == node;
    }
    return found && n == 1;
}

/* Uses the last membership in the log, or else that of the snapshot. */
static bool is_alone(const struct raft_host *h, const struct raft_snapshot *snapshot, const struct raft_entry *entries,
                     size_t n)
{
    uint64_t node = h->settings.node_id;
    for (size_t i = n; i > 0; i--) {
        if (entries[i - 1].type != RAFT_CHANGE)
            continue;
        struct raft_configuration c;
        if (raft_configuration_decode(&entries[i - 1].buf, &c) != 0)
            return false;
        bool alone = is_only_voter(&c, node);
        raft_configuration_close(&c);
        return alone;
    }
    return snapshot != NULL && is_only_voter(&snapshot->configuration, node);
}

/* libraft lets a sole voter lead again under its old term. But a term must belong to one leadership only, because
 * attempt ids contain it and deliverers use it to refuse old leaders. So the node starts with a new term, which is
 * stored first.
 *
 * The same is needed if our log is shorter than a leader believes: within a term, a leader never sends again what was
 * confirmed. A member whose log ends before its state therefore starts a new term, which makes the leader step down,
 * and the next leader asks for the log's end again. */
static int begin_term(struct raft_host *h, raft_term *term, raft_id *voted_for)
{
    int rv = h->disk.set_term(&h->io, *term + 1);
    if (rv != 0) {
        pr_raft_host_fatal(h, "cannot store the Raft term in %s: %s", h->dir, h->io.errmsg);
        return rv;
    }
    *term += 1;
    *voted_for = 0;
    return 0;
}

/* libraft does not free the results of a load that failed. */
void pr_raft_machine_drop_loaded(struct raft_snapshot *snapshot, struct raft_entry *entries, size_t n)
{
    void *batch = NULL;
    for (size_t i = 0; i < n; i++) {
        if (entries[i].batch == batch)
            continue; /* entries of one file share their memory */
        batch = entries[i].batch;
        raft_free(batch);
    }
    raft_free(entries);
    if (snapshot == NULL)
        return;
    raft_configuration_close(&snapshot->configuration);
    for (unsigned i = 0; i < snapshot->n_bufs; i++)
        raft_free(snapshot->bufs[i].base);
    raft_free(snapshot->bufs);
    raft_free(snapshot);
}

int pr_raft_machine_load(struct raft_io *io, raft_term *term, raft_id *voted_for, struct raft_snapshot **snapshot,
                         raft_index *start_index, struct raft_entry *entries[], size_t *n_entries)
{
    struct raft_host *h = pr_container_of(io, struct raft_host, io);
    int rv = h->disk.load(io, term, voted_for, snapshot, start_index, entries, n_entries);
    if (rv != 0) {
        pr_raft_host_fatal(h, "cannot load the log in %s: %s", h->dir, io->errmsg);
        return rv;
    }
    remember_entries(h, *start_index, *entries, *n_entries);
    bool alone = is_alone(h, *snapshot, *entries, *n_entries);
    h->repair.alone_at_start = alone;
    rv = refuse_short_log(h, *start_index + *n_entries - 1, alone);
    if (rv == 0)
        rv = read_bodies(h, *snapshot, *start_index, *entries, *n_entries);
    if (rv == 0 && *snapshot != NULL)
        rv = catch_up(h, (*snapshot)->index, *start_index, *entries, *n_entries);
    if (rv == 0 && (alone || pr_fsm_applied(h->fsm) >= *start_index + *n_entries))
        rv = begin_term(h, term, voted_for);
    if (rv != 0)
        pr_raft_machine_drop_loaded(*snapshot, *entries, *n_entries);
    return rv;
}
