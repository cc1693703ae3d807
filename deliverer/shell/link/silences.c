/* The silences that remote hosts ask for.
 *
 * 1. After a refusal the lane keeps to it at once, and so do the other lanes of this process. 2. It reports it to the shard whose gate
 *    keeps the destination, every few seconds and to each new leader, until the shard has stored it.
 * 3. The shard tells all deliverers, and those that connect later. */
#include "common/base/alloc.h"
#include "common/mailauth/dkim/author.h"
#include "deliverer/shell/connect/recording.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/link/refused_logins.h"
#include "deliverer/shell/link/silences.h"
#include "deliverer/shell/message/names.h"

enum { AGAIN_MS = 2000, REPLY_MAX = 500 };

/* What a shard does not know yet. */
struct report {
    struct pr_list link;
    uint32_t shard;
    enum mail_silence about;
    struct mail_heed heed;
    struct pr_arena arena;
    struct pr_slice name, destination, rule, reply;
    pr_mono until, next;
    uint64_t term; /* of the leader that it was sent to */
};

static void report_free(struct report *r)
{
    pr_list_remove(&r->link);
    pr_arena_fini(&r->arena);
    pr_free(r);
}

/* ---- what a host has asked for ---- */

/* True: others do not know of it yet. */
static bool note(struct dlv_node *node, const struct dlv_backoff *b)
{
    pr_mono now = pr_clock_now().mono, until;
    (void)pthread_mutex_lock(&node->quiet_lock);
    bool news = dlv_backoff_note(node->quiet, b, now, &until);
    if (until.ms > node->quiet_until_ms)
        __atomic_store_n(&node->quiet_until_ms, until.ms, __ATOMIC_RELAXED);
    (void)pthread_mutex_unlock(&node->quiet_lock);
    return news;
}

void dlv_back_off(struct dlv_worker *w, const struct dlv_dest *d, const struct dlv_backoff *b, struct pr_slice reply)
{
    if (!note(w->node, b))
        return;
    struct report *r = pr_new(struct report);
    r->shard = dlv_dest_gate(d);
    r->about = b->of.about;
    r->heed = b->heed;
    r->name = pr_arena_dup(&r->arena, b->of.name);
    r->destination = pr_arena_dup(&r->arena, b->of.destination);
    r->rule = pr_arena_dup(&r->arena, b->rule);
    r->reply = pr_arena_dup(&r->arena, pr_slice_head(reply, REPLY_MAX));
    r->until = pr_mono_add(pr_clock_now().mono, b->for_ms);
    pr_list_push_back(&w->silences, &r->link);
}

void dlv_wait(struct dlv_worker *w, const struct job *job)
{
    const struct dlv_backoff *b = &job->judged.backoff;
    if (b->for_ms == 0)
        return;
    bool of_gate = dlv_backoff_is_wide(b->of.about);
    if (of_gate && b->heed.how != MAIL_HEED_SLOW)
        dlv_lane_silence(w->lane, job->core.dest, b->for_ms, b->of.about == MAIL_SILENCE_SITE, pr_clock_now().mono);
    if (of_gate || b->of.name.len > 0) /* a report of a failure has no sender, and always goes */
        dlv_back_off(w, job->core.dest, b, job->judged.reason);
}

/* ---- mail that must wait ---- */

static bool is_silenced(struct dlv_worker *w, struct job *job, bool header_only, struct pr_buf *why)
{
    struct dlv_node *node = w->node;
    pr_mono now = pr_clock_now().mono;
    if (now.ms >= __atomic_load_n(&node->quiet_until_ms, __ATOMIC_RELAXED))
        return false;
    struct pr_arena arena = {0};
    struct dlv_names names;
    unsigned how = (job->conn != NULL ? DLV_LOOK_GOES : 0u) | (header_only ? DLV_LOOK_HEADER : 0u);
    dlv_job_names(w, job, &arena, &names);
    (void)pthread_mutex_lock(&node->quiet_lock);
    bool waits = dlv_backoff_find(node->quiet, &job->mail, &names, how, now, &job->again_ms, why);
    (void)pthread_mutex_unlock(&node->quiet_lock);
    pr_arena_fini(&arena);
    return waits;
}

static bool not_tried(struct job *job, struct pr_buf *why, struct dlv_verdict *ret)
{
    *ret = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_CONNECT, "4.7.0", "");
    ret->text = pr_arena_format(&job->arena, MAIL_NOT_TRIED "%s", pr_buf_cstr(why));
    pr_buf_fini(why);
    return true;
}

bool dlv_must_wait(struct dlv_worker *w, struct job *job, struct dlv_verdict *ret)
{
    struct pr_buf why = {0};
    return (is_silenced(w, job, false, &why) || dlv_pauses(w, job, &why)) && not_tried(job, &why, ret);
}

bool dlv_header_must_wait(struct dlv_worker *w, struct job *job, struct pr_slice head, struct dlv_verdict *ret)
{
    struct pr_buf why = {0};
    job->mail.header = pr_arena_dup(&job->arena, pr_slice_head(head, pr_dkim_header_end(head)));
    return is_silenced(w, job, true, &why) && not_tried(job, &why, ret);
}

/* ---- the queue's record ---- */

static bool is_same(const struct report *r, const struct wire_silence *s)
{
    return r->about == s->about && r->heed.how == s->heed.how && pr_slice_ieq(r->name, s->name) && pr_slice_eq(r->destination, s->destination);
}

void dlv_silences_told(struct dlv_worker *w, const struct wire_demand *d)
{
    struct pr_list *it, *tmp;
    for (size_t i = 0; i < d->n_silences; i++) {
        const struct wire_silence *s = &d->silences[i];
        struct dlv_quiet_of of = {s->about, s->name, s->destination};
        (void)note(w->node, &(struct dlv_backoff){of, s->heed, s->rule, s->left_ms, true});
        dlv_refused_logins_told(w, s);
        pr_list_foreach(it, tmp, &w->silences)
            if (is_same(pr_list_entry(it, struct report, link), s))
                report_free(pr_list_entry(it, struct report, link));
    }
}

static void report(struct dlv_worker *w, const struct report *r, pr_mono now)
{
    struct wire_silence s = {r->about, r->name, r->destination, r->until.ms - now.ms, r->rule, r->reply, r->heed};
    struct wire_msg m = {.type = WIRE_CREDIT,
                         .credit = {.shard = r->shard, .term = r->term, .silences = &s, .n_silences = 1}};
    dlv_link_send(dlv_link_leader(w, r->shard), false, &m);
}

void dlv_silences_flush(struct dlv_worker *w, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->silences)
    {
        struct report *r = pr_list_entry(it, struct report, link);
        if (now.ms >= r->until.ms) {
            report_free(r);
        } else if (now.ms >= r->next.ms || r->term != dlv_lane_term(w->lane, r->shard)) {
            r->term = dlv_lane_term(w->lane, r->shard);
            r->next = pr_mono_add(now, AGAIN_MS);
            report(w, r, now);
        }
    }
}

void dlv_silences_free(struct dlv_worker *w)
{
    struct pr_list *node;
    while ((node = pr_list_first(&w->silences)) != NULL)
        report_free(pr_list_entry(node, struct report, link));
}
