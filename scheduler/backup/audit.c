#include "scheduler/backup/audit.h"

#include "scheduler/journal/stored.h"
#include "scheduler/storage/queue/erasure_rows.h"

struct backup_audit {
    char name[BACKUP_STAMP_LEN + 1];
    struct storage_names seen;
    struct replay shards[WIRE_SHARDS_MAX]; /* without `gaps`: not begun */
    struct journal_gaps gaps[WIRE_SHARDS_MAX];
};

void sched_backup_audit_free(struct backup_audit *a)
{
    if (a == NULL)
        return;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        if (a->shards[i].gaps != NULL)
            sched_replay_fini(&a->shards[i]);
        pr_free(a->gaps[i].of);
    }
    pr_storage_names_fini(&a->seen);
    pr_free(a);
}

static bool has_all(const struct storage_names *now, const struct storage_names *before)
{
    size_t found = 0;
    for (size_t i = 0; i < now->n && found < before->n; i++)
        found += strcmp(now->names[i], before->names[found]) == 0;
    return found == before->n;
}

/* A journal that began in an empty shard is complete only if the backup lacks that shard. The head of another node's
 * shard may reach the storage after the backup has begun, but not that of shard 0. */
static bool began_too_late(const struct audit_subject *s, const struct stored_journal *j, uint32_t shard)
{
    return pr_bits_has(&s->manifest->saved, shard) &&
           (shard == 0 || j->heads[shard].segment.since_ms / 1000 > s->manifest->taken_s);
}

static int follow(struct backup_audit *a, const struct audit_subject *s, const struct stored_journal *j,
                  const struct wire_backup *record, struct audit_result *ret, struct pr_buf *reterr)
{
    const uint64_t named_s = pr_backup_stamp_time(pr_slice_str(s->name)),
                   began_ms = PR_MIN(named_s, s->manifest->taken_s) * 1000;
    ret->restorable_ms = UINT64_MAX;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i = pr_bits_next(&s->shards, i + 1)) {
        struct replay *p = &a->shards[i];
        if (p->gaps == NULL) {
            *p = (struct replay){.shard = i, .began_ms = began_ms, .gaps = &a->gaps[i], .only_gaps = true};
            PR_TRY(sched_replay_begin(p));
            sched_stored_seek(j, p, pr_erasure_number(record->since_ms, i), pr_erasure_number(record->next, i));
        }
        p->unborn = p->unborn && !began_too_late(s, j, i);
        PR_TRY(sched_stored_replay(j, p, reterr));
        ret->restorable_ms = PR_MIN(ret->restorable_ms, p->until_ms);
        ret->latest_ms = PR_MAX(ret->latest_ms, p->until_ms);
        for (size_t k = 0; k < p->gaps->n; k++) {
            if (p->gaps->of[k].to_ms == began_ms) /* it ended before the backup */
                continue;
            ret->restorable_ms = PR_MIN(ret->restorable_ms, p->gaps->of[k].from_ms);
            ret->gap = true;
        }
    }
    return 0;
}

static int audit_journal(struct backup_audit **a, const struct audit_subject *s, const struct wire_backup *record,
                         struct audit_result *ret, struct pr_buf *reterr)
{
    struct stored_journal j = {s->storage, s->cluster_id, .n_shards = s->manifest->last + 1};
    int rc = sched_stored_read(&j, reterr);
    if (rc != 0) {
        pr_storage_names_fini(&j.names);
        return rc;
    }
    if (*a == NULL || strcmp((*a)->name, s->name) != 0 || !has_all(&j.names, &(*a)->seen)) {
        sched_backup_audit_free(*a);
        *a = pr_new(struct backup_audit);
        memcpy((*a)->name, s->name, BACKUP_STAMP_LEN);
    }
    pr_storage_names_fini(&(*a)->seen);
    (*a)->seen = j.names;
    ret->objects = j.names.n;
    return follow(*a, s, &j, record, ret, reterr);
}

int sched_backup_audit(struct backup_audit **a, const struct audit_subject *s, struct audit_result *ret,
                       struct pr_buf *reterr)
{
    struct pr_arena arena = {0};
    struct wire_backup record;
    int rc = sched_stored_backup(s->storage, s->name, &arena, &record, reterr);
    if (record.master_keys.len > 0)
        pr_wipe((void *)(uintptr_t)record.master_keys.ptr, record.master_keys.len);
    if (rc == 0)
        rc = pr_catalog_check_pieces(s->storage, s->name, s->manifest, reterr);
    *ret = (struct audit_result){rc == 0 ? s->manifest->taken_s * 1000 : 0, .gap = pr_storage_lacks(rc)};
    if (rc == 0 && record.next.n > 0) /* one of 0.4.0 does not say where its journal begins */
        rc = audit_journal(a, s, &record, ret, reterr);
    pr_arena_fini(&arena);
    return pr_storage_lacks(rc) ? 0 : rc;
}
