/* A question is a number in HELLO_OK, and its answer the same number in a heartbeat. Both follow the earlier frames of
 * their link, so the answer says that the lane has the customers' revision, and that its results have arrived. */
#include "common/base/alloc.h"
#include "scheduler/bus/bus_server_internal.h"

enum { ANSWER_MS = 3000 }; /* by then a lane that hears nothing has stopped using its cache */

void sched_bus_ask_lanes(struct bus_server *b, uint64_t question)
{
    size_t it = 0;
    if (question <= b->asked)
        return;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;) {
        struct lane_confirm *c = &l->confirm;
        pthread_mutex_lock(&b->lock);
        if (c->answered >= c->asked)
            c->due = pr_mono_add(pr_clock_now().mono, ANSWER_MS);
        c->asked = question;
        if (!sched_bus_is_connected(b, l))
            c->due = (pr_mono){0};
        pthread_mutex_unlock(&b->lock);
    }
    b->asked = question;
}

void sched_bus_lane_answered(struct lane *l, uint64_t question)
{
    if (question <= l->confirm.answered)
        return;
    l->confirm.answered = question;
    l->confirm.due = pr_mono_add(pr_clock_now().mono, ANSWER_MS);
}

/* Counts the processes that owe the answer, and names them unless `names` is NULL. */
static size_t count_late(struct bus_server *b, uint64_t question, bool silent_too, struct pr_wait *names)
{
    struct pr_map late;
    size_t it = 0;
    pr_mono now = pr_clock_now().mono;
    pr_map_init(&late, 0);
    pthread_mutex_lock(&b->lock);
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;) {
        const struct lane_confirm *c = &l->confirm;
        if (c->answered >= PR_MIN(question, c->asked) || (!silent_too && now.ms >= c->due.ms))
            continue;
        if (pr_map_put(&late, bus_process_of(l), l) == NULL && names != NULL)
            pr_wait_miss(names, "%s %.*s", l->facts.role == WIRE_ROLE_INGRESS ? "ingress" : "deliverer",
                         (int)l->facts.node_len, l->facts.node);
    }
    pthread_mutex_unlock(&b->lock);
    size_t n = pr_map_count(&late);
    pr_map_fini(&late);
    return n;
}

void sched_bus_server_await_lanes(struct bus_server *b, bool name_silent, struct pr_wait *wait)
{
    struct bus_post *post = sched_bus_post_new(BUS_POST_ASK);
    uint64_t question = post->question = ++b->wanted;
    sched_bus_server_post(b, post);
    while (b->asked < question)
        if (!pr_wait_for(wait, "thread bus"))
            return;
    while (count_late(b, question, false, NULL) > 0 && pr_wait_pause(wait))
        continue;
    (void)count_late(b, question, name_silent, wait);
}
