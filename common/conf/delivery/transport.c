#include "common/conf/delivery/transport.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/local.h"
#include "common/conf/delivery/route_options.h"
#include "common/conf/impl.h"
#include "common/conf/parse/postfix_hop.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"
#include "common/mail/routing_key.h"

enum { FROM_TABLES_MAX = 200000 };

/* Entries of `routes` with conditions, by their first condition's values, so that thousands of them cost a message no more than one. */
struct candidate {
    const struct pr_conf_route *route;
    struct candidate *next; /* later in `routes` */
};
enum by { BY_SENDER, BY_LOGIN, BY_TENANT, BY_LISTENER, BY_POOL, BY_RECIPIENT, BY_NR };

struct conf_transports {
    struct pr_map candidates[BY_NR];
    bool conditional, by_recipient, errors;
    struct pr_map spellings; /* pr_conf_hop_key -> the text under which limits, TLS policies and logins know that next hop */
    /* Next hops that only tables name. They are made when mail asks for them, and stay as long as the configuration. */
    pthread_mutex_t lock;
    struct pr_map from_tables;
    struct pr_arena arena;
};

static const struct pr_conf_names *condition(const struct pr_conf_route *r, enum by by)
{
    const struct pr_conf_names *const all[BY_NR] = {&r->senders, &r->logins, &r->tenants, &r->listeners, &r->pools, &r->recipient_domains};
    return all[by];
}

/* Appends the one spelling of an address, login or domain. */
static void fold(struct pr_slice name, struct pr_buf *out)
{
    size_t from = out->len;
    if (pr_slice_find(name, '@') == SIZE_MAX)
        pr_mail_domain_normalize(name, out);
    else
        pr_mail_mailbox_normalize(name, out);
    for (size_t i = from; i < out->len; i++)
        out->ptr[i] = pr_lower(out->ptr[i]);
}

static void fold_names(struct pr_arena *arena, const struct pr_conf_names *list, bool senders)
{
    struct pr_buf b = {0};
    for (size_t i = 0; i < list->n; i++) {
        struct pr_slice name = pr_slice_str(list->names[i]);
        bool below = senders && pr_slice_starts(name, PR_SLICE_LIT(".")), whole = senders && pr_slice_starts(name, PR_SLICE_LIT("@"));
        pr_buf_clear(&b);
        pr_buf_str(&b, below ? "." : "");
        fold(pr_slice_from(name, below || whole), &b);
        list->names[i] = pr_arena_cstr(arena, pr_buf_slice(&b));
    }
    pr_buf_fini(&b);
}

static void index_route(struct conf_transports *t, struct pr_arena *arena, const struct pr_conf_route *r)
{
    enum by by = BY_SENDER;
    fold_names(arena, &r->senders, true);
    fold_names(arena, &r->logins, false);
    fold_names(arena, &r->recipient_domains, true);
    t->by_recipient = t->by_recipient || r->recipient_domains.n > 0;
    while (by < BY_NR && condition(r, by)->n == 0)
        by++;
    for (size_t i = 0; by < BY_NR && i < condition(r, by)->n; i++) {
        struct candidate *c = pr_arena_alloc(arena, sizeof *c);
        c->route = r;
        c->next = pr_map_put_str(&t->candidates[by], pr_slice_str(condition(r, by)->names[i]), c);
        t->conditional = true;
    }
}

static void note_spelling(struct conf_transports *t, char *text)
{
    struct pr_buf key = {0};
    if (text != NULL && strpbrk(text, "[:") != NULL) {
        pr_conf_hop_key(pr_slice_str(text), &key);
        (void)pr_map_put_str(&t->spellings, pr_buf_slice(&key), text);
    }
    pr_buf_fini(&key);
}

void pr_conf_transports_index(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    struct conf_transports *t = impl->transports = pr_new(struct conf_transports);
    (void)pthread_mutex_init(&t->lock, NULL);
    for (size_t i = c->n_routes; i-- > 0;) {
        t->errors = t->errors || pr_route_kind(&c->routes[i])->refuses;
        if (pr_conf_is_transport(pr_slice_str(c->routes[i].domain)))
            index_route(t, &impl->arena, &c->routes[i]);
    }
    if (c->routing.recipient_tables.n + c->routing.sender_tables.n == 0)
        return;
    for (size_t i = 0; i < c->n_limits; i++)
        note_spelling(t, c->limits[i].destination);
    for (size_t i = 0; i < c->delivery.n_credentials; i++)
        note_spelling(t, c->delivery.credentials[i].next_hop);
    for (size_t i = 0; i < c->delivery.n_tls_policies; i++)
        note_spelling(t, c->delivery.tls_policies[i].destination);
    for (size_t i = 0; i < c->n_routes; i++)
        note_spelling(t, c->routes[i].text);
}

void pr_conf_transports_free(struct pr_config *c)
{
    struct conf_transports *t = conf_impl(c)->transports;
    if (t == NULL)
        return;
    for (size_t i = 0; i < BY_NR; i++)
        pr_map_fini(&t->candidates[i]);
    pr_map_fini(&t->spellings);
    pr_map_fini(&t->from_tables);
    pr_arena_fini(&t->arena);
    (void)pthread_mutex_destroy(&t->lock);
    pr_free(t);
}

bool pr_config_has_transports(const struct pr_config *c)
{
    return conf_impl(c)->transports->conditional || c->routing.recipient_tables.n + c->routing.sender_tables.n > 0;
}

bool pr_config_has_dead_ends(const struct pr_config *c) { return conf_impl(c)->transports->errors || c->routing.recipient_tables.n > 0; }

/* ---- by conditions ---- */

enum { SENDER_NAMES_MAX = 2 + MAIL_DOMAIN_MAX / 2 };

/* The names by which a condition can mean one fact of a message. */
struct fact {
    struct pr_slice names[SENDER_NAMES_MAX];
    size_t n;
};

static void address_fact(struct pr_slice sender, struct fact *ret)
{
    size_t at = pr_slice_rfind(sender, '@');
    ret->names[ret->n++] = sender.len == 0 ? PR_SLICE_LIT("<>") : sender;
    if (at == SIZE_MAX)
        return;
    ret->names[ret->n++] = pr_slice_from(sender, at + 1);
    for (size_t i = at + 1; i < sender.len && ret->n < SENDER_NAMES_MAX; i++)
        if (sender.ptr[i] == '.')
            ret->names[ret->n++] = pr_slice_from(sender, i);
}

static bool holds(const struct pr_conf_names *list, const struct fact *f)
{
    for (size_t i = 0; i < list->n; i++)
        for (size_t k = 0; k < f->n; k++)
            if (pr_slice_eq_str(f->names[k], list->names[i]))
                return true;
    return list->n == 0;
}

/* The candidate's first condition, `by`, holds already. */
static bool others_hold(const struct pr_conf_route *r, enum by by, const struct fact facts[BY_NR])
{
    while (++by < BY_NR)
        if (!holds(condition(r, by), &facts[by]))
            return false;
    return true;
}

const struct pr_conf_route *pr_config_transport_for(const struct pr_config *c, const struct pr_transport_ask *ask)
{
    const struct conf_transports *t = conf_impl(c)->transports;
    const struct pr_conf_route *first = NULL;
    if (!(ask->recipient.len > 0 ? t->by_recipient : t->conditional))
        return NULL;
    struct pr_buf sender = {0}, login = {0}, recipient = {0};
    fold(ask->recipient, &recipient);
    fold(ask->sender, &sender);
    fold(ask->login, &login);
    struct fact facts[BY_NR] = {[BY_LOGIN] = {{pr_buf_slice(&login)}, 1}, [BY_TENANT] = {{ask->tenant}, 1}, [BY_LISTENER] = {{ask->listener}, 1},
                                [BY_POOL] = {{ask->pool.len > 0 ? ask->pool : PR_SLICE_LIT("default")}, 1}};
    address_fact(pr_buf_slice(&sender), &facts[BY_SENDER]);
    address_fact(pr_buf_slice(&recipient), &facts[BY_RECIPIENT]);
    for (enum by by = BY_SENDER; by < BY_NR; by++)
        for (size_t k = 0; k < facts[by].n; k++)
            for (const struct candidate *x = pr_map_get_str(&t->candidates[by], facts[by].names[k]);
                 x != NULL && (first == NULL || x->route < first); x = x->next)
                if ((x->route->recipient_domains.n > 0) == (ask->recipient.len > 0) && others_hold(x->route, by, facts))
                    first = x->route;
    pr_buf_fini(&sender);
    pr_buf_fini(&login);
    pr_buf_fini(&recipient);
    return first;
}

bool pr_config_routing_key(const struct pr_config *c, struct pr_slice domain, struct pr_slice own, struct pr_slice general,
                           struct pr_buf *out)
{
    if (own.len == 0 && general.len > 0 && strcmp(pr_config_route(c, domain)->domain, "*") == 0)
        own = general;
    return pr_mail_key_make(domain, own, out);
}

/* ---- by tables ---- */

static const struct pr_conf_route *named(const struct pr_config *c, struct pr_slice name)
{
    struct pr_buf key = {0};
    pr_buf_printf(&key, PR_TRANSPORT_PREFIX "%.*s", PR_SLICE_ARG(name));
    const struct pr_conf_route *r = pr_map_get_str(&conf_impl(c)->routes, pr_buf_slice(&key));
    pr_buf_fini(&key);
    return r;
}

/* Rewrites TRANSPORT:NEXTHOP of Postfix's transport(5) as values of `via`, with line ends between them. protocol: of
 * that TRANSPORT in routes, or NULL. */
static void from_postfix(const struct pr_config *c, struct pr_slice value, const char *protocol, struct pr_buf *out)
{
    struct pr_slice hops, kind = pr_slice_cut(value, ':', &hops);
    kind = protocol != NULL ? pr_slice_str(protocol) : kind;
    const struct pr_postfix_client client = {.lmtp = pr_slice_eq_str(kind, "lmtp"), .socket_directory = c->routing.socket_directory};
    bool smtp = hops.ptr != NULL && (kind.len == 0 || pr_slice_eq_str(kind, "smtp") || pr_slice_eq_str(kind, "relay"));
    if (!smtp && !client.lmtp && (value.len == 0 || !pr_conf_is_host_hop(value) || pr_slice_eq_str(kind, "smtps"))) {
        pr_buf_add(out, value);
        return;
    }
    hops = smtp || client.lmtp ? hops : value;
    while (pr_postfix_hop_next(&hops, client, out))
        pr_buf_char(out, '\n');
    if (out->len == 0)
        pr_buf_str(out, client.lmtp ? "lmtp:" : "mx");
}

/* One next hop is one destination, however tables spell it: as the configuration does, or else with its port. A domain's
 * mail exchangers on port 25 go by the domain alone, because its TLS policy and its login are written so. */
static void spell(const struct pr_config *c, const struct pr_conf_route *r, struct pr_buf *out)
{
    struct pr_buf key = {0};
    pr_conf_hop_key(pr_slice_str(r->text), &key);
    const char *known = pr_map_get_str(&conf_impl(c)->transports->spellings, pr_buf_slice(&key));
    const char *kind = pr_route_kind(r)->prefix != NULL ? pr_route_kind(r)->prefix : r->implicit_tls && r->next_hop.port != 465 ? "smtps:" : "";
    if (known == NULL && r->mx_of_host && kind[0] == '\0' && r->next_hop.port == 25 && strchr(r->next_hop.host, '.') != NULL)
        pr_buf_str(out, r->next_hop.host);
    else if (known == NULL && r->next_hop.host != NULL)
        pr_buf_printf(out, r->mx_of_host ? "%s%s:%u" : "%s[%s]:%u", kind, r->next_hop.host, r->next_hop.port);
    else
        pr_buf_add(out, pr_slice_trim(pr_slice_head(pr_slice_str(known != NULL ? known : r->text), MAIL_TRANSPORT_MAX)));
    pr_buf_fini(&key);
}

/* Whoever can write to a table can choose hosts, but neither a file nor a program nor a URL. */
static int read_hop(const struct pr_config *c, struct pr_slice text, struct pr_slice value, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    struct conf_fault f = {0};
    struct pr_conf_route r = {0};
    struct pr_slice rest, kind = pr_slice_cut(value, ':', &rest);
    int rc = pr_conf_parse_route(text, &arena, &r, &f);
    bool word = pr_slice_find(kind, '.') == SIZE_MAX && pr_slice_find(kind, '[') == SIZE_MAX && pr_slice_eq(text, value);
    if (rc == PR_OK && !pr_route_kind(&r)->in_tables) {
        pr_buf_printf(out, "\"%.*s\" is not allowed in a table: write it into routes as transport:NAME, and the NAME here", PR_SLICE_ARG(value));
        rc = PR_EPARSE;
    } else if (word && rest.len == 0 && (rc != PR_OK || r.kind == PR_ROUTE_HOST)) {
        pr_buf_printf(out, "no entry of routes has the domain " PR_TRANSPORT_PREFIX "%.*s", PR_SLICE_ARG(kind));
        rc = PR_EPARSE;
    } else if (rc != PR_OK || (!pr_route_kind(&r)->agent && strlen(r.text) > MAIL_TRANSPORT_MAX)) {
        pr_buf_printf(out, "\"%.*s\" is not a next hop", PR_SLICE_ARG(value));
        rc = PR_EPARSE;
    } else {
        spell(c, &r, out);
    }
    pr_conf_fault_fini(&f);
    pr_arena_fini(&arena);
    return rc;
}

/* The hosts after the first are its fallbacks. They stand in the routing key, as many as fit. */
static int read_hops(const struct pr_config *c, struct pr_slice lines, struct pr_slice value, struct pr_buf *out)
{
    struct pr_buf next = {0};
    int rc = read_hop(c, pr_slice_cut(lines, '\n', &lines), value, out);
    while (rc == PR_OK && lines.len > 0) {
        pr_buf_clear(&next);
        rc = read_hop(c, pr_slice_cut(lines, '\n', &lines), value, &next);
        if (rc != PR_OK)
            pr_buf_clear(out);
        if (rc != PR_OK || out->len + 1 + next.len <= MAIL_TRANSPORT_MAX)
            pr_buf_printf(out, "%s%s", rc == PR_OK ? "," : "", pr_buf_cstr(&next));
    }
    pr_buf_fini(&next);
    return rc;
}

int pr_config_transport_read(const struct pr_config *c, struct pr_slice value, struct pr_buf *out)
{
    struct pr_slice hop;
    struct pr_buf text = {0};
    value = pr_slice_trim(value);
    if (pr_slice_ieq_str(value, "dunno") || pr_slice_eq_str(value, ":"))
        return PR_OK;
    value = pr_slice_from(value, pr_conf_is_transport(value) ? sizeof PR_TRANSPORT_PREFIX - 1 : 0);
    const struct pr_conf_route *r = named(c, pr_slice_cut(value, ':', &hop));
    bool is_smtp = r != NULL && !pr_route_kind(r)->final;
    bool is_lmtp = r != NULL && !is_smtp && !pr_route_kind(r)->agent && (pr_slice_find(hop, ':') != SIZE_MAX || pr_slice_find(hop, '[') == 0);
    struct pr_slice own;
    const struct pr_conf_pipe *pipe = r == NULL ? NULL : pr_config_pipe(c, pr_slice_str(r->text), &own);
    if (r != NULL && (hop.len == 0 || !(is_smtp || is_lmtp || pipe != NULL))) {
        pr_buf_str(out, r->domain);
        return PR_OK;
    }
    struct pr_buf found = {0};
    if (pipe != NULL)
        pr_buf_printf(&text, "pipe:%s:%.*s", pipe->name, PR_SLICE_ARG(hop));
    else
        from_postfix(c, value, is_smtp ? "smtp" : is_lmtp ? "lmtp" : NULL, &text);
    int rc = read_hops(c, pr_buf_slice(&text), value, &found);
    if (rc == PR_OK && r != NULL && pipe == NULL && (r->has_own || r->has_limits))
        pr_buf_printf(out, "%s:", r->domain);
    pr_buf_add(out, pr_buf_slice(&found));
    pr_buf_fini(&found);
    pr_buf_fini(&text);
    return rc;
}

/* They come before the fallbacks that the route would have anyway. */
static void add_fallbacks(const struct pr_config *c, struct pr_conf_route *r, struct pr_slice hops, struct pr_arena *arena)
{
    struct conf_fault f = {0};
    size_t n, taken = 0;
    const struct pr_conf_route *others = pr_config_fallback(c, r, &n);
    struct pr_conf_route *all = pr_arena_zalloc(arena, (hops.len / 2 + 1 + n) * sizeof *all), parsed = {0};
    while (hops.len > 0)
        if (pr_conf_parse_route(pr_slice_cut(hops, ',', &hops), arena, &parsed, &f) == PR_OK && !pr_route_kind(&parsed)->agent)
            all[taken++] = pr_conf_route_through(r, &parsed, arena);
    for (size_t i = 0; i < n; i++)
        all[taken++] = others[i];
    r->fallback = all;
    r->n_fallback = taken;
    pr_conf_fault_fini(&f);
}

/* text: a next hop, or with a transport "transport:NAME:" and a next hop. */
static const struct pr_conf_route *from_table(const struct pr_config *c, const struct pr_conf_route *transport, struct pr_slice text)
{
    struct conf_transports *t = conf_impl(c)->transports;
    struct pr_slice more = {0}, hop = pr_slice_from(text, transport == NULL ? 0 : strlen(transport->domain) + 1);
    if (pr_conf_is_host_hop(hop) || pr_slice_starts(hop, PR_SLICE_LIT("lmtp:[")))
        hop = pr_slice_cut(hop, ',', &more);
    struct conf_fault f = {0};
    (void)pthread_mutex_lock(&t->lock);
    struct pr_conf_route *r = pr_map_get_str(&t->from_tables, text), parsed = {0};
    if (r == NULL && t->from_tables.count < FROM_TABLES_MAX && pr_conf_parse_route(hop, &t->arena, &parsed, &f) == PR_OK &&
        pr_route_kind(&parsed)->in_tables) {
        r = pr_arena_alloc(&t->arena, sizeof *r);
        parsed.domain = parsed.text;
        *r = transport == NULL ? parsed : pr_conf_route_through(transport, &parsed, &t->arena);
        if (more.len > 0)
            add_fallbacks(c, r, more, &t->arena);
        (void)pr_map_put_str(&t->from_tables, text, r);
    }
    (void)pthread_mutex_unlock(&t->lock);
    pr_conf_fault_fini(&f);
    return r;
}

const struct pr_conf_route *pr_conf_transport_route(const struct pr_config *c, struct pr_slice transport)
{
    const struct conf_impl *impl = conf_impl(c);
    if (pr_conf_is_user(transport))
        transport = PR_SLICE_LIT(PR_LOCAL_HOP);
    const struct pr_conf_route *r = pr_conf_is_transport(transport) ? pr_map_get_str(&impl->routes, transport)
                                                                    : from_table(c, NULL, transport);
    if (r == NULL && pr_conf_is_transport(transport)) {
        struct pr_slice hop;
        r = named(c, pr_slice_cut(pr_slice_from(transport, sizeof PR_TRANSPORT_PREFIX - 1), ':', &hop));
        r = r == NULL ? NULL : from_table(c, r, transport);
    }
    return r == NULL ? &impl->lost_transport : r;
}

int pr_conf_transport_hop(const struct pr_config *c, const struct pr_conf_route *hop, struct pr_slice *ret)
{
    struct pr_buf text = {0};
    if (c->routing.recipient_tables.n + c->routing.sender_tables.n == 0)
        return PR_ENOTFOUND;
    spell(c, hop, &text);
    const struct pr_conf_route *r = from_table(c, NULL, pr_buf_slice(&text));
    pr_buf_fini(&text);
    if (r != NULL)
        *ret = pr_slice_str(r->text);
    return r == NULL ? PR_ENOTFOUND : PR_OK;
}

const struct pr_conf_limit *pr_config_transport_limit(const struct pr_config *c, struct pr_slice destination)
{
    struct pr_slice transport = pr_mail_key_transport(destination);
    return pr_conf_is_transport(transport) ? pr_map_get_str(&conf_impl(c)->limits, transport) : NULL;
}
