#include "scheduler/api/queue/filter.h"

#include <stdatomic.h>

#include "common/base/alloc.h"
#include "scheduler/api/names/terms.h"

struct filter_data {
    struct pr_arena arena;
    struct pr_config *config;
    struct pr_replies *rules;
    struct site_names sites;
    atomic_uint refs;
};

struct filter_data *sched_filter_open(struct node *n, struct api_filter *f)
{
    struct filter_data *d = sched_filter_ref(pr_new(struct filter_data));
    struct pr_buf name = {0};
    f->config = d->config = sched_node_config(n);
    f->sites = &d->sites;
    if (f->destination.len > 0) {
        struct pr_slice plain = sched_api_destination_plain(d->config, sched_term_name(f->destination), &name);
        f->destination = pr_arena_dup(&d->arena, plain.len > 0 ? plain : f->destination);
        sched_site_names_read(&d->sites, n);
    }
    if (f->destination.len > 0 && pr_slice_find(f->destination, '.') == SIZE_MAX) {
        f->rules = d->rules = sched_api_rules(n);
        f->provider = d->rules == NULL ? PR_SLICE_LIT("") : sched_term_provider(d->rules, f->destination);
    }
    f->domain = pr_arena_dup(&d->arena, sched_term_domain(f->domain));
    f->sender = pr_arena_dup(&d->arena, sched_term_address(f->sender));
    f->recipient = pr_arena_dup(&d->arena, sched_term_address(f->recipient));
    f->tenant = pr_arena_dup(&d->arena, f->tenant);
    f->campaign = pr_arena_dup(&d->arena, f->campaign);
    pr_buf_fini(&name);
    return d;
}

struct filter_data *sched_filter_ref(struct filter_data *d)
{
    atomic_fetch_add(&d->refs, 1);
    return d;
}

void sched_filter_unref(struct filter_data *d)
{
    if (d == NULL || atomic_fetch_sub(&d->refs, 1) > 1)
        return;
    sched_site_names_fini(&d->sites);
    pr_replies_free(d->rules);
    pr_config_unref(d->config);
    pr_arena_fini(&d->arena);
    pr_free(d);
}
