/* toml.c - TOML 1.0. Numbers, truth values and dates stay text. After a fault it goes on with the next line. */
#include "common/base/text.h"
#include "deploy/cli/migrate/bulk/directive.h"

struct toml {
    struct migration *m;
    struct pr_slice rest;
    unsigned line;
    const char *where; /* of the statement */
    struct pr_buf text;
};

static char peek(const struct toml *t) { return (char)(t->rest.len == 0 ? '\n' : t->rest.ptr[0]); }

static char advance(struct toml *t)
{
    char c = peek(t);
    t->line += c == '\n';
    t->rest = pr_slice_from(t->rest, t->rest.len > 0);
    return c;
}

static bool take(struct toml *t, const char *word)
{
    bool has = pr_slice_starts(t->rest, pr_slice_str(word));
    for (; has && *word != '\0'; word++)
        (void)advance(t);
    return has;
}

static void skip_line(struct toml *t)
{
    while (peek(t) != '\n')
        (void)advance(t);
}

static void skip_space(struct toml *t, bool lines)
{
    do {
        if (peek(t) == '#')
            skip_line(t);
    } while (take(t, " ") || take(t, "\t") || take(t, "\r") || (lines && take(t, "\n")));
}

static bool read_escape(struct toml *t, bool long_form)
{
    static const char written[] = "btnfr\"\\", meant[] = "\b\t\n\f\r\"\\";
    size_t at = pr_slice_find(pr_slice_str(written), peek(t)), before = t->rest.len;
    uint64_t code;
    while (long_form && (take(t, " ") || take(t, "\t") || take(t, "\r") || take(t, "\n")))
        continue;
    if (t->rest.len < before)
        return true;
    if (at != SIZE_MAX) {
        (void)advance(t);
        pr_buf_char(&t->text, meant[at]);
        return true;
    }
    size_t digits = take(t, "u") ? 4 : take(t, "U") ? 8 : 0;
    if (t->rest.len < digits || pr_parse_hex64(pr_slice_head(t->rest, digits), &code) != 0 || code == 0 ||
        code > 0x10ffff)
        return false;
    t->rest = pr_slice_from(t->rest, digits);
    pr_text_char(&t->text, (uint32_t)code);
    return true;
}

static bool read_string(struct toml *t)
{
    char quote = peek(t);
    const char *four = quote == '"' ? "\"\"\"\"" : "''''";
    bool long_form = take(t, four + 1);
    (void)(long_form ? take(t, "\r\n") || take(t, "\n") : take(t, four + 3));
    while (long_form ? pr_slice_starts(t->rest, pr_slice_str(four)) || !take(t, four + 1) : !take(t, four + 3)) {
        if (t->rest.len == 0 || peek(t) == '\0' || (peek(t) == '\n' && !long_form))
            return false;
        if (quote != '"' || !take(t, "\\"))
            pr_buf_char(&t->text, advance(t));
        else if (!read_escape(t, long_form))
            return false;
    }
    return true;
}

/* Into t->text: a string, or a word of letters, digits and these signs. */
static bool read_word(struct toml *t, const char *signs)
{
    pr_buf_clear(&t->text);
    if (peek(t) == '"' || peek(t) == '\'')
        return read_string(t);
    while (pr_is_alnum(peek(t)) || pr_slice_find(pr_slice_str(signs), peek(t)) != SIZE_MAX)
        pr_buf_char(&t->text, advance(t));
    return t->text.len > 0;
}

static struct directive *add_table(struct toml *t, struct directive *parent, struct pr_slice name)
{
    struct directive *d = cli_directive_add(t->m, parent, name, t->where);
    d->kind = DIRECTIVE_BLOCK;
    return d;
}

static struct directive *member_of(struct toml *t, struct directive *table, const char *name)
{
    struct directive *d = cli_directive_find(table, name);
    return d != NULL ? d : add_table(t, table, pr_slice_str(name));
}

/* Returns the table that a dotted key leads to, or NULL; its last part is in t->text. */
static struct directive *read_key(struct toml *t, struct directive *table)
{
    while (table != NULL && table->kind == DIRECTIVE_BLOCK && table->depth < DIRECTIVE_DEPTH_MAX) {
        skip_space(t, false);
        if (!read_word(t, "-_"))
            break;
        skip_space(t, false);
        if (!take(t, "."))
            return table;
        table = member_of(t, table, pr_buf_cstr(&t->text));
        table = table->kind == DIRECTIVE_LIST ? table->last : table;
    }
    return NULL;
}

static bool read_pair(struct toml *t, struct directive *table, bool ends_line);

static bool read_value(struct toml *t, struct directive *d)
{
    skip_space(t, false);
    d->kind = take(t, "[") ? DIRECTIVE_LIST : take(t, "{") ? DIRECTIVE_BLOCK : DIRECTIVE_SCALAR;
    d->whole = true;
    if (d->kind == DIRECTIVE_SCALAR) {
        bool good = read_word(t, "-_+.:");
        d->value = pr_arena_cstr(&t->m->arena, pr_buf_slice(&t->text));
        return good;
    }
    for (bool may_go_on = d->depth < DIRECTIVE_DEPTH_MAX;; may_go_on = take(t, ",")) {
        skip_space(t, true);
        if (take(t, d->kind == DIRECTIVE_LIST ? "]" : "}"))
            return true;
        if (!may_go_on ||
            !(d->kind == DIRECTIVE_LIST ? read_value(t, add_table(t, d, PR_SLICE_LIT(""))) : read_pair(t, d, false)))
            return false;
        skip_space(t, true);
    }
}

/* The table gets the value only when all of it has been read. */
static bool read_pair(struct toml *t, struct directive *table, bool ends_line)
{
    table = read_key(t, table);
    if (table == NULL || !take(t, "="))
        return false;
    struct directive fresh = {.name = pr_arena_cstr(&t->m->arena, pr_buf_slice(&t->text)),
                              .value = "",
                              .where = t->where,
                              .depth = table->depth + 1,
                              .parent = table};
    bool good = read_value(t, &fresh);
    skip_space(t, false);
    if (!good || (ends_line && peek(t) != '\n'))
        return false;
    struct directive *d = member_of(t, table, fresh.name);
    if (d->where != t->where)
        cli_migration_report(t->m, MIGRATION_NOT_NEEDED, d->where, d->name, "%s replaces it", t->where);
    fresh.next = d->next;
    *d = fresh;
    for (struct directive *member = d->first; member != NULL; member = member->next)
        member->parent = d;
    return true;
}

static struct directive *read_header(struct toml *t, struct directive *root)
{
    bool of_list = take(t, "[");
    struct directive *d = read_key(t, root);
    if (d == NULL || !take(t, of_list ? "]]" : "]"))
        return NULL;
    skip_space(t, false);
    d = member_of(t, d, pr_buf_cstr(&t->text));
    if (of_list && d->where == t->where)
        d->kind = DIRECTIVE_LIST;
    if (peek(t) != '\n' || d->kind != (of_list ? DIRECTIVE_LIST : DIRECTIVE_BLOCK))
        return NULL;
    return of_list ? add_table(t, d, PR_SLICE_LIT("")) : d;
}

static const char *why_stuck(struct toml *t)
{
    enum { CHARACTER_BYTES_MAX = 4 };
    struct pr_text_fault fault;
    struct pr_slice next = pr_slice_head(t->rest, CHARACTER_BYTES_MAX);
    bool invisible = (unsigned char)peek(t) >= 0x80 && pr_text_check(next, next, &fault) != 0 && fault.line == 1 &&
                     fault.column == 1;
    return invisible ? cli_migration_format(t->m, "%s", fault.text) : "this is not valid TOML";
}

void cli_toml_parse(struct migration *m, struct directive *root, const char *path, struct pr_slice text)
{
    struct toml t = {.m = m, .rest = text, .line = 1};
    struct directive *table = root;
    for (skip_space(&t, true); t.rest.len > 0; skip_space(&t, true)) {
        struct pr_slice start = t.rest;
        unsigned line = t.line;
        t.where = cli_migration_format(m, "%s:%u", path, line);
        bool header = take(&t, "[");
        if (header ? (table = read_header(&t, root)) != NULL : read_pair(&t, table, true))
            continue;
        cli_directive_fault(m, root, t.where,
                            header || table != NULL ? why_stuck(&t) : "the header of its table is not valid TOML");
        t.rest = start;
        t.line = line;
        skip_line(&t);
    }
    pr_buf_fini(&t.text);
}
