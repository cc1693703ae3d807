#include "ingress/shell/checks/hosted.h"

enum { DOMAINS_MAX = 10000 };
enum { FAILED = 1, CLASSES }; /* values of the map */

static void keep(struct hosted *h, uintptr_t value) { (void)pr_map_put_str(&h->domains, pr_buf_slice(&h->domain), (void *)value); }

static enum known_state kept(struct hosted *h)
{
    uintptr_t value = (uintptr_t)pr_map_get_str(&h->domains, pr_buf_slice(&h->domain));
    if (value < CLASSES)
        return value == FAILED ? KNOWN_FAILED : KNOWN_SOUGHT;
    h->class_ = (enum pr_domain_class)(value - CLASSES);
    return h->class_ == PR_DOMAIN_HOSTED ? KNOWN_YES : KNOWN_NO;
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

/* Asks one table after the other until one has the domain, or answers later. */
static void ask(struct hosted *h)
{
    struct pr_domain_query q;
    for (; pr_conf_domain_query(h->config, pr_buf_slice(&h->domain), h->query, &q); h->query++) {
        h->asking = true;
        if (!h->answered)
            h->lookup = pr_table_find(h->tables, q.table, q.key, on_found, h);
        h->asking = false;
        if (!h->answered)
            return;
        h->answered = false;
        if (h->found != PR_TABLE_NOT_FOUND) {
            keep(h, h->found == PR_TABLE_FOUND ? (uintptr_t)CLASSES + q.class_ : (uintptr_t)FAILED);
            return;
        }
    }
    keep(h, (uintptr_t)CLASSES + PR_DOMAIN_FOREIGN);
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct hosted *h = data;
    (void)value;
    h->answered = true;
    h->found = status;
    if (h->asking)
        return; /* the loop in ask continues */
    h->lookup = 0;
    ask(h);
    if (h->lookup == 0)
        h->done(h->data);
}

enum known_state ing_hosted_find(struct hosted *h, const struct pr_config *config, const struct ing_relay *relay, struct pr_tables *tables,
                                 const struct mail_address *a, void (*done)(void *data), void *data)
{
    enum ing_relay_kind kind = ing_relay_decide(relay, false, a);
    h->class_ = PR_DOMAIN_FOREIGN;
    if (!pr_conf_has_domain_tables(config) || a->kind != MAIL_ADDRESS_DOMAIN || kind != ING_RELAY_REFUSED)
        return KNOWN_NO;
    pr_buf_clear(&h->domain);
    pr_mail_domain_normalize(a->domain, &h->domain);
    enum known_state state = kept(h);
    if (state != KNOWN_SOUGHT)
        return state;
    if (pr_map_count(&h->domains) >= DOMAINS_MAX)
        return KNOWN_FAILED;
    h->config = config;
    h->tables = tables;
    h->done = done;
    h->data = data;
    h->query = 0;
    ask(h);
    return kept(h);
}

void ing_hosted_route(const struct hosted *h, const struct pr_config *config, struct mail_group *groups, size_t n)
{
    struct pr_slice way = pr_slice_str(config->ingress.hosted.route);
    for (size_t i = 0; i < n && way.len > 0; i++) {
        if ((uintptr_t)pr_map_get_str(&h->domains, groups[i].domain) != (uintptr_t)CLASSES + PR_DOMAIN_HOSTED)
            continue;
        groups[i].domain = way;
        for (size_t k = 0; k < groups[i].n_rcpts; k++)
            groups[i].rcpts[k].way = way;
    }
}

void ing_hosted_abort(struct hosted *h)
{
    if (h->lookup != 0)
        pr_table_cancel(h->tables, h->lookup);
    h->lookup = 0;
}

void ing_hosted_clear(struct hosted *h)
{
    ing_hosted_abort(h);
    pr_map_fini(&h->domains);
    pr_buf_fini(&h->domain);
    *h = (struct hosted){0};
}
