#include "deliverer/core/quiet.h"

#include "common/base/alloc.h"

enum { PLACES = 8 }; /* an item is in one of so many places behind its hash */

static uint64_t key_of(const struct dlv_quiet_of *of, bool slow)
{
    uint64_t h = pr_hash(of->destination, pr_hash_u64(of->about + (slow ? MAIL_SILENCE_NR : 0)));
    for (size_t i = 0; i < of->name.len; i++)
        h = pr_hash_u64(h ^ (unsigned char)pr_lower(of->name.ptr[i]));
    return h == 0 ? 1 : h;
}

static size_t place(uint64_t key, size_t i) { return (key + i) % DLV_QUIET_MAX; }

/* DLV_QUIET_MAX: there is none in force. */
static size_t find(const struct dlv_quiet *q, uint64_t key, pr_mono now)
{
    for (size_t i = 0; i < PLACES; i++) {
        const struct dlv_quiet_item *item = &q->items[place(key, i)];
        if (item->key == key && now.ms < item->until.ms)
            return place(key, i);
    }
    return DLV_QUIET_MAX;
}

const struct dlv_quiet_item *dlv_quiet_get(const struct dlv_quiet *q, const struct dlv_quiet_of *of, pr_mono now)
{
    size_t at = find(q, key_of(of, false), now);
    return at == DLV_QUIET_MAX ? NULL : &q->items[at];
}

static bool put(struct dlv_quiet *q, uint64_t key, struct pr_slice rule, pr_mono now, pr_mono until)
{
    struct dlv_quiet_item *to = &q->items[place(key, 0)];
    for (size_t i = 0; i < PLACES && to->key != key; i++) {
        struct dlv_quiet_item *item = &q->items[place(key, i)];
        if (item->key == key || item->until.ms < to->until.ms)
            to = item;
    }
    if (until.ms <= now.ms) {
        if (to->key == key)
            *to = (struct dlv_quiet_item){.key = 0};
        return false;
    }
    bool holds = to->key == key && now.ms < to->until.ms;
    bool known = holds && !pr_mail_silence_is_news(to->until.ms, until.ms, until.ms - now.ms);
    if (known && until.ms <= to->until.ms)
        return false;
    if (!holds)
        *to = (struct dlv_quiet_item){.key = key};
    to->until = until;
    memset(to->rule, 0, sizeof to->rule);
    if (rule.len > 0)
        memcpy(to->rule, rule.ptr, PR_MIN(rule.len, sizeof to->rule - 1));
    return !known;
}

bool dlv_quiet_put(struct dlv_quiet *q, const struct dlv_quiet_of *of, struct pr_slice rule, pr_mono now, pr_mono until)
{
    return put(q, key_of(of, false), rule, now, until);
}

bool dlv_quiet_slow(struct dlv_quiet *q, const struct dlv_quiet_of *of, struct pr_slice rule, pr_mono now, pr_mono until, uint64_t gap_us,
                    bool told)
{
    uint64_t key = key_of(of, true);
    bool news = put(q, key, rule, now, until);
    size_t at = find(q, key, now);
    if (at == DLV_QUIET_MAX)
        return false;
    struct dlv_quiet_item *item = &q->items[at];
    bool first = item->next_us == 0;
    if (first)
        item->next_us = now.ms * 1000 + gap_us;
    item->gap_us = told ? gap_us : PR_MAX(item->gap_us, gap_us);
    if (first && of->about == MAIL_SILENCE_TENANT && dlv_quiet_get(q, of, now) == NULL)
        (void)dlv_quiet_put(q, of, rule, now, pr_mono_add(now, DLV_QUIET_HANDOVER_MS));
    return news;
}

const struct dlv_quiet_item *dlv_quiet_turn(struct dlv_quiet *q, const struct dlv_quiet_of *of, pr_mono now, bool goes, uint64_t *ret_again_ms)
{
    size_t at = find(q, key_of(of, true), now);
    if (at == DLV_QUIET_MAX)
        return NULL;
    struct dlv_quiet_item *item = &q->items[at];
    uint64_t now_us = now.ms * 1000;
    if (now_us >= item->next_us) {
        if (goes) /* one that comes late does not delay the next, as long as it is within its turn */
            item->next_us = (now_us - item->next_us < item->gap_us ? item->next_us : now_us) + item->gap_us;
        return NULL;
    }
    item->line_us = PR_MIN(PR_MAX(item->line_us + item->gap_us, item->next_us), item->until.ms * 1000);
    *ret_again_ms = (item->line_us - now_us) / 1000 + 1;
    return item;
}
