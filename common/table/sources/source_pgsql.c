/* source_pgsql.c - PostgreSQL. The key is sent as a value (sql.h), and rows are read one by one. The library is used without
 * blocking calls, so each step ends at its deadline. */
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>
#include <libpq-fe.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/client/library.h"
#include "common/net/client/socket.h"
#include "common/sys/tcp.h"
#include "common/table/remote.h"
#include "common/table/sql.h"

enum { TEXT_OID = 25 };

#define FUNCTIONS(X)                                                                                                             \
    X(PQconnectStartParams) X(PQconnectPoll) X(PQstatus) X(PQfinish) X(PQerrorMessage) X(PQsocket) X(PQsendQueryParams)           \
    X(PQsetSingleRowMode) X(PQflush) X(PQconsumeInput) X(PQisBusy) X(PQgetResult) X(PQresultStatus) X(PQresultErrorMessage)      \
    X(PQresultErrorField) X(PQclear) X(PQntuples) X(PQnfields) X(PQgetisnull) X(PQgetvalue) X(PQgetlength) X(PQsetnonblocking)
LIBRARY_FUNCTIONS(FUNCTIONS);
static const struct library library = {"libpq.so.5", "libpq5", symbols, PR_ARRAY_LEN(symbols), NULL};

struct prepared {
    struct sql_query query;
    struct functions lib;
};

static int prepare(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    struct prepared *p = pr_new(struct prepared);
    return pr_sql_prepare(s->query, SQL_PGSQL, &library, &p->lib, &p->query, ret, reterr_why);
}

static const struct functions *lib_of(const struct remote_link *l) { return &((const struct prepared *)l->prepared)->lib; }

/* False: the time is up. */
static bool wait_for(const struct remote_link *l, int fd, short events)
{
    return fd >= 0 && pr_remote_left_ms(l->deadline_ms) > 0 && pr_socket_wait(fd, events, l->deadline_ms);
}

/* ---- connecting ---- */

static void disconnect(struct remote_link *l) { lib_of(l)->PQfinish(l->handle); }

struct words {
    const char *names[16], *values[16];
    size_t n;
};

static void add(struct words *w, const char *name, const char *value)
{
    if (value == NULL)
        return;
    w->names[w->n] = name;
    w->values[w->n++] = value;
}

/* Postfix names the folder of the server's socket, or the socket itself. */
static void add_socket(struct words *w, const struct remote_server *s, struct pr_buf *folder, struct pr_buf *port)
{
    struct pr_slice path = pr_slice_str(s->path), file = PR_SLICE_LIT("/.s.PGSQL.");
    size_t at = pr_slice_find_slice(path, file);
    pr_buf_add(folder, pr_slice_head(path, at));
    add(w, "host", pr_buf_cstr(folder));
    if (at == SIZE_MAX)
        return;
    pr_buf_clear(port);
    pr_buf_add(port, pr_slice_from(path, at + file.len));
    add(w, "port", pr_buf_cstr(port));
}

/* Whether the library has been given authorities in one of its own ways. */
static bool has_own_authorities(void)
{
    struct pr_buf path = {0};
    const char *home = getenv("HOME");
    pr_buf_printf(&path, "%s/.postgresql/root.crt", home == NULL ? "" : home);
    bool has = getenv("PGSSLROOTCERT") != NULL || access(pr_buf_cstr(&path), R_OK) == 0;
    pr_buf_fini(&path);
    return has;
}

static PGconn *begin(const struct remote_link *l)
{
    const struct remote_settings *s = l->set;
    const struct remote_server *to = &s->servers[l->server];
    static const char *const modes[] = {[PR_TABLE_TLS_AUTO] = NULL, [PR_TABLE_TLS_REQUIRED] = "require", [PR_TABLE_TLS_VERIFIED] = "verify-full"};
    struct words w = {0};
    struct pr_buf folder = {0}, port = {0};
    add(&w, "dbname", s->database);
    if (to->path != NULL) {
        add_socket(&w, to, &folder, &port);
    } else if (to->host != NULL) {
        add(&w, "host", to->host);
        pr_buf_printf(&port, "%u", to->port);
        add(&w, "port", to->port == 0 ? NULL : pr_buf_cstr(&port));
    } else {
        w.n = 0;
        add(&w, "dbname", to->text); /* a URL; what follows here counts more */
    }
    add(&w, "user", s->user);
    add(&w, "password", s->password);
    add(&w, "sslmode", modes[to->tls]);
    add(&w, "sslrootcert", has_own_authorities() || strstr(to->text, "sslrootcert=") != NULL ? s->tls_ca : pr_remote_authorities(l));
    add(&w, "client_encoding", "UTF8");
    add(&w, "fallback_application_name", "postrider");
    PGconn *c = lib_of(l)->PQconnectStartParams(w.names, w.values, 1);
    pr_buf_fini(&folder);
    pr_buf_fini(&port);
    pr_assert(c != NULL);
    return c;
}

static bool connect_pgsql(struct remote_link *l, struct pr_buf *reterr_why)
{
    const struct functions *lib = lib_of(l);
    PGconn *c = begin(l);
    PostgresPollingStatusType step = lib->PQstatus(c) == CONNECTION_BAD ? PGRES_POLLING_FAILED : PGRES_POLLING_WRITING;
    bool late = false;
    while (!late && step != PGRES_POLLING_FAILED && step != PGRES_POLLING_OK) {
        late = !wait_for(l, lib->PQsocket(c), step == PGRES_POLLING_READING ? POLLIN : POLLOUT);
        if (!late)
            step = lib->PQconnectPoll(c);
    }
    if (!late && step == PGRES_POLLING_OK && lib->PQsetnonblocking(c, 1) == 0) {
        pr_tcp_watch(lib->PQsocket(c), PR_TCP_DEAD_MS);
        l->handle = c;
        return true;
    }
    pr_buf_str(reterr_why, late ? "no answer in time" : lib->PQerrorMessage(c));
    lib->PQfinish(c);
    return false;
}

/* ---- asking ---- */

/* The next result; NULL with *ret_late: the time is up, or the connection is lost. */
static PGresult *next(struct remote_link *l, bool *ret_late)
{
    const struct functions *lib = lib_of(l);
    int unsent = lib->PQflush(l->handle);
    while (unsent > 0 || (unsent == 0 && lib->PQisBusy(l->handle))) {
        if (!wait_for(l, lib->PQsocket(l->handle), (short)(POLLIN | (unsent > 0 ? POLLOUT : 0))) || !lib->PQconsumeInput(l->handle)) {
            *ret_late = true;
            return NULL;
        }
        unsent = unsent > 0 ? lib->PQflush(l->handle) : 0;
    }
    return lib->PQgetResult(l->handle);
}

static bool add_rows(const struct functions *lib, const PGresult *r, struct remote_values *v)
{
    for (int row = 0; row < lib->PQntuples(r); row++)
        for (int i = 0; i < lib->PQnfields(r); i++)
            if (!lib->PQgetisnull(r, row, i) && !pr_remote_value(v, pr_slice(lib->PQgetvalue(r, row, i), (size_t)lib->PQgetlength(r, row, i))))
                return false;
    return true;
}

/* typed: says that the values are texts, for the few queries in which the server cannot tell. nulls: a bit for each value
 * that is sent as NULL. */
static bool send_query(struct remote_link *l, const struct pr_buf *values, bool typed, uint64_t nulls)
{
    const struct prepared *p = l->prepared;
    const char *texts[SQL_VALUES_MAX];
    Oid types[SQL_VALUES_MAX];
    for (unsigned i = 0; i < p->query.n; i++) {
        texts[i] = (nulls >> i & 1) != 0 ? NULL : values[i].ptr;
        types[i] = typed ? TEXT_OID : 0;
    }
    return p->lib.PQsendQueryParams(l->handle, p->query.text.ptr, (int)p->query.n, types, texts, NULL, NULL, 0) == 1 &&
           p->lib.PQsetSingleRowMode(l->handle) == 1;
}

enum outcome { ANSWERED, UNTYPED, UNFIT, WRONG, LOST, TOO_MANY };

/* The bit of the value that the server could not convert to its encoding, or to the type of a column (inet, integer, a domain); or 0. The
 * context of that error is one line that names the parameter, in the server's language: "unnamed portal parameter $1". */
static uint64_t unfit_value(const char *code, const char *context)
{
    const char *at = context == NULL || strchr(context, '\n') != NULL ? NULL : strchr(context, '$');
    if (at == NULL || code == NULL || (strncmp(code, "22", 2) != 0 && strcmp(code, "23514") != 0))
        return 0;
    if (memchr(context, ':', (size_t)(at - context)) != NULL) /* "portal with parameters: $1 = ...": an error of the query itself */
        return 0;
    uint64_t n;
    return pr_parse_u64(pr_slice(at + 1, strspn(at + 1, "0123456789")), SQL_VALUES_MAX, &n) == 0 && n > 0 ? (uint64_t)1 << (n - 1) : 0;
}

static enum outcome judge(const struct functions *lib, const PGresult *r, uint64_t *nulls, struct pr_buf *why)
{
    const char *code = lib->PQresultErrorField(r, PG_DIAG_SQLSTATE), *text = lib->PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY);
    pr_buf_clear(why);
    pr_buf_str(why, text != NULL ? text : lib->PQresultErrorMessage(r));
    if (code != NULL && (strcmp(code, "42P18") == 0 || strcmp(code, "42P08") == 0))
        return UNTYPED;
    uint64_t unfit = unfit_value(code, lib->PQresultErrorField(r, PG_DIAG_CONTEXT)) & ~*nulls;
    *nulls |= unfit;
    if (unfit != 0)
        return UNFIT;
    /* 57P: the server stops or starts; 08: the connection */
    return code == NULL || strncmp(code, "57P", 3) == 0 || strncmp(code, "08", 2) == 0 ? LOST : WRONG;
}

static enum outcome read_results(struct remote_link *l, struct remote_values *v, uint64_t *nulls, struct pr_buf *why)
{
    const struct functions *lib = lib_of(l);
    enum outcome outcome = ANSWERED;
    bool late = false;
    for (PGresult *r; outcome != TOO_MANY && (r = next(l, &late)) != NULL; lib->PQclear(r)) {
        ExecStatusType status = lib->PQresultStatus(r);
        if (status == PGRES_SINGLE_TUPLE || status == PGRES_TUPLES_OK)
            outcome = outcome == ANSWERED && !add_rows(lib, r, v) ? TOO_MANY : outcome;
        else if (status != PGRES_COMMAND_OK && outcome == ANSWERED)
            outcome = judge(lib, r, nulls, why);
    }
    if (late) {
        pr_buf_clear(why);
        pr_buf_str(why, pr_remote_left_ms(l->deadline_ms) == 0 ? "no answer in time" : lib->PQerrorMessage(l->handle));
    }
    return late ? LOST : outcome;
}

static enum pr_table_status find(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    const struct prepared *p = l->prepared;
    struct pr_buf values[SQL_VALUES_MAX] = {0}, why = {0};
    struct remote_values v = {.set = l->set, .key = ask->key, .out = scratch};
    enum pr_table_status status = PR_TABLE_NOT_FOUND;
    enum outcome outcome = WRONG;
    uint64_t nulls = 0; /* NULL equals nothing, as does a value that a column cannot hold */
    bool sensible = pr_sql_values(&p->query, ask->key, values);
    for (unsigned i = 0; i < p->query.n; i++)
        (void)pr_buf_cstr(&values[i]);
    for (bool again = sensible, typed = false; again; typed = typed || outcome == UNTYPED) {
        outcome = send_query(l, values, typed, nulls) ? read_results(l, &v, &nulls, &why) : LOST;
        again = outcome == UNFIT || (outcome == UNTYPED && !typed);
        if (outcome == LOST && why.len == 0)
            pr_buf_str(&why, p->lib.PQerrorMessage(l->handle));
    }
    l->lost = sensible && outcome == LOST;
    if (outcome == TOO_MANY) {
        status = pr_remote_too_many(&v, ret_value);
        disconnect(l); /* rather than read the rest */
        l->handle = NULL;
    } else if (sensible && outcome == ANSWERED) {
        status = pr_remote_found(&v, ret_value);
    } else if (sensible) {
        status = pr_table_failed(scratch, ret_value, "%s", why.len > 0 ? pr_buf_cstr(&why) : "the connection is lost");
    }
    for (unsigned i = 0; i < SQL_VALUES_MAX; i++)
        pr_buf_fini(&values[i]);
    pr_buf_fini(&why);
    return status;
}

static const struct remote_type type = {.prepare = prepare, .release = pr_sql_release, .connect = connect_pgsql, .find = find,
                                            .disconnect = disconnect};

const struct table_ops pr_table_pgsql_ops = {.folds = true, .remote = &type};
