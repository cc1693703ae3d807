/* shard_flows.h - the leader's flows: to which destination the mail of each goes, and from which source. */
#ifndef PR_SCHEDULER_SHARD_SHARD_FLOWS_H
#define PR_SCHEDULER_SHARD_SHARD_FLOWS_H

#include "scheduler/core/progress.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"

struct flow_entry {
    uint32_t flow_id;
    struct pr_slice domain, tenant, pool; /* borrowed from the fsm */
    char *destination, *source;           /* names used in the core; source is empty for none */
    char *refusing; /* the recipients' destination while the mail goes to a relay instead; otherwise NULL */
    enum mail_class class_;
    struct pr_list of_movable;
    uint64_t turn;            /* shard_blocked.c */
    struct site_domain *home; /* NULL: its mail exchangers do not matter */
    bool by_site;             /* the destination is that of its site */
    struct pr_list of_home;
    struct pr_list of_warmup; /* shard_warmup.c */
    uint64_t warmup_turn;
    struct pr_list of_watched; /* shard_slow_paths.c */
    struct progress progress;
    uint64_t left_behind;  /* jobs that have left by an earlier source */
    struct pr_slice tried; /* the day and source of its mail's earlier attempt; empty: none */
    bool dropping;         /* a command to drop it is on its way: no job may be reserved for it */
};

/* The recipients' destination, also while a relay takes the mail. */
static inline const char *sched_shard_flow_receiver(const struct flow_entry *f)
{
    return f->refusing != NULL ? f->refusing : f->destination;
}

void sched_shard_flow_added(struct shard *s, const struct pr_fsm_flow *flow, bool cold);
void sched_shard_flow_dropped(struct shard *s, const struct pr_fsm_flow *flow);
/* Arranges all flows. */
void sched_shard_flows_configure(struct shard *s);
/* Finds the flow's destination and source again. False: they are the same. */
bool sched_shard_flow_arrange(struct shard *s, struct flow_entry *f);
struct flow_entry *sched_shard_flow_find(struct shard *s, enum mail_class class_, struct pr_slice tenant,
                                         struct pr_slice pool, struct pr_slice domain);

/* Arranges all flows if other sources can be used now. */
void sched_shard_sources_look(struct shard *s);
/* A deliverer had the source when the flows were last arranged, and it was not suspended. */
bool sched_shard_has_source(const struct shard *s, const struct pr_conf_source *source);
/* The flow's mail has failed at this relay, and at none before, and another source of its pool can take it now. */
bool sched_shard_flow_fails_over(struct shard *s, const struct flow_entry *f, const struct pr_conf_source *relay);
/* A source of its pool can take the flow's mail, and has not been found slow just now. */
bool sched_shard_flow_has_quicker(struct shard *s, const struct flow_entry *f);
/* limits/shard_pools.c: the sources that the message may leave from; see config.h. Allocated in s->turn. */
struct pr_slice sched_shard_draw_sources(struct shard *s, const struct wire_enqueue_item *it);

#endif
