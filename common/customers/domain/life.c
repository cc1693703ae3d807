#include "common/customers/domain/life.h"

#include "common/base/alloc.h"
#include "common/customers/claim.h"
#include "common/customers/domain/keys.h"
#include "common/mail/heard.h"

enum {
    KEEP_MIN_MS = 3000, /* deliverers learn of the new key a little later */
    WAIT_SHARE = 4,     /* the pause between two checks is this part of the wait so far */
    SOON_FACTOR = 6,
    SPREAD_SHARE = 20, /* domains that were made together get their new keys over this part of rotate_after */
};

struct domain_rules pr_domain_rules(const struct pr_config *c)
{
    const struct pr_conf_sending_domains *d = &c->customers.domains;
    return (struct domain_rules){.check_new_ms = d->check_new_ms,
                                 .check_every_ms = d->check_every_ms,
                                 .checks_per_second = d->checks_per_second,
                                 .rotate_after_ms = d->rotate_after_ms,
                                 .settle_ms = c->dkim.rotation.settle_ms,
                                 .keep_ms = PR_MAX(c->dkim.rotation.keep_ms, (uint64_t)KEEP_MIN_MS),
                                 .ttl_ms = c->dkim.rotation.ttl_ms};
}

/* ---- events ---- */

static void tell(struct domain_step *step, struct mail_heard event)
{
    event.time_ms = step->now.ms;
    event.tenant = step->domain->tenant;
    event.remote = pr_cust_plain_name(step->domain);
    pr_mail_heard_encode(&event, &step->events);
    step->changed = true;
}

static void tell_of_key(struct domain_step *step, enum mail_event kind, const struct cust_key *key)
{
    struct domain_record r = pr_domain_key_record(step->domain, key, step->arena);
    tell(step, (struct mail_heard){.kind = kind,
                                   .enhanced = pr_slice_str(pr_domain_record_names[CUST_RECORD_DKIM]),
                                   .diagnostic = pr_arena_format(step->arena, "%s %s %.*s", r.name.ptr, r.type,
                                                                 PR_SLICE_ARG(r.value))});
}

void pr_domain_tell_move(const struct cust_object *before, const struct cust_object *after, struct pr_buf *events)
{
    struct mail_heard event = {.kind = MAIL_EVENT_DOMAIN_MOVED, .tenant = before->tenant, .remote = before->name};
    pr_mail_heard_encode(&event, events);
    if (after == NULL || after->as_domain.state == CUST_DOMAIN_PENDING)
        return;
    event.kind = MAIL_EVENT_DOMAIN_VERIFIED;
    event.tenant = after->tenant;
    pr_mail_heard_encode(&event, events);
}

/* ---- when things are due ---- */

static bool is_delegated(const struct cust_object *domain, const struct cust_key *key)
{
    return pr_domain_is_delegated(&domain->as_domain, key->selector);
}

uint64_t pr_domain_key_due(const struct domain_rules *rules, const struct cust_key *key, bool delegated)
{
    /* Once a record has left our zone, its selector rests until resolvers have forgotten it. */
    if (key->state == CUST_KEY_RETIRED)
        return key->since.ms + (delegated && !key->in_zone ? rules->ttl_ms : rules->keep_ms);
    return key->published.ms == 0 ? UINT64_MAX : key->published.ms + rules->settle_ms;
}

enum key_step pr_domain_key_step(const struct domain_rules *rules, const struct cust_key *key, bool delegated,
                                 enum cust_finding finding, pr_wall now)
{
    bool due = now.ms >= pr_domain_key_due(rules, key, delegated);
    if (due && key->state == CUST_KEY_RETIRED)
        return key->in_zone ? KEY_STEP_WITHDRAW : KEY_STEP_FORGET;
    if (due && key->state == CUST_KEY_NEXT && finding == CUST_GOOD)
        return KEY_STEP_SIGN;
    return key->state != CUST_KEY_RETIRED && delegated && !key->in_zone ? KEY_STEP_PUBLISH : KEY_STEP_WAIT;
}

/* UINT64_MAX: it gets none for now. */
static uint64_t next_key_due(const struct domain_rules *rules, const struct cust_object *domain)
{
    const struct cust_domain *d = &domain->as_domain;
    const struct cust_key *signing = pr_domain_key(d, CUST_KEY_SIGNING);
    if (rules->rotate_after_ms == 0 || d->state != CUST_DOMAIN_VERIFIED || signing == NULL || !pr_domain_has_room(d))
        return UINT64_MAX;
    return signing->since.ms + rules->rotate_after_ms +
           pr_hash(domain->name, 1) % (rules->rotate_after_ms / SPREAD_SHARE + 1);
}

/* ---- a check ---- */

bool pr_domain_key_seen(struct cust_key *key, enum cust_finding finding, pr_wall now)
{
    if (finding == CUST_UNCHECKED || (finding == CUST_GOOD) == (key->published.ms != 0))
        return false;
    key->published = finding == CUST_GOOD ? now : (pr_wall){0};
    return true;
}

static void switch_keys(struct domain_step *step, struct cust_key *next)
{
    struct cust_domain *d = &step->domain->as_domain;
    for (size_t i = 0; i < d->n_keys; i++)
        if (d->keys[i].state == CUST_KEY_SIGNING) {
            d->keys[i].state = CUST_KEY_RETIRED;
            d->keys[i].since = step->now;
            d->keys[i].private_key = (struct cust_secret){0};
        }
    next->state = CUST_KEY_SIGNING;
    next->since = step->now;
    step->rotated = true;
    tell_of_key(step, MAIL_EVENT_DOMAIN_KEY_ROTATED, next);
}

/* We publish a delegated key, so its owner is asked only if it fails to appear. `since` moves then, to ask just once.
 */
static void judge_next_key(const struct domain_rules *rules, struct domain_step *step, struct cust_key *key,
                           enum cust_finding finding)
{
    if (pr_domain_key_step(rules, key, is_delegated(step->domain, key), finding, step->now) == KEY_STEP_SIGN) {
        switch_keys(step, key);
    } else if (finding != CUST_GOOD && finding != CUST_UNCHECKED && is_delegated(step->domain, key) &&
               key->since.ms == key->created.ms && step->now.ms > key->created.ms + rules->settle_ms + rules->ttl_ms) {
        key->since = step->now;
        tell_of_key(step, MAIL_EVENT_DOMAIN_KEY_PENDING, key);
    }
}

static void drop_retired_keys(const struct domain_rules *rules, struct domain_step *step)
{
    struct cust_domain *d = &step->domain->as_domain;
    size_t kept = 0;
    for (size_t i = 0; i < d->n_keys; i++) {
        const struct cust_key key = d->keys[i];
        bool delegated = is_delegated(step->domain, &key);
        if (pr_domain_key_step(rules, &key, delegated, CUST_UNCHECKED, step->now) != KEY_STEP_FORGET)
            d->keys[kept++] = key;
        else if (!delegated)
            tell_of_key(step, MAIL_EVENT_DOMAIN_KEY_REMOVED, &key);
    }
    step->changed = step->changed || kept != d->n_keys;
    d->n_keys = kept;
}

static void judge_record(struct domain_step *step, enum cust_record purpose, struct domain_seen seen)
{
    struct cust_domain *d = &step->domain->as_domain;
    struct cust_check *check = &d->checks[purpose];
    enum cust_finding before = check->finding;
    if (seen.finding == CUST_UNCHECKED || (seen.finding == before && pr_slice_eq(seen.text, check->text)))
        return;
    *check = (struct cust_check){seen.finding, seen.text, seen.finding == before ? check->since : step->now};
    step->changed = true;
    if (d->state != CUST_DOMAIN_PENDING && before != CUST_UNCHECKED &&
        (before == CUST_GOOD) != (seen.finding == CUST_GOOD))
        tell(step,
             (struct mail_heard){.kind = before == CUST_GOOD ? MAIL_EVENT_DOMAIN_BROKEN : MAIL_EVENT_DOMAIN_REPAIRED,
                                 .enhanced = pr_slice_str(pr_domain_record_names[purpose]),
                                 .reason = seen.text});
}

static void judge_state(struct domain_step *step, enum cust_finding dkim)
{
    struct cust_domain *d = &step->domain->as_domain;
    enum cust_domain_state before = d->state;
    if (dkim == CUST_GOOD)
        d->state = CUST_DOMAIN_VERIFIED;
    else if (dkim != CUST_UNCHECKED && before == CUST_DOMAIN_VERIFIED)
        d->state = CUST_DOMAIN_BROKEN;
    step->changed = step->changed || d->state != before;
    if (before == CUST_DOMAIN_PENDING && d->state == CUST_DOMAIN_VERIFIED)
        tell(step, (struct mail_heard){.kind = MAIL_EVENT_DOMAIN_VERIFIED});
}

void pr_domain_judge(const struct domain_rules *rules, const struct domain_sight *sight, struct domain_step *step)
{
    struct cust_domain *d = &step->domain->as_domain;
    for (size_t i = 0; i < d->n_keys; i++) {
        step->changed |= pr_domain_key_seen(&d->keys[i], sight->keys[i].finding, step->now);
        if (d->keys[i].state == CUST_KEY_NEXT)
            judge_next_key(rules, step, &d->keys[i], sight->keys[i].finding);
    }
    drop_retired_keys(rules, step);
    struct domain_seen dkim =
        step->rotated ? (struct domain_seen){.finding = CUST_GOOD} : sight->records[CUST_RECORD_DKIM];
    for (enum cust_record i = 0; i < CUST_RECORD_NR; i++)
        judge_record(step, i, i == CUST_RECORD_DKIM ? dkim : sight->records[i]);
    judge_state(step, dkim.finding);
}

/* ---- chores ---- */

bool pr_domain_begin_rotation(struct cust_key key, struct domain_step *step)
{
    struct cust_domain *d = &step->domain->as_domain;
    if (!pr_domain_has_room(d))
        return false;
    pr_domain_key_add(d, key, step->now, step->arena);
    step->changed = true;
    if (d->delegation.len == 0)
        tell_of_key(step, MAIL_EVENT_DOMAIN_KEY_PENDING, &d->keys[d->n_keys - 1]);
    return true;
}

enum domain_chore pr_domain_chore(const struct domain_rules *rules, const struct cust_object *domain, pr_wall now,
                                  const struct cust_key **ret_key)
{
    const struct cust_domain *d = &domain->as_domain;
    for (size_t i = d->n_keys; i-- > 0;) {
        const struct cust_key *key = *ret_key = &d->keys[i];
        enum key_step next = pr_domain_key_step(rules, key, is_delegated(domain, key), CUST_UNCHECKED, now);
        if (next == KEY_STEP_PUBLISH || next == KEY_STEP_WITHDRAW)
            return next == KEY_STEP_PUBLISH ? DOMAIN_PUBLISH : DOMAIN_WITHDRAW;
    }
    *ret_key = NULL;
    return now.ms >= next_key_due(rules, domain) ? DOMAIN_MAKE_KEY : DOMAIN_NO_CHORE;
}

void pr_domain_zone_changed(struct pr_slice record, bool in_zone, struct domain_step *step)
{
    struct cust_domain *d = &step->domain->as_domain;
    for (size_t i = 0; i < d->n_keys; i++) {
        struct cust_key *key = &d->keys[i];
        if (!pr_slice_eq(key->record, record) || key->in_zone == in_zone)
            continue;
        key->in_zone = in_zone;
        if (!in_zone)
            key->since = step->now;
        step->changed = true;
    }
}

/* ---- the next check ---- */

/* Something is due at that time, or has been awaited since then. */
static void await(const struct domain_rules *rules, uint64_t at_ms, pr_wall now, struct domain_plan *plan)
{
    uint64_t delay_ms = at_ms > now.ms ? at_ms - now.ms : PR_MAX(rules->check_new_ms, (now.ms - at_ms) / WAIT_SHARE);
    if (delay_ms < plan->delay_ms)
        *plan =
            (struct domain_plan){delay_ms, delay_ms <= SOON_FACTOR * rules->check_new_ms ? DOMAIN_SOON : DOMAIN_LATER};
}

struct domain_plan pr_domain_plan(const struct domain_rules *rules, const struct cust_object *domain, pr_wall now)
{
    const struct cust_domain *d = &domain->as_domain;
    /* Each domain has its own time of day, whoever leads: the load is even, and a new leader postpones nothing. */
    uint64_t every = rules->check_every_ms;
    struct domain_plan plan = {every - (now.ms + pr_hash(domain->name, 0) % every) % every, DOMAIN_ROUTINE};
    /* Who publishes the key is likely to publish the others next. */
    uint64_t active_ms =
        PR_MAX(domain->created.ms,
               d->checks[CUST_RECORD_DKIM].finding == CUST_GOOD ? d->checks[CUST_RECORD_DKIM].since.ms : 0);
    for (enum cust_record i = 0; i < CUST_RECORD_NR; i++)
        if (d->checks[i].finding != CUST_GOOD)
            await(rules, PR_MIN(PR_MAX(d->checks[i].since.ms, active_ms), now.ms), now, &plan);
    for (size_t i = 0; i < d->n_keys; i++) {
        const struct cust_key *key = &d->keys[i];
        if (key->state == CUST_KEY_RETIRED || (key->state == CUST_KEY_NEXT && key->published.ms != 0))
            await(rules, pr_domain_key_due(rules, key, is_delegated(domain, key)), now, &plan);
        else if (key->state == CUST_KEY_NEXT)
            await(rules, PR_MIN(key->since.ms, now.ms), now, &plan);
    }
    await(rules, next_key_due(rules, domain), now, &plan);
    return plan;
}
