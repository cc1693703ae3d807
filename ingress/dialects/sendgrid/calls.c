#include "ingress/dialects/sendgrid/calls.h"

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/base/hex.h"
#include "common/base/scan.h"
#include "common/json/tree.h"
#include "common/mail/suppression.h"

enum { PAGE = 5000, FIRST_GROUP_S = 1700000000 };

struct answering {
    struct ing_sendgrid_call *call;
    struct pr_arena arena;
    json_t *given, *kept; /* the body; what is freed at the end */
    json_t *answer;
    /* From the path. */
    const char *cause;
    struct pr_slice list, address; /* the list is empty for all mail */
};

static unsigned refuse(struct answering *a, unsigned status, const char *fault)
{
    a->call->fault = fault;
    return status;
}

static json_t *keep(struct answering *a, json_t *value)
{
    if (value != NULL)
        (void)json_array_append_new(a->kept, value);
    return value;
}

/* Takes the body, which may be NULL. */
static json_t *ask(struct answering *a, const char *method, struct pr_slice target, json_t *body)
{
    struct pr_buf text = {0};
    if (body != NULL)
        pr_tree_write(keep(a, body), &text);
    return keep(a, a->call->ask(a->call->data, method, target, pr_arena_take(&a->arena, &text)));
}

static uint64_t parameter(const struct answering *a, const char *name, uint64_t usual)
{
    uint64_t n;
    for (size_t i = 0; i < a->call->n_parameters; i++)
        if (pr_slice_eq_str(a->call->parameters[i].name, name) &&
            pr_parse_u64(a->call->parameters[i].value, UINT32_MAX, &n) == 0)
            return n;
    return usual;
}

static json_int_t group_of(const json_t *o, const char *key)
{
    return pr_mail_list_group(pr_slice_str(pr_tree_text(o, key)));
}

/* ---- groups ---- */

static json_t *as_group(const json_t *list)
{
    return json_pack("{s:I,s:s,s:s,s:b}", "id", group_of(list, "label"), "name", pr_tree_text(list, "title"),
                     "description", pr_tree_text(list, "description"), "is_default", false);
}

static json_t *all_groups(struct answering *a)
{
    json_t *page = ask(a, "GET", PR_SLICE_LIT("/api/v2/lists?limit=1000"), NULL), *groups = keep(a, json_array()),
           *list;
    size_t i;
    json_array_foreach (json_object_get(page, "lists"), i, list)
        if (group_of(list, "label") != 0)
            (void)json_array_append_new(groups, as_group(list));
    pr_tree_sort(groups, pr_tree_by_members, "id");
    return page == NULL ? NULL : groups;
}

static unsigned list_groups(struct answering *a)
{
    json_t *groups = all_groups(a);
    json_int_t wanted = (json_int_t)parameter(a, "id", 0);
    for (size_t i = json_array_size(groups); wanted != 0 && i-- > 0;)
        if (pr_tree_number(json_array_get(groups, i), "id") != wanted)
            (void)json_array_remove(groups, i);
    a->answer = groups;
    return groups == NULL ? 0 : 200;
}

static json_t *fields_of(const json_t *given)
{
    return json_pack("{s:O*,s:O*}", "title", json_object_get(given, "name"), "description",
                     json_object_get(given, "description"));
}

static unsigned give_group(struct answering *a, const json_t *list, unsigned status)
{
    a->answer = keep(a, as_group(list));
    return list == NULL ? 0 : status;
}

/* The number follows the clock, because that of a deleted group still has its unsubscribes. */
static unsigned add_group(struct answering *a)
{
    const json_t *groups = all_groups(a);
    if (groups == NULL)
        return 0;
    json_int_t last = pr_tree_number(json_array_get(groups, json_array_size(groups) - 1), "id");
    json_t *fields = fields_of(a->given);
    pr_tree_put(
        fields, "label",
        json_sprintf(MAIL_GROUP_LIST "%lld", PR_MAX(last + 1, (json_int_t)(a->call->now.ms / 1000) - FIRST_GROUP_S)));
    return give_group(a, ask(a, "POST", PR_SLICE_LIT("/api/v2/lists"), fields), 201);
}

static json_t *ask_group(struct answering *a, const char *method, json_t *body)
{
    return ask(
        a, method,
        pr_arena_format(&a->arena, "/api/v2/lists/%.*s/%.*s", PR_SLICE_ARG(a->call->tenant), PR_SLICE_ARG(a->list)),
        body);
}

static unsigned show_group(struct answering *a) { return give_group(a, ask_group(a, "GET", NULL), 200); }
static unsigned change_group(struct answering *a)
{
    return give_group(a, ask_group(a, "PATCH", fields_of(a->given)), 201);
}
static unsigned delete_group(struct answering *a) { return ask_group(a, "DELETE", NULL) == NULL ? 0 : 204; }

/* ---- entries ---- */

enum scope { OF_LIST, OF_GROUPS };

static bool is_wanted(const struct answering *a, const json_t *entry, enum scope scope)
{
    uint64_t at = (uint64_t)pr_tree_number(entry, "since_ms") / 1000;
    if (at < parameter(a, "start_time", 0) || at > parameter(a, "end_time", UINT64_MAX))
        return false;
    return scope == OF_GROUPS ? group_of(entry, "list") != 0 : pr_slice_ieq_str(a->list, pr_tree_text(entry, "list"));
}

/* Those with the cause of the path, and with its address if it has one. NULL: `ask` has failed. */
static json_t *find(struct answering *a, enum scope scope)
{
    json_t *found = keep(a, json_array()), *entry;
    uint64_t skip = parameter(a, "offset", 0), most = parameter(a, "limit", UINT64_MAX);
    struct pr_buf target = {0};
    const char *cursor = "";
    size_t i;
    do {
        pr_buf_clear(&target);
        pr_buf_printf(&target, "/api/v2/suppressions?limit=%d&cause=%s%s%s%s", PAGE, a->cause,
                      cursor[0] != '\0' ? "&cursor=" : "", cursor, a->address.len > 0 ? "&address=" : "");
        pr_percent_encode(a->address, &target);
        json_t *page = a->call->ask(a->call->data, "GET", pr_buf_slice(&target), PR_SLICE_LIT(""));
        json_array_foreach (json_object_get(page, "suppressions"), i, entry) {
            if (!is_wanted(a, entry, scope) || json_array_size(found) == most)
                continue;
            if (skip == 0)
                (void)json_array_append(found, entry);
            skip -= skip > 0;
        }
        cursor = pr_arena_cstr(&a->arena, pr_slice_str(pr_tree_text(page, "next")));
        found = page == NULL ? NULL : found;
        json_decref(page);
    } while (cursor[0] != '\0' && json_array_size(found) < most);
    pr_buf_fini(&target);
    return found;
}

static json_t *addresses_of(struct answering *a, const json_t *entries)
{
    json_t *addresses = keep(a, json_array());
    for (size_t i = 0; i < json_array_size(entries); i++)
        (void)json_array_append(addresses, json_object_get(json_array_get(entries, i), "address"));
    return addresses;
}

static unsigned list_addresses(struct answering *a)
{
    const json_t *found = find(a, OF_LIST);
    a->answer = addresses_of(a, found);
    return found == NULL ? 0 : 200;
}

static unsigned list_entries(struct answering *a)
{
    json_t *found = find(a, OF_LIST), *e;
    size_t i;
    a->answer = keep(a, json_array());
    json_array_foreach (found, i, e) {
        json_t *o = json_pack("{s:s,s:I}", "email", pr_tree_text(e, "address"), "created",
                              pr_tree_number(e, "since_ms") / 1000);
        if (strcmp(a->cause, "bounce") == 0)
            (void)json_object_update_new(
                o, json_pack("{s:s,s:s}", "reason", pr_tree_text(e, "reason"), "status", "5.1.1"));
        (void)json_array_append_new(a->answer, o);
    }
    return found == NULL ? 0 : 200;
}

/* Blocks suppress nobody, and an invalid address counts as a bounce. */
static unsigned list_nothing(struct answering *a)
{
    a->answer = keep(a, json_array());
    return 200;
}

static unsigned show_global(struct answering *a)
{
    const json_t *found = find(a, OF_LIST);
    a->answer = keep(a, json_pack("{s:O*}", "recipient_email", json_object_get(json_array_get(found, 0), "address")));
    return found == NULL ? 0 : 200;
}

static const json_t *with_number(const json_t *all, json_int_t id, bool of_entries)
{
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *o = json_array_get(all, i);
        if ((of_entries ? group_of(o, "list") : pr_tree_number(o, "id")) == id)
            return o;
    }
    return NULL;
}

static unsigned list_leavers(struct answering *a)
{
    json_t *groups = all_groups(a), *found = groups == NULL ? NULL : find(a, OF_GROUPS), *e;
    size_t i;
    a->answer = keep(a, json_array());
    json_array_foreach (found, i, e)
        (void)json_array_append_new(a->answer,
                                    json_pack("{s:s,s:I,s:s,s:I}", "email", pr_tree_text(e, "address"), "group_id",
                                              group_of(e, "list"), "group_name",
                                              pr_tree_text(with_number(groups, group_of(e, "list"), false), "name"),
                                              "created_at", pr_tree_number(e, "since_ms") / 1000));
    return found == NULL ? 0 : 200;
}

static unsigned list_choices(struct answering *a)
{
    json_t *groups = all_groups(a), *found = groups == NULL ? NULL : find(a, OF_GROUPS), *g;
    size_t i;
    json_array_foreach (groups, i, g)
        pr_tree_put(g, "suppressed", json_boolean(with_number(found, pr_tree_number(g, "id"), true) != NULL));
    a->answer = keep(a, json_pack("{s:O*}", "suppressions", groups));
    return found == NULL ? 0 : 200;
}

/* NULL: it is not a list of addresses. */
static json_t *given_addresses(const struct answering *a, const char *member)
{
    json_t *all = json_object_get(a->given, member), *one;
    size_t i;
    json_array_foreach (all, i, one)
        if (!pr_mail_suppression_address_valid(ing_dialect_text(one)))
            return NULL;
    return json_array_size(all) > 0 ? all : NULL;
}

static const char no_recipients[] = "recipient_emails must be a list of addresses";

static unsigned search(struct answering *a)
{
    json_t *all = given_addresses(a, "recipient_emails"), *one;
    size_t i;
    a->answer = keep(a, json_array());
    json_array_foreach (all, i, one) {
        a->address = ing_dialect_text(one);
        const json_t *found = find(a, OF_LIST);
        if (found == NULL)
            return 0;
        if (json_array_size(found) > 0)
            (void)json_array_append(a->answer, one);
    }
    return all == NULL ? refuse(a, 400, no_recipients) : 200;
}

static json_t *change(struct answering *a, const char *action, json_t *addresses)
{
    json_t *body = json_pack("{s:s,s:s,s:O,s:s*}", "action", action, "cause", a->cause, "addresses", addresses, "list",
                             a->list.len > 0 ? a->list.ptr : NULL);
    /* Or the end of a global unsubscribe would end those of groups too. */
    if (strcmp(action, "remove") == 0 && a->list.len == 0 && strcmp(a->cause, "unsubscribe") == 0)
        pr_tree_put(body, "exact", json_true());
    return ask(a, "POST", PR_SLICE_LIT("/api/v2/suppressions"), body);
}

static unsigned add_entries(struct answering *a)
{
    json_t *all = given_addresses(a, "recipient_emails");
    if (all == NULL)
        return refuse(a, 400, no_recipients);
    a->answer = keep(a, json_pack("{s:O}", "recipient_emails", all));
    return change(a, "add", all) == NULL ? 0 : 201;
}

static unsigned remove_entry(struct answering *a)
{
    const json_t *found = find(a, OF_LIST);
    if (json_array_size(found) == 0)
        return found == NULL                          ? 0
               : strcmp(a->cause, "unsubscribe") == 0 ? 204
                                                      : refuse(a, 404, "the address is not on this list");
    if (change(a, "remove", addresses_of(a, found)) == NULL || (found = find(a, OF_LIST)) == NULL)
        return 0;
    return json_array_size(found) == 0 ? 204 : refuse(a, 403, "only the operator can remove this address");
}

static unsigned remove_entries(struct answering *a)
{
    json_t *all = given_addresses(a, "emails");
    if (pr_tree_flag(a->given, "delete_all") == (all != NULL))
        return refuse(a, 400, "give either delete_all, or emails as a list of addresses");
    if (all == NULL) {
        const json_t *found = find(a, OF_LIST);
        if (found == NULL)
            return 0;
        all = addresses_of(a, found);
    }
    for (size_t i = 0; i < json_array_size(all);) {
        json_t *part = keep(a, json_array());
        while (i < json_array_size(all) && json_array_size(part) < PAGE)
            (void)json_array_append(part, json_array_get(all, i++));
        if (change(a, "remove", part) == NULL)
            return 0;
    }
    return 204;
}

/* ---- paths ---- */

/* "#" is the number of a group, and "@" an address. The first that fits counts. */
static const struct route {
    const char *method, *path, *cause;
    unsigned (*answer)(struct answering *a);
} routes[] = {
    {"GET", "asm/groups", NULL, list_groups},
    {"POST", "asm/groups", NULL, add_group},
    {"GET", "asm/groups/#", NULL, show_group},
    {"PATCH", "asm/groups/#", NULL, change_group},
    {"DELETE", "asm/groups/#", NULL, delete_group},
    {"GET", "asm/groups/#/suppressions", "unsubscribe", list_addresses},
    {"POST", "asm/groups/#/suppressions", "unsubscribe", add_entries},
    {"POST", "asm/groups/#/suppressions/search", "unsubscribe", search},
    {"DELETE", "asm/groups/#/suppressions/@", "unsubscribe", remove_entry},
    {"GET", "asm/suppressions", "unsubscribe", list_leavers},
    {"POST", "asm/suppressions/global", "unsubscribe", add_entries},
    {"GET", "asm/suppressions/global/@", "unsubscribe", show_global},
    {"DELETE", "asm/suppressions/global/@", "unsubscribe", remove_entry},
    {"GET", "asm/suppressions/@", "unsubscribe", list_choices},
    {"GET", "suppression/unsubscribes", "unsubscribe", list_entries},
    {"GET", "suppression/bounces", "bounce", list_entries},
    {"GET", "suppression/bounces/@", "bounce", list_entries},
    {"DELETE", "suppression/bounces", "bounce", remove_entries},
    {"DELETE", "suppression/bounces/@", "bounce", remove_entry},
    {"GET", "suppression/spam_reports", "complaint", list_entries},
    {"GET", "suppression/spam_reports/@", "complaint", list_entries},
    {"DELETE", "suppression/spam_reports", "complaint", remove_entries},
    {"DELETE", "suppression/spam_reports/@", "complaint", remove_entry},
    {"GET", "suppression/blocks", NULL, list_nothing},
    {"GET", "suppression/blocks/@", NULL, list_nothing},
    {"GET", "suppression/invalid_emails", NULL, list_nothing},
    {"GET", "suppression/invalid_emails/@", NULL, list_nothing},
};

static bool fits(struct answering *a, const struct route *r)
{
    struct pr_slice pattern = pr_slice_str(r->path), path = a->call->path;
    bool same = pr_slice_eq_str(a->call->method, r->method);
    uint32_t id = 0;
    a->cause = r->cause;
    a->list = a->address = PR_SLICE_LIT("");
    while (same && pattern.len > 0) {
        struct pr_slice wanted = pr_slice_cut(pattern, '/', &pattern);
        if (pr_slice_eq_str(wanted, "@")) { /* it may have a slash */
            a->address = path;
            return pr_mail_suppression_address_valid(path);
        }
        struct pr_slice segment = pr_slice_cut(path, '/', &path);
        same = pr_slice_eq_str(wanted, "#") ? pr_parse_u32(segment, UINT32_MAX, &id) == 0 && id > 0
                                            : pr_slice_eq(wanted, segment);
        if (id > 0)
            a->list = pr_arena_format(&a->arena, MAIL_GROUP_LIST "%u", id);
    }
    return same && path.len == 0;
}

unsigned ing_sendgrid_answer(struct ing_sendgrid_call *call, struct pr_buf *out)
{
    struct answering a = {call, .given = pr_tree_parse(call->body), .kept = json_array()};
    const struct route *r = routes, *end = routes + PR_ARRAY_LEN(routes);
    while (r < end && !fits(&a, r))
        r++;
    unsigned status = r == end ? refuse(&a, 404, "there is no such call, group or address")
                      : call->body.len > 0 && !json_is_object(a.given)
                          ? refuse(&a, 400, "the body must be a JSON object")
                          : r->answer(&a);
    if (status == 200 || status == 201)
        pr_tree_write(a.answer, out);
    json_decref(a.given);
    json_decref(a.kept);
    pr_arena_fini(&a.arena);
    return status;
}
