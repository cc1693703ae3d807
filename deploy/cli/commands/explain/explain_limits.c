/* explain_limits.c - the limits of a destination, and the more general ones that they replace. */
#include "common/base/alloc.h"
#include "common/conf/delivery/site.h"
#include "common/conf/load.h"
#include "common/mail/site.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/commands/explain/explain.h"

struct telling {
    const struct pr_config *config;
    const struct pr_conf_limit *limit;
    cli_explain_fact_fn say;
    void *data;
};

static void say_limit(const struct telling *t, const char *key, const char *what, const char *value)
{
    struct pr_buf path = {0}, by = {0};
    pr_buf_printf(&path, "limits[].%s", key);
    pr_buf_printf(&by, "%s, ", pr_buf_cstr(&path));
    if (!pr_config_limit_where(t->config, t->limit, pr_buf_cstr(&path), &by))
        pr_buf_str(&by, "the default");
    t->say(t->data, what, value, &by);
    pr_buf_fini(&path);
    pr_buf_fini(&by);
}

static void say_connections(const struct telling *t, const char *key, unsigned n, const char *more)
{
    struct pr_buf value = {0};
    pr_buf_printf(&value, "%u%s", n, more);
    if (n > 0)
        say_limit(t, key, "connections", pr_buf_cstr(&value));
    pr_buf_fini(&value);
}

static void say_rate(const struct telling *t, const char *key, const struct pr_rate *rate)
{
    struct pr_buf value = {0};
    pr_buf_printf(&value, "%llu messages in %llu s", (unsigned long long)rate->count, (unsigned long long)rate->per_ms / 1000);
    if (rate->count > 0)
        say_limit(t, key, key, pr_buf_cstr(&value));
    pr_buf_fini(&value);
}

static void say_schedule(const struct telling *t)
{
    const struct pr_conf_limit *l = t->limit;
    struct pr_buf value = {0};
    pr_config_limit_text(l, "connection_rate", &value);
    if (l->connection_rate.count > 0)
        say_limit(t, "connection_rate", "connection_rate", pr_buf_cstr(&value));
    pr_buf_clear(&value);
    pr_config_limit_text(l, "total_rate", &value);
    if (l->total_rate.count > 0)
        say_limit(t, "total_rate", "total_rate", pr_buf_cstr(&value));
    pr_buf_clear(&value);
    for (size_t i = 0; i < l->n_retry; i++) {
        pr_buf_str(&value, i == 0 ? "" : ", ");
        cli_format_duration(l->retry_ms[i], &value);
    }
    if (l->n_retry > 0)
        say_limit(t, "retry", "retry", pr_buf_cstr(&value));
    pr_buf_clear(&value);
    cli_format_duration(l->lifetime_ms, &value);
    if (l->lifetime_ms > 0)
        say_limit(t, "lifetime", "lifetime_here", pr_buf_cstr(&value));
    pr_buf_fini(&value);
}

/* Does the entry say this itself, or that of its provider? */
static bool sets_limit(const struct telling *t, const char *path)
{
    struct pr_buf ignored = {0};
    const struct pr_conf_provider *p = pr_config_has_sites(t->config) ? pr_config_provider(t->config, pr_slice_str(t->limit->destination)) : NULL;
    const struct pr_conf_limit *provider = p == NULL ? t->limit : pr_config_limit(t->config, pr_slice_str(p->name));
    bool sets = pr_config_where(t->config, path, t->limit, &ignored) ||
                (strcmp(provider->destination, "*") != 0 && pr_config_where(t->config, path, provider, &ignored));
    pr_buf_fini(&ignored);
    return sets;
}

/* *set: a more special entry has its own value. */
static void say_replaced(const struct telling *t, const char *name, const char *key, bool *set)
{
    const struct pr_conf_limit *from = pr_config_limit(t->config, pr_slice_str(name));
    struct pr_buf path = {0}, by = {0}, value = {0};
    pr_buf_printf(&path, "limits[].%s", key);
    pr_buf_printf(&by, "%s, ", pr_buf_cstr(&path));
    *set = *set || sets_limit(t, pr_buf_cstr(&path));
    if (from != t->limit && strcmp(from->destination, name) == 0 && pr_config_where(t->config, pr_buf_cstr(&path), from, &by)) {
        pr_buf_printf(&value, "%s ", key);
        pr_config_limit_text(from, key, &value);
        pr_buf_printf(&value, " of %s", name);
        if (*set)
            t->say(t->data, "replaced", pr_buf_cstr(&value), &by);
        *set = *set || pr_mail_is_site(pr_slice_str(t->limit->destination)); /* only sites take values from mx:* */
    }
    pr_buf_fini(&path);
    pr_buf_fini(&by);
    pr_buf_fini(&value);
}

void cli_explain_limits(const struct pr_config *config, struct pr_slice domain, struct pr_slice destination, cli_explain_fact_fn fact, void *data)
{
    enum { KEYS = 4 };
    static const char *const general[] = {"mx:*", "*"}, *const keys[KEYS] = {"connections", "connections_per_source", "rate", "rate_per_source"};
    const struct pr_conf_limit *l = pr_config_limit(config, destination);
    const struct telling t = {config, l, fact, data};
    bool set[KEYS] = {false};
    struct pr_conf_limit numbers = *l;
    pr_config_limit_resolve(config, destination, &numbers);
    say_connections(&t, "connections", numbers.connections, numbers.was_auto ? " (auto)" : "");
    if (l->connections_per_source == 0 && config->n_sources > 1)
        say_connections(&t, "connections", numbers.connections_per_source, " from one source (auto)");
    say_connections(&t, "connections_per_source", l->connections_per_source, " from one source");
    say_rate(&t, "rate", &l->rate);
    say_rate(&t, "rate_per_source", &l->rate_per_source);
    say_schedule(&t);
    /* Next hops of routes are no sites. */
    for (size_t i = pr_config_route(config, domain)->kind == PR_ROUTE_MX ? 0 : 1; i < PR_ARRAY_LEN(general); i++)
        for (size_t k = 0; k < KEYS; k++)
            say_replaced(&t, general[i], keys[k], &set[k]);
}
