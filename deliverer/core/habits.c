#include "deliverer/core/habits.h"

#include <string.h>

static const struct dlv_habit *habits_find(const struct dlv_habits *h, const struct in6_addr *addr, uint16_t port)
{
    for (size_t i = 0; i < DLV_HABITS_MAX; i++)
        if (h->items[i].of.port == port && memcmp(&h->items[i].of.addr, addr, sizeof *addr) == 0)
            return &h->items[i];
    return NULL;
}

static struct dlv_habit *get(struct dlv_habits *h, const struct in6_addr *addr, uint16_t port)
{
    const struct dlv_habit *known = habits_find(h, addr, port);
    struct dlv_habit *item = known != NULL ? &h->items[known - h->items] : &h->items[h->next++ % DLV_HABITS_MAX];
    if (known == NULL)
        *item = (struct dlv_habit){.of = {*addr, port}};
    return item;
}

unsigned dlv_habits_without(const struct dlv_habits *h, const struct in6_addr *addr, uint16_t port, pr_mono now)
{
    const struct dlv_habit *item = habits_find(h, addr, port);
    return item == NULL || now.ms >= item->until.ms ? 0 : item->without;
}

void dlv_habits_refuses(struct dlv_habits *h, const struct in6_addr *addr, uint16_t port, unsigned caps, pr_mono now)
{
    struct dlv_habit *item = get(h, addr, port);
    item->without = caps;
    item->until = pr_mono_add(now, DLV_HABIT_MS);
}

void dlv_habits_agreed(struct dlv_habits *h, const struct in6_addr *addr, uint16_t port, pr_mono now)
{
    get(h, addr, port)->agreed_until = pr_mono_add(now, DLV_AGREED_MS);
}

bool dlv_habits_agree(const struct dlv_habits *h, const struct in6_addr *addr, uint16_t port, pr_mono now)
{
    const struct dlv_habit *item = habits_find(h, addr, port);
    return item != NULL && now.ms < item->agreed_until.ms;
}

void dlv_habits_note_tls(struct dlv_habits *h, const struct in6_addr *addr, uint16_t port, bool broke)
{
    if (broke || habits_find(h, addr, port) != NULL)
        get(h, addr, port)->breaks_tls = broke;
}

bool dlv_habits_take_broken_tls(struct dlv_habits *h, const struct in6_addr *addr, uint16_t port)
{
    const struct dlv_habit *item = habits_find(h, addr, port);
    bool broke = item != NULL && item->breaks_tls;
    dlv_habits_note_tls(h, addr, port, false);
    return broke;
}
