#include "scheduler/shard/admin/shard_routed.h"

#include "common/mail/routing_key.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"

enum { LISTED_MAX = 64 }; /* further ones are flushed too, but a suspended one is not probed early */

static void list_destination(struct admin_request *r, struct pr_slice destination)
{
    for (size_t i = 0; i < r->n_sites; i++)
        if (pr_slice_eq(r->sites[i].destination, destination))
            return;
    if (r->sites == NULL)
        r->sites = pr_arena_alloc(&r->edit_arena, LISTED_MAX * sizeof *r->sites);
    if (r->n_sites < LISTED_MAX)
        r->sites[r->n_sites++] = (struct admin_site){pr_slice_str(r->destination), pr_arena_dup(&r->edit_arena, destination)};
}

uint64_t sched_shard_routed_flush(struct shard *s, struct admin_request *r, const struct site_domain *site)
{
    struct pr_slice domain = pr_slice_str(r->destination);
    uint64_t n = 0;
    size_t it = 0;
    for (const struct flow_entry *f; domain.len > 0 && (f = pr_map_next(&s->flow_ids, &it, NULL)) != NULL;) {
        if (!pr_slice_eq(pr_mail_key_domain(f->domain), domain) || (site != NULL ? f->home == site : pr_slice_eq_str(domain, f->destination)))
            continue;
        n += sched_flow_waiting(s->sched, f->flow_id);
        list_destination(r, pr_slice_str(f->destination));
        if (!r->dry_run)
            sched_flush_flow(s->sched, sched_shard_now(s), f->flow_id);
    }
    return n;
}
