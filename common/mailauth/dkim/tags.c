#include "common/mailauth/dkim/tags.h"

#include "common/base/base64.h"
#include "common/base/scan.h"

static bool name_valid(struct pr_slice s)
{
    return s.len > 0 && pr_is_alpha(s.ptr[0]) && pr_all_alnum(s, "_");
}

/* Notes and internationalized names may contain octets beyond ASCII (RFC 8616). */
static bool value_valid(struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if (pr_is_ctl(s.ptr[i]) && !pr_is_space(s.ptr[i]))
            return false;
    return true;
}

int pr_dkim_tags_parse(struct pr_slice in, struct dkim_tags *ret)
{
    ret->n = 0;
    while (in.ptr != NULL) {
        struct pr_slice value, spec = pr_slice_strip(pr_slice_cut(in, ';', &in));
        if (spec.len == 0 && in.ptr == NULL && ret->n > 0)
            break; /* the list ends with a semicolon */
        struct dkim_tag tag = {.name = pr_slice_strip(pr_slice_cut(spec, '=', &value))};
        tag.value = pr_slice_strip(value);
        if (value.ptr == NULL || !name_valid(tag.name) || !value_valid(tag.value))
            return PR_EPARSE;
        for (size_t i = 0; i < ret->n; i++)
            if (pr_slice_eq(ret->items[i].name, tag.name))
                return PR_EPARSE; /* RFC 6376 3.2: a repeated tag makes the whole list invalid */
        if (ret->n == DKIM_TAGS_MAX)
            return PR_ETOOBIG;
        ret->items[ret->n++] = tag;
    }
    return ret->n > 0 ? 0 : PR_EPARSE;
}

const struct dkim_tag *pr_dkim_tags_find(const struct dkim_tags *t, const char *name)
{
    for (size_t i = 0; i < t->n; i++)
        if (pr_slice_eq_str(t->items[i].name, name))
            return &t->items[i];
    return NULL;
}

struct pr_slice pr_dkim_colon_next(struct pr_slice *rest) { return pr_slice_strip(pr_slice_cut(*rest, ':', rest)); }

bool pr_dkim_colon_has(struct pr_slice list, const char *word)
{
    while (list.ptr != NULL)
        if (pr_slice_eq_str(pr_dkim_colon_next(&list), word))
            return true;
    return false;
}

int pr_dkim_base64_decode(struct pr_slice in, struct pr_buf *out)
{
    char group[4] = {0};
    size_t n = 0;
    for (size_t i = 0; i < in.len; i++) {
        if (pr_is_space(in.ptr[i]))
            continue;
        if (n > 0 && n % 4 == 0 && group[3] == '=') /* nothing follows the padding */
            return PR_EPARSE;
        group[n++ % 4] = in.ptr[i];
        if (n % 4 == 0)
            PR_TRY(pr_mail_base64_decode(pr_slice(group, 4), out));
    }
    return n % 4 == 0 ? 0 : PR_EPARSE;
}
