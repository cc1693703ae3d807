#include "common/mail/silence.h"

enum { SAME_MIN_MS = 500, SAME_MAX_MS = 60000, SAME_PART = 8 };

const char *const pr_mail_silences[MAIL_SILENCE_NR] = {"source", "site", "sender", "tenant", "dkim", "recipient", "alert",
                                                       "domain", "campaign", "forwarded"};
const char *const pr_mail_heeds[MAIL_HEED_NR] = {"wait", "slow", "other_source"};

void pr_mail_silence_of_domain(struct pr_slice domain, struct pr_slice source, struct pr_buf *out)
{
    pr_buf_add(out, domain);
    if (source.len > 0)
        pr_buf_char(out, '/');
    pr_buf_add(out, source);
}

bool pr_mail_heed_is_valid(uint32_t about, uint32_t how, uint64_t rate_count, uint64_t rate_per_ms)
{
    const uint64_t most = 1ULL << 40; /* so that it can be doubled and shared out */
    if (how == MAIL_HEED_SLOW)
        return about < MAIL_SILENCE_NR && about != MAIL_SILENCE_RECIPIENT && about != MAIL_SILENCE_ALERT &&
               rate_count > 0 && rate_count < most && rate_per_ms > 0 && rate_per_ms < most;
    return how == MAIL_HEED_MOVE ? about == MAIL_SILENCE_SOURCE || about == MAIL_SILENCE_DOMAIN
                                 : how == MAIL_HEED_WAIT && about < MAIL_SILENCE_NR;
}

bool pr_mail_silence_is_news(uint64_t until_before_ms, uint64_t until_ms, uint64_t for_ms)
{
    uint64_t same = for_ms / SAME_PART;
    same = same < SAME_MIN_MS ? SAME_MIN_MS : same > SAME_MAX_MS ? SAME_MAX_MS : same;
    return until_ms > until_before_ms && until_ms - until_before_ms > same;
}
