#include "scheduler/erasure/memory.h"

#include "common/mail/mentions.h"
#include "common/wire/texts.h"
#include "scheduler/erasure/free_text.h"
#include "scheduler/shard/tenure.h"

struct clearing {
    struct match *match;
    struct pr_map tenants; /* by message; only its first event has the tenant */
    struct pr_map erased;  /* the messages that have a masked recipient */
    struct pr_arena arena;
};

static void find_masked(void *found, const char *field, struct pr_slice text)
{
    *(bool *)found |= strcmp(field, "address") == 0 && pr_mail_is_masked(text);
}

static void clear_free_text(struct clearing *c, const struct history_event *e)
{
    bool masked = false;
    if (e->kind == HISTORY_RECEIVED || e->kind == HISTORY_GROUP)
        pr_wire_group_texts(e->text[1], find_masked, &masked);
    if (masked) {
        (void)pr_map_put(&c->erased, e->msg_id, c);
        pr_wire_envelope_texts(e->text[0], sched_clear_field, NULL);
        sched_clear_field(NULL, "message_id", e->text[3]);
    } else if ((e->kind == HISTORY_REPLY || e->kind == HISTORY_WAITING) && pr_map_get(&c->erased, e->msg_id) != NULL) {
        sched_clear_reply(e->text[0], e->code, e->text[1]);
    }
}

static bool on_event(void *data, const struct history_event *e)
{
    struct clearing *c = data;
    bool received = e->kind == HISTORY_RECEIVED;
    if (received)
        (void)pr_map_put(&c->tenants, e->msg_id, pr_arena_cstr(&c->arena, sched_envelope_tenant(e->text[0])));
    const char *tenant = pr_map_get(&c->tenants, e->msg_id);
    const struct match_record record = {tenant == NULL ? OF_NOBODY : OF_TENANT, pr_slice_str(tenant), .at_ms = e->at_ms,
                                        .date_ms = tenure_date_of_message(e->msg_id)};
    bool searched = sched_match_begin(c->match, record);
    for (size_t i = 0; searched && i < HISTORY_TEXTS; i++) {
        if (i == 0 && received)
            pr_wire_envelope_texts(e->text[i], sched_match_mask_field, c->match);
        else if (i == 1 && (received || e->kind == HISTORY_GROUP))
            pr_wire_group_texts(e->text[i], sched_match_mask_field, c->match);
        else
            (void)sched_match_mask(c->match, e->text[i]);
    }
    if (searched)
        clear_free_text(c, e);
    return !sched_match_is_deleted(c->match);
}

void sched_erase_history(struct match *m, struct history *h)
{
    struct clearing c = {.match = m};
    sched_history_edit(h, on_event, &c);
    pr_map_fini(&c.tenants);
    pr_map_fini(&c.erased);
    pr_arena_fini(&c.arena);
}
