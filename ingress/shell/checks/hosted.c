#include "ingress/shell/checks/hosted.h"

enum { DOMAINS_MAX = 10000 };

static void keep(struct hosted *h, enum known_state state)
{
    (void)pr_map_put_str(&h->domains, pr_buf_slice(&h->domain), (void *)(uintptr_t)state);
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

/* Asks one table after the other until one has the domain, or answers later. */
static void ask(struct hosted *h)
{
    enum known_state state = KNOWN_SOUGHT;
    while (state == KNOWN_SOUGHT && h->table < h->config->ingress.hosted.n_tables) {
        h->answered = false;
        h->asking = true;
        h->lookup = pr_table_find(h->tables, pr_slice_str(h->config->ingress.hosted.tables[h->table]), pr_buf_slice(&h->domain), on_found, h);
        h->asking = false;
        if (!h->answered)
            return;
        if (h->found == PR_TABLE_NOT_FOUND)
            h->table++;
        else
            state = h->found == PR_TABLE_FOUND ? KNOWN_YES : KNOWN_FAILED;
    }
    keep(h, state == KNOWN_SOUGHT ? KNOWN_NO : state);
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
    if (status == PR_TABLE_NOT_FOUND) {
        h->table++;
        ask(h);
    } else {
        keep(h, status == PR_TABLE_FOUND ? KNOWN_YES : KNOWN_FAILED);
    }
    if (h->lookup == 0)
        h->done(h->data);
}

enum known_state ing_hosted_find(struct hosted *h, const struct pr_config *config, const struct ing_relay *relay, struct pr_tables *tables,
                                 const struct mail_address *a, void (*done)(void *data), void *data)
{
    enum ing_relay_kind kind = ing_relay_decide(relay, false, a);
    if (config->ingress.hosted.n_tables == 0 || a->kind != MAIL_ADDRESS_DOMAIN || kind != ING_RELAY_REFUSED)
        return KNOWN_NO;
    pr_buf_clear(&h->domain);
    pr_mail_domain_normalize(a->domain, &h->domain);
    uintptr_t state = (uintptr_t)pr_map_get_str(&h->domains, pr_buf_slice(&h->domain));
    if (state != 0)
        return (enum known_state)state;
    if (pr_map_count(&h->domains) >= DOMAINS_MAX)
        return KNOWN_FAILED;
    h->config = config;
    h->tables = tables;
    h->done = done;
    h->data = data;
    h->table = 0;
    ask(h);
    return (enum known_state)(uintptr_t)pr_map_get_str(&h->domains, pr_buf_slice(&h->domain));
}

void ing_hosted_route(const struct hosted *h, const struct pr_config *config, struct mail_group *groups, size_t n)
{
    struct pr_slice way = pr_slice_str(config->ingress.hosted.route);
    for (size_t i = 0; i < n && way.len > 0; i++) {
        if ((uintptr_t)pr_map_get_str(&h->domains, groups[i].domain) != KNOWN_YES)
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
