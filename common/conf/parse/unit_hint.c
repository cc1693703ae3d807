/* unit_hint.c - guesses the intended value of 5min, 1.5h, 10 MB or 100 per hour, and writes it in the correct form for
 * the hint. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/parse/value.h"

static const struct word {
    const char *name, *ours;
    uint64_t us;
} times[] = {
    {"ms", "ms", 1000}, {"msec", "ms", 1000}, {"millisecond", "ms", 1000},
    {"s", "s", 1000000}, {"sec", "s", 1000000}, {"second", "s", 1000000},
    {"m", "min", 60000000}, {"min", "min", 60000000}, {"minute", "min", 60000000},
    {"h", "h", 3600000000}, {"hr", "h", 3600000000}, {"hour", "h", 3600000000},
    {"d", "d", 86400000000}, {"day", "d", 86400000000}, {"w", NULL, 604800000000}, {"week", NULL, 604800000000},
};

static const struct word *find_time(struct pr_slice name)
{
    name = pr_slice_trim(name);
    for (size_t i = 0; i < PR_ARRAY_LEN(times); i++)
        if (pr_slice_ieq_str(name, times[i].name) ||
            (name.len > 2 && (name.ptr[name.len - 1] | 0x20) == 's' && pr_slice_ieq_str(pr_slice_head(name, name.len - 1), times[i].name)))
            return &times[i];
    return NULL;
}

/* Reads a number with up to three decimals, multiplied by 1000: 1.5 is 1500. False: there is no number. */
static bool take_thousandths(struct pr_slice *s, uint64_t *ret)
{
    uint64_t n = 0, scale = 1000;
    bool dot = false, any = false;
    while (s->len > 0 && (pr_is_digit(s->ptr[0]) || (s->ptr[0] == '.' && any && !dot)) && n < UINT32_MAX && scale > 0) {
        if (s->ptr[0] == '.') {
            dot = true;
        } else {
            n = n * 10 + (uint64_t)(s->ptr[0] - '0');
            scale /= dot ? 10 : 1;
            any = true;
        }
        *s = pr_slice_from(*s, 1);
    }
    *ret = n * scale;
    return any;
}

bool pr_conf_duration_meant(struct pr_slice s, struct pr_buf *out)
{
    uint64_t n;
    const struct word *w = take_thousandths(&s, &n) ? find_time(s) : NULL;
    if (w == NULL || n == 0 || n > UINT64_MAX / w->us)
        return false;
    pr_conf_duration_text(n * (w->us / 1000), out);
    return true;
}

bool pr_conf_rate_meant(struct pr_slice s, struct pr_buf *out)
{
    uint64_t n;
    if (!take_thousandths(&s, &n) || n == 0 || n % 1000 != 0)
        return false;
    s = pr_slice_trim(s);
    if (pr_slice_istarts(s, PR_SLICE_LIT("per ")))
        s = pr_slice_from(s, 4);
    else if (s.len > 0 && s.ptr[0] == '/')
        s = pr_slice_from(s, 1);
    else
        return false;
    const struct word *w = find_time(s);
    if (w == NULL || w->ours == NULL || strcmp(w->ours, "ms") == 0)
        return false;
    pr_buf_printf(out, "%llu/%s", (unsigned long long)(n / 1000), w->ours);
    return true;
}

bool pr_conf_size_meant(struct pr_slice s, struct pr_buf *out)
{
    static const char letters[] = "KMGT";
    uint64_t n;
    if (!take_thousandths(&s, &n) || n == 0 || n % 1000 != 0)
        return false;
    s = pr_slice_trim(s);
    const char *letter = s.len == 0 ? NULL : strchr(letters, s.ptr[0] & ~0x20);
    if (letter == NULL || *letter == '\0')
        return false;
    unsigned long long value = n / 1000;
    struct pr_slice rest = pr_slice_from(s, 1);
    if (rest.len == 0)
        pr_buf_printf(out, "%llu%cB or %llu%ciB", value, *letter, value, *letter);
    else if (pr_slice_ieq_str(rest, "B") || pr_slice_ieq_str(rest, "iB"))
        pr_buf_printf(out, "%llu%c%s", value, *letter, rest.len == 1 ? "B" : "iB");
    else
        return false;
    return true;
}
