/* POST /api/v1/actions and /api/v1/flush: operators' actions on messages. */
#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/json/read.h"
#include "common/json/tree.h"
#include "common/mail/address.h"
#include "common/net/problems.h"
#include "scheduler/api/api.h"
#include "scheduler/api/audit/request.h"
#include "scheduler/api/destinations/resolve.h"
#include "scheduler/api/destinations/backoffs.h"
#include "scheduler/api/names/terms.h"
#include "scheduler/api/queue/action.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/state/readdress.h"

enum { REDIRECT_MAX = 100 };

static const char *const actions[] = {
    [ADMIN_RETRY] = "retry",
    [ADMIN_HOLD] = "hold",
    [ADMIN_RELEASE] = "release",
    [ADMIN_DELETE] = "delete",
    [ADMIN_BOUNCE] = "bounce",
    [ADMIN_REDIRECT] = "redirect",
    [ADMIN_REQUEUE] = "requeue",
};

static struct pr_slice text_of(json_t *object, const char *key)
{
    return pr_slice_str(json_string_value(json_object_get(object, key)));
}

/* Accepts only conditions with a value. An empty one, or one of the wrong type, would match all messages, and "all" has
 * its own member: an unset variable in a script must not delete the queue. */
static int read_filter(json_t *object, struct api_filter *f)
{
    static const char *const texts[] = {"domain", "destination", "sender", "recipient", "state", "tenant", "campaign"};
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value) {
        json_int_t seconds = strcmp(key, "older_than_s") == 0 ? json_integer_value(value) : 0;
        bool good = seconds > 0 && seconds <= UINT32_MAX;
        for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
            good = good || (strcmp(key, texts[i]) == 0 && json_string_length(value) > 0);
        if (!good)
            return PR_EPARSE;
    }
    const char *state = json_string_value(json_object_get(object, "state"));
    *f = (struct api_filter){
        .domain = text_of(object, "domain"),
        .destination = text_of(object, "destination"),
        .sender = text_of(object, "sender"),
        .recipient = text_of(object, "recipient"),
        .tenant = text_of(object, "tenant"),
        .campaign = text_of(object, "campaign"),
        .by_state = state != NULL,
        .older_than_ms = (uint64_t)json_integer_value(json_object_get(object, "older_than_s")) * 1000,
    };
    if (json_object_size(object) == 0)
        return PR_EPARSE;
    return state == NULL ? 0 : sched_api_state_parse(state, &f->state);
}

/* Selects the listed ids that exist, each once. */
static int select_listed(struct node *n, json_t *ids, struct action *x, struct pr_http_response *out)
{
    size_t i;
    int rc = 0;
    json_t *item, *seen = json_object();
    json_array_foreach(ids, i, item) {
        struct pr_arena arena = {0};
        struct qread_msg msg;
        uint32_t shard;
        uint64_t id;
        char text[WIRE_QUEUE_ID_LEN + 1];
        rc = sched_api_parse_id(n, pr_slice_str(json_string_value(item)), &shard, &id, out);
        if (rc != 0)
            break;
        pr_wire_queue_id_format(shard, id, text);
        if (json_object_get(seen, text) != NULL)
            continue;
        (void)json_object_set_new(seen, text, json_true());
        struct api_row row;
        bool visible = sched_api_holds(n, shard) && sched_tenant_owns(n, x->tenant, shard, id);
        int read = visible ? pr_qread_message(sched_shard_stage(n->replicas.of[shard]), id, &arena, &msg) : PR_ENOTFOUND;
        if (read == 0 && (read = sched_api_read_row(n->replicas.of[shard], &msg, &arena, &row)) == 0)
            sched_action_add(x, &row);
        pr_arena_fini(&arena);
        if (read == PR_ECORRUPT || read == PR_EIO) {
            sched_api_error_reply(out, rc = read);
            break;
        }
    }
    json_decref(seen);
    return rc;
}

static uint64_t hash_of(const json_t *filter, struct pr_slice tenant)
{
    char *text = json_dumps(filter, JSON_COMPACT | JSON_SORT_KEYS);
    uint64_t hash = pr_hash(pr_slice_str(text), pr_hash(tenant, 0));
    pr_free(text);
    return hash;
}

static int select_messages(struct node *n, json_t *body, struct action *x, struct pr_http_response *out)
{
    json_t *ids = json_object_get(body, "ids"), *filter = json_object_get(body, "filter");
    struct api_filter f = {.by_state = false};
    int ways = (ids != NULL) + (filter != NULL) + json_is_true(json_object_get(body, "all"));
    json_t *selection = json_object_get(body, "selection");
    if (ways == 1 && json_is_array(ids))
        return select_listed(n, ids, x, out);
    if (ways != 1 || ids != NULL || (filter != NULL && (!json_is_object(filter) || read_filter(filter, &f) != 0))) {
        pr_http_error(out, 400, "bad_selection",
                      "give one of \"ids\": [...], \"filter\": {domain, destination, sender, recipient, tenant, campaign, state, older_than_s}, none of them empty, "
                      "and \"all\": true");
        return PR_EPARSE;
    }
    /* It may come from "$user@shop.example" with an unset variable. */
    if (!x->dry_run && selection == NULL && (sched_term_is_domain(f.recipient) || sched_term_is_domain(f.sender))) {
        pr_http_error(out, 400, "bad_selection",
                      "an address without a local part selects its whole domain: confirm a preview first, or filter by domain");
        return PR_EPARSE;
    }
    x->filter_hash = hash_of(filter, x->tenant);
    if (x->tenant.len > 0)
        f.tenant = x->tenant;
    f.since_ms = sched_tenant_since_ms(n, x->req);
    int rc = sched_action_select(x, &f, json_object_get(body, "cursor"), selection);
    if (rc == PR_EINVAL)
        pr_http_error(out, 400, "bad_selection", "selection must be that of a dry run with the same filter");
    else if (rc != 0)
        pr_http_error(out, 400, "bad_cursor", "cursor must be {} at first, and is then updated with each answer's cursor");
    return rc;
}

static void write_outcome(struct pr_buf *b, const struct action *x)
{
    pr_json(b, J_OPEN_OBJECT(NULL), J_UINT("matched", x->matched), J_UINT("changed", x->changed), J_UINT("busy", x->busy),
            J_IF(x->dry_run, J_UINT("recipients", x->recipients)), J_UINT("changed_recipients", x->changed_recipients),
            J_UINT("ending", x->ending), J_IF(x->expired > 0, J_UINT("expired", x->expired)),
            J_UINT("others", x->others), J_IF(x->too_soon > 0, J_UINT("too_soon", x->too_soon)),
            J_SLICE_IF("problem", pr_buf_slice(&x->problem)), J_OPEN_ARRAY("sample"));
    for (size_t i = 0; i < x->n_sample; i++)
        pr_json(b, J_STR(NULL, x->sample[i]));
    pr_json(b, J_CLOSE_ARRAY);
    if (x->in_steps)
        sched_action_write_cursor(x, b);
    if (x->dry_run && x->by_filter)
        sched_action_write_selection(x, b);
    pr_json(b, J_CLOSE_OBJECT, J_END_LINE);
}

/* Writes " of domain held.example, state held", because a few sample ids do not show what else was selected. */
static void say_selection(const json_t *body, struct pr_buf *out)
{
    const char *key, *between = " of ";
    json_t *value;
    if (json_is_true(json_object_get(body, "all")))
        pr_buf_str(out, " of all");
    json_object_foreach(json_object_get(body, "filter"), key, value) {
        pr_buf_printf(out, "%s%s ", between, key);
        if (json_is_integer(value))
            pr_buf_printf(out, "%lld", (long long)json_integer_value(value));
        else
            pr_buf_str(out, json_string_value(value));
        between = ", ";
    }
}

static void audit_action(struct node *n, const struct pr_http_request *req, json_t *body, const struct action *x,
                         unsigned status)
{
    struct pr_buf act = {0}, target = {0}, sample = {0};
    size_t i;
    json_t *address;
    pr_buf_printf(&act, "message %s", pr_tree_text(body, "action"));
    json_array_foreach(json_object_get(body, "to"), i, address)
        pr_buf_printf(&act, "%s%s", i == 0 ? " to " : ",", json_string_value(address));
    say_selection(body, &target);
    for (i = 0; i < x->n_sample; i++)
        pr_buf_printf(&sample, "%s%s", i == 0 ? "" : " ", x->sample[i]);
    char *token = json_dumps(json_object_get(body, "selection"), JSON_COMPACT | JSON_SORT_KEYS);
    uint64_t counts[] = {x->changed + x->ending, x->matched, x->changed_recipients};
    const struct wire_audit part = {.act = pr_buf_slice(&act), .target = pr_buf_slice(&target), .reason = text_of(body, "reason"),
                                    .status = status, .form = AUDIT_MESSAGES, .counts = {PR_ARRAY_LEN(counts), counts},
                                    .sample = pr_buf_slice(&sample), .about = text_of(json_object_get(body, "filter"), "tenant")};
    sched_api_audit_counted(n, req, part, pr_slice_str(token));
    pr_free(token);
    pr_buf_fini(&sample);
    pr_buf_fini(&act);
    pr_buf_fini(&target);
}

static void run_action(struct node *n, const struct pr_http_request *req, json_t *body, enum admin_action action,
                       struct pr_http_response *out)
{
    struct sched_api_caller caller;
    sched_api_caller(n, req, &caller);
    struct action x = {.node = n, .req = req, .action = action, .tenant = sched_api_tenant(req), .who = pr_buf_cstr(&caller.who),
                       .reason = pr_tree_text(body, "reason"), .to = json_object_get(body, "to"), .dry_run = pr_tree_flag(body, "dry_run")};
    sched_action_init(&x);
    if (select_messages(n, body, &x, out) == 0) {
        int rc = sched_action_run(&x);
        if (rc == 0)
            write_outcome(&out->body, &x);
        else
            sched_api_error_reply(out, rc);
        if (!x.dry_run && x.too_soon > 0)
            pr_problem_over_share(n->log, x.tenant, "retries");
        /* Clients ask all nodes, and most of them have no matching message, so do not log those. */
        if (x.changed > 0 || (!x.dry_run && x.matched > 0))
            audit_action(n, req, body, &x, rc == 0 ? 200 : out->status);
    }
    sched_action_fini(&x);
    sched_api_caller_fini(&caller);
}

/* "to" is required for a redirect, and not allowed otherwise. */
static bool recipients_ok(json_t *to, enum admin_action action)
{
    size_t i;
    json_t *item;
    if (action != ADMIN_REDIRECT)
        return to == NULL;
    json_array_foreach(to, i, item) {
        struct mail_address a;
        struct pr_slice rest;
        if (!json_is_string(item) || i == REDIRECT_MAX ||
            pr_mail_address_parse(pr_slice_str(json_string_value(item)), MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8,
                                  &a, &rest) != 0 ||
            rest.len > 0)
            return false;
    }
    return json_array_size(to) > 0;
}

/* Returns the first member that is not in `known`, a list of words; NULL: none. */
static const char *unknown_member(json_t *body, const char *known)
{
    const char *key;
    json_t *value;
    json_object_foreach(body, key, value) {
        if (!pr_has_word(pr_slice_str(known), pr_slice_str(key)))
            return key;
    }
    return NULL;
}

/* Removes null members, which programs write for unset values. Not inside a filter, where null may come from an empty
 * variable and would match everything. */
static void drop_nulls(json_t *body)
{
    const char *key;
    json_t *value;
    void *next;
    json_object_foreach_safe(body, next, key, value)
        if (json_is_null(value))
            (void)json_object_del(body, key);
}

/* Programs whose numbers are all floating point write 60.0 for 60. */
static void make_whole(json_t *object)
{
    enum { EXACT = 1 << 30 };
    const char *key;
    json_t *value;
    void *next;
    json_object_foreach_safe(object, next, key, value) {
        double d = json_real_value(value);
        if (json_is_object(value))
            make_whole(value);
        else if (json_is_real(value) && d >= -EXACT && d <= EXACT && d == (double)(json_int_t)d)
            (void)json_object_set_new(object, key, json_integer((json_int_t)d));
    }
}

json_t *sched_api_read_json(const struct pr_http_request *req, const char *known, struct pr_http_response *out)
{
    struct pr_slice text = pr_http_body(req);
    json_error_t error;
    json_t *body = pr_tree_read(text.len == 0 ? PR_SLICE_LIT("{}") : text, JSON_REJECT_DUPLICATES, &error);
    const char *unknown = json_is_object(body) ? unknown_member(body, known) : NULL;
    if (unknown == NULL)
        drop_nulls(body);
    make_whole(body);
    json_t *dry_run = json_object_get(body, "dry_run"), *reason = json_object_get(body, "reason");
    if (body == NULL)
        pr_http_error(out, 400, "bad_json", "line %d, column %d: %s", error.line, error.column, error.text);
    else if (!json_is_object(body))
        pr_http_error(out, 400, "bad_json", "the body must be a JSON object");
    else if (unknown != NULL)
        pr_http_error(out, 400, "unknown_member", "unknown field \"%s\"; valid fields are: %s", unknown, known);
    else if (dry_run != NULL && !json_is_boolean(dry_run))
        pr_http_error(out, 400, "bad_dry_run", "dry_run must be true or false");
    else if (reason != NULL && !json_is_string(reason))
        pr_http_error(out, 400, "bad_reason", "reason is a text");
    else
        return body;
    json_decref(body);
    return NULL;
}

/* Without the settings it would deliver to addresses that nobody has. */
static bool can_rewrite(struct node *n, struct pr_http_response *out)
{
    struct pr_config *c = sched_node_config(n);
    const struct pr_conf_lost *l = pr_config_lost_rewrite(c);
    if (l != NULL)
        pr_http_error(out, 409, "no_rewrite", "this scheduler runs without %s, which decides how addresses are rewritten: correct the configuration and reload",
                      l->setting);
    pr_config_unref(c);
    return l == NULL;
}

/* A tenant must not undo an operator's hold, or get round the checks of the ingress with new recipients. */
static bool refuse_tenant(const struct pr_http_request *req, json_t *body, enum admin_action action, struct pr_http_response *out)
{
    if (sched_api_tenant(req).len == 0 || action == ADMIN_RETRY || action == ADMIN_DELETE || action == ADMIN_BOUNCE)
        return sched_tenant_refuse_other(req, text_of(json_object_get(body, "filter"), "tenant"), out);
    pr_http_error(out, 403, "operators_only", "action: with a tenant's credential it must be retry, delete or bounce");
    return true;
}

void sched_api_actions(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    json_t *body = sched_api_read_json(req, "action ids filter all to dry_run reason cursor selection", out);
    if (body == NULL)
        return;
    enum admin_action action = (enum admin_action)pr_name_index(text_of(body, "action"), actions, PR_ARRAY_LEN(actions));
    if (action == PR_ARRAY_LEN(actions))
        pr_http_error(out, 400, "bad_action", "action must be retry, hold, release, delete, bounce, redirect or requeue");
    else if (!recipients_ok(json_object_get(body, "to"), action))
        pr_http_error(out, 400, "bad_recipients", "redirect, and only that, needs \"to\": 1 to %d addresses", REDIRECT_MAX);
    else if (!refuse_tenant(req, body, action, out) && (action != ADMIN_REQUEUE || can_rewrite(data, out)))
        run_action(data, req, body, action, out);
    json_decref(body);
}

/* ---- flush ---- */

/* For the shards that this node leads: counts the messages, and adds where they go to `routed`. */
static int flush_shards(struct node *n, const char *destination, bool dry_run, struct name_set *routed,
                        uint64_t *ret_messages)
{
    int rc = 0;
    for (uint32_t s = 0; s < n->replicas.end && rc == 0; s++) {
        if (!sched_api_holds(n, s))
            continue;
        struct admin_request *r = sched_admin_request_new(ADMIN_FLUSH);
        r->destination = destination == NULL ? NULL : pr_strdup(destination);
        r->dry_run = dry_run;
        rc = sched_admin_request_run(n->replicas.of[s], r, API_TIMEOUT_MS);
        *ret_messages += rc == 0 ? r->changed : 0;
        for (size_t i = 0; rc == 0 && i < r->n_sites; i++)
            sched_name_set_add(routed, r->sites[i].destination);
        sched_admin_request_unref(r);
    }
    return rc;
}

/* Back-offs end before the mail is tried, or deliverers would defer it again. */
static int flush(struct node *n, const struct pr_http_request *req, const char *destination, bool dry_run,
                 uint64_t *ret_messages, bool *ret_mx_unknown)
{
    struct name_set names = {0};
    if (destination != NULL) {
        sched_name_set_add(&names, pr_slice_str(destination));
        struct pr_buf resolved = {0};
        *ret_mx_unknown = sched_api_resolve(n, req, pr_slice_str(destination), &resolved) == RESOLVED_UNKNOWN;
        sched_name_set_add(&names, pr_buf_slice(&resolved));
        pr_buf_fini(&resolved);
    }
    int rc = flush_shards(n, destination, true, &names, ret_messages);
    if (rc == 0 && !dry_run) {
        if (destination == NULL)
            sched_backoffs_end_everywhere(n, req);
        else
            sched_backoffs_end(n, req, &names);
        rc = flush_shards(n, destination, false, &names, &(uint64_t){0});
    }
    sched_name_set_fini(&names);
    return rc;
}

static void run_flush(struct node *n, const struct pr_http_request *req, json_t *body, const char *destination,
                      struct pr_http_response *out)
{
    bool dry_run = json_is_true(json_object_get(body, "dry_run"));
    uint64_t messages = 0;
    bool mx_unknown = false;
    int rc = flush(n, req, destination, dry_run, &messages, &mx_unknown);
    if (rc == 0)
        pr_json(&out->body, J_OBJECT(NULL, J_UINT("messages", messages), J_IF(mx_unknown, J_BOOL("mx_unknown", true))),
                J_END_LINE);
    else
        sched_api_error_reply(out, rc);
    if (!dry_run)
        sched_api_audit(n, req, "flush", pr_slice_str(destination == NULL ? "*" : destination), text_of(body, "reason"),
                        out->status);
}

void sched_api_flush(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    json_t *body = sched_api_read_json(req, "destination dry_run reason", out),
           *named = json_object_get(body, "destination");
    struct pr_buf name = {0};
    if (body == NULL)
        return;
    struct pr_config *c = sched_node_config(data);
    bool all = named == NULL || strcmp(pr_tree_text(body, "destination"), "*") == 0;
    if (all || sched_api_destination_named(c, pr_tree_text(body, "destination"), false, &name, out) == 0) {
        (void)sched_readdress_hosted_name(c, &name);
        run_flush(data, req, body, all ? NULL : pr_buf_cstr(&name), out);
    }
    pr_config_unref(c);
    pr_buf_fini(&name);
    json_decref(body);
}
