/* A daemon's configuration: reads it, watches its files, and reloads it. */
#include <stdio.h>
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/conf/running.h"
#include "common/conf/tools/unusable.h"
#include "common/daemon/daemon_internal.h"
#include "common/daemon/logfd.h"
#include "common/daemon/notify.h"
#include "common/net/bus/keys.h"
#include "common/net/failures.h"
#include "common/sys/broker.h"

enum { FILES_POLL_MS = 60000, FILES_REST_MS = 1000, APPLY_MS = 5000, RECHECK_MS = 10000 };

static void print_messages(const struct pr_conf_errors *e)
{
    if (e == NULL || e->n == 0)
        return;
    struct pr_buf b;
    pr_buf_init(&b);
    pr_conf_errors_render(e, &b);
    (void)fwrite(b.ptr, 1, b.len, stderr);
    pr_buf_fini(&b);
}

static void on_file_changed(void *data);
static void on_files_rest(uv_timer_t *t);

/* Lists the files that a reload reads: the configuration, the files that it names, and our keys. A NUL ends each name.
 * Returns their number. */
static size_t files_to_read(const struct pr_daemon *d, const struct pr_config *c, const struct pr_conf_errors *e,
                            struct pr_buf *out)
{
    size_t n = 1 + e->n_files;
    pr_buf_printf(out, "%s%c", d->options.config, '\0');
    for (size_t i = 0; i < e->n_files; i++)
        pr_buf_printf(out, "%s%c", e->files[i], '\0');
    if (c->cluster.keys == NULL)
        return n;
    pr_buf_printf(out, "%s/allowed%c", c->cluster.keys, '\0');
    for (unsigned role = PR_ROLE_SCHEDULER; role <= PR_ROLE_DELIVERER; role++, n++)
        pr_buf_printf(out, "%s/%s.key%c", c->cluster.keys, pr_role_names[role], '\0');
    return n + 1;
}

/* True if some files are watched now that were not watched when they were read. c: the configuration in use; NULL: none
 * yet. */
static bool watch_files(struct pr_daemon *d, const struct pr_config *c, const struct pr_conf_errors *e)
{
    if (c == NULL || !c->reload_on_change || d->options.config == NULL || d->options.check) {
        pr_filewatch_stop(d->watch);
        d->watch = NULL;
        return false;
    }
    struct pr_buf names = {0};
    size_t n = files_to_read(d, c, e, &names);
    uint64_t hash = pr_hash(pr_buf_slice(&names), 0);
    bool others = d->watch == NULL || hash != d->watched;
    if (d->watch == NULL)
        d->watch = pr_filewatch_new(&d->loop, FILES_POLL_MS, on_file_changed, d);
    if (others) {
        const char **paths = pr_calloc(n, sizeof *paths), *name = names.ptr;
        for (size_t i = 0; i < n; i++, name += strlen(name) + 1)
            paths[i] = name;
        pr_filewatch_set(d->watch, paths, n);
        pr_free(paths);
        d->watched = hash;
    }
    pr_buf_fini(&names);
    return others;
}

/* Returns the configuration that decides whether files are watched from now on. If reload_on_change has vanished from
 * the file without being set to false, the file may be only half written. Then the old configuration decides, so that
 * the other half is noticed. */
static const struct pr_config *watch_as(const struct pr_daemon *d, const struct pr_config *now)
{
    struct pr_buf where = {0};
    bool lost = d->config != NULL && d->config->reload_on_change && !now->reload_on_change &&
                !pr_config_where(now, "reload_on_change", NULL, &where);
    pr_buf_fini(&where);
    return lost ? d->config : now;
}

static unsigned reader_of(const struct pr_daemon *d)
{
    bool unjoined = d->first != NULL && d->first->cluster.joined == 0;
    return (d->ops->reader == 0 ? PR_CONF_BY_ALL : d->ops->reader) | (unjoined ? PR_CONF_UNJOINED : 0U);
}

/* The broker opens only the files that its own last reading has named. If it finds an error, so will we. */
static int read_files(const struct pr_daemon *d, unsigned reader, struct pr_config **ret,
                      struct pr_conf_errors **reterr_errors)
{
    if (d->config != NULL && pr_brokered())
        (void)pr_broker_ask(PR_BROKER_LOAD, "", 0);
    return pr_config_load_by(reader, d->options.config, ret, reterr_errors);
}

/* Files must be watched before they are read, so that no change is missed. If the first reading names new files,
 * everything is read again. */
static int load(struct pr_daemon *d, struct pr_config **ret, struct pr_conf_errors **reterr_errors)
{
    unsigned reader = reader_of(d);
    if (d->config == NULL && !d->options.check)
        reader |= PR_CONF_AT_START;
    if (d->options.check)
        reader |= PR_CONF_WITH_KEYS;
    int rc = read_files(d, reader, ret, reterr_errors);
    if (watch_files(d, rc == 0 ? watch_as(d, *ret) : d->config, *reterr_errors)) {
        if (rc == 0)
            pr_config_unref(*ret);
        pr_conf_errors_free(*reterr_errors);
        rc = read_files(d, reader, ret, reterr_errors);
    }
    return rc;
}

static void first_error(const struct pr_conf_errors *e, struct pr_buf *out)
{
    for (size_t i = 0; e != NULL && i < e->n && out->len == 0; i++) {
        const struct pr_conf_message *m = &e->items[i];
        if (m->severity == PR_CONF_ERROR)
            pr_buf_printf(out, "%s:%u: %s", m->file == NULL ? "" : m->file, m->line, m->message);
    }
}

/* If the command cannot read the configuration either, it prints the error itself. */
static void note_refusal(const struct pr_daemon *d, const struct pr_conf_errors *e)
{
    struct pr_config *c = NULL;
    struct pr_buf cause = {0};
    if (pr_config_load_by(PR_CONF_BY_COMMAND | PR_CONF_AT_START, d->options.config, &c, NULL) != 0)
        return;
    first_error(e, &cause);
    pr_daemon_note_start(d, c, pr_buf_cstr(&cause));
    pr_buf_fini(&cause);
    pr_config_unref(c);
}

int pr_daemon_load_first(struct pr_daemon *d)
{
    struct pr_conf_errors *errors = NULL;
    struct pr_config *config = NULL;
    int rc = load(d, &config, &errors);
    if (rc == 0) {
        d->config = config;
        d->first = pr_config_ref(config);
    } else if (!d->options.check) {
        note_refusal(d, errors);
    }
    print_messages(errors);
    pr_conf_errors_free(errors);
    return rc;
}

enum pr_log_level pr_daemon_level_of(const struct pr_config *c)
{
    for (size_t i = 0; i < PR_LOG_LEVEL_NR; i++)
        if (c->log.level != NULL && strcmp(c->log.level, pr_log_level_names[i]) == 0)
            return (enum pr_log_level)i;
    return PR_LOG_INFO;
}

enum pr_log_format pr_daemon_format_of(const struct pr_config *c)
{
    static const char *const names[PR_LOG_FORMAT_NR] = {"text", "json", "postfix"};
    for (size_t i = 0; i < PR_LOG_FORMAT_NR; i++)
        if (c->log.format != NULL && strcmp(c->log.format, names[i]) == 0)
            return (enum pr_log_format)i;
    return PR_LOG_TEXT;
}

/* Logs the messages and adds them to the outcome. */
static void tell_messages(struct pr_daemon *d, const struct pr_conf_errors *e, struct pr_buf *outcome)
{
    pr_json(outcome, J_OPEN_ARRAY("messages"));
    for (size_t i = 0; e != NULL && i < e->n; i++) {
        const struct pr_conf_message *m = &e->items[i];
        pr_log_at(d->log, m->severity == PR_CONF_ERROR ? PR_LOG_ERROR : PR_LOG_WARN, "config_message",
                  PR_S("file", m->file == NULL ? "" : m->file), PR_U("line", m->line), PR_U("col", m->col),
                  PR_S("message", m->message), PR_S("hint", m->hint == NULL ? "" : m->hint));
        pr_conf_message_json(m, outcome);
    }
    pr_json(outcome, J_CLOSE_ARRAY);
}

static const struct pr_conf_change *change_of(const struct pr_conf_diff *diff, const char *path)
{
    for (size_t i = 0; i < diff->n; i++)
        if (strcmp(diff->items[i].path, path) == 0)
            return &diff->items[i];
    return NULL;
}

/* Settings that need a restart are compared with their values at the start, so a value that was changed back is not
 * reported. */
static void tell_changes(struct pr_daemon *d, const struct pr_config *now, struct pr_buf *outcome)
{
    pr_json(outcome, J_OPEN_ARRAY("changes"));
    struct pr_conf_diff *diff = pr_config_diff(pr_config_written(d->config), now);
    struct pr_conf_diff *since = diff->n_restart == 0 ? NULL : pr_config_diff(d->first, now);
    for (size_t i = 0; i < diff->n; i++) {
        const struct pr_conf_change *c = &diff->items[i];
        bool restart = c->reload == PR_CONF_RESTART;
        if (restart && (c = change_of(since, c->path)) == NULL)
            continue;
        pr_log_at(d->log, restart ? PR_LOG_WARN : PR_LOG_INFO, restart ? "config_needs_restart" : "config_changed",
                  PR_S("path", c->path), PR_S("old", c->old_value == NULL ? "" : c->old_value),
                  PR_S("new", c->new_value == NULL ? "" : c->new_value));
        pr_conf_change_json(c, outcome);
    }
    pr_json(outcome, J_CLOSE_ARRAY);
    pr_conf_diff_free(diff);
    pr_conf_diff_free(since);
}

/* One line for each value that the daemon goes on without. */
void pr_daemon_tell_lost(const struct pr_daemon *d, const struct pr_config *c)
{
    for (const struct pr_conf_lost *l = pr_config_lost(c); l != NULL; l = l->next)
        if (l->mistaken)
            pr_error(d->log, "value_invalid", PR_S("setting", l->setting), PR_U("line", l->line), PR_S("file", l->from),
                     PR_S("error", l->reason), PR_S("effect", l->effect),
                     PR_S("hint", "correct the file, then restart this daemon"));
        else if (!l->withheld)
            pr_error(d->log, "value_unreadable", PR_S("setting", l->setting), PR_U("line", l->line),
                     PR_S("file", l->from), PR_S("error", l->reason), PR_S("effect", l->effect),
                     PR_S("hint", l->by_variable
                                      ? "set it in the environment of this daemon, then restart that"
                                      : "make it readable for this daemon, then reload: postrider config apply"));
}

static void on_recheck(uv_timer_t *t) { pr_daemon_check_settings(t->data); }

static void on_unusable(void *data, const char *setting, const char *subject, const char *reason)
{
    struct pr_daemon *d = data;
    pr_failure(d->log, (struct pr_failure){PR_PROBLEM_LOAD_FAILED, pr_slice_str(subject), "settings", .yields = true},
               "Not loaded: %s, %s: %s. Correct that, and run `postrider config apply`.", setting, subject, reason);
    uv_timer_start(&d->recheck, on_recheck, RECHECK_MS, 0);
}

/* Some files are read only when mail or a request needs them, which would be too late. */
void pr_daemon_check_settings(struct pr_daemon *d)
{
    pr_failures_mark(d->log, "settings");
    pr_config_find_unusable(d->config, &(struct pr_unusable_search){d->ops->reader, on_unusable, d});
    pr_failures_sweep(d->log, "settings");
}

/* cause: empty if the last error in the log says it. */
static void tell_refusal(const struct pr_daemon *d, struct pr_buf *cause)
{
    if (cause->len == 0)
        pr_logfd_last_error(d->log, cause);
    pr_problem(d->log, PR_PROBLEM_RELOAD_FAILED, PR_SLICE_LIT("configuration"), 0,
               "The changed configuration is not in force: %s. Correct that, and run `postrider config apply`.",
               pr_buf_cstr(cause));
}

/* A reload may not lose a value that is in use: a file may be missing only for a moment. */
static bool keeps_values(const struct pr_daemon *d, const struct pr_config *now)
{
    const struct pr_conf_lost *l = pr_config_lost_since(now, d->config);
    if (l != NULL)
        pr_error(d->log, "config_reload_failed", PR_S("setting", l->setting), PR_S("error", l->reason),
                 PR_S("hint", "the previous configuration stays in use"));
    return l == NULL;
}

/* Replaces *now, the file as it is written, by what can be used of it without a restart. */
static int until_restart(struct pr_daemon *d, struct pr_config **now)
{
    struct pr_config *usable = NULL;
    int rc = pr_config_until_restart(*now, reader_of(d), &(struct pr_conf_running){d->config, d->ops->unused, d->data},
                                     &usable);
    if (rc != 0) {
        pr_error(d->log, "config_reload_failed",
                 PR_S("error", rc == PR_EPARSE ? "the changes depend on a setting that needs a restart"
                                               : "the file changed while it was read"),
                 PR_S("hint", "the previous configuration stays in use"));
        return rc;
    }
    pr_config_unref(*now);
    *now = usable;
    usable->budget = d->resources.budget;
    return 0;
}

static void confirm_reload(struct pr_daemon *d, struct pr_buf *outcome)
{
    if (pr_brokered())
        (void)pr_broker_ask(PR_BROKER_LOAD, "", PR_BROKER_ACCEPTED);
    struct pr_wait wait = pr_wait_begin(APPLY_MS);
    if (d->ops->await_threads != NULL)
        d->ops->await_threads(d->data, &wait);
    if (wait.missing.len > 0)
        pr_warn(d->log, "config_unconfirmed", PR_SL("by", pr_buf_slice(&wait.missing)));
    pr_json(outcome, J_SLICE_IF("unconfirmed", pr_buf_slice(&wait.missing)));
    pr_wait_fini(&wait);
    pr_daemon_check_settings(d);
    pr_failures_sweep(d->log, NULL);
    pr_problem_end(d->log, PR_PROBLEM_RELOAD_FAILED, PR_SLICE_LIT("configuration"));
    pr_daemon_note_start(d, d->config, NULL);
    d->reloads++;
    pr_info(d->log, "config_reloaded");
}

void pr_daemon_reload_now(struct pr_daemon *d)
{
    struct pr_config *now = NULL;
    struct pr_conf_errors *errors = NULL;
    struct pr_buf outcome = {0}, cause = {0};
    pr_reload_begin(&d->reload);
    if (d->seat == NULL)
        pr_notify_reloading();
    pr_json(&outcome, J_OPEN_OBJECT(NULL), J_STR("file", d->options.config));
    int rc = load(d, &now, &errors);
    tell_messages(d, errors, &outcome);
    first_error(errors, &cause);
    pr_conf_errors_free(errors);
    if (rc != 0)
        pr_error(d->log, "config_reload_failed", PR_S("error", pr_strerror(rc)));
    else if (!keeps_values(d, now))
        rc = PR_EPARSE;
    if (rc == 0) {
        tell_changes(d, now, &outcome);
        rc = until_restart(d, &now);
    }
    if (rc != 0) {
        tell_refusal(d, &cause);
        __atomic_add_fetch(&d->reload_failures, 1, __ATOMIC_RELAXED);
        pr_config_unref(now);
    } else {
        pr_logfd_configure(d->log, pr_daemon_level_of(now), pr_daemon_format_of(now));
        pr_failures_mark(d->log, NULL);
        rc = d->ops->reload(d, now, d->data);
        /* Keep the configuration that is in use, because the next reload is compared with it. */
        pr_config_unref(rc == 0 ? d->config : now);
        d->config = rc == 0 ? now : d->config;
        if (rc == 0) {
            pr_daemon_tell_lost(d, now);
            confirm_reload(d, &outcome);
        } else {
            tell_refusal(d, &cause);
            pr_error(d->log, "config_reload_failed",
                     PR_S("error", "a file that it names cannot be used: the previous configuration stays in use"));
        }
    }
    if (d->seat == NULL)
        pr_notify_ready();
    pr_json(&outcome, J_BOOL("ok", rc == 0), J_CLOSE_OBJECT, J_END_LINE);
    pr_reload_end(&d->reload, &outcome);
    pr_buf_fini(&cause);
}

int pr_daemon_reload(struct pr_daemon *d, uint64_t timeout_ms, struct pr_buf *out)
{
    return pr_reload_wait(&d->reload, timeout_ms, out);
}

/* Each further change restarts the wait, so that a file written in pieces, or several files, are complete when they are
 * read. */
static void on_file_changed(void *data)
{
    struct pr_daemon *d = data;
    if (d->running && !d->stopping && !d->stopped)
        uv_timer_start(&d->rest, on_files_rest, FILES_REST_MS, 0);
}

static void on_files_rest(uv_timer_t *t)
{
    struct pr_daemon *d = t->data;
    struct stat st;
    if (d->stopping || d->stopped)
        return;
    /* An editor that writes a file in place empties it first, so ignore an empty file here. If it stays empty, SIGHUP
     * and the next start refuse it. */
    if (d->options.config != NULL && pr_stat(d->options.config, &st) == 0 && S_ISREG(st.st_mode) && st.st_size == 0) {
        pr_info(d->log, "config_file_empty");
        return;
    }
    pr_info(d->log, "config_file_changed");
    pr_daemon_reload_now(d);
}
