/* raft_members.c - the members of the group as libraft has them now; membership changes; transfer of leadership.
 *
 *   none      -> submit         pr_raft_host_change: refuses at once what can be seen to be impossible
 *   submit    -> wait           in the next turn, because libraft is not re-entrant; an ADD is two changes: spare, learner
 *   wait      -> submit, none   committed, or not
 *
 *   none      -> drain          pr_raft_host_transfer: proposals wait until none is in progress and the target has the whole log
 *                               on its disk; libraft 0.22.1 would send its message too early, and the target ignore it
 *   drain     -> hand           raft_transfer
 *   hand      -> none, drain    another member leads, or not yet: tried again until the deadline
 *
 * A change is refused if the voters that are not silent would be no majority of the voters afterwards. */
#include <string.h>

#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_internal.h"

enum { CHANGE_MAX_MS = 120 * 1000, TRANSFER_ELECTIONS = 5, ANSWER_BEATS = 4, AWAY_MS = 10000 };

const char *const pr_raft_member_role_names[RAFT_MEMBER_ROLE_NR] = {
    [RAFT_MEMBER_SPARE] = "spare",
    [RAFT_MEMBER_LEARNER] = "learner",
    [RAFT_MEMBER_VOTER] = "voter",
};

static const struct pr_sm_state states[] = {
    [CHANGE_NONE] = {"none", PR_SM_TO(CHANGE_SUBMIT) | PR_SM_TO(TRANSFER_DRAIN), PR_SM_INITIAL},
    [CHANGE_SUBMIT] = {"submit", PR_SM_TO(CHANGE_WAIT) | PR_SM_TO(CHANGE_NONE), 0},
    [CHANGE_WAIT] = {"wait", PR_SM_TO(CHANGE_SUBMIT) | PR_SM_TO(CHANGE_NONE), 0},
    [TRANSFER_DRAIN] = {"drain", PR_SM_TO(TRANSFER_HAND) | PR_SM_TO(CHANGE_NONE), 0},
    [TRANSFER_HAND] = {"hand", PR_SM_TO(TRANSFER_DRAIN) | PR_SM_TO(CHANGE_NONE), 0},
};

void pr_raft_members_init(struct raft_host *h)
{
    pr_sm_init(&h->change.sm, states, PR_ARRAY_LEN(states), CHANGE_NONE, h->settings.node_id);
}

/* -------------------------------------------------------------------------------------------------------- reading */

/* libraft 0.22.1 learns that a change is committed one event after it has applied the entry. */
bool pr_raft_members_are_outdated(const struct raft_host *h)
{
    return h->raft.configuration_uncommitted_index != 0 && h->raft.configuration_uncommitted_index <= h->raft.last_applied;
}

/* A snapshot that was taken meanwhile has earlier members. At the start libraft finds the change among the entries that the log has kept,
 * but never applies it again, and as leader it would refuse all further changes. */
void pr_raft_members_restore(struct raft_host *h)
{
    struct raft *r = &h->raft;
    if (!pr_raft_members_are_outdated(h))
        return;
    raft_configuration_close(&r->configuration_committed);
    raft_configuration_init(&r->configuration_committed);
    for (const struct raft_server *s = r->configuration.servers; s < r->configuration.servers + r->configuration.n; s++) {
        int rv = raft_configuration_add(&r->configuration_committed, s->id, s->address, s->role);
        pr_assert(rv == 0);
    }
    r->configuration_committed_index = r->configuration_uncommitted_index;
    r->configuration_uncommitted_index = 0;
}

static enum raft_member_role role_of(int role)
{
    return role == RAFT_VOTER ? RAFT_MEMBER_VOTER : role == RAFT_STANDBY ? RAFT_MEMBER_LEARNER : RAFT_MEMBER_SPARE;
}

static const struct raft_server *server_of(const struct raft_host *h, uint64_t node)
{
    for (unsigned i = 0; i < h->raft.configuration.n; i++)
        if (h->raft.configuration.servers[i].id == node)
            return &h->raft.configuration.servers[i];
    return NULL;
}

uint64_t pr_raft_host_leader(const struct raft_host *h, uint64_t *ret_term)
{
    struct raft *r = (struct raft *)(uintptr_t)&h->raft;
    raft_id id = 0;
    const char *address = NULL;
    *ret_term = raft_current_term(r);
    if (raft_state(r) != RAFT_UNAVAILABLE)
        raft_leader(r, &id, &address);
    return id;
}

uint64_t pr_raft_members_match(const struct raft_host *h, uint64_t node)
{
    raft_index match = 0;
    return raft_match_index(&h->raft, node, &match) == 0 ? match : 0;
}

void pr_raft_members_watch(struct raft_host *h, uint64_t passed_ms)
{
    for (struct raft_peer *p = h->peers; p < h->peers + RAFT_MEMBERS_MAX && p->node != 0; p++) {
        bool led = h->led_term != 0 && server_of(h, p->node) != NULL;
        uint64_t match = led ? pr_raft_members_match(h, p->node) : 0;
        bool stuck = led && match == p->matched && match < raft_commit_index(&h->raft);
        bool excused = pr_raft_net_silence_ms(h, p->node) >= AWAY_MS ||
                       (h->serve != NULL && pr_bulk_serve_is_fetching(h->serve, p->node));
        p->stuck_ms = stuck && !excused ? p->stuck_ms + passed_ms : 0;
        p->matched = match;
    }
}

static void describe_peer(struct raft_host *h, struct raft_member *m)
{
    const struct raft_peer *p = pr_raft_net_peer(h, m->node);
    m->match_index = pr_raft_members_match(h, m->node);
    m->next_index = p == NULL ? 0 : PR_MAX(p->next_index, m->match_index + 1);
    m->stuck_ms = p != NULL && p->matched == m->match_index ? p->stuck_ms : 0;
    m->contact_ms = pr_raft_net_silence_ms(h, m->node);
    m->fetching = (h->serve != NULL && pr_bulk_serve_is_fetching(h->serve, m->node)) || (p != NULL && p->health != KV_SOUND);
}

void pr_raft_host_members(const struct raft_host *h, struct raft_members *ret)
{
    struct raft_host *w = (struct raft_host *)(uintptr_t)h;
    uint64_t term, leader = pr_raft_host_leader(h, &term);
    bool leads = raft_state(&w->raft) == RAFT_LEADER;
    *ret = (struct raft_members){.changing = h->raft.configuration_uncommitted_index != 0};
    ret->changed_at = PR_MAX(h->raft.configuration_uncommitted_index, h->raft.configuration_committed_index);
    for (unsigned i = 0; i < h->raft.configuration.n && ret->n < RAFT_MEMBERS_MAX; i++) {
        const struct raft_server *s = &h->raft.configuration.servers[i];
        struct raft_member *m = &ret->items[ret->n++];
        m->node = s->id;
        m->role = role_of(s->role);
        m->is_self = s->id == h->settings.node_id;
        m->is_leader = s->id == leader;
        if (m->is_self)
            m->match_index = h->raft.last_stored;
        else if (leads)
            describe_peer(w, m);
    }
}

/* ------------------------------------------------------------------------------------------------------- refusals */

static bool is_heard(struct raft_host *h, uint64_t node)
{
    return node == h->settings.node_id || pr_raft_net_silence_ms(h, node) <= 2ULL * h->settings.election_timeout_ms;
}

/* Would the voters that are not silent be a majority if `with` were added and `without` removed? */
static bool is_safe(struct raft_host *h, uint64_t with, uint64_t without)
{
    unsigned n = with != 0, heard = with != 0 && is_heard(h, with);
    for (unsigned i = 0; i < h->raft.configuration.n; i++) {
        const struct raft_server *s = &h->raft.configuration.servers[i];
        if (s->role != RAFT_VOTER || s->id == with || s->id == without)
            continue;
        n++;
        heard += is_heard(h, s->id);
    }
    return heard > n / 2;
}

static unsigned count_voters(const struct raft_host *h)
{
    unsigned n = 0;
    for (unsigned i = 0; i < h->raft.configuration.n; i++)
        n += h->raft.configuration.servers[i].role == RAFT_VOTER;
    return n;
}

static int check_add(const struct raft_host *h, const struct raft_server *s)
{
    if (s != NULL)
        return s->role == RAFT_SPARE ? 0 : PR_EEXIST; /* a spare comes from an ADD that was interrupted */
    return h->raft.configuration.n < RAFT_MEMBERS_MAX ? 0 : PR_ETOOBIG;
}

static int check_promote(struct raft_host *h, const struct raft_server *s)
{
    if (s == NULL)
        return PR_ENOTFOUND;
    if (s->role == RAFT_VOTER)
        return PR_EEXIST;
    return is_heard(h, s->id) && is_safe(h, s->id, 0) ? 0 : PR_EUNAVAIL;
}

static int check_leave(struct raft_host *h, const struct raft_server *s, bool demote)
{
    if (s == NULL)
        return PR_ENOTFOUND;
    if (s->id == h->settings.node_id)
        return PR_ECONFLICT;
    if (s->role != RAFT_VOTER)
        return demote ? PR_EEXIST : 0;
    if (count_voters(h) == 1)
        return PR_ECONFLICT;
    return is_safe(h, 0, s->id) ? 0 : PR_EUNAVAIL;
}

static int check_change(struct raft_host *h, enum raft_change_op op, uint64_t node)
{
    const struct raft_server *s = server_of(h, node);
    switch (op) {
    case RAFT_CHANGE_ADD:
        return check_add(h, s);
    case RAFT_CHANGE_PROMOTE:
        return check_promote(h, s);
    case RAFT_CHANGE_DEMOTE:
        return check_leave(h, s, true);
    case RAFT_CHANGE_REMOVE:
        return check_leave(h, s, false);
    }
    return PR_EINVAL;
}

/* libraft's request may still be open after we stopped waiting for it. */
static int check_free(const struct raft_host *h)
{
    if (h->dead || h->stopping)
        return PR_ECLOSED;
    if (h->led_term == 0)
        return PR_ENOTLEADER;
    bool busy = pr_sm_state(&h->change.sm) != CHANGE_NONE || h->change.req_open || h->change.transfer_open ||
                h->raft.configuration_uncommitted_index != 0;
    return busy ? PR_EAGAIN : 0;
}

/* -------------------------------------------------------------------------------------------------------- changes */

static void begin(struct raft_host *h, enum change_state state, uint64_t node, uint64_t ms,
                  raft_host_changed_fn on_done, void *data)
{
    struct raft_members_change *c = &h->change;
    c->node = node;
    c->deadline_ms = uv_now(h->loop) + ms;
    c->on_done = on_done;
    c->data = data;
    pr_sm_move(&c->sm, state, "asked for");
    pr_raft_host_wake(h);
}

static void finish(struct raft_host *h, int status)
{
    struct raft_members_change *c = &h->change;
    pr_sm_move(&c->sm, CHANGE_NONE, "done");
    h->calls++;
    c->on_done(c->data, status);
    h->calls--;
    pr_raft_host_wake(h); /* proposals may be waiting */
}

int pr_raft_host_change(struct raft_host *h, enum raft_change_op op, uint64_t node, raft_host_changed_fn on_done,
                        void *data)
{
    if (node == 0)
        return PR_EINVAL;
    int err = check_free(h);
    if (err == 0)
        err = check_change(h, op, node);
    if (err != 0)
        return err;
    h->change.op = op;
    begin(h, CHANGE_SUBMIT, node, CHANGE_MAX_MS, on_done, data);
    return 0;
}

static void on_changed(struct raft_change *req, int status)
{
    struct raft_host *h = req->data;
    struct raft_members_change *c = &h->change;
    c->req_open = false;
    if (pr_sm_state(&c->sm) != CHANGE_WAIT)
        return; /* we stopped waiting before */
    const struct raft_server *s = server_of(h, c->node);
    if (status == 0 && c->op == RAFT_CHANGE_ADD && s != NULL && s->role == RAFT_SPARE)
        pr_sm_move(&c->sm, CHANGE_SUBMIT, "known as spare");
    else
        finish(h, status == 0 ? 0 : status == RAFT_NOCONNECTION ? PR_ETIMEOUT : PR_EUNKNOWN);
}

static int call_libraft(struct raft_host *h)
{
    struct raft_members_change *c = &h->change;
    char address[RAFT_ADDRESS_LEN];
    pr_raft_address(c->node, address);
    switch (c->op) {
    case RAFT_CHANGE_ADD:
        return server_of(h, c->node) == NULL ? raft_add(&h->raft, &c->req, c->node, address, on_changed)
                                             : raft_assign(&h->raft, &c->req, c->node, RAFT_STANDBY, on_changed);
    case RAFT_CHANGE_PROMOTE:
        return raft_assign(&h->raft, &c->req, c->node, RAFT_VOTER, on_changed);
    case RAFT_CHANGE_DEMOTE:
        return raft_assign(&h->raft, &c->req, c->node, RAFT_STANDBY, on_changed);
    case RAFT_CHANGE_REMOVE:
        return raft_remove(&h->raft, &c->req, c->node, on_changed);
    }
    pr_unreachable();
}

static void submit_change(struct raft_host *h)
{
    struct raft_members_change *c = &h->change;
    memset(&c->req, 0, sizeof c->req);
    c->req.data = h;
    c->req_open = true;
    pr_sm_move(&c->sm, CHANGE_WAIT, "submitted");
    h->calls++;
    int rv = call_libraft(h);
    h->calls--;
    if (rv == 0)
        return;
    c->req_open = false;
    finish(h, rv == RAFT_NOSPACE                             ? PR_ENOSPC
              : rv == RAFT_CANTCHANGE                        ? PR_EAGAIN
              : rv == RAFT_DUPLICATEID || rv == RAFT_BADROLE ? PR_EEXIST
              : rv == RAFT_NOTFOUND || rv == RAFT_BADID      ? PR_ENOTFOUND
                                                             : PR_ENOTLEADER);
}

/* ------------------------------------------------------------------------------------------------------- transfer */

/* A node that has moved may be heard, while nothing reaches it yet. Proposals would wait for it until the deadline. */
static bool answers(struct raft_host *h, uint64_t node)
{
    const struct raft_peer *p = pr_raft_net_peer(h, node);
    return p != NULL && p->answered_ms != 0 &&
           uv_now(h->loop) - p->answered_ms <= (uint64_t)ANSWER_BEATS * h->settings.heartbeat_ms;
}

/* The voter with the most log among those that answer. 0: none. */
static uint64_t furthest(struct raft_host *h)
{
    uint64_t best = 0, best_match = 0;
    for (unsigned i = 0; i < h->raft.configuration.n; i++) {
        const struct raft_server *s = &h->raft.configuration.servers[i];
        if (s->role != RAFT_VOTER || s->id == h->settings.node_id || !answers(h, s->id))
            continue;
        if (pr_raft_repair_health_of(h, s->id) > pr_raft_repair_health(h))
            continue;
        uint64_t match = pr_raft_members_match(h, s->id);
        if (best == 0 || match > best_match) {
            best = s->id;
            best_match = match;
        }
    }
    return best;
}

static int check_target(struct raft_host *h, uint64_t node)
{
    const struct raft_server *s = server_of(h, node);
    if (node == h->settings.node_id)
        return PR_ECONFLICT;
    if (node == 0)
        return count_voters(h) < 2 ? PR_ENOTFOUND : furthest(h) == 0 ? PR_EUNAVAIL : 0;
    if (s == NULL || s->role != RAFT_VOTER)
        return PR_ENOTFOUND;
    return answers(h, node) ? 0 : PR_EUNAVAIL;
}

int pr_raft_host_transfer(struct raft_host *h, uint64_t node, raft_host_changed_fn on_done, void *data)
{
    int err = check_free(h);
    if (err == 0)
        err = check_target(h, node);
    if (err != 0)
        return err;
    begin(h, TRANSFER_DRAIN, node, (uint64_t)TRANSFER_ELECTIONS * h->settings.election_timeout_ms, on_done, data);
    return 0;
}

static void on_yielded(void *data, int status)
{
    (void)data;
    (void)status; /* a later turn tries again */
}

void pr_raft_members_yield(struct raft_host *h, uint64_t node)
{
    if (pr_sm_state(&h->change.sm) == CHANGE_NONE && !h->change.transfer_open && answers(h, node))
        begin(h, TRANSFER_DRAIN, node, h->settings.election_timeout_ms, on_yielded, NULL);
}

bool pr_raft_members_paused(const struct raft_host *h)
{
    unsigned s = pr_sm_state(&h->change.sm);
    return s == TRANSFER_DRAIN || s == TRANSFER_HAND;
}

static void on_transferred(struct raft_transfer *req)
{
    ((struct raft_host *)req->data)->change.transfer_open = false; /* the next turn checks who leads */
}

static void hand_over(struct raft_host *h, uint64_t target)
{
    struct raft_members_change *c = &h->change;
    memset(&c->transfer_req, 0, sizeof c->transfer_req);
    c->transfer_req.data = h;
    c->transfer_open = true;
    pr_sm_move(&c->sm, TRANSFER_HAND, "everything is there");
    h->calls++;
    int rv = raft_transfer(&h->raft, &c->transfer_req, target, on_transferred);
    h->calls--;
    if (rv != 0)
        c->transfer_open = false;
}

static void drain(struct raft_host *h, uint64_t now)
{
    struct raft_members_change *c = &h->change;
    uint64_t target = c->node != 0 ? c->node : furthest(h);
    bool quiet = pr_list_empty(&h->proposals); /* our own disk is not waited for: it may be the reason */
    if (now >= c->deadline_ms || target == 0 || !answers(h, target))
        finish(h, PR_ETIMEOUT);
    else if (quiet && pr_raft_members_match(h, target) == raft_last_index(&h->raft))
        hand_over(h, target);
}

static void look_who_leads(struct raft_host *h, uint64_t now)
{
    struct raft_members_change *c = &h->change;
    uint64_t term, leader = pr_raft_host_leader(h, &term);
    if (raft_state(&h->raft) == RAFT_LEADER && !c->transfer_open)
        pr_sm_move(&c->sm, TRANSFER_DRAIN, "still leading");
    else if (leader != 0 && leader != h->settings.node_id)
        finish(h, c->node == 0 || leader == c->node ? 0 : PR_EUNKNOWN);
    else if (now >= c->deadline_ms)
        finish(h, raft_state(&h->raft) == RAFT_LEADER ? PR_ETIMEOUT : PR_EUNKNOWN);
}

/* ------------------------------------------------------------------------------------------------------------ turn */

static void tell_members(struct raft_host *h)
{
    const struct raft *r = &h->raft;
    uint64_t now = pr_hash_u64(r->configuration_committed_index) ^
                   pr_hash_u64(pr_hash_u64(r->configuration_uncommitted_index) + r->configuration.n);
    if (now == h->members_hash)
        return;
    h->members_hash = now;
    if (h->callbacks.on_members == NULL || r->configuration.n == 0)
        return;
    h->calls++;
    h->callbacks.on_members(h->callbacks.data);
    h->calls--;
}

void pr_raft_members_turn(struct raft_host *h)
{
    struct raft_members_change *c = &h->change;
    uint64_t now = uv_now(h->loop);
    tell_members(h);
    switch ((enum change_state)pr_sm_state(&c->sm)) {
    case CHANGE_NONE:
        break;
    case CHANGE_SUBMIT:
        if (h->led_term == 0)
            finish(h, PR_ENOTLEADER);
        else if (h->raft.configuration_uncommitted_index == 0)
            submit_change(h);
        break;
    case CHANGE_WAIT:
        if (now >= c->deadline_ms)
            finish(h, PR_EUNKNOWN);
        break;
    case TRANSFER_DRAIN:
        if (raft_state(&h->raft) != RAFT_LEADER)
            finish(h, PR_EUNKNOWN);
        else
            drain(h, now);
        break;
    case TRANSFER_HAND:
        look_who_leads(h, now);
        break;
    }
}

void pr_raft_members_end(struct raft_host *h, int status)
{
    if (pr_sm_state(&h->change.sm) != CHANGE_NONE)
        finish(h, status);
}
