/* remote_settings.c - what a table on another server needs to know: from the configuration, or from a file in the form of
 * Postfix (mysql_table(5), pgsql_table(5), ldap_table(5)), so that people can use those that they have. */
#include "common/base/alloc.h"
#include "common/base/text.h"
#include "common/sys/file.h"
#include "common/table/remote.h"
#include "common/table/template.h"

enum { FILE_MAX = 1 << 20 };

static const char *copy(struct pr_arena *a, struct pr_slice s) { return s.len == 0 ? NULL : pr_arena_cstr(a, s); }

static void add_item(struct pr_arena *a, struct remote_list *l, struct pr_slice s)
{
    const char **items = pr_arena_alloc(a, (l->n + 1) * sizeof *items);
    if (l->n > 0)
        memcpy(items, l->items, l->n * sizeof *items);
    items[l->n++] = pr_arena_cstr(a, s);
    l->items = items;
}

/* Words between blanks and commas. */
static void add_words(struct pr_arena *a, struct remote_list *l, struct pr_slice s)
{
    for (size_t end; (s = pr_slice_trim(s)).len > 0; s = pr_slice_from(s, end)) {
        for (end = 0; end < s.len && strchr(" \t,", s.ptr[end]) == NULL; end++)
            ;
        if (end == 0)
            end = 1; /* a comma */
        else
            add_item(a, l, pr_slice_head(s, end));
    }
}

/* ---- servers ---- */

/* host, host:port, [v6], [v6]:port, unix:/path, each also with inet: before it; URLs stay as they are. */
static const char *parse_server(struct pr_arena *a, struct pr_slice s, struct remote_server *ret)
{
    uint32_t port = 0;
    *ret = (struct remote_server){.text = pr_arena_cstr(a, s)};
    size_t scheme = pr_slice_find_slice(s, PR_SLICE_LIT("://"));
    if (scheme != SIZE_MAX) {
        struct pr_slice rest, authority = pr_slice_cut(pr_slice_from(s, scheme + 3), '/', &rest);
        return pr_slice_find(authority, '@') == SIZE_MAX ? NULL : "write user and password as settings of their own";
    }
    if (pr_slice_starts(s, PR_SLICE_LIT("unix:")) || pr_slice_starts(s, PR_SLICE_LIT("/"))) {
        ret->path = pr_arena_cstr(a, pr_slice_from(s, s.ptr[0] == '/' ? 0 : 5));
        return ret->path[0] == '/' ? NULL : "after unix: comes the path of a socket";
    }
    if (pr_slice_starts(s, PR_SLICE_LIT("inet:")))
        s = pr_slice_from(s, 5);
    size_t bracket = s.len > 0 && s.ptr[0] == '[' ? pr_slice_find(s, ']') : SIZE_MAX;
    size_t colon = pr_slice_rfind(s, ':');
    bool has_port = colon != SIZE_MAX && (bracket != SIZE_MAX ? colon > bracket : pr_slice_find(s, ':') == colon);
    if (has_port && (pr_parse_u32(pr_slice_from(s, colon + 1), 65535, &port) != 0 || port == 0))
        return "after the colon comes a port";
    struct pr_slice host = has_port ? pr_slice_head(s, colon) : s;
    if (bracket != SIZE_MAX)
        host = pr_slice(s.ptr + 1, bracket - 1);
    ret->host = pr_arena_cstr(a, host);
    ret->port = (uint16_t)port;
    return host.len == 0 ? "a server without a name" : NULL;
}

static int set_servers(struct pr_arena *a, const struct remote_list *texts, struct remote_settings *s, struct pr_table_notes *notes)
{
    s->servers = pr_arena_zalloc(a, (texts->n + 1) * sizeof *s->servers);
    for (size_t i = 0; i < texts->n; i++) {
        const char *why = parse_server(a, pr_slice_str(texts->items[i]), &s->servers[s->n_servers++]);
        if (why != NULL) {
            pr_buf_printf(&notes->text, "%s: server %zu: %s", s->name, i + 1, why);
            return PR_EPARSE;
        }
    }
    return 0;
}

/* ---- files of Postfix ---- */

enum kind { PATH, ALIASES, REFERRALS, TEXT, LIST, DOMAINS, AUTHORITY, NUMBER, SERVERS, PORT, TIMEOUT, SCOPE, YES_ENCRYPTED, YES_VERIFIED, BIND };
#define AT(f) offsetof(struct remote_settings, f)
static const struct {
    const char *name;
    enum kind kind;
    size_t offset;
} names[] = {
    {"hosts", SERVERS, 0},
    {"server_host", SERVERS, 0},
    {"server_port", PORT, 0},
    {"user", TEXT, AT(user)},
    {"password", TEXT, AT(password)},
    {"dbname", TEXT, AT(database)},
    {"query", TEXT, AT(query)},
    {"result_format", TEXT, AT(result_format)},
    {"result_filter", TEXT, AT(result_format)},
    {"domain", DOMAINS, AT(domains)},
    {"expansion_limit", NUMBER, AT(expansion_limit)},
    {"tls_CAfile", AUTHORITY, AT(tls_ca)},
    {"tls_verify_cert", YES_VERIFIED, 0},
    {"search_base", TEXT, AT(base)},
    {"scope", SCOPE, 0},
    {"query_filter", TEXT, AT(query)},
    {"result_attribute", LIST, AT(attributes)},
    {"special_result_attribute", LIST, AT(members)},
    {"leaf_result_attribute", LIST, AT(leaf_attributes)},
    {"terminal_result_attribute", LIST, AT(terminal_attributes)},
    {"bind", BIND, 0},
    {"bind_dn", TEXT, AT(user)},
    {"bind_pw", TEXT, AT(password)},
    {"start_tls", YES_ENCRYPTED, 0},
    {"tls_ca_cert_file", TEXT, AT(tls_ca)},
    {"tls_require_cert", YES_VERIFIED, 0},
    {"timeout", TIMEOUT, 0},
    {"dbpath", PATH, 0},
    {"table", TEXT, AT(table)},
    {"select_field", TEXT, AT(select_field)},
    {"where_field", TEXT, AT(where_field)},
    {"additional_conditions", TEXT, AT(conditions)},
    {"option_file", TEXT, AT(option_file)},
    {"option_group", TEXT, AT(option_group)},
    {"chase_referrals", REFERRALS, 0},
    {"dereference", ALIASES, AT(dereference)},
    {"recursion_limit", NUMBER, AT(recursion_limit)},
    {"size_limit", NUMBER, AT(size_limit)},
};

/* Keys that cannot be changed. Another value than ours gets the warning. */
static const struct {
    const char *name, *ours, *warning;
} fixed[] = {
    {"version", "3", "is ignored: LDAP version 3 is used"},
    {"cache", "no", "is ignored: set tables[].cache"},
    {"cache_expiry", "", "is ignored: set tables[].cache.ttl"},
    {"cache_size", "", "is ignored: set tables[].cache.entries"},
    {"debuglevel", "0", "is ignored: try a key with `postrider table query`"},
    {"charset", "utf8mb4", "is ignored: connections use utf8mb4"},
    {"encoding", "UTF8", "is ignored: connections use UTF8"},
    {"idle_interval", "60", "is ignored: idle connections are closed after 60 seconds"},
    {"retry_interval", "10", "is ignored: a failed server is tried again after 10 seconds"},
    {"statement_mode", "", "is ignored: the key is always sent as a parameter"},
    {"require_result_set", "no", "is ignored: a query without a result set finds nothing"},
};

struct reading {
    struct pr_arena *arena;
    struct remote_settings *set;
    struct remote_list servers;
    uint32_t port;
    unsigned line, referrals_line;
    bool anonymous;
};

static bool is_yes(struct pr_slice v) { return pr_slice_ieq_str(v, "yes") || pr_slice_ieq_str(v, "simple"); }

/* A misspelt yes must not mean clear text. */
static const char *yes_or_no(struct pr_slice v) { return v.len == 0 || is_yes(v) || pr_slice_ieq_str(v, "no") ? NULL : "yes or no"; }

/* NULL, or what is wrong. */
static const char *take(struct reading *r, size_t i, struct pr_slice value)
{
    void *field = (char *)r->set + names[i].offset;
    uint64_t number;
    switch (names[i].kind) {
    case PATH:
        r->servers = (struct remote_list){0};
        add_item(r->arena, &r->servers, value);
        return pr_slice_starts(value, PR_SLICE_LIT("/")) ? NULL : "not an absolute path";
    case ALIASES: return pr_parse_u64(value, 3, field) == 0 ? NULL : "0, 1, 2 or 3";
    case REFERRALS:
        r->set->referrals = is_yes(value);
        r->referrals_line = r->line;
        return yes_or_no(value);
    case TEXT:
    case AUTHORITY:
        *(const char **)field = copy(r->arena, value);
        if (names[i].kind == AUTHORITY && value.len > 0) /* it switches TLS on */
            r->set->tls = PR_MAX(r->set->tls, PR_TABLE_TLS_REQUIRED);
        return NULL;
    case LIST:
    case DOMAINS:
        *(struct remote_list *)field = (struct remote_list){0};
        add_words(r->arena, field, value);
        /* Taken for a name, it would match nothing, and all recipients would be refused as unknown. */
        return names[i].kind == DOMAINS && (pr_slice_find(value, '/') != SIZE_MAX || pr_slice_find(value, ':') != SIZE_MAX)
                   ? "list the domains here: files and tables are not read"
                   : NULL;
    case SERVERS:
        r->servers = (struct remote_list){0};
        add_words(r->arena, &r->servers, value);
        return NULL;
    case NUMBER: return pr_parse_u64(value, UINT32_MAX, field) == 0 ? NULL : "not a number";
    case PORT: return pr_parse_u32(value, 65535, &r->port) == 0 ? NULL : "not a port";
    case TIMEOUT:
        if (value.len > 0 && value.ptr[value.len - 1] == 's')
            value.len--;
        if (pr_parse_u64(value, 300, &number) != 0 || number == 0)
            return "not a number of seconds from 1 to 300";
        r->set->timeout_ms = PR_MIN(r->set->timeout_ms, number * 1000);
        return NULL;
    case SCOPE:
        if (!pr_slice_eq_str(value, "sub") && !pr_slice_eq_str(value, "one") && !pr_slice_eq_str(value, "base"))
            return "sub, one or base";
        r->set->scope = value.ptr[0] == 's' ? PR_TABLE_SCOPE_SUB : value.ptr[0] == 'o' ? PR_TABLE_SCOPE_ONE : PR_TABLE_SCOPE_BASE;
        return NULL;
    case YES_ENCRYPTED:
        if (is_yes(value))
            r->set->tls = PR_MAX(r->set->tls, PR_TABLE_TLS_REQUIRED);
        return yes_or_no(value);
    case YES_VERIFIED:
        if (is_yes(value))
            r->set->tls = PR_TABLE_TLS_VERIFIED;
        return yes_or_no(value);
    case BIND:
        r->anonymous = !is_yes(value);
        return pr_slice_ieq_str(value, "sasl") ? "only simple binds are supported" : NULL;
    }
    return NULL;
}

static void note(struct pr_table_notes *notes, const char *file, unsigned line, struct pr_slice name, const char *what, bool warning)
{
    pr_buf_printf(&notes->text, "%s%s:%u: %s%.*s: %s", notes->text.len > 0 ? "\n" : "", file, line, warning ? "warning: " : "",
                  PR_SLICE_ARG(name), what);
    notes->warnings += warning;
    notes->wrong += !warning;
}

static int take_line(struct reading *r, const char *file, unsigned line, struct pr_slice text, struct pr_table_notes *notes)
{
    struct pr_slice value;
    struct pr_slice name = pr_slice_trim(pr_slice_cut(text, '=', &value));
    const char *wrong = "is not known";
    if (name.len == 0)
        return 0;
    r->line = line;
    for (size_t i = 0; i < PR_ARRAY_LEN(fixed); i++)
        if (pr_slice_eq_str(name, fixed[i].name)) {
            if (!pr_slice_ieq_str(pr_slice_trim(value), fixed[i].ours))
                note(notes, file, line, name, fixed[i].warning, true);
            return 0;
        }
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++)
        if (pr_slice_eq_str(name, names[i].name)) {
            wrong = value.ptr == NULL ? "has no value" : take(r, i, pr_slice_trim(value));
            if (wrong != NULL)
                note(notes, file, line, name, wrong, false);
            return wrong == NULL ? 0 : PR_EPARSE;
        }
    /* What is no name may be a password. */
    bool is_name = value.ptr != NULL;
    for (size_t i = 0; i < name.len; i++)
        is_name = is_name && (pr_is_alnum(name.ptr[i]) || name.ptr[i] == '_');
    note(notes, file, line, is_name ? name : PR_SLICE_LIT("this line"), is_name ? wrong : "is not NAME = VALUE", true);
    return 0;
}

/* Lines `name = value`; one that begins with white space continues the one before. */
static int read_lines(struct reading *r, const char *file, struct pr_slice text, struct pr_table_notes *notes)
{
    struct pr_slice line;
    struct pr_buf whole = {0};
    unsigned n = 0, start = 0;
    int rc = 0;
    for (bool more = true; more && rc == 0;) {
        more = pr_text_line(&text, &line);
        n++;
        if (more && (pr_slice_trim(line).len == 0 || pr_slice_trim(line).ptr[0] == '#'))
            continue;
        bool goes_on = more && (line.ptr[0] == ' ' || line.ptr[0] == '\t');
        if (!goes_on) {
            rc = take_line(r, file, start, pr_buf_slice(&whole), notes);
            pr_buf_wipe(&whole);
            start = n;
        }
        if (more)
            pr_buf_add(&whole, line);
    }
    pr_buf_wipe(&whole);
    return rc;
}

static void compose_query(struct pr_arena *arena, struct remote_settings *s)
{
    struct pr_buf b = {0};
    if (s->query != NULL || s->table == NULL || s->select_field == NULL || s->where_field == NULL)
        return;
    pr_buf_printf(&b, "SELECT %s FROM %s WHERE %s='%%s' %s", s->select_field, s->table, s->where_field, s->conditions == NULL ? "" : s->conditions);
    s->query = copy(arena, pr_buf_slice(&b));
    pr_buf_fini(&b);
}

static int from_file(const struct pr_conf_table *t, struct pr_arena *arena, struct remote_settings *s, struct pr_table_notes *notes)
{
    const char *file = t->file;
    struct reading r = {.arena = arena, .set = s};
    struct pr_buf text = {0};
    struct pr_text_fault fault;
    int err = pr_file_read_text(file, FILE_MAX, &text, &fault);
    if (err != 0) {
        pr_buf_printf(&notes->text, "%s: %s", file, err == EILSEQ ? fault.text : strerrordesc_np(err));
        if (t->type == PR_TABLE_SQLITE && (err == EILSEQ || err == EFBIG))
            pr_buf_str(&notes->text, ". If this is the database, the table needs a query");
        pr_buf_wipe(&text);
        return PR_EIO;
    }
    int rc = read_lines(&r, file, pr_buf_slice(&text), notes);
    pr_buf_wipe(&text);
    compose_query(arena, s);
    /* The library would ask the other server without STARTTLS, and passwords are tried on our own. */
    if (s->referrals && (s->tls != PR_TABLE_TLS_AUTO || t->type == PR_TABLE_LDAP_LOGIN)) {
        note(notes, file, r.referrals_line, PR_SLICE_LIT("chase_referrals"), "is ignored for logins and where TLS is required", true);
        s->referrals = false;
    }
    if (r.servers.n == 0)
        add_item(arena, &r.servers, PR_SLICE_LIT("localhost"));
    if (r.anonymous)
        s->user = s->password = NULL;
    if (rc == 0)
        rc = set_servers(arena, &r.servers, s, notes);
    for (size_t i = 0; i < s->n_servers; i++)
        if (s->servers[i].port == 0)
            s->servers[i].port = (uint16_t)r.port;
    return rc;
}

/* ---- the configuration ---- */

static void copy_list(struct pr_arena *a, char *const *items, size_t n, struct remote_list *ret)
{
    for (size_t i = 0; i < n; i++)
        add_item(a, ret, pr_slice_str(items[i]));
}

static int from_conf(const struct pr_conf_table *t, struct pr_arena *a, struct remote_settings *s, struct pr_table_notes *notes)
{
    struct remote_list servers = {0};
    s->user = copy(a, pr_slice_str(t->user));
    s->password = copy(a, pr_slice_str(t->password));
    s->database = copy(a, pr_slice_str(t->database));
    s->query = copy(a, pr_slice_str(t->query));
    s->result_format = copy(a, pr_slice_str(t->result_format));
    s->base = copy(a, pr_slice_str(t->ldap.base));
    s->expansion_limit = t->expansion_limit;
    s->scope = t->ldap.scope;
    copy_list(a, t->domains, t->n_domains, &s->domains);
    copy_list(a, t->ldap.attributes, t->ldap.n_attributes, &s->attributes);
    copy_list(a, t->ldap.members, t->ldap.n_members, &s->members);
    copy_list(a, t->oauth.claims, t->oauth.n_claims, &s->claims);
    s->issuer = copy(a, pr_slice_str(t->oauth.issuer));
    s->audience = copy(a, pr_slice_str(t->oauth.audience));
    s->scope_word = copy(a, pr_slice_str(t->oauth.scope));
    copy_list(a, t->servers, t->n_servers, &servers);
    return set_servers(a, &servers, s, notes);
}

int pr_remote_settings(const struct pr_conf_table *conf, struct pr_arena *arena, struct remote_settings *ret,
                       struct pr_table_notes *notes)
{
    *ret = (struct remote_settings){.name = pr_arena_cstr(arena, pr_slice_str(conf->name)), .timeout_ms = conf->timeout_ms,
                                    .connections = conf->connections, .tls_ca = copy(arena, pr_slice_str(conf->tls_ca))};
    ret->in_clear = conf->tls == PR_TABLE_TLS_NONE;
    ret->tls = ret->in_clear ? PR_TABLE_TLS_AUTO : conf->tls;
    int rc = conf->file != NULL ? from_file(conf, arena, ret, notes) : from_conf(conf, arena, ret, notes);
    if (conf->type == PR_TABLE_LDAP && ret->attributes.n == 0)
        add_item(arena, &ret->attributes, PR_SLICE_LIT("maildrop"));
    if (conf->type == PR_TABLE_LDAP && ret->query == NULL)
        ret->query = "(mailacceptinggeneralid=%s)";
    for (size_t i = 0; i < ret->n_servers && rc == 0; i++) {
        const char *wrong = pr_remote_secure(conf, ret, &ret->servers[i]);
        if (wrong != NULL) {
            pr_buf_printf(&notes->text, "%s: server %zu: %s", conf->name, i + 1, wrong);
            rc = PR_EPARSE;
        }
    }
    const char *why = ret->result_format == NULL ? NULL : pr_template_fault(pr_slice_str(ret->result_format));
    if (rc == 0 && why != NULL) {
        pr_buf_printf(&notes->text, "%s: result_format: %s", conf->file != NULL ? conf->file : conf->name, why);
        rc = PR_EPARSE;
    }
    return rc;
}

struct pr_claims_rules pr_remote_claims(const struct remote_settings *s)
{
    /* Our login at the server is our client ID. A scope says what a token is for if the server names no audience. */
    return (struct pr_claims_rules){.login = s->claims.items, .n_login = s->claims.n, .issuer = s->issuer,
                                    .audience = s->audience != NULL ? s->audience : s->user, .scope = s->scope_word,
                                    .may_lack_audience = s->audience == NULL && s->scope_word != NULL};
}

static uint64_t mark_list(const struct remote_list *l, uint64_t mark)
{
    for (size_t i = 0; i < l->n; i++)
        mark = pr_hash(pr_slice_str(l->items[i]), mark);
    return pr_hash_u64(mark + l->n);
}

uint64_t pr_remote_mark(const struct remote_settings *s)
{
    const char *const texts[] = {s->user, s->password, s->database, s->query, s->result_format, s->tls_ca, s->base,
                                 s->issuer, s->audience, s->scope_word, s->option_file, s->option_group};
    uint64_t mark = pr_hash_u64(s->expansion_limit ^ s->timeout_ms << 32) + (uint64_t)s->tls * 16 + s->in_clear * 8u + (uint64_t)s->scope;
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        mark = pr_hash(pr_slice_str(texts[i]), mark + i);
    for (size_t i = 0; i < s->n_servers; i++)
        mark = pr_hash(pr_slice_str(s->servers[i].text), (mark + s->servers[i].port) * 4 + s->servers[i].tls);
    mark = pr_hash_u64(mark ^ s->size_limit ^ s->recursion_limit << 32) + s->dereference * 2 + s->referrals;
    mark = mark_list(&s->domains, mark);
    mark = mark_list(&s->attributes, mark);
    mark = mark_list(&s->members, mark);
    mark = mark_list(&s->claims, mark);
    mark = mark_list(&s->leaf_attributes, mark);
    return mark_list(&s->terminal_attributes, mark);
}
