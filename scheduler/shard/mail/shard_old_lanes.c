#include "scheduler/shard/mail/shard_old_lanes.h"

#include "common/mail/mime/signers.h"
#include "common/net/problems.h"
#include "common/wire/version.h"
#include "scheduler/shard/limits/shard_tenants.h"

enum { PROBLEM_MS = 30000 };

static bool is_old(const struct lane_facts *lane) { return lane != NULL && lane->level < WIRE_LEVEL_CUSTOMERS; }

bool sched_shard_ingress_is_too_old(struct shard *s, const struct peer *from, const struct wire_enqueue_item *it)
{
    const struct lane_facts *lane = pr_map_get(&s->lanes, from->lane_id);
    struct mail_envelope e;
    if (!is_old(lane) || it->heard.len > 0 || !sched_shard_tenant_is_stored(s, pr_mail_tenant_of(it->tenant)) ||
        pr_wire_envelope_decode(it->envelope, &s->turn, &e) != 0 || !e.submitted)
        return false;
    pr_problem(s->o.log, PR_PROBLEM_MAIL_STUCK, PR_SLICE_LIT("older ingresses"), PROBLEM_MS,
               "Mail from stored tenants is deferred: the ingress %.*s runs an earlier version and cannot check their "
               "sending domains. "
               "Upgrade it.",
               (int)lane->node_len, lane->node);
    return true;
}

bool sched_shard_deliverer_is_too_old(struct shard *s, const struct lane_facts *lane, struct pr_slice envelope)
{
    struct mail_envelope e;
    if (!is_old(lane) || pr_wire_envelope_decode(envelope, &s->turn, &e) != 0 ||
        pr_mail_signers_stored(e.signers).len == 0)
        return false;
    pr_problem(
        s->o.log, PR_PROBLEM_MAIL_STUCK, PR_SLICE_LIT("older deliverers"), PROBLEM_MS,
        "Mail from sending domains waits: the deliverer %.*s runs an earlier version and cannot sign it. Upgrade it.",
        (int)lane->node_len, lane->node);
    return true;
}
