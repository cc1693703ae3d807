/* Any row may bring a new column, so the rows wait in a temporary file until the header is known. There may be
 * millions, so the cells come straight from the parser's events. */
#include "deploy/cli/base/csv_output.h"

#include <errno.h>
#include <stdlib.h>
#include <yajl/yajl_parse.h>

#include "common/base/array.h"
#include "common/base/csv/csv.h"
#include "common/base/map.h"
#include "deploy/cli/base/child.h"
#include "deploy/cli/base/duration.h"

#define EARLIEST_TIME_MS UINT64_C(1000000000000) /* a smaller number of milliseconds is a duration */

enum { PIECE_BYTES = 32 << 10 };

struct column {
    struct pr_buf name, cell;
    struct column *next; /* the one that was filled after it last time */
};

/* What comes before each line of the temporary file. */
struct spooled {
    size_t cells, len;
};

struct sheet {
    struct column **columns, *last;
    size_t n, cap;
    struct pr_map by_name;
    struct pr_buf line;
    FILE *spool;

    yajl_handle parser;
    const char *piece;  /* that it is reading */
    bool in_list;       /* of rows */
    struct pr_buf name; /* of the present value, with dots between the keys */
    size_t *open;       /* for each open object and list of the row, the length of its name */
    size_t depth, cap_open;
    size_t metadata_depth, metadata_from; /* an offset in the piece */
};

/* ---- cells ---- */

static struct column *column_named(struct sheet *s, struct pr_slice name)
{
    struct column *c = s->last == NULL ? NULL : s->last->next;
    if (c == NULL || !pr_slice_eq(pr_buf_slice(&c->name), name))
        c = pr_map_get_str(&s->by_name, name);
    if (c == NULL) {
        PR_ARRAY_GROW(s->columns, s->n, s->cap, 32);
        c = s->columns[s->n++] = pr_new(struct column);
        pr_buf_add(&c->name, name);
        (void)pr_map_put_str(&s->by_name, name, c);
    }
    if (s->last != NULL)
        s->last->next = c;
    return s->last = c;
}

/* The values of a list share a cell. */
static struct pr_buf *cell_for_value(struct sheet *s)
{
    struct pr_buf *cell = &column_named(s, pr_buf_slice(&s->name))->cell;
    if (cell->len > 0)
        pr_buf_str(cell, ", ");
    return cell;
}

static void add_time(struct sheet *s, uint64_t ms)
{
    size_t stem = s->name.len - strlen("ms");
    s->name.len = stem;
    pr_buf_str(&s->name, "utc");
    cli_format_time(ms, cell_for_value(s));
    s->name.len = stem;
    pr_buf_str(&s->name, "ms");
}

/* Empties the cells. The line has no end yet. */
static void make_line(struct sheet *s)
{
    pr_buf_clear(&s->line);
    for (size_t i = 0; i < s->n; i++) {
        pr_csv_cell(&s->line, pr_buf_slice(&s->columns[i]->cell));
        pr_buf_clear(&s->columns[i]->cell);
    }
    s->line.len--;
}

/* ---- yajl's callbacks, which return 1 to go on ---- */

static int end_value(struct sheet *s)
{
    if (s->depth == 0 && s->n > 0) {
        make_line(s);
        (void)fwrite(&(struct spooled){s->n, s->line.len}, sizeof(struct spooled), 1, s->spool);
        (void)fwrite(s->line.ptr, 1, s->line.len, s->spool);
    }
    return 1;
}

static int add_text(struct sheet *s, struct pr_slice text)
{
    if (s->metadata_depth > 0)
        return 1;
    pr_buf_add(cell_for_value(s), text);
    return end_value(s);
}

static int on_null(void *s) { return add_text(s, PR_SLICE_LIT("")); }

static int on_boolean(void *s, int value) { return add_text(s, value ? PR_SLICE_LIT("true") : PR_SLICE_LIT("false")); }

static int on_string(void *s, const unsigned char *text, size_t len)
{
    return add_text(s, pr_slice((const char *)text, len));
}

/* jansson writes 0.1 as 0.10000000000000001. */
static int add_fraction(struct sheet *s, struct pr_slice number)
{
    char text[64];
    (void)snprintf(text, sizeof text, "%.*s", PR_SLICE_ARG(number));
    (void)snprintf(text, sizeof text, "%.15g", strtod(text, NULL));
    return add_text(s, strpbrk(text, ".e") == NULL ? number : pr_slice_str(text));
}

static int on_number(void *data, const char *text, size_t len)
{
    struct sheet *s = data;
    struct pr_slice number = pr_slice(text, len);
    uint64_t ms = 0;
    if (pr_slice_find(number, '.') != SIZE_MAX)
        return add_fraction(s, number);
    (void)add_text(s, number);
    if (s->metadata_depth == 0 && s->name.len >= 3 && memcmp(s->name.ptr + s->name.len - 3, "_ms", 3) == 0 &&
        pr_parse_u64(number, INT64_MAX, &ms) == 0 && ms >= EARLIEST_TIME_MS)
        add_time(s, ms);
    return 1;
}

static int on_key(void *data, const unsigned char *text, size_t len)
{
    struct sheet *s = data;
    if (s->metadata_depth > 0)
        return 1;
    s->name.len = s->open[s->depth - 1];
    if (s->name.len > 0)
        pr_buf_char(&s->name, '.');
    pr_buf_append(&s->name, text, len);
    return 1;
}

static int enter(struct sheet *s)
{
    if (s->metadata_depth > 0) {
        s->metadata_depth++;
    } else {
        PR_ARRAY_GROW(s->open, s->depth, s->cap_open, 8);
        s->open[s->depth++] = s->name.len;
    }
    return 1;
}

/* Metadata stays one cell, because senders choose its keys. */
static int on_object(void *data)
{
    struct sheet *s = data;
    if (s->metadata_depth > 0 || !pr_slice_eq(pr_buf_slice(&s->name), PR_SLICE_LIT("metadata")))
        return enter(s);
    pr_buf_char(cell_for_value(s), '{');
    s->metadata_from = yajl_get_bytes_consumed(s->parser);
    s->metadata_depth = 1;
    return 1;
}

static int on_list(void *data)
{
    struct sheet *s = data;
    if (s->depth > 0 || s->in_list)
        return enter(s);
    s->in_list = true;
    return 1;
}

static void add_metadata(struct sheet *s, size_t until)
{
    pr_buf_append(&s->last->cell, s->piece + s->metadata_from, until - s->metadata_from);
    s->metadata_from = 0;
}

static int on_end(void *data)
{
    struct sheet *s = data;
    if (s->metadata_depth > 0) {
        if (--s->metadata_depth == 0)
            add_metadata(s, yajl_get_bytes_consumed(s->parser));
    } else if (s->depth == 0) {
        s->in_list = false;
    } else {
        s->name.len = s->open[--s->depth];
        return end_value(s);
    }
    return 1;
}

/* ---- the two passes ---- */

static int spool_rows(struct sheet *s, FILE *in)
{
    static const yajl_callbacks callbacks = {.yajl_null = on_null,
                                             .yajl_boolean = on_boolean,
                                             .yajl_number = on_number,
                                             .yajl_string = on_string,
                                             .yajl_start_map = on_object,
                                             .yajl_map_key = on_key,
                                             .yajl_end_map = on_end,
                                             .yajl_start_array = on_list,
                                             .yajl_end_array = on_end};
    char piece[PIECE_BYTES];
    bool valid = true;
    s->piece = piece;
    s->parser = yajl_alloc(&callbacks, NULL, s);
    (void)yajl_config(s->parser, yajl_allow_multiple_values, 1);
    (void)yajl_config(s->parser, yajl_dont_validate_strings, 1); /* pr_csv_cell does */
    for (size_t len; valid && (len = fread(piece, 1, sizeof piece, in)) > 0;) {
        valid = yajl_parse(s->parser, (const unsigned char *)piece, len) == yajl_status_ok;
        if (s->metadata_depth > 0)
            add_metadata(s, len);
    }
    yajl_free(s->parser);
    s->piece = NULL;
    if (!valid)
        return cli_fail(CLI_FAILED, "this output cannot be written as CSV: it is not JSON");
    return fflush(s->spool) == 0 && !ferror(s->spool) ? CLI_OK
                                                      : cli_fail(CLI_FAILED, "the list does not fit into /tmp");
}

static void print_line(struct sheet *s, size_t cells, FILE *out)
{
    for (; cells < s->n; cells++)
        pr_buf_char(&s->line, ',');
    pr_buf_str(&s->line, "\r\n");
    (void)fwrite(s->line.ptr, 1, s->line.len, out);
}

static int print_rows(struct sheet *s, bool with_header, FILE *out)
{
    for (size_t i = 0; i < s->n; i++) {
        pr_buf_clear(&s->columns[i]->cell);
        pr_buf_add(&s->columns[i]->cell, pr_buf_slice(&s->columns[i]->name));
    }
    if (with_header && s->n > 0) {
        make_line(s);
        print_line(s, s->n, out);
    }
    rewind(s->spool);
    for (struct spooled row; !ferror(out) && fread(&row, sizeof row, 1, s->spool) == 1;) {
        pr_buf_clear(&s->line);
        s->line.len = fread(pr_buf_reserve(&s->line, row.len), 1, row.len, s->spool);
        print_line(s, row.cells, out);
    }
    return fflush(out) == 0 && !ferror(out) && !ferror(s->spool) ? CLI_OK : CLI_FAILED;
}

int cli_csv_convert(FILE *in, bool with_header, FILE *out)
{
    char buffer[PIECE_BYTES];
    struct sheet s = {.spool = tmpfile()};
    if (s.spool == NULL)
        return cli_fail(CLI_FAILED, "cannot create a file in /tmp: %s", strerrordesc_np(errno));
    (void)setvbuf(s.spool, buffer, _IOFBF, sizeof buffer);
    pr_map_init(&s.by_name, 0);
    int code = spool_rows(&s, in);
    if (code == CLI_OK)
        code = print_rows(&s, with_header, out);
    (void)fclose(s.spool);
    for (size_t i = 0; i < s.n; i++) {
        pr_buf_fini(&s.columns[i]->name);
        pr_buf_fini(&s.columns[i]->cell);
    }
    pr_map_fini_all(&s.by_name);
    pr_free((void *)s.columns);
    pr_free(s.open);
    pr_buf_fini(&s.line);
    pr_buf_fini(&s.name);
    return code;
}

int cli_run_csv(struct cli *c)
{
    struct cli_child child;
    PR_TRY(cli_child_start(c, c->command->run, false, &child));
    int code = cli_csv_convert(child.out, !cli_has(c, CLI_NO_HEADERS), stdout);
    int end = cli_child_end(&child);
    return code == CLI_OK ? end : code;
}
