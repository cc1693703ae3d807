#include <stdio.h>

#include "common/base/csv/csv.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/customers/plan.h"
#include "common/json/tree.h"
#include "common/sys/clock.h"
#include "scheduler/api/customers/reply.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/api/usage/usage.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/shard/limits/plan_reserve.h"
#include "scheduler/shard/queued.h"

enum { LIMIT_USUAL = 100, LIMIT_MAX = 1000, FINAL_AFTER_MS = 60000 /* clocks differ, and commits take time */ };

struct answer {
    struct usage_query q;
    uint32_t this_month;
    char month[16];
    bool csv, final;
    const char *incomplete; /* why; NULL: no mail is missing */
    json_t *leaders;
    struct pr_bits missing;
};

/* ---- the request ---- */

static bool read_month(struct answer *a, const char *text)
{
    struct pr_slice rest;
    uint32_t number = a->this_month = sched_month_at(a->q.config, pr_clock_now().wall.ms, &a->q.month), year, month;
    if (text != NULL && strcmp(text, "last") == 0) {
        number--;
    } else if (text != NULL) {
        if (pr_parse_u32(pr_slice_cut(pr_slice_str(text), '-', &rest), 9999, &year) != 0 ||
            pr_parse_u32(rest, 12, &month) != 0 || month == 0)
            return false;
        number = 12 * year + month - 1;
    }
    if (number > a->this_month || number + USAGE_MONTHS_KEPT < a->this_month)
        return false;
    a->q.month = sched_month(a->q.config, number);
    (void)snprintf(a->month, sizeof a->month, "%u-%02u", number / 12, number % 12 + 1);
    return true;
}

/* Returns what is wrong, or NULL. */
static const char *read_query(struct answer *a, const struct pr_http_request *req)
{
    struct usage_query *q = &a->q;
    const char *format = pr_http_query(req, "format");
    a->csv = format != NULL && strcmp(format, "csv") == 0;
    q->tenant = sched_tenant_asked(req);
    q->own = sched_api_tenant(req).len > 0;
    q->after = pr_slice_str(q->tenant.len > 0 ? "" : pr_http_query(req, "cursor"));
    q->limit = sched_api_number(req, "limit", a->csv ? LIMIT_MAX : LIMIT_USUAL);
    if (q->tenant.len > CUST_NAME_MAX || (q->tenant.len == 0 && pr_http_query(req, "tenant") != NULL))
        return "tenant must be a tenant's name";
    if (q->after.len > CUST_NAME_MAX)
        return "cursor must be the `next` value of an earlier response";
    if (!read_month(a, pr_http_query(req, "month")))
        return "month must be YYYY-MM or \"last\"; totals are kept for this month and the 24 before it";
    q->with_limits = !a->csv && q->month.number == a->this_month;
    return NULL;
}

/* Call it before reading the totals, which may grow until they are final. */
static void judge(struct answer *a, const struct pr_http_request *req)
{
    const struct usage_query *q = &a->q;
    if (pr_clock_now().wall.ms >= q->month.to_ms + FINAL_AFTER_MS) {
        json_t *ends = sched_usage_gather(q, &(struct usage_page){0}, req, &a->missing);
        a->final = pr_bits_empty(&a->missing) && sched_usage_is_counted(q, ends);
        json_decref(ends);
    }
    if (!q->config->statistics.enabled)
        a->incomplete = "no mail is counted while statistics.enabled is off";
    else if (pr_usage_has_gap(q->zero, q->month.number))
        a->incomplete = "some mail came before counting began, or its events were lost before they were counted";
}

/* ---- JSON ---- */

static void write_limit(const char *name, uint64_t limit, uint64_t used, struct pr_buf *out)
{
    pr_json(out, J_OBJECT(name, J_OR_NULL(limit != 0, J_UINT("limit", limit)), J_UINT("used", used)));
}

static void write_rate(const struct answer *a, const char *name, struct pr_slice tenant, struct cust_rate rate,
                       struct pr_buf *out)
{
    const json_t *used = json_object_getn(json_object_get(a->leaders, name), tenant.ptr, tenant.len);
    pr_json(out,
            J_OBJECT(name, J_OR_NULL(rate.count != 0, J_UINT("limit", rate.count)),
                     J_INT("used", json_integer_value(used)), J_IF(rate.count != 0, J_UINT("per_ms", rate.per_ms))));
}

static void write_limits(const struct answer *a, const struct usage_item *it, struct pr_buf *out)
{
    const struct cust_tenant stored = it->stored == NULL ? (struct cust_tenant){0} : it->stored->as_tenant;
    const struct cust_tenant plan = sched_plan_in_force(a->q.node->customers, a->q.config, it->row.tenant, stored);
    struct replicas *shards = &a->q.node->replicas;
    const struct wire_queued queued =
        a->q.own ? sched_queued_in_tenure(shards, it->row.tenant) : sched_queued_in_cluster(shards, it->row.tenant);
    unsigned reserve = plan_reserve(&plan, MAIL_CLASS_NORMAL, a->q.config->ingress.transactional_reserve);
    pr_json(out, J_IF(reserve > 0, J_UINT("reserve_percent", reserve)), J_OPEN_OBJECT("limits"));
    write_limit("monthly_quota", plan.monthly_quota, it->row.totals.accepted, out);
    write_rate(a, "quota", it->row.tenant, sched_usage_quota(&a->q, it), out);
    write_rate(a, "intake_rate", it->row.tenant, plan.intake_rate, out);
    write_limit("queue_messages", plan.queue_messages, queued.messages, out);
    write_limit("queue_size", plan.queue_bytes, queued.bytes, out);
    pr_json(out, J_CLOSE_OBJECT);
}

static void write_item(const struct answer *a, const struct usage_item *it, struct pr_buf *out)
{
    const struct wire_usage *t = &it->row.totals;
    const struct cust_id id = pr_tenant_id(it->row.tenant, it->row.created);
    pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("tenant", it->row.tenant),
            J_OR_NULL(it->row.created.ms != 0, J_STR("id", id.text)), J_BOOL("deleted", usage_is_deleted(it)),
            J_UINT("accepted", t->accepted), J_UINT("bytes", t->bytes), J_UINT("delivered", t->delivered),
            J_UINT("bounced", t->bounced));
    if (a->q.with_limits && !usage_is_deleted(it))
        write_limits(a, it, out);
    else
        pr_json(out, J_NULL("limits"));
    pr_json(out, J_CLOSE_OBJECT);
}

static void write_endpoints(const struct pr_config *c, struct pr_buf *out)
{
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &c->ingress.listeners[i];
        if (l->address.host != NULL && pr_conf_listener_auth(l) != PR_LISTENER_AUTH_OFF) {
            pr_json_printf(out, "smtp", "%s:%u", l->hostname != NULL ? l->hostname : c->hostname, l->address.port);
            break;
        }
    }
    if (c->ingress.http.address.host != NULL)
        pr_json_printf(out, "api", "http%s://%s:%u/api/v1/messages", c->ingress.http.certificate != NULL ? "s" : "",
                       c->hostname, c->ingress.http.address.port);
}

static void write_json(const struct answer *a, const struct usage_page *p, struct pr_buf *out)
{
    const char *zone = a->q.config->statistics.time_zone;
    pr_json(out, J_OPEN_OBJECT(NULL), J_STR("month", a->month), J_STR("time_zone", zone == NULL ? "UTC" : zone),
            J_UINT("from_ms", a->q.month.from_ms), J_UINT("to_ms", a->q.month.to_ms), J_BOOL("final", a->final),
            J_STR_OR_NULL("incomplete", a->incomplete), J_OPEN_ARRAY("usage"));
    for (size_t i = 0; i < p->n; i++)
        write_item(a, &p->items[i], out);
    pr_json(out, J_CLOSE_ARRAY, J_OR_NULL(p->next.len > 0, J_SLICE("next", p->next)),
            J_BOOL("behind", !sched_customers_are_fresh(a->q.node->customers)));
    if (a->q.own)
        write_endpoints(a->q.config, out);
    sched_gather_write_shards("missing_shards", &a->missing, out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
}

/* ---- CSV ---- */

static void write_line(const struct answer *a, const struct usage_item *it, struct pr_buf *out)
{
    const struct wire_usage *t = &it->row.totals;
    const struct cust_id id = pr_tenant_id(it->row.tenant, it->row.created);
    const char *status = a->final ? "final" : "provisional";
    pr_buf_printf(out, "%s,", a->month);
    pr_csv_cell(out, it->row.tenant);
    pr_buf_printf(out, "%s,%s,%llu,%llu,%llu,%llu,%s\r\n", it->row.created.ms == 0 ? "" : id.text,
                  usage_is_deleted(it) ? "true" : "false", (unsigned long long)t->accepted,
                  (unsigned long long)t->bytes, (unsigned long long)t->delivered, (unsigned long long)t->bounced,
                  a->incomplete != NULL ? "incomplete" : status);
}

/* This page and all that follow. */
static int write_csv(struct answer *a, struct usage_page *p, struct pr_http_response *out)
{
    pr_buf_str(&out->body, "month,tenant,id,deleted,accepted,bytes,delivered,bounced,status\r\n");
    for (;;) {
        for (size_t i = 0; i < p->n; i++)
            write_line(a, &p->items[i], &out->body);
        if (p->next.len == 0)
            break;
        struct usage_page written = *p;
        a->q.after = written.next;
        int rc = sched_usage_page_read(&a->q, p);
        sched_usage_page_fini(&written);
        PR_TRY(rc);
    }
    out->content_type = "text/csv; charset=utf-8";
    return 0;
}

/* ---- the answer ---- */

static int answer(struct answer *a, const struct pr_http_request *req, struct usage_page *p,
                  struct pr_http_response *out)
{
    struct usage_query *q = &a->q;
    struct pr_bits asked;
    bool is_part = sched_gather_is_asked(req, &asked);
    if (!sched_api_has_state(q->node, 0))
        return PR_EAGAIN;
    q->zero = sched_shard_stage(q->node->replicas.of[0]);
    if (!is_part)
        judge(a, req);
    PR_TRY(sched_usage_page_read(q, p));
    if (is_part) {
        a->leaders = sched_usage_here(q, p, &asked);
        pr_tree_write(a->leaders, &out->body);
        sched_gather_say_covered(&asked, q->node->replicas.end, out);
    } else if (p->n == 0 && q->tenant.len > 0) {
        pr_http_error(out, 404, "not_found", "there is no such tenant, and no mail under this name in %s", a->month);
    } else if (a->csv) {
        return write_csv(a, p, out);
    } else {
        a->leaders = q->with_limits ? sched_usage_gather(q, p, req, &a->missing) : NULL;
        write_json(a, p, &out->body);
    }
    return 0;
}

void sched_api_usage(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    if (sched_tenant_refuse_other(req, pr_slice_str(pr_http_query(req, "tenant")), out))
        return;
    struct answer a = {.q = {.node = data, .config = sched_node_config(data)}};
    struct usage_page page = {0};
    const char *wrong = read_query(&a, req);
    int rc = wrong == NULL ? answer(&a, req, &page, out) : 0;
    if (wrong != NULL)
        pr_http_error(out, 400, "bad_query", "%s", wrong);
    else if (rc != 0)
        sched_api_customer_error(rc, out);
    sched_usage_page_fini(&page);
    json_decref(a.leaders);
    pr_config_unref(a.q.config);
}
