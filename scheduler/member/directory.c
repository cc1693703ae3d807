#include "scheduler/member/directory.h"

#include <pthread.h>

#include "common/base/alloc.h"

struct known_node {
    uint64_t member; /* 0: free */
    pr_mono heard;
    struct directory_node facts;
    struct wire_unled_report *unled;
    size_t n_unled;
    uint64_t recovered;
    bool returning;
};

struct known_shard {
    uint64_t leader, term;
    pr_mono led, reported; /* 0: never */
    struct wire_shard_report report;
    uint64_t fence; /* the generation of its latest recovery */
};

struct directory {
    pthread_mutex_t lock;
    struct known_node nodes[WIRE_MEMBERS_MAX];
    struct known_shard shards[WIRE_SHARDS_MAX];
    pr_mono began; /* the first report */
    uint64_t recovered;
    pr_mono contact, back; /* the last frame of another node; the first one after a long silence. 0: never */
    bool returned;
};

struct directory *sched_directory_new(void)
{
    struct directory *d = pr_new(struct directory);
    pthread_mutex_init(&d->lock, NULL);
    return d;
}

void sched_directory_free(struct directory *d)
{
    if (d == NULL)
        return;
    for (size_t i = 0; i < WIRE_MEMBERS_MAX; i++)
        pr_free(d->nodes[i].unled);
    pthread_mutex_destroy(&d->lock);
    pr_free(d);
}

static bool is_fresh(pr_mono then, pr_mono now) { return then.ms != 0 && now.ms <= then.ms + DIRECTORY_FRESH_MS; }

/* Its entry, or else the one that has been silent longest. */
static struct known_node *entry_for(struct directory *d, uint64_t member)
{
    struct known_node *oldest = d->nodes;
    for (size_t i = 0; i < WIRE_MEMBERS_MAX; i++) {
        if (d->nodes[i].member == member)
            return &d->nodes[i];
        if (d->nodes[i].heard.ms < oldest->heard.ms)
            oldest = &d->nodes[i];
    }
    return oldest;
}

static bool note_leader(struct known_shard *s, uint64_t member, uint64_t term, pr_mono now)
{
    if (term < s->term)
        return false;
    s->leader = member;
    s->term = term;
    s->led = now;
    return true;
}

void sched_directory_hear(struct directory *d, uint64_t member, const struct wire_node_report *r, pr_mono now)
{
    pthread_mutex_lock(&d->lock);
    struct known_node *n = entry_for(d, member);
    pr_free(n->unled);
    *n = (struct known_node){.member = member,
                             .heard = now,
                             .facts = {0, r->free_bytes, r->admission, r->nearly_full, r->delays},
                             .unled = r->n_unled == 0 ? NULL : pr_memdup(r->unled, r->n_unled * sizeof *r->unled),
                             .n_unled = r->n_unled,
                             .recovered = r->recovered,
                             .returning = r->returning};
    if (d->began.ms == 0)
        d->began = now;
    for (size_t i = 0; i < r->n; i++) {
        struct known_shard *s = &d->shards[r->led[i].shard];
        if (note_leader(s, member, r->led[i].term, now)) {
            s->report = r->led[i];
            s->reported = now;
        }
    }
    pthread_mutex_unlock(&d->lock);
}

void sched_directory_follow(struct directory *d, uint32_t shard, uint64_t member, uint64_t term, pr_mono now)
{
    pthread_mutex_lock(&d->lock);
    (void)note_leader(&d->shards[shard], member, term, now);
    pthread_mutex_unlock(&d->lock);
}

uint64_t sched_directory_leader(struct directory *d, uint32_t shard, pr_mono now)
{
    pthread_mutex_lock(&d->lock);
    uint64_t leader = is_fresh(d->shards[shard].led, now) ? d->shards[shard].leader : 0;
    pthread_mutex_unlock(&d->lock);
    return leader;
}

bool sched_directory_shard(struct directory *d, uint32_t shard, pr_mono now, struct wire_shard_report *ret)
{
    pthread_mutex_lock(&d->lock);
    const struct known_shard *s = &d->shards[shard];
    bool known = is_fresh(s->reported, now) && s->report.term == s->term;
    if (known)
        *ret = s->report;
    pthread_mutex_unlock(&d->lock);
    return known;
}

struct directory_node sched_directory_node(struct directory *d, uint64_t member, pr_mono now)
{
    struct directory_node facts = {.silent_ms = UINT64_MAX};
    pthread_mutex_lock(&d->lock);
    const struct known_node *n = entry_for(d, member);
    if (n->member == member) {
        facts = n->facts;
        facts.silent_ms = now.ms > n->heard.ms ? now.ms - n->heard.ms : 0;
    }
    pthread_mutex_unlock(&d->lock);
    return facts;
}

/* ---- shards without a majority ---- */

bool sched_directory_unled(struct directory *d, uint64_t member, uint32_t shard, struct wire_unled_report *ret)
{
    bool found = false;
    pthread_mutex_lock(&d->lock);
    const struct known_node *n = entry_for(d, member);
    for (size_t i = 0; n->member == member && i < n->n_unled && !found; i++) {
        found = n->unled[i].shard.shard == shard;
        if (found)
            *ret = n->unled[i];
    }
    pthread_mutex_unlock(&d->lock);
    return found;
}

void sched_directory_past(struct directory *d, uint32_t shard, pr_mono now, struct directory_past *ret)
{
    pthread_mutex_lock(&d->lock);
    const struct known_shard *s = &d->shards[shard];
    pr_mono since = s->led.ms != 0 ? s->led : d->began;
    *ret = (struct directory_past){s->term, since.ms == 0 ? 0 : pr_mono_since(now, since), s->report};
    pthread_mutex_unlock(&d->lock);
}

uint64_t sched_directory_fence(struct directory *d, const struct wire_cluster *c)
{
    pthread_mutex_lock(&d->lock);
    for (size_t i = 0; i < c->n_recoveries; i++) {
        const struct wire_recovery *r = &c->recoveries[i];
        d->shards[r->shard].fence = PR_MAX(d->shards[r->shard].fence, r->generation);
        d->recovered = PR_MAX(d->recovered, r->generation);
    }
    uint64_t recovered = d->recovered;
    pthread_mutex_unlock(&d->lock);
    return recovered;
}

uint64_t sched_directory_recovered(struct directory *d, uint64_t member)
{
    pthread_mutex_lock(&d->lock);
    const struct known_node *n = entry_for(d, member);
    uint64_t recovered = n->member == member ? n->recovered : 0;
    pthread_mutex_unlock(&d->lock);
    return recovered;
}

bool sched_directory_is_fenced(struct directory *d, uint32_t shard, uint64_t generation)
{
    pthread_mutex_lock(&d->lock);
    bool fenced = shard < WIRE_SHARDS_MAX && generation < d->shards[shard].fence;
    pthread_mutex_unlock(&d->lock);
    return fenced;
}

static bool is_alone(const struct directory *d, pr_mono now)
{
    return d->contact.ms == 0 || pr_mono_since(now, d->contact) >= DIRECTORY_ALONE_MS;
}

bool sched_directory_contact(struct directory *d, pr_mono now)
{
    pthread_mutex_lock(&d->lock);
    if (is_alone(d, now)) {
        d->back = now;
        d->returned = false;
    }
    d->contact = now;
    bool returning = !d->returned;
    pthread_mutex_unlock(&d->lock);
    return returning;
}

static bool may_return(struct directory *d, const struct wire_cluster *c, uint64_t self, struct directory_doubts doubts,
                       pr_mono now)
{
    bool all = c->n >= doubts.roster, vouched = false;
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        if (m->id == self)
            continue;
        const struct known_node *n = entry_for(d, m->id);
        bool heard = n->member == m->id && n->heard.ms >= d->back.ms;
        if (heard && n->recovered > d->recovered && is_fresh(n->heard, now))
            return false; /* its record is on the way */
        heard = heard && n->recovered <= d->recovered;
        all = all && heard;
        vouched = vouched || (heard && !n->returning);
    }
    return vouched || (!doubts.refused && (all || pr_mono_since(now, d->back) >= DIRECTORY_RETURN_MS));
}

bool sched_directory_return(struct directory *d, const struct wire_cluster *c, uint64_t self,
                            struct directory_doubts doubts, pr_mono now)
{
    pthread_mutex_lock(&d->lock);
    d->returned = !is_alone(d, now) && (d->returned || may_return(d, c, self, doubts, now));
    bool returning = !d->returned;
    pthread_mutex_unlock(&d->lock);
    return returning;
}
