/* hops.c - treats all spellings of a next hop as the same: [h.example] and [H.example]:25, [2001:db8::1] and
 * [2001:DB8:0::1]:25. Limits, TLS policies and logins are looked up by the text of a route, so entries with another
 * spelling are also stored under that text. */
#include "common/base/alloc.h"
#include "common/conf/delivery/local.h"
#include "common/conf/impl.h"
#include "common/conf/parse/postfix_hop.h"
#include "common/conf/parse/value.h"

void pr_conf_hop_key(struct pr_slice text, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    struct conf_fault f = {0};
    struct pr_conf_route r = {0};
    struct in6_addr a;
    /* A domain is not a next hop here, and paths have only one spelling. */
    bool hop = pr_slice_find(text, ':') != SIZE_MAX || pr_slice_find(text, '[') != SIZE_MAX;
    pr_buf_clear(out);
    if (!hop || pr_conf_parse_route(text, &arena, &r, &f) != 0 || r.next_hop.host == NULL) {
        pr_buf_add(out, text);
    } else {
        pr_buf_printf(out, "hop %d %d %d %u ", (int)r.kind, r.mx_of_host, r.implicit_tls, (unsigned)r.next_hop.port);
        if (pr_conf_parse_address(pr_slice_str(r.next_hop.host), &a))
            pr_buf_add(out, pr_slice((const char *)&a, sizeof a));
        else
            pr_buf_str(out, r.next_hop.host);
    }
    pr_conf_fault_fini(&f);
    pr_arena_fini(&arena);
}

static int find_hop(const struct pr_conf_route *hops, size_t n, struct pr_slice key, struct pr_slice *ret)
{
    struct pr_buf other = {0};
    int rc = PR_ENOTFOUND;
    for (size_t i = 0; rc == PR_ENOTFOUND && i < n; i++) {
        *ret = pr_slice_str(hops[i].text);
        if (hops[i].kind == PR_ROUTE_MX)
            continue;
        pr_conf_hop_key(*ret, &other);
        rc = pr_slice_eq(key, pr_buf_slice(&other)) ? 0 : rc;
    }
    pr_buf_fini(&other);
    return rc;
}

int pr_config_next_hop(const struct pr_config *c, struct pr_slice text, struct pr_slice *ret)
{
    struct pr_arena arena = {0};
    struct conf_fault f = {0};
    struct pr_conf_route r = {0};
    struct pr_buf key = {0};
    bool hop = pr_slice_find(text, ':') != SIZE_MAX || pr_slice_find(text, '[') != SIZE_MAX;
    int rc = hop && pr_conf_parse_route(text, &arena, &r, &f) == 0 ? PR_ENOTFOUND : PR_EPARSE;
    if (rc == PR_ENOTFOUND && pr_conf_is_user(text)) {
        *ret = text;
        rc = PR_OK;
    }
    if (rc == PR_ENOTFOUND)
        pr_conf_hop_key(text, &key);
    if (rc == PR_ENOTFOUND)
        rc = find_hop(c->routes, c->n_routes, pr_buf_slice(&key), ret);
    if (rc == PR_ENOTFOUND)
        rc = find_hop(c->delivery.when_blocked, c->delivery.n_when_blocked, pr_buf_slice(&key), ret);
    for (size_t i = 0; rc == PR_ENOTFOUND && i < c->n_routes; i++)
        rc = find_hop(c->routes[i].when_blocked, c->routes[i].n_when_blocked, pr_buf_slice(&key), ret);
    if (rc == PR_ENOTFOUND)
        rc = find_hop(conf_impl(c)->relays, conf_impl(c)->n_relays, pr_buf_slice(&key), ret);
    if (rc == PR_ENOTFOUND)
        rc = pr_conf_transport_hop(c, &r, ret);
    pr_buf_fini(&key);
    pr_conf_fault_fini(&f);
    pr_arena_fini(&arena);
    return rc;
}

/* Is the route what Postfix calls TRANSPORT:NEXTHOP? The transport's name counts only where there is no host. */
static bool is_postfix_filter(const struct pr_conf_route *r, struct pr_slice text)
{
    struct pr_slice hop, name = pr_slice_cut(text, ':', &hop), own = pr_slice_str(r->text);
    struct pr_buf via = {0}, key = {0}, other = {0};
    const struct pr_postfix_client client = {.lmtp = pr_route_kind(r)->final, .no_mx = !r->mx_of_host, .socket_directory = ""};
    if (pr_route_kind(r)->as_user)
        pr_buf_printf(&via, "pipe:%.*s", PR_SLICE_ARG(hop.len > 0 ? text : name));
    else if (!pr_postfix_hop_next(&hop, client, &via))
        return hop.ptr != NULL && pr_slice_eq_str(name, r->domain + sizeof PR_FILTER_PREFIX - 1);
    pr_conf_hop_key(pr_buf_slice(&via), &key);
    pr_conf_hop_key(own, &other);
    bool same = r->next_hop.unix_path == NULL
                    ? pr_slice_eq(pr_buf_slice(&key), pr_buf_slice(&other))
                    : pr_slice_starts(pr_buf_slice(&via), PR_SLICE_LIT("lmtp:unix:/")) && /* a relative path is its end */
                          pr_slice_iends(own, pr_slice_from(pr_buf_slice(&via), strlen("lmtp:unix:")));
    pr_buf_fini(&via);
    pr_buf_fini(&key);
    pr_buf_fini(&other);
    return same;
}

const char *pr_config_filter(const struct pr_config *c, struct pr_slice text)
{
    const char *found = NULL;
    struct pr_slice hop, name = pr_conf_is_filter(text) ? pr_slice_from(text, sizeof PR_FILTER_PREFIX - 1) : text;
    struct pr_buf key = {0}, other = {0};
    (void)pr_slice_cut(text, ':', &hop);
    pr_conf_hop_key(hop, &key);
    for (size_t i = 0; i < c->n_routes && found == NULL; i++) {
        const struct pr_conf_route *r = &c->routes[i];
        if (r->domain == NULL || r->text == NULL || !pr_conf_is_filter(pr_slice_str(r->domain)))
            continue;
        pr_conf_hop_key(pr_slice_str(r->text), &other);
        if (pr_slice_eq_str(name, r->domain + sizeof PR_FILTER_PREFIX - 1) ||
            (hop.len > 0 && pr_slice_eq(pr_buf_slice(&key), pr_buf_slice(&other))) || (hop.ptr != NULL && is_postfix_filter(r, text)))
            found = r->domain;
    }
    pr_buf_fini(&key);
    pr_buf_fini(&other);
    return found;
}

const char *pr_config_content_filter(const struct pr_config *c)
{
    return c->ingress.content_filter == NULL ? NULL : pr_config_filter(c, pr_slice_str(c->ingress.content_filter));
}

static bool is_among(const struct pr_conf_route *hops, size_t n, struct pr_slice key)
{
    struct pr_buf other = {0};
    bool found = false;
    for (size_t i = 0; i < n && !found; i++) {
        pr_conf_hop_key(pr_slice_str(hops[i].text), &other);
        found = pr_slice_eq(pr_buf_slice(&other), key);
    }
    pr_buf_fini(&other);
    return found;
}

bool pr_config_has_next_hop(const struct pr_config *c, struct pr_slice text)
{
    struct pr_buf key = {0};
    pr_conf_hop_key(text, &key);
    bool found = c->routing.recipient_tables.n + c->routing.sender_tables.n > 0 || is_among(c->routes, c->n_routes, pr_buf_slice(&key)) ||
                 is_among(conf_impl(c)->relays, conf_impl(c)->n_relays, pr_buf_slice(&key)) ||
                 is_among(c->delivery.fallback_relays, c->delivery.n_fallback_relays, pr_buf_slice(&key));
    for (size_t i = 0; i < c->n_routes && !found; i++)
        found = is_among(c->routes[i].fallback, c->routes[i].n_fallback, pr_buf_slice(&key));
    pr_buf_fini(&key);
    return found;
}

struct spellings {
    struct pr_map *by_text; /* of lookup.c */
    bool hosts;             /* an entry for h.example is for the next hop h.example:25, too */
    struct pr_map by_key;
};

static void note(struct spellings *s, const char *text)
{
    struct pr_buf key = {0};
    void *entry = text == NULL ? NULL : pr_map_get_str(s->by_text, pr_slice_str(text));
    if (entry != NULL && strpbrk(text, "[:") != NULL) {
        pr_conf_hop_key(pr_slice_str(text), &key);
        (void)pr_map_put_str(&s->by_key, pr_buf_slice(&key), entry);
    }
    pr_buf_fini(&key);
}

static void add(struct spellings *s, const struct pr_conf_route *hops, size_t n)
{
    struct pr_buf key = {0};
    for (size_t i = 0; (s->by_key.count > 0 || s->hosts) && i < n; i++) {
        struct pr_slice text = pr_slice_str(hops[i].text);
        if (hops[i].kind == PR_ROUTE_MX || pr_map_get_str(s->by_text, text) != NULL)
            continue;
        pr_conf_hop_key(text, &key);
        void *entry = pr_map_get_str(&s->by_key, pr_buf_slice(&key));
        if (entry == NULL && s->hosts && hops[i].mx_of_host && hops[i].next_hop.port == 25)
            entry = pr_map_get_str(s->by_text, pr_slice_str(hops[i].next_hop.host));
        if (entry != NULL)
            (void)pr_map_put_str(s->by_text, text, entry);
    }
    pr_buf_fini(&key);
}

void pr_conf_hops_index(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    struct spellings all[] = {{.by_text = &impl->tls, .hosts = true}, {.by_text = &impl->credentials}, {.by_text = &impl->limits}};
    for (size_t i = 0; i < PR_ARRAY_LEN(all); i++)
        pr_map_init(&all[i].by_key, 0);
    for (size_t i = 0; i < c->delivery.n_tls_policies; i++)
        note(&all[0], c->delivery.tls_policies[i].destination);
    for (size_t i = 0; i < c->delivery.n_credentials; i++)
        note(&all[1], c->delivery.credentials[i].next_hop);
    for (size_t i = 0; i < c->n_limits; i++)
        note(&all[2], c->limits[i].destination);
    for (size_t i = 0; i < PR_ARRAY_LEN(all); i++) {
        add(&all[i], c->routes, c->n_routes);
        add(&all[i], impl->relays, impl->n_relays);
        add(&all[i], c->delivery.fallback_relays, c->delivery.n_fallback_relays);
        for (size_t k = 0; k < c->n_routes; k++)
            add(&all[i], c->routes[k].fallback, c->routes[k].n_fallback);
        add(&all[i], c->delivery.when_blocked, c->delivery.n_when_blocked);
        for (size_t k = 0; k < c->n_routes; k++)
            add(&all[i], c->routes[k].when_blocked, c->routes[k].n_when_blocked);
        pr_map_fini(&all[i].by_key);
    }
}
