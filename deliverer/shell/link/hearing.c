/* hearing.c - looks up the class of a refusal and its rule; core/refusal.h says what they mean. */
#include "common/conf/delivery/pool_relay.h"
#include "common/delivery/replies/failure.h"
#include "common/delivery/replies/replies.h"
#include "deliverer/core/pushback.h"
#include "deliverer/core/refusal.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/connect/relay_failure.h"
#include "deliverer/shell/link/hearing.h"

void dlv_hear(void *conn, struct dlv_verdict *v)
{
    struct conn *c = conn;
    const char *file = NULL; /* of an operator's rule */
    const struct pr_conf_reply *r = pr_replies_find(c->set->replies, pr_slice_str(c->host), v->code, v->text, &file);
    if (file == NULL && pr_config_pool_relay(c->set->config, dlv_dest_pool(c->core.dest)) != NULL && dlv_relay_over_quota(v))
        return;
    if (dlv_refusal_needs_class(v)) {
        enum pr_failure f = pr_failure_at(c->set->replies, v->stage, pr_slice_str(c->host), v->code, PR_SLICE_LIT(""), v->text);
        dlv_refusal_class(v, pr_failure_is_dead_address(f), pr_failure_defers(f));
    }
    if (r == NULL)
        return;
    struct dlv_rule rule = {pr_slice_str(r->name), r->about, r->then, r->for_ms, r->rate.count, r->rate.per_ms};
    if (r->adaptive && v->stage >= MAIL_STAGE_MAIL && dlv_conn_learns(c) &&
        !dlv_dest_is_shut_out(c->core.dest))
        rule.then = PR_REPLY_RETRY;
    if (!dlv_refusal_rule(v, &rule))
        return;
    pr_buf_clear(&c->named);
    pr_replies_domain(c->set->replies, r, v->code, v->text, &c->named);
    v->named = pr_buf_slice(&c->named);
}
