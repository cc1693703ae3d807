/* keyring_step.c - how master keys spread among the schedulers, and when one may be used. */
#include <inttypes.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "scheduler/state/keyring_internal.h"

enum {
    UP_MS = 5000,            /* a scheduler that is silent for longer is not waited for */
    MISSING_AFTER_MS = 3000, /* a key that is on its way is no problem */
    MISSING_FOR_MS = 180000, /* after the last secret that needed it was seen */
};

static size_t place_of(const struct keyring *k, uint64_t member)
{
    size_t i = 0;
    while (i < WIRE_MEMBERS_MAX && k->peers[i].member != member)
        i++;
    return i;
}

/* NULL: it has not been heard lately. */
static struct keyring_peer *peer_up(struct keyring *k, uint64_t member, pr_mono now)
{
    size_t i = place_of(k, member);
    return i < WIRE_MEMBERS_MAX && now.ms <= k->peers[i].heard.ms + UP_MS ? &k->peers[i] : NULL;
}

static bool peer_has(const struct keyring_peer *p, uint64_t id)
{
    for (size_t i = 0; i < p->n_held; i++)
        if (p->held[i] == id)
            return true;
    return false;
}

bool sched_keyring_is_with(struct keyring *k, uint64_t member, uint64_t id)
{
    pthread_mutex_lock(&k->lock);
    size_t i = place_of(k, member);
    bool has = i < WIRE_MEMBERS_MAX && peer_has(&k->peers[i], id);
    pthread_mutex_unlock(&k->lock);
    return has;
}

static struct keyring_peer *peer_for(struct keyring *k, uint64_t member)
{
    size_t i = place_of(k, member), stalest = 0;
    if (i < WIRE_MEMBERS_MAX)
        return &k->peers[i];
    for (i = 1; i < WIRE_MEMBERS_MAX; i++)
        stalest = k->peers[i].heard.ms < k->peers[stalest].heard.ms ? i : stalest;
    k->peers[stalest].member = member;
    return &k->peers[stalest];
}

void sched_keyring_hear(struct keyring *k, uint64_t member, struct pr_slice frame, pr_mono now)
{
    if (frame.len > MASTER_TEXT_MAX)
        return;
    struct master_list *l = pr_new(struct master_list);
    uint64_t digest = pr_hash(frame, 0);
    (void)pr_masters_parse(frame, l);
    pthread_mutex_lock(&k->lock);
    bool was_up = peer_up(k, member, now) != NULL;
    struct keyring_peer *p = peer_for(k, member);
    p->held = pr_realloc(p->held, (l->n + 1) * sizeof *p->held);
    p->n_held = 0;
    for (size_t i = 0; i < l->n; i++) {
        if (l->keys[i].held)
            p->held[p->n_held++] = l->keys[i].id;
        (void)pr_masters_merge(&k->heard, &l->keys[i]);
    }
    if (!was_up || digest != p->digest) {
        p->waits = true;
        sched_keyring_wake(k);
    }
    p->heard = now;
    p->digest = digest;
    pthread_mutex_unlock(&k->lock);
    pr_wipe(l->keys, l->n * sizeof l->keys[0]);
    pr_free(l);
}

/* ---- deciding ---- */

struct step {
    struct keyring *k;
    const struct keyring_cluster *c;
    pr_mono now;
};

struct spread {
    bool majority, all_up;
};

/* Who has the key that this node has? With id 0: who is up? */
static struct spread spread_of(const struct step *s, uint64_t id)
{
    const struct wire_cluster *r = s->c->record;
    size_t voters = 0, having = 0;
    bool all_up = true;
    for (size_t i = 0; r != NULL && i < r->n; i++) {
        const struct wire_member *m = &r->members[i];
        const struct keyring_peer *p = peer_up(s->k, m->id, s->now);
        bool has = m->id == s->c->self || (p != NULL && (id == 0 || peer_has(p, id)));
        if (m->leaving)
            continue;
        voters += m->voter;
        having += m->voter && has;
        all_up = all_up && (has || p == NULL);
    }
    return (struct spread){r == NULL || having > voters / 2, all_up};
}

/* Only a key that was in the file before this step counts as stored here. */
static void promote(const struct step *s, uint64_t id, struct master_list *l)
{
    const struct master_key *known = pr_masters_find(l, id);
    if ((known != NULL && known->state != MASTER_NEW) || sched_keyring_key(s->k, id) == NULL)
        return;
    struct spread spread = spread_of(s, id);
    if (spread.majority && (spread.all_up || sched_keyring_encrypting(s->k) == NULL))
        pr_masters_raise(l, id, MASTER_USABLE);
}

static int decide(void *data, struct master_list *l)
{
    struct step *s = data;
    struct keyring *k = s->k;
    for (size_t i = 0; i < k->supplied.n; i++)
        promote(s, k->supplied.keys[i].id, l);
    for (size_t i = 0; i < l->n; i++)
        promote(s, l->keys[i].id, l);
    if (!k->wanted || !spread_of(s, 0).majority)
        return 0;
    k->wanted = false;
    /* A key that others have is on its way, or the operator has yet to supply it here. */
    for (size_t i = 0; i < l->n; i++)
        for (size_t j = 0; j < WIRE_MEMBERS_MAX; j++)
            if (l->keys[i].state != MASTER_REMOVED && peer_has(&k->peers[j], l->keys[i].id))
                return 0;
    uint64_t id;
    return k->supplied_path == NULL && pr_masters_newest(l, MASTER_NEW) == NULL ? pr_masters_make(l, &id) : 0;
}

/* ---- telling ---- */

static void write_frame(const struct keyring *k, const struct keyring_peer *to, struct pr_buf *out)
{
    (void)pr_buf_reserve(out, (k->own.n + k->supplied.n + 1) * 128);
    pr_buf_str(out, "#\n"); /* no frame may be empty */
    for (size_t i = 0; i < k->own.n; i++) {
        struct master_key key = k->own.keys[i];
        key.held = sched_keyring_key(k, key.id) != NULL;
        pr_master_write(&key, to != NULL && !peer_has(to, key.id), out);
        pr_wipe(&key, sizeof key);
    }
    for (size_t i = 0; i < k->supplied.n; i++)
        if (k->supplied.keys[i].has_bytes && pr_masters_find(&k->own, k->supplied.keys[i].id) == NULL)
            pr_master_write(&(struct master_key){.id = k->supplied.keys[i].id, .held = true}, false, out);
}

static void tell(const struct step *s, const struct wire_member *m, bool anyway)
{
    struct pr_buf frame = {0};
    pthread_mutex_lock(&s->k->lock);
    struct keyring_peer *p = peer_up(s->k, m->id, s->now);
    if (anyway || (p != NULL && p->waits))
        write_frame(s->k, p, &frame);
    if (p != NULL)
        p->waits = false;
    pthread_mutex_unlock(&s->k->lock);
    if (frame.len > 0)
        s->c->send(s->c->data, m->id, pr_buf_slice(&frame));
    pr_buf_wipe(&frame);
}

static void report_missing(struct keyring *k, pr_mono now)
{
    for (struct keyring_missing *m = k->missing; m < k->missing + KEYRING_MISSING_MAX; m++) {
        char id[17];
        if (m->id == 0)
            continue;
        (void)snprintf(id, sizeof id, "%016" PRIx64, m->id);
        if (sched_keyring_key(k, m->id) != NULL || now.ms > m->last.ms + MISSING_FOR_MS) {
            pr_problem_end(k->log, PR_PROBLEM_MASTER_KEY, pr_slice_str(id));
            m->id = 0;
        } else if (now.ms >= m->first.ms + MISSING_AFTER_MS) {
            pr_problem(k->log, PR_PROBLEM_MASTER_KEY, pr_slice_str(id), 0,
                       "Stored secrets are encrypted with the master key %s, which this node lacks; a backup does not "
                       "contain it. Mail and webhooks that need them wait. Restore it with `postrider secrets import`.",
                       id);
        }
    }
}

void sched_keyring_step(struct keyring *k, const struct keyring_cluster *c, pr_mono now)
{
    struct step s = {.k = k, .c = c, .now = now};
    sched_keyring_refresh(k, decide, &s);
    uint64_t current = sched_keyring_current(k);
    char id[17];
    (void)snprintf(id, sizeof id, "%016" PRIx64, current);
    if (current != k->stepped_current && current != 0)
        pr_info(k->log, "master_key_in_use", PR_S("id", id),
                PR_S("hint", "without backup.to, keep a copy elsewhere (postrider secrets export)"));
    pthread_mutex_lock(&k->lock);
    if (current != k->stepped_current && k->stepped_current != 0)
        k->settled = pr_mono_add(now, KEYRING_SETTLE_MS);
    k->stepped_current = current;
    bool all = k->changed || now.ms >= k->told.ms + KEYRING_TELL_MS * 9 / 10;
    k->due = k->due || k->changed; /* a key that was just stored may be usable now */
    k->changed = false;
    k->in_touch = spread_of(&s, 0).majority;
    report_missing(k, now);
    pthread_cond_broadcast(&k->stepped);
    pthread_mutex_unlock(&k->lock);
    if (all)
        k->told = now;
    for (size_t i = 0; c->record != NULL && i < c->record->n; i++)
        if (c->record->members[i].id != c->self && !c->record->members[i].leaving)
            tell(&s, &c->record->members[i], all);
}
