#include "scheduler/erasure/audit_texts.h"

#include "common/base/alloc.h"
#include "common/mail/mentions.h"

/* m is NULL: all addresses. `who` is left, because it is what the log is for. */
static bool mask(struct match *m, const struct wire_audit *w)
{
    const struct pr_slice texts[] = {w->act, w->target, w->reason, w->sample};
    bool any = false;
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++) {
        const uint64_t before = pr_hash(texts[i], 0);
        if (m != NULL)
            (void)sched_match_mask(m, texts[i]);
        else
            (void)pr_mail_mask(&(struct mail_mentions){.verp = true}, texts[i]);
        any = any || pr_hash(texts[i], 0) != before;
    }
    return any;
}

bool sched_erase_audit_addresses(const struct wire_audit *w) { return mask(NULL, w); }

bool sched_erase_audit(struct match *m, const struct wire_audit *w, int64_t ahead_ms)
{
    struct match_record record = {OF_TENANT, w->tenant.len > 0 ? w->tenant : w->about,
                                  .at_ms = w->at_ms - (uint64_t)ahead_ms};
    (void)sched_match_begin(m, record);
    if (sched_match_is_deleted(m))
        return mask(NULL, w);
    if (w->tenant.len == 0)
        record.owner = OF_OPERATOR;
    return sched_match_begin(m, record) && mask(m, w);
}
