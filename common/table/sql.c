#include "common/table/sql.h"

#include <string.h>

#include "common/base/alloc.h"
#include "common/table/template.h"

/* Finds the end of the literal that begins at text[i], and appends its content with quotes and backslashes resolved. Returns the
 * position of the closing quote, or SIZE_MAX. */
static size_t literal(struct pr_slice text, size_t i, enum sql_dialect dialect, struct pr_buf *out)
{
    char quote = text.ptr[i];
    while (++i < text.len) {
        char c = text.ptr[i];
        if (c == quote && (i + 1 == text.len || text.ptr[i + 1] != quote))
            return i;
        if (c == quote)
            i++;
        else if (c == '\\' && dialect == SQL_MYSQL && i + 1 < text.len && strchr("'\"\\", text.ptr[i + 1]) != NULL)
            c = text.ptr[++i]; /* the others, like \% for LIKE, keep their backslash */
        pr_buf_char(out, c);
    }
    return SIZE_MAX;
}

static void add_plain(struct sql_query *q, struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i++) {
        pr_buf_char(&q->text, s.ptr[i]);
        i += s.ptr[i] == '%' && i + 1 < s.len && s.ptr[i + 1] == '%';
    }
}

/* Takes the next free template. */
static const char *placeholder(struct sql_query *q, enum sql_dialect dialect, struct pr_slice template)
{
    if (q->n == SQL_VALUES_MAX)
        return "the query uses the key too often";
    pr_buf_add(&q->templates[q->n++], template);
    if (dialect != SQL_PGSQL)
        pr_buf_char(&q->text, '?');
    else
        pr_buf_printf(&q->text, "$%u", q->n);
    return NULL;
}

static const char *quoted(struct sql_query *q, enum sql_dialect dialect, struct pr_slice text, size_t *i)
{
    struct pr_buf content = {0};
    const char *why = NULL;
    char quote = text.ptr[*i];
    size_t end = literal(text, *i, dialect, &content);
    bool is_name = quote == '`' || (quote == '"' && dialect == SQL_PGSQL);
    char before = *i == 0 ? ' ' : text.ptr[*i - 1];
    if (end == SIZE_MAX)
        why = "a quote is not closed";
    else if (!pr_template_varies(pr_buf_slice(&content)))
        add_plain(q, pr_slice(text.ptr + *i, end + 1 - *i));
    else if (is_name)
        why = "the key cannot be part of a column's or table's name";
    else if (pr_is_alnum(before) || before == '_' || before == '&')
        why = "a text with the key must be in plain quotes, without a letter before them";
    else
        why = placeholder(q, dialect, pr_buf_slice(&content));
    pr_buf_fini(&content);
    *i = end;
    return why;
}

/* The length of the comment that s begins with; 0: none. MySQL runs what follows an exclamation mark, and PostgreSQL nests them. */
static size_t comment(struct pr_slice s, enum sql_dialect dialect)
{
    bool mysql = dialect == SQL_MYSQL;
    if ((mysql && s.ptr[0] == '#') || (pr_slice_starts(s, PR_SLICE_LIT("--")) && (!mysql || s.len == 2 || (unsigned char)s.ptr[2] <= ' ')))
        return PR_MIN(pr_slice_find(s, '\n'), s.len);
    if (!pr_slice_starts(s, PR_SLICE_LIT("/*")) || (mysql && (pr_slice_starts(s, PR_SLICE_LIT("/*!")) || pr_slice_starts(s, PR_SLICE_LIT("/*M!")))))
        return 0;
    for (size_t i = 2, depth = 1; i + 1 < s.len; i++) {
        bool ends = s.ptr[i] == '*' && s.ptr[i + 1] == '/', begins = dialect == SQL_PGSQL && s.ptr[i] == '/' && s.ptr[i + 1] == '*';
        depth = depth + begins - ends;
        if (depth == 0)
            return i + 2;
        i += begins || ends;
    }
    return s.len;
}

static const char *parse(struct sql_query *q, enum sql_dialect dialect, struct pr_slice text)
{
    const char *why = pr_template_fault(text);
    for (size_t i = 0; i < text.len && why == NULL; i++) {
        char c = text.ptr[i];
        size_t skip = comment(pr_slice_from(text, i), dialect);
        add_plain(q, pr_slice(text.ptr + i, skip));
        if (skip > 0)
            i += skip - 1;
        else if (c == '\'' || c == '"' || c == '`')
            why = quoted(q, dialect, text, &i);
        else if (c != '%')
            pr_buf_char(&q->text, c);
        else if (text.ptr[++i] == '%')
            pr_buf_char(&q->text, '%');
        else
            why = placeholder(q, dialect, pr_slice(text.ptr + i - 1, 2));
    }
    if (why == NULL && q->n == 0)
        why = "the query does not use the key: write WHERE address = '%s'";
    return why;
}

const char *pr_sql_parse(struct sql_query *q, enum sql_dialect dialect, struct pr_slice text)
{
    text = pr_slice_trim(text);
    while (text.len > 0 && text.ptr[text.len - 1] == ';')
        text = pr_slice_trim(pr_slice_head(text, text.len - 1));
    const char *why = parse(q, dialect, text);
    (void)pr_buf_cstr(&q->text);
    return why;
}

void pr_sql_fini(struct sql_query *q)
{
    pr_buf_fini(&q->text);
    for (unsigned i = 0; i < SQL_VALUES_MAX; i++)
        pr_buf_fini(&q->templates[i]);
}

bool pr_sql_values(const struct sql_query *q, struct pr_slice key, struct pr_buf *values)
{
    if (!pr_utf8_valid(key) || pr_slice_find(key, '\0') != SIZE_MAX)
        return false;
    for (unsigned i = 0; i < q->n; i++)
        if (!pr_template_fill(pr_buf_slice(&q->templates[i]), key, NULL, &values[i]))
            return false;
    return true;
}

void pr_sql_release(void *prepared)
{
    pr_sql_fini(prepared);
    pr_free(prepared);
}

int pr_sql_prepare(const char *query, enum sql_dialect dialect, const struct library *library, void *functions, struct sql_query *prepared,
                   void **ret, struct pr_buf *reterr_why)
{
    const char *why = query == NULL ? "there is no query" : pr_sql_parse(prepared, dialect, pr_slice_str(query));
    int rc = why != NULL ? PR_EPARSE : library == NULL ? 0 : pr_library_load(library, functions, reterr_why);
    if (why != NULL)
        pr_buf_str(reterr_why, why);
    if (rc != 0)
        pr_sql_release(prepared);
    else
        *ret = prepared;
    return rc;
}
