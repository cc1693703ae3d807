/* way.c - which jobs of a destination may go over which of its connections.
 *
 * One next hop takes the mail of many domains, but not all of it may share a connection. The caller gives each job a
 * number, its way. It stands for the hosts to try, their order, and the settings for them (TLS, login). A connection is
 * opened for one way and carries only jobs of that way. So mail never goes to the fallback of another route, over TLS
 * too weak for it, or with settings from before a reload. Most destinations have one way. */
#include "deliverer/core/way.h"

#include "common/base/assert.h"
#include "deliverer/core/lane_internal.h"

struct dlv_way *dlv_way_get(struct dlv_dest *d, uint64_t key)
{
    const struct pr_list *it;
    for (it = d->ways.next; it != &d->ways; it = it->next) {
        struct dlv_way *w = pr_list_entry(it, struct dlv_way, of_dest);
        if (w->key == key)
            return w;
    }
    struct dlv_way *w = pr_new(struct dlv_way);
    w->key = key;
    pr_list_init(&w->of_dest);
    pr_list_init(&w->ready);
    pr_list_init(&w->idle);
    pr_list_push_back(&d->ways, &w->of_dest);
    return w;
}

static void way_settle(struct dlv_way *w)
{
    if (w->n_ready > 0 || w->n_held > 0 || w->n_conns > 0)
        return;
    pr_list_remove(&w->of_dest);
    pr_free(w);
}

/* The job that an urgent one goes behind. Other mail always moves too: a job is overtaken only so often. */
static struct pr_list *overtake(struct dlv_way *w)
{
    enum { OVERTAKEN_MAX = 16 };
    struct pr_list *at = w->ready.prev;
    struct dlv_job *first = NULL;
    for (; at != &w->ready; at = at->prev) {
        struct dlv_job *job = pr_list_entry(at, struct dlv_job, link);
        if (job->urgent || job->overtaken == OVERTAKEN_MAX)
            break;
        first = job;
    }
    if (first != NULL)
        first->overtaken++;
    return at;
}

void dlv_way_add_job(struct dlv_job *job, bool front)
{
    struct dlv_way *w = dlv_way_get(job->dest, job->way);
    pr_list_push_front(front ? &w->ready : job->urgent ? overtake(w) : w->ready.prev, &job->link);
    job->waits_in = w;
    w->n_ready++;
    job->dest->n_ready++;
}

void dlv_way_remove_job(struct dlv_job *job)
{
    struct dlv_way *w = job->waits_in;
    pr_list_remove(&job->link);
    job->waits_in = NULL;
    if (job->ahead != NULL) {
        w->n_held--;
    } else {
        w->n_ready--;
        job->dest->n_ready--;
    }
    way_settle(w);
}

void dlv_way_hold_job(struct dlv_job *job)
{
    job->waits_in = dlv_way_get(job->dest, job->way);
    job->waits_in->n_held++;
    pr_list_push_back(&job->dest->held, &job->link);
}

void dlv_way_release_job(struct dlv_job *job)
{
    pr_list_remove(&job->link);
    job->waits_in->n_held--;
    dlv_way_add_job(job, false);
}

void dlv_way_add_conn(struct dlv_way *w, struct dlv_conn *conn)
{
    pr_list_init(&conn->of_way);
    pr_list_init(&conn->of_age);
    pr_list_push_back(&conn->dest->lane->making, &conn->of_age);
    conn->way = w;
    w->opened = conn->since;
    w->n_conns++;
    w->n_opening++;
}

void dlv_way_remove_conn(struct dlv_conn *conn)
{
    struct dlv_way *w = conn->way;
    pr_assert(!pr_list_linked(&conn->of_way));
    conn->way = NULL;
    w->n_conns--;
    way_settle(w);
}

void dlv_way_conn_moved(struct dlv_dest *d, struct dlv_conn *conn, enum dlv_conn_state from)
{
    struct dlv_way *w = conn->way;
    pr_list_remove(&conn->of_age);
    if (from == DLV_CONN_OPENING)
        w->n_opening--;
    if (from == DLV_CONN_IDLE) {
        w->n_idle--;
        pr_list_remove(&conn->of_way);
    }
    if (conn->state != DLV_CONN_IDLE)
        return;
    w->n_idle++;
    pr_list_push_front(&w->idle, &conn->of_way);
    pr_list_push_back(&d->lane->idle, &conn->of_age);
}

/* The hosts of the way do not answer: another connection would only wait too. */
static bool is_silent(const struct dlv_way *w, pr_mono now)
{
    return w->n_opening > 0 && w->n_opening == w->n_conns && pr_mono_since(now, w->opened) >= SILENT_MS;
}

struct dlv_way *dlv_way_next_to_open(const struct dlv_dest *d, pr_mono now)
{
    struct dlv_way *found = NULL;
    pr_mono oldest = {UINT64_MAX};
    bool lone = false; /* whether the way found has no connection at all */
    const struct pr_list *it;
    for (it = d->ways.next; it != &d->ways; it = it->next) {
        struct dlv_way *w = pr_list_entry(it, struct dlv_way, of_dest);
        if (w->n_ready <= w->n_opening + w->n_idle || w->key == DLV_WAY_UNDECIDED || is_silent(w, now))
            continue;
        pr_mono since = pr_list_entry(w->ready.next, struct dlv_job, link)->received;
        bool better = (w->n_conns == 0) != lone ? !lone : since.ms < oldest.ms;
        if (found == NULL || better) {
            oldest = since;
            lone = w->n_conns == 0;
            found = w;
        }
    }
    return found;
}

struct dlv_job *dlv_way_lacking(const struct dlv_way *w)
{
    struct dlv_job *job = w->n_ready == 0 ? NULL : pr_list_entry(w->ready.next, struct dlv_job, link);
    return job != NULL && job->lacking ? job : NULL;
}

struct dlv_conn *dlv_way_idle_for_job(const struct dlv_dest *d)
{
    const struct pr_list *it;
    for (it = d->ways.next; it != &d->ways; it = it->next) {
        const struct dlv_way *w = pr_list_entry(it, struct dlv_way, of_dest);
        if (w->n_ready > 0 && w->n_idle > 0)
            return pr_list_entry(w->idle.next, struct dlv_conn, of_way);
    }
    return NULL;
}

struct dlv_conn *dlv_way_oldest_idle(const struct dlv_dest *d)
{
    struct dlv_conn *oldest = NULL;
    const struct pr_list *it;
    for (it = d->ways.next; d->idle > 0 && it != &d->ways; it = it->next) {
        const struct dlv_way *w = pr_list_entry(it, struct dlv_way, of_dest);
        struct dlv_conn *conn = w->n_idle == 0 ? NULL : pr_list_entry(w->idle.prev, struct dlv_conn, of_way);
        if (conn != NULL && (oldest == NULL || conn->since.ms < oldest->since.ms))
            oldest = conn;
    }
    return oldest;
}

bool dlv_way_must_yield(const struct dlv_dest *d, const struct dlv_conn *conn, pr_mono now)
{
    const struct pr_list *it;
    if (d->ways.next->next == &d->ways || d->closing > 0 || dest_open(d) < d->slots || pr_mono_since(now, conn->made) < TURN_MS)
        return false;
    for (it = d->ways.next; it != &d->ways; it = it->next) {
        const struct dlv_way *w = pr_list_entry(it, struct dlv_way, of_dest);
        if (w->n_ready > 0 && w->n_conns == 0 && w->key != DLV_WAY_UNDECIDED &&
            pr_mono_since(now, pr_list_entry(w->ready.next, const struct dlv_job, link)->received) >= TURN_MS)
            return true;
    }
    return false;
}

void dlv_way_change(struct dlv_lane *l, struct dlv_job *job, uint64_t way)
{
    bool ready = job->phase == DLV_PHASE_READY;
    if (way == job->way)
        return;
    if (ready)
        dlv_way_remove_job(job);
    job->way = way;
    if (ready && job->ahead != NULL)
        dlv_way_hold_job(job);
    else if (ready)
        dlv_way_add_job(job, false);
    dlv_dest_touch(l, job->dest);
}

uint64_t dlv_way_of_conn(const struct dlv_conn *conn) { return conn->way->key; }

void *dlv_lane_ways(struct dlv_lane *l, dlv_way_of_fn way_of, void *data)
{
    void *before = l->way_of_data;
    l->way_of = way_of;
    l->way_of_data = data;
    for (unsigned i = 0; i < l->shards_end; i++) {
        struct pr_list *it, *tmp;
        if (l->shards[i] == NULL)
            continue;
        pr_list_foreach(it, tmp, &l->shards[i]->jobs)
        {
            struct dlv_job *job = pr_list_entry(it, struct dlv_job, of_shard);
            if (job->phase != DLV_PHASE_DONE)
                dlv_way_change(l, job, way_of == NULL ? 0 : way_of(data, job));
        }
    }
    return before;
}

void *dlv_lane_ways_data(const struct dlv_lane *l) { return l->way_of_data; }
