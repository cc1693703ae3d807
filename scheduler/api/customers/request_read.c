/* request_read.c - checks the JSON of a request, and finds the objects that it names. */
#include <stdio.h>

#include "common/base/scan.h"
#include "common/customers/changes.h"
#include "common/json/read.h"
#include "scheduler/api/customers/request.h"

#define BAD(q, item, field, ...) sched_customer_refuse(&(q)->fault, CUSTOMER_BAD((item)->at, (field)), __VA_ARGS__)

/* A PUT ignores these, so that it takes what a GET has returned. */
#define SHOWN                                                                                                          \
    "created_ms changed_ms read_only defined_in shadowed_by id unicode_name state suspensions records keys "           \
    "has_previous_secret has_authorization public_key"

static struct field_reader reader(struct customer_request *q, const struct request_item *item)
{
    return (struct field_reader){q->config, &q->arena, item->at, &q->fault};
}

static bool text_of(struct customer_request *q, const struct request_item *item, const char *field,
                    struct pr_slice *ret)
{
    const struct field_reader r = reader(q, item);
    return sched_field_text(&r, json_object_get(item->json, field), field, ret);
}

static bool flag_of(struct customer_request *q, const struct request_item *item, const char *field, bool *ret)
{
    const struct field_reader r = reader(q, item);
    return sched_field_flag(&r, json_object_get(item->json, field), field, false, ret);
}

/* The name of a tenant, or a label; empty if it is not given. */
static bool word_of(struct customer_request *q, const struct request_item *item, const char *field,
                    struct pr_slice *ret)
{
    if (!text_of(q, item, field, ret))
        return false;
    const char *problem = ret->ptr == NULL ? NULL : sched_customer_word_problem(*ret);
    return problem == NULL || BAD(q, item, field, "%s", problem);
}

static void known_members(const struct customer_request *q, const struct request_item *item, struct pr_buf *out)
{
    enum cust_kind kind = item->named.kind;
    bool top = item == q->items;
    pr_buf_str(out, kind == CUST_TENANT || kind == CUST_DOMAIN ? "name " : "label ");
    if (top && kind != CUST_TENANT)
        pr_buf_str(out, "tenant ");
    sched_fields_names(kind, q->method != REQUEST_PATCH, out);
    if (kind == CUST_CREDENTIAL || kind == CUST_WEBHOOK)
        pr_buf_str(out, "new_secret ");
    else if (!cust_has_label(kind) && q->method != REQUEST_PATCH)
        pr_buf_str(out, kind == CUST_TENANT ? "domains credentials webhooks templates lists "
                                            : "return_path selector private_key ");
    if (top && q->method != REQUEST_POST)
        pr_buf_str(out, q->method == REQUEST_PUT ? "revision take_over " : "revision ");
    if (top && q->caller.len == 0 && (kind == CUST_DOMAIN || (kind == CUST_TENANT && q->method != REQUEST_PATCH)))
        pr_buf_str(out, q->method == REQUEST_PATCH ? "move " : "move claim ");
    if (top)
        pr_buf_str(out, "applied_by dry_run reason ");
    out->len--;
}

static bool is_shown(const struct customer_request *q, const struct request_item *item, const char *key)
{
    return q->method == REQUEST_PUT && item == q->items &&
           (pr_has_word(PR_SLICE_LIT(SHOWN), pr_slice_str(key)) ||
            (cust_has_label(q->kind) && q->kind != CUST_CREDENTIAL && strcmp(key, "name") == 0));
}

static bool check_members(struct customer_request *q, const struct request_item *item, json_t *object)
{
    struct pr_buf known = {0};
    bool good = true;
    known_members(q, item, &known);
    for (void *it = json_object_iter(object); good && it != NULL; it = json_object_iter_next(object, it)) {
        const char *key = json_object_iter_key(it);
        if (!pr_has_word(pr_buf_slice(&known), pr_slice_str(key)) && !is_shown(q, item, key))
            good = sched_customer_refuse(&q->fault, (struct customer_blame){400, "unknown_member", item->at, key},
                                         "unknown field; valid fields are: %s", pr_buf_cstr(&known));
    }
    pr_buf_fini(&known);
    return good;
}

static bool read_revision(struct customer_request *q)
{
    const json_t *value = json_object_get(q->json, "revision");
    json_int_t revision = json_integer_value(value);
    if (value == NULL || json_is_null(value))
        return true;
    if (revision <= 0)
        return BAD(q, q->items, "revision", "it must be the number that a GET has returned");
    if (q->revision != 0 && q->revision != CUST_ANY && q->revision != (uint64_t)revision)
        return BAD(q, q->items, "revision", "it differs from If-Match");
    q->revision = (uint64_t)revision;
    return true;
}

static bool read_wishes(struct customer_request *q)
{
    const struct request_item *top = q->items;
    if (!flag_of(q, top, "dry_run", &q->dry_run) || !flag_of(q, top, "take_over", &q->take_over) ||
        !text_of(q, top, "reason", &q->reason) || !word_of(q, top, "applied_by", &q->applied_by))
        return false;
    if (!flag_of(q, top, "move", &q->move) || !flag_of(q, top, "claim", &q->claim))
        return false;
    if (q->caller.len > 0 && q->applied_by.len > 0)
        return BAD(q, top, "applied_by", "only an operator can set it");
    bool removes = q->method == REQUEST_PATCH && json_is_null(json_object_get(q->json, "applied_by"));
    q->sets_applied_by = q->caller.len == 0 && (q->applied_by.len > 0 || removes);
    return read_revision(q);
}

/* The path may have set it already; then the JSON can only repeat it. */
static bool agree(struct customer_request *q, const struct request_item *item, const char *field, struct pr_slice given,
                  struct pr_slice *have)
{
    if (given.len > 0 && have->len > 0 && !pr_slice_eq(given, *have))
        return BAD(q, item, field, "it differs from the path, and cannot be changed");
    if (given.len > 0)
        *have = given;
    return true;
}

static bool name_tenant(struct customer_request *q, struct request_item *item)
{
    struct pr_slice name;
    if (!word_of(q, item, "name", &name) || !agree(q, item, "name", name, &item->named.name))
        return false;
    item->named.tenant = item->named.name;
    return item->named.name.len > 0 || BAD(q, item, "name", "a tenant needs one");
}

static bool name_domain(struct customer_request *q, struct request_item *item)
{
    bool bare = json_is_string(item->json);
    struct pr_slice name = pr_slice(json_string_value(item->json), json_string_length(item->json));
    if (!bare && !text_of(q, item, "name", &name))
        return false;
    const char *problem = NULL;
    if (name.ptr != NULL || item->named.name.len == 0)
        problem = sched_customer_domain_name(name, &q->arena, &name);
    if (problem != NULL)
        return BAD(q, item, bare ? NULL : "name", "%s", problem);
    return agree(q, item, "name", name, &item->named.name);
}

static bool name_by_label(struct customer_request *q, struct request_item *item)
{
    struct customer_name *n = &item->named;
    struct pr_slice label;
    if (!word_of(q, item, "label", &label) || !agree(q, item, "label", label, &n->label))
        return false;
    if (n->name.len > 0)
        return true;
    if (n->label.len == 0)
        n->label = PR_SLICE_LIT(CUSTOMER_LABEL_DEFAULT);
    sched_customer_name_by_label(n, &q->arena);
    return true;
}

static bool name_owner(struct customer_request *q, struct request_item *item)
{
    struct pr_slice tenant;
    if (!word_of(q, item, "tenant", &tenant) || !agree(q, item, "tenant", tenant, &item->named.tenant))
        return false;
    if (item->named.tenant.len == 0)
        item->named.tenant = q->caller;
    return item->named.tenant.len > 0 || q->method != REQUEST_POST ||
           BAD(q, item, "tenant", "a %s needs one", pr_cust_kind_names[item->named.kind]);
}

static bool read_domain(struct customer_request *q, struct request_item *item)
{
    struct domain_wish *d = &item->domain;
    d->name = item->named.name;
    return text_of(q, item, "return_path", &d->return_path) && text_of(q, item, "selector", &d->selector) &&
           text_of(q, item, "private_key", &d->private_key);
}

static bool read_item(struct customer_request *q, struct request_item *item)
{
    enum cust_kind kind = item->named.kind;
    const struct field_reader r = reader(q, item);
    struct cust_object trial = {.kind = kind};
    if (kind != CUST_TENANT && !name_owner(q, item))
        return false;
    if (kind == CUST_DOMAIN)
        return name_domain(q, item) && read_domain(q, item);
    if (!(kind == CUST_TENANT ? name_tenant(q, item) : name_by_label(q, item)) ||
        !flag_of(q, item, "new_secret", &item->new_secret))
        return false;
    if (item->new_secret && json_is_string(json_object_get(item->json, "secret")))
        return BAD(q, item, "new_secret", "give either this or a secret");
    trial.name = item->named.name;
    return sched_fields_read(&r, item->json, q->method != REQUEST_PATCH, &trial);
}

static bool read_entry(struct customer_request *q, enum cust_kind kind, size_t index, json_t *json)
{
    struct request_item *item = &q->items[q->n++];
    *item = (struct request_item){.json = json, .named = {.kind = kind, .tenant = q->items->named.name}};
    (void)snprintf(item->at, sizeof item->at, "%s[%u]", sched_customer_plurals[kind], (unsigned)index);
    if (!json_is_object(json) && !(kind == CUST_DOMAIN && json_is_string(json)))
        return BAD(q, item, NULL, "it must be an object%s", kind == CUST_DOMAIN ? " or a domain name" : "");
    if (!check_members(q, item, json) || !read_item(q, item))
        return false;
    for (const struct request_item *other = q->items; other < item; other++)
        if (other->named.kind == kind && pr_slice_eq(other->named.name, item->named.name))
            return BAD(q, item, NULL, "it has the same %s as %s", kind == CUST_DOMAIN ? "name" : "label", other->at);
    return true;
}

static bool read_list(struct customer_request *q, enum cust_kind kind)
{
    const char *field = sched_customer_plurals[kind];
    const json_t *list = json_object_get(q->json, field);
    if (list == NULL || json_is_null(list))
        return true;
    if (!json_is_array(list))
        return BAD(q, q->items, field, "it must be a list");
    if (json_array_size(list) > REQUEST_LIST_MAX)
        return BAD(q, q->items, field, "one request takes at most %d: send the others in further requests",
                   REQUEST_LIST_MAX);
    q->has_list[kind] = true;
    for (size_t i = 0; i < json_array_size(list); i++)
        if (!read_entry(q, kind, i, json_array_get(list, i)))
            return false;
    return true;
}

static bool parse(struct customer_request *q, struct pr_slice body)
{
    json_error_t error;
    if (body.len == 0)
        body = PR_SLICE_LIT("{}");
    q->json = pr_tree_read(body, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_ANY, &error);
    if (json_is_object(q->json))
        return true;
    if (q->json != NULL)
        return sched_customer_refuse(&q->fault, CUSTOMER_BLAME(400, "bad_json"), "the body must be a JSON object");
    struct pr_slice text = pr_slice_str(error.text);
    if (json_error_code(&error) != json_error_duplicate_key) /* what it quotes may be a secret */
        text = pr_slice_head(text, pr_slice_find_slice(text, PR_SLICE_LIT(" near '")));
    return sched_customer_refuse(&q->fault, CUSTOMER_BLAME(400, "bad_json"), "line %d, column %d: %.*s", error.line,
                                 error.column, PR_SLICE_ARG(text));
}

static size_t count_items(const struct customer_request *q)
{
    size_t n = 1;
    for (unsigned kind = CUST_DOMAIN; kind < CUST_KIND_NR; kind++)
        n += PR_MIN(json_array_size(json_object_get(q->json, sched_customer_plurals[kind])), (size_t)REQUEST_LIST_MAX);
    return n;
}

bool sched_request_read(struct customer_request *q, struct pr_slice body)
{
    if (!parse(q, body))
        return false;
    struct request_item *top = q->items = pr_arena_alloc(&q->arena, count_items(q) * sizeof *q->items);
    *top = (struct request_item){.json = q->json, .named.kind = q->kind};
    q->n = 1;
    if (!check_members(q, top, q->json) || !read_wishes(q))
        return false;
    const char *problem =
        q->method == REQUEST_POST ? NULL : sched_customer_name_parse(q->kind, q->path_name, &q->arena, &top->named);
    if (problem != NULL)
        return BAD(q, top, "name", "%s", problem);
    if (!read_item(q, top))
        return false;
    if (q->caller.len > 0 && !pr_slice_eq(top->named.tenant, q->caller))
        return sched_customer_refuse(&q->fault, CUSTOMER_BLAME(404, "not_found"), "there is no such tenant");
    if (q->kind != CUST_TEMPLATE && q->kind != CUST_LIST && pr_slice_eq_str(top->named.tenant, RESERVED_TENANT))
        return BAD(q, top, q->kind == CUST_TENANT ? "name" : "tenant",
                   RESERVED_TENANT " is the tenant of all mail that names none: choose another name");
    return read_list(q, CUST_DOMAIN) && read_list(q, CUST_CREDENTIAL) && read_list(q, CUST_WEBHOOK) &&
           read_list(q, CUST_TEMPLATE) && read_list(q, CUST_LIST);
}

void sched_request_fini(struct customer_request *q)
{
    json_decref(q->json);
    pr_arena_fini(&q->arena);
}

bool sched_request_if_match(const char *header, uint64_t *ret_revision, struct customer_fault *fault)
{
    struct pr_slice tag = pr_slice_trim(pr_slice_str(header));
    *ret_revision = header == NULL ? 0 : CUST_ANY;
    if (header == NULL || pr_slice_eq_str(tag, "*"))
        return true;
    if (pr_slice_starts(tag, PR_SLICE_LIT("W/"))) /* proxies that compress weaken the tag */
        tag = pr_slice_from(tag, 2);
    if (tag.len >= 2 && tag.ptr[0] == '"' && tag.ptr[tag.len - 1] == '"')
        tag = pr_slice(tag.ptr + 1, tag.len - 2);
    return (pr_parse_u64(tag, INT64_MAX, ret_revision) == 0 && *ret_revision != 0) ||
           sched_customer_refuse(fault, CUSTOMER_BAD("", "If-Match"), "it must be one revision, like \"17\", or *");
}
