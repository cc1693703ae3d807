#include "deploy/cli/check/check_files.h"

#include <unistd.h>

#include "common/base/scan.h"
#include "common/conf/files.h"
#include "common/filter/access/access.h"
#include "common/auth/login.h"
#include "common/base/text.h"
#include "common/filter/content/checks.h"
#include "common/filter/content/status.h"
#include "common/mail/rewrite/rewrite.h"
#include "common/delivery/replies/replies.h"
#include "common/table/ask.h"
#include "common/table/values.h"

enum { FINDINGS_MAX = 50 /* for one table */, EXPANDED_MAX = 100000 /* entries */ };

struct judging {
    const struct pr_config *config;
    const struct pr_conf_table *table;
    bool access; /* restrictions use its values as actions */
    struct pr_table_reader *reader; /* NULL: it has no aliases */
    struct mail_rewrite_rules rules;
    unsigned expanded;
    cli_finding_fn fn;
    void *data;
    unsigned n;
};

static void say(struct judging *j, enum pr_conf_severity severity, unsigned line, const char *fmt, ...) PR_PRINTF(4, 5);
static void say(struct judging *j, enum pr_conf_severity severity, unsigned line, const char *fmt, ...)
{
    struct pr_buf b = {0};
    va_list ap;
    if (j->n++ >= FINDINGS_MAX)
        return;
    if (j->table->file != NULL)
        pr_buf_printf(&b, "%s:%u: ", j->table->file, line);
    else
        pr_buf_printf(&b, "tables[%s].entries:%u: ", j->table->name, line);
    va_start(ap, fmt);
    pr_buf_vprintf(&b, fmt, ap);
    va_end(ap);
    j->fn(j->data, severity, pr_buf_cstr(&b));
    pr_buf_fini(&b);
}

/* ---- addresses ---- */

static bool names(const struct pr_config *c, enum mail_map map, const char *table)
{
    return pr_name_listed(pr_slice_str(table), c->rewrite.maps[map].tables, c->rewrite.maps[map].n) ||
           (map == MAIL_MAP_ALIASES && pr_name_listed(pr_slice_str(table), c->local.aliases.names, c->local.aliases.n));
}

static bool always_local(const void *config, struct pr_slice domain)
{
    (void)config;
    (void)domain;
    return true;
}

/* Writes an address that the key matches. False: there is none, as for the line of a domain in a virtual file. */
static bool address_for(const struct judging *j, struct pr_slice key, const char *origin, struct pr_buf *out)
{
    size_t at = pr_slice_rfind(key, '@');
    bool users = names(j->config, MAIL_MAP_ALIASES, j->table->name) && !names(j->config, MAIL_MAP_VIRTUAL_ALIASES, j->table->name);
    if (at == SIZE_MAX && pr_slice_find(key, '.') != SIZE_MAX && !users)
        return false;
    if (at == 0)
        pr_buf_str(out, "anybody");
    pr_buf_add(out, key);
    if (at == SIZE_MAX)
        pr_buf_printf(out, "@%s", origin);
    return true;
}

/* Rewrites an address as the daemons would, as if this were the only entry. */
static void check_address(struct judging *j, enum mail_map map, unsigned line, struct pr_slice key,
                          struct pr_slice value)
{
    static const enum mail_rewrite_what uses[MAIL_MAP_NR] = {
        [MAIL_MAP_SENDER_CANONICAL] = MAIL_REWRITE_SENDER,     [MAIL_MAP_RECIPIENT_CANONICAL] = MAIL_REWRITE_RECIPIENT,
        [MAIL_MAP_CANONICAL] = MAIL_REWRITE_RECIPIENT,         [MAIL_MAP_VIRTUAL_ALIASES] = MAIL_REWRITE_RECIPIENT,
        [MAIL_MAP_ALIASES] = MAIL_REWRITE_RECIPIENT,           [MAIL_MAP_GENERIC] = MAIL_REWRITE_OUTGOING,
        [MAIL_MAP_SENDER_BCC] = MAIL_REWRITE_SENDER_BCC,       [MAIL_MAP_RECIPIENT_BCC] = MAIL_REWRITE_RECIPIENT_BCC,
    };
    struct mail_rewrite_rules rules = j->rules;
    struct mail_rewrite_question q;
    struct pr_buf address = {0};
    enum mail_rewrite_state state;
    if (pr_slice_find_slice(value, PR_SLICE_LIT(" #")) != SIZE_MAX)
        say(j, PR_CONF_WARNING, line, "the text after # is ignored as a comment: put comments on their own line");
    rules.role = NULL;
    rules.canonical_off = 0;
    for (unsigned m = 0; m < MAIL_MAP_NR; m++)
        rules.maps[m].n = m == map;
    if (map == MAIL_MAP_ALIASES && j->config->local.aliases.n > 0) {
        rules.maps[map].tables = j->config->local.aliases.names;
        rules.is_local = always_local;
    }
    if (address_for(j, key, rules.origin, &address)) {
        struct mail_rewrite *w = pr_mail_rewrite_new(&rules, uses[map], pr_buf_slice(&address), true);
        for (bool first = true; (state = pr_mail_rewrite_next(w, &q)) == MAIL_REWRITE_ASK; first = false)
            if (first)
                pr_mail_rewrite_found(w, value);
            else
                pr_mail_rewrite_not_found(w);
        if (state == MAIL_REWRITE_BAD || state == MAIL_REWRITE_TOO_MANY)
            say(j, PR_CONF_ERROR, line, "%.*s", PR_SLICE_ARG(pr_mail_rewrite_why(w)));
        else if (pr_mail_rewrite_warning(w).len > 0)
            say(j, PR_CONF_WARNING, line, "%.*s", PR_SLICE_ARG(pr_mail_rewrite_warning(w)));
        pr_mail_rewrite_free(w);
    }
    pr_buf_fini(&address);
}

/* Expands an alias with all tables. Others may lead back to it. */
static void check_loop(struct judging *j, unsigned line, struct pr_slice key)
{
    struct pr_buf address = {0};
    if (j->expanded++ < EXPANDED_MAX && address_for(j, key, j->rules.origin, &address)) {
        struct mail_rewrite *w = pr_mail_rewrite_new(&j->rules, MAIL_REWRITE_RECIPIENT, pr_buf_slice(&address), true);
        enum mail_rewrite_state state = pr_table_rewrite(j->reader, w);
        if (state == MAIL_REWRITE_LOOP)
            say(j, PR_CONF_WARNING, line, "%.*s: mail for it gets 451", PR_SLICE_ARG(pr_mail_rewrite_why(w)));
        else if (state == MAIL_REWRITE_UNKNOWN)
            say(j, PR_CONF_WARNING, line, "%.*s leads to an address in a virtual domain that has no alias: mail for it gets 550", PR_SLICE_ARG(key));
        pr_mail_rewrite_free(w);
    }
    pr_buf_fini(&address);
}

/* ---- access tables ---- */

static bool decides_access(const struct pr_config *c, const char *table)
{
    for (size_t s = 0; s < PR_ACCESS_LIST_NR; s++)
        for (size_t i = 0; i < c->ingress.restrictions[s].n; i++) {
            const struct pr_conf_rule *r = &c->ingress.restrictions[s].rules[i];
            if (r->table != NULL && strcmp(r->table, table) == 0 && r->then == PR_THEN_AUTO)
                return true;
        }
    return false;
}

/* key: with a colon and a blank, or empty. */
static void check_action(struct judging *j, unsigned line, const char *key, struct pr_slice value)
{
    bool known = pr_access_value_known(j->config, value);
    if (!known && pr_slice_istarts(value, PR_SLICE_LIT("FILTER ")))
        say(j, PR_CONF_ERROR, line, "%sno route leads to this filter, so matching clients get 451: add one with domain: \"filter:NAME\"", key);
    else if (!known)
        say(j, PR_CONF_ERROR, line, "%s\"%.*s\" is not a known action: matching clients get 451", key, PR_SLICE_ARG(pr_slice_head(value, 60)));
    else if (pr_slice_istarts(value, PR_SLICE_LIT("PREPEND")) && pr_slice_find(value, ':') == SIZE_MAX)
        say(j, PR_CONF_WARNING, line, "%snothing is added: write a header field, as in PREPEND X-Seen: yes", key);
}

static bool screens(const struct pr_config *c, const char *table)
{
    return pr_name_listed(pr_slice_str(table), c->ingress.screen.tables, c->ingress.screen.n_tables);
}

/* Of a network or a pattern. */
static void on_value(void *data, const char *file, unsigned line, struct pr_slice value)
{
    struct judging *j = data;
    bool varies = pr_conf_table_has_patterns(j->table) && pr_slice_find(value, '$') != SIZE_MAX;
    (void)file;
    if (j->access && !varies)
        check_action(j, line, "", value);
    if (screens(j->config, j->table->name) && pr_access_screen_value(value) == PR_ACCESS_SCREEN_UNKNOWN)
        say(j, PR_CONF_WARNING, line, "the screen takes \"%.*s\" for dunno: write permit, reject or dunno", PR_SLICE_ARG(pr_slice_head(value, 60)));
}

static void check_access(struct judging *j, unsigned line, struct pr_slice key, struct pr_slice value)
{
    struct pr_buf name = {0};
    pr_buf_printf(&name, "%.*s: ", PR_SLICE_ARG(key));
    check_action(j, line, pr_buf_cstr(&name), value);
    pr_buf_fini(&name);
    if (key.ptr[0] == '.')
        say(j, PR_CONF_WARNING, line, "%.*s is never looked up: %.*s also covers everything below it", PR_SLICE_ARG(key),
            PR_SLICE_ARG(pr_slice_from(key, 1)));
    if (key.ptr[0] == '@')
        say(j, PR_CONF_WARNING, line, "%.*s is never looked up: write the domain alone", PR_SLICE_ARG(key));
    if (pr_slice_find(key, '/') != SIZE_MAX && pr_is_digit(key.ptr[0]))
        say(j, PR_CONF_WARNING, line, "%.*s is never looked up: write networks into a table of type cidr", PR_SLICE_ARG(key));
}

/* Mail would wait, or leave without a login and be refused. A domain may have one as well, so only next hops are checked. */
static void check_login(struct judging *j, unsigned line, struct pr_slice key, struct pr_slice value)
{
    struct pr_login *login = NULL;
    if (pr_login_parse(value, PR_SLICE_LIT(""), &login) != 0)
        say(j, PR_CONF_ERROR, line, "%.*s: the value is not login:password, so mail for this host waits", PR_SLICE_ARG(key));
    pr_login_unref(login);
    if (pr_slice_find(key, '[') != SIZE_MAX && !pr_config_has_next_hop(j->config, key))
        say(j, PR_CONF_WARNING, line, "%.*s: no route has this next hop: write it as in routes", PR_SLICE_ARG(key));
}

static void on_entry(void *data, unsigned line, struct pr_slice key, struct pr_slice value)
{
    struct judging *j = data;
    for (unsigned m = 0; m < MAIL_MAP_NR && j->n < FINDINGS_MAX; m++)
        if (names(j->config, m, j->table->name))
            check_address(j, m, line, key, value);
    if (j->reader != NULL && j->n < FINDINGS_MAX)
        check_loop(j, line, key);
    if (j->access && j->n < FINDINGS_MAX)
        check_access(j, line, key, value);
    if (j->config->delivery.credentials_table != NULL && strcmp(j->config->delivery.credentials_table, j->table->name) == 0)
        check_login(j, line, key, value);
}

/* ---- whole tables ---- */

/* Tables that only list recipients or domains need no values. */
static bool needs_no_values(const struct pr_config *c, const char *table)
{
    struct pr_slice name = pr_slice_str(table);
    return pr_name_listed(name, c->ingress.own_recipients, c->ingress.n_own_recipients) ||
           pr_name_listed(name, c->ingress.hosted.tables, c->ingress.hosted.n_tables) ||
           pr_name_listed(name, c->ingress.relay_domain_tables.names, c->ingress.relay_domain_tables.n) ||
           pr_name_listed(name, c->ingress.alias_domain_tables.names, c->ingress.alias_domain_tables.n) ||
           pr_name_listed(name, c->ingress.relay_recipients, c->ingress.n_relay_recipients);
}

/* *reader: NULL until a table has aliases. It comes first, because a text table is parsed only once while it is open. */
static void check_table(const struct pr_config *c, const struct pr_conf_table *t, enum cli_check_scope scope,
                        struct pr_table_reader **reader, cli_finding_fn fn, void *data)
{
    struct judging j = {.config = c, .table = t, .access = decides_access(c, t->name), .fn = fn, .data = data};
    struct pr_table_notes notes = {0};
    const bool offline = scope == CLI_CHECK_OFFLINE;
    pr_config_rewrite_rules(c, &j.rules);
    if (!offline && scope != CLI_CHECK_ERRORS && (names(c, MAIL_MAP_VIRTUAL_ALIASES, t->name) || names(c, MAIL_MAP_ALIASES, t->name)))
        j.reader = *reader = *reader != NULL ? *reader : pr_table_reader_new((struct pr_config *)(uintptr_t)c);
    int rc = pr_table_is_lost(c, t, &notes) ? PR_EPARSE : offline ? pr_table_check_offline(t, &notes) : pr_table_check(t, &notes);
    struct pr_slice rest = pr_buf_slice(&notes.text), line;
    struct pr_buf text = {0};
    while (rest.len > 0) {
        line = pr_slice_cut(rest, '\n', &rest);
        bool warning = rc == 0 && pr_slice_find_slice(line, PR_SLICE_LIT(PR_TABLE_WARNING)) != SIZE_MAX;
        if (warning && needs_no_values(c, t->name) && pr_slice_find_slice(line, PR_SLICE_LIT(PR_TABLE_NO_VALUE)) != SIZE_MAX)
            continue;
        /* A file of Postfix may keep such a line. Within the configuration it is a mistake like a setting that is there twice. */
        warning = warning && (t->file != NULL || pr_slice_find_slice(line, PR_SLICE_LIT(" is already defined in line ")) == SIZE_MAX);
        pr_buf_clear(&text);
        size_t at = warning || rc != 0 ? SIZE_MAX : pr_slice_find_slice(line, PR_SLICE_LIT(PR_TABLE_WARNING));
        pr_buf_add(&text, pr_slice_head(line, at));
        if (at != SIZE_MAX)
            pr_buf_printf(&text, ": %.*s", PR_SLICE_ARG(pr_slice_from(line, at + sizeof PR_TABLE_WARNING - 1)));
        fn(data, warning ? PR_CONF_WARNING : PR_CONF_ERROR, pr_buf_cstr(&text));
    }
    if (notes.wrong + notes.warnings > PR_TABLE_NOTES_MAX) {
        pr_buf_clear(&text);
        pr_buf_printf(&text, "%s: %u more like these", t->file != NULL ? t->file : t->name,
                      notes.wrong + notes.warnings - PR_TABLE_NOTES_MAX);
        fn(data, notes.wrong > 0 ? PR_CONF_ERROR : PR_CONF_WARNING, pr_buf_cstr(&text));
    }
    if (rc == 0)
        pr_table_each(t, on_entry, &j);
    if (rc == 0 && t->type == PR_TABLE_CIDR)
        pr_table_cidr_values(t, on_value, &j);
    if (rc == 0 && pr_conf_table_has_patterns(t))
        pr_table_pcre_values(t, on_value, &j);
    pr_buf_fini(&text);
    pr_table_notes_fini(&notes);
}

void cli_check_table(const struct pr_config *c, const struct pr_conf_table *t, cli_finding_fn fn, void *data)
{
    struct pr_table_reader *reader = NULL;
    check_table(c, t, CLI_CHECK_ALL, &reader, fn, data);
    pr_table_reader_free(reader);
}

struct adding {
    const struct pr_config *config;
    const struct pr_conf_table *table;
    struct pr_conf_errors *errors;
};

static void split_place(struct pr_slice where, struct pr_buf *ret_file, unsigned *ret_line)
{
    size_t colon = pr_slice_rfind(where, ':');
    uint32_t line = 0;
    if (colon != SIZE_MAX && pr_parse_u32(pr_slice_from(where, colon + 1), UINT32_MAX, &line) == 0)
        where = pr_slice_head(where, colon);
    pr_buf_add(ret_file, where);
    *ret_line = line;
}

void cli_finding_at(const struct pr_config *c, const char *setting, const void *element, enum pr_conf_severity severity,
                    struct pr_conf_errors *e, const char *fmt, ...)
{
    struct pr_buf where = {0}, file = {0}, text = {0};
    unsigned line = 0;
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&text, fmt, ap);
    va_end(ap);
    if (pr_config_where(c, setting, element, &where))
        split_place(pr_buf_slice(&where), &file, &line);
    pr_conf_errors_add(e, severity, file.len > 0 ? pr_buf_cstr(&file) : pr_config_main_file(c), line, pr_buf_slice(&text));
    pr_buf_fini(&text);
    pr_buf_fini(&where);
    pr_buf_fini(&file);
}

static void add_message(void *data, enum pr_conf_severity severity, const char *text)
{
    static const struct pr_slice prefix = PR_SLICE_LIT(PR_TABLE_WARNING);
    struct adding *a = data;
    struct pr_buf file = {0}, plain = {0};
    struct pr_slice said = pr_slice_str(text);
    size_t at = severity == PR_CONF_WARNING ? pr_slice_find_slice(said, prefix) : SIZE_MAX;
    if (at != SIZE_MAX) { /* the severity is printed anyway */
        pr_buf_add(&plain, pr_slice_head(said, at));
        pr_buf_str(&plain, ": ");
        pr_buf_add(&plain, pr_slice_from(said, at + prefix.len));
        said = pr_buf_slice(&plain);
    }
    size_t end = pr_slice_find_slice(said, PR_SLICE_LIT(": "));
    unsigned line = 0;
    if (a->table->file != NULL && end != SIZE_MAX) {
        split_place(pr_slice_head(said, end), &file, &line);
        pr_conf_errors_add(a->errors, severity, pr_buf_cstr(&file), line, pr_slice_from(said, end + 2));
    } else {
        cli_finding_at(a->config, "tables[].entries", a->table, severity, a->errors, "%.*s", PR_SLICE_ARG(said));
    }
    pr_buf_fini(&plain);
    pr_buf_fini(&file);
}

/* Files that cannot be read are reported by pr_config_load. */
static bool is_there(const char *file) { return file != NULL && access(file, R_OK) == 0; }

struct checking_replies {
    const struct pr_config *config;
    struct pr_conf_errors *errors;
};

static void add_reply_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text)
{
    const struct checking_replies *k = data;
    if (file != NULL)
        pr_conf_errors_add(k->errors, PR_CONF_ERROR, file, 0, pr_slice_str(text));
    else
        cli_finding_at(k->config, "replies[].match", rule, PR_CONF_ERROR, k->errors, "%s", text);
}

static void check_replies(const struct pr_config *c, struct pr_conf_errors *e)
{
    struct pr_config *config = pr_config_ref((struct pr_config *)(uintptr_t)c);
    struct checking_replies k = {c, e};
    pr_replies_free(pr_replies_new(config, add_reply_fault, &k));
    pr_config_unref(config);
}

/* ---- rules about content ---- */

/* Frees the notes. */
static void add_pattern_notes(struct pr_table_notes notes, struct pr_conf_errors *e)
{
    struct pr_slice rest = pr_buf_slice(&notes.text), line;
    while (pr_text_line(&rest, &line)) {
        size_t end = pr_slice_find_slice(line, PR_SLICE_LIT(": "));
        struct pr_buf file = {NULL, 0, 0};
        unsigned at = 0;
        if (end == SIZE_MAX)
            continue;
        split_place(pr_slice_head(line, end), &file, &at);
        bool warning = pr_slice_starts(pr_slice_from(line, end), PR_SLICE_LIT(PR_TABLE_WARNING));
        if (is_there(pr_buf_cstr(&file)))
            pr_conf_errors_add(e, warning ? PR_CONF_WARNING : PR_CONF_ERROR, pr_buf_cstr(&file), at,
                               pr_slice_from(line, end + (warning ? strlen(PR_TABLE_WARNING) : 2)));
        pr_buf_fini(&file);
    }
    pr_table_notes_fini(&notes);
}

static void check_rules(const struct pr_config *c, const struct pr_conf_checks *k, bool outgoing, struct pr_conf_errors *e)
{
    struct pr_table_notes notes = {{NULL, 0, 0}, 0, 0};
    struct pr_checks_rules *rules;
    if (pr_checks_load(k, outgoing, &rules, &notes) == 0) /* what cannot be read is reported by pr_config_load */
        pr_checks_check_filters(rules, c, &notes);
    add_pattern_notes(notes, e);
    pr_checks_unref(rules);
}

static void check_status_filter(const struct pr_conf_names *files, struct pr_conf_errors *e)
{
    for (size_t i = 0; i < files->n; i++) {
        struct pr_table_notes notes = {{NULL, 0, 0}, 0, 0};
        pr_patterns_free(pr_status_filter_load(files->names[i], &notes));
        add_pattern_notes(notes, e);
    }
}

void cli_check_files(const struct pr_config *c, enum cli_check_scope scope, struct pr_conf_errors *e)
{
    bool inline_only = scope == CLI_CHECK_INLINE, offline = scope == CLI_CHECK_OFFLINE;
    struct pr_table_reader *reader = NULL;
    if (!inline_only) {
        check_rules(c, &c->ingress.checks, false, e);
        for (size_t i = 0; i < c->ingress.n_listeners; i++)
            check_rules(c, &c->ingress.listeners[i].checks, false, e);
        check_rules(c, &c->delivery.checks, true, e);
        check_status_filter(&c->delivery.status_filter, e);
        for (size_t i = 0; i < c->n_routes; i++) {
            check_rules(c, &c->routes[i].own.checks, true, e);
            check_status_filter(&c->routes[i].own.status_filter, e);
        }
        cli_check_logins(c, e);
        cli_check_effects(c, e);
        cli_check_neighbours(c, e);
        cli_check_machine(c, offline, e);
        cli_check_certificates(c, e);
        cli_check_tls(c, e);
        cli_check_routing(c, e);
        cli_check_sending(c, e);
        check_replies(c, e);
    }
    for (size_t i = 0; i < c->n_tables; i++) {
        struct adding a = {c, &c->tables[i], e};
        const char *file = c->tables[i].file;
        bool within = file == NULL && c->tables[i].n_servers == 0;
        if (within || (!inline_only && (file == NULL || is_there(file))))
            check_table(c, &c->tables[i], scope, &reader, add_message, &a);
    }
    pr_table_reader_free(reader);
}
