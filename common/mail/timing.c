#include "common/mail/timing.h"

#include "common/base/alloc.h"

const char *const pr_mail_timing_faults[MAIL_TIMING_FAULT_NR] = {
    [MAIL_TIMING_OK] = "",
    [MAIL_TIMING_TWO_RELEASES] = "Give the release as an interval or as a time, not both",
    [MAIL_TIMING_TOO_FAR] = "The release is further ahead than this server allows",
    [MAIL_TIMING_PAST] = "The deadline of a message that is to be returned must be in the future",
    [MAIL_TIMING_TOO_SOON] = "The deadline is closer than this server allows",
    [MAIL_TIMING_CROSSED] = "The deadline must be later than the release",
};

/* ---- RFC 3339 ---- */

/* Takes a number of exactly so many digits, and then the sign `end` unless that is NUL. */
static bool take_digits(struct pr_slice *s, size_t digits, uint32_t max, char end, uint32_t *ret)
{
    size_t len = digits + (end != '\0');
    if (s->len < len || pr_parse_u32(pr_slice_head(*s, digits), max, ret) != 0 || (end != '\0' && pr_upper(s->ptr[digits]) != end))
        return false;
    *s = pr_slice_from(*s, len);
    return true;
}

static bool is_leap(uint32_t year) { return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0); }

static uint32_t days_in(uint32_t year, uint32_t month)
{
    static const unsigned char days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    return days[month - 1] + (uint32_t)(month == 2 && is_leap(year));
}

static int64_t days_before(uint32_t year, uint32_t month)
{
    enum { BEFORE_1970 = 719162 };
    int64_t y = (int64_t)year - 1, days = y * 365 + y / 4 - y / 100 + y / 400 - BEFORE_1970;
    for (uint32_t m = 1; m < month; m++)
        days += days_in(year, m);
    return days;
}

static bool take_fraction(struct pr_slice *s, uint32_t *ret_ms)
{
    size_t n = 1;
    *ret_ms = 0;
    if (s->len == 0 || s->ptr[0] != '.')
        return true;
    for (uint32_t worth = 100; n < s->len && pr_is_digit(s->ptr[n]); n++, worth /= 10)
        *ret_ms += worth * (uint32_t)(s->ptr[n] - '0');
    *s = pr_slice_from(*s, n);
    return n > 1;
}

static bool read_offset(struct pr_slice s, int64_t *ret_minutes)
{
    uint32_t hours, minutes;
    *ret_minutes = 0;
    if (pr_slice_ieq_str(s, "Z"))
        return true;
    if (s.len != 6 || (s.ptr[0] != '+' && s.ptr[0] != '-'))
        return false;
    int64_t sign = s.ptr[0] == '-' ? -1 : 1;
    s = pr_slice_from(s, 1);
    if (!take_digits(&s, 2, 23, ':', &hours) || !take_digits(&s, 2, 59, '\0', &minutes))
        return false;
    *ret_minutes = sign * (hours * 60 + minutes);
    return true;
}

bool pr_mail_time_parse(struct pr_slice s, pr_wall *ret)
{
    uint32_t year, month, day, hour, minute, second, ms;
    int64_t offset;
    if (!take_digits(&s, 4, 9999, '-', &year) || !take_digits(&s, 2, 12, '-', &month) || !take_digits(&s, 2, 31, 'T', &day) ||
        !take_digits(&s, 2, 23, ':', &hour) || !take_digits(&s, 2, 59, ':', &minute) || !take_digits(&s, 2, 60, '\0', &second) ||
        !take_fraction(&s, &ms) || !read_offset(s, &offset) || year == 0 || month == 0 || day == 0 || day > days_in(year, month))
        return false;
    int64_t minutes = ((days_before(year, month) + day - 1) * 24 + hour) * 60 + minute - offset;
    int64_t t = (minutes * 60 + second) * 1000 + ms;
    if (t < 1000 || (uint64_t)t >= MAIL_TIME_MAX_MS)
        return false;
    ret->ms = (uint64_t)t;
    return true;
}

void pr_mail_time_format(pr_wall t, struct pr_buf *out)
{
    struct pr_civil c = pr_civil_utc(t);
    pr_buf_printf(out, "%04d-%02d-%02dT%02d:%02d:%02dZ", c.year, c.month, c.day, c.hour, c.minute, c.second);
}

/* ---- parameters of MAIL ---- */

static bool read_seconds(struct pr_slice s, uint32_t *ret) { return s.len <= 9 && pr_parse_u32(s, MAIL_SECONDS_MAX, ret) == 0; }

bool pr_mail_hold_for_parse(struct pr_slice value, struct mail_timing_wish *w)
{
    return read_seconds(value, &w->hold_for_s) && value.ptr[0] != '0';
}

bool pr_mail_by_parse(struct pr_slice value, struct mail_timing_wish *w)
{
    struct pr_slice mode, time = pr_slice_cut(value, ';', &mode);
    bool minus = time.len > 0 && time.ptr[0] == '-', sign = minus || (time.len > 0 && time.ptr[0] == '+');
    uint32_t seconds;
    if (!read_seconds(pr_slice_from(time, sign), &seconds) || mode.len == 0)
        return false;
    w->by_ms = (int64_t)seconds * (minus ? -1000 : 1000);
    w->by_mode = pr_upper(mode.ptr[0]) == 'R' ? MAIL_BY_RETURN : pr_upper(mode.ptr[0]) == 'N' ? MAIL_BY_NOTIFY : MAIL_BY_NONE;
    w->trace = pr_slice_ieq_str(pr_slice_from(mode, 1), "T");
    return w->by_mode != MAIL_BY_NONE && (mode.len == 1 || w->trace);
}

bool pr_mail_priority_parse(struct pr_slice value, struct mail_timing_wish *w)
{
    bool minus = value.len > 0 && value.ptr[0] == '-';
    if (value.len != 1u + minus || !pr_is_digit(value.ptr[minus]) || (minus && value.ptr[1] == '0'))
        return false;
    w->priority = (value.ptr[minus] - '0') * (minus ? -1 : 1);
    return true;
}

enum mail_timing_fault pr_mail_timing_make(const struct mail_timing_wish *w, const struct mail_timing_limits *limits, pr_wall now,
                                           struct mail_timing *ret)
{
    *ret = (struct mail_timing){.release = w->hold_for_s > 0 ? pr_wall_add(now, (uint64_t)w->hold_for_s * 1000) : w->hold_until,
                                .hold_for_s = w->hold_for_s,
                                .by_mode = w->by_mode,
                                .trace = w->trace,
                                .priority = w->priority};
    if (w->hold_for_s > 0 && w->hold_until.ms != 0)
        return MAIL_TIMING_TWO_RELEASES;
    if (ret->release.ms > now.ms + limits->release_max_ms)
        return MAIL_TIMING_TOO_FAR;
    if (w->by_mode == MAIL_BY_NONE)
        return MAIL_TIMING_OK;
    ret->by.ms = PR_MIN((uint64_t)PR_MAX((int64_t)now.ms + w->by_ms, (int64_t)1), (uint64_t)MAIL_TIME_MAX_MS);
    if (w->by_mode == MAIL_BY_RETURN && w->by_ms <= 0)
        return MAIL_TIMING_PAST;
    if (w->by_mode == MAIL_BY_RETURN && (uint64_t)w->by_ms < limits->by_min_ms)
        return MAIL_TIMING_TOO_SOON;
    return ret->release.ms >= ret->by.ms ? MAIL_TIMING_CROSSED : MAIL_TIMING_OK;
}

struct pr_slice pr_mail_priority_class(int priority)
{
    return pr_slice_str(priority == 0 ? "" : pr_mail_class_names[priority > 0 ? MAIL_CLASS_TRANSACTIONAL : MAIL_CLASS_BULK]);
}

static struct pr_slice next_word(struct pr_slice *s)
{
    size_t n = 0;
    while (s->len > 0 && (s->ptr[0] <= ' ' || s->ptr[0] == ','))
        *s = pr_slice_from(*s, 1);
    while (n < s->len && s->ptr[n] > ' ' && s->ptr[n] != ',')
        n++;
    struct pr_slice word = pr_slice_head(*s, n);
    *s = pr_slice_from(*s, n);
    return word;
}

/* RFC 5322 4.3. Empty: the name is not known. */
static struct pr_slice named_zone(struct pr_slice name)
{
    static const char *const zones[][2] = {{"UT", "+0000"},  {"UTC", "+0000"}, {"GMT", "+0000"}, {"Z", "+0000"},
                                           {"EDT", "-0400"}, {"EST", "-0500"}, {"CDT", "-0500"}, {"CST", "-0600"},
                                           {"MDT", "-0600"}, {"MST", "-0700"}, {"PDT", "-0700"}, {"PST", "-0800"}};
    for (size_t i = 0; i < PR_ARRAY_LEN(zones); i++)
        if (pr_slice_ieq_str(name, zones[i][0]))
            return pr_slice_str(zones[i][1]);
    return PR_SLICE_LIT("");
}

bool pr_mail_date_parse(struct pr_slice value, bool any_zone, pr_wall *ret)
{
    static const char *const months[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                         "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    struct pr_slice day = next_word(&value);
    if (day.len > 0 && pr_is_alpha(day.ptr[0]))
        day = next_word(&value);
    struct pr_slice name = next_word(&value);
    struct pr_slice year = next_word(&value);
    struct pr_slice clock = next_word(&value);
    struct pr_slice zone = next_word(&value);
    size_t month = 0;
    while (month < PR_ARRAY_LEN(months) && !pr_slice_ieq_str(name, months[month]))
        month++;
    zone = zone.len == 5 ? zone : named_zone(zone);
    if (zone.len == 0 && !any_zone)
        return false;
    zone = zone.len == 0 ? PR_SLICE_LIT("+0000") : zone;
    struct pr_buf text = {0};
    pr_buf_printf(&text, "%.*s-%02zu-%s%.*sT%.*s%s%.*s:%.*s", PR_SLICE_ARG(year), month + 1, day.len == 1 ? "0" : "",
                  PR_SLICE_ARG(day), PR_SLICE_ARG(clock), clock.len == 5 ? ":00" : "", 3, zone.ptr, 2, zone.ptr + 3);
    bool valid = pr_mail_time_parse(pr_buf_slice(&text), ret);
    pr_buf_fini(&text);
    return valid;
}
