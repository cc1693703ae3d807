/* journal_fixture.h - commands whose effects the journal records. Included after <cmocka.h>. */
#ifndef TESTS_UNIT_JOURNAL_JOURNAL_FIXTURE_H
#define TESTS_UNIT_JOURNAL_JOURNAL_FIXTURE_H

#include "scheduler/journal/segment.h"
#include "tests/unit/queue/fsm_fixture.h"

static inline struct cmd journal_on(uint64_t max_bytes)
{
    return (struct cmd){.type = CMD_JOURNAL, .journal = {.op = CMD_JOURNAL_ON, .bytes = max_bytes}};
}

/* Gives the message an envelope and names: NAME.0@d0.example, NAME.1@d0.example ... */
static inline void mail_name(struct mail *m, const char *tenant, const char *name, struct pr_arena *arena)
{
    struct pr_buf b = {0};
    const struct mail_envelope envelope = {.sender = PR_SLICE_LIT("news@shop.example"), .tenant = pr_slice_str(tenant)};
    pr_wire_envelope_encode(&envelope, &b);
    m->cmd.enqueue.envelope = pr_arena_take(arena, &b);
    m->cmd.enqueue.tenant = envelope.tenant;
    for (struct cmd_group *g = m->groups; g < m->groups + m->cmd.enqueue.n_groups; g++) {
        struct mail_rcpt *to = pr_arena_zalloc(arena, g->n_rcpts * sizeof *to);
        for (uint32_t i = 0; i < g->n_rcpts; i++)
            to[i].address = pr_arena_format(arena, "%s.%u@%.*s", name, i, PR_SLICE_ARG(g->domain));
        pr_wire_group_encode(&(struct mail_group){g->domain, to, g->n_rcpts}, &b);
        g->encoded = pr_arena_take(arena, &b);
    }
}

#endif
