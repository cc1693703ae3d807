/* SendGrid's formatDate. */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/handlebars/tree.h"
#include "common/mail/timing.h"

/* A number is a Unix time: in seconds up to the year 5138, and in milliseconds beyond. A date may lack time or zone. */
static bool read_time(struct hb_value v, pr_wall *ret)
{
    static const char rest[] = "0000-00-00T00:00:00Z";
    char text[48];
    double n = v.type == HB_NUMBER ? v.number : pr_handlebars_number(v.text);
    if (n >= 0 && n < 1e14) {
        ret->ms = (uint64_t)(n < 1e11 ? n * 1000 : n);
        return true;
    }
    if (v.text.len < strlen("2027-01-04") || v.text.len > sizeof text - 2)
        return false;
    (void)snprintf(text, sizeof text, "%.*s%s", PR_SLICE_ARG(v.text), rest + PR_MIN(v.text.len, sizeof rest - 2));
    text[strlen("2027-01-04")] = 'T';
    return pr_mail_time_parse(v.text, ret) || pr_mail_time_parse(pr_slice_str(text), ret);
}

static bool read_offset(struct pr_slice s, int *ret_minutes)
{
    uint32_t hours, minutes;
    if (s.len < 5 || s.len != (s.ptr[3] == ':' ? 6 : 5) || (s.ptr[0] != '+' && s.ptr[0] != '-') ||
        pr_parse_u32(pr_slice(s.ptr + 1, 2), 23, &hours) != 0 ||
        pr_parse_u32(pr_slice_from(s, s.len - 2), 59, &minutes) != 0)
        return false;
    *ret_minutes = (int)(hours * 60 + minutes) * (s.ptr[0] == '-' ? -1 : 1);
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

bool pr_handlebars_date(struct hb_value time, struct pr_slice format, struct pr_slice offset, struct pr_buf *out)
{
    pr_wall t;
    int minutes = 0;
    if (!read_time(time, &t) || (offset.len > 0 && !read_offset(offset, &minutes)))
        return false;
    int64_t local_ms = (int64_t)t.ms + (int64_t)minutes * 60000;
    for (size_t n = 1; local_ms >= 0 && format.len > 0; format = pr_slice_from(format, n), n = 1) {
        while (n < format.len && format.ptr[n] == format.ptr[0])
            n++;
        write_token(pr_slice_head(format, n), pr_civil_utc((pr_wall){(uint64_t)local_ms}), minutes, out);
    }
    return local_ms >= 0;
}
