/* schema.c - the table of all configuration items. Parsing, defaults, ranges, the JSON Schema, `config show`, reload
 * reports and the reference page are made from it.
 *
 * To add an item, add a field in config.h and one line in the items_*.inc of its section, at its place in the
 * configuration file. The macros for those lines are here. */
#include "common/conf/schema/schema.h"

#include "common/base/alloc.h"

#define KIB(n) ((uint64_t)(n) << 10)
#define MIB(n) ((uint64_t)(n) << 20)
#define GIB(n) ((uint64_t)(n) << 30)
#define SECOND 1000ULL
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)

#define FIELD(f) .offset = offsetof(struct pr_config, f), .size = sizeof(((struct pr_config *)0)->f)
#define FIELDS(f, count)                                                                                            \
    .offset = offsetof(struct pr_config, f), .offset_n = offsetof(struct pr_config, count),                         \
    .size = sizeof(*((struct pr_config *)0)->f)
#define IN(type, f) .offset = offsetof(struct type, f), .size = sizeof(((struct type *)0)->f)
#define LISTENER(f) IN(pr_conf_listener, f)
#define LIST_IN(type, f, count) \
    .offset = offsetof(struct type, f), .offset_n = offsetof(struct type, count), .size = sizeof(*((struct type *)0)->f)
#define LIMIT(f) IN(pr_conf_limit, f)
/* The marks of a listener or login. */
#define MARKS(at, owner, tenant_help, may_default, may_help)                                                               \
    {.path = at ".tenant", .type = CONF_STRING, IN(owner, marks.tenant), .max = 64, .def_help = "default", .help = tenant_help}, \
    {.path = at ".class", .type = CONF_CHOICE, IN(owner, marks.class_), .choices = "transactional|normal|bulk",            \
     .def_help = "normal", .help = "When mail has to wait, transactional mail goes first and bulk mail last."},            \
    {.path = at ".campaign", .type = CONF_STRING, IN(owner, marks.campaign), .max = 100, .def_help = "none",               \
     .help = "Campaign of its mail, unless the client names another."},                                    \
    {.path = at ".pool", .type = CONF_STRING, IN(owner, marks.pool), .max = 64, .def_help = "chosen by the rules of pools", \
     .help = "Pool for all its mail, unless the route has one."},                                          \
    {.path = at ".may_set", .type = CONF_CHOICE, .flags = CONF_F_LIST, LIST_IN(owner, marks.may_set, marks.n_may_set),      \
     .choices = "tenant|class|campaign|pool", .def_help = may_default, .help = may_help}
#define MARK_FIELDS(key, mark, names_default, text)                                                                        \
    {.path = "ingress.header_fields." key, .type = CONF_STRING, .flags = CONF_F_LIST,                                      \
     FIELDS(ingress.mark_fields[mark].names, ingress.mark_fields[mark].n), .max = MAIL_MARK_FIELD_LEN, .def = names_default, .help = text}
#define FAULT(key, which, text)                                                                            \
    {.path = "ingress.sender_faults." key, .type = CONF_ENUM, FIELD(ingress.faults[which]), .def = "warn", \
     .choices = "ignore|warn|hold|refuse", .help = text}
#define NODE(f) IN(pr_conf_node, f)
#define JOIN_SECRET(f) IN(pr_conf_join_secret, f)
#define RATE(f) IN(pr_conf_ingress_rate, f)
#define MILTER(f) IN(pr_conf_milter, f)
#define TOKEN(f) IN(pr_conf_token, f)
#define DKIM_KEY(f) IN(pr_conf_dkim_key, f)
#define TABLE(f) IN(pr_conf_table, f)
#define SOURCE(f) IN(pr_conf_source, f)
#define POOL(f) IN(pr_conf_pool, f)
#define PROVIDER(f) IN(pr_conf_provider, f)
#define TENANT(f) IN(pr_conf_tenant, f)
#define REPLY(f) IN(pr_conf_reply, f)
#define TLS(f) IN(pr_conf_tls, f)
#define CREDENTIALS(f) IN(pr_conf_credentials, f)
#define SECTION(p, text) {.path = p, .type = CONF_SECTION, .help = text}
#define MS .scale = 1000

/* Files of rules about content: one item for each part of a message. */
#define CHECKS(at, owner, which, otherwise, text)                                                                     \
    {.path = at, .type = CONF_PATH, .flags = CONF_F_LIST | CONF_F_PATTERNS, FIELDS(owner.of[which].files, owner.of[which].n), .max = 1024, \
     .def_help = otherwise, .help = text}

#define LISTENER_CHECKS(key, which)                                                                                   \
    {.path = "ingress.listeners[].checks." key, .type = CONF_PATH, .flags = CONF_F_LIST | CONF_F_PATTERNS, .max = 1024, \
     LIST_IN(pr_conf_listener, checks.of[which].files, checks.of[which].n), .def_help = "ingress.checks." key,        \
     .help = "Replaces ingress.checks." key "; []: none."}
#define TABLE_NAMES(at, f, text) \
    {.path = at, .type = CONF_STRING, .flags = CONF_F_LIST, FIELDS(f.names, f.n), .max = 64, .def_help = "none", .help = text}

#define RULE(f) IN(pr_conf_rule, f)
static const char condition_choices[] =
#define CONDITION(id, name, ...) "|" #name
#include "common/conf/conditions.inc"
#undef CONDITION
    ;
/* The items are the same for each stage; the help is shown with rcpt, where most rules belong. */
#define RESTRICTIONS(stage, id, intro)                                                                                \
    {.path = "ingress.restrictions." stage, .type = CONF_ENTRIES,                                                     \
     FIELDS(ingress.restrictions[id].rules, ingress.restrictions[id].n), .max = 1000,                                 \
     .help = intro},                                                                                                  \
    {.path = "ingress.restrictions." stage "[].if", .type = CONF_ENUM, .flags = CONF_F_REQUIRED, RULE(if_),           \
     .choices = condition_choices + 1,                                                                                \
     .help = "Condition of the rule. `postrider config explain NAME` gives the rule for a Postfix restriction."},  \
    {.path = "ingress.restrictions." stage "[].then", .type = CONF_ENUM, RULE(then), .def = "auto",                   \
     .choices = "auto|permit|relay|reject|defer|warn",                                                                \
     .help = "permit: skip the rest of this list; this never allows an untrusted client to relay. relay: the same, and the client may " \
             "relay, whoever it is. reject: refuse with 5yz. defer: refuse with 4yz. warn: only log it. auto: permit " \
             "for conditions that describe welcome mail, like trusted_network; for tables and policy servers what they say; otherwise reject."}, \
    {.path = "ingress.restrictions." stage "[].table", .type = CONF_STRING, RULE(table), .max = 64,                   \
     .help = "For the conditions that end in _table: a name in `tables`."},                                           \
    {.path = "ingress.restrictions." stage "[].service", .type = CONF_STRING, RULE(service), .max = 32,               \
     .help = "For policy_service: a name in ingress.policy_services."},                                               \
    {.path = "ingress.restrictions." stage "[].class", .type = CONF_STRING, RULE(class_), .max = 64,                  \
     .help = "For class and list: a name in ingress.restrictions.classes, whose rules are tried at this place."},     \
    {.path = "ingress.restrictions." stage "[].lookup", .type = CONF_ENUM, .flags = CONF_F_RARE, RULE(lookup),        \
     .def = "name", .choices = "name|mx|ns|a",                                                                        \
     .help = "For tables of clients, EHLO names, senders and recipients. mx, ns: look up the names and addresses of " \
             "the domain's mail or name servers instead. a: the domain and its addresses."},                          \
    {.path = "ingress.restrictions." stage "[].zone", .type = CONF_DOMAIN, RULE(zone),                                \
     .help = "The DNS list of an rhsbl_ or rhswl_ condition. For dnsbl and dnswl it replaces ingress.dnsbl."},        \
    {.path = "ingress.restrictions." stage "[].replies", .type = CONF_STRING, .flags = CONF_F_LIST,                   \
     LIST_IN(pr_conf_rule, replies, n_replies), .max = 64, .def_help = "as in ingress.dnsbl",                         \
     .help = "Replies of that zone that count, such as 127.0.1.[2..99]."},                                            \
    {.path = "ingress.restrictions." stage "[].score", .type = CONF_UINT, RULE(score), .def = "1", .min = 1,          \
     .max = 1000000,                                                                                                  \
     .help = "For dnsbl: lowest score at which the rule applies; for dnswl: how far below zero the score must be."},  \
    {.path = "ingress.restrictions." stage "[].results", .type = CONF_STRING, .flags = CONF_F_LIST,                   \
     LIST_IN(pr_conf_rule, results, n_results), .max = 16, .def = "fail",                                             \
     .help = "For spf, dkim, arc and dmarc: the results for which the rule applies, like fail, softfail, temperror or none."}, \
    {.path = "ingress.restrictions." stage "[].code", .type = CONF_UINT, RULE(code), .min = 400, .max = 599,          \
     .def_help = "set by the condition", .help = "Reply code of a refusal; 421 and 521 close the connection."},           \
    {.path = "ingress.restrictions." stage "[].text", .type = CONF_STRING, RULE(text), .max = 400,                    \
     .def_help = "set by the condition", .help = "Text of a refusal. It may begin with an enhanced status code such as 5.7.1. "  \
     "With a zone it may contain $(client_address), $(client_helo), $(sender) and $(recipient)."}, \
    {.path = "ingress.restrictions." stage "[].listeners", .type = CONF_STRING, .flags = CONF_F_LIST,                 \
     LIST_IN(pr_conf_rule, listeners, n_listeners), .max = 32, .def_help = "those of kind smtp and private",          \
     .help = "Names of the listeners that the rule applies to."}

static const struct conf_item items[] = {
#include "common/conf/schema/items_general.inc"
#include "common/conf/schema/items_ingress.inc"
#include "common/conf/schema/items_queue.inc"
#include "common/conf/schema/items_events.inc"
#include "common/conf/schema/items_consumers.inc"
#include "common/conf/schema/items_statistics.inc"
#include "common/conf/schema/items_reputation.inc"
#include "common/conf/schema/items_suppression.inc"
#include "common/conf/schema/items_feedback.inc"
#include "common/conf/schema/items_delivery.inc"
#include "common/conf/schema/items_dkim.inc"
#include "common/conf/schema/items_customers.inc"
#include "common/conf/schema/items_backup.inc"
#include "common/conf/schema/items_routes.inc"
#include "common/conf/schema/items_local.inc"
#include "common/conf/schema/items_replies.inc"
#include "common/conf/schema/items_tables.inc"
};

const struct pr_conf_schema pr_conf_schema = {items, PR_ARRAY_LEN(items)};

const char *pr_conf_item_key(const struct conf_item *item)
{
    const char *dot = strrchr(item->path, '.');
    return dot == NULL ? item->path : dot + 1;
}

/* What follows the prefix, or NULL. The schema is searched thousands of times for a configuration, and most paths
 * differ in their first octets; so this does not measure them first. */
static const char *after(const char *path, const char *prefix)
{
    for (; path != NULL && *prefix != '\0'; prefix++)
        path = *path == *prefix ? path + 1 : NULL;
    return path;
}

bool pr_conf_item_is_child(const struct conf_item *item, const struct conf_item *parent)
{
    const char *key = parent == NULL ? item->path : after(item->path, parent->path);
    if (parent != NULL && key != NULL)
        key = after(key, parent->type == CONF_ENTRIES ? "[]." : ".");
    return key != NULL && strchr(key, '.') == NULL;
}

const struct conf_item *pr_conf_next_child(const struct pr_conf_schema *s, const struct conf_item *parent, const struct conf_item *last)
{
    const char *bracket = parent == NULL ? NULL : strchr(parent->path, '[');
    bool list = parent != NULL && (parent->type == CONF_ENTRIES || bracket != NULL);
    size_t n = !list ? 0 : bracket != NULL ? (size_t)(bracket - parent->path) : strlen(parent->path);
    for (const struct conf_item *item = last != NULL ? last + 1 : list ? parent + 1 : s->items; item < s->items + s->n; item++) {
        if (pr_conf_item_is_child(item, parent))
            return item;
        if (list && strncmp(item->path, parent->path, n) != 0)
            break;
    }
    return NULL;
}

const struct conf_item *pr_conf_schema_child(const struct pr_conf_schema *s, const struct conf_item *parent,
                                             struct pr_slice key)
{
    for (const struct conf_item *item = NULL; (item = pr_conf_next_child(s, parent, item)) != NULL;)
        if (pr_slice_eq_str(key, pr_conf_item_key(item)))
            return item;
    return NULL;
}

const struct conf_item *pr_conf_schema_find(const struct pr_conf_schema *s, const char *path)
{
    for (size_t i = 0; i < s->n; i++) {
        const char *rest = after(s->items[i].path, path);
        if (rest != NULL && *rest == '\0')
            return &s->items[i];
    }
    return NULL;
}

size_t pr_conf_choice_find(const char *choices, struct pr_slice word)
{
    for (size_t i = 0;; i++) {
        struct pr_slice c = pr_conf_choice_at(choices, i);
        if (c.len == 0)
            return SIZE_MAX;
        if (pr_slice_eq(c, word))
            return i;
    }
}

struct pr_slice pr_conf_choice_at(const char *choices, size_t i)
{
    struct pr_slice rest = pr_slice_str(choices);
    for (; i > 0 && rest.ptr != NULL; i--)
        (void)pr_slice_cut(rest, '|', &rest);
    return rest.ptr == NULL ? rest : pr_slice_cut(rest, '|', &rest);
}
