#include "scheduler/domains/chores.h"

#include "common/base/alloc.h"
#include "common/base/list.h"
#include "common/base/map.h"
#include "common/customers/domain/keys.h"
#include "common/delivery/sender/zone_update.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/events/follower.h"
#include "scheduler/shard/customers.h"

struct chore {
    struct pr_list link;
    char *name;
};

struct domain_chores {
    const struct domain_node *node;
    struct follower follower;

    pthread_mutex_t lock;
    struct pr_list waiting[DOMAIN_NO_CHORE];
    struct pr_map by_name; /* those that wait */
};

static int change_zone(struct domain_chores *all, const struct pr_config *c, const struct cust_object *domain,
                       const struct cust_key *key, struct pr_buf *reterr)
{
    struct pr_arena arena = {0};
    const struct zone_update update = {.action = key->in_zone ? ZONE_REMOVE : ZONE_REPLACE,
                                       .name = pr_domain_key_target(&domain->as_domain, key->selector, &arena).ptr,
                                       .record = pr_arena_cstr(&arena, key->record),
                                       .quiet = true,
                                       .stop = &all->follower.stopping};
    int rc = PR_EIO;
    if (c->dkim.rotation.n_program == 0)
        pr_buf_str(reterr, "dkim.rotation.program is not set");
    else
        rc = pr_sender_zone_update(&c->dkim.rotation, &update, reterr);
    pr_arena_fini(&arena);
    return rc != 0 ? rc : sched_domain_zone_changed(all->node, domain->name, key->record, !key->in_zone);
}

/* A commit that fails is no problem of ours: the shard reports its own troubles. */
static void report(struct domain_chores *all, const struct pr_config *c, const char *name, int rc, struct pr_buf *why)
{
    struct pr_slice subject = PR_SLICE_LIT("dkim.rotation.program");
    if (rc == 0)
        pr_problem_end(all->node->log, PR_PROBLEM_DOMAIN_UPKEEP, subject);
    else if (why->len > 0 && !atomic_load(&all->follower.stopping))
        pr_problem(all->node->log, PR_PROBLEM_DOMAIN_UPKEEP, subject, 2 * c->customers.domains.check_every_ms,
                   "The key records of %s cannot be changed: %s. New domains stay pending, and others keep their keys.",
                   name, pr_buf_cstr(why));
}

/* The domain may have changed while it waited. */
static void perform(struct domain_chores *all, const struct pr_config *c, const char *name)
{
    const struct domain_rules rules = pr_domain_rules(c);
    const struct cust_key *key = NULL;
    struct pr_arena arena = {0};
    struct pr_buf why = {0};
    struct cust_object domain;
    enum domain_chore chore = DOMAIN_NO_CHORE;
    if (sched_customers_get(all->node->customers, CUST_DOMAIN, pr_slice_str(name), &arena, &domain) == 0)
        chore = pr_domain_chore(&rules, &domain, pr_clock_now().wall, &key);
    if (chore == DOMAIN_MAKE_KEY) {
        int rc = sched_domain_rotate(all->node, c, PR_SLICE_LIT(""), pr_slice_str(name), &arena, &domain);
        if (rc != 0)
            pr_warn(all->node->log, "key_rotation_postponed", PR_S("domain", name), PR_S("error", pr_strerror(rc)));
    } else if (chore != DOMAIN_NO_CHORE) {
        report(all, c, name, change_zone(all, c, &domain, key, &why), &why);
    }
    pr_buf_fini(&why);
    pr_arena_fini(&arena);
}

/* Lock held. The caller frees the name; NULL: none waits. */
static char *take(struct domain_chores *all)
{
    for (size_t i = 0; i < DOMAIN_NO_CHORE; i++) {
        struct pr_list *link = pr_list_pop_front(&all->waiting[i]);
        if (link == NULL)
            continue;
        struct chore *chore = pr_list_entry(link, struct chore, link);
        char *name = chore->name;
        (void)pr_map_del_str(&all->by_name, pr_slice_str(name));
        pr_free(chore);
        return name;
    }
    return NULL;
}

static uint64_t turn(void *data, uint64_t pause_ms)
{
    struct domain_chores *all = data;
    pthread_mutex_lock(&all->lock);
    char *name = take(all);
    pthread_mutex_unlock(&all->lock);
    if (name == NULL)
        return pause_ms;
    perform(all, all->follower.config, name);
    pr_free(name);
    return 0;
}

static const struct follower_ops chores_ops = {.thread_name = "domain-chores", .send = turn};

void sched_domain_chores_consider(struct domain_chores *all, struct pr_config *c, const struct cust_object *domain)
{
    const struct domain_rules rules = pr_domain_rules(c);
    const struct cust_key *key;
    enum domain_chore kind = pr_domain_chore(&rules, domain, pr_clock_now().wall, &key);
    if (kind == DOMAIN_NO_CHORE)
        return;
    (void)sched_follower_tend(&all->follower, c, true);
    pthread_mutex_lock(&all->lock);
    if (pr_map_get_str(&all->by_name, domain->name) == NULL) {
        struct chore *chore = pr_new(struct chore);
        chore->name = pr_strndup(domain->name.ptr, domain->name.len);
        pr_list_push_back(&all->waiting[kind], &chore->link);
        (void)pr_map_put_str(&all->by_name, domain->name, chore);
    }
    pthread_mutex_unlock(&all->lock);
    sched_follower_wake(&all->follower);
}

struct domain_chores *sched_domain_chores_new(const struct domain_node *n)
{
    struct domain_chores *all = pr_new(struct domain_chores);
    all->node = n;
    pthread_mutex_init(&all->lock, NULL);
    sched_follower_init(&all->follower, &chores_ops, all, NULL);
    pr_map_init(&all->by_name, pr_random_seed());
    for (size_t i = 0; i < DOMAIN_NO_CHORE; i++)
        pr_list_init(&all->waiting[i]);
    return all;
}

void sched_domain_chores_free(struct domain_chores *all)
{
    sched_follower_fini(&all->follower);
    for (char *name; (name = take(all)) != NULL;)
        pr_free(name);
    pr_map_fini(&all->by_name);
    pthread_mutex_destroy(&all->lock);
    pr_free(all);
}
