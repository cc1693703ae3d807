#include "scheduler/erasure/match.h"

#include "common/mail/mentions.h"
#include "common/pack/pack.h"
#include "common/wire/texts.h"

#define ALL_TENANTS PR_SLICE_LIT("*")

void sched_match_fini(struct match *m)
{
    pr_map_fini(&m->people);
    pr_map_fini(&m->tenants);
    pr_map_fini(&m->scopes);
    pr_buf_fini(&m->subject);
    pr_arena_fini(&m->arena);
    *m = (struct match){0};
}

struct order *sched_match_add(struct match *m, const struct pr_row *row, uint64_t tenure_ms)
{
    const struct wire_erasure *e = &row->erasure;
    struct order *o = pr_arena_alloc(&m->arena, sizeof *o);
    *o = (struct order){.next = m->orders,
                        .name = pr_arena_dup(&m->arena, row->name),
                        .subject = pr_arena_dup(&m->arena, e->subject),
                        .tenant = pr_arena_dup(&m->arena, e->tenant),
                        .flags = e->flags,
                        .until_ms = e->until_ms};
    if ((o->flags & ERASURE_BY_TENANT) != 0 && tenure_ms <= o->until_ms)
        o->since_ms = tenure_ms;
    m->orders = o;
    if ((o->flags & ERASURE_OF_TENANT) != 0) {
        o->same = pr_map_put_str(&m->tenants, o->tenant, o);
    } else {
        o->same = pr_map_put_str(&m->people, o->subject, o);
        (void)pr_map_put_str(&m->scopes, o->tenant.len > 0 ? o->tenant : ALL_TENANTS, o);
    }
    return o;
}

bool sched_match_count(struct match *m, enum erasure_count what, uint64_t n)
{
    bool any = m->hits != NULL;
    for (; m->hits != NULL; m->hits = m->hits->next_hit) {
        m->hits->hit = false;
        m->hits->counts[what] += n;
    }
    return any;
}

bool sched_match_begin(struct match *m, struct match_record record)
{
    (void)sched_match_count(m, ERASED_EVENTS, 0);
    m->record = record;
    if (record.owner != OF_TENANT)
        return sched_match_has_people(m);
    return pr_map_get_str(&m->scopes, ALL_TENANTS) != NULL ||
           (record.tenant.len > 0 && pr_map_get_str(&m->scopes, record.tenant) != NULL);
}

static bool applies(const struct order *o, const struct match_record *r)
{
    if (r->at_ms > o->until_ms || (r->date_ms != 0 && r->date_ms < o->since_ms))
        return false;
    switch (r->owner) {
    case OF_TENANT:
        return o->tenant.len == 0 || pr_slice_eq(o->tenant, r->tenant);
    case OF_OPERATOR:
        return (o->flags & ERASURE_BY_TENANT) == 0;
    case OF_DICTIONARY:
        return o->hit || pr_pack_may_belong(r->id, r->content, o->tenant);
    case OF_NOBODY:
        break;
    }
    return true;
}

static bool any_applies(struct match *m, struct order *o)
{
    bool any = false;
    for (; o != NULL; o = o->same) {
        if (!applies(o, &m->record))
            continue;
        if (!o->hit) {
            o->next_hit = m->hits;
            m->hits = o;
        }
        any = o->hit = true;
    }
    return any;
}

bool sched_match_is_deleted(struct match *m)
{
    size_t it = 0;
    for (struct order *o; m->record.owner == OF_DICTIONARY && (o = pr_map_next(&m->tenants, &it, NULL)) != NULL;)
        if (any_applies(m, o))
            return true;
    return m->record.tenant.len > 0 && any_applies(m, pr_map_get_str(&m->tenants, m->record.tenant));
}

bool sched_match_is(struct match *m, struct pr_slice address)
{
    return sched_match_has_people(m) && pr_slice_find(address, '@') != SIZE_MAX && !pr_mail_is_masked(address) &&
           any_applies(m, pr_map_get_str(&m->people, pr_erasure_subject(m->key, address, &m->subject)));
}

static bool on_address(void *m, struct pr_slice address) { return sched_match_is(m, address); }

bool sched_match_mentions(struct match *m, struct pr_slice text)
{
    return pr_mail_mentions(&(struct mail_mentions){on_address, m, !m->record.is_waiting}, text) > 0;
}

bool sched_match_mask(struct match *m, struct pr_slice text)
{
    return pr_mail_mask(&(struct mail_mentions){on_address, m, !m->record.is_waiting}, text) > 0;
}

void sched_match_mask_field(void *match, const char *field, struct pr_slice text)
{
    if (strcmp(field, "tenant") != 0)
        (void)sched_match_mask(match, text);
}

static void on_field(void *tenant, const char *field, struct pr_slice text)
{
    if (strcmp(field, "tenant") == 0)
        *(struct pr_slice *)tenant = text;
}

struct pr_slice sched_envelope_tenant(struct pr_slice envelope)
{
    struct pr_slice tenant = {0};
    pr_wire_envelope_texts(envelope, on_field, &tenant);
    return tenant;
}
