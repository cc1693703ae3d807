#include "scheduler/core/warmup.h"

#include <string.h>

#include "common/base/alloc.h"

enum { VERSION = 1, OLD_GIFT = 16 /* older versions append so many octets for each shard; `lent` includes what they say */ };

/* The state of warmup_volume.h follows this mark, which no shard's number resembles. Older versions take both for gifts,
 * and skip them. */
static const uint64_t volume_mark = UINT64_MAX - 1;

bool sched_warmup_turn(struct warmup_record *r, uint64_t first_day, pr_wall now)
{
    uint64_t today = now.ms / warmup_day_ms;
    bool other = first_day != r->first_day, later = today > r->day;
    if (!other && !later && today + 1 >= r->day)
        return false;
    if (later || today + 1 < r->day)
        *r = (struct warmup_record){
            .first_day = r->first_day, .day = today, .repeated = r->repeated + (later && r->bad && r->day >= r->first_day)};
    if (other) {
        r->first_day = first_day;
        r->repeated = 0;
    }
    return true;
}

uint64_t sched_warmup_step(const struct warmup_record *r)
{
    return r->day < r->first_day ? 0 : r->day - r->first_day + 1 - PR_MIN(r->repeated, r->day - r->first_day);
}

uint64_t sched_warmup_budget(const struct warmup_record *r, const unsigned *days, size_t n_days)
{
    uint64_t step = sched_warmup_step(r);
    return step == 0 ? 0 : step > n_days ? UINT64_MAX : days[step - 1];
}

bool sched_warmup_spoil(struct warmup_record *r, struct pr_slice why)
{
    if (r->bad)
        return false;
    why = pr_slice_head(why, WARMUP_WHY_MAX);
    r->bad = true;
    if (why.len > 0)
        memcpy(r->why, why.ptr, why.len);
    r->why[why.len] = '\0';
    return true;
}

void sched_warmup_encode(const struct warmup_record *r, struct pr_buf *out)
{
    pr_buf_le32(out, VERSION);
    pr_buf_le64(out, r->first_day);
    pr_buf_le64(out, r->day);
    pr_buf_le64(out, r->lent);
    pr_buf_le64(out, r->repeated);
    pr_buf_char(out, r->bad);
    pr_buf_len16(out, pr_slice_str(r->why));
    pr_buf_le64(out, volume_mark | r->by_volume);
    pr_buf_le64(out, r->active_day);
    for (int c = 0; c < MAIL_CLASS_NR; c++) {
        pr_buf_le64(out, r->accepted[c]);
        pr_buf_le64(out, r->recent[c]);
    }
}

static int decode_volume(struct pr_slice in, struct warmup_record *r)
{
    uint64_t mark;
    r->active_day = r->day;
    if (pr_get_le64(&in, &mark) != 0 || mark < volume_mark)
        return 0;
    r->by_volume = mark != volume_mark;
    PR_TRY(pr_get_le64(&in, &r->active_day));
    for (int c = 0; c < MAIL_CLASS_NR; c++) {
        PR_TRY(pr_get_le64(&in, &r->accepted[c]));
        PR_TRY(pr_get_le64(&in, &r->recent[c]));
    }
    return 0;
}

int sched_warmup_decode(struct pr_slice in, struct warmup_record *ret)
{
    uint32_t version;
    uint8_t bad;
    struct pr_slice why;
    struct warmup_record r = {0};
    if (pr_get_le32(&in, &version) != 0)
        return PR_EPARSE;
    if (version != VERSION)
        return PR_EVERSION;
    if (pr_get_le64(&in, &r.first_day) != 0 || pr_get_le64(&in, &r.day) != 0 || pr_get_le64(&in, &r.lent) != 0 ||
        pr_get_le64(&in, &r.repeated) != 0 || pr_get_u8(&in, &bad) != 0 || bad > 1 ||
        pr_get_len16(&in, &why) != 0 || why.len > WARMUP_WHY_MAX)
        return PR_EPARSE;
    r.bad = bad != 0;
    if (why.len > 0)
        memcpy(r.why, why.ptr, why.len);
    if (in.len % OLD_GIFT != 0 || decode_volume(in, &r) != 0)
        return PR_EPARSE;
    *ret = r;
    return 0;
}
