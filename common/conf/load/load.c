/* load.c - a load, from the file to the snapshot:
 *
 * 1. read the files (bounded), 2. YAML events to a tree with marks, 3. substitution in values, and merging, 4. decode by the schema
 * table, 5. what depends on other items, 6. checks across items, 7. the maps for look-ups.
 *
 * Steps 2 to 6 go on after an error where they can, so that one run shows every error. */
#include "common/conf/config.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/text.h"
#include "common/conf/impl.h"
#include "common/conf/own_token.h"
#include "common/conf/delivery/local.h"
#include "common/conf/load.h"
#include "common/conf/load/parts.h"
#include "common/conf/load/role_files.h"
#include "common/conf/schema/schema.h"
#include "common/conf/validate/check.h"
#include "common/sys/broker.h"

/* Returns the unix socket of the role: its address, or a path beside it. */
static char *derive_hostport(struct pr_config *c, struct pr_hostport *hp, const char *role)
{
    char *socket = pr_arena_printf(&conf_impl(c)->arena, "%s/%s.http", c->runtime_dir, role);
    if (hp->host == NULL && hp->unix_path == NULL)
        hp->unix_path = socket;
    return hp->unix_path != NULL ? hp->unix_path : socket;
}

static struct pr_conf_listener *new_listener(struct pr_config *c, struct pr_slice name)
{
    struct pr_arena *arena = &conf_impl(c)->arena;
    struct pr_conf_listener *l = pr_arena_zalloc(arena, sizeof *l);
    const struct conf_item *list = pr_conf_schema_find(&pr_conf_schema, "ingress.listeners");
    struct conf_decoder d = {.schema = &pr_conf_schema, .arena = arena};
    pr_conf_set_defaults(&d, list, l);
    l->name = pr_arena_cstr(arena, name);
    return l;
}

static void derive_listener(struct pr_config *c)
{
    struct pr_arena *arena = &conf_impl(c)->arena;
    struct pr_conf_listener *l = new_listener(c, PR_SLICE_LIT("smtp"));
    l->address = (struct pr_hostport){pr_arena_cstr(arena, PR_SLICE_LIT("127.0.0.1")), 2525, NULL};
    c->ingress.listeners = l;
    c->ingress.n_listeners = 1;
}

/* Makes the listener of the sendmail command, which is not in the file. */
static void derive_local(struct pr_config *c)
{
    static const char system_data[] = "/var/lib/postrider", system_spool[] = "/var/spool/postrider";
    struct pr_arena *arena = &conf_impl(c)->arena;
    if (c->sendmail.spool == NULL)
        c->sendmail.spool = strcmp(c->data_dir, system_data) == 0
                                ? pr_arena_cstr(arena, pr_slice_str(system_spool))
                                : pr_arena_printf(arena, "%s/maildrop", c->data_dir);
    if (!c->sendmail.enabled)
        return;
    struct pr_conf_listener *l = new_listener(c, PR_SLICE_LIT("sendmail"));
    l->kind = PR_LISTENER_PRIVATE;
    l->address.unix_path = pr_arena_printf(arena, "%s/submit", c->sendmail.spool);
    l->tls_mode = PR_LISTENER_TLS_NONE;
    l->marks = c->sendmail.marks;
    l->reject_unlisted_recipient = c->sendmail.reject_unlisted_recipient;
    c->ingress.local = l;
}

/* Forwarded mail was checked when it came in, as mail that returns from a filter was. */
static void derive_forward(struct pr_config *c)
{
    for (size_t i = 0; i < c->n_routes && c->ingress.forward == NULL; i++) {
        if (!pr_route_is_local(&c->routes[i]))
            continue;
        struct pr_conf_listener *l = c->ingress.forward = new_listener(c, PR_SLICE_LIT("local:forward"));
        l->kind = PR_LISTENER_PRIVATE;
        l->address.unix_path = pr_arena_printf(&conf_impl(c)->arena, "%s/forward", c->sendmail.spool);
        l->tls_mode = PR_LISTENER_TLS_NONE;
        l->filtered = true;
    }
}

/* With less, another deliverer would send a message again while its receiver may still answer. */
static void derive_hold_time(struct pr_config *c)
{
    enum { BEFORE_DOT_MS = 5 * 60 * 1000 };
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, "queue.hold_time");
    if (pr_conf_origin_find(&conf_impl(c)->origins, item, NULL) != NULL)
        return;
    uint64_t dot_ms = c->delivery.dot_timeout_ms;
    for (size_t i = 0; i < c->n_limits; i++)
        dot_ms = PR_MAX(dot_ms, c->limits[i].timeouts.dot_ms);
    c->queue.hold_time_ms = PR_MAX(c->queue.hold_time_ms, dot_ms + BEFORE_DOT_MS);
}

/* Sets values that are not given and depend on other items. */
static void derive(struct pr_config *c)
{
    struct pr_arena *arena = &conf_impl(c)->arena;
    if (c->hostname == NULL) {
        struct pr_buf name = {0};
        pr_conf_machine_name(&name);
        c->hostname = pr_arena_take_cstr(arena, &name);
    }
    if (c->runtime_dir == NULL)
        c->runtime_dir = pr_arena_printf(arena, "%s/run", c->data_dir);
    pr_conf_cluster_nodes(c);
    if (c->bus.address == NULL)
        c->bus.address = pr_arena_printf(arena, "ipc://%s/bus", c->runtime_dir);
    if (c->bus.bulk_address == NULL)
        c->bus.bulk_address = pr_arena_printf(arena, "ipc://%s/bus-bulk", c->runtime_dir);
    (void)derive_hostport(c, &c->admin.scheduler, "scheduler");
    c->admin.ingress_socket = derive_hostport(c, &c->admin.ingress, "ingress");
    c->admin.deliverer_socket = derive_hostport(c, &c->admin.deliverer, "deliverer");
    if (c->ingress.n_listeners == 0)
        derive_listener(c);
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        c->ingress.listeners[i].filtered |= c->ingress.listeners[i].kind == PR_LISTENER_IMPORT;
    derive_local(c);
    derive_forward(c);
    derive_hold_time(c);
    pr_conf_milters_derive(c);
    pr_conf_cluster_lone(c);
    for (size_t i = 0; i < c->ingress.n_rates; i++)
        c->ingress.rates_of |= c->ingress.rates[i].quota.count > 0 ? 1u << c->ingress.rates[i].of : 0;
}

const char *pr_conf_folder_of(const char *file, struct pr_arena *arena)
{
    struct pr_slice name = pr_slice_str(file);
    size_t slash = file == NULL ? SIZE_MAX : pr_slice_rfind(name, '/');
    if (slash == SIZE_MAX)
        return NULL;
    return slash == 0 ? "/" : pr_arena_cstr(arena, pr_slice_head(name, slash));
}

/* What a load is for. */
struct purpose {
    unsigned readers;
    const struct pr_conf_running *running; /* or NULL */
    const struct pr_conf_draft *draft;     /* or NULL */
    const struct pr_role_files *files;     /* or NULL */
};

/* PR_EIO: an included file cannot be read. */
static int load_text(const struct purpose *p, struct pr_conf_report *report, struct pr_config **ret)
{
    struct pr_config *c = *ret = pr_conf_new();
    struct conf_impl *impl = conf_impl(c);
    struct pr_arena nodes = {0};
    const char *file = report->file;
    impl->file = file == NULL ? NULL : pr_arena_cstr(&impl->arena, pr_slice_str(file));
    const char *dir = pr_conf_folder_of(file, &nodes);
    report->config = c;
    struct conf_parts parts = {.report = report, .nodes = &nodes, .kept = &impl->arena, .draft = p->draft};
    pr_conf_parts_read(&parts);
    impl->last_part = parts.last;
    struct conf_node *root = pr_conf_root_or_empty(parts.root, &nodes);
    bool readable = !parts.incomplete;
    pr_conf_provider_file_add(c, root, dir, &nodes, report);
    struct conf_decoder d = {&pr_conf_schema, &impl->arena, report, dir, .origins = &impl->origins};
    pr_conf_decode(&d, root, c);
    if (p->running != NULL)
        pr_conf_keep_running(c, report->readers, p->running);
    pr_conf_cluster_joined(c, report);
    if ((report->readers & (PR_CONF_BY_SCHEDULER | PR_CONF_BY_COMMAND)) != 0)
        pr_own_token_load(c);
    derive(c);
    if (pr_conf_looks_at_files(report))
        pr_conf_tables_derive(c, report);
    pr_conf_tables_share(c);
    const struct conf_check check = {c, report};
    report->checking = true;
    if (readable)
        pr_conf_validate(&check, CONF_DECODED);
    pr_conf_lost_parts(c);
    pr_conf_index(c);
    pr_conf_hops_index(c);
    pr_conf_transports_index(c);
    if (readable)
        pr_conf_validate(&check, CONF_INDEXED);
    pr_conf_mark_withheld(c, report);
    if (p->files != NULL)
        pr_conf_report_role_files(report, p->files);
    c->text_hash = parts.hash;
    pr_conf_hide_in_messages(c, parts.names_logins, report->errors);
    pr_arena_fini(&nodes);
    return parts.unreadable ? PR_EIO : PR_OK;
}

static int finish(struct pr_config *c, struct pr_conf_report *report, int rc, struct pr_config **ret,
                  struct pr_conf_errors **reterr_errors)
{
    if (rc == PR_OK && report->errors->n_errors > 0)
        rc = PR_EPARSE;
    struct pr_conf_errors *errors = pr_conf_report_finish(report);
    if (reterr_errors != NULL)
        *reterr_errors = errors;
    else
        pr_conf_errors_free(errors);
    if (rc == PR_OK)
        *ret = c;
    else
        pr_config_unref(c);
    return rc;
}

static int parse(const struct purpose *p, struct pr_slice text, const char *name, struct pr_config **ret,
                 struct pr_conf_errors **reterr_errors)
{
    struct pr_conf_report report;
    struct pr_text_fault fault;
    struct pr_buf room = {0};
    struct pr_slice opened = {NULL, 0};
    int rc = pr_text_open(text, &room, &opened, &fault);
    pr_conf_report_init(&report, name, opened);
    report.readers = p->readers;
    if (rc != 0)
        conf_error(&report, ((struct conf_mark){.line = fault.line, .col = fault.column}), NULL, "%s", fault.text);
    struct pr_config *c = NULL;
    rc = rc == 0 ? load_text(p, &report, &c) : PR_OK;
    rc = finish(c, &report, rc, ret, reterr_errors);
    pr_buf_wipe(&room);
    return rc;
}

int pr_config_parse(struct pr_slice text, const char *name, struct pr_config **ret, struct pr_conf_errors **reterr_errors)
{
    return parse(&(struct purpose){.readers = PR_CONF_BY_ALL | PR_CONF_WITH_KEYS}, text, name, ret, reterr_errors);
}

int pr_conf_read_file(const char *path, struct pr_buf *out)
{
    int fd = pr_open(path, O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    int err = 0;
    for (;;) {
        ssize_t n = read(fd, pr_buf_reserve(out, 16384), 16384);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            err = errno;
        if (n <= 0)
            break;
        out->len += (size_t)n;
        /* pr_conf_node_parse reports a larger file. */
        if (out->len > CONF_FILE_MAX)
            break;
    }
    (void)close(fd);
    return err;
}

/* True if the text has only blanks and comments. Such a file is probably lost, or being written; loading it would reset
 * every setting to its default. */
static bool says_nothing(struct pr_slice text)
{
    struct pr_slice line;
    while (pr_text_line(&text, &line)) {
        line = pr_slice_trim(line);
        if (line.len > 0 && line.ptr[0] != '#' && !pr_slice_eq_str(line, "---") && !pr_slice_eq_str(line, "{}"))
            return false;
    }
    return true;
}

int pr_config_load(const char *path, struct pr_config **ret, struct pr_conf_errors **reterr_errors)
{
    return pr_config_load_by(PR_CONF_BY_ALL | PR_CONF_WITH_KEYS, path, ret, reterr_errors);
}

int pr_config_load_by(unsigned readers, const char *path, struct pr_config **ret, struct pr_conf_errors **reterr_errors)
{
    return pr_conf_load_running(readers, path, NULL, ret, reterr_errors);
}

static int load(const struct purpose *p, const char *path, struct pr_config **ret, struct pr_conf_errors **reterr_errors)
{
    if (path == NULL)
        return pr_config_parse((struct pr_slice){NULL, 0}, NULL, ret, reterr_errors);
    struct pr_buf text = {0};
    int err = pr_conf_read_file(path, &text);
    int rc;
    if (err == EISDIR || (err == 0 && (strcmp(path, "/dev/null") == 0 || !says_nothing(pr_buf_slice(&text))))) {
        rc = parse(p, pr_buf_slice(&text), path, ret, reterr_errors);
    } else {
        struct pr_conf_report report;
        pr_conf_report_init(&report, path, (struct pr_slice){NULL, 0});
        if (err == 0)
            conf_error(&report, CONF_NO_MARK, "without a file the defaults apply", "the file is empty");
        else
            conf_error(&report, CONF_NO_MARK, NULL, "cannot read the file: %s", strerrordesc_np(err));
        rc = finish(NULL, &report, err == 0 ? PR_EPARSE : PR_EIO, ret, reterr_errors);
    }
    pr_buf_fini(&text);
    return rc;
}

int pr_conf_load_running(unsigned readers, const char *path, const struct pr_conf_running *running, struct pr_config **ret,
                         struct pr_conf_errors **reterr_errors)
{
    return load(&(struct purpose){.readers = readers, .running = running}, path, ret, reterr_errors);
}

int pr_config_load_files(const char *path, const struct pr_role_files *files, struct pr_config **ret)
{
    return load(&(struct purpose){.readers = files->reader | PR_CONF_AT_START, .files = files}, path, ret, NULL);
}

int pr_config_load_draft(const char *path, const struct pr_conf_draft *draft, struct pr_config **ret, struct pr_conf_errors **reterr_errors)
{
    if (strcmp(path, draft->file) == 0)
        return pr_config_parse(draft->text, path, ret, reterr_errors);
    return load(&(struct purpose){.readers = PR_CONF_BY_ALL | PR_CONF_WITH_KEYS, .draft = draft}, path, ret, reterr_errors);
}
