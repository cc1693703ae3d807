#include "deliverer/shell/link/dead_sources.h"

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/net/problems.h"
#include "deliverer/shell/connect/sources.h"

struct dlv_dead_sources {
    pthread_mutex_t lock;
    struct pr_map names;
};

struct dlv_dead_sources *dlv_dead_sources_new(void)
{
    struct dlv_dead_sources *all = pr_new(struct dlv_dead_sources);
    (void)pthread_mutex_init(&all->lock, NULL);
    return all;
}

void dlv_dead_sources_free(struct dlv_dead_sources *all)
{
    (void)pthread_mutex_destroy(&all->lock);
    pr_map_fini(&all->names);
    pr_free(all);
}

bool dlv_dead_sources_has(struct dlv_dead_sources *all, const char *source)
{
    (void)pthread_mutex_lock(&all->lock);
    bool has = pr_map_get_str(&all->names, pr_slice_str(source)) != NULL;
    (void)pthread_mutex_unlock(&all->lock);
    return has;
}

static bool is_member(const struct pr_conf_pool *pool, const struct pr_conf_source *source)
{
    for (size_t i = 0; i < pool->n_members; i++)
        if (pool->members[i].source == source)
            return true;
    return false;
}

/* A relay has another next hop than the rest of its pool, so it cannot be compared with them. */
static bool can_probe(const struct source *s) { return s != NULL && s->has && s->conf->via.text == NULL; }

static struct pr_slice substitute(void *data, struct pr_slice name)
{
    struct dlv_worker *w = data;
    const struct pr_config *c = w->set->config;
    const struct source *own = dlv_source_find(w->set, name);
    const char *drawn = "";
    uint64_t candidates = 0;
    for (size_t p = 0; can_probe(own) && p < c->n_pools; p++) {
        if (!is_member(&c->pools[p], own->conf))
            continue;
        for (size_t i = 0; i < c->pools[p].n_members; i++) {
            const char *other = c->pools[p].members[i].source->name;
            const struct source *s = dlv_source_find(w->set, pr_slice_str(other));
            if (s != own && can_probe(s) && !dlv_dead_sources_has(w->node->dead_sources, other) &&
                pr_rng_below(&w->rng, ++candidates) == 0)
                drawn = other;
        }
    }
    return pr_slice_str(drawn);
}

/* error: NULL if the source works again. */
static void tell(struct dlv_worker *w, struct pr_slice source, const struct pr_slice *error)
{
    struct dlv_dead_sources *all = w->node->dead_sources;
    struct pr_buf subject = {0};
    pr_buf_printf(&subject, "source %.*s", PR_SLICE_ARG(source));
    (void)pthread_mutex_lock(&all->lock);
    if (error == NULL) {
        (void)pr_map_del_str(&all->names, source);
        pr_problem_end(w->node->log, PR_PROBLEM_DELIVERER_FAILING, pr_buf_slice(&subject));
    } else {
        (void)pr_map_put_str(&all->names, source, all);
        pr_problem(w->node->log, PR_PROBLEM_DELIVERER_FAILING, pr_buf_slice(&subject), 0,
                   "The source %.*s reaches no mail server, though another source does (%.*s). Check that port 25 is "
                   "open for it. Other sources of its pool send its mail until a probe passes.",
                   PR_SLICE_ARG(source), PR_SLICE_ARG(*error));
    }
    (void)pthread_mutex_unlock(&all->lock);
    pr_buf_fini(&subject);
}

static void on_dead(void *data, struct pr_slice source, struct pr_slice error) { tell(data, source, &error); }
static void on_back(void *data, struct pr_slice source) { tell(data, source, NULL); }

const struct dlv_source_ops dlv_dead_sources_ops = {.substitute = substitute, .dead = on_dead, .back = on_back};
