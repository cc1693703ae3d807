#include "common/net/dns/dns_pace.h"

#include "common/base/alloc.h"

enum { LEAST_PER_S = 32, FEW_LOSSES = 4, BURST_MS = 50, CAREFUL_MS = 10000, FORGET_MS = 20000 };

static void review(struct dns_pace *p, uint64_t now_ms)
{
    const struct dns_second s = p->second;
    if (now_ms - s.began_ms < 1000)
        return;
    p->second = (struct dns_second){.began_ms = now_ms};
    unsigned many = PR_MAX(s.answered / 32, (unsigned)FEW_LOSSES);
    bool many_unanswered = s.sent >= LEAST_PER_S / 2 && s.answered <= s.sent - s.sent / 8;
    if (many_unanswered && s.lost >= many)
        p->lossy_ms = s.began_ms;
    if (many_unanswered && s.lost_since_cut >= many) {
        p->per_s = PR_MAX(s.answered, (unsigned)LEAST_PER_S);
        p->cut_ms = now_ms;
    } else if (now_ms - p->lossy_ms >= CAREFUL_MS) {
        p->per_s += p->per_s / 2;
    } else if (!many_unanswered) {
        p->per_s += p->per_s / 16;
    }
    if (now_ms - p->lossy_ms >= FORGET_MS)
        p->per_s = 0;
}

bool pr_dns_pace_take(struct dns_pace *p, uint64_t now_ms, uint64_t ahead_ms)
{
    review(p, now_ms);
    if (p->next_us > 1000 * (now_ms + BURST_MS + ahead_ms))
        return false;
    p->next_us = p->per_s == 0 ? 0 : PR_MAX(p->next_us, 1000 * now_ms) + 1000000 / p->per_s;
    p->second.sent++;
    return true;
}

void pr_dns_pace_answered(struct dns_pace *p, uint64_t now_ms, uint64_t lost_ms)
{
    review(p, now_ms);
    p->second.answered++;
    p->second.lost += lost_ms != 0;
    p->second.lost_since_cut += lost_ms > p->cut_ms;
}
