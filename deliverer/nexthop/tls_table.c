#include "deliverer/nexthop/tls_table.h"

#include "common/conf/parse/postfix_hop.h"

bool dlv_is_clear_url(const struct pr_conf_route *hop) { return pr_route_kind(hop)->tls == PR_HOP_TLS_NEVER; }

static void on_value(void *data, enum pr_table_status status, struct pr_slice value);

static void ask_key(struct dlv_tls_table *t, struct pr_slice key)
{
    t->key = key;
    uint64_t id = pr_table_find(t->tables, pr_slice_str(t->config->delivery.tls_table), key, on_value, t);
    if (id != 0)
        t->query = id; /* id 0: on_value has already run, and everything that follows it */
}

static void end(struct dlv_tls_table *t)
{
    t->ended = true;
    t->done(t->data);
}

static void ask_hop(struct dlv_tls_table *t)
{
    struct pr_buf others = {0};
    t->at_hop = true;
    if (t->hop->kind == PR_ROUTE_HOST)
        pr_postfix_hop_spellings(t->hop, &others);
    t->spellings = pr_arena_take(&t->arena, &others);
    if (t->hop->kind == PR_ROUTE_MX || t->hop->next_hop.host == NULL || pr_config_domain_policy(t->config, pr_slice_str(t->hop->text)) != NULL)
        end(t);
    else
        ask_key(t, pr_slice_str(t->hop->text));
}

static void fail(struct dlv_tls_table *t, struct pr_slice reason)
{
    t->failure = pr_arena_printf(&t->arena, "the table of TLS policies, at %.*s: %.*s", PR_SLICE_ARG(t->key), PR_SLICE_ARG(reason));
    end(t);
}

static void on_value(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct dlv_tls_table *t = data;
    size_t dot = pr_slice_find(pr_slice_from(t->key, 1), '.');
    t->query = 0;
    if (status == PR_TABLE_FAILED) {
        fail(t, value);
        return;
    }
    if (status == PR_TABLE_FOUND) {
        struct pr_conf_tls *policy = pr_arena_alloc(&t->arena, sizeof *policy);
        const char *wrong = pr_policy_parse(t->config, t->at_hop ? t->key : t->domain, value, &t->arena, policy);
        if (wrong != NULL) {
            fail(t, pr_slice_str(wrong));
            return;
        }
        *(t->at_hop ? &t->found.of_hop : &t->found.of_domain) = policy;
        if (dlv_is_clear_url(t->hop) && policy->mode >= PR_TLS_REQUIRED)
            t->failure = DLV_CLEAR_URL;
    }
    if (t->at_hop && status != PR_TABLE_FOUND && t->spellings.len > 0)
        ask_key(t, pr_slice_cut(t->spellings, '\0', &t->spellings));
    else if (t->at_hop)
        end(t);
    else if (status == PR_TABLE_FOUND || dot == SIZE_MAX)
        ask_hop(t);
    else
        ask_key(t, pr_slice_from(t->key, dot + 1));
}

void dlv_tls_table_ask(struct dlv_tls_table *t)
{
    t->at_hop = false;
    t->query = 0;
    if (t->config->delivery.tls_table == NULL || (t->hop->kind != PR_ROUTE_MX && t->hop->next_hop.host == NULL && !dlv_is_clear_url(t->hop)))
        end(t); /* no network is crossed, or only with HTTPS */
    else if (t->domain.len == 0 || pr_config_domain_policy(t->config, t->domain) != NULL)
        ask_hop(t);
    else
        ask_key(t, t->domain);
}

void dlv_tls_table_fini(struct dlv_tls_table *t)
{
    if (t->query != 0 && t->tables != NULL)
        pr_table_cancel(t->tables, t->query);
    pr_arena_fini(&t->arena);
    memset(t, 0, sizeof *t);
}
