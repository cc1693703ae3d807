/* The last stage before the queue, so it also sees recipients that rules and milters have added. ingress/core/envelope/route.c decides. */
#include "common/base/alloc.h"
#include "common/conf/delivery/local.h"
#include "common/conf/delivery/transport.h"
#include "common/conf/reports.h"
#include "ingress/core/envelope/route.h"
#include "ingress/shell/stages/asker.h"

static const enum pr_notice notices[ING_NOTICES_MAX] = {PR_NOTICE_BOUNCE, PR_NOTICE_DOUBLE_BOUNCE, PR_NOTICE_DELAY};

struct upload_route {
    struct asker asker;
    struct pr_slice listener;
    struct ing_route core;
};

/* False: no table of this configuration can lead a report elsewhere. */
static bool routes_reports(struct lookups *lookups, bool notifies)
{
    const struct pr_config *c = lookups->config;
    struct mail_rewrite_rules rules;
    ing_lookups_rules(lookups, &rules);
    for (size_t i = 0; i < PR_ARRAY_LEN(notices); i++)
        notifies = notifies || pr_config_notifies(c, notices[i]);
    return (pr_mail_rewrite_needed(&rules, MAIL_REWRITE_RECIPIENT) || c->ingress.hosted.route != NULL ||
            (notifies && c->routing.recipient_tables.n > 0)) &&
           pr_config_filter(c, PR_SLICE_LIT("reports")) == NULL;
}

static struct pr_slice transport_for(const void *data, const struct mail_envelope *e, struct pr_slice login, struct pr_slice recipient)
{
    const struct upload_route *r = data;
    const struct pr_transport_ask ask = {.sender = e->sender, .login = login, .tenant = e->tenant, .listener = r->listener,
                                         .pool = e->pool, .recipient = recipient};
    const struct pr_conf_route *route = pr_config_transport_for(r->asker.lookups->config, &ask);
    return pr_slice_str(route == NULL ? NULL : route->domain);
}

static bool routing_key(const void *data, struct pr_slice domain, struct pr_slice own, struct pr_slice general, struct pr_buf *out)
{
    const struct upload_route *r = data;
    return pr_config_routing_key(r->asker.lookups->config, domain, own, general, out);
}

static void separate(const void *data, struct mail_rcpt *rcpts, size_t n, struct pr_arena *arena)
{
    pr_config_separate_local(((const struct upload_route *)data)->asker.lookups->config, rcpts, n, arena);
}

/* The notice that this message can cause whatever reports.notify says. */
static bool may_cause(const struct mail_envelope *e, enum pr_notice notice)
{
    if (notice == PR_NOTICE_BOUNCE)
        return e->unverified;
    return notice == PR_NOTICE_DOUBLE_BOUNCE && e->submitted && e->sender.len > 0 && pr_mail_relies_on_bounces(e);
}

static void set_rules(struct upload_route *r, struct lookups *lookups, const struct mail_envelope *e)
{
    const struct pr_config *c = lookups->config;
    struct ing_route_rules *rules = &r->core.rules;
    struct pr_buf to = {0};
    *rules = (struct ing_route_rules){.hostname = pr_slice_str(c->hostname), .hosted_route = pr_slice_str(c->ingress.hosted.route),
                                      .transport_for = transport_for, .routing_key = routing_key, .separate = separate, .data = r,
                                      .reports = routes_reports(lookups, may_cause(e, PR_NOTICE_BOUNCE) || may_cause(e, PR_NOTICE_DOUBLE_BOUNCE))};
    ing_lookups_rules(lookups, &rules->rewrite);
    for (size_t i = 0; i < PR_ARRAY_LEN(notices) && rules->reports; i++) {
        pr_buf_clear(&to);
        if (pr_config_notifies(c, notices[i]) || may_cause(e, notices[i]))
            pr_config_notice_recipient(c, notices[i], &to);
        rules->notices[i] = pr_arena_dup(&r->core.arena, pr_buf_slice(&to));
    }
    pr_buf_fini(&to);
}

static void go_on(struct asker *a)
{
    struct upload_route *r = pr_container_of(a, struct upload_route, asker);
    enum ing_progress progress;
    while ((progress = ing_route_next(&r->core, &a->query)) == ING_PROGRESS_ASK || progress == ING_PROGRESS_WARN) {
        if (progress == ING_PROGRESS_WARN)
            pr_warn(a->stage.context->log, "rewrite_failed", PR_S("where", "reports"), PR_SL("error", a->query.why));
        else if (!ing_asker_ask(a))
            return;
    }
    if (progress == ING_PROGRESS_FAILED) {
        ing_asker_fail(a, "routing", ING_SPOOL_LOOKUP);
        return;
    }
    struct pr_buf last = ing_asker_take(a);
    ing_stage_pass_last(&a->stage, &a->envelope, &last);
}

void ing_upload_route(struct upload *u, struct lookups *lookups, const char *listener)
{
    if (!pr_config_has_transports(lookups->config) && !pr_config_has_local(lookups->config) && !routes_reports(lookups, false))
        return;
    struct upload_route *r = pr_new(struct upload_route);
    r->listener = pr_arena_dup(&r->core.arena, pr_slice_str(listener));
    ing_asker_join(&r->asker, u, &ing_stage_route, lookups, go_on);
}

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    ing_upload_route(u, origin->lookups, origin->listener);
    return true;
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_route *r = pr_container_of(s, struct upload_route, asker.stage);
    ing_asker_keep(&r->asker, envelope, last);
    set_rules(r, r->asker.lookups, envelope);
    ing_route_begin(&r->core, &r->asker.envelope);
    go_on(&r->asker);
}

static void on_free(struct stage *s)
{
    struct upload_route *r = pr_container_of(s, struct upload_route, asker.stage);
    ing_route_fini(&r->core);
    ing_asker_fini(&r->asker);
    pr_free(r);
}

const struct stage_type ing_stage_route = {STAGE_ROUTE, on_open, NULL, on_finish, on_free};
