#include "scheduler/member/directory.h"

#include <pthread.h>

#include "common/base/alloc.h"

struct known_node {
    uint64_t member; /* 0: free */
    pr_mono heard;
    struct directory_node facts;
};

struct known_shard {
    uint64_t leader, term;
    pr_mono led, reported; /* 0: never */
    struct wire_shard_report report;
};

struct directory {
    pthread_mutex_t lock;
    struct known_node nodes[WIRE_MEMBERS_MAX];
    struct known_shard shards[WIRE_SHARDS_MAX];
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
    *entry_for(d, member) = (struct known_node){member, now, {0, r->free_bytes, r->admission, r->nearly_full}};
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
