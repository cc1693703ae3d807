/* context.c - functions of the node that the handlers of the admin API use. */
#include "scheduler/api/context.h"

struct pr_config *sched_node_config(struct node *n)
{
    pthread_mutex_lock(&n->lock);
    struct pr_config *c = pr_config_ref(n->config);
    pthread_mutex_unlock(&n->lock);
    return c;
}

/* The deliverers log faults of the rules. Rules hold their configuration, so no other can have its address. */
struct pr_replies *sched_api_rules(struct node *n)
{
    struct pr_config *config = sched_node_config(n);
    pthread_mutex_lock(&n->rules_lock);
    if (n->rules_of != config) {
        pr_replies_free(n->rules);
        n->rules = pr_replies_new(config, NULL, NULL);
        n->rules_of = config;
    }
    struct pr_replies *rules = pr_replies_ref(n->rules);
    pthread_mutex_unlock(&n->rules_lock);
    pr_config_unref(config);
    return rules;
}

bool sched_node_has_places(void *node)
{
    struct node *n = node;
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    bool has = map != NULL && map->c.n_places > 0;
    sched_cluster_map_unref(map);
    return has;
}

struct event_node sched_node_events(struct node *n)
{
    return (struct event_node){&n->replicas, n->writes, n->log, sched_node_has_places, n, n->keyring, n->customers};
}

struct cluster_map *sched_node_cluster(void *data)
{
    struct node *n = data;
    return n->join == NULL ? NULL : sched_join_known(n->join);
}

bool sched_node_may_use(struct node *n, uint32_t level)
{
    if (n->join == NULL)
        return n->lone_level >= level;
    struct cluster_map *map = sched_join_known(n->join);
    bool may = map != NULL && map->c.feature_level >= level;
    sched_cluster_map_unref(map);
    return may;
}
