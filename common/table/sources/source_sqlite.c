/* source_sqlite.c - a query on an SQLite file (Postfix: sqlite_table(5)).
 *
 * The key is bound to the query and never written into it, so an address cannot change the query. The file is opened
 * read-only, and the query must only read. The look-up waits for locks, and interrupts the query, until its deadline.
 *
 * A file in WAL mode that no program has open can be read only by a process that may create files beside it. Postrider
 * may not, so it opens the file as immutable, until the -wal file shows that its application is running again. */
#include <sqlite3.h>

#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/broker.h"
#include "common/sys/clock.h"
#include "common/table/remote.h"
#include "common/table/sql.h"

enum { STEPS_BETWEEN_LOOKS = 10000, OPEN_BUSY_MS = 5000 };

struct sqlite_source {
    const char *file, *text;
    struct stat opened; /* if nobody watches the file */
    bool still; /* opened as an immutable file */
    sqlite3 *db;
    sqlite3_stmt *query;
    uint64_t deadline_ms;
};

static void close_sqlite(void *source)
{
    struct sqlite_source *s = source;
    (void)sqlite3_finalize(s->query);
    (void)sqlite3_close(s->db);
    pr_free(s);
}

static int is_late(void *data)
{
    const struct sqlite_source *s = data;
    return pr_clock_now().mono.ms >= s->deadline_ms;
}

/* Returns NULL, or the error in the query. */
static const char *check_query(struct sqlite_source *s, const char *rest)
{
    if (s->query == NULL)
        return "there is no query";
    while (*rest == ' ' || *rest == ';')
        rest++;
    if (*rest != '\0')
        return "more than one query";
    if (!sqlite3_stmt_readonly(s->query) || sqlite3_column_count(s->query) != 1)
        return "not a SELECT of one column";
    if (sqlite3_bind_parameter_count(s->query) == 0)
        return "the query does not use the key: write WHERE address = :key";
    for (int i = 1; i <= sqlite3_bind_parameter_count(s->query); i++) {
        const char *name = sqlite3_bind_parameter_name(s->query, i);
        if (name != NULL && name[0] != '?' && strcmp(name, ":key") != 0 && strcmp(name, ":user") != 0 &&
            strcmp(name, ":domain") != 0)
            return "a name other than :key, :user and :domain";
    }
    return NULL;
}

static bool has_wal(const char *file)
{
    struct pr_buf b = {0};
    pr_buf_printf(&b, "%s-wal", file);
    bool has = access(pr_buf_cstr(&b), F_OK) == 0;
    pr_buf_fini(&b);
    return has;
}

/* Writes the file name as an SQLite URI, which has options that flags lack. */
static void add_uri(const char *file, struct pr_buf *out)
{
    pr_buf_str(out, "file:");
    for (const char *c = file; *c != '\0'; c++)
        if (pr_is_alnum(*c) || strchr("/._-", *c) != NULL)
            pr_buf_char(out, *c);
        else
            pr_buf_printf(out, "%%%02x", (unsigned)(unsigned char)*c);
    pr_buf_str(out, "?immutable=1");
}

static void disconnect(struct sqlite_source *s)
{
    (void)sqlite3_finalize(s->query);
    (void)sqlite3_close(s->db);
    s->query = NULL;
    s->db = NULL;
}

/* Returns SQLite's code; *ret_rest: the text after the first statement. */
static int connect_as(struct sqlite_source *s, bool still, const char **ret_rest)
{
    struct pr_buf name = {0};
    disconnect(s);
    s->still = still;
    if (still)
        add_uri(s->file, &name);
    else
        pr_buf_str(&name, s->file);
    int rc = sqlite3_open_v2(pr_buf_cstr(&name), &s->db,
                             SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX | (still ? SQLITE_OPEN_URI : 0), NULL);
    pr_buf_fini(&name);
    if (rc != SQLITE_OK)
        return rc;
    (void)sqlite3_busy_timeout(s->db, OPEN_BUSY_MS);
    sqlite3_progress_handler(s->db, STEPS_BETWEEN_LOOKS, is_late, s);
    return sqlite3_prepare_v3(s->db, s->text, -1, SQLITE_PREPARE_PERSISTENT, &s->query, ret_rest);
}

static int connect_to(struct sqlite_source *s, const char **ret_rest)
{
    int rc = connect_as(s, false, ret_rest);
    if ((rc == SQLITE_CANTOPEN || rc == SQLITE_READONLY) && access(s->file, R_OK) == 0 && !has_wal(s->file))
        rc = connect_as(s, true, ret_rest);
    return rc;
}

static int open_sqlite(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    struct sqlite_source *s = pr_new(struct sqlite_source);
    const char *rest = "", *why = NULL;
    s->file = conf->file;
    s->text = conf->query;
    s->deadline_ms = pr_clock_now().mono.ms + OPEN_BUSY_MS;
    int rc = connect_to(s, &rest);
    if (rc != SQLITE_OK)
        why = s->db == NULL ? "out of memory" : sqlite3_errmsg(s->db);
    else
        why = check_query(s, rest);
    if (why == NULL) {
        *ret = s;
        return 0;
    }
    pr_buf_printf(&notes->text, "%s: %s", conf->file, why);
    if ((rc == SQLITE_CANTOPEN || rc == SQLITE_READONLY) && has_wal(conf->file))
        pr_buf_str(&notes->text, ". It is in WAL mode: the files beside it, -wal and -shm, must be readable as well");
    else if (rc == SQLITE_CANTOPEN && pr_brokered() && access(conf->file, R_OK) != 0)
        pr_buf_str(&notes->text, ". With separate_users, the user of this daemon's role must be able to open it");
    close_sqlite(s);
    return PR_EIO;
}

static void bind_key(struct sqlite_source *s, struct pr_slice key)
{
    size_t at = pr_slice_rfind(key, '@');
    struct pr_slice user = pr_slice_head(key, at),
                    domain = at == SIZE_MAX ? pr_slice("", 0) : pr_slice_from(key, at + 1);
    for (int i = 1; i <= sqlite3_bind_parameter_count(s->query); i++) {
        const char *name = sqlite3_bind_parameter_name(s->query, i);
        struct pr_slice v = name == NULL || name[1] == 'k' || name[0] == '?' ? key : name[1] == 'u' ? user : domain;
        (void)sqlite3_bind_text(s->query, i, v.len == 0 ? "" : v.ptr, (int)v.len, SQLITE_STATIC);
    }
}

static enum pr_table_status find_sqlite(void *source, const struct table_ask *ask, struct pr_buf *scratch,
                                        struct pr_slice *ret_value)
{
    struct sqlite_source *s = source;
    uint64_t now = pr_clock_now().mono.ms;
    int rc;
    bool found = false;
    const char *rest;
    s->deadline_ms = ask->deadline_ms;
    if (s->still && has_wal(s->file) && (rc = connect_to(s, &rest)) != SQLITE_OK) {
        s->still = true; /* the next look-up tries again */
        return pr_table_failed(scratch, ret_value, "%s", s->db == NULL ? "out of memory" : sqlite3_errmsg(s->db));
    }
    (void)sqlite3_busy_timeout(s->db, (int)(ask->deadline_ms > now ? ask->deadline_ms - now : 1));
    bind_key(s, ask->key);
    while ((rc = sqlite3_step(s->query)) == SQLITE_ROW && scratch->len <= PR_TABLE_VALUE_MAX) {
        const unsigned char *text = sqlite3_column_text(s->query, 0);
        int n = sqlite3_column_bytes(s->query, 0);
        if (text == NULL || n == 0)
            continue; /* NULL and "" are no values */
        if (found)
            pr_buf_str(scratch, ", ");
        pr_buf_append(scratch, text, (size_t)n);
        found = true;
    }
    enum pr_table_status status = found ? PR_TABLE_FOUND : PR_TABLE_NOT_FOUND;
    *ret_value = pr_buf_slice(scratch);
    if (rc != SQLITE_DONE && rc != SQLITE_ROW)
        status = pr_table_failed(scratch, ret_value, "%s",
                                 rc == SQLITE_INTERRUPT ? "no answer in time" : sqlite3_errmsg(s->db));
    (void)sqlite3_reset(s->query);
    (void)sqlite3_clear_bindings(s->query);
    return status;
}

const struct table_ops pr_table_sqlite_ops = {
    .folds = true, .as_spelled = true, .open = open_sqlite, .find = find_sqlite, .close = close_sqlite};

/* ---- described by a file of Postfix, whose dbpath is the only server ---- */

static int prepare_described(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    if (s->servers[0].path != NULL)
        return pr_sql_prepare(s->query, SQL_SQLITE, NULL, NULL, pr_new(struct sql_query), ret, reterr_why);
    pr_buf_str(reterr_why, "there is no dbpath. If this is the database, the table needs a query");
    return PR_EPARSE;
}

static bool connect_described(struct remote_link *l, struct pr_buf *reterr_why)
{
    const char *file = l->set->servers[0].path;
    l->refused = access(file, R_OK) != 0;
    if (l->refused) {
        pr_buf_str(reterr_why, "the database cannot be read");
        return false;
    }
    struct sqlite_source *s = l->handle = pr_new(struct sqlite_source);
    s->file = file;
    s->text = ((const struct sql_query *)l->prepared)->text.ptr;
    return true;
}

static void disconnect_described(struct remote_link *l) { close_sqlite(l->handle); }

/* Opens the database at first, and again when it has been replaced. An immutable one may have changed unseen. */
static int refresh(struct sqlite_source *s)
{
    struct stat now = s->opened;
    const char *rest;
    (void)stat(s->file, &now);
    bool same = s->query != NULL && !s->still && now.st_ino == s->opened.st_ino && now.st_dev == s->opened.st_dev;
    s->opened = now;
    return same ? SQLITE_OK : connect_to(s, &rest);
}

/* SQLITE_ROW: there are too many values. */
static int read_rows(struct sqlite_source *s, const struct pr_buf *values, unsigned n, struct remote_values *v)
{
    int rc = refresh(s);
    if (rc != SQLITE_OK)
        return rc;
    (void)sqlite3_busy_timeout(s->db, (int)pr_remote_left_ms(s->deadline_ms));
    for (unsigned i = 0; i < n; i++)
        (void)sqlite3_bind_text(s->query, (int)i + 1, values[i].ptr, (int)values[i].len, SQLITE_TRANSIENT);
    while ((rc = sqlite3_step(s->query)) == SQLITE_ROW)
        if (!pr_remote_value(v, pr_slice_str((const char *)sqlite3_column_text(s->query, 0))))
            break;
    (void)sqlite3_reset(s->query);
    return rc;
}

static enum pr_table_status find_described(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    const struct sql_query *q = l->prepared;
    struct sqlite_source *s = l->handle;
    struct pr_buf values[SQL_VALUES_MAX] = {0};
    struct remote_values v = {.set = l->set, .key = ask->key, .out = scratch};
    s->deadline_ms = l->deadline_ms;
    int rc = pr_sql_values(q, ask->key, values) ? read_rows(s, values, q->n, &v) : SQLITE_DONE;
    for (unsigned i = 0; i < q->n; i++)
        pr_buf_fini(&values[i]);
    if (rc == SQLITE_DONE || rc == SQLITE_ROW)
        return rc == SQLITE_DONE ? pr_remote_found(&v, ret_value) : pr_remote_too_many(&v, ret_value);
    return pr_table_failed(scratch, ret_value, "%s", rc == SQLITE_INTERRUPT ? "no answer in time" : sqlite3_errmsg(s->db));
}

static const struct remote_type described = {.prepare = prepare_described, .release = pr_sql_release, .connect = connect_described,
                                             .find = find_described, .disconnect = disconnect_described};

const struct table_ops pr_table_sqlite_file_ops = {.folds = true, .remote = &described};
