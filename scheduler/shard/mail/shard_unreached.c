#include "scheduler/shard/mail/shard_unreached.h"

#include "common/base/scan.h"
#include "scheduler/shard/shard_flows.h"

/* The queue stores no stage, and 4.4.2 after the final dot must not be repeated early: the host may have the mail. */
static bool is_unreached(uint16_t code, struct pr_slice status, struct pr_slice text)
{
    static const char *const no_connection[] = {"4.4.0", "4.4.1", "4.4.3"};
    if (code != 0)
        return code == 421 && pr_slice_starts(status, PR_SLICE_LIT("4.3."));
    return PR_IS_ONE_OF(status, no_connection) ||
           (pr_slice_eq_str(status, "4.4.2") && pr_slice_iends(text, PR_SLICE_LIT("the greeting")));
}

bool sched_shard_result_unreached(const struct wire_result *r)
{
    if (r->n_rcpts == 0 || r->stage > MAIL_STAGE_EHLO)
        return false;
    const struct wire_rcpt_result *first = &r->rcpts[0];
    /* With MAIL_SCOPE_RCPT, the name servers of one domain have failed, and its site may work. */
    return r->scope != MAIL_SCOPE_RCPT && first->outcome == MAIL_OUTCOME_TEMP &&
           is_unreached(first->code, first->enhanced, first->diagnostic);
}

bool sched_shard_row_unreached(void *data, const struct sched_row *row)
{
    struct shard *s = data;
    struct pr_qread_group g;
    if (row->attempt == 0 || pr_qread_group(s->stage, row->key.msg_id, (uint16_t)row->key.group, &s->turn, &g) != 0)
        return false;
    for (uint32_t i = 0; g.rcpts != NULL && i < g.n_rcpts; i++)
        if (g.rcpts[i].status == MAIL_RCPT_PENDING)
            return is_unreached(g.rcpts[i].code, g.rcpts[i].enhanced, g.rcpts[i].diagnostic);
    return false;
}

bool sched_shard_flow_routed(void *data, uint32_t flow)
{
    const struct shard *s = data;
    const struct flow_entry *f = pr_map_get(&s->flow_ids, flow);
    return f != NULL && (f->refusing != NULL || pr_config_route(s->config, f->domain)->kind != PR_ROUTE_MX);
}
