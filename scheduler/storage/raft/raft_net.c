/* raft_net.c - messages between members: encodes what libraft sends, and decodes what it receives.
 *
 * The callback of each message runs exactly once, from the loop, whether the message was sent or not; Raft repeats lost
 * messages by itself.
 *
 * Receiving: a message with entries is passed on in parts, so that each membership entry is the first of its part.
 * libraft 0.22.1 records a membership entry under the index of the first new entry of its message. With a wrong index
 * it would never notice that the change is committed, and as leader it would refuse all further changes.
 *
 * InstallSnapshot goes to raft_install.c, which holds it until its checkpoint is complete. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_internal.h"

/* A follower tells its leader the health of its store in two bits of `features` that libraft does not look at. */
enum { HEALTH_SHIFT = 14, FEATURES_MASK = (1 << HEALTH_SHIFT) - 1 };

/* ----------------------------------------------------------------------------------------------------------- peers */

static bool is_member(const struct raft_host *h, uint64_t node)
{
    for (unsigned i = 0; i < h->raft.configuration.n; i++)
        if (h->raft.configuration.servers[i].id == node)
            return true;
    return false;
}

struct raft_peer *pr_raft_net_peer(struct raft_host *h, uint64_t node)
{
    struct raft_peer *spare = NULL;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        struct raft_peer *p = &h->peers[i];
        if (p->node == node)
            return p;
        if (p->node == 0) { /* places are taken in order, and never become empty again */
            spare = p;
            break;
        }
    }
    for (size_t i = 0; spare == NULL && i < RAFT_MEMBERS_MAX; i++)
        if (!is_member(h, h->peers[i].node))
            spare = &h->peers[i];
    /* There are as many places as members, so only a node that is no member can find none. */
    if (spare == NULL)
        return NULL;
    *spare = (struct raft_peer){.node = node};
    return spare;
}

uint64_t pr_raft_net_silence_ms(struct raft_host *h, uint64_t node)
{
    const struct raft_peer *p = pr_raft_net_peer(h, node);
    return p == NULL || !p->heard ? UINT64_MAX : uv_now(h->loop) - p->heard_ms;
}

/* --------------------------------------------------------------------------------------------------------- sending */

/* libraft 0.22.1 may combine the index of the newest snapshot with the term of an earlier one, and the follower would
 * store the wrong term. Such a message is dropped; the next one, a heartbeat later, is right. */
static bool is_consistent(const struct raft_install_snapshot *s)
{
    struct raft_manifest m;
    return pr_raft_manifest_decode(pr_slice(s->data.base, s->data.len), &m) == 0 && m.index == s->last_index &&
           m.term == s->last_term;
}

/* libraft 0.22.1 only probes a member that has not answered for a while, and waits one heartbeat after its last message
 * before it probes. That would delay the first message after a pause. So libraft is told a heartbeat interval of a few
 * milliseconds (raft_host.c), and the repetitions that this causes are dropped here. */
static bool is_repetition(struct raft_host *h, const struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    const struct raft_peer *p = m->type == RAFT_APPEND_ENTRIES ? pr_raft_net_peer(h, m->server_id) : NULL;
    return p != NULL && p->asked_index == a->prev_log_index && (a->n_entries == 0 || p->waits) &&
           uv_now(h->loop) - p->asked_ms < h->settings.heartbeat_ms / 3;
}

static void note_sent(struct raft_host *h, const struct raft_message *m)
{
    struct raft_peer *p = pr_raft_net_peer(h, m->server_id);
    h->stats.frames_sent++;
    h->stats.snapshots_sent += m->type == RAFT_INSTALL_SNAPSHOT;
    if (p == NULL || m->type != RAFT_APPEND_ENTRIES)
        return;
    p->next_index = m->append_entries.prev_log_index + 1 + m->append_entries.n_entries;
    p->asked_index = m->append_entries.prev_log_index;
    p->asked_ms = uv_now(h->loop);
    p->waits = m->append_entries.n_entries > 0;
}

/* To a member that is slow to answer, libraft sends all unconfirmed entries again with each probe, which makes it slower still.
 * The link seldom loses a frame, so entries go once. If they were lost, the member rejects what follows them, and they go again.
 * False: nothing is left, and no heartbeat is due. */
static bool leave_out_given(struct raft_host *h, struct raft_message *m)
{
    struct raft_append_entries *a = &m->append_entries;
    struct raft_peer *p = m->type == RAFT_APPEND_ENTRIES ? pr_raft_net_peer(h, m->server_id) : NULL;
    if (p == NULL || a->n_entries == 0)
        return true;
    uint64_t given = p->given_term == a->term ? p->given_index : 0, last = a->prev_log_index + a->n_entries;
    p->given_term = a->term;
    p->given_index = PR_MAX(given, last);
    if (given <= a->prev_log_index)
        return true;
    unsigned skip = (unsigned)(PR_MIN(given, last) - a->prev_log_index);
    a->prev_log_index += skip;
    a->prev_log_term = a->entries[skip - 1].term;
    a->entries += skip;
    a->n_entries -= skip;
    return a->n_entries > 0 || uv_now(h->loop) - p->asked_ms >= h->settings.heartbeat_ms / 3;
}

static void forget_large(struct raft_host *h)
{
    pr_shared_unref(h->large.bytes);
    h->large.bytes = NULL;
}

/* NULL: the message is small. Within one term, a leader's entries at the same indexes are the same. */
static struct pr_shared *large_frame(struct raft_host *h, const struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    const struct raft_large_frame *last = &h->large;
    size_t size = m->type == RAFT_APPEND_ENTRIES ? pr_raft_codec_append_size(a) : 0;
    if (size < PR_SHARED_MIN)
        return NULL;
    if (last->bytes != NULL && last->term == a->term && last->prev_index == a->prev_log_index && last->commit == a->leader_commit &&
        last->n_entries == a->n_entries)
        return last->bytes;
    struct pr_buf frame = {.ptr = pr_malloc(size), .cap = size};
    pr_raft_codec_encode(m, &frame);
    forget_large(h);
    h->large = (struct raft_large_frame){pr_shared_of_buf(&frame), a->term, a->prev_log_index, a->leader_commit, a->n_entries};
    return last->bytes;
}

/* libraft 0.22.1 answers a pre-vote with the term of the request, even when it refuses because its own is higher. The
 * candidate would never learn that term, and if only its log can win, nobody would be elected. */
static void tell_higher_term(const struct raft_host *h, struct raft_request_vote_result *r)
{
    if (r->pre_vote && !r->vote_granted)
        r->term = PR_MAX(r->term, h->raft.current_term);
}

/* To members by id, because the address pointer may be invalid. */
static void send_frame(struct raft_host *h, const struct raft_message *m)
{
    if (h->link == NULL || h->dead || h->closing || is_repetition(h, m))
        return;
    if (m->type == RAFT_INSTALL_SNAPSHOT && !is_consistent(&m->install_snapshot))
        return;
    struct raft_message told = *m;
    if (!leave_out_given(h, &told))
        return;
    note_sent(h, m);
    struct pr_shared *large = large_frame(h, &told);
    if (large != NULL) {
        h->link->share(h->link->data, m->server_id, large);
        return;
    }
    pr_buf_clear(&h->frame);
    if (m->type == RAFT_APPEND_ENTRIES_RESULT)
        told.append_entries_result.features |= (unsigned short)(pr_raft_repair_health(h) << HEALTH_SHIFT);
    else if (m->type == RAFT_REQUEST_VOTE_RESULT)
        tell_higher_term(h, &told.request_vote_result);
    pr_raft_codec_encode(&told, &h->frame);
    h->link->send(h->link->data, m->server_id, pr_buf_slice(&h->frame));
}

int pr_raft_net_send(struct raft_io *io, struct raft_io_send *req, const struct raft_message *message,
                     raft_io_send_cb cb)
{
    struct raft_host *h = pr_container_of(io, struct raft_host, io);
    pr_raft_hooks_settle_term(h);
    send_frame(h, message);
    if (message->type == RAFT_APPEND_ENTRIES_RESULT && message->append_entries_result.rejected == 0)
        h->confirmation = *message;
    req->cb = cb;
    struct unsent *u = pr_new(struct unsent);
    u->req = req;
    pr_list_push_back(&h->unsent, &u->link);
    return 0; /* an error would interrupt libraft in the middle of a step */
}

/* It names an entry that the member has confirmed. With index 0, a rejection could not be told from a success. */
static void send_heartbeat(struct raft_host *h, uint64_t node)
{
    const uint64_t match = pr_raft_members_match(h, node);
    const struct raft_message m = {.type = RAFT_APPEND_ENTRIES,
                                   .append_entries = {.term = h->raft.current_term,
                                                      .prev_log_index = match,
                                                      .prev_log_term = pr_log_ring_term(&h->log, match)}};
    if (node == h->settings.node_id || m.append_entries.prev_log_term == 0)
        return;
    pr_buf_clear(&h->frame);
    pr_raft_codec_encode(&m, &h->frame);
    h->link->send(h->link->data, node, pr_buf_slice(&h->frame));
}

/* libraft must not be entered here. To the others, both signs of life look like frames that the network has delayed. */
void pr_raft_host_keep_alive(struct raft_host *h)
{
    if (h->link == NULL || h->dead || h->closing)
        return;
    const uint64_t now_ms = uv_hrtime() / 1000000;
    if (now_ms < PR_MAX(uv_now(h->loop), h->kept_ms) + h->settings.heartbeat_ms / 2)
        return;
    h->kept_ms = now_ms;
    for (unsigned i = 0; h->raft.state == RAFT_LEADER && i < h->raft.configuration.n; i++)
        send_heartbeat(h, h->raft.configuration.servers[i].id);
    if (h->confirmation.server_id != 0 && h->confirmation.append_entries_result.term == h->raft.current_term)
        send_frame(h, &h->confirmation);
}

void pr_raft_net_complete_sends(struct raft_host *h, int status)
{
    struct pr_list *link;
    forget_large(h);
    while ((link = pr_list_pop_front(&h->unsent)) != NULL) {
        struct unsent *u = pr_list_entry(link, struct unsent, link);
        struct raft_io_send *req = u->req;
        pr_free(u);
        h->calls++;
        req->cb(req, status);
        h->calls--;
    }
}

/* ------------------------------------------------------------------------------------------------------- receiving */

void pr_raft_net_give(struct raft_host *h, struct raft_message *m)
{
    char address[RAFT_ADDRESS_LEN];
    pr_raft_address(m->server_id, address);
    m->server_address = address;
    h->calls++;
    h->recv(&h->io, m);
    h->calls--;
}

/* libraft 0.22.1 remembers only the newest change, so it would never commit the one before, and a snapshot or a rollback would have earlier
 * members. A leader proposes a change only when the last one is committed, so an empty message says that first. */
static void commit_last_change(struct raft_host *h, const struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    uint64_t last = h->raft.configuration_uncommitted_index;
    if (a->n_entries == 0 || a->entries[0].type != RAFT_CHANGE || last == 0 || last > a->prev_log_index)
        return;
    struct raft_message empty = *m;
    empty.append_entries.entries = NULL;
    empty.append_entries.n_entries = 0;
    empty.append_entries.leader_commit = last;
    pr_raft_net_give(h, &empty);
}

/* Passes on the entries [from, to) as a separate message with its own memory. */
static void give_part(struct raft_host *h, const struct raft_message *m, unsigned from, unsigned to)
{
    const struct raft_append_entries *a = &m->append_entries;
    struct raft_message part = *m;
    struct raft_append_entries *p = &part.append_entries;
    size_t len = 0;
    for (unsigned i = from; i < to; i++)
        len += a->entries[i].buf.len;
    p->n_entries = to - from;
    p->entries = raft_calloc(p->n_entries, sizeof *p->entries);
    char *block = raft_malloc(len);
    pr_assert(p->entries != NULL && block != NULL);
    memcpy(block, a->entries[from].buf.base, len); /* the decoder has stored them one after the other */
    for (unsigned i = from; i < to; i++) {
        p->entries[i - from] = a->entries[i];
        p->entries[i - from].batch = block;
        p->entries[i - from].buf.base = block;
        block += a->entries[i].buf.len;
    }
    for (unsigned i = 0; i < p->n_entries; i++)
        p->entries[i].batch = p->entries[0].buf.base;
    if (from > 0) {
        p->prev_log_index += from;
        p->prev_log_term = a->entries[from - 1].term;
    }
    commit_last_change(h, &part);
    pr_raft_net_give(h, &part);
}

static unsigned next_change(const struct raft_append_entries *a, unsigned from)
{
    while (from < a->n_entries && a->entries[from].type != RAFT_CHANGE)
        from++;
    return from;
}

/* What remains is a heartbeat. The leader sends the entries again when a later frame does not fit the log. */
static void refuse_entries(struct raft_message *m)
{
    struct raft_append_entries *a = &m->append_entries;
    pr_raft_codec_drop(m);
    a->leader_commit = PR_MIN(a->leader_commit, a->prev_log_index);
}

static void give_entries(struct raft_host *h, struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    if (a->n_entries > 0 && pr_raft_flush_is_behind(h))
        refuse_entries(m);
    if (a->n_entries == 0 || next_change(a, 1) == a->n_entries) {
        commit_last_change(h, m);
        pr_raft_net_give(h, m);
        return;
    }
    for (unsigned from = 0, to; from < a->n_entries && !h->dead; from = to) {
        to = next_change(a, from + 1);
        give_part(h, m, from, to);
    }
    pr_raft_codec_drop(m);
}

/* A member cannot lack entries that it has confirmed, so this rejection is a repeated one, or was overtaken by a later
 * answer. libraft 0.22.1 notices that only in its streaming mode. In its probing mode it would go back to before the
 * confirmed entries; its count of entries under way would then wrap around, and it would send that member only
 * heartbeats for the rest of the term. */
static bool is_stale_rejection(const struct raft_host *h, const struct raft_message *m)
{
    const struct raft_append_entries_result *r = &m->append_entries_result;
    return r->rejected > 0 && r->term == h->raft.current_term && r->rejected <= pr_raft_members_match(h, m->server_id);
}

void pr_raft_net_note_term(struct raft_host *h, uint64_t term)
{
    h->stats.elections += h->seen_term != 0 && term > h->seen_term && term != h->transfer_term;
    h->seen_term = PR_MAX(h->seen_term, term);
}

static void note_leader(struct raft_host *h, uint64_t term, uint64_t commit)
{
    if (term < h->raft.current_term)
        return;
    h->led_ms = uv_now(h->loop);
    h->led_commit = PR_MAX(h->led_commit, commit);
    pr_raft_net_note_term(h, term);
}

/* A node must refuse its vote for one election timeout after it heard from a leader (Raft paper, long version, 4.2.3).
 * libraft 0.22.1 refuses for its own random timeout, which is up to twice as long: the first member to notice that a
 * leader is gone would be refused by the others, and wait again. libraft never refuses a candidate with disrupt_leader
 * set, so that is set here after one election timeout without a leader. One heartbeat less is enough, because others
 * may have heard one heartbeat more. */
static void check_silence(const struct raft_host *h, struct raft_request_vote *ask)
{
    uint64_t silence = uv_now(h->loop) - h->led_ms;
    if (h->raft.state == RAFT_FOLLOWER && !pr_raft_hooks_was_away(h) &&
        silence + h->settings.heartbeat_ms >= h->settings.election_timeout_ms)
        ask->disrupt_leader = true;
}

static bool change_own_role(struct raft_host *h, int from, int to)
{
    for (unsigned i = 0; i < h->raft.configuration.n; i++) {
        struct raft_server *s = &h->raft.configuration.servers[i];
        if (s->id == h->settings.node_id && s->role == from) {
            s->role = to;
            return true;
        }
    }
    return false;
}

/* A learner that is asked has missed its promotion, and no leader may be elected to tell it unless it votes (Raft paper,
 * long version, 4.1). libraft 0.22.1 lets only voters vote. Candidates count votes by their own list of members. */
static void give_vote_request(struct raft_host *h, struct raft_message *m)
{
    bool learner = change_own_role(h, RAFT_STANDBY, RAFT_VOTER);
    if (m->request_vote.disrupt_leader)
        h->transfer_term = m->request_vote.term;
    check_silence(h, &m->request_vote);
    pr_raft_net_give(h, m);
    if (learner)
        (void)change_own_role(h, RAFT_VOTER, RAFT_STANDBY);
}

void pr_raft_host_receive(struct raft_host *h, uint64_t from_node, struct pr_slice frame)
{
    struct raft_message m;
    if (h->dead || h->stopping || h->recv == NULL)
        return;
    pr_assert(h->calls == 0);
    if (from_node == h->settings.node_id || pr_raft_codec_decode(frame, from_node, h->settings.max_inflight, &m) != 0) {
        h->stats.frames_dropped++;
        return;
    }
    struct raft_peer *p = pr_raft_net_peer(h, from_node);
    if (p != NULL) {
        p->heard = true;
        p->heard_ms = uv_now(h->loop);
        if (m.type == RAFT_APPEND_ENTRIES_RESULT)
            p->answered_ms = p->heard_ms;
        p->waits = p->waits && m.type != RAFT_APPEND_ENTRIES_RESULT;
    }
    switch (m.type) {
    case RAFT_INSTALL_SNAPSHOT:
        note_leader(h, m.install_snapshot.term, m.install_snapshot.last_index);
        pr_raft_install_message(h, &m);
        break;
    case RAFT_APPEND_ENTRIES:
        note_leader(h, m.append_entries.term, m.append_entries.leader_commit);
        if (m.append_entries.n_entries > 0 && pr_raft_repair_is_full(h))
            pr_raft_codec_drop(&m);
        else
            give_entries(h, &m);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        if (p != NULL)
            p->health = (enum kv_health)PR_MIN(m.append_entries_result.features >> HEALTH_SHIFT, (int)KV_LOST);
        if (p != NULL && m.append_entries_result.rejected > 0)
            p->given_index = 0;
        m.append_entries_result.features &= FEATURES_MASK;
        if (!is_stale_rejection(h, &m))
            pr_raft_net_give(h, &m);
        break;
    case RAFT_REQUEST_VOTE:
        give_vote_request(h, &m);
        break;
    case RAFT_TIMEOUT_NOW:
        h->transfer_term = m.timeout_now.term + 1;
        pr_raft_net_give(h, &m);
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        pr_raft_net_give(h, &m);
        break;
    }
}
