#include "deploy/cli/migrate/bulk/directive.h"

#include <errno.h>
#include <fnmatch.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/sys/file.h"

enum { FILE_BYTES_MAX = 8 << 20 };

static const char unreadable[] = "(this line)";

struct directive *cli_directive_add(struct migration *m, struct directive *parent, struct pr_slice name,
                                    const char *where)
{
    struct directive *d = pr_arena_alloc(&m->arena, sizeof *d);
    *d = (struct directive){.name = pr_arena_cstr(&m->arena, name),
                            .value = "",
                            .where = where,
                            .depth = parent->depth + 1,
                            .parent = parent};
    *(parent->last == NULL ? &parent->first : &parent->last->next) = d;
    parent->last = d;
    return d;
}

struct directive *cli_directive_next(struct directive *d, const char *name)
{
    while (d != NULL && (d->name == unreadable || (name != NULL && strcmp(d->name, name) != 0)))
        d = d->next;
    return d;
}

struct directive *cli_directive_find(const struct directive *parent, const char *name)
{
    return parent == NULL ? NULL : cli_directive_next(parent->first, name);
}

const char *cli_directive_value(const struct directive *parent, const char *name, const char *otherwise)
{
    const struct directive *d = cli_directive_find(parent, name);
    return d == NULL ? otherwise : d->value;
}

bool cli_directive_is_true(const struct directive *d)
{
    static const char *const words[] = {"yes", "true", "on", "1"};
    return d != NULL && PR_IS_ONE_OF(pr_slice_str(d->value), words);
}

void cli_directive_settle(struct migration *m, struct directive *d, enum migration_result result, const char *fmt, ...)
{
    struct pr_buf text = {0};
    va_list ap;
    static const int weight[] = {[MIGRATION_NOT_NEEDED] = 0, [MIGRATION_CARRIED] = 1, [MIGRATION_NOT_POSSIBLE] = 2};
    if (d == NULL || (d->text != NULL && weight[result] <= weight[d->result]))
        return;
    va_start(ap, fmt);
    pr_buf_vprintf(&text, fmt, ap);
    va_end(ap);
    d->result = result;
    d->text = pr_arena_take_cstr(&m->arena, &text);
}

void cli_directive_fault(struct migration *m, struct directive *parent, const char *where, const char *text)
{
    struct directive *d = cli_directive_add(m, parent, PR_SLICE_LIT(""), where);
    d->name = unreadable;
    cli_directive_settle(m, d, MIGRATION_NOT_POSSIBLE, "%s; correct it and convert again", text);
}

static struct advice advice_for(const struct directive *d, const struct advice *advice, struct advice otherwise)
{
    if (d->text != NULL)
        return (struct advice){NULL, d->result, d->text};
    struct pr_buf pattern = {0};
    for (bool found = false; !found && advice->names != NULL; advice++) {
        for (struct pr_slice rest = pr_slice_str(advice->names); !found && rest.len > 0;) {
            pr_buf_clear(&pattern);
            pr_buf_add(&pattern, pr_slice_cut(rest, ' ', &rest));
            found = fnmatch(pr_buf_cstr(&pattern), d->name, 0) == 0;
        }
        otherwise = found ? *advice : otherwise;
    }
    pr_buf_fini(&pattern);
    return otherwise;
}

/* Values are not shown, because some are passwords. */
static void report_below(struct migration *m, const struct directive *block, const struct advice *advice,
                         struct advice inherited)
{
    static const struct advice none,
        unknown = {NULL, MIGRATION_NOT_POSSIBLE, "the converter knows nothing like it; check whether you depend on it"};
    static const struct advice repeated = {NULL, MIGRATION_NOT_POSSIBLE,
                                           "it is repeated, and only the first was converted"};
    for (const struct directive *d = block->first; d != NULL; d = d->next) {
        struct advice a = advice_for(d, inherited.text == NULL ? advice : &none, inherited);
        bool leaf = d->kind == DIRECTIVE_SCALAR || (d->whole && (a.text != NULL || d->kind == DIRECTIVE_LIST));
        if (leaf && a.text == NULL)
            a = d->name[0] != '\0' && cli_directive_find(block, d->name)->text != NULL ? repeated : unknown;
        const char *name = d->name[0] == '\0' ? block->name : d->name;
        if (leaf || d->text != NULL || (d->first == NULL && a.text != NULL))
            cli_migration_report(
                m, a.result, d->where,
                leaf || d->value[0] == '\0' ? name : cli_migration_format(m, "<%s %s>", name, d->value), "%s", a.text);
        if (!leaf)
            report_below(m, d, advice, a.result == MIGRATION_CARRIED ? none : a);
    }
}

void cli_directives_report(struct migration *m, const struct directive *root, const struct advice *advice)
{
    report_below(m, root, advice, (struct advice){0});
}

const char *cli_directives_read_file(struct migration *m, const char *path, struct pr_slice *ret_text)
{
    struct pr_text_fault fault;
    struct pr_buf text = {0};
    int err = pr_file_read_text(path, FILE_BYTES_MAX, &text, &fault);
    *ret_text = pr_arena_dup(&m->arena, pr_slice(text.ptr, err == 0 ? text.len : 0));
    pr_buf_fini(&text);
    if (err == 0)
        return NULL;
    return cli_migration_format(m, "cannot read %s: %s", path,
                                err == EILSEQ   ? fault.text
                                : err == EINVAL ? "not a regular file"
                                                : strerrordesc_np(err));
}
