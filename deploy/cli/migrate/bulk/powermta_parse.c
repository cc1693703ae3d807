/* powermta_parse.c - PowerMTA's syntax: a directive on each line, <blocks>, and included files. */
#include <glob.h>

#include "common/base/scan.h"
#include "common/base/text.h"
#include "deploy/cli/migrate/bulk/directive.h"

enum { INCLUDED_FILES_MAX = 20000, INCLUDED_BYTES_MAX = 16 << 20 };

static bool is_gap(char c) { return c == ' ' || c == '\t'; }

/* A # inside quotes, a /pattern/ or a word begins no comment. */
static struct pr_slice without_comment(struct pr_slice line)
{
    bool has_pattern = pr_slice_istarts(line, PR_SLICE_LIT("reply"));
    char open = 0;
    for (size_t i = 0; i < line.len; i++) {
        char c = line.ptr[i];
        bool begins =
            open == 0 && (i == 0 || is_gap(line.ptr[i - 1]) || (line.ptr[0] == '<' && line.ptr[i - 1] == '>'));
        if (begins && c == '#')
            return pr_text_trim(pr_slice_head(line, i));
        if (begins && (c == '"' || (c == '/' && has_pattern)))
            open = c;
        else if (c == open)
            open = 0;
        else if (c == '\\')
            i++;
    }
    return line;
}

static struct directive *add_line(struct migration *m, struct directive *block, struct pr_slice line, const char *where)
{
    char *name = pr_arena_cstr(&m->arena, pr_take_word(&line, " \t"));
    for (char *c = name; *c != '\0'; c++)
        *c = pr_lower(*c);
    struct directive *d = cli_directive_add(m, block, pr_slice_str(name[0] == '/' ? "(pattern)" : name), where);
    line = pr_text_trim(line);
    if (line.len >= 2 && line.ptr[0] == '"' && line.ptr[line.len - 1] == '"')
        line = pr_slice(line.ptr + 1, line.len - 2);
    d->value = pr_arena_cstr(&m->arena, line);
    return d;
}

/* The report shows names, so a password must not be taken for a part of one. */
static void take_directive(struct migration *m, struct directive *block, struct pr_slice line, const char *where)
{
    struct pr_text_fault fault;
    struct pr_slice rest = line, name = pr_take_word(&rest, " \t");
    if (pr_text_check(line, name, &fault) != 0)
        cli_directive_fault(m, block, where, fault.text);
    else if (line.ptr[0] != '/' && !pr_all_alnum(name, "-_."))
        cli_directive_fault(m, block, where, "a directive is a name, a space and a value");
    else
        (void)add_line(m, block, line, where);
}

/* Returns the block of the next line. */
static struct directive *take_tag(struct migration *m, struct directive *top, struct directive *block,
                                  struct pr_slice line, const char *where)
{
    struct pr_slice after, tag = pr_slice_trim(pr_slice_cut(pr_slice_from(line, 1), '>', &after)), rest = tag;
    bool closes = pr_slice_starts(tag, PR_SLICE_LIT("/"));
    struct pr_slice name = closes ? pr_slice_from(tag, 1) : pr_take_word(&rest, " \t");
    struct directive *same = block;
    while (same != top && !pr_slice_ieq_str(name, same->name))
        same = same->parent;
    if (after.ptr == NULL || after.len > 0)
        cli_directive_fault(m, block, where, "a tag ends with >, and has its line to itself");
    if (closes ? same != block || same == top : same != top)
        cli_directive_fault(m, block, where, same == top ? "no such block is open" : "the block before is not closed");
    block = same == top ? block : same->parent;
    if (closes)
        return block;
    if (block->depth >= DIRECTIVE_DEPTH_MAX) {
        cli_directive_fault(m, block, where, "blocks are nested too deeply");
        return block;
    }
    block = add_line(m, block, tag, where);
    block->kind = DIRECTIVE_BLOCK;
    return block;
}

/* A list of domains that ends with a comma goes on, unless a directive or a tag follows. */
static bool is_open_macro(struct pr_slice line, struct pr_slice rest)
{
    struct pr_slice next = {0};
    if (!pr_slice_istarts(line, PR_SLICE_LIT("domain-macro")) || !pr_slice_iends(line, PR_SLICE_LIT(",")) ||
        !pr_text_line(&rest, &next))
        return false;
    next = without_comment(pr_text_trim(next));
    struct pr_slice word = pr_take_word(&next, " \t");
    return word.len > 0 && word.ptr[0] != '<' && (next.len == 0 || pr_slice_iends(word, PR_SLICE_LIT(",")));
}

void cli_powermta_parse(struct migration *m, struct directive *block, const char *path, struct pr_slice text)
{
    struct directive *top = block;
    struct pr_buf joined = {0};
    struct pr_slice line;
    for (unsigned n = 1, first = 1; pr_text_line(&text, &line); n++) {
        line = without_comment(pr_text_trim(line));
        bool goes_on = pr_slice_iends(line, PR_SLICE_LIT("\\")) && text.len > 0;
        first = joined.len == 0 ? n : first;
        pr_buf_add(&joined, pr_slice_head(line, line.len - goes_on));
        if (goes_on || is_open_macro(pr_buf_slice(&joined), text) || joined.len == 0)
            continue;
        const char *where = cli_migration_format(m, "%s:%u", basename(path), first);
        if (joined.ptr[0] == '<')
            block = take_tag(m, top, block, pr_buf_slice(&joined), where);
        else
            take_directive(m, block, pr_buf_slice(&joined), where);
        pr_buf_clear(&joined);
    }
    if (block != top)
        cli_directive_fault(m, top, block->where, "this block is not closed");
    pr_buf_fini(&joined);
}

struct including {
    struct migration *m;
    const char *dir;
    size_t files, bytes;
};

static void include_from(struct including *k, struct directive *d, unsigned level);

static void include_file(struct including *k, struct directive *d, const char *path, unsigned level)
{
    struct directive *before = d->parent->last;
    struct pr_slice text = {0};
    const char *why = level >= DIRECTIVE_DEPTH_MAX || ++k->files > INCLUDED_FILES_MAX || k->bytes > INCLUDED_BYTES_MAX
                          ? "too much is included; does a file include itself?"
                          : cli_directives_read_file(k->m, path, &text);
    k->bytes += text.len;
    if (why != NULL)
        cli_directive_settle(k->m, d, MIGRATION_NOT_POSSIBLE, "%s", why);
    cli_powermta_parse(k->m, d->parent, path, text);
    include_from(k, before->next, level + 1);
}

static void include_from(struct including *k, struct directive *d, unsigned level)
{
    for (struct directive *rest; d != NULL; d = rest) {
        struct directive *block = d->parent, *last = block->last;
        glob_t found = {0};
        rest = d->next;
        include_from(k, d->first, level);
        if (strcmp(d->name, "include") != 0)
            continue;
        d->next = NULL;
        block->last = d;
        const char *pattern = d->value[0] == '/' ? d->value : cli_migration_format(k->m, "%s/%s", k->dir, d->value);
        if (glob(pattern, GLOB_NOCHECK, NULL, &found) == 0) /* NOLINT(concurrency-mt-unsafe): one thread */
            cli_directive_settle(k->m, d, MIGRATION_CARRIED, "its directives follow");
        for (size_t i = 0; i < found.gl_pathc; i++)
            include_file(k, d, found.gl_pathv[i], level);
        globfree(&found);
        block->last->next = rest;
        block->last = rest == NULL ? block->last : last;
    }
}

void cli_powermta_include(struct migration *m, struct directive *root, const char *dir)
{
    include_from(&(struct including){.m = m, .dir = dir}, root->first, 0);
}
