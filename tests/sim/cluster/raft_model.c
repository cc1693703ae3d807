#include "raft_model.h"

#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"

/* ------------------------------------------------------------------------------------------------------------ bytes */

struct rm_bytes *rm_bytes_new(struct pr_slice s)
{
    struct rm_bytes *b = pr_malloc(sizeof *b + s.len);
    b->refs = 1;
    b->len = s.len;
    if (s.len > 0)
        memcpy(b->data, s.ptr, s.len);
    return b;
}

struct rm_bytes *rm_bytes_ref(struct rm_bytes *b)
{
    if (b != NULL)
        b->refs++;
    return b;
}

void rm_bytes_unref(struct rm_bytes *b)
{
    if (b != NULL && --b->refs == 0)
        pr_free(b);
}

void rm_msg_free(struct rm_msg *m)
{
    for (size_t i = 0; i < m->n; i++)
        rm_bytes_unref(m->entries[i].bytes);
    pr_free(m);
}

/* ------------------------------------------------------------------------------------------------------------- disk */

void rm_disk_init(struct rm_disk *d)
{
    *d = (struct rm_disk){.first = 1};
}

static void cut(struct rm_disk *d, uint64_t index)
{
    while (d->n > 0 && rm_disk_last(d) >= index)
        rm_bytes_unref(d->log[--d->n].bytes);
    d->synced = PR_MIN(d->synced, rm_disk_last(d));
}

void rm_disk_fini(struct rm_disk *d)
{
    cut(d, 0);
    pr_free(d->log);
}

uint64_t rm_disk_last(const struct rm_disk *d)
{
    return d->first + d->n - 1;
}

uint64_t rm_disk_term(const struct rm_disk *d, uint64_t index)
{
    if (index + 1 == d->first)
        return d->before_term;
    return index >= d->first && index <= rm_disk_last(d) ? d->log[index - d->first].term : 0;
}

static void put(struct rm_disk *d, uint64_t term, struct rm_bytes *bytes)
{
    if (d->n == d->cap) {
        d->cap = d->cap == 0 ? 64 : d->cap * 2;
        d->log = pr_realloc(d->log, d->cap * sizeof *d->log);
    }
    d->log[d->n++] = (struct rm_entry){term, bytes};
}

void rm_disk_crash(struct rm_disk *d, struct pr_rng *rng)
{
    uint64_t loose = rm_disk_last(d) - d->synced;
    uint64_t kept = d->synced + pr_rng_below(rng, loose + 1);
    cut(d, kept + 1);
    d->synced = rm_disk_last(d);
}

void rm_disk_trim(struct rm_disk *d, uint64_t index)
{
    index = PR_MIN(index, d->synced);
    if (index < d->first)
        return;
    size_t gone = index - d->first + 1;
    d->before_term = d->log[gone - 1].term;
    for (size_t i = 0; i < gone; i++)
        rm_bytes_unref(d->log[i].bytes);
    d->n -= gone;
    memmove(d->log, d->log + gone, d->n * sizeof *d->log);
    d->first = index + 1;
}

void rm_disk_reset(struct rm_disk *d, uint64_t index, uint64_t term)
{
    cut(d, 0);
    d->first = index + 1;
    d->before_term = term;
    d->synced = index;
}

/* ------------------------------------------------------------------------------------------------------------ roles */

static struct rm_msg *msg_new(struct rm *r, enum rm_type type, unsigned to)
{
    struct rm_msg *m = pr_new(struct rm_msg);
    m->type = type;
    m->from = r->me;
    m->to = to;
    m->term = r->disk->term;
    return m;
}

static void wait_anew(struct rm *r, uint64_t now)
{
    r->heard_ms = now;
    r->timeout_ms = now + r->election_ms + pr_rng_below(&r->rng, r->election_ms);
}

static void become_follower(struct rm *r, uint64_t term, uint64_t now)
{
    bool news = r->role != RM_FOLLOWER || term > r->disk->term;
    bool led = r->role == RM_LEADER;
    pr_assert(term >= r->disk->term);
    if (term > r->disk->term) {
        r->disk->term = term;
        r->disk->vote = 0;
        r->leader = r->n;
    }
    r->role = RM_FOLLOWER;
    if (led)
        wait_anew(r, now);
    if (news)
        r->io.changed(r->io.data);
}

static unsigned majority(const struct rm *r)
{
    return r->n / 2 + 1;
}

/* Our own log counts only as far as it is on our disk. */
static uint64_t stored(const struct rm *r)
{
    return r->broken.ack_before_sync ? rm_disk_last(r->disk) : r->disk->synced;
}

static void advance(struct rm *r)
{
    uint64_t best = r->commit;
    for (uint64_t index = rm_disk_last(r->disk); index > best; index--) {
        unsigned have = stored(r) >= index;
        for (unsigned i = 0; i < r->n; i++)
            have += i != r->me && r->match[i] >= index;
        /* Raft 5.4.2: only entries of the present term are committed by counting; earlier ones with them. */
        if (have >= majority(r) && (r->broken.count_old_terms || rm_disk_term(r->disk, index) == r->disk->term))
            best = index;
    }
    if (best == r->commit)
        return;
    r->commit = best;
    r->io.committed(r->io.data);
}

static void send_append(struct rm *r, unsigned to, uint64_t now)
{
    struct rm_disk *d = r->disk;
    if (r->next[to] < d->first) {
        r->io.need_image(r->io.data, to);
        /* The follower needs an image. A heartbeat from the start of our log keeps it from starting an election meanwhile. */
        r->next[to] = d->first;
    }
    /* One message at a time until the place where the logs agree is found, then several in a row. */
    do {
        struct rm_msg *m = msg_new(r, RM_APPEND, to);
        m->index = r->next[to] - 1;
        m->at_term = rm_disk_term(d, m->index);
        m->commit = r->commit;
        m->seq = now;
        while (m->n < r->batch && r->next[to] <= rm_disk_last(d)) {
            const struct rm_entry *e = &d->log[r->next[to]++ - d->first];
            m->entries[m->n++] = (struct rm_entry){e->term, rm_bytes_ref(e->bytes)};
        }
        r->io.send(r->io.data, m);
    } while (!r->probing[to] && r->next[to] <= rm_disk_last(d));
}

static void send_all(struct rm *r, uint64_t now)
{
    for (unsigned i = 0; i < r->n; i++)
        if (i != r->me)
            send_append(r, i, now);
    r->beat_ms = now + r->heartbeat_ms;
}

uint64_t rm_propose(struct rm *r, struct rm_bytes *bytes, uint64_t now)
{
    if (r->role != RM_LEADER)
        return 0;
    put(r->disk, r->disk->term, bytes);
    uint64_t index = rm_disk_last(r->disk);
    r->io.sync(r->io.data, index);
    for (unsigned i = 0; i < r->n; i++)
        if (i != r->me && r->next[i] == index)
            send_append(r, i, now);
    if (r->broken.ack_before_sync)
        advance(r);
    return index;
}

static void become_leader(struct rm *r, uint64_t now)
{
    r->role = RM_LEADER;
    r->leader = r->me;
    for (unsigned i = 0; i < r->n; i++) {
        r->next[i] = rm_disk_last(r->disk) + 1;
        r->match[i] = 0;
        r->probing[i] = false;
        r->contact_ms[i] = r->progress_ms[i] = now;
    }
    r->answer_waits = false;
    r->io.changed(r->io.data);
    (void)rm_propose(r, NULL, now);
    r->beat_ms = now + r->heartbeat_ms;
}

static unsigned count_votes(const struct rm *r)
{
    unsigned n = 0;
    for (unsigned i = 0; i < r->n; i++)
        n += r->votes[i];
    return n;
}

static void ask(struct rm *r, enum rm_type type, uint64_t now)
{
    memset(r->votes, 0, sizeof r->votes);
    r->votes[r->me] = true;
    wait_anew(r, now);
    for (unsigned i = 0; i < r->n; i++) {
        if (i == r->me)
            continue;
        struct rm_msg *m = msg_new(r, type, i);
        m->term += type == RM_PRE_VOTE;
        /* A candidate's log counts only as far as it is on its disk. */
        m->index = stored(r);
        m->at_term = rm_disk_term(r->disk, m->index);
        r->io.send(r->io.data, m);
    }
}

static void stand(struct rm *r, uint64_t now)
{
    r->role = RM_CANDIDATE;
    r->disk->term++;
    r->disk->vote = r->broken.forget_vote ? 0 : r->me + 1;
    r->leader = r->n;
    r->io.changed(r->io.data);
    ask(r, RM_VOTE, now);
    if (count_votes(r) >= majority(r))
        become_leader(r, now);
}

/* ------------------------------------------------------------------------------------------------------------- time */

void rm_start(struct rm *r, struct rm_disk *disk, const struct rm_io *io, unsigned me, unsigned n, uint64_t commit,
              uint64_t seed, uint64_t now)
{
    struct rm_broken broken = r->broken;
    *r = (struct rm){.disk = disk, .io = *io, .broken = broken, .me = me, .n = n, .leader = n, .commit = commit,
                     .election_ms = 1000, .heartbeat_ms = 200,
                     .batch = RM_BATCH};
    pr_assert(n <= RM_VOTERS_MAX);
    pr_rng_init(&r->rng, seed);
    r->commit = PR_MAX(r->commit, disk->first - 1);
    wait_anew(r, now);
    if (n == 1)
        r->timeout_ms = now;
}

static bool reaches_majority(const struct rm *r, uint64_t now)
{
    unsigned have = 1;
    for (unsigned i = 0; i < r->n; i++)
        have += i != r->me && now < r->contact_ms[i] + r->election_ms;
    return have >= majority(r);
}

static void probe_stuck(struct rm *r, uint64_t now)
{
    for (unsigned i = 0; i < r->n; i++)
        if (i != r->me && r->next[i] > r->match[i] + 1 && now >= r->progress_ms[i] + 2 * r->heartbeat_ms) {
            r->next[i] = r->match[i] + 1;
            r->probing[i] = false;
            r->progress_ms[i] = now;
        }
}

void rm_tick(struct rm *r, uint64_t now)
{
    if (r->role == RM_LEADER) {
        if (!reaches_majority(r, now)) {
            become_follower(r, r->disk->term, now);
        } else if (now >= r->beat_ms) {
            probe_stuck(r, now);
            send_all(r, now);
        }
        return;
    }
    if (now < r->timeout_ms)
        return;
    if (r->n == 1) {
        stand(r, now);
        return;
    }
    r->role = RM_ASKING;
    r->leader = r->n;
    ask(r, RM_PRE_VOTE, now);
}

void rm_take_over(struct rm *r, uint64_t now) { stand(r, now); }

uint64_t rm_deadline(const struct rm *r)
{
    return r->role == RM_LEADER ? r->beat_ms : r->timeout_ms;
}

/* --------------------------------------------------------------------------------------------------------- messages */

static bool up_to_date(const struct rm *r, const struct rm_msg *m)
{
    uint64_t last = rm_disk_last(r->disk), term = rm_disk_term(r->disk, last);
    return m->at_term > term || (m->at_term == term && m->index >= last);
}

static void on_pre_vote(struct rm *r, const struct rm_msg *m, uint64_t now)
{
    bool led = r->role == RM_LEADER || (r->leader != r->n && now < r->heard_ms + r->election_ms);
    struct rm_msg *a = msg_new(r, RM_PRE_VOTE_OK, m->from);
    a->yes = m->term > r->disk->term && !led && up_to_date(r, m);
    if (a->yes)
        a->term = m->term;
    r->io.send(r->io.data, a);
}

static void on_vote(struct rm *r, const struct rm_msg *m, uint64_t now)
{
    struct rm_msg *a;
    bool free_ = r->disk->vote == 0 || r->disk->vote == m->from + 1;
    bool yes = m->term == r->disk->term && r->role == RM_FOLLOWER && free_ && up_to_date(r, m);
    if (yes) {
        r->disk->vote = r->broken.forget_vote ? 0 : m->from + 1;
        wait_anew(r, now);
    }
    a = msg_new(r, RM_VOTE_OK, m->from);
    a->yes = yes;
    r->io.send(r->io.data, a);
}

static void on_vote_ok(struct rm *r, const struct rm_msg *m, uint64_t now)
{
    if (!m->yes || r->role != (m->type == RM_VOTE_OK ? RM_CANDIDATE : RM_ASKING))
        return;
    if (m->type == RM_PRE_VOTE_OK ? m->term != r->disk->term + 1 : m->term != r->disk->term)
        return;
    r->votes[m->from] = true;
    if (count_votes(r) < majority(r))
        return;
    if (m->type == RM_VOTE_OK)
        become_leader(r, now);
    else
        stand(r, now);
}

static void answer(struct rm *r, unsigned to, bool yes, uint64_t index, uint64_t seq)
{
    struct rm_msg *a = msg_new(r, RM_APPEND_OK, to);
    a->yes = yes;
    a->index = index;
    a->seq = seq;
    r->io.send(r->io.data, a);
}

/* Cuts entries that contradict the leader's; true if the log has grown. */
static bool take_entries(struct rm *r, const struct rm_msg *m)
{
    bool grown = false;
    for (size_t i = 0; i < m->n; i++) {
        uint64_t index = m->index + 1 + i;
        if (index < r->disk->first || rm_disk_term(r->disk, index) == m->entries[i].term)
            continue;
        pr_assert(index > r->commit);
        cut(r->disk, index);
        put(r->disk, m->entries[i].term, rm_bytes_ref(m->entries[i].bytes));
        grown = true;
    }
    return grown;
}

static void on_append(struct rm *r, const struct rm_msg *m, uint64_t now)
{
    if (m->term < r->disk->term) {
        answer(r, m->from, false, 0, m->seq);
        return;
    }
    if (r->role != RM_FOLLOWER)
        become_follower(r, m->term, now);
    r->leader = m->from;
    wait_anew(r, now);
    uint64_t here = rm_disk_term(r->disk, m->index);
    if (m->index + 1 >= r->disk->first && here != m->at_term) {
        /* A hint for the leader: the end of our log, or the index before the contradiction. */
        uint64_t last = rm_disk_last(r->disk);
        answer(r, m->from, false, PR_MIN(last, m->index == 0 ? 0 : m->index - 1), m->seq);
        return;
    }
    bool grown = take_entries(r, m);
    uint64_t matched = PR_MAX(m->index + m->n, r->disk->first - 1);
    r->answer_to = m->from;
    r->answer_index = matched;
    r->answer_seq = m->seq;
    r->answer_waits = true;
    if (grown)
        r->io.sync(r->io.data, rm_disk_last(r->disk));
    if (stored(r) >= matched) {
        r->answer_waits = false;
        answer(r, m->from, true, matched, m->seq);
    } else {
        answer(r, m->from, true, PR_MIN(stored(r), matched), m->seq); /* shows that we are alive, and what is certain so far */
    }
    uint64_t commit = PR_MIN(m->commit, matched);
    if (commit > r->commit) {
        r->commit = commit;
        r->io.committed(r->io.data);
    }
}

static void on_append_ok(struct rm *r, const struct rm_msg *m, uint64_t now)
{
    if (r->role != RM_LEADER || m->term != r->disk->term)
        return;
    r->contact_ms[m->from] = now;
    if (!m->yes) {
        uint64_t next = PR_MAX(m->index + 1, r->match[m->from] + 1);
        if (m->index < r->match[m->from] || (r->probing[m->from] && next >= r->probed[m->from]))
            return; /* late, or nothing new */
        r->probing[m->from] = true;
        r->next[m->from] = r->probed[m->from] = next;
        if (next >= r->disk->first)
            send_append(r, m->from, now); /* otherwise an image follows with the next heartbeat */
        return;
    }
    r->probing[m->from] = false;
    if (m->index > r->match[m->from]) {
        r->match[m->from] = m->index;
        r->progress_ms[m->from] = now;
        r->next[m->from] = PR_MAX(r->next[m->from], m->index + 1);
        advance(r);
    }
    if (r->match[m->from] == rm_disk_last(r->disk))
        r->progress_ms[m->from] = now;
}

void rm_receive(struct rm *r, const struct rm_msg *m, uint64_t now)
{
    if (m->type == RM_PRE_VOTE) {
        on_pre_vote(r, m, now);
        return;
    }
    if (m->term > r->disk->term && !(m->type == RM_PRE_VOTE_OK && m->yes))
        become_follower(r, m->term, now);
    switch (m->type) {
    case RM_PRE_VOTE:
        break;
    case RM_VOTE:
        on_vote(r, m, now);
        break;
    case RM_PRE_VOTE_OK:
    case RM_VOTE_OK:
        on_vote_ok(r, m, now);
        break;
    case RM_APPEND:
        on_append(r, m, now);
        break;
    case RM_APPEND_OK:
        on_append_ok(r, m, now);
        break;
    case RM_INSTALL:
        /* The owner installs the image and then calls rm_installed. Here the message only shows that the leader is alive. */
        if (m->term == r->disk->term) {
            if (r->role != RM_FOLLOWER)
                become_follower(r, m->term, now);
            r->leader = m->from;
            wait_anew(r, now);
        }
        break;
    }
}

void rm_synced(struct rm *r, uint64_t index, uint64_t term, uint64_t now)
{
    (void)now;
    /* The entry was cut and written again meanwhile; the report of that other write will follow. */
    if (rm_disk_term(r->disk, index) != term || index < r->disk->first || index <= r->disk->synced)
        return;
    r->disk->synced = index;
    if (r->role == RM_LEADER) {
        advance(r);
    } else if (r->answer_waits && r->leader == r->answer_to && r->disk->synced >= r->answer_index) {
        r->answer_waits = false;
        answer(r, r->answer_to, true, r->answer_index, r->answer_seq);
    }
}

void rm_installed(struct rm *r, unsigned from, uint64_t index, uint64_t now)
{
    r->commit = PR_MAX(r->commit, index);
    r->answer_waits = false;
    wait_anew(r, now);
    answer(r, from, true, index, now);
}
