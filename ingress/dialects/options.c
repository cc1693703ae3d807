#include "ingress/dialects/options.h"

#include "common/base/alloc.h"

#define NAME(id, name, ...) #name,
const char *const ing_dialect_names[ING_DIALECT_NR] = {ING_DIALECTS(NAME)};

static const struct ing_option options[] = {
#define OPTION(dialect, name, treatment, note) {ING_##dialect, ING_OPTION_##treatment, name, note},
#include "ingress/dialects/options.inc"
#undef OPTION
};

const struct ing_option *ing_option_find(enum ing_dialect_name dialect, struct pr_slice name)
{
    for (const struct ing_option *o = options; o < options + PR_ARRAY_LEN(options); o++) {
        if (o->dialect != dialect)
            continue;
        struct pr_slice star, begin = pr_slice_cut(pr_slice_str(o->name), '*', &star);
        if (star.ptr != NULL ? pr_slice_starts(name, begin) : pr_slice_eq(name, begin))
            return o;
    }
    return NULL;
}

void ing_options_add_fields(enum ing_dialect_name dialect, struct mail_mark_fields *fields)
{
    for (const struct ing_option *o = options; o < options + PR_ARRAY_LEN(options); o++)
        if (o->dialect == dialect && o->name[0] == 'X' && strchr(o->name, '.') == NULL)
            pr_mail_mark_fields_add(fields, MAIL_FIELD_HOSTED, pr_slice_str(o->name));
}
