#include "common/table/text.h"

#include <errno.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/conf/receiving/virtual.h"
#include "common/sys/file.h"

static_assert((int)TABLE_FILE_MAX == (int)PR_VIRTUAL_FILE_MAX, "a table that can be used has its domains read");

void pr_table_reader_init(struct table_reader *r, struct table_content *content)
{
    *r = (struct table_reader){.content = content, .rest = pr_buf_slice(&content->text)};
}

/* ---- notes ---- */

static void note(const struct table_content *c, unsigned line, const char *severity, const char *fmt, va_list ap) PR_PRINTF(4, 0);
static void note(const struct table_content *c, unsigned line, const char *severity, const char *fmt, va_list ap)
{
    struct pr_buf *b = &c->notes->text;
    if (c->notes->wrong + c->notes->warnings > PR_TABLE_NOTES_MAX)
        return;
    if (b->len > 0)
        pr_buf_char(b, '\n');
    pr_buf_printf(b, "%s:%u%s", c->name, line, severity);
    pr_buf_vprintf(b, fmt, ap);
}

void pr_table_wrong(const struct table_content *c, unsigned line, const char *fmt, ...)
{
    va_list ap;
    c->notes->wrong++;
    va_start(ap, fmt);
    note(c, line, ": ", fmt, ap);
    va_end(ap);
}

void pr_table_warning(const struct table_content *c, unsigned line, const char *fmt, ...)
{
    va_list ap;
    c->notes->warnings++;
    va_start(ap, fmt);
    note(c, line, PR_TABLE_WARNING, fmt, ap);
    va_end(ap);
}

void pr_table_notes_fini(struct pr_table_notes *n)
{
    pr_buf_fini(&n->text);
    n->wrong = n->warnings = 0;
}

/* ---- lines ---- */

/* Does the line begin with white space? A form feed begins a page and a byte-order mark a file; neither marks a
 * continuation. */
static bool is_indented(struct pr_slice line)
{
    return line.len > 0 &&
           (line.ptr[0] == ' ' || line.ptr[0] == '\t' || pr_slice_starts(line, PR_SLICE_LIT("\xc2\xa0")));
}

/* True for comments and empty lines, which may also stand between a line and its continuation. */
static bool says_nothing(struct pr_slice line)
{
    struct pr_slice s = pr_text_trim(line);
    return s.len == 0 || s.ptr[0] == '#';
}

/* False: the line is ignored, and the error has been noted. */
static bool line_good(struct table_reader *r, struct pr_slice line)
{
    struct pr_text_fault f;
    if (pr_text_check_utf8(line, &f) != 0) {
        pr_table_wrong(r->content, r->line, "%s", f.text);
        return false;
    }
    for (size_t i = 0; i < line.len; i++)
        if (pr_is_ctl(line.ptr[i]) && line.ptr[i] != '\t') {
            pr_table_wrong(r->content, r->line, "a control character in column %zu", i + 1);
            return false;
        }
    return true;
}

/* Takes the continuations of `first` from the text. False: one of them is wrong, so the whole logical line is ignored. */
static bool join(struct table_reader *r, struct pr_slice first, bool good, struct pr_slice *ret)
{
    struct pr_buf joined = {0};
    struct pr_slice rest = r->rest, line;
    unsigned first_line = r->line;
    bool too_long = first.len > TABLE_LINE_MAX;
    for (; pr_text_line(&rest, &line) && (is_indented(line) || says_nothing(line)); r->rest = rest) {
        r->line++;
        line = pr_text_trim(line);
        if (says_nothing(line))
            continue;
        good = good && line_good(r, line);
        if (joined.len == 0)
            pr_buf_add(&joined, first);
        too_long = too_long || joined.len + line.len > TABLE_LINE_MAX;
        if (good && !too_long) {
            pr_buf_char(&joined, ' ');
            pr_buf_add(&joined, line);
        }
    }
    if (good && too_long)
        pr_table_wrong(r->content, first_line,
                       "the line is longer than %d octets: list the members in several keys, or in a cdb or lmdb file",
                       TABLE_LINE_MAX);
    *ret = joined.len == 0 || !good || too_long ? first : pr_arena_dup(&r->content->arena, pr_buf_slice(&joined));
    pr_buf_fini(&joined);
    return good && !too_long;
}

/* ---- keys ---- */

static bool in_address(char c)
{
    return pr_is_digit(c) || (pr_lower(c) >= 'a' && pr_lower(c) <= 'f') || strchr(":./!%", c) != NULL;
}

static bool is_service(struct pr_slice s)
{
    uint32_t port;
    return pr_parse_u32(s, 65535, &port) == 0 || pr_slice_ieq_str(s, "smtp") || pr_slice_ieq_str(s, "smtps") ||
           pr_slice_ieq_str(s, "submission") || pr_slice_ieq_str(s, "submissions");
}

/* Position of the colon that ends a key of an aliases file, inside a word; SIZE_MAX: all colons belong to the key,
 * which is an IPv6 address, a fingerprint, or a host with its port. alone: nothing follows the word. */
static size_t alias_colon(struct pr_slice word, bool alone)
{
    size_t colon = SIZE_MAX, colons = 0;
    bool quoted = false, address = true;
    for (size_t i = 0; i < word.len; i++) {
        if (word.ptr[i] == '\\' && quoted)
            i++;
        else if (word.ptr[i] == '"')
            quoted = !quoted;
        else if (word.ptr[i] == ':' && !quoted) {
            colon = colons == 0 ? i : colon;
            colons++;
        }
        address = address && i < word.len && in_address(word.ptr[i]);
    }
    if (colon == SIZE_MAX || colon == 0 || word.ptr[0] == '[' || word.ptr[0] == '!')
        return SIZE_MAX;
    if (colon == word.len - 1)
        return colon;
    if (address && (colons > 1 || !alone))
        return SIZE_MAX;
    return is_service(pr_slice_from(word, colon + 1)) ? SIZE_MAX : colon;
}

static size_t first_word(struct pr_slice s, bool *ret_quoted)
{
    size_t n = 0;
    bool quoted = false;
    for (; n < s.len && (quoted || (s.ptr[n] != ' ' && s.ptr[n] != '\t')); n++) {
        if (s.ptr[n] == '\\' && quoted && n + 1 < s.len)
            n++;
        else if (s.ptr[n] == '"')
            quoted = !quoted;
    }
    *ret_quoted = quoted;
    return PR_MIN(n, s.len);
}

/* Removes the colon of `name :value`. A transport, or :include:, begins with a colon that must stay. */
static struct pr_slice without_colon(struct pr_slice key, struct pr_slice value)
{
    if (value.len == 0 || value.ptr[0] != ':' || pr_slice_istarts(value, PR_SLICE_LIT(":include:")) ||
        pr_slice_find(key, '.') != SIZE_MAX || pr_slice_find(key, '@') != SIZE_MAX)
        return value;
    return pr_text_trim(pr_slice_from(value, 1));
}

/* Splits a logical line into key and value; false: there is no key, and the error has been noted. */
static bool split_line(const struct table_content *c, struct table_line *l)
{
    struct pr_text_fault f;
    struct pr_slice s = l->text;
    bool quoted;
    size_t n = first_word(s, &quoted);
    if (quoted) {
        pr_table_wrong(c, l->line, "a quote is not closed");
        return false;
    }
    l->key = pr_slice_head(s, n);
    l->value = pr_text_trim(pr_slice_from(s, n));
    size_t colon = alias_colon(l->key, l->value.len == 0);
    if (colon != SIZE_MAX) {
        l->key = pr_slice_head(s, colon);
        l->value = pr_text_trim(pr_slice_from(s, colon + 1));
    } else {
        l->value = without_colon(l->key, l->value);
    }
    l->key = pr_text_trim(l->key);
    /* "a b" is the key a b, while "a b"@example.com is an address. */
    if (l->key.len > 2 && l->key.ptr[0] == '"' && pr_slice_find(pr_slice_from(l->key, 1), '"') == l->key.len - 2)
        l->key = pr_slice(l->key.ptr + 1, l->key.len - 2);
    if (l->key.len == 0 || pr_slice_eq_str(l->key, "\"\"")) {
        pr_table_wrong(c, l->line, "no key");
        return false;
    }
    if (pr_text_check(s, l->key, &f) != 0) {
        pr_table_wrong(c, l->line, "column %u: %s", f.column, f.text);
        return false;
    }
    return true;
}

bool pr_table_reader_next(struct table_reader *r, bool split, struct table_line *ret)
{
    struct pr_slice line;
    while (pr_text_line(&r->rest, &line)) {
        r->line++;
        if (says_nothing(line))
            continue;
        *ret = (struct table_line){.line = r->line};
        bool indented = is_indented(line), good;
        line = pr_text_trim(line);
        good = line_good(r, line);
        if (good && indented) {
            pr_table_wrong(r->content, r->line, "white space at the start continues a line, but there is none before");
            good = false;
        }
        if (join(r, line, good, &ret->text) && (!split || split_line(r->content, ret)))
            return true;
    }
    return false;
}

/* ---- content ---- */

static int text_refuse(struct table_content *c, const char *why)
{
    pr_buf_clear(&c->notes->text);
    pr_buf_printf(&c->notes->text, "%s: %s", c->name, why);
    c->notes->wrong++;
    return PR_EIO;
}

int pr_table_content_load(struct table_content *c, const struct pr_conf_table *conf, struct pr_table_notes *notes)
{
    struct pr_text_fault fault;
    *c = (struct table_content){.notes = notes};
    pr_arena_init(&c->arena);
    if (conf->file == NULL) {
        c->name = pr_arena_printf(&c->arena, "tables[%s].entries", conf->name);
        for (size_t i = 0; i < conf->n_entries; i++) {
            pr_buf_str(&c->text, conf->entries[i]);
            pr_buf_char(&c->text, '\n');
        }
        return 0;
    }
    c->name = pr_arena_cstr(&c->arena, pr_slice_str(conf->file));
    int err = pr_file_read_text(conf->file, TABLE_FILE_MAX, &c->text, &fault);
    if (err == EILSEQ)
        return text_refuse(c, fault.text);
    if (err != 0)
        return text_refuse(c, err == EINVAL  ? "not a regular file"
                         : err == EFBIG ? "too large for a text file: use cdb or lmdb"
                                        : strerrordesc_np(err));
    if (c->text.len > 0 && memchr(c->text.ptr, '\0', c->text.len) != NULL)
        return text_refuse(c, "not a text file: it holds NUL octets. Files that postmap makes are of type cdb or lmdb");
    return 0;
}

void pr_table_content_fini(struct table_content *c)
{
    pr_buf_fini(&c->text);
    pr_arena_fini(&c->arena);
}
