/* When the messages of a request may leave, by when they must arrive, and how urgent they are (common/mail/timing.h). */
#include "common/conf/parse/value.h"
#include "ingress/inject/inject_members.h"

enum { LIFETIME_MAX_S = 100 * 86400 }; /* as queue.lifetime */

static bool read_time(struct inject_request *r, const char *name, struct pr_slice text, pr_wall *ret)
{
    return text.len == 0 || pr_mail_time_parse(text, ret) ||
           ing_inject_fail(r, 422, "%s must be a time like 2027-01-04T09:00:00Z or 2027-01-04T10:00:00+01:00 (in a query, + is %%2B)", name);
}

static bool read_interval(struct inject_request *r, const char *name, struct pr_slice text, uint32_t *ret_s)
{
    return text.len == 0 || pr_parse_u32(text, MAIL_SECONDS_MAX, ret_s) == 0 || ing_inject_fail(r, 422, "%s must be a whole number of seconds", name);
}

static bool read_deadline(struct inject_request *r, const struct pr_slice *v, struct mail_timing_wish *w)
{
    struct pr_slice late = v[INJECT_IF_LATE];
    pr_wall by = {0};
    uint32_t within_s = 0;
    if (v[INJECT_DELIVER_BY].len == 0 && v[INJECT_DELIVER_WITHIN].len == 0)
        return late.len == 0 || ing_inject_fail(r, 422, "if_late needs deliver_by or deliver_within");
    if (v[INJECT_DELIVER_BY].len > 0 && v[INJECT_DELIVER_WITHIN].len > 0)
        return ing_inject_fail(r, 422, "either deliver_by or deliver_within");
    if (late.len > 0 && !pr_slice_eq_str(late, "return") && !pr_slice_eq_str(late, "notify"))
        return ing_inject_fail(r, 422, "if_late must be return or notify");
    if (!read_time(r, "deliver_by", v[INJECT_DELIVER_BY], &by) || !read_interval(r, "deliver_within", v[INJECT_DELIVER_WITHIN], &within_s))
        return false;
    w->by_mode = pr_slice_eq_str(late, "notify") ? MAIL_BY_NOTIFY : MAIL_BY_RETURN;
    w->by_ms = by.ms != 0 ? (int64_t)by.ms - (int64_t)r->limits.now.ms : (int64_t)within_s * 1000;
    return true;
}

/* Seconds, like the other intervals of a request, or a duration, like queue.lifetime. */
static bool read_lifetime(struct inject_request *r, struct pr_slice text)
{
    struct conf_fault fault = {0};
    uint64_t us = 0;
    if (text.len > 0 && pr_parse_u32(text, LIFETIME_MAX_S, &r->lifetime_s) != 0)
        r->lifetime_s = pr_conf_parse_duration(text, &us, &fault) == 0 && us / 1000000 <= LIFETIME_MAX_S ? (uint32_t)(us / 1000000) : 0;
    pr_conf_fault_fini(&fault);
    return text.len == 0 || r->lifetime_s > 0 ||
           ing_inject_fail(r, 422, "lifetime must be a number of seconds, or a duration like 10m, from 1s to 100d");
}

bool ing_inject_read_timing(struct inject_request *r, const struct pr_slice v[INJECT_TIMING_NR])
{
    struct mail_timing_wish w = {0};
    if (!read_time(r, "release_at", v[INJECT_RELEASE_AT], &w.hold_until) ||
        !read_interval(r, "release_in", v[INJECT_RELEASE_IN], &w.hold_for_s) || !read_deadline(r, v, &w) ||
        !read_lifetime(r, v[INJECT_LIFETIME]))
        return false;
    if (v[INJECT_PRIORITY].len > 0 && !pr_mail_priority_parse(v[INJECT_PRIORITY], &w))
        return ing_inject_fail(r, 422, "priority must be a whole number from -9 to 9");
    enum mail_timing_fault fault = pr_mail_timing_make(&w, &r->limits.timing, r->limits.now, &r->timing);
    r->timing.local = w.by_mode != MAIL_BY_NONE; /* hardly any receiver offers DELIVERBY */
    return fault == MAIL_TIMING_OK || ing_inject_fail(r, 422, "%s", pr_mail_timing_faults[fault]);
}
