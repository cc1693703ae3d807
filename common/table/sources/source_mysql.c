/* source_mysql.c - MySQL and MariaDB. The query is prepared once for each connection, and the key sent as a value (sql.h). Rows are
 * read one by one, so a huge answer takes no more memory than a value may have. */
#include <errmsg.h>
#include <errno.h>
#include <mysql.h>
#include <mysql/plugin_auth.h>
#include <mysqld_error.h>
#include <poll.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/client/library.h"
#include "common/sys/tcp.h"
#include "common/table/remote.h"
#include "common/table/sql.h"

enum { PORT = 3306, COLUMNS_MAX = 16, CELL_BYTES = 1024 };

#define FUNCTIONS(X)                                                                                                             \
    X(mysql_server_init) X(mysql_thread_end) X(mysql_init) X(mysql_options) X(mysql_real_connect) X(mysql_close) X(mysql_error)   \
    X(mysql_errno) X(mysql_stmt_init) X(mysql_stmt_prepare) X(mysql_stmt_param_count) X(mysql_stmt_bind_param)                   \
    X(mysql_stmt_execute) X(mysql_stmt_field_count) X(mysql_stmt_bind_result) X(mysql_stmt_fetch) X(mysql_stmt_fetch_column)     \
    X(mysql_stmt_next_result) X(mysql_stmt_free_result) X(mysql_stmt_close) X(mysql_stmt_error) X(mysql_stmt_errno)              \
    X(mysql_ssl_set) X(mysql_client_register_plugin) X(mysql_ping) X(mysql_get_socket)
LIBRARY_FUNCTIONS(FUNCTIONS);

struct prepared {
    struct sql_query query;
    struct functions lib;
};

struct connection {
    MYSQL *db;
    MYSQL_STMT *query; /* NULL: not prepared yet */
};

/* The library refuses a server without TLS only if it is to verify the certificate; otherwise it logs in in clear. So `tls: required`
 * asks for verification too, and takes that back when the greeting has offered TLS. Between greeting and login only a plugin for
 * authentication is called. This one sends no password, so the server then names the method of the account. */
static int waive_verification(MYSQL_PLUGIN_VIO *vio, MYSQL *db)
{
    my_bool no = 0;
    if ((db->server_capabilities & CLIENT_SSL) != 0)
        (void)db->methods->api->mysql_options(db, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &no);
    return vio->write_packet(vio, NULL, 0) == 0 ? CR_OK : CR_ERROR;
}

/* The form is that of mysql/client_plugin.h, which cannot be included: it needs a header that Debian does not install. */
enum { PLUGIN_AUTHENTICATES = 2, PLUGIN_INTERFACE = 0x0101 };
static const struct {
    MYSQL_CLIENT_PLUGIN_HEADER
    int (*authenticate)(MYSQL_PLUGIN_VIO *vio, MYSQL *db);
    int (*hash_password)(MYSQL *db, unsigned char *hash, size_t *len);
} any_certificate = {.type = PLUGIN_AUTHENTICATES, .interface_version = PLUGIN_INTERFACE, .name = "postrider_any_certificate",
                     .authenticate = waive_verification};

static void start(const void *functions)
{
    const struct functions *lib = functions;
    (void)lib->mysql_server_init(0, NULL, NULL);
    MYSQL *db = lib->mysql_init(NULL); /* takes the error when an earlier table has registered the plugin */
    pr_assert(db != NULL);
    (void)lib->mysql_client_register_plugin(db, (struct st_mysql_client_plugin *)(uintptr_t)&any_certificate);
    lib->mysql_close(db);
}

static const struct library library = {"libmariadb.so.3", "libmariadb3", symbols, PR_ARRAY_LEN(symbols), start};

static int prepare(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    struct prepared *p = pr_new(struct prepared);
    return pr_sql_prepare(s->query, SQL_MYSQL, &library, &p->lib, &p->query, ret, reterr_why);
}

/* Is the connection of no use after this error? Errors of the library (and 0: none that it knows) mean that; of the server's, two. */
static bool is_lost(unsigned code)
{
    return code < ER_ERROR_FIRST || (code >= CR_MIN_ERROR && code <= CR_MAX_ERROR) || code >= CR_EVENT_CREATE_FAILED ||
           code == ER_SERVER_SHUTDOWN || code == ER_CONNECTION_KILLED;
}

/* The library limits only each single wait, so a server that sends a byte now and then would keep the thread. Its hook gets no
 * pointer of ours. The grace lets its own limits, which are rounded up to seconds, end first. */
enum { GRACE_MS = 1000 };
static _Thread_local uint64_t give_up_ms;

static int wait_for_socket(my_socket fd, my_bool reading, int most_ms)
{
    struct pollfd p = {.fd = fd, .events = reading ? POLLIN : POLLOUT};
    int rc;
    do {
        int left_ms = (int)pr_remote_left_ms(give_up_ms);
        rc = left_ms == 0 ? 0 : poll(&p, 1, most_ms > 0 ? PR_MIN(most_ms, left_ms) : left_ms);
    } while (rc < 0 && errno == EINTR);
    if (rc == 0)
        errno = ETIMEDOUT;
    return rc;
}

static bool connect_mysql(struct remote_link *l, struct pr_buf *reterr_why)
{
    const struct functions *lib = &((const struct prepared *)l->prepared)->lib;
    const struct remote_settings *s = l->set;
    const struct remote_server *to = &s->servers[l->server];
    struct connection *c = pr_new(struct connection);
    unsigned seconds = (unsigned)(pr_remote_left_ms(l->deadline_ms) / 1000 + 1);
    unsigned reading = (unsigned)((s->timeout_ms - 1) / (s->n_servers > 1 ? 2000 : 1000) + 1);
    c->db = lib->mysql_init(NULL);
    pr_assert(c->db != NULL);
    give_up_ms = l->deadline_ms + GRACE_MS;
    (void)lib->mysql_options(c->db, MARIADB_OPT_IO_WAIT, (void *)(uintptr_t)wait_for_socket);
    (void)lib->mysql_options(c->db, MYSQL_OPT_CONNECT_TIMEOUT, &seconds);
    (void)lib->mysql_options(c->db, MYSQL_OPT_READ_TIMEOUT, &reading);
    (void)lib->mysql_options(c->db, MYSQL_OPT_WRITE_TIMEOUT, &reading);
    (void)lib->mysql_options(c->db, MYSQL_SET_CHARSET_NAME, "utf8mb4");
    if (s->option_file != NULL)
        (void)lib->mysql_options(c->db, MYSQL_READ_DEFAULT_FILE, s->option_file);
    if (s->option_group != NULL)
        (void)lib->mysql_options(c->db, MYSQL_READ_DEFAULT_GROUP, s->option_group);
    /* Always said: from version 3.4 on the library verifies by default, and so demands TLS. */
    my_bool yes = 1, verify = to->tls != PR_TABLE_TLS_AUTO && to->path == NULL;
    (void)lib->mysql_options(c->db, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verify);
    if (to->tls != PR_TABLE_TLS_AUTO) {
        if (verify && to->tls != PR_TABLE_TLS_VERIFIED)
            (void)lib->mysql_options(c->db, MYSQL_DEFAULT_AUTH, any_certificate.name);
        (void)lib->mysql_options(c->db, MYSQL_OPT_SSL_ENFORCE, &yes);
        /* Unless it is given authorities, version 3.4 accepts any certificate on loopback. */
        (void)lib->mysql_ssl_set(c->db, NULL, NULL, pr_remote_authorities(l), NULL, NULL);
    }
    if (lib->mysql_real_connect(c->db, to->host, s->user, s->password, s->database, to->port != 0 ? to->port : PORT, to->path, 0) == NULL) {
        pr_buf_str(reterr_why, lib->mysql_error(c->db));
        l->refused = !is_lost(lib->mysql_errno(c->db)) && lib->mysql_errno(c->db) != ER_CON_COUNT_ERROR;
        lib->mysql_close(c->db);
        pr_free(c);
        return false;
    }
    pr_tcp_watch(lib->mysql_get_socket(c->db), PR_TCP_DEAD_MS);
    l->handle = c;
    return true;
}

static void disconnect(struct remote_link *l)
{
    const struct functions *lib = &((const struct prepared *)l->prepared)->lib;
    struct connection *c = l->handle;
    lib->mysql_close(c->db); /* first, so that closing the query reads nothing more */
    if (c->query != NULL)
        (void)lib->mysql_stmt_close(c->query);
    pr_free(c);
}

static void thread_end(const void *prepared) { ((const struct prepared *)prepared)->lib.mysql_thread_end(); }

static unsigned highest_octet(const struct pr_buf *value)
{
    unsigned highest = 0;
    for (size_t i = 0; i < value->len; i++)
        highest = PR_MAX(highest, (unsigned)(unsigned char)value->ptr[i]);
    return highest;
}

/* Prepares the query if needed, and sends it with these values; nulls has a bit for each that is sent as NULL. */
static bool execute(struct connection *c, const struct prepared *p, const struct pr_buf *values, uint64_t nulls)
{
    const struct functions *lib = &p->lib;
    MYSQL_BIND binds[SQL_VALUES_MAX] = {0};
    unsigned long lengths[SQL_VALUES_MAX];
    if (c->query == NULL) {
        c->query = lib->mysql_stmt_init(c->db);
        pr_assert(c->query != NULL);
        if (lib->mysql_stmt_prepare(c->query, p->query.text.ptr, p->query.text.len) != 0)
            return false;
    }
    for (unsigned i = 0; i < p->query.n; i++) {
        lengths[i] = values[i].len;
        binds[i] = (MYSQL_BIND){.buffer_type = MYSQL_TYPE_STRING, .buffer = values[i].ptr, .buffer_length = lengths[i], .length = &lengths[i]};
        if ((nulls >> i & 1) != 0)
            binds[i] = (MYSQL_BIND){.buffer_type = MYSQL_TYPE_NULL};
    }
    return !lib->mysql_stmt_bind_param(c->query, binds) && lib->mysql_stmt_execute(c->query) == 0;
}

struct row {
    MYSQL_BIND binds[COLUMNS_MAX];
    unsigned long lengths[COLUMNS_MAX];
    my_bool nulls[COLUMNS_MAX];
    char cells[COLUMNS_MAX][CELL_BYTES];
};

static bool add_cell(const struct functions *lib, MYSQL_STMT *query, const struct row *r, unsigned i, struct remote_values *v)
{
    unsigned long len = r->lengths[i];
    if (r->nulls[i])
        return true;
    if (len <= CELL_BYTES)
        return pr_remote_value(v, pr_slice(r->cells[i], len));
    struct pr_buf whole = {0};
    len = PR_MIN(len, (unsigned long)PR_TABLE_VALUE_MAX + 1);
    MYSQL_BIND bind = {.buffer_type = MYSQL_TYPE_STRING, .buffer = pr_buf_reserve(&whole, len), .buffer_length = len};
    bool ok = lib->mysql_stmt_fetch_column(query, &bind, i, 0) == 0 && pr_remote_value(v, pr_slice(whole.ptr, len));
    pr_buf_fini(&whole);
    return ok;
}

enum reading { READ, TOO_MANY, BROKEN, BROKEN_IN_ROWS };

static enum reading read_rows(const struct functions *lib, MYSQL_STMT *query, struct remote_values *v)
{
    struct row *r = pr_new(struct row);
    unsigned columns = PR_MIN(lib->mysql_stmt_field_count(query), (unsigned)COLUMNS_MAX);
    enum reading reading = READ;
    int rc = 0;
    for (unsigned i = 0; i < columns; i++)
        r->binds[i] = (MYSQL_BIND){.buffer_type = MYSQL_TYPE_STRING, .buffer = r->cells[i], .buffer_length = CELL_BYTES,
                                   .length = &r->lengths[i], .is_null = &r->nulls[i]};
    if (lib->mysql_stmt_bind_result(query, r->binds))
        reading = BROKEN;
    while (reading == READ && ((rc = lib->mysql_stmt_fetch(query)) == 0 || rc == MYSQL_DATA_TRUNCATED))
        for (unsigned i = 0; i < columns && reading == READ; i++)
            reading = add_cell(lib, query, r, i, v) ? READ : TOO_MANY;
    pr_free(r);
    return reading == READ && rc != MYSQL_NO_DATA ? BROKEN_IN_ROWS : reading;
}

/* The library notes an error in a later result only for the connection. */
static unsigned error_of(const struct connection *c, const struct prepared *p)
{
    unsigned code = p->lib.mysql_stmt_errno(c->query);
    return code != 0 ? code : p->lib.mysql_errno(c->db);
}

static enum reading run_query(struct connection *c, const struct prepared *p, const struct pr_buf *values, uint64_t nulls,
                              struct remote_values *v)
{
    int rc = 0;
    if (!execute(c, p, values, nulls))
        return BROKEN;
    /* CALL has a result for each SELECT, and a last one without rows. The first with rows counts; any may be an error. */
    for (struct pr_buf unused = {0}; rc == 0; rc = p->lib.mysql_stmt_next_result(c->query)) {
        struct remote_values later = {.set = v->set, .key = v->key, .out = &unused};
        enum reading reading = p->lib.mysql_stmt_field_count(c->query) == 0 ? READ : read_rows(&p->lib, c->query, v->n > 0 ? &later : v);
        pr_buf_fini(&unused);
        if (reading != READ)
            return reading;
    }
    if (rc > 0 && error_of(c, p) != 0)
        return BROKEN;
    (void)p->lib.mysql_stmt_free_result(c->query);
    return READ;
}

/* Could a text not be converted to the character set of a column or parameter? */
static bool is_unconvertible(unsigned code)
{
    enum { MYSQL_CANNOT_CONVERT_STRING = 3854, MYSQL_IMPOSSIBLE_STRING_CONVERSION = 3988 };
    return code == ER_CANT_AGGREGATE_2COLLATIONS || code == ER_CANT_AGGREGATE_3COLLATIONS || code == ER_CANT_AGGREGATE_NCOLLATIONS ||
           code == ER_TRUNCATED_WRONG_VALUE_FOR_FIELD || code == ER_INVALID_CHARACTER_STRING || code == ER_CANNOT_CONVERT_CHARACTER ||
           code == MYSQL_CANNOT_CONVERT_STRING || code == MYSQL_IMPOSSIBLE_STRING_CONVERSION;
}

static enum reading run_again(struct connection *c, const struct prepared *p, const struct pr_buf *values, uint64_t nulls,
                              struct remote_values *v)
{
    (void)p->lib.mysql_stmt_close(c->query);
    c->query = NULL;
    pr_buf_clear(v->out);
    v->n = 0;
    return run_query(c, p, values, nulls, v);
}

/* The same error comes if a routine's parameter is too short for the key, and if its variable is too short for a row. Only the first
 * also comes with other values of the same lengths. */
static bool is_key_too_long(struct connection *c, const struct prepared *p, const struct pr_buf *values, uint64_t nulls,
                            struct remote_values *v)
{
    struct pr_buf fillers[SQL_VALUES_MAX] = {0};
    for (unsigned i = 0; i < p->query.n; i++)
        for (size_t k = 0; k < values[i].len; k++)
            if ((values[i].ptr[k] & 0xc0) != 0x80) /* one for each character */
                pr_buf_char(&fillers[i], 'x');
    bool same = run_again(c, p, fillers, nulls, v) == BROKEN && p->lib.mysql_stmt_errno(c->query) == ER_DATA_TOO_LONG;
    for (unsigned i = 0; i < p->query.n; i++)
        pr_buf_fini(&fillers[i]);
    return same;
}

/* The server does not say which value it could not take. These are the bits of the most likely ones that are left: the longest, or those
 * with characters beyond utf8mb3, else beyond Latin-1, else beyond ASCII. */
static uint64_t suspects(const struct pr_buf *values, unsigned n, uint64_t nulls, bool by_length)
{
    uint64_t found = 0;
    size_t worst = 1;
    for (unsigned i = 0; i < n; i++) {
        unsigned octet = highest_octet(&values[i]);
        size_t rank = by_length ? values[i].len : octet >= 0xf0 ? 3 : octet >= 0xc4 ? 2 : octet >= 0x80;
        if ((nulls >> i & 1) != 0 || rank < worst)
            continue;
        found = (rank > worst ? 0 : found) | (uint64_t)1 << i;
        worst = rank;
    }
    return found;
}

/* A value that a column cannot hold is sent again as NULL, which equals nothing. The rest of the query then still finds its rows (a
 * catch-all by the domain), and a query that fails whatever the key still fails. */
static enum reading run_narrowing(struct connection *c, const struct prepared *p, const struct pr_buf *values, struct remote_values *v)
{
    uint64_t nulls = 0;
    enum reading reading = run_query(c, p, values, nulls, v);
    while (reading == BROKEN) {
        unsigned code = p->lib.mysql_stmt_errno(c->query);
        uint64_t more = code == ER_DATA_TOO_LONG || is_unconvertible(code) ? suspects(values, p->query.n, nulls, code == ER_DATA_TOO_LONG) : 0;
        if (more == 0)
            break;
        if (code == ER_DATA_TOO_LONG && !is_key_too_long(c, p, values, nulls, v))
            return run_again(c, p, values, nulls, v); /* for its error */
        nulls |= more;
        reading = run_again(c, p, values, nulls, v);
    }
    return reading;
}

static enum pr_table_status find(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    const struct prepared *p = l->prepared;
    struct connection *c = l->handle;
    struct pr_buf values[SQL_VALUES_MAX] = {0};
    struct remote_values v = {.set = l->set, .key = ask->key, .out = scratch};
    give_up_ms = l->deadline_ms + GRACE_MS;
    enum reading reading = pr_sql_values(&p->query, ask->key, values) ? run_narrowing(c, p, values, &v) : READ;
    for (unsigned i = 0; i < SQL_VALUES_MAX; i++)
        pr_buf_fini(&values[i]);
    if (reading == READ)
        return pr_remote_found(&v, ret_value);
    if (reading == TOO_MANY) {
        enum pr_table_status status = pr_remote_too_many(&v, ret_value);
        disconnect(l); /* rather than read the rest */
        l->handle = NULL;
        return status;
    }
    unsigned code = error_of(c, p);
    bool of_query = p->lib.mysql_stmt_errno(c->query) != 0;
    enum pr_table_status status =
        pr_table_failed(scratch, ret_value, "%s", of_query ? p->lib.mysql_stmt_error(c->query) : p->lib.mysql_error(c->db));
    if (reading == BROKEN_IN_ROWS && !is_lost(code)) { /* the library would go on waiting for rows */
        disconnect(l);
        l->handle = NULL;
        return status;
    }
    /* A server or proxy may say why it closes a connection, as MySQL does with error 4031 after wait_timeout. */
    l->lost = is_lost(code) || p->lib.mysql_ping(c->db) != 0;
    return status;
}

static const struct remote_type type = {.prepare = prepare, .release = pr_sql_release, .connect = connect_mysql, .find = find,
                                            .disconnect = disconnect, .thread_end = thread_end};

const struct table_ops pr_table_mysql_ops = {.folds = true, .remote = &type};
