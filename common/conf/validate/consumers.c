/* consumers.c - checks `events.consumers`. Checks that depend on the machine are in deploy/cli/check/check_consumers.c.
 */
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/consumers.h"
#include "common/conf/parse/value.h"
#include "common/conf/tools/changed.h"
#include "common/conf/validate/check.h"
#include "common/sys/broker.h"

#define LIST "events.consumers"
#define KEY LIST "[]."

static const char *const type_names[PR_CONSUMER_TYPE_NR] = {"file", "webhook", "kafka"};

/* Of the setting, or else of the consumer. */
static struct conf_mark setting_place(const struct conf_check *k, const struct pr_conf_consumer *to, const char *path)
{
    const struct conf_origin *o = origin(k, path, to);
    return o == NULL ? place(k, KEY "name", to) : o->mark;
}

/* A message with a line number quotes that line, and the value there may be a secret that could not be stored. */
static struct conf_mark unquoted(struct conf_mark m)
{
    m.line = m.col = 0;
    return m;
}

static void require(const struct conf_check *k, const struct pr_conf_consumer *to, bool given, const char *setting,
                    const char *example)
{
    if (!given && !pr_config_lacks(k->c, to))
        error_at(k, setting_place(k, to, KEY "name"), example, "consumer %s has no %s", to->name, setting);
}

static void check_secret(const struct conf_check *k, const struct pr_conf_consumer *to, const char *path,
                         const char *secret)
{
    struct pr_buf key = {0};
    if (secret != NULL && pr_conf_webhook_key(secret, &key) != 0)
        error_at(k, setting_place(k, to, path), "echo whsec_$(openssl rand -base64 32)",
                 "what follows whsec_ is not base64");
    pr_buf_wipe(&key);
}

static void check_webhook(const struct conf_check *k, const struct pr_conf_consumer *to)
{
    struct conf_url u;
    require(k, to, to->webhook.url != NULL, "webhook.url", "webhook: {url: https://app.example.com/events}");
    require(k, to, to->webhook.secret != NULL, "webhook.secret",
            "make one with: echo whsec_$(openssl rand -base64 32)");
    check_secret(k, to, KEY "webhook.secret", to->webhook.secret);
    check_secret(k, to, KEY "webhook.previous_secret", to->webhook.previous_secret);
    if (to->webhook.token != NULL && strpbrk(to->webhook.token, "\r\n") != NULL)
        error_at(k, setting_place(k, to, KEY "webhook.token"), NULL, "the token has more than one line");
    if (to->webhook.basic_auth != NULL && to->webhook.token != NULL)
        error_at(k, setting_place(k, to, KEY "webhook.basic_auth"), "one of them",
                 "a request has either basic_auth or a token");
    else if (to->webhook.basic_auth != NULL && strchr(to->webhook.basic_auth, ':') == NULL &&
             !pr_slice_starts(pr_slice_str(to->webhook.basic_auth), PR_SLICE_LIT("(redacted")))
        error_at(k, setting_place(k, to, KEY "webhook.basic_auth"), "USER:PASSWORD",
                 "there is no colon behind the user");
    if (conf_is_path(to->webhook.ca_file) && access(to->webhook.ca_file, R_OK) != 0 &&
        !pr_withheld(to->webhook.ca_file))
        warn_at(k, setting_place(k, to, KEY "webhook.ca_file"), NULL, "%s cannot be read, so consumer %s waits",
                to->webhook.ca_file, to->name);
    if (to->webhook.url == NULL ||
        pr_slice_starts(pr_slice_str(to->webhook.url), PR_SLICE_LIT("(redacted"))) /* as `config diff` reads it */
        return;
    if (to->webhook.ca_file != NULL && pr_slice_istarts(pr_slice_str(to->webhook.url), PR_SLICE_LIT("http:")))
        warn_at(k, setting_place(k, to, KEY "webhook.ca_file"), "https://", "this has no effect: the URL has no TLS");
    if (!pr_conf_parse_url(to->webhook.url, &u))
        error_at(k, setting_place(k, to, KEY "webhook.url"), "like https://app.example.com/events",
                 "this is not a URL");
    else if (pr_conf_url_is_secure(to->webhook.url))
        return;
    else if (to->webhook.token != NULL || to->webhook.basic_auth != NULL)
        error_at(k, setting_place(k, to, KEY "webhook.url"),
                 "https://, or sign the requests with webhook.secret instead",
                 "the %s would cross the network in clear", to->webhook.token != NULL ? "token" : "password");
    else
        warn_at(k, setting_place(k, to, KEY "webhook.url"), "https://",
                "addresses of recipients cross the network in clear");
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

static void check_property(const struct conf_check *k, const struct pr_conf_consumer *to, struct pr_slice name)
{
    struct conf_mark at = setting_place(k, to, KEY "kafka.properties");
    if (pr_slice_starts(name, PR_SLICE_LIT("topic.")))
        name = pr_slice_from(name, strlen("topic."));
    for (size_t i = 0; i < PR_ARRAY_LEN(reserved); i++)
        if (pr_slice_eq_str(name, reserved[i].name))
            error_at(k, reserved[i].secret ? unquoted(at) : at, reserved[i].instead,
                     "consumer %s may not have %s in kafka.properties", to->name, reserved[i].name);
}

static void check_kafka(const struct conf_check *k, const struct pr_conf_consumer *to)
{
    struct pr_slice protocol = PR_SLICE_LIT("plaintext"), mechanism = PR_SLICE_LIT("");
    require(k, to, to->kafka.n_brokers > 0, "kafka.brokers", "kafka: {brokers: [kafka.example.com:9092]}");
    require(k, to, to->kafka.topic != NULL, "kafka.topic", "kafka: {topic: mail-events}");
    for (const char *p = to->kafka.topic; p != NULL && *p != '\0'; p++)
        if (!pr_is_alnum(*p) && strchr("-_.", *p) == NULL) {
            error_at(k, setting_place(k, to, KEY "kafka.topic"), "letters, digits and - _ .",
                     "\"%s\" is not a valid name for a topic", to->kafka.topic);
            break;
        }
    for (size_t i = 0; i < to->kafka.n_properties; i++) {
        struct pr_slice value, name = pr_slice_trim(pr_slice_cut(pr_slice_str(to->kafka.properties[i]), '=', &value));
        if (value.ptr == NULL)
            error_at(k, unquoted(setting_place(k, to, KEY "kafka.properties")), "like security.protocol=sasl_ssl",
                     "property %zu of consumer %s is not NAME=VALUE", i + 1, to->name);
        check_property(k, to, name);
        protocol = pr_slice_eq_str(name, "security.protocol") ? pr_slice_trim(value) : protocol;
        mechanism = pr_slice_starts(name, PR_SLICE_LIT("sasl.mechanism")) ? pr_slice_trim(value) : mechanism;
    }
    if (to->kafka.password == NULL && !pr_config_lacks(k->c, to) && pr_slice_istarts(protocol, PR_SLICE_LIT("sasl_")) &&
        (pr_slice_eq_str(mechanism, "PLAIN") || pr_slice_starts(mechanism, PR_SLICE_LIT("SCRAM-"))))
        warn_at(k, setting_place(k, to, KEY "kafka.properties"), "add kafka.password",
                "consumer %s gets no events: %.*s needs a password", to->name, PR_SLICE_ARG(mechanism));
    if (to->kafka.password != NULL && !pr_slice_ieq_str(protocol, "sasl_ssl"))
        warn_at(k, setting_place(k, to, KEY "kafka.password"), "properties: [security.protocol=sasl_ssl]",
                pr_slice_ieq_str(protocol, "sasl_plaintext") ? "the login crosses the network without TLS"
                                                             : "the password has no effect without SASL");
}

static void check_other_types(const struct conf_check *k, const struct pr_conf_consumer *to)
{
    const struct conf_item *end = pr_conf_schema.items + pr_conf_schema.n;
    for (const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, LIST) + 1;
         item < end && strncmp(item->path, KEY, strlen(KEY)) == 0; item++) {
        struct pr_slice rest, section = pr_slice_cut(pr_slice_str(item->path + strlen(KEY)), '.', &rest);
        for (unsigned type = 0; rest.len > 0 && type < PR_CONSUMER_TYPE_NR; type++)
            if (type != to->type && pr_slice_eq_str(section, type_names[type]) &&
                pr_config_changes(k->c, item->path, to))
                warn_at(k, setting_place(k, to, item->path), "one consumer for each type",
                        "this has no effect: consumer %s is of type %s", to->name, type_names[to->type]);
    }
}

static void check_kinds(const struct conf_check *k, const struct pr_conf_consumer *to)
{
    static const char *const heard[] = {"bounced_later", "complained", "replied", "unsubscribed"};
    size_t n = 0;
    for (size_t i = 0; i < to->n_kinds; i++)
        for (size_t h = 0; h < PR_ARRAY_LEN(heard); h++)
            n += pr_slice_eq_str(pr_slice_str(to->kinds[i]), heard[h]);
    if (n > 0 && n == to->n_kinds && k->c->feedback.n_keys == 0)
        warn_at(k, setting_place(k, to, KEY "kinds"), "set feedback.keys",
                "consumer %s gets no events: these kinds come from feedback, which is off", to->name);
}

void pr_conf_consumers_check(const struct conf_check *k)
{
    for (size_t i = 0; i < k->c->events.n_consumers; i++) {
        const struct pr_conf_consumer *to = &k->c->events.consumers[i];
        if (to->name == NULL)
            continue; /* reported already */
        if (!pr_conf_is_name(to->name) || !pr_is_alnum(to->name[0]))
            error_at(k, setting_place(k, to, KEY "name"), "letters, digits, and - _ . between them",
                     "\"%s\" is not a valid name for a consumer", to->name);
        check_other_types(k, to);
        check_kinds(k, to);
        if (to->type == PR_CONSUMER_FILE && pr_config_changes(k->c, KEY "timeout", to))
            warn_at(k, setting_place(k, to, KEY "timeout"), NULL, "this has no effect: consumer %s is of type file",
                    to->name);
        if (to->type == PR_CONSUMER_WEBHOOK)
            check_webhook(k, to);
        if (to->type == PR_CONSUMER_KAFKA)
            check_kafka(k, to);
    }
}
