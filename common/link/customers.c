#include "common/link/customers_lane.h"

#include "common/base/alloc.h"
#include "common/conf/shares.h"
#include "common/link/customer_book.h"
#include "common/sys/clock.h"

_Static_assert((int)PR_LINKS_MAX <= (int)CUSTOMER_NODES_MAX, "the book knows a node by the index of its link");

enum { TICK_MS = 100 };

const char *const pr_customers_result_names[] = {"at_once", "waited", "unanswered", NULL};

struct pr_customers {
    struct pr_links *links;
    struct pr_customers_metrics metrics;
    struct customer_book *book;
    struct customer_counts told; /* to the metrics */
    pr_mono next_tick;
};

static void on_send(void *data, uint32_t node, const struct wire_customers *m)
{
    const struct pr_customers *c = data;
    const struct wire_msg msg = {.type = WIRE_CUSTOMERS_REQ, .customers = *m};
    (void)pr_link_send(&c->links->links[node], false, &msg, NULL);
}

struct pr_customers *pr_customers_new(struct pr_links *links, struct pr_customers_metrics metrics)
{
    struct pr_customers *c = pr_new(struct pr_customers);
    c->links = links;
    c->metrics = metrics;
    c->book = pr_customer_book_new(&(struct customer_book_options){
        .signs = links->role->role == WIRE_ROLE_DELIVERER, .seed = pr_random_seed(), .send = on_send, .data = c});
    links->customers = c;
    return c;
}

void pr_customers_free(struct pr_customers *c)
{
    if (c != NULL)
        pr_customer_book_free(c->book);
    pr_free(c);
}

void pr_customers_configure(struct pr_customers *c, const struct pr_config *config, unsigned lanes)
{
    pr_customer_book_limit(c->book, (size_t)pr_share_of_customers(config, PR_MAX(lanes, 1U)));
}

enum cust_answer pr_customers_ask(struct pr_customers *c, enum cust_kind kind, struct pr_slice name,
                                  struct cust_ask *ask)
{
    return pr_customer_book_ask(c->book, kind, name, ask, pr_clock_now().mono);
}

void pr_customers_cancel(struct pr_customers *c, struct cust_ask *ask)
{
    (void)c;
    pr_customer_book_cancel(ask);
}

bool pr_customers_has_none(const struct pr_customers *c, enum cust_kind kind)
{
    return pr_customer_nodes_have_none(pr_customer_book_nodes(c->book), kind, pr_clock_now().mono);
}

bool pr_customers_has_several_tenants(const struct pr_customers *c)
{
    const struct customer_nodes *n = pr_customer_book_nodes(c->book);
    uint32_t best = pr_customer_nodes_best(n, pr_clock_now().mono);
    return best != CUSTOMER_NO_NODE && (n->of[best].state.kinds & CUST_SEVERAL_TENANTS) != 0;
}

void pr_customers_flush(struct pr_customers *c, pr_mono now) { pr_customer_book_flush(c->book, now); }

void pr_customers_state(struct pr_customers *c, const struct pr_link *l, const struct wire_customers_state *state,
                        pr_mono heard)
{
    if (c != NULL)
        pr_customer_nodes_hear(pr_customer_book_nodes(c->book), l->node, l->boot_id, state, heard);
}

void pr_customers_require(struct pr_customers *c, uint64_t revision, pr_mono now)
{
    if (c != NULL)
        pr_customer_nodes_require(pr_customer_book_nodes(c->book), revision, now);
}

void pr_customers_link_down(struct pr_customers *c, const struct pr_link *l)
{
    if (c != NULL)
        pr_customer_nodes_lose(pr_customer_book_nodes(c->book), l->node);
}

void pr_customers_answers(struct pr_customers *c, const struct pr_link *l, const struct wire_customers *m, pr_mono now)
{
    if (c == NULL || !l->up)
        return;
    pr_customer_nodes_hear(pr_customer_book_nodes(c->book), l->node, l->boot_id, &m->state, now);
    pr_customer_book_answers(c->book, m);
}

static void count(struct pr_customers *c)
{
    struct customer_counts now = pr_customer_book_counts(c->book);
    struct pr_metrics *m = c->links->metrics;
    for (unsigned i = 0; i < CUSTOMER_RESULT_NR; i++)
        pr_metric_add(m, c->metrics.asks, i, 0, 0, (int64_t)(now.asks[i] - c->told.asks[i]));
    pr_metric_add(m, c->metrics.bytes, 0, 0, 0, (int64_t)now.bytes - (int64_t)c->told.bytes);
    c->told = now;
}

void pr_customers_tick(struct pr_customers *c, pr_mono now)
{
    if (c == NULL || now.ms < c->next_tick.ms)
        return;
    c->next_tick = pr_mono_add(now, TICK_MS / 2);
    pr_customer_book_tick(c->book, now);
    count(c);
}

pr_mono pr_customers_deadline(const struct pr_customers *c)
{
    return c != NULL && pr_customer_book_is_waiting(c->book) ? pr_mono_add(c->next_tick, TICK_MS / 2) : PR_MONO_NEVER;
}
