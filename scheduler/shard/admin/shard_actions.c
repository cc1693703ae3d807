/* Each message is changed by a command. At most a few hundred are open at a time, so that they do not delay others in
 * the log. A hold or deletion also waits until deliverers have given back the jobs that they have not begun. A job
 * that has begun is the last one of a deleted recipient.
 *
 * One by filter takes many requests. Meanwhile its filter stays here, and a selected message that is about to be issued
 * is held or deleted instead. So other mail of the same flows goes on. */
#include "scheduler/shard/admin/shard_actions.h"

#include "common/base/alloc.h"
#include "common/mail/rcpt_set.h"
#include "common/wire/version.h"
#include "scheduler/shard/admin/shard_admin.h"
#include "scheduler/shard/reports/confirmations.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/reports/shard_reports.h"
#include "scheduler/shard/reports/shard_take_back.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/shard_timing.h"

enum { OPEN_MAX = 512, BOUNCES_OPEN_MAX = 32, LOOK_MS = 20, ABANDONED_MS = 10000 };

struct admin_wait {
    struct admin_request *request; /* a reference */
    uint64_t msg_id;
    struct pr_slice only; /* its recipients; borrowed from the request, or for a withheld job from the turn */
    bool lets_finish;
    struct sched_ref job; /* that was withheld; zero: the request has named the message */
    pr_mono since;
    enum sm_end end; /* how the message ends, if this ends it */
    bool more;       /* it has more recipients than fit in one command */
};

struct filter {
    struct admin_request *first; /* a reference */
    size_t intercepted, recipients;
    pr_mono until;
};

struct shard_actions {
    SHARD_ARRAY(struct filter) filters;
    SHARD_ARRAY(struct admin_wait) withheld, awaited;
    struct pr_map awaited_ids; /* message -> the request, borrowed from `awaited` */
    size_t open;               /* commands for withheld jobs */
    pr_mono look_at;
};

/* ---- what deliverers have ---- */

enum whereabouts { IN_QUEUE, OUT_OF_REACH, BEGUN, MAY_COME_BACK, UNREADABLE };

static enum whereabouts whereabouts_of_group(struct shard *s, uint64_t msg_id, uint16_t group)
{
    struct pr_qread_lease l;
    enum sched_where at = sched_where(s->sched, msg_id, group);
    if (pr_qread_lease(s->stage, msg_id, group, &s->turn, &l) != 0)
        return at == SCHED_ISSUING || at == SCHED_COMMITTING ? MAY_COME_BACK : IN_QUEUE;
    /* A job that came back and was withheld is held too, and its lease ends with a later entry of the log. */
    const struct sched_ref leased = {msg_id, group, l.attempt_id};
    if (at == SCHED_HELD && sched_flow_at_lane(s->sched, &leased, &(bool){false}) != 0)
        return sched_take_back_has_begun(s, l.attempt_id) ? BEGUN : OUT_OF_REACH;
    return at == SCHED_INFLIGHT && sched_take_back_has_begun(s, l.attempt_id) ? BEGUN : MAY_COME_BACK;
}

/* A command for a record that cannot be read would stop the replica. */
static enum whereabouts whereabouts_of(struct shard *s, const struct admin_wait *w)
{
    enum whereabouts all = IN_QUEUE;
    struct qread_msg m = {0};
    struct pr_qread_group g;
    pr_qread_keep(s->stage, w->msg_id, 0);
    int rc = pr_qread_message(s->stage, w->msg_id, &s->turn, &m);
    for (uint32_t i = 0; i < m.n_groups && (rc == 0 || rc == PR_ENOTFOUND); i++) {
        bool withheld = w->job.msg_id != 0 && w->job.group == i;
        enum whereabouts one = withheld || !pr_rcpt_set_has_group(w->only, (uint16_t)i)
                                   ? IN_QUEUE
                                   : whereabouts_of_group(s, w->msg_id, (uint16_t)i);
        bool too_late = one == BEGUN && w->request->action == ADMIN_HOLD && w->job.msg_id == 0;
        all = too_late ? all : PR_MAX(all, one);
        rc = pr_qread_group(s->stage, w->msg_id, (uint16_t)i, &s->turn, &g);
    }
    return rc == 0 || rc == PR_ENOTFOUND ? all : UNREADABLE;
}

/* False: no deliverer has the message. */
static bool recall(struct shard *s, struct admin_wait w)
{
    if (whereabouts_of(s, &w) == IN_QUEUE)
        return false;
    w.since = pr_clock_now().mono;
    sched_admin_request_ref(w.request)->awaited++;
    *SHARD_APPEND(s->actions->awaited) = w;
    (void)pr_map_put(&s->actions->awaited_ids, w.msg_id, w.request);
    sched_take_back_stopped(s);
    return true;
}

/* ---- filters ---- */

static struct filter *filter_of(const struct shard *s, const struct admin_request *r)
{
    for (size_t i = 0; r->selection.selects != NULL && i < s->actions->filters.n; i++) {
        struct filter *f = &s->actions->filters.items[i];
        if (f->first->selection.end == r->selection.end && f->first->selection.name == r->selection.name &&
            strcmp(f->first->by, r->by) == 0)
            return f;
    }
    return NULL;
}

static void end_filter(struct shard_actions *x, struct filter *f)
{
    sched_admin_request_unref(f->first);
    *f = x->filters.items[--x->filters.n];
}

static bool selects(struct shard *s, const struct admin_request *r, uint64_t msg_id, struct pr_slice *ret_only)
{
    struct pr_buf only = {0};
    bool found = msg_id < r->selection.end && r->selection.selects(s, r->selection.filter, msg_id, &only);
    *ret_only = pr_arena_take(&s->turn, &only);
    return found;
}

/* Members that run 0.6.0 can return single recipients, but change only whole messages. */
static bool is_too_early(struct shard *s, const struct admin_wait *w)
{
    return w->only.len > 0 && w->request->action != ADMIN_BOUNCE && !sched_shard_may_use(s, WIRE_LEVEL_0_7);
}

static struct admin_request *request_that_stops(struct shard *s, uint64_t msg_id)
{
    for (size_t i = 0; i < s->actions->filters.n; i++) {
        struct admin_request *r = s->actions->filters.items[i].first;
        struct admin_wait w = {.request = r};
        if (selects(s, r, msg_id, &w.only) && !is_too_early(s, &w))
            return r;
    }
    return pr_map_get(&s->actions->awaited_ids, msg_id);
}

bool sched_shard_action_stops(struct shard *s, uint64_t msg_id) { return request_that_stops(s, msg_id) != NULL; }

bool sched_shard_action_withholds(struct shard *s, const struct sched_ref *job)
{
    struct admin_request *r = sched_admin_request_ref(request_that_stops(s, job->msg_id));
    if (r != NULL)
        *SHARD_APPEND(s->actions->withheld) = (struct admin_wait){.request = r, .msg_id = job->msg_id, .job = *job};
    return r != NULL;
}

/* ---- commands ---- */

static int propose(struct shard *s, struct admin_wait w);

static void finish(struct shard *s, struct admin_request *r)
{
    struct filter *f = filter_of(s, r);
    if (f != NULL) {
        r->selection.intercepted = f->intercepted;
        r->selection.intercepted_recipients = f->recipients;
        *f = (struct filter){f->first, .until = pr_mono_add(pr_clock_now().mono, ABANDONED_MS)};
        if (r->selection.last)
            end_filter(s->actions, f);
    }
    sched_shard_admin_finish(r, 0);
}

static void go_on(struct shard *s, struct admin_request *r)
{
    /* The limit for bounces is lower, because each contains a copy of its message. */
    size_t open_max = r->action == ADMIN_BOUNCE ? BOUNCES_OPEN_MAX : OPEN_MAX;
    while (!r->done && r->next < r->n_ids && r->open < open_max) {
        struct admin_wait w = {.request = r, .msg_id = r->ids[r->next]};
        if (r->only != NULL)
            w.only = r->only[r->next];
        r->next++;
        if (is_too_early(s, &w)) {
            r->too_early++;
            continue;
        }
        if (r->action == ADMIN_DELETE && recall(s, w))
            continue;
        int rc = propose(s, w); /* after an error the message stays unchanged */
        r->open += rc == 0;
        r->busy += rc == PR_EAGAIN;
    }
    if (!r->done && r->open + r->awaited == 0)
        finish(s, r);
}

void sched_shard_act(struct shard *s, struct admin_request *r)
{
    if (r->selection.end == 0)
        r->selection.end = sched_shard_next_id(s, sched_shard_now(s).wall);
    if (r->selection.selects != NULL && filter_of(s, r) == NULL) {
        *SHARD_APPEND(s->actions->filters) =
            (struct filter){sched_admin_request_ref(r), .until = pr_mono_add(pr_clock_now().mono, ABANDONED_MS)};
        sched_take_back_stopped(s);
    }
    go_on(s, r);
}

static void applied(struct shard *s, void *data, const struct fsm_effect *f)
{
    const struct admin_wait *w = data;
    struct admin_request *r = w->request;
    const bool ending = f->type == FSM_ADMIN_DONE && f->admin.ending;
    const size_t recipients = f->type == FSM_ADMIN_DONE ? f->admin.recipients : f->report.n_ended;
    if (f->status == FSM_OK)
        sched_shard_note_act(s, r, w->msg_id);
    if (w->job.msg_id != 0) {
        struct filter *filter = filter_of(s, r);
        if (filter != NULL) {
            filter->intercepted += f->status == FSM_OK;
            filter->recipients += recipients;
        }
        return;
    }
    if (r->done)
        return;
    r->recipients += recipients;
    if (f->status == FSM_OK && w->more && propose(s, *w) == 0)
        return;
    r->open--;
    r->changed += f->status == FSM_OK && !ending;
    r->ending += ending;
    r->busy += f->status == FSM_LEASED;
    r->gone += f->status == FSM_GONE;
    if (r->action == ADMIN_HOLD && s->leading)
        (void)recall(s, *w);
    go_on(s, r);
}

static void caused(struct shard *s, void *data, const struct fsm_effect *f)
{
    const struct admin_wait *w = data;
    sched_shard_note_effect(s, f, w->msg_id, w->end, true);
}

static void ended(struct shard *s, void *data, int error)
{
    const struct admin_wait *w = data;
    s->actions->open -= w->job.msg_id != 0;
    if (w->job.msg_id != 0 && s->leading)
        sched_issue_done(s->sched, sched_shard_now(s), &w->job, false);
    if (error != 0)
        sched_shard_admin_finish(w->request, error);
    sched_admin_request_unref(w->request);
}

static const struct waiter_ops ops = {
    .size = sizeof(struct admin_wait), .applied = applied, .caused = caused, .ended = ended};

static int propose_return(struct shard *s, struct admin_wait *w)
{
    struct shard_return x;
    PR_TRY(sched_shard_return(s, w->msg_id, w->only, pr_slice_str(w->request->reason), w->request->no_notice, &x));
    w->end = x.unreported ? SM_END_DISCARDED : SM_END_BOUNCED;
    w->more = x.more;
    PR_TRY(sched_shard_propose(s, &x.command, &ops, w));
    if (x.command.report.dsn != NULL)
        pr_metric_inc1(s->o.metrics, SM_DSN, 0);
    return 0;
}

static int propose_change(struct shard *s, const struct admin_wait *w)
{
    static const enum cmd_type commands[] = {
        [ADMIN_RETRY] = CMD_RETRY,
        [ADMIN_HOLD] = CMD_HOLD,
        [ADMIN_RELEASE] = CMD_UNHOLD,
        [ADMIN_DELETE] = CMD_DELETE,
    };
    enum admin_action action = w->request->action;
    if (action == ADMIN_RELEASE)
        sched_shard_grant_try(s, w->msg_id);
    bool files = action == ADMIN_RETRY || action == ADMIN_RELEASE;
    struct cmd c = {.type = commands[action],
                    .admin = {.msg_id = w->msg_id,
                              .due_ms = files ? sched_shard_earliest(s, w->msg_id) : sched_shard_now(s).wall.ms,
                              .only = w->only,
                              .lets_finish = w->lets_finish}};
    return sched_shard_propose(s, &c, &ops, w);
}

static int propose(struct shard *s, struct admin_wait w)
{
    struct admin_request *r = w.request;
    w.end = SM_END_DELETED;
    if (r->action == ADMIN_REDIRECT || r->action == ADMIN_REQUEUE)
        PR_TRY(sched_shard_replace(s, r, w.msg_id, w.only, &ops, &w));
    else
        PR_TRY(r->action == ADMIN_BOUNCE ? propose_return(s, &w) : propose_change(s, &w));
    (void)sched_admin_request_ref(r);
    return 0;
}

/* ---- the part ---- */

/* The core keeps a refused job aside for a second, in which its request finds it in the queue. */
static void intercept(struct shard *s, struct admin_wait w)
{
    if (filter_of(s, w.request) != NULL && selects(s, w.request, w.msg_id, &w.only) && !is_too_early(s, &w) &&
        whereabouts_of(s, &w) == IN_QUEUE && propose(s, w) == 0)
        s->actions->open++;
    else
        sched_issue_done(s->sched, sched_shard_now(s), &w.job, false);
    sched_admin_request_unref(w.request);
}

/* False: it is still awaited. */
static bool end_wait(struct shard *s, struct admin_wait w)
{
    struct admin_request *r = w.request;
    enum whereabouts at = whereabouts_of(s, &w);
    uint64_t waited_ms = pr_mono_since(pr_clock_now().mono, w.since);
    if ((at == MAY_COME_BACK && waited_ms < CONFIRM_MS) || (at == BEGUN && waited_ms < r->selection.patience_ms) ||
        (at == OUT_OF_REACH && waited_ms < CONFIRM_MS && sched_take_back_awaits(s, TAKE_BACK_STOPPED)))
        return false;
    r->awaited--;
    w.lets_finish = at != IN_QUEUE && at != UNREADABLE && sched_shard_may_use(s, WIRE_LEVEL_0_7);
    if (r->action == ADMIN_DELETE && (at == IN_QUEUE || w.lets_finish))
        r->open += propose(s, w) == 0;
    else if (at != IN_QUEUE)
        r->busy++;
    go_on(s, r);
    sched_admin_request_unref(r);
    return true;
}

static void turn(struct shard *s)
{
    struct shard_actions *x = s->actions;
    size_t taken = 0, left = 0;
    while (taken < PR_MIN(x->withheld.n, (size_t)OPEN_MAX) && x->open < OPEN_MAX)
        intercept(s, x->withheld.items[taken++]);
    x->withheld.n -= taken;
    if (taken > 0)
        memmove(x->withheld.items, x->withheld.items + taken, x->withheld.n * sizeof *x->withheld.items);
    if (x->awaited.n == 0 || pr_clock_now().mono.ms < x->look_at.ms)
        return;
    for (size_t i = 0; i < x->awaited.n; i++) {
        const struct admin_wait w = x->awaited.items[i];
        (void)pr_map_del(&x->awaited_ids, w.msg_id);
        if (!end_wait(s, w))
            x->awaited.items[left++] = w;
    }
    x->awaited.n = left;
    for (size_t i = 0; i < left; i++)
        (void)pr_map_put(&x->awaited_ids, x->awaited.items[i].msg_id, x->awaited.items[i].request);
    x->look_at = pr_mono_add(pr_clock_now().mono, LOOK_MS);
}

static pr_mono deadline(const struct shard *s)
{
    const struct shard_actions *x = s->actions;
    if (x->withheld.n > 0 && x->open < OPEN_MAX)
        return (pr_mono){0};
    return x->awaited.n > 0 ? x->look_at : PR_MONO_NEVER;
}

static void end_abandoned(struct shard *s)
{
    for (size_t i = s->actions->filters.n; i-- > 0;)
        if (pr_clock_now().mono.ms >= s->actions->filters.items[i].until.ms)
            end_filter(s->actions, &s->actions->filters.items[i]);
}

static void forget(struct shard *s)
{
    struct shard_actions *x = s->actions;
    while (x->filters.n > 0)
        end_filter(x, x->filters.items);
    for (size_t i = 0; i < x->withheld.n; i++)
        sched_admin_request_unref(x->withheld.items[i].request);
    for (size_t i = 0; i < x->awaited.n; i++)
        ended(s, &x->awaited.items[i], PR_ENOTLEADER);
    pr_free(x->filters.items);
    pr_free(x->withheld.items);
    pr_free(x->awaited.items);
    pr_map_fini(&x->awaited_ids);
    *x = (struct shard_actions){.open = x->open};
}

const struct shard_part sched_shard_actions_part = {
    SHARD_STATE(actions),    .fini = forget, .step_down = forget,
    .second = end_abandoned, .turn = turn,   .deadline = deadline,
};
