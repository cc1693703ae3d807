/* charging.c - whose failure it is, while bystanders watch. The evidence is the program's own
 * (deliverer/core/charges.h); lanes use it as deliverer/shell/connect/charging.c does. A sink's 451 stands for a
 * failure that may be the host's own, its 421 for a block of our source. */
#include "bystander.h"
#include "deliverer.h"

enum { BLOCK_MS = 60000, BLOCK_DOMAINS = 3 };

void lane_job_traits(struct lane_job *j, struct pr_slice envelope)
{
    struct mail_envelope e;
    if (pr_wire_envelope_decode(pr_arena_dup(&j->arena, envelope), &j->arena, &e) != 0)
        broken("an envelope cannot be decoded");
    j->traits = (struct blame_mail){{
        [BLAME_RECIPIENT] = pr_blame_value(j->group.rcpts[0].address),
        [BLAME_MESSAGE] = pr_hash_u64(pr_hash_u64(j->core.ref.msg_id) + j->core.shard) | 2,
        [BLAME_DOMAIN] = pr_blame_value(j->group.domain),
        [BLAME_CAMPAIGN] = pr_blame_value(e.campaign),
        [BLAME_SENDER] = pr_blame_value(e.sender),
        [BLAME_AUTHOR] = pr_blame_value(pr_slice_from(e.sender, pr_slice_rfind(e.sender, '@') + 1)),
        [BLAME_TENANT] = pr_blame_value(e.tenant),
    }};
}

static uint64_t place_of(const struct lane_job *j)
{
    return dlv_charges_place(dlv_dest_name(j->core.dest), dlv_dest_pool(j->core.dest));
}

static struct pr_slice name_of(struct lane_job *j)
{
    struct pr_buf text = {0};
    pr_mail_silence_of_domain(j->group.domain, dlv_dest_pool(j->core.dest), &text);
    struct pr_slice name = pr_arena_dup(&j->arena, pr_buf_slice(&text));
    pr_buf_fini(&text);
    return name;
}

bool lane_pauses(struct lane *l, struct lane_job *j)
{
    struct dlv_quiet_of of = {MAIL_SILENCE_DOMAIN, name_of(j), dlv_dest_name(j->core.dest)};
    const struct dlv_quiet_item *q = dlv_quiet_get(&l->quiet, &of, now_of(l));
    j->again_ms = q != NULL
                      ? q->until.ms - now_of(l).ms
                      : dlv_charges_pause(l->charges, place_of(j), &j->traits, j->core.conn != NULL, now_of(l)).ms;
    return j->again_ms > 0;
}

static enum blame_trait blocked(struct lane *l, struct lane_job *j)
{
    const struct dlv_claim claim = {1, BLOCK_MS, true, true, 1, BLOCK_DOMAINS};
    enum blame_trait charged = dlv_charges_refused(l->charges, place_of(j), &j->traits, &claim, now_of(l));
    if (charged == BLAME_PLACE)
        lane_hear(l, j->core.dest, MAIL_SILENCE_SOURCE, dlv_dest_pool(j->core.dest));
    else if (charged == BLAME_DOMAIN)
        lane_hear(l, j->core.dest, MAIL_SILENCE_DOMAIN, name_of(j));
    return charged;
}

bool lane_charge(struct lane *l, struct lane_job *j)
{
    const struct dlv_result *r = &j->results[0];
    if (l->w->bystander == NULL || r->code == 0)
        return false;
    if (r->code != 451 && r->code != 421) {
        dlv_charges_answered(l->charges, place_of(j), &j->traits, r->code == 250, j->started, now_of(l));
        return false;
    }
    enum blame_trait charged =
        r->code == 421 ? blocked(l, j) : dlv_charges_failed(l->charges, place_of(j), &j->traits, now_of(l));
    j->scope = charged == BLAME_PLACE ? MAIL_SCOPE_SITE : MAIL_SCOPE_MESSAGE;
    return charged != BLAME_PLACE;
}
