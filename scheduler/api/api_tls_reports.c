/* GET and POST /api/v1/tls-reports, for the shards that this node leads. Clients ask all nodes. */
#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/json/tree.h"
#include "common/mail/address.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/shard/reports/shard_tls_reports.h"

enum { LIMIT = 100 };

static void add_tally(const struct pr_config *c, const struct pr_tlsrpt_tally *t, pr_wall day, struct pr_buf *out)
{
    const struct pr_tlsrpt_sender sender = sched_tls_report_sender(c);
    struct pr_civil d = pr_civil_utc(day);
    pr_json(out, J_OPEN_OBJECT(NULL));
    pr_json_printf(out, "day", "%04d-%02d-%02d", d.year, d.month, d.day);
    pr_json(out, J_SLICE("domain", t->domain), J_OPEN_ARRAY("to"));
    for (struct pr_slice uris = t->uris; uris.len > 0;)
        pr_json(out, J_SLICE(NULL, pr_slice_cut(uris, '|', &uris)));
    pr_json(out, J_CLOSE_ARRAY, J_UINT("successes", t->successes), J_UINT("failures", t->failures), J_UINT("reported", t->reported));
    if (t->n_rows > 0) {
        pr_json(out, J_KEY(PR_SLICE_LIT("report")));
        pr_tlsrpt_json(t, day, &sender, out);
    }
    pr_json(out, J_CLOSE_OBJECT);
}

static int list_shard(struct shard *s, const struct pr_config *c, struct pr_slice domain, uint32_t limit, struct pr_buf *out)
{
    struct pr_tlsrpt_tally *t = pr_new(struct pr_tlsrpt_tally);
    struct pr_buf cursor = {0};
    pr_wall now = pr_clock_now().wall, day, due;
    int rc = 0;
    for (; rc == 0 && limit > 0; limit--) {
        rc = sched_tls_tally_next(sched_shard_stage(s), domain, (uint64_t)((int64_t)now.ms - sched_shard_ahead_ms(s)), &cursor, t);
        if (rc == 0 && t->successes + t->failures > 0 && pr_tlsrpt_due(t->group, now, 0, &day, &due))
            add_tally(c, t, day, out);
    }
    pr_tlsrpt_tally_fini(t);
    pr_free(t);
    pr_buf_fini(&cursor);
    return rc == PR_ENOTFOUND ? 0 : rc;
}

void sched_api_tls_reports(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    uint32_t limit = sched_api_number(req, "limit", LIMIT);
    struct pr_buf domain = {0};
    int rc = 0;
    struct pr_config *c = sched_node_config(n);
    pr_mail_domain_normalize(pr_slice_str(pr_http_query(req, "domain")), &domain);
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("reports"));
    for (uint32_t s = 0; rc == 0 && s < n->replicas.end; s++)
        if (sched_api_holds(n, s))
            rc = list_shard(n->replicas.of[s], c, pr_buf_slice(&domain), limit, &out->body);
    pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    pr_buf_fini(&domain);
    pr_config_unref(c);
    if (rc != 0)
        sched_api_error_reply(out, rc);
}

/* All shards work at once. Those that take longer than the caller waits still finish. */
static int send_now(struct node *n, struct pr_slice domain, bool dry_run, size_t *ret_reports)
{
    struct admin_request *requests[WIRE_SHARDS_MAX] = {NULL};
    int worst = 0;
    for (uint32_t s = 0; s < n->replicas.end && worst == 0; s++) {
        if (!sched_api_holds(n, s))
            continue;
        struct admin_request *r = requests[s] = sched_admin_request_new(ADMIN_TLS_REPORTS);
        r->destination = domain.len == 0 ? NULL : pr_strndup(domain.ptr, domain.len);
        r->dry_run = dry_run;
        worst = sched_admin_request_start(n->replicas.of[s], r);
    }
    for (uint32_t s = 0; s < n->replicas.end; s++) {
        if (requests[s] != NULL && worst == 0)
            worst = sched_admin_request_wait(requests[s], API_TIMEOUT_MS);
        if (requests[s] != NULL && worst == 0)
            *ret_reports += requests[s]->changed;
        sched_admin_request_unref(requests[s]);
    }
    return worst;
}

void sched_api_tls_reports_send(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    json_t *body = sched_api_read_json(req, "domain dry_run reason", out);
    if (body == NULL)
        return;
    struct pr_config *c = sched_node_config(data);
    struct pr_buf domain = {0};
    size_t reports = 0;
    bool dry_run = json_is_true(json_object_get(body, "dry_run"));
    int rc = 0;
    pr_mail_domain_normalize(pr_slice_str(pr_tree_text(body, "domain")), &domain);
    if (json_object_get(body, "domain") != NULL && !pr_mail_domain_valid(pr_buf_slice(&domain), false))
        pr_http_error(out, 400, "invalid", "like {\"domain\": \"example.com\"}, or {} for all");
    else if (c->delivery.tls_reports.from == NULL)
        pr_http_error(out, 409, "conflict", "TLS reports are off: set delivery.tls_reports.from");
    else if ((rc = send_now(data, pr_buf_slice(&domain), dry_run, &reports)) != 0)
        sched_api_error_reply(out, rc);
    else
        pr_json(&out->body, J_OBJECT(NULL, J_UINT("reports", reports)), J_END_LINE);
    if ((reports > 0 || rc == PR_ETIMEOUT) && !dry_run)
        sched_api_audit(data, req, "send tls reports", pr_buf_slice(&domain), pr_slice_str(pr_tree_text(body, "reason")), out->status);
    pr_buf_fini(&domain);
    pr_config_unref(c);
    json_decref(body);
}
