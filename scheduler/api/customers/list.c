/* list.c - the lists of objects: first those of the configuration, then the stored ones by name.
 *
 * A cursor is f and a number in the configuration, or s and the last name. */
#include "common/base/json.h"
#include "common/base/scan.h"
#include "scheduler/api/customers/life.h"
#include "scheduler/api/customers/names.h"
#include "scheduler/api/customers/reply.h"

enum { LIMIT_USUAL = 100 };

struct listing {
    struct cust_query query; /* its limit is the room that is left */
    struct pr_slice prefix, applied_by, state;
    uint64_t in_file; /* the next there */
    struct pr_buf next;
};

static bool read_word(const struct pr_http_request *req, const char *name, struct pr_slice *ret,
                      struct customer_fault *f)
{
    const char *text = pr_http_query(req, name);
    *ret = pr_slice_str(text);
    /* An empty variable in a script must not list everything. */
    return text == NULL || (ret->len > 0 && ret->len <= CUST_NAME_MAX) ||
           sched_customer_refuse(f, CUSTOMER_BAD("", name), "it must have 1 to %d characters", CUST_NAME_MAX);
}

static bool read_query(const struct pr_http_request *req, struct listing *l, struct customer_fault *f)
{
    struct pr_slice cursor = pr_slice_str(pr_http_query(req, "cursor"));
    uint32_t n = sched_api_number(req, "limit", LIMIT_USUAL);
    l->query.limit = l->query.kind == CUST_TEMPLATE ? PR_MIN(n, (uint32_t)TEMPLATES_PER_PAGE) : n;
    if (pr_slice_starts(cursor, PR_SLICE_LIT("s")) && cursor.len <= 1 + CUST_NAME_MAX) {
        l->query.after = pr_slice_from(cursor, 1);
        l->in_file = UINT64_MAX;
    } else if (cursor.len > 0 &&
               (cursor.ptr[0] != 'f' || pr_parse_u64(pr_slice_from(cursor, 1), UINT32_MAX, &l->in_file) != 0)) {
        return sched_customer_refuse(f, CUSTOMER_BAD("", "cursor"),
                                     "it must be the `next` value of an earlier response");
    }
    l->state = pr_slice_str(pr_http_query(req, "state"));
    return read_word(req, "tenant", &l->query.tenant, f) && read_word(req, "prefix", &l->prefix, f) &&
           read_word(req, "applied_by", &l->applied_by, f);
}

static void add(struct customer_call *c, const struct listing *l, const struct cust_object *o, const char *defined_in,
                struct pr_buf *out)
{
    if (sched_customer_is_left_over(c, o) ||
        (l->state.len > 0 && !pr_slice_eq_str(l->state, sched_tenant_state(c, o->name))))
        return;
    pr_json(out, J_OPEN_OBJECT(NULL));
    sched_customer_write(c, o, defined_in, NULL, out);
    pr_json(out, J_CLOSE_OBJECT);
}

static void list_file(struct customer_call *c, struct listing *l, struct pr_buf *out)
{
    if (l->in_file == UINT64_MAX || l->applied_by.len > 0 || (c->caller.len > 0 && c->kind != CUST_TENANT))
        return;
    for (size_t end = sched_in_file_end(&c->file, c->kind); l->in_file < end && l->query.limit > 0; l->in_file++) {
        struct cust_object o;
        const char *place = sched_in_file_at(&c->file, c->kind, l->in_file, l->query.tenant, &o);
        if (place == NULL || !pr_slice_starts(o.name, l->prefix))
            continue;
        add(c, l, &o, place, out);
        l->query.limit--;
    }
    if (l->query.limit == 0)
        pr_buf_printf(&l->next, "f%llu", (unsigned long long)l->in_file);
}

/* A text after all names that are less than the prefix, and before the others. Names are ASCII. */
static struct pr_slice just_before(struct pr_slice prefix, struct pr_arena *arena)
{
    char *text = pr_arena_alloc(arena, prefix.len + 1);
    memcpy(text, prefix.ptr, prefix.len);
    text[prefix.len - 1] = (char)((unsigned char)text[prefix.len - 1] - 1);
    text[prefix.len] = 0x7f;
    return pr_slice(text, PR_MIN(prefix.len + 1, (size_t)CUST_NAME_MAX));
}

static int list_stored(struct customer_call *c, struct listing *l, struct pr_buf *out)
{
    struct cust_page page;
    if (l->prefix.len > 0 && l->query.after.len == 0)
        l->query.after = just_before(l->prefix, &c->arena);
    PR_TRY(sched_customers_list(c->node->customers, &l->query, &c->arena, &page));
    for (size_t i = 0; i < page.n; i++) {
        if (!pr_slice_starts(page.items[i].name, l->prefix))
            return 0;
        if (l->applied_by.len == 0 || pr_slice_eq(l->applied_by, page.items[i].applied_by))
            add(c, l, &page.items[i], NULL, out);
    }
    if (page.more && page.n > 0)
        pr_buf_printf(&l->next, "s%.*s", PR_SLICE_ARG(page.items[page.n - 1].name));
    return 0;
}

struct deleted_listing {
    struct customer_call *c;
    struct listing *l;
    struct pr_buf *out;
};

static bool add_deleted(void *data, const struct pr_row *row)
{
    const struct deleted_listing *d = data;
    struct cust_query *q = &d->l->query;
    if (pr_slice_cmp(row->name, q->after) <= 0 || (q->tenant.len > 0 && !pr_slice_eq(q->tenant, row->name)))
        return true;
    sched_tenant_write_deleted(d->c, row->name, d->out);
    if (--q->limit == 0)
        pr_buf_printf(&d->l->next, "s%.*s", PR_SLICE_ARG(row->name));
    return q->limit > 0;
}

static int list_deleted(struct customer_call *c, struct listing *l, struct pr_buf *out)
{
    if (!sched_replicas_has(&c->node->replicas, 0))
        return PR_EAGAIN;
    return pr_rows_each(sched_shard_stage(c->node->replicas.of[0]), ROW_TOMBSTONE, pr_arena_cstr(&c->arena, l->prefix),
                        add_deleted, &(struct deleted_listing){c, l, out});
}

static int list(struct customer_call *c, struct listing *l, struct pr_buf *out)
{
    bool hidden = c->caller.len > 0 && l->query.tenant.len > 0 && !pr_slice_eq(c->caller, l->query.tenant);
    if (c->caller.len > 0)
        l->query.tenant = c->caller;
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY(sched_customer_plurals[c->kind]));
    bool deleted = pr_slice_eq_str(l->state, "deleted");
    if (!hidden && !deleted)
        list_file(c, l, out);
    if (!hidden && l->query.limit > 0)
        PR_TRY(deleted ? list_deleted(c, l, out) : list_stored(c, l, out));
    pr_json(out, J_CLOSE_ARRAY, J_OR_NULL(l->next.len > 0, J_SLICE("next", pr_buf_slice(&l->next))),
            J_BOOL("behind", !sched_customers_are_fresh(c->node->customers)), J_CLOSE_OBJECT, J_END_LINE);
    return 0;
}

void sched_api_customers_list(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct customer_call c;
    struct customer_fault fault;
    sched_customer_call_init(&c, data, req);
    struct listing l = {.query.kind = c.kind};
    bool good = read_query(req, &l, &fault);
    int rc = good ? list(&c, &l, &out->body) : 0;
    if (!good)
        sched_customer_say_fault(&fault, out);
    else if (rc != 0)
        sched_api_customer_error(rc, out);
    pr_buf_fini(&l.next);
    sched_customer_call_fini(&c);
}
