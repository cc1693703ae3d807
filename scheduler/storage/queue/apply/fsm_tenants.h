/* fsm_tenants.h - keeps the rows of tenant_mail.h. */
#ifndef PR_QUEUE_FSM_TENANTS_H
#define PR_QUEUE_FSM_TENANTS_H

#include "scheduler/storage/queue/apply/fsm_internal.h"

struct fsm_tenants *pr_fsm_tenants_new(void);
void pr_fsm_tenants_free(struct fsm_tenants *t);
PR_MUST_USE int pr_fsm_tenants_load(struct fsm *f);
/* Stores the totals that have changed. */
void pr_fsm_tenants_stamp(struct fsm *f);

/* A command that changes a message's tenant, envelope, stored size or number of groups removes it and adds it again. */
void pr_fsm_tenant_add(struct fsm *f, const struct fsm_msg *m);
void pr_fsm_tenant_remove(struct fsm *f, const struct fsm_msg *m);
PR_MUST_USE int pr_fsm_apply_index(struct fsm *f, uint16_t n_messages);

#endif
