#include "scheduler/shard/writes.h"

#include "common/base/alloc.h"
#include "common/sys/thread.h"
#include "scheduler/member/hosts.h"
#include "scheduler/shard/shard_internal.h"

enum { REPEAT_FIRST_MS = 100, REPEAT_MAX_MS = 500, NO_SHARD = WIRE_SHARDS_MAX };

struct write {
    struct writes *all;
    struct pr_list link; /* in `open` of its shard, while it is under way */
    uint32_t shard, wake;
    uint64_t serial, member, awaited;
    struct pr_buf entry;
    pr_mono repeat_at, until;
    unsigned tries;
    int status;
    uint64_t index;
    bool changed;
};

struct writes {
    struct writes_options o;
    uint64_t boot_id;
    pthread_mutex_t lock; /* for what follows, and for all writes */
    pthread_cond_t answered;
    uint64_t last_serial;
    bool closed;
    struct pr_list open[WIRE_SHARDS_MAX]; /* serials ascend */
    uint64_t terms[WIRE_SHARDS_MAX];      /* the highest that a leader has named */
};

struct writes *sched_writes_new(const struct writes_options *o)
{
    struct writes *all = pr_new(struct writes);
    all->o = *o;
    all->boot_id = pr_random_seed();
    (void)pthread_mutex_init(&all->lock, NULL);
    pr_cond_init(&all->answered);
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        pr_list_init(&all->open[i]);
    return all;
}

void sched_writes_close(struct writes *all)
{
    if (all == NULL)
        return;
    (void)pthread_mutex_lock(&all->lock);
    all->closed = true;
    (void)pthread_cond_broadcast(&all->answered);
    (void)pthread_mutex_unlock(&all->lock);
}

void sched_writes_free(struct writes *all)
{
    if (all == NULL)
        return;
    (void)pthread_cond_destroy(&all->answered);
    (void)pthread_mutex_destroy(&all->lock);
    pr_free(all);
}

/* Every second try goes through another replica, because the directory may be wrong, or a link down. */
static uint64_t receiver(const struct write *w)
{
    const struct writes_options *o = &w->all->o;
    struct cluster_map *map = o->cluster(o->data);
    uint64_t to = o->member;
    if (map != NULL) {
        uint64_t hosts[WIRE_MEMBERS_MAX];
        size_t n = sched_cluster_hosts(&map->c, w->shard, hosts);
        to = o->leader(o->data, w->shard);
        for (size_t i = 0; to == 0 && i < n; i++)
            to = hosts[i] == o->member ? o->member : 0;
        if (n > 0 && (to == 0 || w->tries % 2 == 1))
            to = hosts[(w->serial + (to == 0 ? w->tries : w->tries / 2)) % n];
    }
    sched_cluster_map_unref(map);
    return to;
}

static void post(struct writes *all, uint32_t shard, enum shard_post_kind kind, struct pr_slice frame)
{
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = kind;
    pr_buf_add(&item->quota, frame);
    if (all->o.to_shard(all->o.data, shard, item) != 0)
        sched_shard_post_free(item);
}

static void send_write(const struct write *w, const struct wire_peer_write *m)
{
    const struct writes_options *o = &w->all->o;
    struct pr_buf frame = {0};
    uint64_t to = w->member != 0 ? w->member : receiver(w);
    pr_wire_peer_encode(&(struct wire_peer_msg){.type = WIRE_PEER_WRITE, .write = *m}, &frame);
    if (to == o->member)
        post(w->all, w->shard, SHARD_POST_QUOTA, pr_buf_slice(&frame));
    else if (to != 0)
        o->to_peer(o->data, to, PR_PEER_RAFT, w->shard, pr_buf_slice(&frame));
    pr_buf_fini(&frame);
}

/* Under the lock. */
static struct wire_peer_write frame_of(const struct write *w)
{
    const struct writes *all = w->all;
    return (struct wire_peer_write){.boot_id = all->boot_id,
                                    .serial = w->serial,
                                    .oldest = pr_list_entry(all->open[w->shard].next, struct write, link)->serial,
                                    .term = all->terms[w->shard],
                                    .awaited = w->awaited,
                                    .entry = pr_buf_slice(&w->entry)};
}

static int encode(const struct cmd *c, struct pr_buf *out)
{
    static const struct cmd_token none;
    struct cmd copy = *c;
    struct cmd_batch batch = {0};
    if (c->type == CMD_HEARD && memcmp(&c->heard.token, &none, sizeof none) == 0)
        pr_random_bytes(&copy.heard.token, sizeof copy.heard.token);
    int rc = pr_cmd_batch_add(&batch, &copy);
    if (rc == 0)
        (void)pr_cmd_batch_finish(&batch, (pr_wall){0});
    *out = batch.buf;
    return rc;
}

struct write *sched_write_start(struct writes *all, const struct write_wish *wish)
{
    struct write *w = pr_new(struct write);
    *w = (struct write){.all = all,
                        .shard = wish->shard,
                        .member = wish->member,
                        .awaited = wish->awaited,
                        .wake = wish->wake == NULL ? NO_SHARD : wish->wake->o.id,
                        .until = pr_mono_add(pr_clock_now().mono, wish->timeout_ms)};
    pr_list_init(&w->link);
    struct pr_arena arena = {0};
    const struct cmd c = wish->row != NULL ? pr_row_command(wish->row, &arena) : *wish->command;
    w->status = wish->shard < WIRE_SHARDS_MAX ? encode(&c, &w->entry) : PR_EPARSE;
    pr_arena_fini(&arena);
    if (w->status != 0)
        return w;
    (void)pthread_mutex_lock(&all->lock);
    w->status = PR_EAGAIN;
    w->serial = ++all->last_serial;
    w->repeat_at = pr_mono_add(pr_clock_now().mono, REPEAT_FIRST_MS);
    pr_list_push_back(&all->open[w->shard], &w->link);
    struct wire_peer_write m = frame_of(w);
    (void)pthread_mutex_unlock(&all->lock);
    m.any_term = wish->timeout_ms == 0;
    send_write(w, &m);
    return w;
}

static void end(struct write *w, int status)
{
    w->status = status;
    pr_list_remove(&w->link);
}

int sched_write_poll(struct write *w, uint64_t *ret_index)
{
    struct wire_peer_write m = {0};
    pr_mono now = pr_clock_now().mono;
    (void)pthread_mutex_lock(&w->all->lock);
    if (w->status == PR_EAGAIN && (w->all->closed || now.ms >= w->until.ms))
        end(w, w->all->closed ? PR_ECLOSED : PR_ETIMEOUT);
    if (w->status == PR_EAGAIN && now.ms >= w->repeat_at.ms) {
        w->tries += w->repeat_at.ms != 0; /* 0: the leader was found, and has named its term */
        w->repeat_at = pr_mono_add(now, PR_MIN((uint64_t)REPEAT_FIRST_MS * (w->tries + 1), (uint64_t)REPEAT_MAX_MS));
        m = frame_of(w);
    }
    int status = w->status;
    if (status == 0 && ret_index != NULL)
        *ret_index = w->index;
    (void)pthread_mutex_unlock(&w->all->lock);
    if (m.serial != 0)
        send_write(w, &m);
    return status;
}

int sched_write_wait(struct write *w, uint64_t *ret_index)
{
    int rc;
    while ((rc = sched_write_poll(w, ret_index)) == PR_EAGAIN) {
        (void)pthread_mutex_lock(&w->all->lock);
        uint64_t now_ms = pr_clock_now().mono.ms;
        uint64_t next_ms = PR_MIN(w->repeat_at.ms, w->until.ms);
        if (w->status == PR_EAGAIN && !w->all->closed && now_ms < next_ms) {
            struct timespec at = pr_cond_deadline(next_ms - now_ms);
            (void)pthread_cond_timedwait(&w->all->answered, &w->all->lock, &at);
        }
        (void)pthread_mutex_unlock(&w->all->lock);
    }
    return rc;
}

bool sched_write_changed(const struct write *w) { return w->changed; }

void sched_write_free(struct write *w)
{
    if (w == NULL)
        return;
    (void)pthread_mutex_lock(&w->all->lock);
    pr_list_remove(&w->link);
    (void)pthread_mutex_unlock(&w->all->lock);
    pr_buf_fini(&w->entry);
    pr_free(w);
}

static int write_and_wait(struct writes *all, const struct write_wish *wish, uint64_t *ret_index)
{
    struct write *w = sched_write_start(all, wish);
    int rc = sched_write_wait(w, ret_index);
    sched_write_free(w);
    return rc == PR_ETIMEOUT && wish->timeout_ms == 0 ? 0 : rc;
}

int sched_write(struct writes *all, uint32_t shard, const struct cmd *c, uint64_t timeout_ms, uint64_t *ret_index)
{
    return write_and_wait(all, &(struct write_wish){shard, .command = c, .timeout_ms = timeout_ms}, ret_index);
}

int sched_write_row(struct writes *all, uint32_t shard, const struct pr_row *row, uint64_t timeout_ms)
{
    return write_and_wait(all, &(struct write_wish){shard, .row = row, .timeout_ms = timeout_ms}, NULL);
}

static void take_answer(struct write *w, const struct wire_peer_written *answer)
{
    static const int statuses[WIRE_WRITTEN_NR] = {[WIRE_WRITTEN_UNUSED] = PR_EPARSE,
                                                  [WIRE_WRITTEN_TOO_NEW] = PR_EVERSION,
                                                  [WIRE_WRITTEN_TOO_BIG] = PR_ETOOBIG,
                                                  [WIRE_WRITTEN_INVALID] = PR_EPARSE};
    uint64_t *term = &w->all->terms[w->shard];
    bool deposed = answer->term < *term;
    *term = PR_MAX(*term, answer->term);
    w->index = answer->index;
    w->changed = answer->changed;
    if (answer->outcome != WIRE_WRITTEN_OTHER_TERM)
        end(w, statuses[answer->outcome]);
    else if (!deposed)
        w->repeat_at = (pr_mono){0};
}

void sched_writes_answered(struct writes *all, const struct wire_peer_written *answer)
{
    uint32_t wake = NO_SHARD;
    if (all == NULL || answer->boot_id != all->boot_id || answer->shard >= WIRE_SHARDS_MAX)
        return;
    (void)pthread_mutex_lock(&all->lock);
    const struct pr_list *open = &all->open[answer->shard];
    for (struct pr_list *n = open->next; n != open; n = n->next) {
        struct write *w = pr_list_entry(n, struct write, link);
        if (w->serial != answer->serial)
            continue;
        wake = w->wake;
        take_answer(w, answer);
        (void)pthread_cond_broadcast(&all->answered);
        break;
    }
    (void)pthread_mutex_unlock(&all->lock);
    if (wake != NO_SHARD)
        post(all, wake, SHARD_POST_WAKE, PR_SLICE_LIT(""));
}
