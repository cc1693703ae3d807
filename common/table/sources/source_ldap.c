/* source_ldap.c - LDAP directories. Parts of the key are escaped by RFC 4515 in the filter and RFC 4514 in the base.
 *
 * Groups: an attribute of `members` holds names (or URLs) of other entries, which are read too, each once. The names of the attributes
 * and which of them count in which entry are as in Postfix (ldap_table(5)). */
#include <errno.h>
#include <ldap.h>
#include <poll.h>
#include <sys/time.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/map.h"
#include "common/net/client/library.h"
#include "common/net/client/socket.h"
#include "common/sys/tcp.h"
#include "common/table/remote.h"
#include "common/table/template.h"

enum { ENTRIES_MAX = 10000, DEPTH_MAX = 100, ATTRIBUTES_MAX = 60, ENTRY_BYTES_MAX = 16 << 20 };

#define FUNCTIONS(X)                                                                                                             \
    X(ldap_initialize) X(ldap_set_option) X(ldap_get_option) X(ldap_start_tls_s) X(ldap_sasl_bind_s) X(ldap_search_ext_s)         \
    X(ldap_first_entry) X(ldap_next_entry) X(ldap_get_values_len) X(ldap_value_free_len) X(ldap_get_dn) X(ldap_memfree)          \
    X(ldap_msgfree) X(ldap_unbind_ext_s) X(ldap_err2string) X(ldap_is_ldap_url) X(ldap_url_parse) X(ldap_free_urldesc)     \
    X(ber_sockbuf_ctrl) X(ber_sockbuf_add_io) X(ldap_connect)
LIBRARY_FUNCTIONS(FUNCTIONS);

/* The first option set initializes the library. */
static void start(const void *functions)
{
    const struct functions *lib = functions;
    int version = LDAP_VERSION3;
    (void)lib->ldap_set_option(NULL, LDAP_OPT_PROTOCOL_VERSION, &version);
}

#if LDAP_VENDOR_VERSION >= 20600
static const struct library library = {"libldap.so.2", "libldap2", symbols, PR_ARRAY_LEN(symbols), start};
#else
static const struct library library = {"libldap-2.5.so.0", "libldap-2.5-0", symbols, PR_ARRAY_LEN(symbols), start};
#endif

struct prepared {
    struct functions lib;
    const char *attributes[ATTRIBUTES_MAX + 1]; /* those to ask for */
};

static void release(void *prepared) { pr_free(prepared); }

static const char *add_attributes(struct prepared *p, size_t *n, const struct remote_list *l)
{
    for (size_t i = 0; i < l->n; i++) {
        if (*n == ATTRIBUTES_MAX)
            return "too many attributes";
        p->attributes[(*n)++] = l->items[i];
    }
    return NULL;
}

static const char *check(const struct remote_settings *s)
{
    struct pr_slice base = pr_slice_str(s->base), filter = pr_slice_str(s->query);
    const char *why = pr_template_fault(base);
    if (s->base == NULL)
        return "there is no base for the search";
    if (s->query == NULL || !(pr_template_varies(filter) || pr_template_varies(base)))
        return "the query does not use the key: write (mail=%s)";
    return why != NULL ? why : pr_template_fault(filter);
}

static int prepare(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    struct prepared *p = pr_new(struct prepared);
    const struct remote_list *const lists[] = {&s->attributes, &s->members, &s->leaf_attributes, &s->terminal_attributes};
    const char *why = check(s);
    size_t n = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(lists) && why == NULL; i++)
        why = add_attributes(p, &n, lists[i]);
    int rc = why != NULL ? PR_EPARSE : pr_library_load(&library, &p->lib, reterr_why);
    if (why != NULL)
        pr_buf_str(reterr_why, why);
    if (rc != 0)
        release(p);
    else
        *ret = p;
    return rc;
}

static const struct functions *lib_of(const struct remote_link *l) { return &((const struct prepared *)l->prepared)->lib; }

static struct timeval left(const struct remote_link *l)
{
    uint64_t ms = PR_MAX(pr_remote_left_ms(l->deadline_ms), (uint64_t)1);
    return (struct timeval){.tv_sec = (time_t)(ms / 1000), .tv_usec = (suseconds_t)(ms % 1000 * 1000)};
}

/* Is the connection of no use after this error? */
static bool is_lost(int rc)
{
    return rc == LDAP_SERVER_DOWN || rc == LDAP_CONNECT_ERROR || rc == LDAP_UNAVAILABLE || rc == LDAP_BUSY || rc == LDAP_TIMEOUT ||
           rc == LDAP_TIMELIMIT_EXCEEDED;
}

/* ---- connecting ---- */

struct connection {
    const struct functions *lib;
    LDAP *ld;
    uint64_t deadline_ms; /* for its reads and writes */
};

static LDAP *ld_of(const struct remote_link *l) { return ((const struct connection *)l->handle)->ld; }

static void hang_up(struct connection *c)
{
    c->deadline_ms = 0;
    if (c->ld != NULL)
        (void)c->lib->ldap_unbind_ext_s(c->ld, NULL, NULL);
}

static void disconnect(struct remote_link *l)
{
    hang_up(l->handle);
    pr_free(l->handle);
}

/* The library's time-outs do not cover a TLS handshake, in which it spins, nor half a TLS record. So a layer between its socket and its
 * TLS waits before each read and write, and fails at the deadline. */
static bool layer_wait(const Sockbuf_IO_Desc *d, short events)
{
    const struct connection *c = d->sbiod_pvt;
    int fd = -1;
    (void)c->lib->ber_sockbuf_ctrl(d->sbiod_sb, LBER_SB_OPT_GET_FD, &fd);
    if (pr_socket_wait(fd, events, c->deadline_ms))
        return true;
    errno = ETIMEDOUT;
    return false;
}

static ber_slen_t layer_read(Sockbuf_IO_Desc *d, void *to, ber_len_t len)
{
    return layer_wait(d, POLLIN) ? LBER_SBIOD_READ_NEXT(d, to, len) : -1;
}

static ber_slen_t layer_write(Sockbuf_IO_Desc *d, void *from, ber_len_t len)
{
    return layer_wait(d, POLLOUT) ? LBER_SBIOD_WRITE_NEXT(d, from, len) : -1;
}

static int layer_control(Sockbuf_IO_Desc *d, int option, void *value) { return LBER_SBIOD_CTRL_NEXT(d, option, value); }

static int layer_setup(Sockbuf_IO_Desc *d, void *connection)
{
    d->sbiod_pvt = connection;
    return 0;
}

static const Sockbuf_IO layer = {.sbi_setup = layer_setup, .sbi_ctrl = layer_control, .sbi_read = layer_read, .sbi_write = layer_write};

static void add_url(const struct remote_server *s, struct pr_buf *out)
{
    if (s->path != NULL) {
        pr_buf_str(out, "ldapi://");
        pr_percent_encode(pr_slice_str(s->path), out);
    } else if (s->host == NULL) {
        pr_buf_str(out, s->text);
    } else {
        pr_buf_printf(out, strchr(s->host, ':') != NULL ? "ldap://[%s]" : "ldap://%s", s->host);
        if (s->port != 0)
            pr_buf_printf(out, ":%u", s->port);
    }
}

static int set_options(const struct remote_link *l, struct connection *c)
{
    LDAP *ld = c->ld;
    const char *authorities = pr_remote_authorities(l);
    const struct functions *lib = lib_of(l);
    const struct remote_settings *s = l->set;
    struct timeval t = left(l);
    int version = LDAP_VERSION3, demand = s->servers[l->server].tls == PR_TABLE_TLS_VERIFIED ? LDAP_OPT_X_TLS_DEMAND : LDAP_OPT_X_TLS_NEVER, client = 0;
    int rc = lib->ldap_set_option(ld, LDAP_OPT_PROTOCOL_VERSION, &version);
    rc = rc != 0 ? rc : lib->ldap_set_option(ld, LDAP_OPT_NETWORK_TIMEOUT, &t);
    rc = rc != 0 ? rc : lib->ldap_set_option(ld, LDAP_OPT_TIMEOUT, &t);
    rc = rc != 0 ? rc : lib->ldap_set_option(ld, LDAP_OPT_REFERRALS, s->referrals ? &version /* any pointer means on */ : LDAP_OPT_OFF);
    if (s->dereference != 0)
        rc = rc != 0 ? rc : lib->ldap_set_option(ld, LDAP_OPT_DEREF, &(int){(int)s->dereference});
    rc = rc != 0 ? rc : lib->ldap_set_option(ld, LDAP_OPT_X_TLS_REQUIRE_CERT, &demand);
    Sockbuf *stream = NULL;
    ber_len_t longest = ENTRY_BYTES_MAX;
    if (rc == 0 && (rc = lib->ldap_get_option(ld, LDAP_OPT_SOCKBUF, &stream)) == 0)
        (void)lib->ber_sockbuf_ctrl(stream, LBER_SB_OPT_SET_MAX_INCOMING, &longest);
    if (rc == 0 && lib->ber_sockbuf_add_io(stream, (Sockbuf_IO *)(uintptr_t)&layer, LBER_SBIOD_LEVEL_PROVIDER + 1, c) != 0)
        rc = LDAP_NO_MEMORY;
    if (authorities != NULL)
        rc = rc != 0 ? rc : lib->ldap_set_option(ld, LDAP_OPT_X_TLS_CACERTFILE, authorities);
    return rc != 0 ? rc : lib->ldap_set_option(ld, LDAP_OPT_X_TLS_NEWCTX, &client);
}

static void explain(const struct functions *lib, LDAP *ld, int rc, struct pr_buf *why)
{
    char *more = NULL;
    pr_buf_str(why, lib->ldap_err2string(rc));
    if (ld != NULL && lib->ldap_get_option(ld, LDAP_OPT_DIAGNOSTIC_MESSAGE, &more) == 0 && more != NULL && more[0] != '\0')
        pr_buf_printf(why, " (%s)", more);
    if (more != NULL)
        lib->ldap_memfree(more);
}

static int log_in(const struct remote_link *l, LDAP *ld, const char *dn, struct pr_slice password)
{
    struct berval secret = {.bv_len = password.len, .bv_val = (char *)(uintptr_t)password.ptr};
    return lib_of(l)->ldap_sasl_bind_s(ld, dn, LDAP_SASL_SIMPLE, &secret, NULL, NULL, NULL);
}

/* c needs hang_up also when this fails. */
static int reach(const struct remote_link *l, struct connection *c)
{
    const struct functions *lib = lib_of(l);
    struct pr_buf url = {0};
    add_url(&l->set->servers[l->server], &url);
    *c = (struct connection){.lib = lib, .deadline_ms = l->deadline_ms};
    int rc = lib->ldap_initialize(&c->ld, pr_buf_cstr(&url));
    rc = rc != 0 ? rc : set_options(l, c);
    if (rc == 0 && lib->ldap_connect(c->ld) != 0)
        rc = LDAP_SERVER_DOWN;
    int fd;
    if (rc == 0 && lib->ldap_get_option(c->ld, LDAP_OPT_DESC, &fd) == 0)
        pr_tcp_watch(fd, PR_TCP_DEAD_MS);
    if (rc == 0 && l->set->servers[l->server].tls != PR_TABLE_TLS_AUTO && pr_slice_istarts(pr_buf_slice(&url), PR_SLICE_LIT("ldap://")))
        rc = lib->ldap_start_tls_s(c->ld, NULL, NULL);
    pr_buf_fini(&url);
    return rc;
}

static bool connect_ldap(struct remote_link *l, struct pr_buf *reterr_why)
{
    const struct functions *lib = lib_of(l);
    struct connection *c = l->handle = pr_new(struct connection);
    int rc = reach(l, c);
    if (rc == 0 && l->set->user != NULL)
        rc = log_in(l, c->ld, l->set->user, pr_slice_str(l->set->password));
    if (rc == 0)
        return true;
    l->refused = !is_lost(rc);
    if (pr_remote_left_ms(l->deadline_ms) == 0)
        pr_buf_str(reterr_why, "no answer in time");
    else
        explain(lib, c->ld, rc, reterr_why);
    disconnect(l);
    l->handle = NULL;
    return false;
}

/* ---- searching ---- */

static const int scopes[] = {[PR_TABLE_SCOPE_SUB] = LDAP_SCOPE_SUBTREE, [PR_TABLE_SCOPE_ONE] = LDAP_SCOPE_ONELEVEL,
                             [PR_TABLE_SCOPE_BASE] = LDAP_SCOPE_BASE};

struct search {
    struct remote_link *link;
    struct remote_values values;
    struct pr_map seen; /* names of entries that were read */
    unsigned depth;
    const char *fault; /* what ended it, apart from errors of the server */
};

static int search_at(struct search *s, const char *base, int scope, const char *filter);

/* Follows the name of a member: a DN or a URL. */
static int follow(struct search *s, const char *name)
{
    const struct functions *lib = lib_of(s->link);
    LDAPURLDesc *url = NULL;
    int rc;
    if (s->depth >= DEPTH_MAX || s->depth + 1 == s->link->set->recursion_limit) {
        s->fault = "groups are nested too deeply";
        return LDAP_OTHER;
    }
    s->depth++;
    if (!lib->ldap_is_ldap_url(name))
        rc = search_at(s, name, LDAP_SCOPE_BASE, "(objectClass=*)");
    else if (lib->ldap_url_parse(name, &url) != 0)
        rc = LDAP_SUCCESS;
    else
        rc = search_at(s, url->lud_dn, url->lud_scope == LDAP_SCOPE_DEFAULT ? LDAP_SCOPE_BASE : url->lud_scope,
                       url->lud_filter == NULL ? "(objectClass=*)" : url->lud_filter);
    if (url != NULL)
        lib->ldap_free_urldesc(url);
    s->depth--;
    return rc == LDAP_NO_SUCH_OBJECT || rc == LDAP_INVALID_DN_SYNTAX ? LDAP_SUCCESS : rc; /* a member who has left */
}

/* Calls follow, or adds the values. *ret_any: the entry has one of the attributes. */
static int read_attributes(struct search *s, LDAPMessage *entry, const struct remote_list *names, bool members, bool *ret_any)
{
    const struct functions *lib = lib_of(s->link);
    int rc = LDAP_SUCCESS;
    for (size_t i = 0; i < names->n && rc == 0; i++) {
        struct berval **values = lib->ldap_get_values_len(ld_of(s->link), entry, names->items[i]);
        for (size_t k = 0; values != NULL && values[k] != NULL && rc == 0; k++) {
            *ret_any = true;
            if (members)
                rc = follow(s, values[k]->bv_val);
            else if (!pr_remote_value(&s->values, pr_slice(values[k]->bv_val, values[k]->bv_len)))
                rc = LDAP_SIZELIMIT_EXCEEDED;
        }
        if (values != NULL)
            lib->ldap_value_free_len(values);
    }
    return rc;
}

static int read_entry(struct search *s, LDAPMessage *entry)
{
    const struct functions *lib = lib_of(s->link);
    const struct remote_settings *set = s->link->set;
    bool terminal = false, group = false, any = false;
    char *dn = lib->ldap_get_dn(ld_of(s->link), entry);
    bool seen = dn != NULL && pr_map_get_str(&s->seen, pr_slice_str(dn)) != NULL;
    if (dn != NULL && !seen)
        (void)pr_map_put_str(&s->seen, pr_slice_str(dn), s);
    if (dn != NULL)
        lib->ldap_memfree(dn);
    if (seen)
        return LDAP_SUCCESS;
    if (pr_map_count(&s->seen) > ENTRIES_MAX) {
        s->fault = "too many entries";
        return LDAP_OTHER;
    }
    int rc = read_attributes(s, entry, &set->terminal_attributes, false, &terminal);
    if (rc != 0 || terminal)
        return rc;
    rc = read_attributes(s, entry, &set->attributes, false, &any);
    rc = rc != 0 ? rc : read_attributes(s, entry, &set->members, true, &group);
    return rc != 0 || group ? rc : read_attributes(s, entry, &set->leaf_attributes, false, &any);
}

static int search_at(struct search *s, const char *base, int scope, const char *filter)
{
    const struct functions *lib = lib_of(s->link);
    const struct prepared *p = s->link->prepared;
    struct timeval t = left(s->link);
    uint64_t most = s->link->set->size_limit;
    LDAPMessage *found = NULL;
    int rc = lib->ldap_search_ext_s(ld_of(s->link), base, scope, filter, (char **)(uintptr_t)p->attributes, 0, NULL, NULL, &t,
                                    most > 0 && most < ENTRIES_MAX ? (int)most : ENTRIES_MAX, &found);
    for (LDAPMessage *e = rc == 0 ? lib->ldap_first_entry(ld_of(s->link), found) : NULL; e != NULL && rc == 0;
         e = lib->ldap_next_entry(ld_of(s->link), e))
        rc = read_entry(s, e);
    if (found != NULL)
        (void)lib->ldap_msgfree(found);
    return rc;
}

/* With the key in it, a base that does not exist is like an entry that does not exist. So is one that cannot: dc= takes ASCII only. */
static bool lacks_base(const struct remote_link *l, struct pr_slice key, int rc)
{
    return (rc == LDAP_NO_SUCH_OBJECT || (rc == LDAP_INVALID_DN_SYNTAX && !pr_is_ascii(key))) && pr_template_varies(pr_slice_str(l->set->base));
}

static enum pr_table_status conclude(struct search *s, int rc, struct pr_slice *ret_value)
{
    struct pr_buf why = {0};
    if (rc == 0 || lacks_base(s->link, s->values.key, rc))
        return pr_remote_found(&s->values, ret_value);
    if (rc == LDAP_SIZELIMIT_EXCEEDED && s->values.n > 0)
        return pr_remote_too_many(&s->values, ret_value);
    s->link->lost = is_lost(rc);
    if (s->fault == NULL)
        explain(lib_of(s->link), ld_of(s->link), rc, &why);
    enum pr_table_status status = pr_table_failed(s->values.out, ret_value, "%s", s->fault != NULL ? s->fault : pr_buf_cstr(&why));
    pr_buf_fini(&why);
    return status;
}

static enum pr_table_status find(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    struct search s = {.link = l, .values = {.set = l->set, .key = ask->key, .out = scratch}};
    struct pr_buf base = {0}, filter = {0};
    enum pr_table_status status = PR_TABLE_NOT_FOUND;
    ((struct connection *)l->handle)->deadline_ms = l->deadline_ms;
    if (pr_template_fill(pr_slice_str(l->set->base), ask->key, pr_encode_ldap_dn, &base) &&
        pr_template_fill(pr_slice_str(l->set->query), ask->key, pr_encode_ldap_filter, &filter)) {
        pr_map_init(&s.seen, 0);
        status = conclude(&s, search_at(&s, pr_buf_cstr(&base), scopes[l->set->scope], pr_buf_cstr(&filter)), ret_value);
        pr_map_fini(&s.seen);
    }
    pr_buf_fini(&base);
    pr_buf_fini(&filter);
    return status;
}

static const struct remote_type type = {.prepare = prepare, .release = release, .connect = connect_ldap, .find = find, .disconnect = disconnect};

const struct table_ops pr_table_ldap_ops = {.folds = true, .remote = &type};

/* ---- logins: the entry of the user is searched, then its password tried ---- */

/* The name of the only entry found; NULL: none, several, or the search has failed (*ret_rc). */
static char *find_user(struct remote_link *l, struct pr_slice login, struct remote_values *v, int *ret_rc)
{
    const struct functions *lib = lib_of(l);
    struct search s = {.link = l, .values = *v};
    struct pr_buf base = {0}, filter = {0};
    struct timeval t = left(l);
    LDAPMessage *found = NULL;
    char *dn = NULL;
    bool any = false;
    if (pr_template_fill(pr_slice_str(l->set->base), login, pr_encode_ldap_dn, &base) &&
        pr_template_fill(pr_slice_str(l->set->query), login, pr_encode_ldap_filter, &filter))
        *ret_rc = lib->ldap_search_ext_s(ld_of(l), pr_buf_cstr(&base), scopes[l->set->scope], pr_buf_cstr(&filter),
                                         (char **)(uintptr_t)((const struct prepared *)l->prepared)->attributes, 0, NULL, NULL, &t, 2, &found);
    LDAPMessage *entry = *ret_rc == 0 ? lib->ldap_first_entry(ld_of(l), found) : NULL;
    if (entry != NULL && lib->ldap_next_entry(ld_of(l), entry) == NULL) {
        dn = lib->ldap_get_dn(ld_of(l), entry);
        (void)read_attributes(&s, entry, &l->set->attributes, false, &any);
        *v = s.values;
    }
    if (found != NULL)
        (void)lib->ldap_msgfree(found);
    pr_buf_fini(&base);
    pr_buf_fini(&filter);
    return dn;
}

static enum pr_table_status find_login(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    const struct functions *lib = lib_of(l);
    struct remote_values v = {.set = l->set, .key = ask->key, .out = scratch};
    struct pr_buf why = {0};
    struct connection own = {0};
    int rc = LDAP_SUCCESS;
    ((struct connection *)l->handle)->deadline_ms = l->deadline_ms;
    if (ask->secret.len == 0) /* a bind without a password succeeds for every name (RFC 4513 5.1.2) */
        return PR_TABLE_NOT_FOUND;
    char *dn = find_user(l, ask->key, &v, &rc);
    bool known = dn != NULL;
    if (known && (rc = reach(l, &own)) == 0)
        rc = log_in(l, own.ld, dn, ask->secret);
    bool wrong = (known && (rc == LDAP_INVALID_CREDENTIALS || rc == LDAP_INAPPROPRIATE_AUTH || rc == LDAP_NO_SUCH_OBJECT)) ||
                 (!known && (rc == LDAP_SUCCESS || rc == LDAP_SIZELIMIT_EXCEEDED || lacks_base(l, ask->key, rc)));
    if (rc != 0 && !wrong)
        explain(lib, known ? own.ld : ld_of(l), rc, &why);
    hang_up(&own);
    if (dn != NULL)
        lib->ldap_memfree(dn);
    l->lost = !wrong && is_lost(rc);
    enum pr_table_status status = wrong ? PR_TABLE_NOT_FOUND : rc != 0 ? pr_table_failed(scratch, ret_value, "%s", pr_buf_cstr(&why)) : PR_TABLE_FOUND;
    pr_buf_fini(&why);
    if (status == PR_TABLE_FOUND && v.n == 0)
        pr_buf_add(scratch, ask->key);
    if (status == PR_TABLE_FOUND)
        *ret_value = pr_buf_slice(scratch);
    return status;
}

static const struct remote_type login_type = {.prepare = prepare, .release = release, .connect = connect_ldap, .find = find_login,
                                              .disconnect = disconnect};

const struct table_ops pr_table_ldap_login_ops = {.logins = true, .remote = &login_type};
