/* The paths of the admin API, each with its handler, the right it requires and, for lists, the words that the query may
 * have (NULL: any). scheduler/dashboard/openapi.json documents them; a test compares the two. The files of the dashboard
 * are compiled in, and it loads nothing from other servers. */
#include "common/conf/load.h"
#include "scheduler/api/api.h"
#include "scheduler/api/api_join.h"
#include "scheduler/api/api_master_keys.h"
#include "scheduler/api/customers/reply.h"
#include "scheduler/api/customers/webhook_status.h"
#include "scheduler/api/page.h"
#include "scheduler/api/stats/request.h"
#include "scheduler/api/customers/domain_actions.h"

static const struct pr_http_header_line page_headers[] = {
    {"Content-Security-Policy", "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"Referrer-Policy", "no-referrer"},
    {"Cross-Origin-Opener-Policy", "same-origin"},
    {NULL, NULL},
};

static void serve(const struct pr_embedded *f, const char *type, struct pr_http_response *out)
{
    out->content_type = type;
    out->headers = page_headers;
    pr_buf_append(&out->body, f->bytes, f->len);
}

#define PAGE(name, file, type)                                                                       \
    static void name(void *data, const struct pr_http_request *req, struct pr_http_response *out)    \
    {                                                                                                \
        (void)data;                                                                                  \
        (void)req;                                                                                   \
        serve(&file, type, out);                                                                     \
    }
#define SCRIPT(name) PAGE(name##_js, sched_page_##name##_js, "text/javascript; charset=utf-8")
PAGE(index_html, sched_page_index_html, "text/html; charset=utf-8")
PAGE(app_css, sched_page_app_css, "text/css; charset=utf-8")
PAGE(icon_svg, sched_page_icon_svg, "image/svg+xml")
PAGE(openapi, sched_page_openapi_json, "application/json")
SCRIPT(app)
SCRIPT(base)
SCRIPT(overview)
SCRIPT(destination)
SCRIPT(messages)
SCRIPT(cluster)
SCRIPT(tenants)
SCRIPT(objects)
SCRIPT(forms)
SCRIPT(pace)
#define PART(name) PAGE(name##_js, sched_deliverability_##name##_js, "text/javascript; charset=utf-8")
PART(page)
PART(view)
PART(rates)
PART(charts)
PART(panels)
PART(ranking)
PART(progress)
PART(events)
PART(limits)
PAGE(page_css, sched_deliverability_page_css, "text/css; charset=utf-8")
PAGE(chart_min_js, sched_library_chart_min_js, "text/javascript; charset=utf-8")

static void schema(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    (void)data;
    (void)req;
    pr_conf_json_schema(&out->body);
}

static void sched_api_audit_list(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    (void)req;
    sched_audit_write(n->audit, &out->body);
}

#define OF_MESSAGES "limit cursor state domain destination sender recipient tenant campaign older_than_s"
#define OF_STATS "tenant provider campaign source since_s from to"
#define OF_CUSTOMERS "tenant prefix applied_by cursor limit"
#define FOUND_BY "recipient domain sender message_id tenant campaign"
#define LOG_FILTER FOUND_BY " provider source sending_domain class event failure pattern without counted from to"
#define ROUTES(X)                                                                                                                          \
    X("GET", "/", index_html, API_OPEN, API_NO_TENANT, false, NULL)                                                                        \
    X("GET", "/app.css", app_css, API_OPEN, API_NO_TENANT, false, NULL)                                                                    \
    X("GET", "/icon.svg", icon_svg, API_OPEN, API_NO_TENANT, false, NULL)                                                                  \
    X("GET", "/app.js", app_js, API_OPEN, API_NO_TENANT, false, NULL)                                                                      \
    X("GET", "/base.js", base_js, API_OPEN, API_NO_TENANT, false, NULL)                                                                    \
    X("GET", "/overview.js", overview_js, API_OPEN, API_NO_TENANT, false, NULL)                                                            \
    X("GET", "/destination.js", destination_js, API_OPEN, API_NO_TENANT, false, NULL)                                                      \
    X("GET", "/messages.js", messages_js, API_OPEN, API_NO_TENANT, false, NULL)                                                            \
    X("GET", "/cluster.js", cluster_js, API_OPEN, API_NO_TENANT, false, NULL)                                                              \
    X("GET", "/tenants.js", tenants_js, API_OPEN, API_NO_TENANT, false, NULL)                                                              \
    X("GET", "/objects.js", objects_js, API_OPEN, API_NO_TENANT, false, NULL)                                                              \
    X("GET", "/forms.js", forms_js, API_OPEN, API_NO_TENANT, false, NULL)                                                                  \
    X("GET", "/pace.js", pace_js, API_OPEN, API_NO_TENANT, false, NULL)                                                                    \
    X("GET", "/deliverability/page.js", page_js, API_OPEN, API_NO_TENANT, false, NULL)                                                     \
    X("GET", "/deliverability/view.js", view_js, API_OPEN, API_NO_TENANT, false, NULL)                                                     \
    X("GET", "/deliverability/rates.js", rates_js, API_OPEN, API_NO_TENANT, false, NULL)                                                   \
    X("GET", "/deliverability/charts.js", charts_js, API_OPEN, API_NO_TENANT, false, NULL)                                                 \
    X("GET", "/deliverability/panels.js", panels_js, API_OPEN, API_NO_TENANT, false, NULL)                                                 \
    X("GET", "/deliverability/ranking.js", ranking_js, API_OPEN, API_NO_TENANT, false, NULL)                                               \
    X("GET", "/deliverability/progress.js", progress_js, API_OPEN, API_NO_TENANT, false, NULL)                                             \
    X("GET", "/deliverability/limits.js", limits_js, API_OPEN, API_NO_TENANT, false, NULL)                                                 \
    X("GET", "/deliverability/events.js", events_js, API_OPEN, API_NO_TENANT, false, NULL)                                                 \
    X("GET", "/deliverability/page.css", page_css, API_OPEN, API_NO_TENANT, false, NULL)                                                   \
    X("GET", "/deliverability/chart.min.js", chart_min_js, API_OPEN, API_NO_TENANT, false, NULL)                                           \
    X("GET", "/schema.json", schema, API_OPEN, API_NO_TENANT, false, NULL)                                                                 \
    X("GET", "/metrics", sched_api_metrics, API_OPEN, API_NO_TENANT, false, NULL)                                                          \
    X("GET", "/livez", sched_api_livez, API_OPEN, API_NO_TENANT, false, NULL)                                                              \
    X("GET", "/readyz", sched_api_readyz, API_OPEN, API_NO_TENANT, false, NULL)                                                            \
    X("GET", "/startupz", sched_api_startupz, API_OPEN, API_NO_TENANT, false, NULL)                                                        \
    X("GET", "/metrics/detailed", sched_api_metrics_detailed, API_VIEWER, API_NO_TENANT, false, NULL)                                      \
    X("GET", "/api/v1/sd", sched_api_targets, API_VIEWER, API_NO_TENANT, false, NULL)                                                      \
    X("GET", "/api/v1/openapi.json", openapi, API_OPEN, API_NO_TENANT, false, NULL)                                                        \
    X("GET", "/api/v1/status", sched_api_status, API_VIEWER, API_NO_TENANT, false, NULL)                                                   \
    X("GET", "/api/v1/flow", sched_api_flow, API_VIEWER, API_NO_TENANT, false, "fine")                                                     \
    X("GET", "/api/v1/messages", sched_api_messages, API_VIEWER, API_OWN_TENANT, false, OF_MESSAGES)                                       \
    X("GET", "/api/v1/messages/*/content", sched_api_content, API_VIEWER, API_OWN_TENANT, true, NULL)                                      \
    X("GET", "/api/v1/messages/*/trace", sched_api_trace, API_VIEWER, API_OWN_TENANT, false, NULL)                                         \
    X("GET", "/api/v1/messages/*", sched_api_message, API_VIEWER, API_OWN_TENANT, false, NULL)                                             \
    X("GET", "/api/v1/shape", sched_api_shape, API_VIEWER, API_NO_TENANT, false, "top by")                                                 \
    X("GET", "/api/v1/destinations", sched_api_destinations, API_VIEWER, API_NO_TENANT, false, "top names")                                \
    X("GET", "/api/v1/destinations/*", sched_api_destination, API_VIEWER, API_NO_TENANT, false, NULL)                                      \
    X("GET", "/api/v1/suspensions", sched_api_suspensions, API_VIEWER, API_NO_TENANT, false, "")                                           \
    X("POST", "/api/v1/suspensions", sched_api_suspend, API_OPERATOR, API_NO_TENANT, false, NULL)                                          \
    X("GET", "/api/v1/overrides", sched_api_overrides, API_VIEWER, API_NO_TENANT, false, "")                                               \
    X("POST", "/api/v1/overrides", sched_api_override, API_OPERATOR, API_NO_TENANT, false, NULL)                                           \
    X("GET", "/api/v1/silences", sched_api_silences, API_VIEWER, API_NO_TENANT, false, "destination")                                      \
    X("POST", "/api/v1/silences", sched_api_silence_forget, API_OPERATOR, API_NO_TENANT, false, NULL)                                      \
    X("GET", "/api/v1/sender-faults", sched_api_faults, API_VIEWER, API_NO_TENANT, false, "")                                              \
    X("GET", "/api/v1/history", sched_api_history, API_VIEWER, API_OWN_TENANT, false, FOUND_BY " limit all")                               \
    X("GET", "/api/v1/events", sched_api_events, API_VIEWER, API_OWN_TENANT, false, "after")                                               \
    X("GET", "/api/v1/events/stream", sched_api_event_stream, API_VIEWER, API_OWN_TENANT, false, NULL)                                     \
    X("GET", "/api/v1/log", sched_api_log, API_VIEWER, API_OWN_TENANT, false, LOG_FILTER " position since_s limit explain shards"  )       \
    X("GET", "/api/v1/log/search", sched_api_log_search, API_VIEWER, API_OWN_TENANT, false, LOG_FILTER " id since_s limit scan cursor shards") \
    X("GET", "/api/v1/balance", sched_api_balance, API_VIEWER, API_OWN_TENANT, false, "tenant shards retired")                             \
    X("POST", "/api/v1/actions", sched_api_actions, API_OPERATOR, API_OWN_TENANT, false, NULL)                                             \
    X("POST", "/api/v1/flush", sched_api_flush, API_OPERATOR, API_NO_TENANT, false, NULL)                                                  \
    X("GET", "/api/v1/sources", sched_api_sources, API_VIEWER, API_NO_TENANT, false, "")                                                   \
    X("GET", "/api/v1/config", sched_api_config, API_OPERATOR, API_NO_TENANT, false, NULL)                                                 \
    X("POST", "/api/v1/config", sched_api_config_reload, API_OPERATOR, API_NO_TENANT, false, NULL)                                         \
    X("GET", "/api/v1/rates", sched_api_rates, API_VIEWER, API_NO_TENANT, false, "top limit by")                                           \
    X("POST", "/api/v1/rates", sched_api_rates_reset, API_OPERATOR, API_NO_TENANT, false, NULL)                                            \
    X("GET", "/api/v1/tls-reports", sched_api_tls_reports, API_VIEWER, API_NO_TENANT, false, "domain limit")                               \
    X("POST", "/api/v1/tls-reports", sched_api_tls_reports_send, API_OPERATOR, API_NO_TENANT, false, NULL)                                 \
    X("GET", "/api/v1/consumers", sched_api_consumers, API_VIEWER, API_NO_TENANT, false, "shards")                                         \
    X("POST", "/api/v1/consumers", sched_api_consumer_move, API_OPERATOR, API_NO_TENANT, false, NULL)                                      \
    X("GET", "/api/v1/webhooks/*/*/status", sched_api_webhook_status, API_VIEWER, API_OWN_TENANT, false, "shards")                         \
    X("GET", "/api/v1/notes", sched_api_notes, API_VIEWER, API_NO_TENANT, false, "prefix limit")                                           \
    X("POST", "/api/v1/notes", sched_api_note_forget, API_OPERATOR, API_NO_TENANT, false, NULL)                                            \
    X("GET", "/api/v1/suppressions", sched_api_suppressions, API_VIEWER, API_OWN_TENANT, false, "address contains tenant list cause limit cursor") \
    X("POST", "/api/v1/suppressions", sched_api_suppress, API_OPERATOR, API_OWN_TENANT, false, NULL)                                       \
    X("GET", "/api/v1/tenants", sched_api_customers_list, API_VIEWER, API_OWN_TENANT, false, OF_CUSTOMERS)                                  \
    X("POST", "/api/v1/tenants", sched_api_customers_change, API_ADMIN, API_NO_TENANT, false, "")                                           \
    X("GET", "/api/v1/tenants/*", sched_api_customers_get, API_VIEWER, API_OWN_TENANT, false, "")                                           \
    X("PUT", "/api/v1/tenants/*", sched_api_customers_change, API_ADMIN, API_NO_TENANT, false, "")                                          \
    X("PATCH", "/api/v1/tenants/*", sched_api_customers_change, API_OPERATOR, API_NO_TENANT, false, "")                                     \
    X("DELETE", "/api/v1/tenants/*", sched_api_customers_delete, API_ADMIN, API_NO_TENANT, false, "cascade dry_run reason")                 \
    X("GET", "/api/v1/domains", sched_api_customers_list, API_VIEWER, API_OWN_TENANT, false, OF_CUSTOMERS)                                  \
    X("POST", "/api/v1/domains", sched_api_customers_change, API_OPERATOR, API_NO_TENANT, false, "")                                        \
    X("GET", "/api/v1/domains/*", sched_api_customers_get, API_VIEWER, API_OWN_TENANT, false, "")                                           \
    X("PUT", "/api/v1/domains/*", sched_api_customers_change, API_OPERATOR, API_NO_TENANT, false, "")                                       \
    X("PATCH", "/api/v1/domains/*", sched_api_customers_change, API_OPERATOR, API_NO_TENANT, false, "")                                     \
    X("DELETE", "/api/v1/domains/*", sched_api_customers_delete, API_OPERATOR, API_NO_TENANT, false, "dry_run reason")                      \
    X("GET", "/api/v1/credentials", sched_api_customers_list, API_VIEWER, API_NO_TENANT, false, OF_CUSTOMERS)                               \
    X("POST", "/api/v1/credentials", sched_api_customers_change, API_ADMIN, API_NO_TENANT, false, "")                                       \
    X("GET", "/api/v1/credentials/**", sched_api_customers_get, API_VIEWER, API_NO_TENANT, false, "")                                       \
    X("PUT", "/api/v1/credentials/**", sched_api_customers_change, API_ADMIN, API_NO_TENANT, false, "")                                     \
    X("PATCH", "/api/v1/credentials/**", sched_api_customers_change, API_ADMIN, API_NO_TENANT, false, "")                                   \
    X("DELETE", "/api/v1/credentials/**", sched_api_customers_delete, API_OPERATOR, API_NO_TENANT, false, "dry_run reason")                 \
    X("GET", "/api/v1/webhooks", sched_api_customers_list, API_VIEWER, API_OWN_TENANT, false, OF_CUSTOMERS)                                 \
    X("POST", "/api/v1/webhooks", sched_api_customers_change, API_OPERATOR, API_OWN_TENANT, false, "")                                      \
    X("GET", "/api/v1/webhooks/**", sched_api_customers_get, API_VIEWER, API_OWN_TENANT, false, "")                                         \
    X("PUT", "/api/v1/webhooks/**", sched_api_customers_change, API_OPERATOR, API_OWN_TENANT, false, "")                                    \
    X("PATCH", "/api/v1/webhooks/**", sched_api_customers_change, API_OPERATOR, API_OWN_TENANT, false, "")                                  \
    X("DELETE", "/api/v1/webhooks/**", sched_api_customers_delete, API_OPERATOR, API_OWN_TENANT, false, "dry_run reason")                   \
    X("POST", "/api/v1/backup", sched_api_backup, API_ADMIN, API_NO_TENANT, true, NULL)                                                    \
    X("GET", "/api/v1/backup/*", sched_api_backup_read, API_ADMIN, API_NO_TENANT, true, NULL)                                              \
    X("GET", "/api/v1/master-keys", sched_api_master_keys, API_OPERATOR, API_NO_TENANT, false, "count")                                    \
    X("POST", "/api/v1/master-keys", sched_api_master_keys_edit, API_ADMIN, API_NO_TENANT, false, NULL)                                    \
    X("POST", "/api/v1/domains/*/verify", sched_api_domain_verify, API_OPERATOR, API_NO_TENANT, false, "")                                 \
    X("POST", "/api/v1/domains/*/rotate", sched_api_domain_rotate, API_OPERATOR, API_NO_TENANT, false, "")                                 \
    X("GET", "/api/v1/cluster", sched_api_cluster, API_VIEWER, API_NO_TENANT, false, NULL)                                                 \
    X("POST", "/api/v1/cluster", sched_api_cluster_edit, API_ADMIN, API_NO_TENANT, false, NULL)                                            \
    X("GET", "/api/v1/join", sched_api_join, API_ADMIN, API_NO_TENANT, false, "")                                                          \
    X("POST", "/api/v1/join", sched_api_join_edit, API_ADMIN, API_NO_TENANT, false, NULL)                                                  \
    X("GET", "/api/v1/stats", sched_api_stats, API_VIEWER, API_OWN_TENANT, false, OF_STATS " domain class group step sort limit top format")\
    X("GET", "/api/v1/stats/refusals", sched_api_stats_refusals, API_VIEWER, API_OWN_TENANT, false, OF_STATS " limit")                     \
    X("GET", "/api/v1/stats/backoffs", sched_api_stats_backoffs, API_VIEWER, API_OWN_TENANT, false, OF_STATS)                              \
    X("POST", "/api/v1/stats/samples", sched_api_stats_samples, API_ADMIN, API_NO_TENANT, false, NULL)                                     \
    X("GET", "/api/v1/audit", sched_api_audit_list, API_VIEWER, API_NO_TENANT, false, "")                                                  \
    X("GET", "/api/v1/inbox", sched_api_inbox, API_VIEWER, API_NO_TENANT, false, "limit message_id")                                       \
    X("GET", "/api/v1/inbox/*", sched_api_inbox, API_VIEWER, API_NO_TENANT, false, NULL)

#define ROUTE(method, path, handler, role, tenants, content, words) {method, path, handler},
#define RIGHT(method, path, handler, role, tenants, content, words) {role, tenants, content, words},
const struct pr_http_route sched_node_routes[] = {ROUTES(ROUTE)};
const struct api_right sched_api_rights[] = {ROUTES(RIGHT)};
const size_t sched_node_n_routes = PR_ARRAY_LEN(sched_node_routes);

bool sched_api_is_of_queue(const struct pr_http_route *route)
{
    static const pr_http_handler others[] = {sched_api_join,         sched_api_join_edit,     sched_api_master_keys,   sched_api_master_keys_edit,
                                             sched_api_targets,      sched_api_status,        sched_api_flow,          sched_api_faults,
                                             sched_api_config,       sched_api_config_reload, sched_api_cluster,
                                             sched_api_cluster_edit, sched_api_audit_list,    sched_api_inbox,         sched_api_log,
                                             sched_api_stats,        sched_api_stats_refusals, sched_api_stats_backoffs, sched_api_stats_samples,
                                             sched_api_balance,      sched_api_log_search,    sched_api_webhook_status};
    for (size_t i = 0; i < PR_ARRAY_LEN(others); i++)
        if (route->handler == others[i])
            return false;
    return true;
}
