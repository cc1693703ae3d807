#include "deliverer/shell/connect/streaks.h"

#include "common/delivery/replies/replies.h"
#include "common/delivery/replies/treatment.h"
#include "common/net/problems.h"
#include "deliverer/core/results/judgement.h"
#include "deliverer/core/results/streak.h"
#include "deliverer/shell/connect/recording.h"

enum { RETRIES = 3, FIRST_RETRY_MS = 10000, DEFERRED_MS = 5 * 60 * 1000, PROBLEM_MS = 2 * 3600 * 1000 };
enum peer { PEER_SMARTHOST, PEER_PROVIDER, PEER_OTHER };

/* The relay of a single domain knows its mailboxes, as an MX host does. */
static enum peer peer_of(const struct conn *c, const struct job *job)
{
    const struct pr_conf_route *route = pr_config_route(c->set->config, job->group.domain);
    if (c->hop->kind == PR_ROUTE_MX)
        return pr_config_provider(c->set->config, dlv_dest_name(job->core.dest)) != NULL ? PEER_PROVIDER : PEER_OTHER;
    bool any_domain = route->kind == PR_ROUTE_MX || pr_slice_eq_str(pr_slice_str(route->domain), "*");
    bool may_be_inbound = !job->envelope.submitted && !pr_slice_eq(job->key, job->group.domain); /* by a transport */
    return any_domain && !may_be_inbound ? PEER_SMARTHOST : PEER_OTHER;
}

/* The list of problems is short, and small domains must not fill it. */
static struct pr_slice problem_subject(const struct conn *c, const struct job *job)
{
    return peer_of(c, job) == PEER_OTHER ? PR_SLICE_LIT("other destinations") : dlv_dest_name(job->core.dest);
}

void dlv_streaks_ended(const struct conn *c, const struct job *job)
{
    pr_problem_end(c->w->node->log, PR_PROBLEM_MAIL_REFUSED, problem_subject(c, job));
}

static enum dlv_streak add(const struct conn *c, const struct job *job, size_t rcpt, struct dlv_streak_refusal x)
{
    const struct dlv_result *r = &job->mail.results[rcpt];
    struct dlv_subject s;
    uint64_t wall_ms = pr_clock_now().wall.ms;
    if (job->group.rcpts[rcpt].code == r->code)
        x.repeats_ms = wall_ms - PR_MIN(wall_ms, job->envelope.arrival.ms) + 1;
    pr_mono now = dlv_subject_lock(c->w, job, rcpt, &s);
    enum dlv_streak streak = dlv_streak_add(s.record, &s.traits, &x, now);
    bool tells = streak == STREAK_CERTAIN && (job->mail.wait_ms == 0 || job->envelope.submitted);
    if (tells)
        s.record->reported_reply = x.reply;
    dlv_subject_unlock(c->w);
    if (tells)
        pr_problem(c->w->node->log, PR_PROBLEM_MAIL_REFUSED, problem_subject(c, job), PROBLEM_MS,
                   "%.*s refuses message after message, and that mail stays queued. Last reply: %.*s",
                   PR_SLICE_ARG(s.names.of[TRAIT_DESTINATION]), PR_SLICE_ARG(r->diagnostic));
    return streak;
}

bool dlv_streaks_has_rule(const struct dlv_worker *w, const struct dlv_mail *m)
{
    const struct pr_config *c = pr_replies_config(w->set->replies);
    const char *file;
    const struct pr_conf_reply *rule = m->wait_ms == 0 ? NULL : pr_replies_named(w->set->replies, m->rule, &file);
    return rule != NULL && rule->threshold > 1 && m->stage >= MAIL_STAGE_MAIL &&
           m->envelope->kind != MAIL_KIND_CALLOUT &&
           (file == NULL || file == c->reply_file || file == c->provider_file);
}

static void count_for_rule(const struct conn *c, struct job *job, size_t rcpt, const struct pr_conf_reply *rule)
{
    struct dlv_subject s;
    (void)dlv_subject_lock(c->w, job, rcpt, &s);
    dlv_subject_unlock(c->w);
    bool of_sender = rule->about == PR_ABOUT_SENDER;
    const struct dlv_streak_refusal x = {dlv_trait_hash(job->mail.rule) + (of_sender ? s.traits.of[TRAIT_AUTHOR] : 0),
                                         TRAITS_OF_ONE_MESSAGE, rule->threshold, .groups = TRAIT_BIT(TRAIT_AUTHOR)};
    /* After a restart, the retries of stray refusals look like a streak. */
    if (add(c, job, rcpt, x) != STREAK_CERTAIN || job->group.rcpts[rcpt].code == job->mail.results[rcpt].code) {
        job->mail.wait_ms = 0;
        job->mail.scope = PR_MIN(job->mail.scope, MAIL_SCOPE_MESSAGE);
    }
}

static enum dlv_streak count_by_text(const struct conn *c, const struct job *job, size_t rcpt)
{
    const struct dlv_result *r = &job->mail.results[rcpt];
    const struct mail_rcpt *before = &job->group.rcpts[rcpt];
    const struct pr_refusal refusal = {r->stage, r->code, job->remote, r->enhanced, r->diagnostic, before->address};
    enum peer peer = peer_of(c, job);
    if (peer == PEER_OTHER && r->code < 500)
        return STREAK_NONE;
    struct dlv_streak_refusal x = {.reply = pr_refusal_hash(&refusal, peer == PEER_SMARTHOST),
                                   .apart = r->stage == MAIL_STAGE_RCPT ? TRAIT_BIT(TRAIT_RECIPIENT) : 0,
                                   .needed = DLV_STREAK_MIN,
                                   .retries = peer == PEER_PROVIDER && before->code < 500,
                                   .lasts_ms = r->code < 500 ? DEFERRED_MS : 0,
                                   .pauses = r->outcome == MAIL_OUTCOME_PERM};
    x.apart |= peer == PEER_SMARTHOST ? 0 : TRAITS_OF_ONE_MESSAGE; /* a smarthost may get only one person's mail */
    x.groups |= job->envelope.submitted ? TRAITS_OF_SENDER : 0;
    x.groups |= peer == PEER_PROVIDER ? 0 : TRAIT_BIT(TRAIT_HOST);
    /* A smarthost would refuse the bounce too. Mail that has been kept so far must outlast a restart. */
    if (peer == PEER_SMARTHOST || (before->code >= 500 && (peer == PEER_OTHER || job->attempt > 2)))
        x.retries = RETRIES;
    return x.reply == 0 ? STREAK_NONE : add(c, job, rcpt, x);
}

uint64_t dlv_streaks_count(const struct conn *c, struct job *job)
{
    struct dlv_mail *m = &job->mail;
    struct dlv_result *last = m->results, *end = m->results + m->group->n_rcpts;
    for (struct dlv_result *r = m->results; r < end; r++)
        last = r->decided && r->stage > last->stage ? r : last;
    if (last->code < 400 || dlv_first_with(m, MAIL_OUTCOME_DELIVERED) < m->group->n_rcpts)
        return 0;
    const char *file;
    const struct pr_conf_reply *rule = pr_replies_named(c->w->set->replies, m->rule, &file);
    size_t rcpt = (size_t)(last - m->results);
    if (rule != NULL && dlv_streaks_has_rule(c->w, m))
        count_for_rule(c, job, rcpt, rule);
    if (c->lmtp || pr_conf_is_filter(job->group.domain) ||
        (rule != NULL && (rule->then != PR_REPLY_RETRY || rule->about == PR_ABOUT_RECIPIENT)))
        return 0;
    enum dlv_streak streak = count_by_text(c, job, rcpt);
    if (streak == STREAK_NONE || last->outcome != MAIL_OUTCOME_PERM)
        return 0;
    const struct pr_slice status = last->enhanced;
    for (struct dlv_result *r = last; r < end; r++) {
        if (r->stage == last->stage && r->code == last->code && pr_slice_eq(r->enhanced, status)) {
            r->outcome = MAIL_OUTCOME_TEMP;
            r->enhanced = PR_SLICE_LIT("4.7.0");
        }
    }
    return streak == STREAK_POSSIBLE && job->attempt == 1 ? FIRST_RETRY_MS : 0;
}
