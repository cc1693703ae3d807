#include "common/mail/gather.h"

#include "common/base/alloc.h"

static size_t count_rcpts(const struct mail_envelope *e)
{
    size_t n = 0;
    for (size_t g = 0; g < e->n_groups; g++)
        n += e->groups[g].n_rcpts;
    return n;
}

size_t pr_mail_envelope_separate(struct mail_envelope *e, size_t most, struct pr_arena *arena)
{
    size_t n = count_rcpts(e);
    if (n == e->n_groups || n > most)
        return n;
    struct mail_group *groups = pr_arena_alloc(arena, n * sizeof *groups), *next = groups;
    for (size_t g = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++)
            *next++ = (struct mail_group){.domain = e->groups[g].domain, .rcpts = &e->groups[g].rcpts[i], .n_rcpts = 1};
    e->groups = groups;
    e->n_groups = n;
    return n;
}

struct mail_rcpt *pr_mail_envelope_rcpts(const struct mail_envelope *e, size_t more, struct pr_arena *arena, size_t *ret_n)
{
    struct mail_rcpt *all = pr_arena_alloc(arena, (count_rcpts(e) + more + 1) * sizeof *all);
    *ret_n = 0;
    for (size_t g = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++)
            all[(*ret_n)++] = e->groups[g].rcpts[i];
    return all;
}

void pr_mail_envelope_gather(struct mail_envelope *e, struct pr_slice domain, struct pr_arena *arena)
{
    size_t n;
    struct mail_rcpt *all = pr_mail_envelope_rcpts(e, 0, arena, &n);
    struct mail_group *groups = pr_arena_alloc(arena, (n / MAIL_GROUP_RCPTS_MAX + 1) * sizeof *groups);
    e->n_groups = 0;
    e->groups = groups;
    for (size_t at = 0; at < n; at += MAIL_GROUP_RCPTS_MAX)
        groups[e->n_groups++] =
            (struct mail_group){.domain = domain, .rcpts = all + at, .n_rcpts = PR_MIN(n - at, (size_t)MAIL_GROUP_RCPTS_MAX)};
}
