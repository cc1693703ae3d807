#include "scheduler/domains/upkeep.h"

#include "common/customers/claim.h"
#include "common/customers/domain/keys.h"
#include "common/mail/heard.h"
#include "common/sys/clock.h"
#include "scheduler/domains/key_maker.h"
#include "scheduler/shard/customers.h"
#include "scheduler/state/metrics.h"
#include "scheduler/state/seal.h"

enum { COMMIT_MS = 5000, TRIES = 5 };

static void log_events(const struct domain_node *n, struct pr_slice items)
{
    for (struct mail_heard h; items.len > 0 && pr_mail_heard_next(&items, &h) == 0;)
        pr_info(n->log, "sending_domain", PR_SL("domain", h.remote), PR_SL("tenant", h.tenant),
                PR_S("change", pr_mail_event_names[h.kind]), PR_SL("record", h.enhanced), PR_SL("reason", h.reason));
}

/* A claim that has been proved replaces the holder's domain. */
static int promote(const struct domain_node *n, struct domain_step *step, struct cust_change changes[2])
{
    struct cust_object holder;
    changes[1] = changes[0];
    changes[1].op = CUST_DELETE;
    changes[0].object = pr_cust_plain(step->domain);
    int rc = sched_customers_get(n->customers, CUST_DOMAIN, changes[0].object.name, step->arena, &holder);
    changes[0].expected = rc == 0 ? holder.revision : CUST_ABSENT;
    changes[0].object.as_domain.taken_over = rc == 0;
    if (rc == 0)
        pr_domain_tell_move(&holder, NULL, &step->events);
    return rc == PR_ENOTFOUND ? 0 : rc;
}

int sched_domain_store(const struct domain_node *n, struct domain_step *step)
{
    /* It keeps its tenant, wherever that is defined. */
    struct cust_change changes[2] = {
        {.op = CUST_PUT, .expected = step->domain->revision, .tenant_in_file = true, .object = *step->domain}};
    struct cust_outcome outcome = {.verdict = CUST_DONE};
    bool wins = pr_cust_is_claim(step->domain) && step->domain->as_domain.state == CUST_DOMAIN_VERIFIED;
    int rc = wins ? promote(n, step, changes) : 0;
    if (rc == 0 && step->changed)
        rc = sched_customers_commit_heard(n->customers, changes, wins ? 2 : 1, pr_buf_slice(&step->events), COMMIT_MS,
                                          &outcome);
    if (rc == 0 && outcome.verdict != CUST_DONE)
        rc = PR_ECONFLICT;
    if (rc == 0)
        log_events(n, pr_buf_slice(&step->events));
    if (rc == 0 && step->rotated)
        pr_metric_inc(n->metrics, SM_KEY_ROTATIONS);
    pr_buf_fini(&step->events);
    return rc;
}

static int try_rotation(const struct domain_node *n, const struct pr_config *c, struct pr_slice caller,
                        struct cust_object *domain, struct cust_key *clear, struct pr_arena *arena)
{
    if (pr_domain_key(&domain->as_domain, CUST_KEY_NEXT) != NULL)
        return 0;
    if (!pr_domain_has_room(&domain->as_domain))
        return PR_ENOSPC;
    if (clear->record.len == 0)
        PR_TRY(sched_key_maker_make(n->key_maker, caller, c->customers.domains.key_bits, arena, clear));
    struct cust_key key = *clear;
    PR_TRY(sched_seal(n->keyring, domain, &key.private_key, SEAL_WAIT_MS, arena));
    struct domain_step step = {.domain = domain, .now = pr_clock_now().wall, .arena = arena};
    (void)pr_domain_begin_rotation(key, &step);
    return sched_domain_store(n, &step);
}

int sched_domain_rotate(const struct domain_node *n, const struct pr_config *c, struct pr_slice caller,
                        struct pr_slice name, struct pr_arena *arena, struct cust_object *ret)
{
    struct cust_key clear = {0};
    int rc = PR_ECONFLICT;
    for (unsigned i = 0; i < TRIES && rc == PR_ECONFLICT; i++) {
        rc = sched_customers_get(n->customers, CUST_DOMAIN, name, arena, ret);
        if (rc == 0)
            rc = try_rotation(n, c, caller, ret, &clear, arena);
    }
    if (clear.private_key.bytes.len > 0)
        pr_wipe((void *)(uintptr_t)clear.private_key.bytes.ptr, clear.private_key.bytes.len);
    return rc != 0 ? rc : sched_customers_get(n->customers, CUST_DOMAIN, name, arena, ret);
}

int sched_domain_zone_changed(const struct domain_node *n, struct pr_slice name, struct pr_slice record, bool in_zone)
{
    struct pr_arena arena = {0};
    int rc = PR_ECONFLICT;
    for (unsigned i = 0; i < TRIES && rc == PR_ECONFLICT; i++) {
        struct cust_object domain;
        struct domain_step step = {.domain = &domain, .now = pr_clock_now().wall, .arena = &arena};
        rc = sched_customers_get(n->customers, CUST_DOMAIN, name, &arena, &domain);
        if (rc != 0)
            break;
        pr_domain_zone_changed(record, in_zone, &step);
        rc = sched_domain_store(n, &step);
    }
    pr_arena_fini(&arena);
    return rc;
}
