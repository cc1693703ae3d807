#include "scheduler/domains/check.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/customers/claim.h"
#include "common/sys/clock.h"
#include "scheduler/domains/claims.h"
#include "scheduler/shard/customers.h"
#include "scheduler/state/metrics.h"

enum { QUESTIONS_MAX = 100, TRIES = 4, CACHE_ENTRIES = 256 };

int sched_domain_resolver_new(uv_loop_t *loop, const struct pr_config *c, struct pr_resolver **ret)
{
    const struct pr_resolver_options options = {.servers = (const char *const *)c->delivery.dns_servers,
                                                .n_servers = c->delivery.n_dns_servers,
                                                .ttl_max_ms = 1,
                                                .cache_entries = CACHE_ENTRIES};
    char *text = NULL;
    int rc = pr_resolver_new(loop, &options, ret, &text);
    pr_free(text);
    return rc;
}

/* Only a claimant who controls the DNS learns of the holder. */
static void heed_holder(struct domain_check *check)
{
    struct domain_seen *proof = &check->sight.records[CUST_RECORD_DKIM];
    struct domain_wanted wanted;
    struct domain_sight theirs;
    const struct cust_key *key = pr_domain_key(&check->holder.as_domain, CUST_KEY_SIGNING);
    if (key == NULL || check->holder.as_domain.state == CUST_DOMAIN_PENDING || check->sight.pending)
        return;
    pr_domain_wanted(check->config, &check->holder, NULL, &check->arena, &wanted);
    pr_domain_inspect(&(struct domain_question){&check->holder, &wanted, pr_answers_ask, check->answers}, &check->arena,
                      &theirs);
    check->sight.pending = theirs.pending;
    if (!theirs.key_silent && theirs.records[CUST_RECORD_DKIM].finding != CUST_GOOD)
        return;
    memset(check->sight.keys, 0, sizeof check->sight.keys); /* a rotation would prove it too */
    if (proof->finding == CUST_GOOD)
        *proof = (struct domain_seen){
            CUST_WRONG,
            pr_arena_format(&check->arena,
                            "another account sends as this domain: to take it over, remove the record %.*s._domainkey",
                            PR_SLICE_ARG(key->selector))};
}

static void inspect(struct domain_check *check)
{
    const struct cust_object domain = pr_cust_plain(&check->domain);
    const struct domain_question question = {&domain, &check->wanted, pr_answers_ask, check->answers};
    pr_domain_inspect(&question, &check->arena, &check->sight);
    heed_holder(check);
}

static void on_answers(void *data)
{
    struct domain_check *check = data;
    inspect(check);
    if (check->sight.pending) {
        pr_answers_fetch(check->answers, on_answers, check);
        return;
    }
    const struct domain_rules rules = pr_domain_rules(check->config);
    struct domain_step step = {.domain = &check->domain, .now = pr_clock_now().wall, .arena = &check->arena};
    pr_domain_judge(&rules, &check->sight, &step);
    bool proved = check->domain.as_domain.state == CUST_DOMAIN_VERIFIED;
    check->rc = proved ? sched_domain_note_holder(check->node->customers, &check->holder) : 0;
    if (check->rc == 0)
        check->rc = sched_domain_store(check->node, &step);
    pr_buf_fini(&step.events);
    pr_metric_inc1(check->node->metrics, SM_DOMAIN_CHECKS, check->sight.silent);
    check->done(check);
}

int sched_domain_check_start(struct domain_check *check, struct pr_config *c, struct pr_resolver *resolver,
                             struct pr_slice name)
{
    struct customers *customers = check->node->customers;
    struct cust_object tenant;
    PR_TRY(sched_customers_get(customers, CUST_DOMAIN, name, &check->arena, &check->domain));
    int rc = sched_customers_get(customers, CUST_TENANT, check->domain.tenant, &check->arena, &tenant);
    if (rc != 0 && rc != PR_ENOTFOUND)
        return rc;
    check->config = pr_config_ref(c);
    check->began = pr_clock_now().mono;
    check->answers = pr_answers_new(resolver, QUESTIONS_MAX);
    const struct cust_object domain = pr_cust_plain(&check->domain);
    if (pr_cust_is_claim(&check->domain)) {
        int found = sched_customers_get(customers, CUST_DOMAIN, domain.name, &check->arena, &check->holder);
        PR_TRY(found == PR_ENOTFOUND ? 0 : found);
    }
    pr_domain_wanted(c, &domain, rc == 0 ? &tenant.as_tenant : NULL, &check->arena, &check->wanted);
    inspect(check);
    pr_assert(check->sight.pending);
    pr_answers_fetch(check->answers, on_answers, check);
    return 0;
}

void sched_domain_check_give_up(struct domain_check *check) { pr_answers_give_up(check->answers); }

void sched_domain_check_fini(struct domain_check *check)
{
    pr_answers_free(check->answers);
    pr_config_unref(check->config);
    pr_arena_fini(&check->arena);
}

/* ---- for a request ---- */

static void on_done(struct domain_check *check)
{
    uv_timer_t *deadline = check->owner;
    uv_stop(deadline->loop);
}

static void on_deadline(uv_timer_t *deadline) { sched_domain_check_give_up(deadline->data); }

static int check_once(const struct domain_node *n, struct pr_config *c, struct pr_resolver *resolver,
                      uv_timer_t *deadline, struct pr_slice name)
{
    struct domain_check check = {.node = n, .done = on_done, .owner = deadline};
    int rc = sched_domain_check_start(&check, c, resolver, name);
    if (rc == 0) {
        deadline->data = &check;
        uv_update_time(deadline->loop);
        (void)uv_timer_start(deadline, on_deadline, DOMAIN_CHECK_MS, 0);
        (void)uv_run(deadline->loop, UV_RUN_DEFAULT);
        (void)uv_timer_stop(deadline);
        deadline->data = NULL;
        rc = check.rc == 0 && check.sight.key_silent ? PR_EUNAVAIL : check.rc;
    }
    sched_domain_check_fini(&check);
    return rc;
}

static void on_closed(void *data) { (void)data; }

int sched_domain_check_now(const struct domain_node *n, struct pr_config *c, struct pr_slice name)
{
    struct pr_resolver *resolver = NULL;
    uv_loop_t loop;
    uv_timer_t deadline;
    if (uv_loop_init(&loop) != 0)
        return PR_EIO;
    (void)uv_timer_init(&loop, &deadline);
    int rc = sched_domain_resolver_new(&loop, c, &resolver);
    if (rc == 0) {
        rc = PR_ECONFLICT;
        for (unsigned i = 0; i < TRIES && rc == PR_ECONFLICT; i++)
            rc = check_once(n, c, resolver, &deadline, name);
        pr_resolver_close(resolver, on_closed, NULL);
    }
    uv_close((uv_handle_t *)&deadline, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&loop);
    return rc;
}
