#include "common/net/failures.h"

#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"

static struct pr_slice text_of(const struct pr_log_field *f)
{
    return f->type == PR_LOG_SLICE ? f->slice : pr_slice_str(f->type == PR_LOG_STR ? f->str : "");
}

void pr_failure_describe(const char *event, const struct pr_log_field *fields, struct pr_buf *out)
{
    for (; *event != '\0'; event++)
        pr_buf_add(out, pr_slice(*event == '_' ? " " : event, 1));
    for (const struct pr_log_field *f = fields; f->type != PR_LOG_END; f++) {
        if (strcmp(f->key, "error") == 0 || strcmp(f->key, "reason") == 0)
            pr_buf_str(out, ": ");
        else if (strcmp(f->key, "hint") == 0)
            pr_buf_str(out, "; ");
        else if (f->type == PR_LOG_U64 || text_of(f).len > 0)
            pr_buf_printf(out, ", %s ", f->key);
        if (f->type == PR_LOG_U64)
            pr_buf_u64(out, f->u64);
        pr_buf_add(out, text_of(f));
    }
}

static void on_line(struct pr_log *log, enum pr_log_level level, const char *event, const struct pr_log_field *fields)
{
    const struct pr_loading *l = pr_container_of(log, struct pr_loading, log);
    pr_log_fields(l->daemons, level, event, fields);
    if (level != PR_LOG_ERROR)
        return;
    struct pr_failure failure = {PR_PROBLEM_LOAD_FAILED, text_of(fields), .scope = l->scope};
    struct pr_buf text = {0};
    for (const struct pr_log_field *f = fields; f->type != PR_LOG_END; f++)
        if (strcmp(f->key, "file") == 0)
            failure.subject = text_of(f);
    pr_failure_describe(event, fields, &text);
    pr_failure(l->daemons, failure, "Not loaded: %s. Correct that, and run `postrider config apply`.",
               pr_buf_cstr(&text));
    pr_buf_fini(&text);
}

struct pr_log *pr_loading_begin(struct pr_loading *l, struct pr_log *log, const char *scope)
{
    *l = (struct pr_loading){{.level = PR_LOG_DEBUG, .emit_fields = on_line, .problems = log->problems}, log, scope};
    pr_failures_mark(log, scope);
    return &l->log;
}

void pr_loading_end(struct pr_loading *l) { pr_failures_sweep(l->daemons, l->scope); }

void pr_admin_port_failed(struct pr_log *log, const char *setting, const char *error)
{
    pr_problem(log, PR_PROBLEM_LISTEN_FAILED, pr_slice_str(setting), 0,
               "Nobody answers at %s: %s. Free or change the address, and restart this daemon.", setting, error);
}

void pr_server_failed(struct pr_log *log, const char *noun, const char *name, struct pr_slice error)
{
    char subject[PR_PROBLEM_SUBJECT_MAX + 1];
    (void)snprintf(subject, sizeof subject, "%s %s", noun, name);
    const struct pr_failure f = {PR_PROBLEM_SERVER_FAILING, pr_slice_str(subject), noun, .for_ms = PR_FAILURE_KEPT_MS};
    pr_failure(log, f, "The %s fails: %.*s", subject, PR_SLICE_ARG(error));
}

void pr_server_works(struct pr_log *log, const char *noun, const char *name)
{
    char subject[PR_PROBLEM_SUBJECT_MAX + 1];
    (void)snprintf(subject, sizeof subject, "%s %s", noun, name);
    pr_problem_end(log, PR_PROBLEM_SERVER_FAILING, pr_slice_str(subject));
}
