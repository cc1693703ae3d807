/* tables.c - the tables of a loop thread.
 *
 *   A table is opened in the pool (`load`), and again when its file changes. The new version replaces the old one; if
 *   it cannot be read, that is reported and the old one stays. A small text file is read at once instead, which takes
 *   milliseconds, so its table is never unavailable. A look-up is answered at once from memory or from the cache.
 *   Otherwise it waits in `waiting` until the table has been read and is not busy; then up to BATCH of them go to the
 *   pool together. When a look-up times out, it is answered "failed" and stays in its batch without its callback.
 *
 * Tables on other servers have threads of their own (remote.c). Their look-ups wait in `batch` until the answer comes through the
 * inbox, or their time is up.
 *
 * Closing: look-ups are cancelled, handles and pool work end, then the memory is freed (maybe_closed checks all that
 * must have ended). */
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/map.h"
#include "common/base/scan.h"
#include "common/base/timerq.h"
#include "common/conf/delivery/route_options.h"
#include "common/conf/load/role_files.h"
#include "common/net/failures.h"
#include "common/sys/broker.h"
#include "common/sys/clock.h"
#include "common/net/filewatch.h"
#include "common/table/cache.h"
#include "common/table/combined.h"
#include "common/table/inbox.h"
#include "common/table/remote.h"
#include "common/table/table_problems.h"

enum { SMALL_FILE = 1 << 20, BATCH = 16, WAITING_MAX = 10000, POLL_MS = 60 * 1000, REPORT_EVERY_MS = 10 * 1000 };

static const struct table_ops *const table_types[PR_TABLE_TYPE_NR] = {
    [PR_TABLE_PASSWD] = &pr_table_passwd_ops,
    [PR_TABLE_INLINE] = &pr_table_text_ops,   [PR_TABLE_TEXT] = &pr_table_text_ops,
    [PR_TABLE_CIDR] = &pr_table_cidr_ops,     [PR_TABLE_PCRE] = &pr_table_pcre_ops,
    [PR_TABLE_SQLITE] = &pr_table_sqlite_ops, [PR_TABLE_CDB] = &pr_table_cdb_ops,
    [PR_TABLE_LMDB] = &pr_table_lmdb_ops,     [PR_TABLE_MYSQL] = &pr_table_mysql_ops,
    [PR_TABLE_PGSQL] = &pr_table_pgsql_ops,   [PR_TABLE_LDAP] = &pr_table_ldap_ops,
    [PR_TABLE_REDIS] = &pr_table_redis_ops,   [PR_TABLE_HTTP] = &pr_table_http_ops,
    [PR_TABLE_SOCKETMAP] = &pr_table_socketmap_ops, [PR_TABLE_SASLAUTHD] = &pr_table_saslauthd_ops,
    [PR_TABLE_LDAP_LOGIN] = &pr_table_ldap_login_ops, [PR_TABLE_OAUTH] = &pr_table_introspection_ops,
    [PR_TABLE_TCP] = &pr_table_tcp_ops,        [PR_TABLE_REGEXP] = &pr_table_pcre_ops,
    [PR_TABLE_STATIC] = &pr_table_static_ops,  [PR_TABLE_RANDOM] = &pr_table_static_ops,
    [PR_TABLE_FIRST] = &pr_table_combined_ops, [PR_TABLE_UNION] = &pr_table_combined_ops,
    [PR_TABLE_PIPE] = &pr_table_combined_ops,
};

static const struct table_ops *ops_of(const struct pr_conf_table *conf)
{
    if (conf->type == PR_TABLE_SQLITE && conf->query == NULL)
        return &pr_table_sqlite_file_ops;
    return conf->type == PR_TABLE_OAUTH && conf->file != NULL ? &pr_table_jwks_ops : table_types[conf->type];
}

struct lookup {
    struct pr_list link; /* in `waiting` or in the batch */
    struct pr_timer timer;
    struct table *table;
    uint64_t id, deadline_ms;
    bool in_batch;  /* used by the pool: freed when the batch is done */
    pr_table_fn fn; /* NULL: answered or cancelled */
    void *data;
    struct pr_slice key, secret;
    /* Written on a thread of the pool. */
    enum pr_table_status status;
    struct pr_slice value;
    struct pr_buf scratch;
};

struct table {
    struct pr_tables *owner;
    const struct pr_conf_table *conf;
    const struct table_ops *ops;
    void *source;        /* NULL: nothing could be read so far */
    bool loaded;         /* the first attempt to read it has ended */
    bool loading, again; /* again: the file has changed during the load */
    bool busy;           /* a batch in the pool uses the source */
    bool opened_waits;   /* a new version waits for the end of the batch */
    uv_work_t load_work, ask;
    void *opened; /* result of the load */
    int opened_rc;
    struct pr_table_notes opened_notes;
    struct pr_table_notes notes; /* about the source; if there is none, why not */
    struct pr_list waiting, batch;
    size_t n_waiting;
    struct table_cache cache;
    struct pr_filewatch *watch;
    uint64_t reported_ms; /* last report of a failed look-up; 0: none */
    uint64_t failed_keys, last_failed_key; /* since the last answer; a hash */
};

struct pr_tables {
    uv_loop_t *loop;
    struct pr_config *config;
    struct table *tables;
    size_t n;
    struct pr_map by_name, lookups;
    uint64_t next_id;
    struct table_combiner combiner;
    uv_timer_t timer;
    struct pr_timerq timers;
    pr_table_report_fn report;
    void *report_data;
    pr_table_line_fn line;
    void *line_data;
    struct pr_log *log; /* for problems; may be NULL */
    bool in_deliverer;
    struct remote_inbox *inbox; /* NULL: no table is on another server */
    bool closing;
    unsigned handles;
    void (*on_closed)(void *data);
    void *closed_data;
};

static int source_open(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    const struct table_ops *ops = ops_of(conf);
    struct remote *r = NULL;
    if (ops->remote == NULL)
        return ops->open(conf, ret, notes);
    int rc = pr_remote_open(conf, ops->remote, &r, notes);
    *ret = r;
    return rc;
}

static void source_close(const struct table_ops *ops, void *source)
{
    if (ops->remote == NULL)
        ops->close(source);
    else
        pr_remote_close(source);
}

static void maybe_closed(struct pr_tables *t)
{
    if (!t->closing || t->handles > 0)
        return;
    for (size_t i = 0; i < t->n; i++)
        if (t->tables[i].loading || t->tables[i].busy)
            return;
    for (size_t i = 0; i < t->n; i++) {
        struct table *x = &t->tables[i];
        if (x->source != NULL)
            source_close(x->ops, x->source);
        pr_table_cache_clear(&x->cache);
        pr_table_notes_fini(&x->notes);
        pr_table_notes_fini(&x->opened_notes);
    }
    pr_map_fini(&t->by_name);
    pr_map_fini(&t->lookups);
    pr_config_unref(t->config);
    pr_free(t->tables);
    void (*on_closed)(void *) = t->on_closed;
    void *data = t->closed_data;
    pr_free(t);
    if (on_closed != NULL)
        on_closed(data);
}

static void report(const struct table *x, bool failed, struct pr_buf *text)
{
    bool withheld = failed && pr_config_withholds_table(x->owner->config, x->owner->in_deliverer, x->conf);
    if (x->owner->report != NULL && !x->owner->closing && !withheld)
        x->owner->report(x->owner->report_data, failed, x->conf->name, pr_buf_cstr(text));
}

/* notes: of the last attempt to read it. */
static void report_problem(const struct table *x, bool failed, const struct pr_table_notes *notes)
{
    const struct pr_config *c = x->owner->config;
    const struct pr_slice name = pr_slice_str(x->conf->name), first = pr_slice_cut(pr_buf_slice(&notes->text), '\n', &(struct pr_slice){0});
    bool of_deliverer = pr_config_is_login_table(c, x->conf) || pr_slice_eq(name, pr_slice_str(c->delivery.tls_table)) ||
                        pr_name_listed(name, c->rewrite.maps[MAIL_MAP_GENERIC].tables, c->rewrite.maps[MAIL_MAP_GENERIC].n);
    if (of_deliverer == x->owner->in_deliverer && (failed || notes->wrong > 0))
        pr_failure(x->owner->log, (struct pr_failure){PR_PROBLEM_LOAD_FAILED, name, .scope = "table"}, "Not loaded: %stable %.*s: %.*s",
                   failed ? "" : "lines of the ", PR_SLICE_ARG(name), PR_SLICE_ARG(first));
    else
        pr_problem_end(x->owner->log, PR_PROBLEM_LOAD_FAILED, name);
}

/* A client's odd key may fail by itself. So the problem is brief, until another key fails with no answer in between. */
static void report_answer(const struct lookup *l, enum pr_table_status status, struct pr_slice value)
{
    enum { BRIEF_MS = 20000 };
    struct table *x = l->table;
    struct pr_failure f = {PR_PROBLEM_SERVER_FAILING, pr_slice_str(x->conf->name), .scope = "table"};
    if (status != PR_TABLE_FAILED) {
        x->failed_keys = 0;
        pr_problem_end(x->owner->log, f.kind, f.subject);
        return;
    }
    uint64_t key = pr_hash(l->key, 0);
    x->failed_keys += x->failed_keys == 0 || key != x->last_failed_key;
    x->last_failed_key = key;
    f.for_ms = x->failed_keys > 1 ? PR_FAILURE_KEPT_MS : (uint64_t)BRIEF_MS;
    pr_failure(x->owner->log, f, "The table %s fails: %.*s", x->conf->name, PR_SLICE_ARG(value));
}

/* Reports each wrong line. */
static void report_lines(const struct table *x)
{
    const struct pr_tables *t = x->owner;
    struct pr_slice rest = pr_buf_slice(&x->notes.text), line;
    struct pr_buf text = {0};
    while (x->source != NULL && rest.len > 0) {
        line = pr_slice_cut(rest, '\n', &rest);
        pr_buf_clear(&text);
        pr_buf_add(&text, line);
        if (t->line != NULL && !t->closing)
            t->line(t->line_data, x->conf->name, pr_buf_cstr(&text));
        else if (pr_slice_find_slice(line, PR_SLICE_LIT(PR_TABLE_WARNING)) == SIZE_MAX)
            report(x, true, &text);
    }
    pr_buf_fini(&text);
}

/* ---- answering ---- */

static void lookup_free(struct lookup *l)
{
    pr_list_remove(&l->link);
    pr_buf_fini(&l->scratch);
    pr_wipe((void *)(uintptr_t)l->secret.ptr, l->secret.len);
    pr_free(l);
}

/* Ends a look-up and returns its callback; its id is no longer valid. */
static pr_table_fn lookup_end(struct lookup *l)
{
    struct pr_tables *t = l->table->owner;
    pr_table_fn fn = l->fn;
    l->fn = NULL;
    (void)pr_map_del(&t->lookups, l->id);
    pr_timerq_cancel(&t->timers, &l->timer);
    return fn;
}

/* The same, and frees it unless the pool still uses it. */
static pr_table_fn lookup_abandon(struct lookup *l)
{
    pr_table_fn fn = lookup_end(l);
    if (!l->in_batch) {
        l->table->n_waiting--;
        lookup_free(l);
    }
    return fn;
}

static void complain(struct table *x, struct pr_slice why)
{
    uint64_t now = pr_clock_now().mono.ms;
    if (x->reported_ms != 0 && now < x->reported_ms + REPORT_EVERY_MS)
        return;
    x->reported_ms = now == 0 ? 1 : now;
    struct pr_buf text = {0};
    pr_buf_add(&text, why);
    report(x, true, &text);
    pr_buf_fini(&text);
}

/* Answers from memory. */
static void ask_now(struct table *x, struct pr_slice key, struct pr_slice secret, pr_table_fn fn, void *data)
{
    struct pr_buf scratch = {0};
    struct pr_slice value = {0};
    struct table_ask ask = {key, secret, UINT64_MAX};
    enum pr_table_status status = PR_TABLE_FAILED;
    if (x->source == NULL)
        value = pr_buf_slice(&x->notes.text);
    else
        status = x->ops->find(x->source, &ask, &scratch, &value);
    if (status == PR_TABLE_FAILED)
        complain(x, value);
    fn(data, status, value);
    pr_buf_fini(&scratch);
}

/* ---- batches in the pool ---- */

static void ask_in_pool(uv_work_t *w)
{
    struct table *x = w->data;
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &x->batch)
    {
        struct lookup *l = pr_list_entry(it, struct lookup, link);
        struct table_ask ask = {l->key, l->secret, l->deadline_ms};
        if (pr_clock_now().mono.ms >= l->deadline_ms)
            l->status = pr_table_failed(&l->scratch, &l->value, "no answer in time");
        else
            l->status = pr_table_find_spelled(x->ops, x->source, &ask, &l->scratch, &l->value);
        if (l->value.len > PR_TABLE_VALUE_MAX)
            l->status = pr_table_failed(&l->scratch, &l->value, "a value of more than %d bytes", PR_TABLE_VALUE_MAX);
    }
}

static void go_on(struct table *x);
static void end_load(struct table *x);

static void on_asked(uv_work_t *w, int status)
{
    struct table *x = w->data;
    struct pr_list *it;
    (void)status; /* never cancelled */
    uint64_t now = pr_clock_now().mono.ms;
    while ((it = pr_list_first(&x->batch)) != NULL) {
        struct lookup *l = pr_list_entry(it, struct lookup, link);
        if (!pr_conf_table_has_patterns(x->conf)) /* a client's text can make a pattern fail */
            report_answer(l, l->status, l->value);
        if (l->status == PR_TABLE_FAILED)
            complain(x, l->value);
        else
            pr_table_cache_put(&x->cache, l->key, l->status == PR_TABLE_FOUND, l->value, now);
        if (l->fn != NULL)
            lookup_end(l)(l->data, l->status, l->value);
        lookup_free(l);
    }
    x->busy = false;
    if (x->opened_waits)
        end_load(x);
    go_on(x);
    maybe_closed(x->owner);
}

/* ---- look-ups on other servers ---- */

static void on_remote(void *data, uint64_t id, enum pr_table_status status, struct pr_slice value)
{
    struct pr_tables *t = data;
    struct lookup *l = pr_map_get(&t->lookups, id);
    if (l == NULL)
        return; /* its time was up, or it was cancelled */
    struct table *x = l->table;
    void *fn_data = l->data;
    report_answer(l, status, value);
    if (status == PR_TABLE_FAILED)
        complain(x, value);
    else if (!x->ops->logins)
        pr_table_cache_put(&x->cache, l->key, status == PR_TABLE_FOUND, value, pr_clock_now().mono.ms);
    lookup_abandon(l)(fn_data, status, value);
}

static void ask_remote(struct table *x)
{
    for (struct pr_list *it; (it = pr_list_pop_front(&x->waiting)) != NULL;) {
        const struct lookup *l = pr_list_entry(it, struct lookup, link);
        pr_list_push_back(&x->batch, it);
        pr_remote_ask(x->source, x->owner->inbox, l->id, l->key, l->secret, l->deadline_ms);
    }
}

/* Call this after a load, after a batch, and after a new look-up: starts the next batch. */
static void go_on(struct table *x)
{
    struct pr_list *it;
    if (!x->loaded || x->busy || x->owner->closing)
        return;
    if (x->source == NULL || x->ops->on_loop) {
        while ((it = pr_list_pop_front(&x->waiting)) != NULL) {
            struct lookup *l = pr_list_entry(it, struct lookup, link);
            x->n_waiting--;
            ask_now(x, l->key, l->secret, lookup_end(l), l->data);
            lookup_free(l);
        }
        return;
    }
    if (x->ops->remote != NULL) {
        ask_remote(x);
        return;
    }
    for (unsigned i = 0; i < BATCH && (it = pr_list_pop_front(&x->waiting)) != NULL; i++) {
        pr_list_push_back(&x->batch, it);
        pr_list_entry(it, struct lookup, link)->in_batch = true;
        x->n_waiting--;
    }
    if (pr_list_empty(&x->batch))
        return;
    x->busy = true;
    x->ask.data = x;
    int rc = uv_queue_work(x->owner->loop, &x->ask, ask_in_pool, on_asked);
    pr_assert(rc == 0);
}

/* ---- reading ---- */

static void load(struct table *x)
{
    x->opened = NULL;
    pr_table_notes_fini(&x->opened_notes);
    bool lost = pr_table_is_lost(x->owner->config, x->conf, &x->opened_notes);
    x->opened_rc = lost ? PR_EPARSE : source_open(x->conf, &x->opened, &x->opened_notes);
}

static void load_in_pool(uv_work_t *w) { load(w->data); }

static void take_opened(struct table *x)
{
    struct pr_buf text = {0};
    bool first = !x->loaded;
    report_problem(x, x->opened_rc != 0, &x->opened_notes);
    x->loaded = true;
    if (x->opened_rc == 0) {
        if (x->source != NULL)
            source_close(x->ops, x->source);
        x->source = x->opened;
        pr_table_cache_clear(&x->cache);
        pr_buf_str(&text, "read again");
    } else {
        pr_buf_add(&text, pr_buf_slice(&x->opened_notes.text));
        if (x->source != NULL)
            pr_buf_str(&text, "; the last good version stays");
    }
    if (x->opened_rc == 0 || x->source == NULL) {
        pr_table_notes_fini(&x->notes);
        x->notes = x->opened_notes;
        x->opened_notes = (struct pr_table_notes){0};
    }
    if (!first || x->opened_rc != 0)
        report(x, x->opened_rc != 0, &text);
    if (x->opened_rc == 0)
        report_lines(x);
    pr_buf_fini(&text);
}

static void start_load(struct table *x);

static void end_load(struct table *x)
{
    x->loading = x->opened_waits = false;
    if (x->owner->closing) {
        if (x->opened_rc == 0)
            source_close(x->ops, x->opened);
        return;
    }
    take_opened(x);
    if (x->again)
        start_load(x);
}

static void on_loaded(uv_work_t *w, int status)
{
    struct table *x = w->data;
    (void)status; /* never cancelled */
    if (x->busy) {
        x->opened_waits = true;
        return;
    }
    end_load(x);
    go_on(x);
    maybe_closed(x->owner);
}

static bool is_small(const struct table *x)
{
    struct stat st;
    return x->ops->on_loop && pr_stat(x->conf->file, &st) == 0 && st.st_size <= SMALL_FILE;
}

static void start_load(struct table *x)
{
    x->again = false;
    x->loading = true;
    if (is_small(x)) {
        load(x);
        end_load(x);
        return;
    }
    x->load_work.data = x;
    int rc = uv_queue_work(x->owner->loop, &x->load_work, load_in_pool, on_loaded);
    pr_assert(rc == 0);
}

static void on_change(void *data)
{
    struct table *x = data;
    if (x->loading)
        x->again = true;
    else
        start_load(x);
}

static void open_table(struct pr_tables *t, struct table *x, const struct pr_conf_table *conf)
{
    x->owner = t;
    x->conf = conf;
    /* The deliverer cannot wait for rewrite.generic. */
    bool at_once = pr_name_listed(pr_slice_str(conf->name), t->config->rewrite.maps[MAIL_MAP_GENERIC].tables, t->config->rewrite.maps[MAIL_MAP_GENERIC].n);
    x->ops = at_once && pr_conf_table_has_patterns(conf) ? &pr_table_pcre_on_loop_ops : ops_of(conf);
    if (x->ops->remote != NULL && t->inbox == NULL) {
        t->inbox = pr_inbox_new(t->loop, on_remote, t);
        t->handles++;
    }
    pr_list_init(&x->waiting);
    pr_list_init(&x->batch);
    pr_table_cache_init(&x->cache, conf->cache_entries, conf->cache_ttl_ms, conf->cache_negative_ttl_ms,
                        pr_random_seed());
    (void)pr_map_put_str(&t->by_name, pr_slice_str(conf->name), x);
    if (conf->file == NULL) {
        x->opened_rc = source_open(conf, &x->source, &x->notes);
        x->loaded = true;
        return;
    }
    x->watch = pr_filewatch_new(t->loop, POLL_MS, on_change, x);
    pr_filewatch_by_stat(x->watch);
    pr_filewatch_set(x->watch, (const char *const[]){conf->file}, 1);
    start_load(x);
}

/* ---- time ---- */

static void on_timer(uv_timer_t *timer);

static void arm(struct pr_tables *t)
{
    uint64_t next = pr_timerq_next(&t->timers), now = pr_clock_now().mono.ms;
    if (next == UINT64_MAX)
        (void)uv_timer_stop(&t->timer);
    else
        (void)uv_timer_start(&t->timer, on_timer, next > now ? next - now : 0, 0);
}

static void on_timer(uv_timer_t *timer)
{
    struct pr_tables *t = timer->data;
    struct pr_timer *due;
    while ((due = pr_timerq_pop(&t->timers, pr_clock_now().mono.ms)) != NULL) {
        struct lookup *l = pr_container_of(due, struct lookup, timer);
        struct table *x = l->table;
        void *data = l->data;
        struct pr_buf why = {0};
        if (x->ops->remote != NULL && x->source != NULL)
            pr_remote_why_late(x->source, &why);
        else
            pr_buf_str(&why, "no answer in time");
        if (x->ops->remote != NULL)
            report_answer(l, PR_TABLE_FAILED, pr_buf_slice(&why));
        pr_table_fn fn = lookup_abandon(l);
        complain(x, pr_buf_slice(&why));
        fn(data, PR_TABLE_FAILED, pr_buf_slice(&why));
        pr_buf_fini(&why);
    }
    arm(t);
}

/* ---- public ---- */

struct pr_tables *pr_tables_new(uv_loop_t *loop, struct pr_config *config)
{
    struct pr_tables *t = pr_new(struct pr_tables);
    t->loop = loop;
    t->config = pr_config_ref(config);
    t->combiner = (struct table_combiner){.tables = t, .config = config};
    pr_map_init(&t->by_name, 0);
    pr_map_init(&t->lookups, 0);
    pr_timerq_init(&t->timers, pr_clock_now().mono.ms);
    (void)uv_timer_init(loop, &t->timer);
    t->timer.data = t;
    t->handles = 1;
    t->n = config->n_tables;
    t->tables = pr_calloc(t->n + 1, sizeof *t->tables);
    for (size_t i = 0; i < t->n; i++)
        open_table(t, &t->tables[i], &config->tables[i]);
    return t;
}

static int check(const struct pr_conf_table *conf, bool online, struct pr_table_notes *notes)
{
    void *source = NULL;
    const struct table_ops *ops = ops_of(conf);
    int rc = source_open(conf, &source, notes);
    if (rc == 0 && ops->remote != NULL && online)
        pr_remote_try(source, notes);
    if (rc == 0)
        source_close(ops, source);
    return rc;
}

int pr_table_check(const struct pr_conf_table *conf, struct pr_table_notes *notes) { return check(conf, true, notes); }
int pr_table_check_offline(const struct pr_conf_table *conf, struct pr_table_notes *notes) { return check(conf, false, notes); }

void pr_tables_on_report(struct pr_tables *t, pr_table_report_fn fn, void *data)
{
    t->report = fn;
    t->report_data = data;
    for (size_t i = 0; i < t->n; i++)
        if (t->tables[i].loaded && t->tables[i].source == NULL)
            report(&t->tables[i], true, &t->tables[i].notes.text);
        else if (t->tables[i].loaded)
            report_lines(&t->tables[i]);
}

void pr_tables_report_problems(struct pr_tables *t, struct pr_log *log, bool in_deliverer)
{
    t->log = log;
    t->in_deliverer = in_deliverer;
    for (size_t i = 0; i < t->n; i++)
        if (t->tables[i].loaded)
            report_problem(&t->tables[i], t->tables[i].source == NULL, &t->tables[i].notes);
}

void pr_tables_on_line(struct pr_tables *t, pr_table_line_fn fn, void *data)
{
    t->line = fn;
    t->line_data = data;
}

unsigned pr_tables_wrong(const struct pr_tables *t, size_t i) { return t->tables[i].notes.wrong; }

static bool from_cache(struct table *x, struct pr_slice key, pr_table_fn fn, void *data)
{
    bool found;
    struct pr_slice value;
    if (!pr_table_cache_get(&x->cache, key, pr_clock_now().mono.ms, &found, &value))
        return false;
    /* Copy the value: the callback may start another look-up, and the cache may then drop the entry. */
    struct pr_buf copy = {0};
    pr_buf_add(&copy, value);
    fn(data, found ? PR_TABLE_FOUND : PR_TABLE_NOT_FOUND, pr_buf_slice(&copy));
    pr_buf_fini(&copy);
    return true;
}

static uint64_t wait_for(struct table *x, struct pr_slice key, struct pr_slice secret, pr_table_fn fn, void *data)
{
    struct pr_tables *t = x->owner;
    struct lookup *l = pr_calloc(1, sizeof *l + key.len + secret.len);
    char *copy = (char *)(l + 1);
    if (key.len > 0)
        memcpy(copy, key.ptr, key.len);
    if (secret.len > 0)
        memcpy(copy + key.len, secret.ptr, secret.len);
    *l = (struct lookup){.table = x, .id = ++t->next_id, .fn = fn, .data = data, .key = pr_slice(copy, key.len),
                         .secret = pr_slice(copy + key.len, secret.len)};
    l->deadline_ms = pr_clock_now().mono.ms + x->conf->timeout_ms;
    pr_list_push_back(&x->waiting, &l->link);
    x->n_waiting++;
    (void)pr_map_put(&t->lookups, l->id, l);
    pr_timer_init(&l->timer);
    pr_timerq_set(&t->timers, &l->timer, l->deadline_ms);
    arm(t);
    uint64_t id = l->id;
    go_on(x);
    return id;
}

static uint64_t find(struct table *x, struct pr_slice key, struct pr_slice secret, pr_table_fn fn, void *data)
{
    if (x->loaded && (x->source == NULL || x->ops->on_loop)) {
        ask_now(x, key, secret, fn, data);
        return 0;
    }
    if (!x->ops->logins && from_cache(x, key, fn, data))
        return 0;
    if (x->n_waiting >= WAITING_MAX) {
        complain(x, PR_SLICE_LIT("too many look-ups wait"));
        fn(data, PR_TABLE_FAILED, PR_SLICE_LIT("too many look-ups wait"));
        return 0;
    }
    return wait_for(x, key, secret, fn, data);
}

uint64_t pr_table_find(struct pr_tables *t, struct pr_slice table, struct pr_slice key, pr_table_fn fn, void *data)
{
    struct table *x = pr_map_get_str(&t->by_name, table);
    char folded[PR_TABLE_KEY_MAX];
    pr_assert(!t->closing);
    if (x == NULL) {
        fn(data, PR_TABLE_FAILED, PR_SLICE_LIT("there is no such table"));
        return 0;
    }
    if (x->ops->logins) {
        fn(data, PR_TABLE_FAILED, PR_SLICE_LIT("this table only checks logins"));
        return 0;
    }
    if (key.len == 0 || key.len > PR_TABLE_KEY_MAX) {
        fn(data, PR_TABLE_NOT_FOUND, pr_slice(NULL, 0));
        return 0;
    }
    if (x->ops == &pr_table_combined_ops)
        return pr_combiner_find(&t->combiner, ++t->next_id, x->conf, key, fn, data);
    for (size_t i = 0; i < key.len; i++)
        folded[i] = x->ops->folds ? pr_lower(key.ptr[i]) : key.ptr[i];
    key = pr_slice(folded, key.len);
    struct pr_buf room = {0};
    uint64_t id = find(x, x->ops == &pr_table_text_ops ? pr_table_text_key(key, &room) : key, pr_slice(NULL, 0), fn, data);
    pr_buf_fini(&room);
    return id;
}

bool pr_tables_verifies(const struct pr_tables *t, struct pr_slice table)
{
    const struct table *x = pr_map_get_str(&t->by_name, table);
    return x != NULL && x->ops->logins;
}

uint64_t pr_table_verify(struct pr_tables *t, struct pr_slice table, struct pr_slice login, struct pr_slice secret, pr_table_fn fn, void *data)
{
    struct table *x = pr_map_get_str(&t->by_name, table);
    pr_assert(x != NULL && x->ops->logins && !t->closing);
    return find(x, login, secret, fn, data);
}

void pr_table_cancel(struct pr_tables *t, uint64_t id)
{
    struct lookup *l = pr_map_get(&t->lookups, id);
    if (l != NULL)
        (void)lookup_abandon(l);
    else
        pr_combiner_cancel(&t->combiner, id);
}

static void on_handle_closed(void *data)
{
    struct pr_tables *t = data;
    t->handles--;
    maybe_closed(t);
}

static void on_timer_closed(uv_handle_t *h) { on_handle_closed(h->data); }

void pr_tables_close(struct pr_tables *t, void (*on_closed)(void *data), void *data)
{
    struct lookup *l;
    size_t it = 0;
    pr_assert(!t->closing);
    t->closing = true;
    t->log = NULL;
    t->on_closed = on_closed;
    t->closed_data = data;
    pr_combiner_fini(&t->combiner);
    while ((l = pr_map_next(&t->lookups, &it, NULL)) != NULL)
        (void)lookup_abandon(l);
    for (size_t i = 0; i < t->n; i++)
        pr_filewatch_stop(t->tables[i].watch);
    if (t->inbox != NULL)
        pr_inbox_close(t->inbox, on_handle_closed, t);
    uv_close((uv_handle_t *)&t->timer, on_timer_closed);
}
