/* hearing.c - looks up the class of a refusal and its rule; core/refusal.h says what they mean. */
#include "common/base/scan.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/delivery/replies/failure.h"
#include "common/delivery/replies/replies.h"
#include "deliverer/agent/agent.h"
#include "deliverer/core/pushback.h"
#include "deliverer/core/refusal.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/link/hearing.h"

static struct dlv_rule rule_of(const struct conn *c, const struct pr_conf_reply *r, const char *file)
{
    const struct pr_config *config = pr_replies_config(c->set->replies);
    bool built_in = file == NULL || file == config->reply_file || file == config->provider_file;
    return (struct dlv_rule){pr_slice_str(r->name), r->about,     r->then,    r->for_ms, r->rate.count,
                             r->rate.per_ms,        r->threshold, r->domains, built_in};
}

struct dlv_rule dlv_rule_named(const struct conn *c, struct pr_slice name)
{
    const char *file;
    const struct pr_conf_reply *r = name.len == 0 ? NULL : pr_replies_named(c->set->replies, name, &file);
    return r == NULL ? (struct dlv_rule){0} : rule_of(c, r, file);
}

void dlv_hear_agent(void *conn, struct dlv_verdict *v)
{
    enum { SECONDS_MAX = 7 * 24 * 3600 };
    const struct pr_hop_kind *kind = pr_route_kind(((const struct conn *)conn)->hop);
    struct pr_slice rest, words = pr_slice_str(kind->as_user ? DLV_AGENT_NO_TURN : DLV_AGENT_RETRY_AFTER);
    size_t at = pr_slice_find_slice(pr_slice_cut(v->text, ':', &rest), words); /* what follows is not the agent's */
    uint32_t seconds;
    if ((kind->as_user || kind->retry_after) && at != SIZE_MAX &&
        pr_parse_u32(pr_slice_cut(pr_slice_from(v->text, at + words.len), ' ', &rest), SECONDS_MAX, &seconds) == 0)
        v->retry_after_ms = seconds * 1000;
}

void dlv_hear(void *conn, struct dlv_verdict *v)
{
    struct conn *c = conn;
    const char *file = NULL; /* of an operator's rule */
    const struct pr_conf_reply *r = pr_replies_find(c->set->replies, pr_slice_str(c->host), v->code, v->text, &file);
    if (file == NULL && pr_config_pool_relay(c->set->config, dlv_dest_pool(c->core.dest)) != NULL && dlv_refusal_over_quota(v))
        return;
    if (dlv_refusal_needs_class(v)) {
        enum pr_failure f = pr_failure_at(c->set->replies, v->stage, pr_slice_str(c->host), v->code, PR_SLICE_LIT(""), v->text);
        dlv_refusal_class(v, pr_failure_is_dead_address(f), pr_failure_defers(f));
    }
    if (r == NULL)
        return;
    struct dlv_rule rule = rule_of(c, r, file);
    if (r->adaptive && v->stage >= MAIL_STAGE_MAIL && dlv_conn_learns(c) &&
        !dlv_dest_is_shut_out(c->core.dest))
        rule.then = PR_REPLY_RETRY;
    if (!dlv_refusal_rule(v, &rule))
        return;
    pr_buf_clear(&c->named);
    pr_replies_domain(c->set->replies, r, v->code, v->text, &c->named);
    v->named = pr_buf_slice(&c->named);
}
