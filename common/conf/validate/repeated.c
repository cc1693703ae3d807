/* repeated.c - warns about what is named a second time, and so has no effect: members of lists, sources of a pool, and
 * fallbacks to the host that could not be reached. */
#include "common/base/alloc.h"
#include "common/conf/validate/check.h"
#include "common/conf/parse/value.h"

/* Numbers may repeat; so may names of header fields, each of which signs one more field (RFC 6376 5.4.2), and the lines of
 * tables, which common/table checks. */
static bool may_repeat(const struct conf_item *item)
{
    static const char *const lists[] = {"dkim.headers", "dkim.oversign", "tables[].entries"};
    for (size_t i = 0; i < PR_ARRAY_LEN(lists); i++)
        if (strcmp(item->path, lists[i]) == 0)
            return true;
    return item->type == CONF_UINT || item->type == CONF_DURATION;
}

static void member_key(const struct conf_item *item, const void *field, struct pr_buf *out)
{
    struct pr_slice name;
    unsigned weight;
    pr_buf_clear(out);
    if (item->type == CONF_ROUTE && ((const struct pr_conf_route *)field)->text != NULL)
        pr_conf_hop_key(pr_slice_str(((const struct pr_conf_route *)field)->text), out);
    else if (strcmp(item->path, "pools[].sources") == 0 && pr_conf_pool_member(pr_slice_str(*(char *const *)field), &name, &weight))
        pr_buf_add(out, name);
    else
        (void)pr_conf_value_text(item, field, out);
}

/* Some lists have a check of their own, which says more. */
static bool is_reported(const struct conf_check *k, struct conf_mark at)
{
    const struct pr_conf_errors *e = k->report->errors;
    for (size_t i = 0; i < e->n; i++)
        if (e->items[i].line == at.line && e->items[i].col == at.col &&
            pr_slice_eq(pr_slice_str(e->items[i].file), pr_slice_str(pr_conf_mark_file(k->report, at))))
            return true;
    return false;
}

static void say_repeated(const struct conf_check *k, const struct conf_item *item, const void *field, struct conf_mark at)
{
    struct pr_buf text = {0};
    if (is_reported(k, at))
        return;
    (void)pr_conf_value_text(item, field, &text);
    if (strcmp(item->path, "pools[].sources") == 0)
        conf_warning(k->report, at, "name it once, with its weight, like ip-1:3", "%s: the source is in this pool already, and their weights add up",
                     pr_buf_cstr(&text));
    else
        conf_warning(k->report, at, "each only once", "%s is in this list already", pr_buf_cstr(&text));
    pr_buf_fini(&text);
}

static void check_list(const struct conf_check *k, const struct conf_origin *o)
{
    const struct conf_item *item = o->mark.item;
    const char *base = o->mark.element != NULL ? o->mark.element : (const char *)k->c;
    const char *array = *(const char *const *)(const void *)(base + item->offset);
    size_t n = *(const size_t *)(const void *)(base + item->offset_n);
    struct pr_map seen;
    struct pr_buf key = {0};
    pr_map_init(&seen, 0);
    for (size_t i = 0; n > 1 && i < n; i++) {
        const char *field = array + i * item->size;
        member_key(item, field, &key);
        if (key.len > 0 && pr_map_put_str(&seen, pr_buf_slice(&key), (void *)(uintptr_t)field) != NULL)
            say_repeated(k, item, field, o->member_marks[i]);
    }
    pr_map_fini(&seen);
    pr_buf_fini(&key);
}

/* The next hops of `path` are tried after this one. */
static void check_after(const struct conf_check *k, const struct pr_conf_route *r, const char *path, const struct pr_conf_route *others, size_t n)
{
    const struct conf_origin *o = origin(k, path, r);
    struct pr_buf via = {0}, other = {0};
    pr_conf_hop_key(pr_slice_str(r->text), &via);
    for (size_t i = 0; i < n; i++) {
        pr_conf_hop_key(pr_slice_str(others[i].text), &other);
        if (o != NULL && pr_slice_eq(pr_buf_slice(&via), pr_buf_slice(&other)))
            conf_warning(k->report, o->member_marks[i], "another next hop", "%s is the next hop of via: to try it again has no effect", others[i].text);
    }
    pr_buf_fini(&via);
    pr_buf_fini(&other);
}

/* Next hops for all routes without their own list: each must be of use to one of them, or to mail without a route. */
static void check_general(const struct conf_check *k, const char *path, const struct pr_conf_route *hops, size_t n,
                          const struct pr_conf_route *(*list_of)(const struct pr_config *c, const struct pr_conf_route *route, size_t *ret_n))
{
    const struct conf_origin *o = origin(k, path, NULL);
    struct pr_buf hop = {0}, via = {0};
    for (size_t i = 0; o != NULL && i < n; i++) {
        bool useful = false, all = false;
        pr_conf_hop_key(pr_slice_str(hops[i].text), &hop);
        for (size_t r = 0; r < k->c->n_routes; r++) {
            size_t ignored;
            const struct pr_conf_route *route = &k->c->routes[r];
            if (route->text == NULL || route->domain == NULL)
                continue;
            all = all || strcmp(route->domain, "*") == 0;
            pr_conf_hop_key(pr_slice_str(route->text), &via);
            useful = useful || (list_of(k->c, route, &ignored) == hops && !pr_slice_eq(pr_buf_slice(&hop), pr_buf_slice(&via)));
        }
        if (all && !useful)
            conf_warning(k->report, o->member_marks[i], "another next hop", "%s has no effect: all mail goes there first, or has a list of its own", hops[i].text);
    }
    pr_buf_fini(&hop);
    pr_buf_fini(&via);
}

void pr_conf_repeated_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    const struct conf_origin *o;
    for (size_t i = 0; i < c->n_routes; i++)
        if (c->routes[i].text != NULL) {
            check_after(k, &c->routes[i], "routes[].fallback", c->routes[i].fallback, c->routes[i].n_fallback);
            check_after(k, &c->routes[i], "routes[].when_blocked", c->routes[i].when_blocked, c->routes[i].n_when_blocked);
        }
    check_general(k, "delivery.fallback_relays", c->delivery.fallback_relays, c->delivery.n_fallback_relays, pr_config_fallback);
    check_general(k, "delivery.when_blocked", c->delivery.when_blocked, c->delivery.n_when_blocked, pr_config_when_blocked);
    for (size_t it = 0; (o = pr_map_next(&conf_impl(c)->origins, &it, NULL)) != NULL;)
        if (o->member_marks != NULL && !o->refused && !may_repeat(o->mark.item))
            check_list(k, o);
}
