/* Each part of the judgement is decided in one function, from the facts and the parts before it: the streak, the
 * outcomes, the back-off and scope, the culprit, and the next try. */
#include "deliverer/core/results/judgement.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "deliverer/core/results/charge.h"
#include "deliverer/core/results/streak.h"

enum {
    DOUBTED_RETRIES = 3,
    DOUBTED_RETRY_MS = 10000,
    DEFERRALS_COUNT_AFTER_MS = 5 * 60 * 1000,
    MOVED_MS = 2000, /* by then all shards know of the back-off */
};

struct trial {
    const struct dlv_attempt *a;
    const struct dlv_mail *m;
    struct dlv_record *record;
    pr_mono now;
    size_t n, furthest; /* recipients; the first of those that got furthest */
    bool delivered;     /* to any */
    bool answered;      /* the result is the hop's, and it is about real mail */
    bool stray;         /* its rule needs a streak, and there is none */
    bool streak_is_news;
    enum dlv_streak streak;
    struct dlv_judgement j;
};

static size_t first_with(const struct trial *t, enum mail_outcome outcome)
{
    return dlv_first_with(t->j.results, t->n, outcome);
}

static struct dlv_traits traits_of(const struct trial *t, size_t rcpt)
{
    struct dlv_traits traits = t->a->traits;
    traits.of[TRAIT_RECIPIENT] = dlv_trait_hash(t->m->group->rcpts[rcpt].address);
    return traits;
}

static bool is_server(enum dlv_hop hop) { return hop >= DLV_HOP_MX && hop <= DLV_HOP_RELAY; }

/* ---- the streak: how many messages get a reply matters more than its words ---- */

/* The threshold of a built-in rule means refusals in a row. The operator's own rules count all of them. */
static bool rule_needs_streak(const struct trial *t)
{
    return t->m->wait_ms > 0 && t->a->rule.built_in && t->a->rule.threshold > 1 && t->m->stage >= MAIL_STAGE_MAIL &&
           t->m->envelope->kind != MAIL_KIND_CALLOUT;
}

static bool is_repeated(const struct trial *t)
{
    return t->m->group->rcpts[t->furthest].code == t->m->results[t->furthest].code;
}

static enum dlv_streak add_to_streak(struct trial *t, struct dlv_streak_refusal x)
{
    const struct dlv_traits traits = traits_of(t, t->furthest);
    x.repeats_ms = is_repeated(t) ? t->a->age_ms + 1 : 0;
    enum dlv_streak streak = dlv_streak_add(t->record, &traits, &x, t->now);
    /* Anybody can make us forward mail that gets a back-off. */
    if (streak == STREAK_CERTAIN && (t->m->wait_ms == 0 || t->stray || t->m->envelope->submitted)) {
        dlv_streak_reported(t->record, &x);
        t->streak_is_news = true;
    }
    return streak;
}

static bool is_stray(struct trial *t)
{
    const struct dlv_rule *rule = &t->a->rule;
    uint64_t author = rule->about == PR_ABOUT_SENDER ? t->a->traits.of[TRAIT_AUTHOR] : 0;
    const struct dlv_streak_refusal x = {dlv_trait_hash(rule->name) + author, TRAITS_OF_ONE_MESSAGE, rule->threshold,
                                         .groups = TRAIT_BIT(TRAIT_AUTHOR)};
    /* After a restart, the retries of stray refusals look like a streak. */
    return add_to_streak(t, x) != STREAK_CERTAIN || is_repeated(t);
}

static bool counts_by_words(const struct trial *t)
{
    const struct dlv_rule *rule = &t->a->rule;
    if (!is_server(t->a->hop) || (rule->name.len > 0 && rule->then != PR_REPLY_RETRY))
        return false;
    if (rule->name.len > 0 && rule->about == PR_ABOUT_RECIPIENT && !(rule->built_in && t->a->hop == DLV_HOP_RELAY))
        return false;
    return t->a->hop == DLV_HOP_RELAY || (!t->a->refusals[t->furthest].about_mail &&
                                          (t->a->hop == DLV_HOP_PROVIDER || t->m->results[t->furthest].code >= 500));
}

/* How often a rejection is retried while it may be the first of a streak. A relay would refuse the bounce too, and
 * mail that has been kept so far must outlast a restart. */
static unsigned retries_in_doubt(const struct trial *t)
{
    bool kept = t->m->group->rcpts[t->furthest].code >= 500;
    if (t->a->hop == DLV_HOP_RELAY)
        return kept || !t->a->refusals[t->furthest].usual_at_relay ? DOUBTED_RETRIES : 0;
    if (kept)
        return t->a->hop == DLV_HOP_MX || t->a->number > 2 ? DOUBTED_RETRIES : 0;
    return t->a->hop == DLV_HOP_PROVIDER;
}

static enum dlv_streak count_by_words(struct trial *t)
{
    const struct dlv_result *r = &t->m->results[t->furthest];
    const struct refusal_facts *f = &t->a->refusals[t->furthest];
    struct dlv_streak_refusal x = {.reply = f->pattern,
                                   .apart = r->stage == MAIL_STAGE_RCPT ? TRAIT_BIT(TRAIT_RECIPIENT) : 0,
                                   .needed = DLV_STREAK_MIN,
                                   .retries = retries_in_doubt(t),
                                   .lasts_ms = r->code < 500 ? DEFERRALS_COUNT_AFTER_MS : 0};
    if (t->a->hop != DLV_HOP_RELAY || f->usual_at_relay) /* a relay may get only one person's mail */
        x.apart |= TRAITS_OF_ONE_MESSAGE;
    if (!f->usual_at_relay) { /* otherwise any delivery shows that the relay means what it says */
        x.groups |= t->m->envelope->submitted ? TRAITS_OF_SENDER : 0;
        x.groups |= t->a->hop == DLV_HOP_PROVIDER ? 0 : TRAIT_BIT(TRAIT_HOST);
        x.pauses = r->outcome == MAIL_OUTCOME_PERM && !t->a->in_pool;
    }
    return add_to_streak(t, x);
}

static bool has_hung_up(const struct trial *t)
{
    const struct dlv_result *r = &t->m->results[t->furthest];
    return r->code == 0 && r->stage >= MAIL_STAGE_MAIL && pr_slice_eq_str(r->enhanced, "4.4.2") && !t->a->stranded;
}

static void find_streak(struct trial *t)
{
    static const struct dlv_streak_refusal no_reply = {1, TRAITS_OF_ONE_MESSAGE, .needed = DLV_STREAK_MIN};
    if (!t->answered || t->delivered)
        return;
    if (t->a->hop == DLV_HOP_RELAY && has_hung_up(t))
        t->streak = add_to_streak(t, no_reply);
    if (t->m->results[t->furthest].code < 400)
        return;
    t->stray = rule_needs_streak(t) && is_stray(t);
    t->streak = counts_by_words(t) ? count_by_words(t) : STREAK_NONE;
}

/* ---- outcomes ---- */

/* A relay has its own rules about senders, sizes and content. The pool's other sources may still deliver such mail. */
static bool is_left_to_pool(const struct trial *t, size_t i)
{
    const struct dlv_result *r = &t->m->results[i];
    return t->a->in_pool && t->m->rule.len == 0 && !r->filtered && (r->code < 400 || !t->a->refusals[i].dead_address);
}

static bool is_kept_for_streak(const struct trial *t, size_t i)
{
    const struct dlv_result *r = &t->m->results[i], *counted = &t->m->results[t->furthest];
    return t->streak != STREAK_NONE && r->outcome == MAIL_OUTCOME_PERM && !r->filtered && !is_left_to_pool(t, i) &&
           r->stage == counted->stage && r->code == counted->code && pr_slice_eq(r->enhanced, counted->enhanced);
}

/* Waiting for the deliveries to other local users is no attempt. */
static bool awaits_turn(const struct trial *t)
{
    return t->a->hop == DLV_HOP_USER && t->n == 1 && t->m->results[0].retry_after_ms > 0;
}

static struct dlv_result outcome_of(const struct trial *t, size_t i)
{
    struct dlv_result r = t->m->results[i];
    if (awaits_turn(t)) {
        r.code = 0;
        r.diagnostic = PR_SLICE_LIT(MAIL_NOT_TRIED "earlier local deliveries have not ended");
    }
    if (!r.decided || r.outcome != MAIL_OUTCOME_PERM)
        return r;
    if (is_kept_for_streak(t, i))
        r.enhanced = PR_SLICE_LIT("4.7.0");
    if (is_kept_for_streak(t, i) || is_left_to_pool(t, i) ||
        (t->a->soft_bounce && t->m->envelope->kind != MAIL_KIND_CALLOUT))
        r.outcome = MAIL_OUTCOME_TEMP;
    return r;
}

/* ---- back-off and scope ---- */

static bool is_for_volume(const struct trial *t, size_t i)
{
    const struct dlv_result *r = &t->m->results[i];
    if (r->code / 100 != 4 || r->stage < MAIL_STAGE_MAIL)
        return false;
    enum refusal_cause cause = t->a->refusals[i].cause;
    return cause == REFUSAL_VOLUME || (cause == REFUSAL_UNKNOWN && t->a->has_limit);
}

/* What the replies say, before the record is asked. */
static enum mail_scope scope_as_heard(const struct trial *t)
{
    size_t i = first_with(t, MAIL_OUTCOME_TEMP);
    const struct dlv_result *r = &t->m->results[i];
    if (i < t->n && t->a->hop == DLV_HOP_USER && r->code == 451) /* it says nothing about other users */
        return MAIL_SCOPE_RCPT;
    if (t->a->changed_family)
        return MAIL_SCOPE_MESSAGE;
    /* In a long pause such mail steps aside (pause.h), or other senders would wait behind it. */
    if (i < t->n && t->a->learns && t->m->wait_ms == 0 && !t->m->hold && r->code >= 400 &&
        r->stage >= MAIL_STAGE_MAIL && t->a->refusals[i].cause == REFUSAL_VOLUME)
        return t->a->stalled ? MAIL_SCOPE_SITE : MAIL_SCOPE_MESSAGE;
    bool made_final = t->m->results[t->furthest].filtered && i == t->n; /* the next message gets its own attempt */
    return t->stray || made_final ? PR_MIN(t->m->scope, MAIL_SCOPE_MESSAGE) : t->m->scope;
}

/* Only an answer that says that the server is busy can speak for other mail. */
static struct dlv_backoff retry_after(const struct trial *t, bool for_others)
{
    size_t i = first_with(t, MAIL_OUTCOME_TEMP);
    if (t->a->hop != DLV_HOP_AGENT || i == t->n || t->m->results[i].retry_after_ms == 0)
        return (struct dlv_backoff){0};
    enum mail_silence about = for_others && t->m->results[i].code == 421 ? MAIL_SILENCE_SITE : MAIL_SILENCE_RECIPIENT;
    return (struct dlv_backoff){dlv_backoff_subject(t->m, about, t->m->group->rcpts[i].address, &t->a->names),
                                .rule = PR_SLICE_LIT("Retry-After"), .for_ms = t->m->results[i].retry_after_ms};
}

static struct dlv_backoff backoff_as_heard(const struct trial *t)
{
    const struct dlv_mail *m = t->m;
    if (m->wait_ms == 0 || t->stray || t->a->changed_family)
        return retry_after(t, true);
    return (struct dlv_backoff){dlv_backoff_subject(m, m->about, m->named, &t->a->names), m->heed, m->rule, m->wait_ms,
                                false};
}

static bool backs_off(const struct dlv_backoff *b) { return b->for_ms > 0 && b->of.about != MAIL_SILENCE_ALERT; }

/* As dlv_charge_backoff. */
static enum dlv_trait charge_backoff(const struct trial *t, const struct dlv_backoff *b, size_t rcpt)
{
    const struct dlv_rule *rule = &t->a->rule;
    struct dlv_backoff_request x = {b, t->m->stage, rule_needs_streak(t) ? 1 : PR_MAX(rule->threshold, 1U), 1};
    if (x.stage < MAIL_STAGE_MAIL) { /* the host has seen nothing of the mail, so only the threshold counts */
        const struct dlv_traits session = {.of[TRAIT_MESSAGE] = t->a->traits.of[TRAIT_MESSAGE] + t->a->number};
        return x.threshold > 1 ? dlv_charge_backoff(t->record, &session, &x, t->now) : TRAIT_DESTINATION;
    }
    if (!dlv_backoff_is_wide(b->of.about) && b->of.name.len == 0)
        return TRAIT_MESSAGE; /* a back-off needs a name, which a newsletter without a campaign lacks */
    if (b->of.about == MAIL_SILENCE_RECIPIENT && x.threshold == 1)
        return TRAIT_DESTINATION;
    /* Once it knows the recipient, a host with many domains may answer for that domain alone. */
    if (t->a->many_domains && x.stage >= MAIL_STAGE_RCPT)
        x.domains = t->a->hop == DLV_HOP_AGENT ? 2 : PR_MAX(rule->domains, 1U);
    const struct dlv_traits traits = traits_of(t, rcpt);
    return dlv_charge_backoff(t->record, &traits, &x, t->now);
}

static struct dlv_backoff narrowed(const struct trial *t, struct dlv_backoff b, enum dlv_trait charged)
{
    struct pr_buf name = {0};
    if (charged == TRAIT_DESTINATION)
        return b;
    if (charged != TRAIT_DOMAIN)
        return retry_after(t, false); /* the recipient waits even if the evidence is too little to hold back others */
    pr_mail_silence_of_domain(t->m->group->domain, b.of.about == MAIL_SILENCE_SOURCE ? b.of.name : PR_SLICE_LIT(""),
                              &name);
    b.of.about = MAIL_SILENCE_DOMAIN;
    b.of.name = pr_arena_take(t->m->arena, &name);
    return b;
}

static void record_delivery(struct trial *t)
{
    const struct dlv_traits traits = traits_of(t, first_with(t, MAIL_OUTCOME_DELIVERED));
    dlv_record_clear(t->record, ENTRY_FAILED, &traits);
    if (pr_mail_kind(t->m->envelope->kind)->counted)
        dlv_clear_by_delivery(t->record, &traits, t->a->started, t->now);
    t->j.streak_ended = dlv_streak_has_ended(t->record, t->now);
}

/* An ordinary reply shows that the host works; a rejection that is retried does not. */
static void record_reply(const struct trial *t)
{
    size_t deferred = first_with(t, MAIL_OUTCOME_TEMP), i = PR_MIN(deferred, first_with(t, MAIL_OUTCOME_PERM));
    if (i == t->n || t->j.results[i].code == 0 || (i == deferred && t->j.results[i].code >= 500))
        return;
    const struct dlv_traits traits = traits_of(t, i);
    dlv_record_clear(t->record, ENTRY_FAILED, &traits);
}

/* Adds the attempt to the record, which may show that less mail is concerned than the replies say. */
static void weigh(struct trial *t)
{
    const struct dlv_backoff asked = backoff_as_heard(t);
    const enum mail_scope scope = scope_as_heard(t);
    size_t deferred = first_with(t, MAIL_OUTCOME_TEMP);
    enum dlv_trait charged = TRAIT_DESTINATION;
    bool confined = t->a->way_failed || t->a->stranded; /* to this message */
    bool of_one_user = t->a->hop == DLV_HOP_USER && deferred < t->n && t->m->results[deferred].code == 451;
    if (t->a->hop == DLV_HOP_NONE || t->a->stranded || of_one_user) {
        /* nothing has been learned about other mail */
    } else if (t->m->stage < MAIL_STAGE_MAIL) {
        charged = backs_off(&asked) ? charge_backoff(t, &asked, 0) : charged;
    } else if (t->delivered) {
        record_delivery(t);
        charged = dlv_backoff_is_wide(asked.of.about) ? TRAIT_MESSAGE : charged;
        confined = true;
    } else if (deferred < t->n && (backs_off(&asked) || scope == MAIL_SCOPE_SITE)) {
        const struct dlv_traits traits = traits_of(t, deferred);
        charged = backs_off(&asked) ? charge_backoff(t, &asked, deferred) : charged;
        bool holds = backs_off(&asked) && (charged == TRAIT_DESTINATION || charged == TRAIT_DOMAIN);
        confined |= (!holds && !dlv_charge_failure(t->record, &traits, t->now)) || charged != TRAIT_DESTINATION;
    } else {
        record_reply(t);
    }
    t->j.backoff = narrowed(t, asked, charged);
    t->j.scope = confined ? PR_MIN(scope, MAIL_SCOPE_MESSAGE) : scope;
}

/* A temporary refusal says nothing about the site: its cause may be us, the site or the message. */
static enum dlv_site site_of(const struct trial *t)
{
    bool aborted = true;
    for (size_t i = 0; i < t->n; i++)
        aborted = aborted && (!t->j.results[i].decided || t->j.results[i].outcome == MAIL_OUTCOME_ABORTED);
    if (aborted || t->a->way_failed || t->a->stranded ||
        (t->m->stage == MAIL_STAGE_DNS && t->j.scope != MAIL_SCOPE_SITE))
        return DLV_SITE_UNTOUCHED;
    if (t->j.scope == MAIL_SCOPE_SITE && !t->delivered)
        return DLV_SITE_FAILED;
    return t->delivered || first_with(t, MAIL_OUTCOME_PERM) < t->n ? DLV_SITE_OK : DLV_SITE_UNTOUCHED;
}

/* A relay in a pool that takes no mail at all is backed off, so that the schedulers prefer the other sources. */
static struct dlv_backoff backoff_of_relay(const struct trial *t)
{
    bool quota = pr_slice_eq_str(t->m->rule, DLV_RULE_RELAY_QUOTA);
    if (!quota && (t->j.site != DLV_SITE_FAILED || t->j.backoff.for_ms > 0))
        return t->j.backoff;
    uint64_t down_ms = t->a->login_failed ? DLV_RELAY_LOGIN_MS : DLV_RELAY_DOWN_MS;
    return (struct dlv_backoff){dlv_backoff_subject(t->m, MAIL_SILENCE_SOURCE, PR_SLICE_LIT(""), &t->a->names),
                                .rule = quota ? t->m->rule : PR_SLICE_LIT(DLV_RULE_RELAY_DOWN),
                                .for_ms = quota ? DLV_RELAY_QUOTA_MS : down_ms};
}

/* ---- the culprit ---- */

/* RFC 3463: our system is wrongly configured, or cannot sign. A next hop without an address has its own problem. */
static bool is_own_deferral(const struct dlv_result *r)
{
    return r->outcome == MAIL_OUTCOME_TEMP && r->code == 0 &&
           ((r->stage != MAIL_STAGE_DNS && pr_slice_eq_str(r->enhanced, "4.3.5")) ||
            (r->stage == MAIL_STAGE_MAIL && pr_slice_eq_str(r->enhanced, "4.7.5")));
}

/* An agent always answers, and says in its status that the system behind it fails (RFC 3463 3.4, 3.5). */
static bool is_failure_of_system(const struct dlv_result *r)
{
    bool too_large = pr_slice_eq_str(r->enhanced, "4.3.4");
    return r->code != 0 && r->stage >= MAIL_STAGE_MAIL && !too_large &&
           (pr_slice_starts(r->enhanced, PR_SLICE_LIT("4.3.")) || pr_slice_eq_str(r->enhanced, "4.4.1"));
}

static enum dlv_culprit culprit_of(const struct trial *t, const struct dlv_result *failed)
{
    if (failed == NULL || failed->outcome == MAIL_OUTCOME_ABORTED || t->a->wait_ms > 0 || awaits_turn(t))
        return DLV_CULPRIT_NOBODY;
    if (t->streak_is_news)
        return DLV_CULPRIT_SENDER;
    if (is_own_deferral(failed))
        return DLV_CULPRIT_SETTINGS;
    if (t->a->hop >= DLV_HOP_AGENT && is_failure_of_system(failed))
        return DLV_CULPRIT_AGENT;
    return t->j.site == DLV_SITE_FAILED ? DLV_CULPRIT_DESTINATION : DLV_CULPRIT_MAIL;
}

static void name_culprit(struct trial *t)
{
    const struct dlv_result *failed = NULL;
    for (size_t i = t->n; i-- > 0;)
        if (t->j.results[i].decided && t->j.results[i].outcome != MAIL_OUTCOME_DELIVERED)
            failed = &t->j.results[i];
    t->j.culprit = culprit_of(t, failed);
    if (t->streak_is_news)
        t->j.reason = t->j.results[t->furthest].diagnostic;
    else if (t->j.backoff.for_ms > 0 && t->m->wait_ms > 0)
        t->j.reason = t->m->refusal;
    else
        t->j.reason = failed == NULL ? PR_SLICE_LIT("") : failed->diagnostic;
}

/* ---- the next try ---- */

static bool only_came_too_fast(const struct trial *t)
{
    for (size_t i = 0; i < t->n; i++) {
        const struct dlv_result *r = &t->j.results[i];
        if (r->decided && r->outcome != MAIL_OUTCOME_DELIVERED && r->outcome != MAIL_OUTCOME_PERM &&
            !is_for_volume(t, i))
            return false;
    }
    return first_with(t, MAIL_OUTCOME_TEMP) < t->n;
}

static uint64_t again_ms(const struct trial *t)
{
    const struct dlv_backoff *b = &t->j.backoff;
    if (b->for_ms > 0 && b->heed.how != MAIL_HEED_WAIT)
        return b->heed.how == MAIL_HEED_MOVE ? MOVED_MS : 0;
    if (b->for_ms > 0) /* the gate knows when sources and sites may send again */
        return backs_off(b) && !dlv_backoff_is_wide(b->of.about) ? b->for_ms : 0;
    if (awaits_turn(t))
        return t->m->results[0].retry_after_ms;
    if (!t->answered)
        return t->a->wait_ms;
    if (is_kept_for_streak(t, t->furthest) && t->a->number == 1 &&
        (t->streak == STREAK_POSSIBLE || t->a->refusals[t->furthest].usual_at_relay))
        return DOUBTED_RETRY_MS;
    return t->a->learns && t->m->wait_ms == 0 && only_came_too_fast(t) ? t->a->early_retry_ms : 0;
}

static bool is_source_refused(const struct trial *t)
{
    const struct dlv_backoff *b = &t->j.backoff;
    enum mail_silence about = b->for_ms > 0 ? b->of.about : t->m->about; /* or of the one that it has waited for */
    bool waits = b->for_ms > 0 ? b->heed.how != MAIL_HEED_SLOW : t->a->wait_ms > 0;
    return waits && (about == MAIL_SILENCE_SOURCE || about == MAIL_SILENCE_DOMAIN);
}

/* A deferral without a reason may be greylisting, which another source would begin anew. Providers do not greylist. */
static bool is_source_slow(const struct trial *t)
{
    size_t i = first_with(t, MAIL_OUTCOME_TEMP);
    if (i == t->n || !t->answered || !is_server(t->a->hop) || t->m->envelope->class_ != MAIL_CLASS_TRANSACTIONAL ||
        t->j.source_refused || t->m->hold)
        return false;
    if (t->m->results[i].code < 400)
        return t->j.site == DLV_SITE_FAILED;
    const struct refusal_facts *f = &t->a->refusals[i];
    if (f->greylisted)
        return false;
    bool all_mail = t->j.site == DLV_SITE_FAILED || (backs_off(&t->j.backoff) && t->j.scope == MAIL_SCOPE_SITE);
    return all_mail || is_for_volume(t, i) || f->cause == REFUSAL_VOLUME || f->cause == REFUSAL_CONNECTIONS ||
           f->cause == REFUSAL_ADDRESS ||
           (f->cause == REFUSAL_UNKNOWN && t->a->hop == DLV_HOP_PROVIDER && t->m->results[i].code < 500);
}

/* ---- all of it ---- */

static void check(const struct trial *t)
{
    const struct dlv_judgement *j = &t->j;
    for (size_t i = 0; i < t->n; i++) { /* at most a rejection becomes a deferral */
        const struct dlv_result *heard = &t->m->results[i], *r = &j->results[i];
        pr_assert(r->decided == heard->decided);
        pr_assert(r->outcome == heard->outcome ||
                  (heard->outcome == MAIL_OUTCOME_PERM && r->outcome == MAIL_OUTCOME_TEMP));
    }
    pr_assert(!(j->source_refused && j->source_slow));
    pr_assert(!j->streak_ended || t->delivered);
    pr_assert(!t->delivered || (j->site != DLV_SITE_FAILED && j->culprit != DLV_CULPRIT_SENDER));
    pr_assert(j->site != DLV_SITE_FAILED || j->scope == MAIL_SCOPE_SITE);
}

struct dlv_judgement dlv_judge(const struct dlv_attempt *a, struct dlv_record *r, pr_mono now)
{
    const struct dlv_mail *m = a->mail;
    struct trial t = {a, m, r, now, m->group->n_rcpts, .streak = STREAK_NONE};
    pr_assert((r == NULL) == (a->hop == DLV_HOP_NONE));
    pr_assert(!a->in_pool || a->hop != DLV_HOP_NONE);
    for (size_t i = 0; i < t.n; i++) {
        pr_assert(m->results[i].code < 400 || a->refusals != NULL);
        if (m->results[i].decided && m->results[i].stage > m->results[t.furthest].stage)
            t.furthest = i;
    }
    t.delivered = dlv_first_with(m->results, t.n, MAIL_OUTCOME_DELIVERED) < t.n;
    t.answered = t.n > 0 && a->hop != DLV_HOP_NONE && a->wait_ms == 0 && m->envelope->kind != MAIL_KIND_CALLOUT;

    find_streak(&t);
    t.j.results = pr_arena_alloc(m->arena, t.n * sizeof *t.j.results);
    for (size_t i = 0; i < t.n; i++)
        t.j.results[i] = outcome_of(&t, i);
    weigh(&t);
    t.j.site = site_of(&t);
    if (a->in_pool)
        t.j.backoff = backoff_of_relay(&t);
    name_culprit(&t);
    t.j.again_ms = again_ms(&t);
    t.j.source_refused = is_source_refused(&t);
    t.j.source_slow = is_source_slow(&t);
    check(&t);
    return t.j;
}
