/* SendGrid's formatDate. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/handlebars/tree.h"
#include "common/mail/timing.h"

enum { FORMAT_MAX = 200, CYCLE_YEARS = 400 };

/* The calendar repeats every 400 years. Our clock begins in 1970, so times are moved by whole cycles. */
#define CYCLE_MS (146097 * 86400000LL)
#define CYCLES_ADDED 6

/* +01, +0100 or +01:00 */
static bool read_offset(struct pr_slice s, int *ret_minutes)
{
    uint32_t hours, minutes = 0;
    if (s.len < 3 || (s.ptr[0] != '+' && s.ptr[0] != '-') || pr_parse_u32(pr_slice(s.ptr + 1, 2), 23, &hours) != 0)
        return false;
    if (s.len > 3 &&
        (s.len != (s.ptr[3] == ':' ? 6 : 5) || pr_parse_u32(pr_slice_from(s, s.len - 2), 59, &minutes) != 0))
        return false;
    *ret_minutes = (int)(hours * 60 + minutes) * (s.ptr[0] == '-' ? -1 : 1);
    return true;
}

/* In seconds or milliseconds. A smaller number is more likely a year, a spreadsheet's day or 20270104 than a time
 * around 1970. */
static bool read_unix_time(double n, int64_t *ret_ms)
{
    bool in_seconds = fabs(n) >= 1e8 && fabs(n) < 1e10;
    if (!in_seconds && (fabs(n) < 1e11 || fabs(n) >= 1e13))
        return false;
    *ret_ms = (int64_t)(in_seconds ? n * 1000 : n);
    return true;
}

/* ISO 8601, which may lack the zone, the seconds or the whole time of day. */
static bool read_date(struct pr_slice s, int64_t *ret_ms)
{
    static const char midnight[] = "T00:00:00";
    const size_t date_len = strlen("2027-01-04");
    char text[64];
    uint32_t year;
    int minutes = 0;
    pr_wall t;
    if (s.len < date_len || s.len > 48 || pr_parse_u32(pr_slice_head(s, 4), 9999, &year) != 0 || year == 0)
        return false;
    struct pr_slice zone = pr_slice_from(s, date_len);
    if (zone.len > 0 && pr_upper(zone.ptr[0]) != 'T' && zone.ptr[0] != ' ')
        return false;
    zone = pr_slice_from(zone, zone.len > 0);
    struct pr_slice time = pr_slice_head(zone, 0);
    while (time.len < zone.len && strchr("0123456789:.", zone.ptr[time.len]) != NULL)
        time.len++;
    zone = pr_slice_trim(pr_slice_from(zone, time.len));
    if (zone.len > 0 && !pr_has_iword(PR_SLICE_LIT("Z UTC"), zone) && !read_offset(zone, &minutes))
        return false;
    (void)snprintf(text, sizeof text, "%u%.6sT%.*s%sZ", 2000 + year % CYCLE_YEARS, s.ptr + 4, PR_SLICE_ARG(time),
                   midnight + PR_MIN(1 + time.len, sizeof midnight - 1));
    if (!pr_mail_time_parse(pr_slice_str(text), &t))
        return false;
    *ret_ms = (int64_t)t.ms + ((int64_t)year / CYCLE_YEARS - 2000 / CYCLE_YEARS) * CYCLE_MS - (int64_t)minutes * 60000;
    return true;
}

/* A token is one letter, repeated. */
static void write_token(struct pr_slice token, struct pr_civil c, int offset, struct pr_buf *out)
{
    static const char *const months[] = {"January", "February", "March",     "April",   "May",      "June",
                                         "July",    "August",   "September", "October", "November", "December"};
    static const char *const days[] = {"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"};
    const int numbers[] = {
        token.len == 2 ? c.year % 100 : c.year, c.month, c.day, c.hour, (c.hour + 11) % 12 + 1, c.minute, c.second};
    if (pr_has_word(PR_SLICE_LIT("MMM MMMM ddd dddd"), token))
        pr_buf_printf(out, token.len == 3 ? "%.3s" : "%s", token.ptr[0] == 'M' ? months[c.month - 1] : days[c.weekday]);
    else if (pr_has_word(PR_SLICE_LIT("YY YYYY M MM D DD H HH h hh m mm s ss"), token))
        pr_buf_printf(out, "%0*d", (int)token.len, numbers[pr_slice_find(PR_SLICE_LIT("YMDHhms"), token.ptr[0])]);
    else if (pr_has_word(PR_SLICE_LIT("Z ZZ"), token))
        pr_buf_printf(out, "%c%02d%s%02d", offset < 0 ? '-' : '+', abs(offset) / 60, token.len == 1 ? ":" : "",
                      abs(offset) % 60);
    else
        pr_buf_add(out, pr_slice_eq_str(token, "A") ? pr_slice_str(c.hour < 12 ? "AM" : "PM") : token);
}

const char *pr_handlebars_date(struct pr_slice time, struct pr_slice format, struct pr_slice offset, struct pr_buf *out)
{
    static const char needs_format[] = "a format like \"DD.MM.YYYY HH:mm\", with capitals for the day and the year";
    double n = pr_handlebars_number(time);
    int64_t ms;
    int minutes = 0;
    if (isnan(n) ? !read_date(pr_slice_trim(time), &ms) : !read_unix_time(n, &ms))
        return "a time like 2027-01-04 or 2027-01-04T09:00:00Z, or a Unix time of at least nine digits";
    if (offset.len > 0 && !read_offset(offset, &minutes))
        return "an offset like \"-0800\"";
    if (format.len == 0 || format.len > FORMAT_MAX)
        return needs_format;
    struct pr_civil c = pr_civil_utc((pr_wall){(uint64_t)(ms + (int64_t)minutes * 60000 + CYCLES_ADDED * CYCLE_MS)});
    c.year -= CYCLES_ADDED * CYCLE_YEARS;
    for (size_t len = 1; format.len > 0; format = pr_slice_from(format, len), len = 1) {
        while (len < format.len && format.ptr[len] == format.ptr[0])
            len++;
        if (pr_has_word(PR_SLICE_LIT("dd yy yyyy"), pr_slice_head(format, len)))
            return needs_format;
        write_token(pr_slice_head(format, len), c, minutes, out);
    }
    return NULL;
}
