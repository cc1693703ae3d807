/* upgrade.c - one row for each change that docs/operate/upgrading.md marks as a note, with the test for whom it
 * affects. */
#include "common/conf/upgrade.h"
#include "common/conf/receiving/principal.h"

#include <stdlib.h>

#include "common/auth/tokens.h"
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/conf/parse/value.h"
#include "common/conf/receiving/virtual.h"
#include "common/conf/schema/schema.h"
#include "common/conf/validate/check.h"
#include "common/sys/file.h"

enum { NAMES_MAX = 8 };

/* What one change affects. */
struct search {
    const struct conf_check *k;
    const struct pr_config *c;
    struct pr_buf names;
    size_t n;
    struct conf_mark first;
};

/* name: of the entry, or NULL. */
static void found(struct search *s, const char *path, const void *element, const char *name)
{
    const char *list = strstr(path, "[]");
    if (s->n++ == 0)
        s->first = place(s->k, path, element);
    if (s->n > NAMES_MAX)
        return;
    pr_buf_str(&s->names, s->n > 1 ? ", " : "");
    if (name == NULL)
        pr_buf_str(&s->names, path);
    else if (list == NULL)
        pr_buf_printf(&s->names, "%s[%s]", path, name);
    else
        pr_buf_printf(&s->names, "%.*s[%s]%s", (int)(list - path), path, name,
                      strcmp(list, "[].name") == 0 ? "" : list + 2);
}

static void found_unless_written(struct search *s, const char *path, const void *element, const char *name)
{
    if (!is_written(s->k, path, element))
        found(s, path, element, name);
}

static bool begins(const char *text, const char *prefix)
{
    return pr_slice_istarts(pr_slice_str(text), pr_slice_str(prefix));
}

#define EACH(x, items, n) for (const __typeof__(*(items)) *(x) = (items); (n) > 0 && (x) < (items) + (n); (x)++)
#define EACH_LISTENER(l, c) EACH (l, (c)->ingress.listeners, (c)->ingress.n_listeners)
#define EACH_RULE(r, c)                                                                                                \
    EACH (list, (c)->ingress.restrictions, PR_ACCESS_LIST_NR)                                                          \
        EACH (r, list->rules, list->n)

/* ---- HTTP ---- */

static void https_listeners(struct search *s)
{
    if (s->c->ingress.http.certificate != NULL)
        found(s, "ingress.http.certificate", NULL, NULL);
    if (s->c->feedback.unsubscribe.certificate != NULL)
        found(s, "feedback.unsubscribe.certificate", NULL, NULL);
}

static bool table_asks(const struct pr_conf_table *t, const char *scheme)
{
    for (size_t i = 0; i < t->n_servers; i++)
        if (begins(t->servers[i], scheme))
            return true;
    return false;
}

static void requests(struct search *s, const char *scheme, bool with_ca)
{
    EACH (x, s->c->events.consumers, s->c->events.n_consumers)
        if (begins(x->webhook.url, scheme) && (!with_ca || x->webhook.ca_file != NULL))
            found(s, with_ca ? "events.consumers[].webhook.ca_file" : "events.consumers[].webhook.url", x, x->name);
    EACH (t, s->c->tables, s->c->n_tables)
        if (table_asks(t, scheme) && (!with_ca || t->tls_ca != NULL))
            found(s, with_ca ? "tables[].tls_ca" : "tables[].servers", t, t->name);
    EACH (r, s->c->routes, s->c->n_routes)
        if (begins(r->text, scheme) && (!with_ca || s->c->delivery.tls_ca_file != NULL))
            found(s, "routes[].via", r, r->domain);
}

static void https_requests(struct search *s) { requests(s, "https://", false); }
static void ca_files(struct search *s) { requests(s, "https://", true); }

static bool is_set(const char *variable) { return pr_slice_str(getenv(variable)).len > 0; }

static void proxied_requests(struct search *s)
{
    bool all = is_set("all_proxy") || is_set("ALL_PROXY");
    if (getenv("POSTRIDER_HTTP_PROXY") != NULL)
        return;
    if (all || is_set("http_proxy"))
        requests(s, "http://", false);
    if (all || is_set("https_proxy") || is_set("HTTPS_PROXY"))
        requests(s, "https://", false);
}

/* ---- signatures ---- */

static struct pr_slice next_word(struct pr_slice *rest)
{
    struct pr_slice word = pr_take_word(rest, " \t");
    *rest = pr_slice_trim(*rest);
    return word;
}

/* senders: words. */
static bool lacks_a_key(const struct pr_config *c, struct pr_slice senders)
{
    EACH (key, c->dkim.keys, c->dkim.n_keys) {
        const char *own = key->domain == NULL ? "" : key->domain + (key->domain[0] == '.');
        bool listed = false;
        for (struct pr_slice rest = senders; rest.len > 0 && !listed;) {
            struct pr_slice word = next_word(&rest), domain = pr_slice_from(word, pr_slice_rfind(word, '@') + 1);
            listed = pr_slice_eq_str(word, "*") || pr_slice_ieq_str(domain, own) ||
                     (key->signing_domain != NULL && pr_slice_ieq_str(domain, key->signing_domain));
        }
        if (!listed)
            return true;
    }
    return false;
}

static bool is_tenant(struct pr_slice name) { return name.len > 0 && !pr_slice_eq_str(name, "default"); }

static bool others_own_domains(const struct pr_config *c, struct pr_slice tenant)
{
    EACH (l, c->ingress.auth.logins, is_tenant(tenant) ? c->ingress.auth.n_logins : 0)
        for (size_t i = 0; i < l->n_senders; i++)
            if (begins(l->senders[i], "@") && !pr_slice_eq(tenant, pr_slice_str(l->marks.tenant)))
                return true;
    return false;
}

static void limited_tokens(struct search *s)
{
    struct pr_tokens *tokens = NULL;
    char *error = NULL;
    if (s->c->ingress.http.tokens != NULL && pr_tokens_load(s->c->ingress.http.tokens, &tokens, &error) == 0) {
        for (size_t i = 0; i < pr_tokens_count(tokens); i++) {
            const struct principal *t = pr_tokens_at(tokens, i);
            char *name = pr_strndup(t->name.ptr, t->name.len);
            if (t->senders.len > 0 ? lacks_a_key(s->c, t->senders)
                                   : others_own_domains(s->c, t->marks.of[MAIL_MARK_TENANT]))
                found(s, "ingress.http.tokens", NULL, name);
            pr_free(name);
        }
        pr_tokens_unref(tokens);
    }
    pr_free(error);
}

static void limited_signers(struct search *s)
{
    const struct pr_config *c = s->c;
    bool limits = pr_config_limits_senders(c);
    if (c->dkim.n_keys == 0)
        return;
    EACH (l, c->ingress.auth.logins, c->ingress.auth.n_logins) {
        struct pr_buf senders = {0};
        pr_buf_add(&senders, pr_slice_str(l->login));
        for (size_t i = 0; i < l->n_senders; i++)
            pr_buf_printf(&senders, " %s", l->senders[i] == NULL ? "" : l->senders[i]);
        if (lacks_a_key(c, pr_buf_slice(&senders)) && (limits || others_own_domains(c, pr_slice_str(l->marks.tenant))))
            found(s, "ingress.auth.logins[].senders", l, l->login);
        pr_buf_fini(&senders);
    }
    if (limits && (c->ingress.auth.n_logins == 0 || c->ingress.auth.sender_owners.n > 0))
        found(s, "ingress.auth.sender_login", NULL, NULL);
    EACH_LISTENER (l, c)
        if (l->marks.may_set != NULL && (pr_conf_listener_principal(l).may & 1U << MAIL_MARK_TENANT) == 0 &&
            others_own_domains(c, pr_slice_str(l->marks.tenant)))
            found(s, "ingress.listeners[].tenant", l, l->name);
    limited_tokens(s);
}

static void filtered_signers(struct search *s)
{
    struct search signers = {.k = s->k, .c = s->c};
    limited_signers(&signers);
    pr_buf_fini(&signers.names);
    EACH (r, s->c->routes, s->c->n_routes)
        if (signers.n > 0 && begins(r->domain, PR_FILTER_PREFIX))
            found(s, "routes[].via", r, r->domain);
}

/* ---- tables ---- */

typedef bool (*line_fn)(struct pr_slice line);

/* Of its entries, or of its file if that is text: the table itself, or the settings for a server. */
static bool has_line(const struct pr_conf_table *t, line_fn test)
{
    struct pr_buf text = {0};
    struct pr_text_fault fault;
    struct pr_slice line;
    bool has = false, binary = t->type == PR_TABLE_SQLITE || t->type == PR_TABLE_CDB || t->type == PR_TABLE_LMDB;
    for (size_t i = 0; i < t->n_entries && !has; i++)
        has = test(pr_slice_str(t->entries[i]));
    if (t->file != NULL && !binary && pr_file_read_text(t->file, PR_VIRTUAL_FILE_MAX, &text, &fault) == 0)
        for (struct pr_slice rest = pr_buf_slice(&text); !has && pr_text_line(&rest, &line);)
            has = !pr_slice_starts(pr_slice_trim(line), PR_SLICE_LIT("#")) && test(line);
    pr_buf_wipe(&text);
    return has;
}

/* A database cannot be listed here, so it may. */
static bool may_have(const struct pr_conf_table *t, line_fn test)
{
    bool listed = t->type == PR_TABLE_INLINE || t->type == PR_TABLE_TEXT || t->type == PR_TABLE_CIDR ||
                  pr_conf_table_has_patterns(t);
    return !listed || has_line(t, test);
}

static bool is_2xx_with_text(struct pr_slice line)
{
    (void)next_word(&line);
    struct pr_slice code = next_word(&line);
    return line.len > 0 && code.len == 3 && code.ptr[0] == '2' && pr_is_digit(code.ptr[1]) && pr_is_digit(code.ptr[2]);
}

static bool is_unknown(struct pr_slice line) { return pr_slice_ieq_str(next_word(&line), "unknown"); }
static bool is_owner(struct pr_slice line) { return pr_slice_istarts(line, PR_SLICE_LIT("owner-")); }

static bool is_database_option(struct pr_slice line)
{
    struct pr_slice value, name = pr_slice_trim(pr_slice_cut(line, '=', &value));
    return pr_conf_choice_find("dereference|chase_referrals|size_limit|recursion_limit|option_file", name) !=
               SIZE_MAX &&
           pr_conf_choice_find("0|no", pr_slice_trim(value)) == SIZE_MAX;
}

static void access_tables(struct search *s, bool of_clients, line_fn test)
{
    EACH (t, s->c->tables, s->c->n_tables) {
        bool used = false;
        EACH_RULE (r, s->c)
            used |= r->table != NULL && pr_config_table(s->c, pr_slice_str(r->table)) == t &&
                    (of_clients ? r->if_ == PR_IF_CLIENT_TABLE : r->then == PR_THEN_AUTO);
        if (used && may_have(t, test))
            found(s, "tables[].name", t, t->name);
    }
}

static void unknown_keys(struct search *s) { access_tables(s, true, is_unknown); }
static void success_codes(struct search *s) { access_tables(s, false, is_2xx_with_text); }

static void owner_aliases(struct search *s)
{
    for (size_t i = 0; i < s->c->rewrite.maps[MAIL_MAP_ALIASES].n; i++) {
        const struct pr_conf_table *t =
            pr_config_table(s->c, pr_slice_str(s->c->rewrite.maps[MAIL_MAP_ALIASES].tables[i]));
        if (t != NULL && may_have(t, is_owner))
            found(s, "tables[].name", t, t->name);
    }
}

static void database_options(struct search *s)
{
    EACH (t, s->c->tables, s->c->n_tables)
        if ((t->type == PR_TABLE_MYSQL || t->type == PR_TABLE_LDAP || t->type == PR_TABLE_LDAP_LOGIN) &&
            has_line(t, is_database_option))
            found(s, "tables[].file", t, t->name);
}

/* ---- receiving ---- */

static bool is_public(const struct pr_conf_listener *l)
{
    return !pr_conf_listener_is_private(l) && l->address.host != NULL;
}

static void client_names(struct search *s)
{
    EACH_LISTENER (l, s->c)
        if (is_public(l) && !pr_conf_host_is_loopback(pr_slice_str(l->address.host)))
            found_unless_written(s, "ingress.listeners[].client_name", l, l->name);
}

static void line_endings(struct search *s)
{
    EACH_LISTENER (l, s->c)
        if (is_public(l) && !pr_conf_host_is_loopback(pr_slice_str(l->address.host)))
            found_unless_written(s, "ingress.listeners[].line_endings", l, l->name);
}

static void routed_recipients(struct search *s)
{
    const struct pr_conf_ingress *in = &s->c->ingress;
    EACH_LISTENER (l, s->c)
        if (s->n == 0 && is_public(l) &&
            in->n_own_domains + in->n_relay_domains + in->hosted.n_tables + s->c->rewrite.n_virtual_domains > 0)
            found_unless_written(s, "ingress.untrusted_routing", NULL, NULL);
}

static void daemon_names(struct search *s)
{
    EACH_LISTENER (l, s->c) {
        bool asks = false;
        EACH (m, s->c->ingress.milters, s->c->ingress.n_milters)
            asks |= l->name != NULL && pr_conf_milter_applies(m, l->name) && (!l->filtered || m->after_filter);
        if (asks && l->kind == PR_LISTENER_SMTP && s->c->ingress.milter_daemon_name == NULL)
            found_unless_written(s, "ingress.listeners[].milter_daemon_name", l, l->name);
    }
}

static void policy_servers(struct search *s)
{
    EACH (p, s->c->ingress.services, s->c->ingress.n_services)
        found(s, "ingress.policy_services[].name", p, p->name);
}

static bool has_next_hop(const struct pr_config *c, char *const *domains, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct pr_conf_route *r = pr_config_route(c, pr_slice_str(domains[i]));
        if (r->kind != PR_ROUTE_MX && !pr_route_kind(r)->agent && r->domain != NULL && strcmp(r->domain, "*") != 0)
            return true;
    }
    return false;
}

static void callouts(struct search *s)
{
    const struct pr_conf_ingress *in = &s->c->ingress;
    if ((in->n_own_recipients == 0 && has_next_hop(s->c, in->own_domains, in->n_own_domains)) ||
        (in->n_relay_recipients == 0 && has_next_hop(s->c, in->relay_domains, in->n_relay_domains)))
        found_unless_written(s, "ingress.callouts.recipients", NULL, NULL);
}

static void bare_names(struct search *s)
{
    struct mail_rewrite_rules rules;
    pr_config_rewrite_rules(s->c, &rules);
    if (strcmp(rules.origin, s->c->hostname) != 0)
        found_unless_written(s, "rewrite.origin", NULL, NULL);
}

/* ---- sending ---- */

static void header_fields(struct search *s, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to && pr_config_has_senders(s->c); i++) {
        struct pr_buf path = {0};
        pr_buf_printf(&path, "ingress.header_fields.%s", pr_mail_mark_names[i]);
        found_unless_written(s, pr_buf_cstr(&path), NULL, NULL);
        pr_buf_fini(&path);
    }
}

static void mark_fields(struct search *s) { header_fields(s, 0, MAIL_MARK_NR); }
static void data_fields(struct search *s) { header_fields(s, MAIL_MARK_NR, MAIL_FIELD_COPIED); }

static void compression(struct search *s)
{
    if (pr_config_has_senders(s->c))
        found_unless_written(s, "queue.compression", NULL, NULL);
}

static void scrub(struct search *s)
{
    if (pr_config_has_senders(s->c))
        found_unless_written(s, "queue.scrub_rate", NULL, NULL);
}

static void csv_files(struct search *s)
{
    EACH (x, s->c->events.consumers, s->c->events.n_consumers)
        if (x->file.format == PR_CONSUMER_CSV)
            found(s, "events.consumers[].file.format", x, x->name);
}

static void reserves(struct search *s)
{
    EACH (t, s->c->tenants, s->c->n_tenants)
        if (pr_config_tenant_reserve(t) > 0)
            found_unless_written(s, "tenants[].quota_reserve", t, t->name);
}

static void local_routes(struct search *s)
{
    EACH (r, s->c->routes, s->c->n_routes)
        if (pr_route_kind(r)->as_user && pr_route_kind(r)->word != NULL)
            found(s, "routes[].via", r, r->domain);
}

static void control_ports(struct search *s)
{
    if (s->c->cluster.n_listed > 1)
        found(s, "cluster.nodes", NULL, NULL);
}

static void copies(struct search *s)
{
    if (s->c->cluster.n_listed > 3)
        found_unless_written(s, "queue.copies", NULL, NULL);
}

static void clusters(struct search *s)
{
    if (s->c->cluster.on)
        found(s, "cluster", NULL, NULL);
}

/* ---- tenants, and next hops ---- */

static void tenant_api(struct search *s)
{
    if (s->c->admin.scheduler.host != NULL && pr_config_has_senders(s->c))
        found(s, "admin.scheduler", NULL, NULL);
}

static void suppressions(struct search *s)
{
    if (s->c->suppression.enabled)
        found(s, "suppression.enabled", NULL, NULL);
}

static void logins(struct search *s)
{
    if (s->c->delivery.n_credentials > 0 || s->c->delivery.credentials_table != NULL)
        found_unless_written(s, "delivery.tls_required_header", NULL, NULL);
}

static void tls_table(struct search *s)
{
    if (s->c->delivery.tls_table != NULL)
        found(s, "delivery.tls_table", NULL, NULL);
}

static void mysql_tables(struct search *s)
{
    EACH (t, s->c->tables, s->c->n_tables)
        if (t->type == PR_TABLE_MYSQL)
            found(s, "tables[].name", t, t->name);
}

/* ---- the table ---- */

static const struct change {
    void (*find)(struct search *s);
    enum pr_release since;
    bool common; /* most configurations have what it looks for */
    const char *effect, *hint;
} changes[] = {
    {tenant_api, PR_RELEASE_0_4, false,
     "a tenant gets 429 before it takes all connections of the admin port, or 64 MiB for bodies and unread answers",
     "let tenants' programs repeat a request after 429"},
    {suppressions, PR_RELEASE_0_4, false, "a tenant cannot remove a suppression that an operator adds",
     "add it with the tenant's credential if the tenant should be able to"},
    {logins, PR_RELEASE_0_4, false, "mail with TLS-Required: No waits if a host that gets a login has no valid TLS",
     "correct that host's TLS, or give it a TLS policy"},
    {tls_table, PR_RELEASE_0_4, false, "a key like [host]:submission matches, so mail waits until its policy is met",
     "remove lines that should not apply"},
    {mysql_tables, PR_RELEASE_0_4, false, "mail is deferred if any result of a stored procedure fails",
     "try the table with postrider table query"},
    {clusters, PR_RELEASE_0_4, false,
     "a reverted or cloned machine is fenced, and a scheduler that is cut off answers an Idempotency-Key with 503",
     "never put back a copy of one node's data directory"},
    {https_listeners, PR_RELEASE_0_4, false, "HTTPS clients need TLS 1.2 or later",
     "update clients that have only TLS 1.0 or 1.1"},
    {reserves, PR_RELEASE_0_4, false,
     "a tenth of the quota is reserved for transactional mail if the tenant sends any (0.2.0: never, 0.3.0: always)",
     "set quota_reserve to 0% or 10%"},
    {proxied_requests, PR_RELEASE_0_3, false, "requests ignore http_proxy, https_proxy and all_proxy",
     "set POSTRIDER_HTTP_PROXY in the daemons' environment: the proxy's URL, or empty for none"},
    {ca_files, PR_RELEASE_0_3, false, "the CA file replaces the system's certificate authorities",
     "put every CA that you need into it; routes use delivery.tls_ca_file"},
    {https_requests, PR_RELEASE_0_3, false, "HTTPS servers need TLS 1.2 or later",
     "update servers that have only TLS 1.0 or 1.1"},
    {limited_signers, PR_RELEASE_0_3, false,
     "mail leaves without a DKIM signature if its From domain is not among the client's senders",
     "add each From domain to senders, as @example.com"},
    {filtered_signers, PR_RELEASE_0_3, false, "mail to the filter has the header field X-Postrider-Signers",
     "make sure that the filter keeps it, or the mail can be signed for any domain"},
    {success_codes, PR_RELEASE_0_3, false, "a value like \"250 text\" defers the mail instead of permitting it",
     "write OK in the table"},
    {unknown_keys, PR_RELEASE_0_3, false, "a key \"unknown\" matches every client without a verified host name",
     "remove the key if you do not want that"},
    {owner_aliases, PR_RELEASE_0_3, false, "an alias owner-NAME is the envelope sender of mail to the members of NAME",
     "rename it if bounces should go to the original sender"},
    {database_options, PR_RELEASE_0_3, false,
     "dereference, chase_referrals, size_limit, recursion_limit and option_file take effect",
     "remove those that you do not want from the file"},
    {daemon_names, PR_RELEASE_0_3, false, "milters get the host name as {daemon_name} instead of the listener's name",
     "set milter_daemon_name to what your milters expect"},
    {policy_servers, PR_RELEASE_0_3, false, "each message in progress has its own connection to the policy server",
     "allow the server more connections"},
    {local_routes, PR_RELEASE_0_3, false, "via: local and via: virtual mean local delivery",
     "write \"[local]:25\" if you mean a host of that name"},
    {copies, PR_RELEASE_0_3, false,
     "a cluster that grows keeps its number of copies, and each node's file consumer may get only a part of the events",
     "set queue.copies to 3 or 5, and collect event files from all schedulers"},
    {csv_files, PR_RELEASE_0_3, false, "CSV files have four more columns at the end",
     "check programs that expect a fixed number of columns"},
    {scrub, PR_RELEASE_0_3, true, "the queue's files are read in the background to find damage",
     "set it to 4MiB/s, or lower if the disk is short of bandwidth"},
    {control_ports, PR_RELEASE_0_3, true, "schedulers connect to each other's control port",
     "allow cluster.nodes[].address between them in your firewall"},
    {compression, PR_RELEASE_0_3, true, "the content of a delivered message can stay on disk while similar mail waits",
     "set it to false if your retention rules forbid that, otherwise to true"},
    {data_fields, PR_RELEASE_0_3, true,
     "X-Postrider-Metadata with a JSON object, X-Postrider-Tags and X-Postrider-Unsubscribe are checked and removed "
     "from submitted mail",
     "set [] for a field that recipients need"},
    {client_names, PR_RELEASE_0_3, true,
     "Received has Postfix's wording, and the client's name from a reverse DNS lookup",
     "check patterns that match the field; client_name: never skips the lookup"},
    {routed_recipients, PR_RELEASE_0_3, true, "untrusted clients cannot send to a local part with %, ! or @",
     "set it to true if you have such mailboxes, otherwise to false"},
    {line_endings, PR_RELEASE_0_2, true, "a message with a bare CR, LF or NUL is repaired instead of rejected",
     "set line_endings to reject or normalize"},
    {callouts, PR_RELEASE_0_2, true, "the next hop of your domains is asked whether each recipient exists",
     "set it to off or auto"},
    {mark_fields, PR_RELEASE_0_2, true,
     "X-Tenant, X-Class, X-Campaign, X-Job, X-Pool and X-Virtual-MTA are read and removed from submitted mail",
     "set [] for a field that recipients need"},
    {bare_names, PR_RELEASE_0_2, true, "an address without a domain gets one of own_domains instead of hostname",
     "set it to the domain that you want"},
};

/* By what `init` and the Helm chart write. The chart cannot set written_for: in a rolling upgrade, older pods read the
 * same file. */
static bool is_generated_since_0_3(const struct conf_check *k)
{
    return k->c->cluster.n_secrets > 0 || is_written(k, "ingress.http.tags_in_header", NULL);
}

struct pr_conf_errors *pr_conf_upgrade_notes(const struct pr_config *c)
{
    struct pr_conf_report report;
    const struct conf_check k = {c, &report};
    pr_conf_report_init(&report, conf_impl(c)->file, pr_slice(NULL, 0));
    for (size_t i = 0; i < PR_ARRAY_LEN(changes); i++) {
        const struct change *x = &changes[i];
        struct search s = {.k = &k, .c = c};
        if (x->since > c->written_for && !(x->common && x->since <= PR_RELEASE_0_3 && is_generated_since_0_3(&k)))
            x->find(&s);
        if (s.n > NAMES_MAX)
            pr_buf_printf(&s.names, " and %zu more", s.n - NAMES_MAX);
        /* With a file name, the line is not quoted: the text is gone after the load. */
        s.first.file = pr_conf_mark_file(&report, s.first);
        if (s.n > 0)
            pr_conf_report(&report, PR_CONF_NOTE, s.first, x->hint, "%s: since %.*s, %s", pr_buf_cstr(&s.names),
                           PR_SLICE_ARG(pr_conf_release_name(x->since)), x->effect);
        pr_buf_fini(&s.names);
    }
    return pr_conf_report_finish(&report);
}

struct pr_conf_default *pr_conf_later_defaults(const struct pr_config *c)
{
    struct pr_conf_default *later = pr_calloc(pr_conf_n_defaults + 1, sizeof *later), *next = later;
    EACH (d, pr_conf_defaults, pr_conf_n_defaults) {
        const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, d->path);
        if (d->since > c->written_for && pr_conf_origin_find(&conf_impl(c)->origins, item, NULL) == NULL)
            *next++ = *d;
    }
    return later;
}

bool pr_conf_names_release(const struct pr_config *c)
{
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, "written_for");
    return pr_conf_origin_find(&conf_impl(c)->origins, item, NULL) != NULL;
}

void pr_conf_warned_since(const struct pr_config *c, enum pr_release release, size_t n, struct pr_conf_errors *e)
{
    if (c->written_for < release)
        e->n_newer += n;
}
