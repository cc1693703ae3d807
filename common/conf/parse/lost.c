/* lost.c - what becomes of a setting whose value could not be read. */
#include "common/conf/parse/lost.h"

#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"

#define I PR_CONF_BY_INGRESS
#define D PR_CONF_BY_DELIVERER
#define S PR_CONF_BY_SCHEDULER
#define C PR_CONF_BY_COMMAND

#define DEFAULT "the default applies"
#define NO_HTTP "nobody can send by HTTP"
#define NO_LOOKUP "look-ups in this table fail for now"
#define NO_LISTENER "this listener is not opened"
#define NO_CERTIFICATE "there is no TLS with this certificate"
#define NO_SOURCE "the source is not used: its mail waits, or leaves from others of its pool"

/* The first row applies whose path is the setting's, or ends with a dot and begins it. Settings without a row are
 * needed by everybody. Lists of allowed clients may lose a member; lists of our own domains may not, because mail for
 * them would be refused for good. */
static const struct conf_lost_rule rules[] = {
    {"hostname", 0, CONF_LOST_DEFAULT, "the machine's name is used"},
    {"reply_file", 0, CONF_LOST_FILE, "the built-in rules are used"},
    {"replies[].", 0, CONF_LOST_PART, "this rule for replies is left out"},
    {"admin.tokens[].", 0, CONF_LOST_PART, "nobody has access with this token"},
    {"admin.oidc.", 0, CONF_LOST_DEFAULT, "the identity provider's tokens are refused"},
    {"admin.notify_url", 0, CONF_LOST_DEFAULT, "nobody is notified of problems"},
    {"admin.tls.certificate", 0, CONF_LOST_FILE, "the admin API does not answer over TCP"},
    {"admin.tls.key", 0, CONF_LOST_FILE, "the admin API does not answer over TCP"},
    {"admin.tls.ca_file", 0, CONF_LOST_FILE, "other schedulers cannot be asked"},
    {"admin.tls.", S | C, CONF_LOST_DEFAULT, DEFAULT},
    {"admin.", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"log.", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"reload_on_change", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"one_process", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"cluster.nodes[].key", 0, CONF_LOST_PART, "only nodes that know its key already are connected to this one"},
    {"cluster.join_secrets[].secret", 0, CONF_LOST_PART, "this process does not use this secret"},
    {"cluster.nodes[].admin", 0, CONF_LOST_DEFAULT, DEFAULT},

    {"ingress.listeners[].name", I, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.listeners[].tls.certificate", 0, CONF_LOST_FILE, NO_CERTIFICATE},
    {"ingress.listeners[].tls.key", 0, CONF_LOST_FILE, NO_CERTIFICATE},
    {"ingress.listeners[].tls.client_ca_dir", 0, CONF_LOST_FILE, "no certificate can be checked with it"},
    {"ingress.listeners[].tls.client_ca", 0, CONF_LOST_FILE, "this listener has no TLS"},
    {"ingress.listeners[].", 0, CONF_LOST_PART, NO_LISTENER},
    {"ingress.certificates[].certificate", 0, CONF_LOST_FILE, NO_CERTIFICATE},
    {"ingress.certificates[].key", 0, CONF_LOST_FILE, NO_CERTIFICATE},
    {"ingress.auth.users", 0, CONF_LOST_FILE, "nobody can log in"},
    {"ingress.trusted_networks", 0, CONF_LOST_PART, "clients there are not trusted"},
    {"ingress.http.tokens", 0, CONF_LOST_FILE, NO_HTTP},
    {"ingress.http.certificate", 0, CONF_LOST_FILE, NO_HTTP},
    {"ingress.http.key", 0, CONF_LOST_FILE, NO_HTTP},
    {"ingress.http.address", 0, CONF_LOST_DEFAULT, NO_HTTP},
    {"ingress.banner", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.vrfy", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.min_rate", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.shutdown_delay", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.threads", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.limits.memory", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.limits.soft_errors", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.limits.hard_errors", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.limits.error_delay", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.limits.harmless_commands", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.timeouts.", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.stress.", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"ingress.", I, CONF_LOST_DEFAULT, DEFAULT},
    {"sendmail.", I | C, CONF_LOST_DEFAULT, DEFAULT},
    {"queue.memtable", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"queue.cache", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"queue.retry", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"queue.retry_jitter", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"queue.commit_in_flight", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"events.consumers[].name", S, CONF_LOST_DEFAULT, DEFAULT},
    {"events.consumers[].", 0, CONF_LOST_PART, "this consumer waits"},
    {"keep.", I | S, CONF_LOST_DEFAULT, DEFAULT},
    {"timing.", I, CONF_LOST_DEFAULT, DEFAULT},
    {"reports.templates[].", 0, CONF_LOST_PART, "these texts for reports are not used"},
    {"reports.", S, CONF_LOST_DEFAULT, DEFAULT},
    {"queue.", S, CONF_LOST_DEFAULT, DEFAULT},

    {"delivery.status_filter", 0, CONF_LOST_FILE, "failures keep their status"},
    {"delivery.credentials[].password_file", 0, CONF_LOST_FILE, "mail for this next hop waits"},
    {"delivery.credentials[].oauth2_file", 0, CONF_LOST_FILE, "mail for this next hop waits"},
    {"delivery.tls_ca_file", 0, CONF_LOST_FILE, "no certificate can be checked with it"},
    {"delivery.tls_ca_dir", 0, CONF_LOST_FILE, "no certificate can be checked with it"},
    {"delivery.tls_certificate", 0, CONF_LOST_FILE, "mail that may use TLS waits"},
    {"delivery.tls_policies[].ca_file", 0, CONF_LOST_FILE, "no certificate can be checked with it"},
    {"delivery.tls_policies[].certificate", 0, CONF_LOST_FILE, "mail for this destination waits"},
    {"delivery.tls_policies[].key", 0, CONF_LOST_FILE, "mail for this destination waits"},
    {"delivery.threads", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"delivery.connections", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"connections", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"delivery.ehlo", 0, CONF_LOST_DEFAULT, "hostname is used"},
    {"delivery.timeouts.", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"delivery.", D, CONF_LOST_DEFAULT, DEFAULT},
    {"dkim.keys[].key_file", 0, CONF_LOST_FILE, "nothing can be signed with this key"},
    {"dkim.keys[].domain", I | D, CONF_LOST_DEFAULT, DEFAULT},
    {"dkim.keys[].", 0, CONF_LOST_PART, "mail that this key signs waits"},
    {"dkim.rotation.", C, CONF_LOST_DEFAULT, DEFAULT},
    {"feedback.unsubscribe.certificate", 0, CONF_LOST_FILE, "nobody answers unsubscribe links"},
    {"feedback.unsubscribe.key", 0, CONF_LOST_FILE, "nobody answers unsubscribe links"},
    {"feedback.relays[].key", 0, CONF_LOST_DEFAULT, "the events of this relay are refused"},
    {"feedback.", I | D, CONF_LOST_DEFAULT, DEFAULT},
    {"forwarding.", I | D, CONF_LOST_DEFAULT, DEFAULT},
    {"dkim.", I | D, CONF_LOST_DEFAULT, DEFAULT},
    {"sources[].name", D | S, CONF_LOST_DEFAULT, DEFAULT},
    {"sources[].", 0, CONF_LOST_PART, NO_SOURCE},
    {"pools[].", D | S, CONF_LOST_DEFAULT, DEFAULT},
    {"providers[].", D | S, CONF_LOST_DEFAULT, DEFAULT},
    {"routes[].token", 0, CONF_LOST_DEFAULT, "requests go without a token"},
    {"routes[].tls.ca_file", 0, CONF_LOST_FILE, "no certificate can be checked with it"},
    {"routes[].tls.certificate", 0, CONF_LOST_FILE, "mail of this route waits"},
    {"routes[].checks.", 0, CONF_LOST_FILE, "mail of this route waits"},
    {"routes[].status_filter", 0, CONF_LOST_FILE, "failures keep their status"},
    {"routes[].recipient_domains", I, CONF_LOST_DEFAULT, DEFAULT},
    {"routes[].senders", I, CONF_LOST_DEFAULT, DEFAULT},
    {"routes[].logins", I, CONF_LOST_DEFAULT, DEFAULT},
    {"routes[].tenants", I, CONF_LOST_DEFAULT, DEFAULT},
    {"routes[].listeners", I, CONF_LOST_DEFAULT, DEFAULT},
    {"local.", D, CONF_LOST_DEFAULT, DEFAULT},
    {"routing.", I, CONF_LOST_DEFAULT, DEFAULT},
    {"routes[].", D | S, CONF_LOST_DEFAULT, DEFAULT},
    {"limits[].", D | S, CONF_LOST_DEFAULT, DEFAULT},
    {"tenants[].", S, CONF_LOST_DEFAULT, DEFAULT},
    {"tables[].name", I | D, CONF_LOST_DEFAULT, DEFAULT},
    {"tables[].file", 0, CONF_LOST_FILE, NO_LOOKUP},
    {"tables[].timeout", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"tables[].cache.", 0, CONF_LOST_DEFAULT, DEFAULT},
    {"tables[].", 0, CONF_LOST_PART, NO_LOOKUP},
    {"rewrite.generic", D, CONF_LOST_DEFAULT, DEFAULT},
    {"rewrite.", I, CONF_LOST_DEFAULT, DEFAULT},
};

const char *pr_conf_lost_effect(const struct conf_lost_rule *rule)
{
    return rule->needed_by != 0 ? "this program does without it" : rule->effect;
}

const struct conf_lost_rule *pr_conf_lost_rule(const char *path)
{
    static const struct conf_lost_rule needed = {"", PR_CONF_BY_ALL, CONF_LOST_DEFAULT, DEFAULT};
    for (size_t i = 0; i < PR_ARRAY_LEN(rules); i++) {
        size_t n = strlen(rules[i].path);
        if (strncmp(path, rules[i].path, n) == 0 && (path[n] == '\0' || rules[i].path[n - 1] == '.'))
            return &rules[i];
    }
    return &needed;
}

/* A start without rollback_to would make an upgrade final. */
bool pr_conf_lost_is_vital(const struct conf_item *item)
{
    return strncmp(item->path, "cluster.", strlen("cluster.")) == 0 || strcmp(item->path, "rollback_to") == 0;
}

void pr_conf_lost_add(struct pr_config *c, const struct pr_conf_lost *l, const struct conf_item *item)
{
    struct conf_impl *impl = conf_impl(c);
    struct pr_conf_lost *added = pr_arena_zalloc(&impl->arena, sizeof *added);
    *added = *l;
    added->setting = item->path;
    added->item = item;
    added->written = l->written == NULL ? NULL : pr_arena_cstr(&impl->arena, pr_slice_str(l->written));
    added->from = pr_arena_cstr(&impl->arena, pr_slice_str(l->from));
    added->reason = pr_arena_cstr(&impl->arena, pr_slice_str(l->reason));
    added->next = impl->lost;
    impl->lost = added;
    if (l->part)
        (void)pr_map_put(&impl->lacking, (uintptr_t)l->element, added);
}

/* The rule for a mistake in what is around the setting: a group of settings, or an entry of a list. */
static const struct conf_lost_rule *group_rule(const struct conf_item *item, bool entry)
{
    struct pr_buf path = {0};
    struct pr_slice whole = pr_slice_str(item->path);
    size_t end = entry && item->type != CONF_ENTRIES ? pr_slice_rfind(whole, ']') + 1 : whole.len;
    pr_buf_add(&path, pr_slice_head(whole, end));
    pr_buf_str(&path, item->type == CONF_ENTRIES ? "[]." : ".");
    const struct conf_lost_rule *rule = pr_conf_lost_rule(pr_buf_cstr(&path));
    pr_buf_fini(&path);
    return rule;
}

/* Who needs a setting of the group: an unknown key may mean any of them. */
static unsigned group_needed_by(const struct conf_item *group)
{
    unsigned readers = 0;
    for (size_t i = 0; i < pr_conf_schema.n; i++)
        if (pr_conf_item_is_child(&pr_conf_schema.items[i], group))
            readers |= pr_conf_lost_rule(pr_conf_schema.items[i].path)->needed_by;
    return readers;
}

/* Mail by HTTP can be off as a whole. */
static bool turn_off(struct pr_conf_report *r, const struct conf_item *item)
{
    bool http = strncmp(item->path, "ingress.http.", strlen("ingress.http.")) == 0;
    if (http && r->checking)
        r->config->ingress.http.address = (struct pr_hostport){0};
    return http;
}

const char *pr_conf_lost_mistake(struct pr_conf_report *r, struct conf_mark at, const char *reason)
{
    const struct conf_item *item = at.item;
    bool entry = at.element != NULL;
    if (!(r->readers & PR_CONF_AT_START) || item == NULL || pr_conf_lost_is_vital(item) || (item->type == CONF_ENTRIES && !entry))
        return NULL;
    const struct conf_lost_rule *exact = pr_conf_lost_rule(item->path);
    const struct conf_lost_rule *rule = entry || item->type == CONF_SECTION ? group_rule(item, entry) : exact;
    bool part = rule->as == CONF_LOST_PART;
    unsigned needed_by = rule->needed_by | (item->type == CONF_SECTION && !part ? group_needed_by(item) : 0) |
                         (item->type != CONF_SECTION && item->type != CONF_ENTRIES ? exact->needed_by : 0);
    /* A value that is stored would be used. */
    bool used = r->checking && needed_by == 0 && !part && !turn_off(r, item);
    if ((needed_by & r->readers) || used)
        return NULL;
    struct pr_conf_lost l = {.from = pr_conf_mark_file(r, at), .reason = reason, .effect = pr_conf_lost_effect(rule), .line = at.line, .mistaken = true,
                             .part = part, .element = at.element};
    pr_conf_lost_add(r->config, &l, item);
    return l.effect;
}

void pr_conf_lost_parts(struct pr_config *c)
{
    for (size_t i = 0; i < c->dkim.n_keys; i++) {
        struct pr_conf_dkim_key *k = &c->dkim.keys[i];
        if (pr_config_lacks(c, k)) {
            k->selector = k->selector != NULL ? k->selector : pr_arena_cstr(&conf_impl(c)->arena, PR_SLICE_LIT("none"));
            k->key_file = pr_arena_printf(&conf_impl(c)->arena, CONF_LOST_PATH "key");
        }
    }
    for (size_t i = 0; i < c->n_tables; i++)
        if (pr_config_lacks(c, &c->tables[i])) {
            c->tables[i].type = PR_TABLE_TEXT;
            c->tables[i].file = pr_arena_printf(&conf_impl(c)->arena, CONF_LOST_PATH "table");
        }
}

const struct pr_conf_lost *pr_config_lost(const struct pr_config *c) { return conf_impl(c)->lost; }

const struct pr_conf_lost *pr_config_lost_rewrite(const struct pr_config *c)
{
    /* "ingress" and "rewrite" are unknown keys there, which may mean any of their settings. */
    static const char *const settings[] = {"hostname", "ingress", "ingress.own_domains", "rewrite", "tables[].name"};
    const struct pr_conf_lost *l = pr_config_lost(c);
    for (; l != NULL; l = l->next) {
        if (strncmp(l->setting, "rewrite.", strlen("rewrite.")) == 0)
            return l;
        for (size_t i = 0; i < PR_ARRAY_LEN(settings); i++)
            if (strcmp(l->setting, settings[i]) == 0)
                return l;
    }
    return NULL;
}

bool pr_config_lacks(const struct pr_config *c, const void *element)
{
    return pr_map_get(&conf_impl(c)->lacking, (uintptr_t)element) != NULL;
}

const struct pr_conf_lost *pr_conf_lost_find(const struct pr_config *c, const struct conf_item *item, const void *element)
{
    for (const struct pr_conf_lost *l = pr_config_lost(c); l != NULL; l = l->next)
        if (l->item == item && l->element == element)
            return l;
    return NULL;
}

static bool is_same(const struct pr_conf_lost *a, const struct pr_conf_lost *b)
{
    return a->item == b->item && strcmp(a->from, b->from) == 0;
}

const struct pr_conf_lost *pr_config_lost_since(const struct pr_config *now, const struct pr_config *before)
{
    for (const struct pr_conf_lost *l = pr_config_lost(now); l != NULL; l = l->next) {
        const struct pr_conf_lost *b = pr_config_lost(before);
        while (b != NULL && !is_same(l, b))
            b = b->next;
        if (b == NULL && !l->withheld)
            return l;
    }
    return NULL;
}
