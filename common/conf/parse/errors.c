#include "common/conf/parse/errors.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/conf/impl.h"

void pr_conf_report_init(struct pr_conf_report *r, const char *file, struct pr_slice text)
{
    *r = (struct pr_conf_report){.errors = pr_new(struct pr_conf_errors), .file = file, .text = text, .readers = PR_CONF_BY_ALL};
    r->errors->items = pr_calloc(PR_CONF_MESSAGES_MAX, sizeof *r->errors->items);
}

const char *pr_conf_mark_file(const struct pr_conf_report *r, struct conf_mark mark)
{
    return mark.file != NULL ? mark.file : mark.part != NULL ? mark.part->name : r->file;
}

void pr_conf_mark_text(const struct pr_conf_report *r, struct conf_mark mark, struct conf_mark message, struct pr_buf *out)
{
    if (mark.part == message.part)
        pr_buf_printf(out, "line %u", mark.line);
    else
        pr_buf_printf(out, "%s:%u", pr_conf_mark_file(r, mark), mark.line);
}

const struct conf_item *pr_conf_report_item(struct pr_conf_report *r, const char *path)
{
    const struct conf_item **slot = &r->found[pr_hash_u64((uintptr_t)path) % PR_ARRAY_LEN(r->found)];
    const struct conf_item **other = slot == r->found ? slot + 1 : slot - 1;
    if (*slot != NULL && strcmp((*slot)->path, path) == 0)
        return *slot;
    if (*other != NULL && strcmp((*other)->path, path) == 0)
        return *other;
    *other = *slot != NULL ? *slot : *other;
    return *slot = pr_conf_schema_find(&pr_conf_schema, path);
}

/* The main file comes first. */
static int by_place(const void *a, const void *b, void *report)
{
    const struct pr_conf_message *x = a, *y = b;
    struct pr_slice first = pr_slice_str(((const struct pr_conf_report *)report)->file);
    int files = strcmp(x->file == NULL || pr_slice_eq_str(first, x->file) ? "" : x->file,
                       y->file == NULL || pr_slice_eq_str(first, y->file) ? "" : y->file);
    if (files != 0)
        return files;
    if (x->line != y->line)
        return x->line < y->line ? -1 : 1;
    return x->col < y->col ? -1 : x->col > y->col;
}

struct pr_conf_errors *pr_conf_report_finish(struct pr_conf_report *r)
{
    struct pr_conf_errors *e = r->errors;
    qsort_r(e->items, e->n, sizeof *e->items, by_place, r);
    r->errors = NULL;
    return e;
}

static void message_fini(struct pr_conf_message *m)
{
    pr_free(m->file);
    pr_free(m->message);
    pr_free(m->hint);
    pr_free(m->source_line);
}

void pr_conf_withdraw_fault(struct pr_conf_report *r, unsigned line, const char *reason)
{
    struct pr_conf_errors *e = r->errors;
    for (struct pr_conf_message *m = e->items; m < e->items + e->n; m++) {
        if (!m->fault || m->line != line || !pr_slice_starts(pr_slice_str(m->message), pr_slice_str(reason)))
            continue;
        message_fini(m);
        memmove(m, m + 1, (size_t)(e->items + --e->n - m) * sizeof *m);
        e->n_faults--;
        e->n_warnings--;
        return;
    }
}

void pr_conf_errors_free(struct pr_conf_errors *e)
{
    if (e == NULL)
        return;
    for (size_t i = 0; i < e->n; i++)
        message_fini(&e->items[i]);
    for (size_t i = 0; i < e->n_files; i++)
        pr_free(e->files[i]);
    pr_free(e->files);
    pr_free(e->items);
    pr_free(e);
}

void pr_conf_report_file(struct pr_conf_report *r, const char *dir, struct pr_slice path)
{
    struct pr_conf_errors *e = r->errors;
    struct pr_buf name = {0};
    if (dir != NULL && path.len > 0 && path.ptr[0] != '/')
        pr_buf_printf(&name, "%s/", dir);
    pr_buf_add(&name, path);
    e->files = pr_realloc(e->files, (e->n_files + 1) * sizeof *e->files);
    e->files[e->n_files++] = pr_strdup(pr_buf_cstr(&name));
    pr_buf_fini(&name);
}

/* Length of the line break at the beginning of s, 0 for none. libyaml counts all of these as one line break: CR LF, CR,
 * LF, NEL (C2 85), LS and PS (E2 80 A8, E2 80 A9). */
static size_t line_break(struct pr_slice s)
{
    if (s.len >= 2 && memcmp(s.ptr, "\r\n", 2) == 0)
        return 2;
    if (s.len >= 1 && (s.ptr[0] == '\r' || s.ptr[0] == '\n'))
        return 1;
    if (s.len >= 2 && memcmp(s.ptr, "\xc2\x85", 2) == 0)
        return 2;
    if (s.len >= 3 && (memcmp(s.ptr, "\xe2\x80\xa8", 3) == 0 || memcmp(s.ptr, "\xe2\x80\xa9", 3) == 0))
        return 3;
    return 0;
}

/* Longer source lines are not shown, because a caret so far to the right would not help. */
enum { SOURCE_LINE_MAX = 400 };

static char *copy_line(struct pr_slice text, unsigned line)
{
    unsigned at = 1;
    while (at < line) {
        size_t n = 0;
        while (text.len > 0 && (n = line_break(text)) == 0)
            text = pr_slice_from(text, 1);
        if (text.len == 0)
            return NULL;
        text = pr_slice_from(text, n);
        at++;
    }
    size_t len = 0;
    while (len < text.len && line_break(pr_slice_from(text, len)) == 0)
        len++;
    return len == 0 || len > SOURCE_LINE_MAX ? NULL : pr_strndup(text.ptr, len);
}

/* Takes the text. */
static struct pr_conf_message *add_message(struct pr_conf_errors *e, enum pr_conf_severity severity, const char *file, unsigned line,
                                           struct pr_buf *text)
{
    if (severity == PR_CONF_ERROR)
        e->n_errors++;
    else
        e->n_warnings++;
    e->n_faults += severity == PR_CONF_FAULT;
    if (e->n == PR_CONF_MESSAGES_MAX) {
        e->n_dropped++;
        pr_buf_fini(text);
        return NULL;
    }
    /* Messages quote the file, so remove control bytes that could affect a terminal. */
    for (size_t i = 0; i < text->len; i++)
        if (pr_is_ctl(text->ptr[i]))
            text->ptr[i] = '?';
    struct pr_conf_message *m = &e->items[e->n++];
    *m = (struct pr_conf_message){.severity = severity == PR_CONF_FAULT ? PR_CONF_WARNING : severity,
                                  .fault = severity == PR_CONF_FAULT, .file = file == NULL ? NULL : pr_strdup(file), .line = line, .col = 1};
    m->message = pr_buf_steal(text, NULL);
    return m;
}

void pr_conf_report(struct pr_conf_report *r, enum pr_conf_severity severity, struct conf_mark mark, const char *hint,
                    const char *fmt, ...)
{
    struct pr_buf b = {0};
    va_list ap;
    if (severity == PR_CONF_UNSAID)
        return;
    if (severity == PR_CONF_WARNING && mark.file != NULL && strcmp(mark.file, CONF_SHIPPED) == 0)
        return; /* nobody could correct it */
    va_start(ap, fmt);
    pr_buf_vprintf(&b, fmt, ap);
    va_end(ap);
    const char *effect = severity == PR_CONF_ERROR ? pr_conf_lost_mistake(r, mark, pr_buf_cstr(&b)) : NULL;
    if (effect != NULL) {
        severity = PR_CONF_FAULT;
        pr_buf_printf(&b, ", so %s", effect);
    }
    struct pr_conf_message *m = add_message(r->errors, severity, pr_conf_mark_file(r, mark), mark.line, &b);
    if (m == NULL)
        return;
    m->col = mark.col;
    m->hint = hint == NULL ? NULL : pr_strdup(hint);
    m->source_line = mark.line == 0 || mark.file != NULL ? NULL : copy_line(mark.part != NULL ? mark.part->text : r->text, mark.line);
}

void pr_conf_errors_add(struct pr_conf_errors *e, enum pr_conf_severity severity, const char *file, unsigned line,
                        struct pr_slice message)
{
    struct pr_buf b = {0};
    pr_buf_add(&b, message);
    (void)add_message(e, severity, file, line, &b);
}

void pr_conf_errors_raise(struct pr_conf_errors *e)
{
    for (size_t i = 0; i < e->n; i++)
        if (e->items[i].fault)
            e->items[i].severity = PR_CONF_ERROR;
    e->n_errors += e->n_faults;
    e->n_warnings -= e->n_faults;
    e->n_faults = 0;
}

/* Writes the line in a form that is safe for a terminal: tabs stay, other control bytes become '?'. */
static void render_line(const char *line, struct pr_buf *out)
{
    pr_buf_str(out, "    ");
    for (const char *p = line; *p != '\0'; p++)
        pr_buf_char(out, pr_is_ctl(*p) && *p != '\t' ? '?' : *p);
    pr_buf_char(out, '\n');
}

/* Writes a blank for each character before the column, or a tab if the line has one. */
static void render_caret(const char *line, unsigned col, struct pr_buf *out)
{
    pr_buf_str(out, "    ");
    unsigned at = 1;
    for (const char *p = line; *p != '\0' && at < col; p++) {
        if (((unsigned char)*p & 0xc0) == 0x80)
            continue;
        pr_buf_char(out, *p == '\t' ? '\t' : ' ');
        at++;
    }
    pr_buf_str(out, "^\n");
}

static const char *const severities[] = {[PR_CONF_ERROR] = "error", [PR_CONF_WARNING] = "warning"};

void pr_conf_errors_render(const struct pr_conf_errors *e, struct pr_buf *out)
{
    for (size_t i = 0; i < e->n; i++) {
        const struct pr_conf_message *m = &e->items[i];
        pr_buf_str(out, m->file == NULL ? "(defaults)" : m->file);
        if (m->line != 0)
            pr_buf_printf(out, ":%u:%u", m->line, m->col);
        pr_buf_printf(out, ": %s: ", severities[m->severity]);
        pr_buf_str(out, m->message);
        pr_buf_char(out, '\n');
        if (m->source_line != NULL) {
            render_line(m->source_line, out);
            render_caret(m->source_line, m->col, out);
        }
        if (m->hint != NULL)
            pr_buf_printf(out, "    hint: %s\n", m->hint);
    }
    if (e->n_dropped > 0)
        pr_buf_printf(out, "... and %zu more\n", e->n_dropped);
}

void pr_conf_message_json(const struct pr_conf_message *m, struct pr_buf *out)
{
    pr_json_spaced(out, J_OBJECT(NULL, J_STR("severity", severities[m->severity]), J_STR_OR_NULL("file", m->file),
                                 J_UINT("line", m->line), J_UINT("column", m->col), J_STR("message", m->message),
                                 J_STR_OR_NULL("hint", m->hint)));
}
