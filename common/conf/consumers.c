/* consumers.c - checks `events.consumers`. What depends on the machine is in deploy/cli/check/check_consumers.c. */
#include "common/conf/consumers.h"

#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/tools/changed.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"
#include "common/conf/parse/value.h"
#include "common/base/base64.h"

#define LIST "events.consumers"
#define KEY LIST "[]."
#define ENCODED PR_SLICE_LIT("whsec_")

static const char *const type_names[PR_CONSUMER_TYPE_NR] = {"file", "webhook", "kafka"};

struct url {
    struct pr_slice scheme, server; /* host:port */
    struct pr_slice host;
};

static bool parse_url(const char *text, struct url *ret)
{
    struct pr_slice rest;
    *ret = (struct url){.scheme = pr_slice_cut(pr_slice_str(text), ':', &rest)};
    if ((!pr_slice_ieq_str(ret->scheme, "http") && !pr_slice_ieq_str(ret->scheme, "https")) || !pr_slice_starts(rest, PR_SLICE_LIT("//")) ||
        strpbrk(text, " \t\r\n\\") != NULL)
        return false;
    struct pr_slice authority = pr_slice(rest.ptr + 2, strcspn(rest.ptr + 2, "/?#"));
    ret->server = pr_slice_from(authority, pr_slice_rfind(authority, '@') + 1);
    bool literal = pr_slice_starts(ret->server, PR_SLICE_LIT("["));
    ret->host = pr_slice_cut(pr_slice_from(ret->server, literal), literal ? ']' : ':', &rest);
    uint32_t port;
    return ret->host.len > 0 && (rest.len == 0 || pr_parse_u32(pr_slice_from(rest, literal), UINT16_MAX, &port) == 0);
}

void pr_conf_consumer_directory(const struct pr_config *c, const struct pr_conf_consumer *k, struct pr_buf *out)
{
    if (k->file.directory != NULL)
        pr_buf_str(out, k->file.directory);
    else
        pr_buf_printf(out, "%s/events", c->data_dir);
}

void pr_conf_consumer_target(const struct pr_config *c, const struct pr_conf_consumer *k, struct pr_buf *out)
{
    struct url u;
    if (k->type == PR_CONSUMER_FILE) {
        pr_conf_consumer_directory(c, k, out);
        pr_buf_printf(out, "/%s.%s", k->name, k->file.format == PR_CONSUMER_CSV ? "csv" : "jsonl");
    } else if (k->type == PR_CONSUMER_KAFKA) {
        pr_buf_add(out, pr_slice_str(k->kafka.topic));
    } else if (parse_url(k->webhook.url, &u)) {
        pr_buf_printf(out, "%.*s://%.*s", PR_SLICE_ARG(u.scheme), PR_SLICE_ARG(u.server));
    }
}

static bool is_text(const struct conf_item *item)
{
    return item->type == CONF_STRING || item->type == CONF_CHOICE || item->type == CONF_PATH || item->type == CONF_SECRET;
}

/* Goes by the table, so that a new setting cannot be forgotten. */
void pr_conf_consumer_settings(const struct pr_conf_consumer *k, struct pr_buf *out)
{
    const struct conf_item *end = pr_conf_schema.items + pr_conf_schema.n;
    for (const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, LIST) + 1; item < end && strncmp(item->path, KEY, strlen(KEY)) == 0; item++) {
        const void *field = (const char *)k + item->offset;
        if (item->flags & CONF_F_LIST) {
            size_t n = *(const size_t *)(const void *)((const char *)k + item->offset_n);
            pr_buf_le64(out, n);
            for (size_t i = 0; i < n; i++)
                pr_buf_len32(out, pr_slice_str((*(char **const *)field)[i]));
        } else if (is_text(item)) {
            pr_buf_len32(out, pr_slice_str(*(char *const *)field));
        } else if (item->type != CONF_SECTION) {
            pr_buf_append(out, field, item->size);
        }
    }
}

int pr_conf_webhook_key(const char *secret, struct pr_buf *out)
{
    struct pr_slice s = pr_slice_str(secret);
    if (pr_slice_starts(s, ENCODED))
        return pr_mail_base64_decode(pr_slice_from(s, ENCODED.len), out);
    pr_buf_add(out, s);
    return 0;
}

/* ---- checks ---- */

struct check {
    const struct pr_config *c;
    const struct pr_conf_consumer *k;
    struct pr_conf_report *report;
};

/* Of the setting, or else of the consumer. */
static struct conf_mark place(const struct check *x, const char *path)
{
    const struct pr_map *origins = &conf_impl(x->c)->origins;
    const struct conf_origin *o = pr_conf_origin_find(origins, pr_conf_schema_find(&pr_conf_schema, path), x->k);
    if (o == NULL)
        o = pr_conf_origin_find(origins, pr_conf_schema_find(&pr_conf_schema, KEY "name"), x->k);
    return o == NULL ? CONF_NO_MARK : o->mark;
}

/* A message with a line number quotes that line, and the value there may be a secret that could not be stored. */
static struct conf_mark unquoted(struct conf_mark m)
{
    m.line = m.col = 0;
    return m;
}

static void require(const struct check *x, bool given, const char *setting, const char *example)
{
    if (!given && !pr_config_lacks(x->c, x->k))
        conf_error(x->report, place(x, KEY "name"), example, "consumer %s has no %s", x->k->name, setting);
}

static void check_secret(const struct check *x, const char *path, const char *secret)
{
    struct pr_buf key = {0};
    if (secret != NULL && pr_conf_webhook_key(secret, &key) != 0)
        conf_error(x->report, place(x, path), "echo whsec_$(openssl rand -base64 32)", "what follows whsec_ is not base64");
    pr_buf_wipe(&key);
}

static void check_webhook(const struct check *x)
{
    const struct pr_conf_consumer *k = x->k;
    struct url u;
    require(x, k->webhook.url != NULL, "webhook.url", "webhook: {url: https://app.example.com/events}");
    require(x, k->webhook.secret != NULL, "webhook.secret", "make one with: echo whsec_$(openssl rand -base64 32)");
    check_secret(x, KEY "webhook.secret", k->webhook.secret);
    check_secret(x, KEY "webhook.previous_secret", k->webhook.previous_secret);
    if (k->webhook.token != NULL && strpbrk(k->webhook.token, "\r\n") != NULL)
        conf_error(x->report, place(x, KEY "webhook.token"), NULL, "the token has more than one line");
    if (conf_is_path(k->webhook.ca_file) && access(k->webhook.ca_file, R_OK) != 0)
        conf_warning(x->report, place(x, KEY "webhook.ca_file"), NULL, "%s cannot be read, so consumer %s waits", k->webhook.ca_file, k->name);
    if (k->webhook.url == NULL || pr_slice_starts(pr_slice_str(k->webhook.url), PR_SLICE_LIT("(redacted"))) /* as `config diff` reads it */
        return;
    if (k->webhook.ca_file != NULL && pr_slice_istarts(pr_slice_str(k->webhook.url), PR_SLICE_LIT("http:")))
        conf_warning(x->report, place(x, KEY "webhook.ca_file"), "https://", "this has no effect: the URL has no TLS");
    if (!parse_url(k->webhook.url, &u))
        conf_error(x->report, place(x, KEY "webhook.url"), "like https://app.example.com/events", "this is no URL");
    else if (pr_slice_ieq_str(u.scheme, "http") && !pr_conf_host_is_loopback(u.host))
        conf_warning(x->report, place(x, KEY "webhook.url"), "https://", "addresses of recipients%s cross the network in clear",
                     k->webhook.token != NULL ? " and the token" : "");
}

static const struct {
    const char *name, *instead;
    bool secret;
} reserved[] = {
    {"bootstrap.servers", "use kafka.brokers", false},
    {"metadata.broker.list", "use kafka.brokers", false},
    {"acks", "it is always all", false},
    {"request.required.acks", "it is always all", false},
    {"message.timeout.ms", "use timeout", false},
    {"delivery.timeout.ms", "use timeout", false},
    {"delivery.report.only.error", "leave it out", false},
    {"transactional.id", "leave it out", false},
    {"sasl.password", "use kafka.password", true},
    {"ssl.key.password", "use kafka.key_password", true},
    {"sasl.oauthbearer.client.secret", "use kafka.client_secret", true},
    {"sasl.jaas.config", "use sasl.username and kafka.password", true},
    {"ssl.key.pem", "use ssl.key.location", true},
    {"ssl.keystore.password", "use ssl.key.location and kafka.key_password", true},
};

static void check_property(const struct check *x, struct pr_slice name)
{
    struct conf_mark at = place(x, KEY "kafka.properties");
    if (pr_slice_starts(name, PR_SLICE_LIT("topic.")))
        name = pr_slice_from(name, strlen("topic."));
    for (size_t i = 0; i < PR_ARRAY_LEN(reserved); i++)
        if (pr_slice_eq_str(name, reserved[i].name))
            conf_error(x->report, reserved[i].secret ? unquoted(at) : at, reserved[i].instead, "consumer %s may not have %s in kafka.properties",
                       x->k->name, reserved[i].name);
}

static void check_kafka(const struct check *x)
{
    const struct pr_conf_consumer *k = x->k;
    struct pr_slice protocol = PR_SLICE_LIT("plaintext"), mechanism = PR_SLICE_LIT("");
    require(x, k->kafka.n_brokers > 0, "kafka.brokers", "kafka: {brokers: [kafka.example.com:9092]}");
    require(x, k->kafka.topic != NULL, "kafka.topic", "kafka: {topic: mail-events}");
    for (const char *p = k->kafka.topic; p != NULL && *p != '\0'; p++)
        if (!pr_is_alnum(*p) && strchr("-_.", *p) == NULL) {
            conf_error(x->report, place(x, KEY "kafka.topic"), "letters, digits and - _ .", "\"%s\" is no name for a topic", k->kafka.topic);
            break;
        }
    for (size_t i = 0; i < k->kafka.n_properties; i++) {
        struct pr_slice value, name = pr_slice_trim(pr_slice_cut(pr_slice_str(k->kafka.properties[i]), '=', &value));
        if (value.ptr == NULL)
            conf_error(x->report, unquoted(place(x, KEY "kafka.properties")), "like security.protocol=sasl_ssl",
                       "property %zu of consumer %s is not NAME=VALUE", i + 1, k->name);
        check_property(x, name);
        protocol = pr_slice_eq_str(name, "security.protocol") ? pr_slice_trim(value) : protocol;
        mechanism = pr_slice_starts(name, PR_SLICE_LIT("sasl.mechanism")) ? pr_slice_trim(value) : mechanism;
    }
    if (k->kafka.password == NULL && !pr_config_lacks(x->c, k) && pr_slice_istarts(protocol, PR_SLICE_LIT("sasl_")) &&
        (pr_slice_eq_str(mechanism, "PLAIN") || pr_slice_starts(mechanism, PR_SLICE_LIT("SCRAM-"))))
        conf_warning(x->report, place(x, KEY "kafka.properties"), "add kafka.password", "consumer %s gets no events: %.*s needs a password", k->name,
                     PR_SLICE_ARG(mechanism));
    if (k->kafka.password != NULL && !pr_slice_ieq_str(protocol, "sasl_ssl"))
        conf_warning(x->report, place(x, KEY "kafka.password"), "properties: [security.protocol=sasl_ssl]",
                     pr_slice_ieq_str(protocol, "sasl_plaintext") ? "the login crosses the network without TLS" : "the password has no effect without SASL");
}

static void check_other_types(const struct check *x)
{
    const struct conf_item *end = pr_conf_schema.items + pr_conf_schema.n;
    for (const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, LIST) + 1; item < end && strncmp(item->path, KEY, strlen(KEY)) == 0; item++) {
        struct pr_slice rest, section = pr_slice_cut(pr_slice_str(item->path + strlen(KEY)), '.', &rest);
        for (unsigned type = 0; rest.len > 0 && type < PR_CONSUMER_TYPE_NR; type++)
            if (type != x->k->type && pr_slice_eq_str(section, type_names[type]) && pr_config_changes(x->c, item->path, x->k))
                conf_warning(x->report, place(x, item->path), "one consumer for each type", "this has no effect: consumer %s is of type %s", x->k->name,
                             type_names[x->k->type]);
    }
}

static void check_kinds(const struct check *x)
{
    static const char *const heard[] = {"bounced_later", "complained", "replied", "unsubscribed"};
    size_t n = 0;
    for (size_t i = 0; i < x->k->n_kinds; i++)
        for (size_t h = 0; h < PR_ARRAY_LEN(heard); h++)
            n += pr_slice_eq_str(pr_slice_str(x->k->kinds[i]), heard[h]);
    if (n > 0 && n == x->k->n_kinds && x->c->feedback.n_keys == 0)
        conf_warning(x->report, place(x, KEY "kinds"), "set feedback.keys", "consumer %s gets no events: these kinds come from feedback, which is off",
                     x->k->name);
}

void pr_conf_consumers_check(const struct pr_config *c, struct pr_conf_report *report)
{
    for (size_t i = 0; i < c->events.n_consumers; i++) {
        const struct check x = {c, &c->events.consumers[i], report};
        if (x.k->name == NULL)
            continue; /* reported already */
        if (!pr_conf_is_name(x.k->name) || !pr_is_alnum(x.k->name[0]))
            conf_error(report, place(&x, KEY "name"), "letters, digits, and - _ . between them", "\"%s\" is no name for a consumer", x.k->name);
        check_other_types(&x);
        check_kinds(&x);
        if (x.k->type == PR_CONSUMER_FILE && pr_config_changes(c, KEY "timeout", x.k))
            conf_warning(report, place(&x, KEY "timeout"), NULL, "this has no effect: consumer %s is of type file", x.k->name);
        if (x.k->type == PR_CONSUMER_WEBHOOK)
            check_webhook(&x);
        if (x.k->type == PR_CONSUMER_KAFKA)
            check_kafka(&x);
    }
}
