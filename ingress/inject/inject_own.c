/* The members of an entry of `recipients` that take the place of the request's. Most entries have none. */
#include "common/base/alloc.h"
#include "ingress/inject/inject_members.h"

static const char *const members[] = {"cc", "bcc", "subject", "headers", "release_at"};

static bool read_release(struct inject_request *r, const json_t *entry, struct mail_timing *ret)
{
    struct mail_timing_wish wish = {.by_mode = r->timing.by_mode,
                                    .by_ms = (int64_t)r->timing.by.ms - (int64_t)r->limits.now.ms,
                                    .priority = r->timing.priority};
    struct pr_slice text = {0};
    *ret = r->timing;
    if (!ing_inject_get_line(r, entry, "release_at", &text))
        return false;
    if (text.len == 0)
        return true;
    if (!pr_mail_time_parse(text, &wish.hold_until))
        return ing_inject_fail(r, 422, "release_at must be a time like 2027-01-04T09:00:00Z");
    enum mail_timing_fault fault = pr_mail_timing_make(&wish, &r->limits.timing, r->limits.now, ret);
    ret->local = r->timing.local;
    return fault == MAIL_TIMING_OK || ing_inject_fail(r, 422, "%s", pr_mail_timing_faults[fault]);
}

static struct pr_slice identity_of(struct inject_request *r, const json_t *entry)
{
    struct pr_buf text = {0};
    for (size_t i = 0; i < PR_ARRAY_LEN(members); i++) {
        char *json = json_dumps(ing_inject_member(entry, members[i]), JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
        pr_buf_printf(&text, "\n%s", json == NULL ? "" : json);
        pr_free(json);
    }
    return pr_arena_take(&r->arena, &text);
}

/* Always true: a step in a chain of readers, so that a fault names its member. */
static bool reading(struct inject_request *r, const char *member)
{
    r->wrong_member = pr_slice_str(member);
    return true;
}

bool ing_inject_read_own(struct inject_request *r, const json_t *entry, struct inject_message *m,
                         struct inject_names *lists)
{
    struct mail_extra *extras = NULL;
    size_t i = 0;
    while (i < PR_ARRAY_LEN(members) && ing_inject_member(entry, members[i]) == NULL)
        i++;
    if (i == PR_ARRAY_LEN(members))
        return true;
    struct inject_own *own = pr_arena_zalloc(&r->arena, sizeof *own);
    if (!(reading(r, "cc") && ing_inject_read_names(r, "recipients: cc", json_object_get(entry, "cc"), &lists[1]) &&
          reading(r, "bcc") && ing_inject_read_names(r, "recipients: bcc", json_object_get(entry, "bcc"), &lists[2]) &&
          reading(r, "subject") && ing_inject_get_line(r, entry, "subject", &own->subject) && reading(r, "headers") &&
          ing_inject_read_headers(r, entry, &extras, &own->n_extras) && reading(r, "release_at") &&
          read_release(r, entry, &own->timing)))
        return false;
    own->cc = (struct mail_names){lists[1].list, lists[1].n};
    own->extras = extras;
    if (r->streamed)
        own->identity = identity_of(r, entry);
    m->own = own;
    return reading(r, "to");
}

void ing_inject_apply_own(const struct inject_own *own, struct pr_mail_compose *c, struct pr_arena *arena)
{
    struct mail_extra *all = pr_arena_alloc(arena, (c->n_extras + own->n_extras + 1) * sizeof *all);
    size_t n = 0;
    for (size_t i = 0; i < c->n_extras; i++) {
        size_t k = 0;
        while (k < own->n_extras && !pr_slice_ieq(own->extras[k].name, c->extras[i].name))
            k++;
        if (k == own->n_extras)
            all[n++] = c->extras[i];
    }
    for (size_t k = 0; k < own->n_extras; k++)
        all[n++] = own->extras[k];
    c->extras = all;
    c->n_extras = n;
    c->cc = own->cc;
    c->subject = own->subject.ptr != NULL ? own->subject : c->subject;
}
