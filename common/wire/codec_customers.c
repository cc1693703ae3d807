/* CUSTOMERS_REQ, CUSTOMERS. */
#include "common/wire/codec.h"
#include "common/wire/customer.h"

Postrider__CustomersState *pr_wire_put_customers_state(struct pr_arena *arena, const struct wire_customers_state *s)
{
    if (!s->usable && s->revision == 0)
        return NULL;
    Postrider__CustomersState *p = pr_arena_alloc(arena, sizeof *p);
    postrider__customers_state__init(p);
    p->usable = s->usable;
    p->led = s->led;
    p->kinds = s->kinds;
    p->revision = s->revision;
    return p;
}

struct wire_customers_state pr_wire_get_customers_state(const Postrider__CustomersState *p)
{
    if (p == NULL)
        return (struct wire_customers_state){0};
    return (struct wire_customers_state){p->usable != 0, p->led != 0, p->kinds, p->revision};
}

static void encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_customers *c = &m->customers;
    Postrider__Customers *p = m->type == WIRE_CUSTOMERS ? frame->customers : frame->customers_req;
    p->asked_ms = c->asked_ms;
    p->state = pr_wire_put_customers_state(e->arena, &c->state);
    p->n_items = c->n;
    p->items = PB_ARRAY(e->arena, Postrider__Customer, postrider__customer__init, c->n);
    for (size_t i = 0; i < c->n; i++) {
        struct pr_buf object = {0};
        p->items[i]->kind = c->items[i].kind;
        p->items[i]->name = pb_from(c->items[i].name);
        p->items[i]->revision = c->items[i].revision;
        if (c->items[i].object == NULL)
            continue;
        pr_wire_customer_encode(c->items[i].object, &object);
        p->items[i]->object = pb_from(pr_arena_dup(e->arena, pr_buf_slice(&object)));
        pr_buf_wipe(&object);
    }
}

static int get_item(struct pr_arena *arena, const Postrider__Customer *p, struct wire_customer *ret)
{
    WIRE_CHECK(p->kind < CUST_KIND_NR && p->name.len >= 1 && p->name.len <= CUST_NAME_MAX, PR_EPARSE);
    *ret = (struct wire_customer){.kind = p->kind, .name = pb_slice(p->name), .revision = p->revision};
    if (p->object.len == 0)
        return 0;
    struct cust_object *o = pr_arena_alloc(arena, sizeof *o);
    PR_TRY(pr_wire_customer_decode(pb_slice(p->object), arena, o));
    WIRE_CHECK(o->kind == p->kind && pr_slice_eq(o->name, ret->name) && o->revision == p->revision, PR_EPARSE);
    ret->object = o;
    return 0;
}

static int decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    bool is_answer = frame->body_case == POSTRIDER__FRAME__BODY_CUSTOMERS;
    const Postrider__Customers *p = is_answer ? frame->customers : frame->customers_req;
    WIRE_CHECK(p->n_items <= WIRE_CUSTOMERS_MAX, PR_ETOOBIG);
    struct wire_customer *items = pr_arena_alloc(d->arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++)
        PR_TRY(get_item(d->arena, p->items[i], &items[i]));
    m->customers = (struct wire_customers){
        .asked_ms = p->asked_ms, .state = pr_wire_get_customers_state(p->state), .items = items, .n = p->n_items};
    return 0;
}

const struct wire_codec pr_wire_codecs_customers[2] = {
    {WIRE_CUSTOMERS_REQ, POSTRIDER__FRAME__BODY_CUSTOMERS_REQ, encode, decode},
    {WIRE_CUSTOMERS, POSTRIDER__FRAME__BODY_CUSTOMERS, encode, decode},
};
