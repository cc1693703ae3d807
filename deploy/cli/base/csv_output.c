/* Any row may bring a new column, so the rows wait in a temporary file until the header is known. */
#include "deploy/cli/base/csv_output.h"

#include <errno.h>
#include <jansson.h>

#include "common/base/arena.h"
#include "common/base/array.h"
#include "common/base/csv/csv.h"
#include "deploy/cli/base/child.h"
#include "deploy/cli/base/duration.h"

#define EARLIEST_TIME_MS INT64_C(1000000000000) /* a smaller number of milliseconds is a duration */

struct sheet {
    json_t *columns;      /* name -> index */
    struct pr_buf *cells; /* of one row */
    size_t n, cap;
    struct pr_arena names;
};

static void add_text(struct sheet *s, const char *column, const char *text)
{
    if (json_object_get(s->columns, column) == NULL) {
        (void)json_object_set_new(s->columns, column, json_integer((json_int_t)s->n));
        PR_ARRAY_GROW(s->cells, s->n, s->cap, 32);
        s->cells[s->n++] = (struct pr_buf){0};
    }
    struct pr_buf *cell = &s->cells[json_integer_value(json_object_get(s->columns, column))];
    pr_buf_str(cell, cell->len > 0 ? ", " : "");
    pr_buf_str(cell, text);
}

/* Metadata stays one cell, because senders choose its keys. */
static void add_value(struct sheet *s, const char *name, json_t *value)
{
    const char *key;
    json_t *member;
    if (json_is_array(value)) {
        for (size_t i = 0; i < json_array_size(value); i++)
            add_value(s, name, json_array_get(value, i));
    } else if (json_is_object(value) && strcmp(name, "metadata") != 0) {
        json_object_foreach (value, key, member)
            add_value(s, name[0] == '\0' ? key : pr_arena_printf(&s->names, "%s.%s", name, key), member);
    } else if (json_is_string(value) || json_is_null(value)) {
        add_text(s, name, json_is_null(value) ? "" : json_string_value(value));
    } else {
        char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
        add_text(s, name, text);
        pr_free(text);
    }
    if (json_integer_value(value) >= EARLIEST_TIME_MS && pr_slice_iends(pr_slice_str(name), PR_SLICE_LIT("_ms")))
        add_text(s, pr_arena_printf(&s->names, "%.*sutc", (int)strlen(name) - 2, name),
                 cli_time((uint64_t)json_integer_value(value)).text);
}

/* Writes the cells on a line and empties them. */
static void write_row(struct sheet *s, FILE *to)
{
    struct pr_buf line = {0};
    for (size_t i = 0; i < s->n; i++) {
        pr_csv_cell(&line, pr_buf_slice(&s->cells[i]));
        pr_buf_clear(&s->cells[i]);
    }
    if (line.len > 0)
        (void)fprintf(to, "%.*s\r\n", (int)line.len - 1, line.ptr);
    pr_buf_fini(&line);
    pr_arena_fini(&s->names);
}

/* Each line of the file begins with its number of cells. */
static int spool_rows(struct sheet *s, FILE *in, FILE *spool)
{
    json_error_t error;
    for (json_t *value; (value = json_loadf(in, JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL, &error)) != NULL;
         json_decref(value))
        for (size_t i = 0; i < (json_is_array(value) ? json_array_size(value) : 1); i++) {
            add_value(s, "", json_is_array(value) ? json_array_get(value, i) : value);
            (void)fwrite(&s->n, sizeof s->n, s->n > 0, spool);
            write_row(s, spool);
        }
    if (!feof(in))
        return cli_fail(CLI_FAILED, "this output cannot be written as CSV: %s", error.text);
    return fflush(spool) == 0 && !ferror(spool) ? CLI_OK : cli_fail(CLI_FAILED, "the list does not fit into /tmp");
}

static int print_rows(struct sheet *s, bool with_header, FILE *spool)
{
    for (void *it = json_object_iter(s->columns); it != NULL; it = json_object_iter_next(s->columns, it))
        add_text(s, json_object_iter_key(it), json_object_iter_key(it));
    if (with_header)
        write_row(s, stdout);
    rewind(spool);
    char *line = NULL;
    for (size_t n, cap = 0; fread(&n, sizeof n, 1, spool) == 1 && getline(&line, &cap, spool) > 0;) {
        (void)fwrite(line, 1, strcspn(line, "\r"), stdout);
        for (; n < s->n; n++)
            (void)putchar(',');
        (void)fputs("\r\n", stdout);
    }
    pr_free(line);
    return fflush(stdout) == 0 && !ferror(stdout) && !ferror(spool) ? CLI_OK : CLI_FAILED;
}

int cli_run_csv(struct cli *c)
{
    struct cli_child child;
    PR_TRY(cli_child_start(c, c->command->run, false, &child));
    struct sheet s = {.columns = json_object()};
    FILE *spool = tmpfile();
    int code = spool == NULL ? cli_fail(CLI_FAILED, "cannot create a file in /tmp: %s", strerrordesc_np(errno))
                             : spool_rows(&s, child.out, spool);
    int end = cli_child_end(&child);
    if (spool != NULL) {
        code = code == CLI_OK ? print_rows(&s, !cli_has(c, CLI_NO_HEADERS), spool) : code;
        (void)fclose(spool);
    }
    for (size_t i = 0; i < s.n; i++)
        pr_buf_fini(&s.cells[i]);
    pr_free(s.cells);
    json_decref(s.columns);
    return code == CLI_OK ? end : code;
}
