#include "ingress/shell/policy.h"

#include "common/auth/bearer.h"
#include "common/auth/sasl.h"
#include "common/base/alloc.h"
#include "common/conf/feedback.h"
#include "common/conf/receiving/domain_class.h"
#include "common/conf/receiving/overrides.h"
#include "common/base/text.h"
#include "common/conf/receiving/principal.h"
#include "common/mail/import.h"
#include "common/sys/clock.h"
#include "ingress/inject/metadata.h"
#include "ingress/shell/checks/checks.h"
#include "ingress/inject/marks.h"
#include "ingress/shell/milter/milters.h"
#include "ingress/shell/smtp/command_filter.h"
#include "ingress/shell/stages/stages.h"

enum { GREET_DELAY_MS = 20, FLOOD_LINES = 16, SWALLOW_MIN = 1 << 20, SPACE_TIMEOUT_MAX_MS = 60000 };

static unsigned extensions(const struct pr_conf_listener *l)
{
    unsigned ext = MAIL_EXT_SIZE | MAIL_EXT_8BITMIME;
    if (l->smtputf8)
        ext |= MAIL_EXT_SMTPUTF8;
    if (l->dsn)
        ext |= MAIL_EXT_DSN;
    if (l->requiretls)
        ext |= MAIL_EXT_REQUIRETLS;
    if (l->chunking)
        ext |= MAIL_EXT_CHUNKING | MAIL_EXT_BINARYMIME;
    return ext;
}

/* A proxy filter hands mail back in a session of its own, where the times would be missing. */
static void set_timing(struct ing_options *o, const struct pr_conf_timing *t, const struct pr_conf_listener *l)
{
    o->timing = (struct mail_timing_limits){t->release_max_ms, t->deliver_by_min_ms};
    if (l->proxy_filter == NULL)
        o->ext |= (t->future_release ? (unsigned)MAIL_EXT_FUTURERELEASE : 0) | (t->deliver_by ? (unsigned)MAIL_EXT_DELIVERBY : 0) |
                  (t->priority ? (unsigned)MAIL_EXT_PRIORITY : 0);
}

static void set_limits(struct ing_options *o, const struct pr_config *c)
{
    o->message_size_max = c->ingress.message_size_max;
    o->swallow_max = PR_MAX(c->ingress.message_size_max * 2, (uint64_t)SWALLOW_MIN);
    o->header_max = c->ingress.header_max;
    o->recipients_max = c->ingress.recipients_max;
    o->hops_max = c->ingress.hops_max;
    o->command_line_max = c->ingress.command_line_max;
    o->flood_max = c->ingress.command_line_max * FLOOD_LINES;
    o->errors_soft = c->ingress.errors_soft;
    o->errors_hard = c->ingress.errors_hard;
    o->error_delay_ms = c->ingress.error_delay_ms;
    o->harmless_max = c->ingress.harmless_max;
    o->messages_max = c->ingress.messages_per_connection_max;
    o->command_timeout_ms = c->ingress.command_timeout_ms;
    o->data_timeout_ms = c->ingress.data_timeout_ms;
    o->tls_timeout_ms = c->ingress.tls_timeout_ms;
    o->commit_timeout_ms = c->ingress.commit_timeout_ms;
    o->space_timeout_ms = PR_MIN(c->ingress.commit_timeout_ms, (uint64_t)SPACE_TIMEOUT_MAX_MS);
    o->min_rate_bytes_per_s = c->ingress.min_rate_bytes_per_s;
}

static void set_auth(struct ing_options *o, const struct pr_config *c, const struct pr_conf_listener *l)
{
    static const enum ing_auth_policy policies[] = {
        [PR_LISTENER_AUTH_AUTO] = ING_AUTH_OFF,
        [PR_LISTENER_AUTH_OFF] = ING_AUTH_OFF,
        [PR_LISTENER_AUTH_OPTIONAL] = ING_AUTH_OPTIONAL,
        [PR_LISTENER_AUTH_REQUIRED] = ING_AUTH_REQUIRED,
    };
    o->auth = policies[pr_conf_listener_auth(l)];
    o->auth_in_clear = l->auth_in_clear;
    o->auth_failures_max = c->ingress.auth.failures_per_connection;
    o->auth_delay_ms = c->ingress.auth.failure_delay_ms;
    o->auth_timeout_ms = c->ingress.auth.timeout_ms;
}

static void set_names(struct ing_options *o, const struct pr_config *c, const struct pr_conf_listener *l)
{
    struct mail_rewrite_rules rules;
    pr_config_rewrite_rules(c, &rules);
    o->origin = pr_slice_str(rules.origin);
    o->hostname = pr_slice_str(l->hostname != NULL ? l->hostname : c->hostname);
    o->banner = pr_slice_str(l->banner != NULL ? l->banner : c->ingress.banner);
    if (c->ingress.n_own_domains > 0 && c->ingress.own_domains[0][0] != '.' && c->ingress.own_domains[0][0] != '*')
        o->postmaster_domain = pr_slice_str(c->ingress.own_domains[0]);
    o->literal_domain = pr_conf_owns(c, pr_slice_str(c->hostname)) ? pr_slice_str(c->hostname) : o->postmaster_domain;
    o->received.software = pr_slice_str(c->ingress.mail_name);
    o->received.hides_client = !l->received_client;
    o->received.hides_customer = c->customers.hide_client;
    o->received.hides_tls = !l->received_tls;
    o->received.shows_login = l->received_login;
}

/* Another server has accepted this mail, so limits against abuse must not refuse it. */
static void set_import(struct ing_options *o, const struct pr_conf_listener *l)
{
    o->ext |= MAIL_EXT_IMPORT;
    o->imports_submitted = l->imports_submitted;
    if (!l->imports_submitted)
        o->mark_fields = NULL;
    o->line_policy = MAIL_DOT_NORMALIZE;
    o->recipients_max = PR_MAX(o->recipients_max, (unsigned)MAIL_IMPORT_RCPTS);
    o->errors_soft = o->errors_hard = 2 * MAIL_IMPORT_RCPTS;
    o->command_line_max = MAIL_IMPORT_LINE_MAX;
    o->flood_max = MAIL_IMPORT_LINE_MAX * FLOOD_LINES;
}

static void set_options(struct policy *p, struct policy_listener *l)
{
    const struct pr_config *c = p->config;
    struct ing_options *o = &l->options;
    ing_options_init(o);
    set_limits(o, c);
    if (l->conf->message_size_max > 0)
        o->message_size_max = l->conf->message_size_max;
    set_names(o, c, l->conf);
    o->ext = extensions(l->conf);
    set_timing(o, &c->queue.timing, l->conf);
    o->pipelining = l->conf->pipelining;
    enum pr_listener_tls tls = pr_conf_listener_tls(c, l->conf);
    o->starttls = l->tls != NULL && (tls == PR_LISTENER_TLS_OFFERED || tls == PR_LISTENER_TLS_REQUIRED);
    o->tls_required = tls == PR_LISTENER_TLS_REQUIRED;
    set_auth(o, c, l->conf);
    o->vrfy = c->ingress.vrfy;
    o->line_policy = l->conf->normalize_line_endings ? MAIL_DOT_NORMALIZE : MAIL_DOT_REJECT;
    o->strict_paths = l->conf->strict_envelopes;
    o->require_brackets = l->conf->require_brackets;
    o->forgives_utf8[false] = l->conf->require_smtputf8 == PR_UTF8_NEVER;
    o->forgives_utf8[true] = l->conf->require_smtputf8 != PR_UTF8_ALWAYS;
    if (l->conf->timeout_ms > 0)
        o->command_timeout_ms = o->data_timeout_ms = l->conf->timeout_ms;
    o->soft_bounce = c->soft_bounce;
    o->command_patterns = p->command_filter;
    o->filter_command = p->command_filter == NULL || l->conf == c->ingress.local ? NULL : ing_command_filter_apply;
    o->helo_optional = !l->conf->helo_required;
    l->content_filter = pr_conf_listener_filter(c, l->conf);
    o->filtered = l->conf->filtered;
    l->proxy_filter = l->conf->proxy_filter == NULL ? NULL : pr_config_filter(c, pr_slice_str(l->conf->proxy_filter));
    o->relay = p->relay;
    l->party = pr_conf_listener_principal(l->conf);
    o->party = &l->party;
    o->mark_fields = &p->mark_fields;
    o->read_metadata = ing_metadata_read;
    o->add_fields = ing_metadata_add_fields;
    o->links = pr_config_makes_links(c);
    o->pools = ing_marks_pools(c);
    o->asks = ing_checks_stages(c, l->conf, l->check_stages);
    o->ask_timeout_ms += ing_milters_command_ms(c, l->conf->name);
    o->judge_timeout_ms = ing_milters_content_ms(c, l->conf->name) + ing_proxy_filter_ms(c, l->conf);
    o->judges = ing_check_sender_faults.stages(c, l->conf) != 0;
    o->complete = pr_conf_listener_completes(l->conf, false);
    o->complete_submitted = pr_conf_listener_completes(l->conf, true);
    o->relay_by_verdict = pr_conf_rules_check_relay(c, l->conf) || pr_conf_has_domain_tables(c);
    if (l->conf->kind == PR_LISTENER_IMPORT)
        set_import(o, l->conf);
    l->trusted_options = l->screened_options = *o;
    l->screened_options.refuse_early_talkers = l->screened_options.pipelining = false;
    o->greet_delay_ms = GREET_DELAY_MS;
    l->stressed_options = *o;
    o = &l->stressed_options;
    o->command_timeout_ms = PR_MIN(o->command_timeout_ms, c->ingress.stress.command_timeout_ms);
    o->errors_hard = PR_MIN(o->errors_hard, c->ingress.stress.errors_hard);
    o->harmless_max = PR_MIN(o->harmless_max, c->ingress.stress.harmless_max);
}

/* Also those that are too old or forged: rewriting.c refuses them, and says why. The time plays no part in that. */
static bool takes_reports(const void *config, struct pr_slice mailbox)
{
    struct verp_name name;
    return pr_config_feedback_address(config, mailbox, (pr_wall){0}, &name) != PR_FEEDBACK_NONE;
}

static void make_relay(struct policy *p, const struct policy *old)
{
    const struct pr_config *c = p->config;
    size_t n = c->rewrite.n_virtual_domains;
    char *const *virtual_domains = c->rewrite.virtual_domains;
    if (pr_virtual_read(c, &p->virtuals) != 0 && old != NULL && old->config == c)
        p->virtuals = pr_virtual_ref(old->virtuals);
    if (p->virtuals != NULL)
        virtual_domains = pr_virtual_list(p->virtuals, &n);
    p->relay = ing_relay_new(pr_random_seed());
    ing_relay_allow_routes(p->relay, c->ingress.untrusted_routing);
    ing_relay_add_list(p->relay, c->ingress.own_domains, c->ingress.n_own_domains, ING_RELAY_OWN);
    ing_relay_add_list(p->relay, virtual_domains, n, ING_RELAY_OWN);
    ing_relay_add_list(p->relay, c->ingress.relay_domains, c->ingress.n_relay_domains, ING_RELAY_PARTNER);
    if (c->feedback.n_keys > 0)
        ing_relay_add_addresses(p->relay, takes_reports, c);
}

static void make_rates(struct policy *p)
{
    const struct pr_config *c = p->config;
    p->rates = ing_rate_rules_new(pr_random_seed());
    for (size_t i = 0; i < c->ingress.n_rates; i++) {
        const struct pr_conf_ingress_rate *r = &c->ingress.rates[i];
        struct ing_rate_rule rule = {
            .of = (enum ing_rate_of)r->of,
            .by = (enum ing_rate_by)r->by,
            .match = pr_slice_str(r->match),
            .each = r->each,
            .prefix_v4 = r->prefix_v4,
            .prefix_v6 = r->prefix_v6,
            .limit = {r->quota.count, r->quota.per_ms, r->quota.burst},
            .warn_only = r->warn_only,
            .refusal = {.text = r->reply},
        };
        struct pr_cidr network;
        if (pr_conf_rate_network(r, &network)) {
            memcpy(rule.network, &network.net, sizeof rule.network);
            rule.prefix = network.prefix;
        }
        ing_rate_rules_add(p->rates, &rule);
    }
}

/* Logs lines that are ignored; the other lines are used. */
static void say_lines(struct pr_log *log, const struct im_table *metrics, enum im_file file, const char *path, const char *notes)
{
    static const char *const events[] = {[IM_FILE_USERS] = "users_failed", [IM_FILE_TOKENS] = "tokens_failed"};
    struct pr_slice rest = pr_slice_str(notes), line;
    int64_t n = 0;
    for (; pr_text_line(&rest, &line); n++)
        pr_error(log, events[file], PR_S("file", path), PR_SL("error", line));
    pr_metric_set(ing_im_metrics(metrics), IM_WRONG_LINES, file, 0, 0, n);
}

static const char unknown[] = "nobody can authenticate until the ingress can read the file; it is used as soon as it can be";
static const char stays[] = "what was read before stays in use until the ingress can read the file again";

/* If the file cannot be read, mail without a login still flows, and the last good users stay valid. Without any, logins
 * get a temporary failure until the file can be read. */
static void load_users(struct policy *p, const struct policy *old, const struct im_table *metrics, struct pr_log *log)
{
    const char *path = p->config->ingress.auth.users;
    char *text = NULL;
    if (path == NULL)
        return;
    if (pr_users_load(path, &p->users, &text) == 0) {
        say_lines(log, metrics, IM_FILE_USERS, path, pr_users_notes(p->users));
        return;
    }
    p->users_unknown = old == NULL || old->users == NULL || old->users_unknown;
    pr_error(log, "users_failed", PR_S("file", path), PR_S("error", text), PR_S("hint", p->users_unknown ? unknown : stays));
    pr_free(text);
    if (!p->users_unknown)
        p->users = pr_users_ref(old->users);
    else if (pr_users_parse(pr_slice("", 0), &p->users, &text) != 0)
        pr_free(text); /* never happens: an empty file has no errors */
}

/* The same for the tokens of HTTP clients. */
static void load_tokens(struct policy *p, const struct policy *old, const struct im_table *metrics, struct pr_log *log)
{
    const char *path = p->config->ingress.http.tokens;
    char *text = NULL;
    if (path == NULL)
        return;
    if (pr_tokens_load(path, &p->tokens, &text) == 0) {
        say_lines(log, metrics, IM_FILE_TOKENS, path, pr_tokens_notes(p->tokens));
        return;
    }
    p->tokens_unknown = old == NULL || old->tokens == NULL;
    pr_error(log, "tokens_failed", PR_S("file", path), PR_S("error", text), PR_S("hint", p->tokens_unknown ? unknown : stays));
    pr_free(text);
    if (!p->tokens_unknown)
        p->tokens = pr_tokens_ref(old->tokens);
}

/* Wrong lines are left out. If a file cannot be read, the rules before stay in use; at start mail has to wait for them. */
static struct policy_checks load_checks(const struct pr_config *c, const struct pr_conf_checks *conf, const struct policy_checks *old,
                                        struct pr_log *log)
{
    struct policy_checks k = {NULL, false};
    struct pr_table_notes notes = {{NULL, 0, 0}, 0, 0};
    int rc = pr_checks_load(conf, false, &k.rules, &notes);
    pr_checks_check_filters(k.rules, c, &notes);
    struct pr_slice rest = pr_buf_slice(&notes.text), line;
    while (pr_text_line(&rest, &line))
        if (pr_slice_find_slice(line, PR_SLICE_LIT(PR_TABLE_WARNING)) == SIZE_MAX)
            pr_error(log, "checks_failed", PR_SL("error", line));
    pr_table_notes_fini(&notes);
    if (rc == 0)
        return k;
    if (old != NULL)
        k.rules = pr_checks_ref(old->rules);
    k.unknown = old == NULL || old->unknown;
    pr_error(log, "checks_failed", PR_S("error", "a file of ingress.checks cannot be read"),
             PR_S("hint", k.unknown ? "clients are asked to come again until it can be" : "the rules read before stay in use"));
    return k;
}

static struct policy_checks listener_checks(const struct policy *p, const struct pr_conf_listener *l, const struct policy *old, struct pr_log *log)
{
    const struct policy_listener *before = old == NULL ? NULL : ing_policy_find(old, l->name);
    struct pr_conf_checks own;
    if (pr_conf_listener_checks(p->config, l, &own))
        return load_checks(p->config, &own, before == NULL ? NULL : &before->checks, log);
    return (struct policy_checks){pr_checks_ref(p->checks.rules), p->checks.unknown};
}

static void add_word(struct pr_buf *b, const char *word)
{
    pr_buf_str(b, b->len > 0 ? " " : "");
    pr_buf_str(b, word);
}

static bool has_login_table(const struct pr_config *c, bool with_tokens)
{
    for (size_t i = 0; i < c->ingress.auth.n_tables; i++)
        for (size_t k = 0; k < c->n_tables; k++)
            if (strcmp(c->tables[k].name, c->ingress.auth.tables[i]) == 0 && (c->tables[k].type == PR_TABLE_OAUTH) == with_tokens)
                return true;
    return false;
}

/* Can our users log in by this mechanism? With Dovecot, it says so itself. */
static bool fits_users(const struct policy *p, struct pr_slice word, bool scram)
{
    bool with_tokens = pr_bearer_is(word);
    if (p->users != NULL)
        return !with_tokens && (!scram || pr_users_all_scram(p->users));
    if (p->config->ingress.auth.n_tables > 0)
        return !scram && has_login_table(p->config, with_tokens);
    const struct pr_hostport *dovecot = &p->config->ingress.auth.dovecot;
    return dovecot->host != NULL || dovecot->unix_path != NULL || !(scram || with_tokens); /* there are only credentials */
}

static void make_mechanisms(struct policy *p)
{
    const struct pr_config *c = p->config;
    struct pr_buf plain = {NULL, 0, 0}, bound = {NULL, 0, 0};
    for (size_t i = 0; i < c->ingress.auth.n_mechanisms; i++) {
        const char *word = c->ingress.auth.mechanisms[i];
        enum pr_sasl_mechanism m = pr_sasl_mechanism(pr_slice_str(word));
        bool scram = m == PR_SASL_SCRAM_SHA_256 || m == PR_SASL_SCRAM_SHA_256_PLUS;
        if (!fits_users(p, pr_slice_str(word), scram))
            continue;
        add_word(&bound, word);
        if (m == PR_SASL_SCRAM_SHA_256_PLUS)
            p->offers_plus = true;
        else
            add_word(&plain, word);
    }
    p->mechanisms = pr_buf_steal(&plain, NULL);
    p->mechanisms_bound = pr_buf_steal(&bound, NULL);
}

int ing_policy_new(struct pr_config *config, const struct policy *old, const struct im_table *metrics, struct pr_log *log,
               struct policy **ret)
{
    struct policy *p = pr_new(struct policy);
    int rc = 0;
    atomic_init(&p->refs, 1);
    p->config = pr_config_ref(config);
    p->n_listeners = config->ingress.n_listeners + (config->ingress.local != NULL) + (config->ingress.forward != NULL);
    p->listeners = pr_calloc(p->n_listeners + 1, sizeof *p->listeners);
    make_relay(p, old);
    ing_marks_fields(config, &p->mark_fields);
    ing_marks_routed_fields(config, &p->routed_fields);
    make_rates(p);
    load_users(p, old, metrics, log);
    load_tokens(p, old, metrics, log);
    p->checks = load_checks(config, &config->ingress.checks, old == NULL ? NULL : &old->checks, log);
    p->command_filter = ing_command_filter_load(config);
    make_mechanisms(p);
    for (size_t i = 0; i < p->n_listeners && rc == 0; i++) {
        struct policy_listener *l = &p->listeners[i];
        l->conf = i < config->ingress.n_listeners ? &config->ingress.listeners[i] : config->ingress.local;
        if (config->ingress.forward != NULL && i == p->n_listeners - 1)
            l->conf = config->ingress.forward;
        l->label = ing_im_listener(metrics, l->conf->name);
        rc = ing_policy_load_tls(p, l, old, log);
        l->checks = listener_checks(p, l->conf, old, log);
        set_options(p, l);
    }
    if (rc != 0) {
        ing_policy_unref(p);
        return rc;
    }
    *ret = p;
    return 0;
}

struct policy *ing_policy_ref(struct policy *p)
{
    atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    return p;
}

void ing_policy_unref(struct policy *p)
{
    if (p == NULL || atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (size_t i = 0; i < p->n_listeners; i++) {
        pr_tls_unref(p->listeners[i].tls);
        pr_checks_unref(p->listeners[i].checks.rules);
    }
    pr_free(p->listeners);
    ing_relay_free(p->relay);
    ing_rate_rules_free(p->rates);
    pr_users_unref(p->users);
    pr_tokens_unref(p->tokens);
    pr_virtual_unref(p->virtuals);
    pr_checks_unref(p->checks.rules);
    pr_patterns_free(p->command_filter);
    pr_free(p->mechanisms);
    pr_free(p->mechanisms_bound);
    pr_config_unref(p->config);
    pr_free(p);
}

const struct policy_listener *ing_policy_find(const struct policy *p, const char *name)
{
    for (size_t i = 0; i < p->n_listeners; i++)
        if (strcmp(p->listeners[i].conf->name, name) == 0)
            return &p->listeners[i];
    return NULL;
}
