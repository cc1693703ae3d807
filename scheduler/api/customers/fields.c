#include "scheduler/api/customers/fields.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/conf/consumers.h"
#include "common/conf/parse/value.h"
#include "common/customers/credential.h"
#include "common/customers/rights.h"
#include "common/handlebars/handlebars.h"
#include "common/mail/heard.h"
#include "common/mail/protections.h"
#include "common/mail/text.h"
#include "scheduler/events/webhook_request.h"
#include "scheduler/events/webhooks/guard.h"

enum {
    QUOTED_MAX = 64,
    HOUR_MS = 3600000,
    CONNECTIONS_MAX = 10000,
    SUBJECT_MAX = 10000,
    TITLE_MAX = 100,
    DESCRIPTION_MAX = 250,
    DONE_URL_MAX = 2000,
    SECRET_MIN = 16,
    SECRET_MAX = 1024,
    BATCH_EVENTS_MAX = 1000
};

/* One member of the JSON. */
struct given {
    const struct field_reader *r;
    const char *field;
    json_t *value; /* NULL: it is to be reset */
};
#define BAD(g, ...) sched_customer_refuse((g)->r->fault, CUSTOMER_BAD((g)->r->at, (g)->field), __VA_ARGS__)

bool sched_field_text(const struct field_reader *r, const json_t *value, const char *field, struct pr_slice *ret)
{
    *ret = pr_slice(json_string_value(value), json_string_length(value));
    if (value != NULL && !json_is_null(value) && !json_is_string(value))
        return sched_customer_refuse(r->fault, CUSTOMER_BAD(r->at, field), "it must be a string");
    return true;
}

bool sched_field_flag(const struct field_reader *r, const json_t *value, const char *field, bool usual, bool *ret)
{
    *ret = json_is_boolean(value) ? json_is_true(value) : usual;
    if (value != NULL && !json_is_null(value) && !json_is_boolean(value))
        return sched_customer_refuse(r->fault, CUSTOMER_BAD(r->at, field), "it must be true or false");
    return true;
}

/* Parses a text as the configuration does. Without a value *ret stays as it is. */
static bool read_item(const struct given *g, const struct conf_item *item, const char *like, void *ret)
{
    const struct conf_input in = {.text = pr_slice(json_string_value(g->value), json_string_length(g->value))};
    struct conf_fault why = {0};
    pr_assert(item != NULL);
    if (g->value == NULL)
        return true;
    if (in.text.len == 0 || in.text.len > QUOTED_MAX || !pr_no_controls(in.text))
        return BAD(g, "it must be a string like \"%s\", or null", like);
    bool good = pr_conf_value_parse(item, &in, g->r->arena, ret, &why) == 0 ||
                BAD(g, "%s%s%s", pr_buf_cstr(&why.message), why.hint.len > 0 ? "; " : "", pr_buf_cstr(&why.hint));
    pr_conf_fault_fini(&why);
    return good;
}

static bool read_setting(const struct given *g, const char *path, const char *like, void *ret)
{
    return read_item(g, pr_conf_schema_find(&pr_conf_schema, path), like, ret);
}

/* ---- tenants ---- */

static bool read_count(const struct given *g, uint64_t most, uint64_t *ret)
{
    double n = json_number_value(g->value); /* some programs write 5.0 for 5 */
    if ((g->value != NULL && !json_is_number(g->value)) || n < 0 || n > (double)most || n > (double)(uint64_t)n)
        return BAD(g, "it must be a whole number from 0 to %llu", (unsigned long long)most);
    *ret = (uint64_t)n;
    return true;
}

static bool read_connections(const struct given *g, struct cust_object *o)
{
    uint64_t n = 0;
    bool good = read_count(g, CONNECTIONS_MAX, &n);
    o->as_tenant.connections = (uint32_t)n;
    return good;
}

static void write_connections(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OR_NULL(o->as_tenant.connections != 0, J_UINT(key, o->as_tenant.connections)));
}

static bool read_any_rate(const struct given *g, const char *path, const char *like, struct cust_rate *ret)
{
    struct pr_rate rate = {0};
    bool good = read_setting(g, path, like, &rate);
    *ret = (struct cust_rate){rate.count, rate.count == 0 ? 0 : rate.per_ms};
    return good;
}

static void write_any_rate(struct cust_rate rate, const char *key, struct pr_buf *out)
{
    struct pr_buf text = {0};
    pr_conf_rate_text(&(struct pr_rate){rate.count, rate.per_ms}, &text);
    pr_json(out, J_OR_NULL(rate.count != 0, J_SLICE(key, pr_buf_slice(&text))));
    pr_buf_fini(&text);
}

static bool read_rate(const struct given *g, struct cust_object *o)
{
    return read_any_rate(g, "tenants[].rate", "100/min", &o->as_tenant.rate);
}

static void write_rate(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_any_rate(o->as_tenant.rate, key, out);
}

static bool read_quota(const struct given *g, struct cust_object *o)
{
    struct cust_rate *quota = &o->as_tenant.quota;
    if (!read_any_rate(g, "tenants[].quota", "50000/d", quota))
        return false;
    return quota->count == 0 || quota->per_ms >= HOUR_MS ||
           BAD(g, "a quota is for an hour or a day, like 500/h or 10000/d; shorter times are for rate");
}

static void write_quota(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_any_rate(o->as_tenant.quota, key, out);
}

static bool read_reserve(const struct given *g, struct cust_object *o)
{
    unsigned percent = 0;
    bool good = read_setting(g, "tenants[].quota_reserve", "10%", &percent);
    o->as_tenant.has_reserve = g->value != NULL;
    o->as_tenant.reserve_percent = percent;
    return good;
}

static void write_reserve(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    if (o->as_tenant.has_reserve)
        pr_json_printf(out, key, "%u%%", o->as_tenant.reserve_percent);
    else
        pr_json(out, J_NULL(key));
}

static bool read_intake_rate(const struct given *g, struct cust_object *o)
{
    return read_any_rate(g, "tenants[].rate", "100/min", &o->as_tenant.intake_rate);
}

static void write_intake_rate(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_any_rate(o->as_tenant.intake_rate, key, out);
}

static bool read_monthly_quota(const struct given *g, struct cust_object *o)
{
    if (!read_count(g, UINT32_MAX, &o->as_tenant.monthly_quota))
        return false;
    return o->as_tenant.monthly_quota == 0 || g->r->config->statistics.enabled ||
           BAD(g, "it needs statistics.enabled: true in the configuration");
}

static void write_monthly_quota(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OR_NULL(o->as_tenant.monthly_quota != 0, J_UINT(key, o->as_tenant.monthly_quota)));
}

static bool read_queue_messages(const struct given *g, struct cust_object *o)
{
    return read_count(g, UINT32_MAX, &o->as_tenant.queue_messages);
}

static void write_queue_messages(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OR_NULL(o->as_tenant.queue_messages != 0, J_UINT(key, o->as_tenant.queue_messages)));
}

static bool read_queue_size(const struct given *g, struct cust_object *o)
{
    static const struct conf_item item = {
        .path = "queue_size", .type = CONF_SIZE, .size = sizeof(uint64_t), .max = UINT64_C(1) << 50};
    o->as_tenant.queue_bytes = 0;
    return read_item(g, &item, "1GiB", &o->as_tenant.queue_bytes);
}

static void write_queue_size(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    struct pr_buf text = {0};
    pr_conf_size_text(o->as_tenant.queue_bytes, &text);
    pr_json(out, J_OR_NULL(o->as_tenant.queue_bytes != 0, J_SLICE(key, pr_buf_slice(&text))));
    pr_buf_fini(&text);
}

typedef bool (*class_reader)(const struct given *g, enum mail_class class_, struct cust_tenant *t);

/* An object with a member for each class. Classes that it does not name stay as they are. */
static bool read_classes(const struct given *g, class_reader read, struct cust_tenant *t)
{
    char field[QUOTED_MAX];
    const char *key;
    json_t *value;
    bool good = true;
    if (g->value == NULL) {
        for (unsigned i = 0; i < MAIL_CLASS_NR; i++)
            good = good && read(g, (enum mail_class)i, t);
        return good;
    }
    if (!json_is_object(g->value))
        return BAD(g, "it must be an object with the fields transactional, normal or bulk");
    json_object_foreach (g->value, key, value) {
        const struct given of_class = {g->r, field, json_is_null(value) ? NULL : value};
        size_t i = pr_name_index(pr_slice_str(key), pr_mail_class_names, MAIL_CLASS_NR);
        (void)snprintf(field, sizeof field, "%s.%.*s", g->field, PR_SLICE_ARG(pr_utf8_head(pr_slice_str(key), 40)));
        if (i == MAIL_CLASS_NR)
            return BAD(&of_class, "the classes are transactional, normal and bulk");
        if (!read(&of_class, (enum mail_class)i, t))
            return false;
    }
    return true;
}

static bool read_lifetime(const struct given *g, enum mail_class class_, struct cust_tenant *t)
{
    t->lifetime_ms[class_] = 0;
    return read_setting(g, "queue.lifetimes[].lifetime", "2h", &t->lifetime_ms[class_]);
}

static bool read_lifetimes(const struct given *g, struct cust_object *o)
{
    return read_classes(g, read_lifetime, &o->as_tenant);
}

static void write_lifetimes(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    struct pr_buf text = {0};
    pr_json(out, J_OPEN_OBJECT(key));
    for (unsigned i = 0; i < MAIL_CLASS_NR; i++) {
        uint64_t ms = o->as_tenant.lifetime_ms[i];
        pr_buf_clear(&text);
        pr_conf_duration_text(ms * 1000, &text);
        pr_json(out, J_OR_NULL(ms != 0, J_SLICE(pr_mail_class_names[i], pr_buf_slice(&text))));
    }
    pr_json(out, J_CLOSE_OBJECT);
    pr_buf_fini(&text);
}

static bool read_pool(const struct given *g, enum mail_class class_, struct cust_tenant *t)
{
    struct pr_slice *pool = &t->pool[class_];
    if (!sched_field_text(g->r, g->value, g->field, pool))
        return false;
    return g->value == NULL || pr_config_has_pool(g->r->config, *pool) ||
           BAD(g, "the configuration has no pool \"%.*s\"", PR_SLICE_ARG(pr_utf8_head(*pool, QUOTED_MAX)));
}

static bool read_pools(const struct given *g, struct cust_object *o)
{
    return read_classes(g, read_pool, &o->as_tenant);
}

static void write_pools(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OPEN_OBJECT(key));
    for (unsigned i = 0; i < MAIL_CLASS_NR; i++)
        pr_json(out, J_OR_NULL(o->as_tenant.pool[i].len > 0, J_SLICE(pr_mail_class_names[i], o->as_tenant.pool[i])));
    pr_json(out, J_CLOSE_OBJECT);
}

static bool read_track(const struct given *g, struct cust_object *o)
{
    return sched_field_flag(g->r, g->value, g->field, false, &o->as_tenant.track);
}

static void write_track(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_BOOL(key, o->as_tenant.track));
}

static bool read_link_host(const struct given *g, struct cust_object *o)
{
    struct pr_slice *host = &o->as_tenant.link_host, port;
    if (!sched_field_text(g->r, g->value, g->field, host))
        return false;
    const struct pr_slice name = pr_slice_cut(*host, ':', &port);
    bool ok = name.len <= CUST_NAME_MAX && pr_slice_find(name, '.') != SIZE_MAX &&
              pr_is_alpha(name.ptr[name.len - 1]) &&
              (port.ptr == NULL || pr_parse_u64(port, UINT16_MAX, &(uint64_t){0}) == 0);
    for (size_t i = 0; i < name.len; i++)
        ok = ok && (pr_is_alnum(name.ptr[i]) || name.ptr[i] == '-' || name.ptr[i] == '.');
    return g->value == NULL || ok || BAD(g, "it must be a host's name in ASCII, like links.example.com");
}

static void write_link_host(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OR_NULL(o->as_tenant.link_host.len > 0, J_SLICE(key, o->as_tenant.link_host)));
}

/* ---- credentials ---- */

static bool read_may_send(const struct given *g, struct cust_object *o)
{
    return sched_field_flag(g->r, g->value, g->field, true, &o->as_credential.may_send);
}

static void write_may_send(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_BOOL(key, o->as_credential.may_send));
}

static bool read_may_manage(const struct given *g, struct cust_object *o)
{
    return sched_field_flag(g->r, g->value, g->field, true, &o->as_credential.may_manage);
}

static void write_may_manage(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_BOOL(key, o->as_credential.may_manage));
}

static bool read_class(const struct given *g, struct cust_object *o)
{
    struct pr_slice name = pr_slice(json_string_value(g->value), json_string_length(g->value));
    size_t i = pr_name_index(name, pr_mail_class_names, MAIL_CLASS_NR);
    struct cust_credential *c = &o->as_credential;
    bool changes = i != (c->has_class ? c->class_ : MAIL_CLASS_NR);
    c->has_class = i < MAIL_CLASS_NR;
    c->class_ = c->has_class ? (enum mail_class)i : MAIL_CLASS_NORMAL;
    if (changes && c->limits.denied_classes != 0) /* the right to the former class ends with it */
        c->limits.denied_classes =
            (c->limits.denied_classes | pr_credential_narrow(c).denied_classes) & ~(1U << c->class_);
    return g->value == NULL || i < MAIL_CLASS_NR || BAD(g, "it must be transactional, normal, bulk or null");
}

static void write_class(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    const struct cust_credential *c = &o->as_credential;
    pr_json(out, J_STR_OR_NULL(key, c->has_class ? pr_mail_class_names[c->class_] : NULL));
}

static const char *const mark_names[] = {"class", "campaign"};

/* Bit i stands for names[i]. Without a value *ret stays as it is. */
static bool read_set(const struct given *g, const char *const *names, size_t n, bool inverted, unsigned *ret)
{
    unsigned set = 0, all = (1U << n) - 1;
    struct pr_buf known = {0};
    if (g->value == NULL)
        return true;
    for (size_t i = 0; i < json_array_size(g->value); i++)
        set |= 1U << pr_name_index(pr_slice_str(json_string_value(json_array_get(g->value, i))), names, n);
    *ret = inverted ? all & ~set : set;
    for (size_t i = 0; i < n; i++)
        pr_buf_printf(&known, " %s", names[i]);
    bool good =
        (json_is_array(g->value) && set <= all) || BAD(g, "it must be a list with some of:%s", pr_buf_cstr(&known));
    pr_buf_fini(&known);
    return good;
}

static void write_set(unsigned set, const char *const *names, size_t n, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OPEN_ARRAY(key));
    for (size_t i = 0; i < n; i++)
        pr_json(out, J_IF((set & 1U << i) != 0, J_STR(NULL, names[i])));
    pr_json(out, J_CLOSE_ARRAY);
}

static bool read_may_set(const struct given *g, struct cust_object *o)
{
    o->as_credential.limits.denied_marks = 0;
    return read_set(g, mark_names, PR_ARRAY_LEN(mark_names), true, &o->as_credential.limits.denied_marks);
}

static void write_may_set(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_set(~o->as_credential.limits.denied_marks, mark_names, PR_ARRAY_LEN(mark_names), key, out);
}

static bool read_allowed_classes(const struct given *g, struct cust_object *o)
{
    struct cust_credential *c = &o->as_credential;
    c->limits.denied_classes = pr_credential_narrow(c).denied_classes;
    if (!read_set(g, pr_mail_class_names, MAIL_CLASS_NR, true, &c->limits.denied_classes))
        return false;
    if (c->has_class && (c->limits.denied_classes & 1U << c->class_) != 0)
        return BAD(g, "it must include the credential's class, %s", pr_mail_class_names[c->class_]);
    return c->limits.denied_classes != CUST_ALL_CLASSES || BAD(g, "it needs a class; may_send: false stops all mail");
}

static void write_allowed_classes(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_set(~o->as_credential.limits.denied_classes, pr_mail_class_names, MAIL_CLASS_NR, key, out);
}

static bool read_protections(const struct given *g, struct cust_object *o)
{
    struct cust_credential *c = &o->as_credential;
    c->limits.protections = pr_credential_narrow(c).protections;
    return read_set(g, pr_mail_protection_names, MAIL_PROTECTION_NR, false, &c->limits.protections);
}

static void write_protections(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_set(o->as_credential.limits.protections, pr_mail_protection_names, MAIL_PROTECTION_NR, key, out);
}

static bool read_credential_secret(const struct given *g, struct cust_object *o)
{
    struct pr_slice secret, id;
    if (!sched_field_text(g->r, g->value, g->field, &secret))
        return false;
    if (g->value == NULL)
        return true;
    if (!pr_credential_split(secret, &id) || !pr_slice_eq(id, o->name))
        return BAD(g, "it must be pr_%.*s_ and then %d random digits, as from `openssl rand -hex %d`",
                   PR_SLICE_ARG(o->name), CUST_RANDOM_LEN, CUST_RANDOM_LEN / 2);
    int rc = pr_credential_hash(secret, o->as_credential.hash);
    pr_assert(rc == 0); /* it fails only without memory */
    return true;
}

/* ---- webhooks ---- */

static bool read_url(const struct given *g, struct cust_object *o)
{
    if (!sched_field_text(g->r, g->value, g->field, &o->as_webhook.url))
        return false;
    if (g->value == NULL)
        return BAD(g, "a webhook needs one, like https://app.example.com/events");
    const char *problem = sched_webhook_url_problem(&g->r->config->customers.webhooks, o->as_webhook.url, NULL);
    return problem == NULL || BAD(g, "%s", problem);
}

static void write_url(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_SLICE(key, o->as_webhook.url));
}

static bool refuse_kind(const struct given *g)
{
    struct pr_buf names = {0};
    for (unsigned i = 0; i < MAIL_EVENT_NR; i++)
        pr_buf_printf(&names, " %s", pr_mail_event_names[i]);
    BAD(g, "it must be a list with some of:%s", pr_buf_cstr(&names));
    pr_buf_fini(&names);
    return false;
}

/* They are stored once each and in a fixed order, so that equal sets compare as equal. */
static bool read_kinds(const struct given *g, struct cust_object *o)
{
    struct cust_webhook *w = &o->as_webhook;
    bool wanted[MAIL_EVENT_NR] = {false};
    if (g->value != NULL && !json_is_array(g->value))
        return refuse_kind(g);
    for (size_t i = 0; i < json_array_size(g->value); i++) {
        const json_t *name = json_array_get(g->value, i);
        enum mail_event kind = pr_mail_event_named(pr_slice(json_string_value(name), json_string_length(name)));
        if (kind == MAIL_EVENT_NR)
            return refuse_kind(g);
        wanted[kind] = true;
    }
    w->kinds = pr_arena_alloc(g->r->arena, MAIL_EVENT_NR * sizeof *w->kinds);
    w->n_kinds = 0;
    for (unsigned i = 0; i < MAIL_EVENT_NR; i++)
        if (wanted[i])
            w->kinds[w->n_kinds++] = pr_slice_str(pr_mail_event_names[i]);
    return true;
}

static void write_kinds(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OPEN_ARRAY(key));
    for (size_t i = 0; i < o->as_webhook.n_kinds; i++)
        pr_json(out, J_SLICE(NULL, o->as_webhook.kinds[i]));
    pr_json(out, J_CLOSE_ARRAY);
}

static bool read_paused(const struct given *g, struct cust_object *o)
{
    return sched_field_flag(g->r, g->value, g->field, false, &o->as_webhook.paused);
}

static void write_paused(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_BOOL(key, o->as_webhook.paused));
}

static bool read_format(const struct given *g, struct cust_object *o)
{
    size_t i = g->value == NULL
                   ? 0
                   : pr_name_index(pr_slice_str(json_string_value(g->value)), pr_cust_format_names, CUST_FORMAT_NR);
    o->as_webhook.format = (enum cust_format)(i % CUST_FORMAT_NR);
    return i < CUST_FORMAT_NR || BAD(g, "it must be postrider, mailgun, sendgrid or listmonk");
}

static void write_format(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_STR(key, pr_cust_format_names[o->as_webhook.format]));
}

static bool read_batch_events(const struct given *g, struct cust_object *o)
{
    uint64_t n = 0;
    bool good = read_count(g, BATCH_EVENTS_MAX, &n);
    o->as_webhook.batch_events = (uint32_t)n;
    return good;
}

static void write_batch_events(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OR_NULL(o->as_webhook.batch_events != 0, J_UINT(key, o->as_webhook.batch_events)));
}

static bool read_resend(const struct given *g, struct cust_object *o)
{
    bool again = false;
    bool good = sched_field_flag(g->r, g->value, g->field, false, &again);
    o->as_webhook.resend = again ? o->revision : o->as_webhook.resend;
    return good;
}

/* basic_auth and token are two ways to set one header field. Either as null removes it. */
static bool read_authorization(const struct field_reader *r, const json_t *from, struct cust_object *o)
{
    const struct given basic = {r, "basic_auth", json_object_get(from, "basic_auth")},
                       token = {r, "token", json_object_get(from, "token")};
    struct pr_slice user, bearer;
    struct pr_buf value = {0};
    if (basic.value == NULL && token.value == NULL)
        return true;
    if (!sched_field_text(r, basic.value, basic.field, &user) ||
        !sched_field_text(r, token.value, token.field, &bearer))
        return false;
    if (user.ptr != NULL && (bearer.ptr != NULL || pr_slice_find(user, ':') == SIZE_MAX || user.len > SECRET_MAX))
        return BAD(&basic, "it must be USER:PASSWORD with at most %d characters, and excludes token", SECRET_MAX);
    if (bearer.ptr != NULL && (bearer.len == 0 || bearer.len > SECRET_MAX || !pr_all_printable(bearer, " ")))
        return BAD(&token, "it must be one word of at most %d ASCII characters", SECRET_MAX);
    sched_webhook_authorization(user, bearer, &value);
    o->as_webhook.authorization = (struct cust_secret){.bytes = pr_arena_dup(r->arena, pr_buf_slice(&value))};
    pr_buf_wipe(&value);
    return true;
}

static bool read_any_secret(const struct given *g, struct cust_secret *ret)
{
    struct pr_buf key = {0};
    *ret = (struct cust_secret){.master = 0};
    if (!sched_field_text(g->r, g->value, g->field, &ret->bytes))
        return false;
    if (g->value == NULL)
        return true;
    if (ret->bytes.len < SECRET_MIN || ret->bytes.len > SECRET_MAX || !pr_no_controls(ret->bytes))
        return BAD(g, "it must have %d to %d characters, on one line", SECRET_MIN, SECRET_MAX);
    bool good = pr_conf_webhook_key(json_string_value(g->value), &key) == 0 && key.len > 0;
    pr_buf_wipe(&key);
    return good || BAD(g, "whsec_ must be followed by base64");
}

static bool read_secret(const struct given *g, struct cust_object *o)
{
    return g->value == NULL || read_any_secret(g, &o->as_webhook.secret);
}

static bool read_previous_secret(const struct given *g, struct cust_object *o)
{
    return read_any_secret(g, &o->as_webhook.previous_secret);
}

/* ---- templates ---- */

static bool read_handlebars(const struct given *g, struct pr_slice *ret)
{
    struct pr_arena arena = {0};
    struct hb_template unused;
    struct hb_error error;
    if (!sched_field_text(g->r, g->value, g->field, ret))
        return false;
    if (pr_slice_find(*ret, '\0') != SIZE_MAX)
        return BAD(g, "it contains a NUL: save the text as UTF-8");
    if (pr_slice_find_slice(*ret, PR_SLICE_LIT("<%body%>")) != SIZE_MAX)
        return BAD(g, "SendGrid's legacy templates are not supported: replace <%%body%%> with a value like {{{body}}}");
    int rc = pr_handlebars_parse(*ret, &arena, &unused, &error);
    pr_arena_fini(&arena);
    return rc == 0 || BAD(g, "%s", error.text);
}

static bool read_subject(const struct given *g, struct cust_object *o)
{
    struct pr_slice *subject = &o->as_template.subject;
    return read_handlebars(g, subject) && ((subject->len <= SUBJECT_MAX && pr_mail_text_valid(*subject)) ||
                                           BAD(g, "it must be one line of at most %d bytes", SUBJECT_MAX));
}

static bool read_text(const struct given *g, struct cust_object *o) { return read_handlebars(g, &o->as_template.text); }
static bool read_html(const struct given *g, struct cust_object *o) { return read_handlebars(g, &o->as_template.html); }

static void write_subject(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OR_NULL(o->as_template.subject.len > 0, J_SLICE(key, o->as_template.subject)));
}

static void write_text(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OR_NULL(o->as_template.text.len > 0, J_SLICE(key, o->as_template.text)));
}

static void write_html(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OR_NULL(o->as_template.html.len > 0, J_SLICE(key, o->as_template.html)));
}

/* ---- lists ---- */

static bool read_line(const struct given *g, size_t most, struct pr_slice *ret)
{
    return sched_field_text(g->r, g->value, g->field, ret) &&
           ((ret->len <= most && pr_no_controls(*ret)) || BAD(g, "it must be one line of at most %zu bytes", most));
}

static bool read_title(const struct given *g, struct cust_object *o)
{
    return read_line(g, TITLE_MAX, &o->as_list.title);
}

static bool read_description(const struct given *g, struct cust_object *o)
{
    return read_line(g, DESCRIPTION_MAX, &o->as_list.description);
}

static bool read_public(const struct given *g, struct cust_object *o)
{
    return sched_field_flag(g->r, g->value, g->field, false, &o->as_list.is_public);
}

static bool read_logo(const struct given *g, struct cust_object *o)
{
    static const char *const types[] = {"data:image/png;base64", "data:image/jpeg;base64", "data:image/gif;base64",
                                        "data:image/webp;base64", "data:image/svg+xml;base64"};
    struct pr_slice digits;
    if (!sched_field_text(g->r, g->value, g->field, &o->as_list.logo))
        return false;
    struct pr_slice type = pr_slice_cut(o->as_list.logo, ',', &digits);
    if (digits.len / 4 * 3 > CUST_LOGO_MAX + 2)
        return BAD(g, "the picture may have %d KiB", CUST_LOGO_MAX >> 10);
    return g->value == NULL || (PR_IS_ONE_OF(type, types) && digits.len > 0 && pr_base64_valid(digits)) ||
           BAD(g, "the page loads nothing from elsewhere: give a PNG, JPEG, GIF, WebP or SVG as "
                  "data:image/png;base64,...");
}

static bool read_colour(const struct given *g, struct cust_object *o)
{
    struct pr_slice *colour = &o->as_list.colour;
    unsigned char rgb[3];
    if (!sched_field_text(g->r, g->value, g->field, colour))
        return false;
    return g->value == NULL ||
           (colour->len == 1 + 2 * sizeof rgb && colour->ptr[0] == '#' &&
            pr_hex_read(pr_slice_from(*colour, 1), sizeof rgb, rgb)) ||
           BAD(g, "it must be like #1a6b54");
}

static bool read_done_url(const struct given *g, struct cust_object *o)
{
    struct pr_slice *url = &o->as_list.done_url;
    if (!read_line(g, DONE_URL_MAX, url))
        return false;
    bool is_web = pr_slice_starts(*url, PR_SLICE_LIT("https://")) || pr_slice_starts(*url, PR_SLICE_LIT("http://"));
    return g->value == NULL || (is_web && url->len > strlen("https://") && pr_slice_find(*url, ' ') == SIZE_MAX) ||
           BAD(g, "it must be like https://example.com/goodbye");
}

static void write_line(struct pr_slice text, const char *key, struct pr_buf *out)
{
    pr_json(out, J_OR_NULL(text.len > 0, J_SLICE(key, text)));
}

static void write_title(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_line(o->as_list.title, key, out);
}

static void write_description(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_line(o->as_list.description, key, out);
}

static void write_logo(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_line(o->as_list.logo, key, out);
}

static void write_colour(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_line(o->as_list.colour, key, out);
}

static void write_done_url(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    write_line(o->as_list.done_url, key, out);
}

static void write_public(const struct cust_object *o, const char *key, struct pr_buf *out)
{
    pr_json(out, J_BOOL(key, o->as_list.is_public));
}

/* ---- all ---- */

static const struct field {
    enum cust_kind kind;
    const char *name;
    bool (*read)(const struct given *g, struct cust_object *o);
    void (*write)(const struct cust_object *o, const char *key, struct pr_buf *out); /* NULL: it is not shown */
} fields[] = {
    {CUST_TENANT, "connections", read_connections, write_connections},
    {CUST_TENANT, "rate", read_rate, write_rate},
    {CUST_TENANT, "quota", read_quota, write_quota},
    {CUST_TENANT, "quota_reserve", read_reserve, write_reserve},
    {CUST_TENANT, "intake_rate", read_intake_rate, write_intake_rate},
    {CUST_TENANT, "monthly_quota", read_monthly_quota, write_monthly_quota},
    {CUST_TENANT, "queue_messages", read_queue_messages, write_queue_messages},
    {CUST_TENANT, "queue_size", read_queue_size, write_queue_size},
    {CUST_TENANT, "lifetimes", read_lifetimes, write_lifetimes},
    {CUST_TENANT, "pools", read_pools, write_pools},
    {CUST_TENANT, "track", read_track, write_track},
    {CUST_TENANT, "link_host", read_link_host, write_link_host},
    {CUST_CREDENTIAL, "may_send", read_may_send, write_may_send},
    {CUST_CREDENTIAL, "may_manage", read_may_manage, write_may_manage},
    {CUST_CREDENTIAL, "class", read_class, write_class},
    {CUST_CREDENTIAL, "may_set", read_may_set, write_may_set},
    {CUST_CREDENTIAL, "classes", read_allowed_classes, write_allowed_classes},
    {CUST_CREDENTIAL, "protections", read_protections, write_protections},
    {CUST_CREDENTIAL, "secret", read_credential_secret, NULL},
    {CUST_WEBHOOK, "url", read_url, write_url},
    {CUST_WEBHOOK, "kinds", read_kinds, write_kinds},
    {CUST_WEBHOOK, "paused", read_paused, write_paused},
    {CUST_WEBHOOK, "format", read_format, write_format},
    {CUST_WEBHOOK, "batch_events", read_batch_events, write_batch_events},
    {CUST_WEBHOOK, "resend", read_resend, NULL},
    {CUST_WEBHOOK, "secret", read_secret, NULL},
    {CUST_WEBHOOK, "previous_secret", read_previous_secret, NULL},
    {CUST_TEMPLATE, "subject", read_subject, write_subject},
    {CUST_TEMPLATE, "text", read_text, write_text},
    {CUST_TEMPLATE, "html", read_html, write_html},
    {CUST_LIST, "title", read_title, write_title},
    {CUST_LIST, "description", read_description, write_description},
    {CUST_LIST, "public", read_public, write_public},
    {CUST_LIST, "logo", read_logo, write_logo},
    {CUST_LIST, "colour", read_colour, write_colour},
    {CUST_LIST, "done_url", read_done_url, write_done_url},
};

void sched_fields_names(enum cust_kind kind, bool whole, struct pr_buf *out)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++)
        if (fields[i].kind == kind && !(whole && fields[i].read == read_resend))
            pr_buf_printf(out, "%s ", fields[i].name);
    pr_buf_str(out, kind == CUST_WEBHOOK ? "basic_auth token " : "");
}

/* A program that does not know these fields must not change a credential's rights by leaving them out. */
static bool is_kept(const struct field *f, const struct cust_object *o)
{
    return o->revision != 0 &&
           (f->read == read_may_set || f->read == read_allowed_classes || f->read == read_protections);
}

bool sched_fields_read(const struct field_reader *r, const json_t *from, bool whole, struct cust_object *o)
{
    if (whole && o->kind == CUST_TENANT)
        o->as_tenant = (struct cust_tenant){.connections = 0};
    if (whole && o->kind == CUST_WEBHOOK && json_is_string(json_object_get(from, "secret")))
        o->as_webhook.previous_secret = (struct cust_secret){.master = 0};
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++) {
        json_t *value = json_object_get(from, fields[i].name);
        const struct given g = {r, fields[i].name, json_is_null(value) ? NULL : value};
        bool resets = whole && fields[i].write != NULL && !is_kept(&fields[i], o);
        if (fields[i].kind == o->kind && (resets || value != NULL) && !fields[i].read(&g, o))
            return false;
    }
    return o->kind != CUST_WEBHOOK || read_authorization(r, from, o);
}

void sched_fields_write(const struct cust_object *o, struct pr_buf *out)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++)
        if (fields[i].kind == o->kind && fields[i].write != NULL)
            fields[i].write(o, fields[i].name, out);
}

static size_t compare_secret(const char *name, const struct cust_secret *a, const struct cust_secret *b,
                             struct pr_buf *out)
{
    if (a->master == b->master && pr_slice_eq(a->bytes, b->bytes))
        return 0;
    pr_json(out, J_OBJECT(name, J_OR_NULL(a->bytes.len > 0, J_STR("old", "(hidden)")),
                          J_OR_NULL(b->bytes.len > 0, J_STR("new", "(hidden)"))));
    return 1;
}

size_t sched_fields_compare(const struct cust_object *before, const struct cust_object *after, struct pr_buf *out)
{
    struct pr_buf a = {0};
    struct pr_buf b = {0};
    size_t n = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++) {
        if (fields[i].kind != after->kind || fields[i].write == NULL)
            continue;
        pr_buf_clear(&a);
        pr_buf_clear(&b);
        fields[i].write(before, NULL, &a);
        fields[i].write(after, NULL, &b);
        if (pr_slice_eq(pr_buf_slice(&a), pr_buf_slice(&b)))
            continue;
        pr_json(out, J_OBJECT(fields[i].name, J_RAW("old", pr_buf_slice(&a)), J_RAW("new", pr_buf_slice(&b))));
        n++;
    }
    pr_buf_fini(&a);
    pr_buf_fini(&b);
    if (after->kind == CUST_CREDENTIAL)
        n += compare_secret("secret",
                            &(struct cust_secret){.bytes = pr_slice(before->as_credential.hash, CUST_HASH_LEN)},
                            &(struct cust_secret){.bytes = pr_slice(after->as_credential.hash, CUST_HASH_LEN)}, out);
    if (after->kind != CUST_WEBHOOK)
        return n;
    const struct cust_webhook *was = &before->as_webhook;
    if (was->resend != after->as_webhook.resend)
        pr_json(out, J_OBJECT("resend", J_BOOL("old", false), J_BOOL("new", true)));
    n += was->resend != after->as_webhook.resend;
    n += compare_secret("authorization", &was->authorization, &after->as_webhook.authorization, out);
    n += compare_secret("secret", &was->secret, &after->as_webhook.secret, out);
    return n + compare_secret("previous_secret", &was->previous_secret, &after->as_webhook.previous_secret, out);
}
