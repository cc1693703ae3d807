#include "scheduler/journal/prune.h"

#include "scheduler/journal/stored.h"

enum { MARGIN_MS = 3600 * 1000 }; /* the clocks of nodes differ */

/* UINT64_MAX: it is not known. */
static uint64_t written_ms(struct pr_storage *s, const char *name)
{
    struct segment_name n;
    if (!sched_segment_name_parse(name, &n))
        return UINT64_MAX;
    if (!n.idle)
        return n.written_ms;
    struct pr_buf why = {0};
    struct stored_head head;
    (void)!sched_stored_head(s, n.cluster_id, (uint32_t)n.shard, &head, &why);
    pr_buf_fini(&why);
    return head.rc == 0 ? head.segment.until_ms : UINT64_MAX;
}

int sched_journal_list_expired(struct pr_storage *s, uint64_t oldest_ms, struct storage_names *ret,
                               struct pr_buf *reterr)
{
    if (oldest_ms <= MARGIN_MS)
        return 0;
    int rc = pr_storage_list(s, JOURNAL_FOLDER, ret, reterr);
    size_t n = 0;
    for (size_t i = 0; rc == 0 && i < ret->n; i++)
        if (written_ms(s, ret->names[i]) < oldest_ms - MARGIN_MS)
            ret->names[n++] = ret->names[i];
    ret->n = n;
    return rc;
}
