/* Any bytes as a text table: keys that are never empty, bounded, and read back as they were when they are written as
 * lines. Also as tables of lines, networks and patterns: what is wrong is counted and told. */
#include <stdint.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/table/table.h"
#include "common/table/text.h"

static void check_again(const struct table_line *l)
{
    struct table_line again;
    struct pr_table_notes notes = {0};
    struct table_content c = {.name = "again", .notes = &notes};
    struct table_reader r;
    pr_buf_add(&c.text, l->text);
    pr_buf_char(&c.text, '\n');
    pr_table_reader_init(&r, &c);
    bool any = pr_table_reader_next(&r, true, &again);
    pr_assert(any && pr_slice_eq(again.key, l->key) && pr_slice_eq(again.value, l->value));
    pr_table_content_fini(&c);
    pr_table_notes_fini(&notes);
}

static void read_lines(struct pr_slice text)
{
    struct table_line l;
    struct pr_table_notes notes = {0};
    struct table_content c = {.name = "fuzz", .notes = &notes};
    struct table_reader r;
    unsigned last = 0;
    pr_buf_add(&c.text, text);
    pr_table_reader_init(&r, &c);
    while (pr_table_reader_next(&r, true, &l)) {
        pr_assert(l.key.len > 0 && l.text.len <= TABLE_LINE_MAX && l.line > last);
        pr_assert(pr_utf8_valid(l.text));
        last = l.line;
        check_again(&l);
    }
    pr_assert((notes.wrong + notes.warnings == 0) == (notes.text.len == 0));
    pr_table_content_fini(&c);
    pr_table_notes_fini(&notes);
}

static void open_as(enum pr_table_type type, struct pr_slice text)
{
    char *entry = pr_strndup(text.ptr, text.len);
    struct pr_conf_table t = {.name = entry + strlen(entry), .type = type, .entries = &entry, .n_entries = 1};
    struct pr_table_notes notes = {0};
    int rc = pr_table_check(&t, &notes);
    pr_assert(rc == 0 && (notes.wrong + notes.warnings == 0) == (notes.text.len == 0));
    pr_table_notes_fini(&notes);
    pr_free(entry);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice text = size == 0 ? pr_slice("", 0) : pr_slice(data, size);
    read_lines(text);
    open_as(PR_TABLE_INLINE, text);
    open_as(PR_TABLE_CIDR, text);
    open_as(PR_TABLE_PCRE, text);
    open_as(PR_TABLE_REGEXP, text);
    return 0;
}
