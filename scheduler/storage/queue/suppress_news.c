#include "scheduler/storage/queue/suppress_news.h"

#include <string.h>

#include "common/mail/suppression.h"

uint16_t pr_suppress_slot(struct pr_slice address, struct pr_buf *scratch)
{
    pr_buf_clear(scratch);
    pr_mail_suppression_address(address, scratch);
    return (uint16_t)pr_hash(pr_buf_slice(scratch), 0);
}

void pr_suppress_news_add(struct suppress_news *news, struct pr_slice address, struct pr_buf *scratch)
{
    news->version++;
    if (address.len > 0)
        news->slots[news->n++ % SUPPRESS_NEWS_KEPT] = pr_suppress_slot(address, scratch);
}

void pr_suppress_news_all(struct suppress_news *news)
{
    news->version++;
    news->n += SUPPRESS_NEWS_KEPT + 1;
}

bool pr_suppress_news_take(const struct suppress_news *news, uint64_t *seen, uint8_t bits[SUPPRESS_SLOTS / 8])
{
    uint64_t count = news->n - *seen;
    if (count > SUPPRESS_NEWS_KEPT)
        memset(bits, 0xff, SUPPRESS_SLOTS / 8);
    for (uint64_t i = 0; count <= SUPPRESS_NEWS_KEPT && i < count; i++) {
        uint16_t slot = news->slots[(*seen + i) % SUPPRESS_NEWS_KEPT];
        bits[slot / 8] |= (uint8_t)(1U << slot % 8);
    }
    *seen = news->n;
    return count > 0;
}
