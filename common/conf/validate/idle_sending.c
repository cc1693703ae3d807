/* idle_sending.c - like idle.c, for rules for replies, providers, tenants and sources. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "common/base/alloc.h"
#include "common/conf/validate/check.h"
#include "common/mail/address.h"
#include "common/mail/site.h"

enum { RULES_COMPARED = 200 }; /* each with all before it */

/* Says nothing about a setting that is not in the file. */
static void no_effect(const struct conf_check *k, const char *path, const void *element, const char *hint, const char *why, const char *name)
{
    const struct conf_origin *o = origin(k, path, element);
    if (o != NULL)
        conf_warning(k->report, o->mark, hint, "this has no effect: %s%s", why, name);
}

/* ---- rules for replies ---- */

static bool has_other_source(const struct pr_config *c)
{
    bool any = false;
    for (size_t i = 0; i < c->n_pools; i++)
        any = any || c->pools[i].n_sources > 1;
    return any;
}

static void check_rule(const struct conf_check *k, const struct pr_conf_reply *r)
{
    const struct conf_origin *name = origin(k, "replies[].name", r), *match = origin(k, "replies[].match", r);
    if (!pr_conf_reply_lasts(r) && origin(k, "replies[].for", r) != NULL)
        conf_warning(k->report, origin(k, "replies[].for", r)->mark, "then: wait", "`for` applies to wait, slow, other_source and alert only");
    if (r->then != PR_REPLY_SLOW && origin(k, "replies[].rate", r) != NULL)
        conf_warning(k->report, origin(k, "replies[].rate", r)->mark, "then: slow", "rate applies to `then: slow` only");
    if ((!pr_conf_reply_lasts(r) || r->then == PR_REPLY_ALERT) && origin(k, "replies[].threshold", r) != NULL)
        conf_warning(k->report, origin(k, "replies[].threshold", r)->mark, "then: wait", "threshold applies to wait, slow and other_source only");
    if (r->about != PR_ABOUT_SOURCE && r->about != PR_ABOUT_SITE && origin(k, "replies[].domains", r) != NULL)
        conf_warning(k->report, origin(k, "replies[].domains", r)->mark, "about: source", "domains applies to rules about source or site only");
    if (name != NULL && !pr_conf_is_name(r->name))
        conf_warning(k->report, name->mark, "like partner-night", "the name of a rule has letters, digits, hyphens, dots and underscores");
    if (match != NULL && strstr(r->match, "(?<domain>") != NULL && r->about != PR_ABOUT_SENDER && r->about != PR_ABOUT_DKIM)
        conf_warning(k->report, match->mark, "about: sender", "the group domain applies to rules about sender or dkim only");
    if (r->sample != NULL && (r->sample[0] == '2' || r->sample[0] == '3'))
        no_effect(k, "replies[].sample", r, "a reply that begins with 4 or 5", "rules are for refusals only", "");
    if (r->then == PR_REPLY_OTHER_SOURCE && !has_other_source(k->c))
        no_effect(k, "replies[].then", r, "then: wait", "no pool has a second source, so the mail waits", "");
}

static bool covers_host(const struct pr_conf_reply *a, const struct pr_conf_reply *b)
{
    return strcmp(a->host, "*") == 0 || strcmp(a->host, b->host) == 0 || pr_mail_domain_match(pr_slice_str(b->host), pr_slice_str(a->host));
}

static void check_order(const struct conf_check *k)
{
    size_t n = PR_MIN(k->c->n_replies, (size_t)RULES_COMPARED);
    bool said[RULES_COMPARED] = {false};
    for (size_t i = 0; i + 1 < n; i++) {
        const struct pr_conf_reply *a = &k->c->replies[i];
        int error;
        PCRE2_SIZE offset;
        pcre2_code *code = a->match == NULL || a->name == NULL
                               ? NULL
                               : pcre2_compile((PCRE2_SPTR)a->match, PCRE2_ZERO_TERMINATED, PCRE2_CASELESS | PCRE2_UTF, &error, &offset, NULL);
        pcre2_match_data *m = pcre2_match_data_create(1, NULL);
        for (size_t j = i + 1; code != NULL && m != NULL && j < n; j++) {
            const struct pr_conf_reply *b = &k->c->replies[j];
            const struct conf_origin *o = origin(k, "replies[].sample", b);
            if (said[j] || o == NULL || !covers_host(a, b) || pcre2_match(code, (PCRE2_SPTR)b->sample, PCRE2_ZERO_TERMINATED, 0, 0, m, NULL) < 0)
                continue;
            conf_warning(k->report, o->mark, "put the more specific rule first", "the rule %s comes first, and decides about this reply", a->name);
            said[j] = true;
        }
        pcre2_match_data_free(m);
        pcre2_code_free(code);
    }
}

static void check_replies(const struct conf_check *k)
{
    const struct pr_config *file = conf_impl(k->c)->provider_file;
    for (size_t i = 0; i < k->c->n_replies; i++)
        check_rule(k, &k->c->replies[i]);
    check_order(k);
    if (file != NULL && file->n_replies > 0 && origin(k, "reply_file", NULL) != NULL)
        conf_warning(k->report, origin(k, "reply_file", NULL)->mark, "keep the rules in one file", "the rules of provider_file are not used: these are");
}

/* ---- providers ---- */

static bool has_exchanger(const struct pr_conf_provider *p, struct pr_slice site)
{
    for (size_t i = 0; i < p->n_domains; i++) {
        struct pr_slice pattern = pr_slice_str(p->domains[i]);
        if (pr_mail_is_site(pattern) && pr_mail_domain_match(pr_slice_from(site, 3), pr_slice_from(pattern, 3)))
            return true;
    }
    return false;
}

static bool has_network(const struct pr_conf_provider *p, const struct pr_cidr *net)
{
    for (size_t i = 0; i < p->n_networks; i++)
        if (p->networks[i].prefix <= net->prefix && pr_cidr_contains(&p->networks[i], &net->net))
            return true;
    return false;
}

static void say_taken(const struct conf_check *k, const char *path, const struct pr_conf_provider *p, size_t member, const struct pr_conf_provider *first)
{
    const struct conf_origin *o = origin(k, path, p);
    if (o != NULL && o->member_marks != NULL)
        conf_warning(k->report, o->member_marks[member], "put the more specific provider first", "this has no effect: the provider %s comes first, and has it",
                     first->name);
}

static void check_pair(const struct conf_check *k, const struct pr_conf_provider *first, const struct pr_conf_provider *p)
{
    const struct conf_origin *o = origin(k, "providers[].name", p);
    if (o != NULL && strcmp(first->name, p->name) != 0 && pr_slice_ieq(pr_slice_str(first->name), pr_slice_str(p->name)))
        conf_warning(k->report, o->mark, "another name", "%s and %s are one name for limits and commands", first->name, p->name);
    for (size_t i = 0; i < p->n_domains; i++) {
        bool same = false; /* is an error already */
        for (size_t j = 0; j < first->n_domains; j++)
            same = same || strcmp(first->domains[j], p->domains[i]) == 0;
        if (!same && pr_mail_is_site(pr_slice_str(p->domains[i])) && has_exchanger(first, pr_slice_str(p->domains[i])))
            say_taken(k, "providers[].domains", p, i, first);
    }
    for (size_t i = 0; i < p->n_networks; i++)
        if (has_network(first, &p->networks[i]))
            say_taken(k, "providers[].networks", p, i, first);
}

static void check_providers(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->n_providers; i++)
        for (size_t j = 0; j < i && c->providers[i].name != NULL; j++)
            if (c->providers[j].name != NULL)
                check_pair(k, &c->providers[j], &c->providers[i]);
    for (size_t i = 0; i < c->n_limits; i++) {
        struct pr_slice name = pr_slice_str(c->limits[i].destination);
        for (size_t j = 0; j < c->n_providers && pr_mail_is_site(name); j++)
            if (c->providers[j].name != NULL && has_exchanger(&c->providers[j], name))
                no_effect(k, "limits[].destination", &c->limits[i], "name the provider", "this site is part of the provider ", c->providers[j].name);
    }
}

/* ---- tenants, sources, relays ---- */

static void check_tenants(const struct conf_check *k)
{
    static const char literal[] = "a star is part of the tenant's name here";
    const struct pr_config *c = k->c;
    bool star = false;
    for (size_t i = 0; i < c->n_tenants; i++)
        star = star || pr_slice_eq_str(pr_slice_str(c->tenants[i].name), "*");
    for (size_t i = 0; i < c->n_tenants; i++) {
        const struct pr_conf_tenant *t = &c->tenants[i];
        if (t->name != NULL && t->name[1] != '\0' && strchr(t->name, '*') != NULL)
            no_effect(k, "tenants[].name", t, "the name of one tenant, or \"*\" alone", literal, "");
        else if (!star && k->report->errors->n_errors == 0 && t->connections == 0 && t->rate.count == 0 && t->quota.count == 0)
            no_effect(k, "tenants[].name", t, "add connections, rate or quota", "the entry sets no limit", "");
    }
    for (size_t i = 0; i < c->queue.n_lifetimes; i++)
        if (c->queue.lifetimes[i].tenant != NULL && strchr(c->queue.lifetimes[i].tenant, '*') != NULL)
            no_effect(k, "queue.lifetimes[].tenant", &c->queue.lifetimes[i], "for all tenants leave it out", literal, "");
    for (size_t i = 0; i < c->n_pools; i++)
        if (c->pools[i].n_tenants == 1 && strchr(c->pools[i].tenants[0], '*') != NULL)
            no_effect(k, "pools[].tenants", &c->pools[i], "the pool for all other mail is called default", literal, "");
}

static void check_sources(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    bool any_auto = c->auto_connections; /* then the machine is a source */
    for (size_t i = 0; i < c->n_limits; i++)
        any_auto = any_auto || c->limits[i].connections == PR_CONF_AUTO;
    for (size_t i = 0; i < c->n_limits && c->n_sources == 0; i++) {
        if (c->limits[i].connections_per_source != 0 && !any_auto)
            no_effect(k, "limits[].connections_per_source", &c->limits[i], "connections", "there are no sources", "");
        if (c->limits[i].rate_per_source.count != 0)
            no_effect(k, "limits[].rate_per_source", &c->limits[i], "rate", "there are no sources", "");
    }
    for (size_t i = 0; i < c->n_sources; i++)
        if (origin(k, "sources[].warmup.days", &c->sources[i]) != NULL && c->sources[i].warmup.calendar != 0)
            no_effect(k, "sources[].warmup.calendar", &c->sources[i], "keep one of them", "days is the calendar", "");
    if (c->delivery.n_blocked_classes == 0)
        no_effect(k, "delivery.when_blocked", NULL, "when_blocked_classes: [transactional]", "when_blocked_classes is empty", "");
}

static void check_relayed(const struct conf_check *k)
{
    static const char *const faults[] = {"ingress.sender_faults.domain", "ingress.sender_faults.spf", "ingress.sender_faults.dkim",
                                         "ingress.sender_faults.dmarc", "ingress.sender_faults.names"};
    const struct pr_config *c = k->c;
    const char *relay = NULL;
    for (size_t i = 0; i < c->n_routes; i++) {
        if (c->routes[i].kind == PR_ROUTE_MX)
            return;
        relay = pr_slice_eq_str(pr_slice_str(c->routes[i].domain), "*") ? c->routes[i].text : relay;
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(faults) && relay != NULL; i++) {
        const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, faults[i]);
        enum pr_fault_then then;
        memcpy(&then, (const char *)c + item->offset, sizeof then);
        if (then > PR_FAULT_WARN)
            no_effect(k, faults[i], NULL, "leave it out", "receivers judge the smarthost ", relay);
    }
}

void pr_conf_idle_sending_check(const struct conf_check *k)
{
    check_replies(k);
    check_providers(k);
    check_tenants(k);
    check_sources(k);
    check_relayed(k);
}
