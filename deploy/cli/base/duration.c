#include "deploy/cli/base/duration.h"

#include "common/base/alloc.h"
#include "common/base/clock.h"
#include "common/base/scan.h"
#include "common/conf/parse/value.h"

static const struct {
    const char *name;
    uint64_t ms;
} units[] = {{"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};

bool cli_parse_duration(const char *s, uint64_t *ret_ms)
{
    struct conf_fault ignored = {0};
    uint64_t us = 0;
    int rc = pr_conf_parse_duration(pr_slice_str(s), &us, &ignored);
    pr_conf_fault_fini(&ignored);
    if (rc == PR_OK)
        *ret_ms = us / 1000;
    return rc == PR_OK && *ret_ms > 0;
}

void cli_format_duration(uint64_t ms, struct pr_buf *out)
{
    if (ms == 0) {
        pr_buf_str(out, "0s");
        return;
    }
    unsigned shown = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(units) && shown < 2; i++) {
        uint64_t n = ms / units[i].ms;
        ms %= units[i].ms;
        /* Show milliseconds only if there is no larger unit. */
        if (n == 0 || (shown > 0 && units[i].ms == 1)) {
            shown += shown > 0;
            continue;
        }
        pr_buf_u64(out, n);
        pr_buf_str(out, units[i].name);
        shown++;
    }
}

bool cli_parse_size(const char *s, uint64_t *ret_bytes)
{
    struct conf_fault ignored = {0};
    struct pr_slice text = pr_slice_str(s);
    int rc = pr_is_number(text) ? pr_parse_u64(text, UINT32_MAX, ret_bytes)
                                : pr_conf_parse_size(text, ret_bytes, &ignored);
    pr_conf_fault_fini(&ignored);
    return rc == PR_OK;
}

void cli_format_size(uint64_t bytes, struct pr_buf *out)
{
    static const char letters[] = "KMGTPE";
    if (bytes < 1024) {
        pr_buf_u64(out, bytes);
        return;
    }
    size_t unit = 0;
    while (bytes >= 1024 * 1024 && unit + 1 < sizeof letters - 1) {
        bytes /= 1024;
        unit++;
    }
    pr_buf_u64(out, bytes / 1024);
    pr_buf_char(out, '.');
    pr_buf_u64(out, bytes % 1024 * 10 / 1024);
    pr_buf_char(out, letters[unit]);
}

void cli_format_time(uint64_t wall_ms, struct pr_buf *out)
{
    struct pr_civil t = pr_civil_utc((pr_wall){wall_ms});
    const int parts[] = {t.month, t.day, t.hour, t.minute, t.second};
    pr_buf_u64(out, (uint64_t)t.year);
    for (size_t i = 0; i < PR_ARRAY_LEN(parts); i++) /* printf is too slow for lists of millions */
        pr_buf_append(out, (char[]){"-- ::"[i], (char)('0' + parts[i] / 10), (char)('0' + parts[i] % 10)}, 3);
}

struct cli_short cli_short_of(void (*format)(uint64_t, struct pr_buf *), uint64_t value)
{
    struct cli_short s = {""};
    struct pr_buf b = {0};
    format(value, &b);
    memcpy(s.text, b.ptr, PR_MIN(b.len, sizeof s.text - 1));
    pr_buf_fini(&b);
    return s;
}
