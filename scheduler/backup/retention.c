#include "scheduler/backup/retention.h"

#include <stdio.h>

#include "common/backup/lineage.h"
#include "common/backup/retired.h"
#include "common/base/alloc.h"
#include "scheduler/journal/prune.h"
#include "scheduler/journal/segment.h"

enum action {
    KEEP,
    RETIRE,
    DELETE /* somebody else has deleted or damaged a part of it, so its versions stay */
};

struct candidate {
    uint64_t cluster_id, origin, taken_s; /* 0 if the manifest cannot be read */
    bool intact, foreign;
    enum action action;
};

struct plan {
    struct lineage lineage;
    struct storage_names backups, pieces, retired, deleted;
    struct candidate *candidates;        /* one for each of `backups` */
    char previous[BACKUP_STAMP_LEN + 1]; /* the backup that was completed before this one; empty: not known */
    const char *oldest;                  /* the last one that counts for `keep`; NULL: there are too few */
};

static int examine(const struct retention *r, struct plan *p, size_t i, struct pr_buf *reterr)
{
    struct candidate *c = &p->candidates[i];
    char name[BACKUP_STAMP_LEN + 1];
    struct pr_buf why = {0};
    struct backup b;
    int rc = pr_catalog_pick(r->storage, p->backups.names[i], name, &b, &why);
    c->foreign = rc == PR_EDENIED || rc == PR_EVERSION;
    if (rc == 0 && pr_parse_hex64(pr_slice_str(b.cluster), &c->cluster_id) == 0) {
        c->origin = pr_lineage_origin(&p->lineage, c->cluster_id);
        c->foreign = c->origin != pr_lineage_origin(&p->lineage, r->cluster_id);
        c->intact = pr_catalog_has_pieces(&p->pieces, name, &b);
        c->taken_s = b.taken_s;
    }
    if (pr_storage_lacks(rc) || rc == PR_EVERSION || rc == PR_EPARSE)
        rc = 0;
    else
        pr_buf_add(reterr, pr_buf_slice(&why));
    pr_backup_fini(&b);
    pr_buf_fini(&why);
    return rc;
}

static int survey(const struct retention *r, struct plan *p, struct pr_buf *reterr)
{
    PR_TRY(pr_lineage_read(r->storage, &p->lineage, reterr));
    PR_TRY(pr_catalog_list(r->storage, &p->backups, reterr));
    PR_TRY(pr_storage_list(r->storage, BACKUP_DATA, &p->pieces, reterr));
    p->candidates = pr_calloc(p->backups.n + 1, sizeof *p->candidates);
    for (size_t i = 0; i < p->backups.n; i++)
        PR_TRY(examine(r, p, i, reterr));
    return 0;
}

static bool is_superseded(const struct plan *p, size_t i)
{
    for (size_t later = i + 1; later < p->backups.n && p->candidates[i].cluster_id != 0; later++)
        if (p->candidates[later].intact && p->candidates[later].origin == p->candidates[i].origin)
            return true;
    return false;
}

/* A backup after `made` does not count, because the node that is making it may still discard it. */
static void judge_backups(struct retention *r, struct plan *p, size_t made)
{
    uint64_t earliest_s = UINT64_MAX;
    for (size_t i = p->backups.n, counted = 0; i-- > 0;) {
        struct candidate *c = &p->candidates[i];
        if (p->oldest == NULL) {
            if (c->taken_s != 0)
                earliest_s = PR_MIN(earliest_s, c->taken_s);
            if (i <= made && c->intact && !c->foreign && ++counted == r->keep)
                p->oldest = p->backups.names[i];
        } else if (c->foreign && !is_superseded(p, i)) {
            memcpy(r->spared, p->backups.names[i], sizeof r->spared);
        } else {
            c->action = c->intact ? RETIRE : DELETE;
        }
    }
    r->needed_from_s = p->oldest == NULL ? 0 : earliest_s;
}

/* Pieces without a manifest are the remains of an upload only if it began after the previous backup. */
static enum action judge_piece(const struct retention *r, const struct plan *p, const char *piece)
{
    char of[BACKUP_STAMP_LEN + 1];
    struct pr_slice rest, name = pr_slice_cut(pr_slice_str(piece + strlen(BACKUP_DATA)), '/', &rest);
    (void)snprintf(of, sizeof of, "%.*s", PR_SLICE_ARG(name));
    if (pr_backup_stamp_time(name) == 0 || strcmp(of, r->made) >= 0)
        return KEEP;
    const size_t at = pr_storage_names_find(&p->backups, of);
    if (at != SIZE_MAX)
        return p->candidates[at].action;
    if (p->previous[0] != '\0' && strcmp(of, p->previous) > 0)
        return RETIRE;
    return p->oldest != NULL && strcmp(of, p->oldest) < 0 ? DELETE : KEEP;
}

static enum action judge_expired_segment(const struct plan *p, const char *segment)
{
    struct segment_name n;
    if (!sched_segment_name_parse(segment, &n))
        return KEEP;
    for (const struct candidate *c = p->candidates; c < p->candidates + p->backups.n; c++)
        if (c->foreign && c->action == KEEP && c->cluster_id == n.cluster_id)
            return KEEP;
    return RETIRE;
}

static void add(struct plan *p, enum action action, const char *name)
{
    if (action != KEEP)
        pr_storage_names_add(action == RETIRE ? &p->retired : &p->deleted, pr_slice_str(name));
}

static int choose_objects(const struct retention *r, struct plan *p, struct pr_buf *reterr)
{
    struct storage_names expired = {0};
    for (size_t i = 0; i < p->backups.n; i++)
        add(p, p->candidates[i].action, pr_arena_printf(&p->backups.arena, BACKUP_MANIFESTS "%s", p->backups.names[i]));
    for (size_t i = 0; i < p->pieces.n; i++)
        add(p, judge_piece(r, p, p->pieces.names[i]), p->pieces.names[i]);
    int rc = sched_journal_list_expired(r->storage, r->needed_from_s * 1000, &expired, reterr);
    for (size_t i = 0; i < expired.n; i++)
        add(p, judge_expired_segment(p, expired.names[i]), expired.names[i]);
    pr_storage_names_fini(&expired);
    return rc;
}

static int apply(struct retention *r, struct plan *p, struct pr_buf *reterr)
{
    PR_TRY(survey(r, p, reterr));
    const size_t made = pr_storage_names_find(&p->backups, r->made);
    if (made == SIZE_MAX) /* backup.to has changed meanwhile, or was emptied */
        return 0;
    PR_TRY(pr_catalog_set_newest(r->storage, p->backups.names[p->backups.n - 1], p->previous, reterr));
    judge_backups(r, p, made);
    PR_TRY(choose_objects(r, p, reterr));
    PR_TRY(pr_retired_add(r->storage, r->made, &p->retired, reterr));
    return pr_storage_delete_all(r->storage, &p->deleted, reterr);
}

int sched_retention_apply(struct retention *r, struct pr_buf *reterr)
{
    struct plan p = {0};
    int rc = apply(r, &p, reterr);
    pr_storage_names_fini(&p.backups);
    pr_storage_names_fini(&p.pieces);
    pr_storage_names_fini(&p.retired);
    pr_storage_names_fini(&p.deleted);
    pr_free(p.candidates);
    return rc;
}

static int purge(const struct retention *r, struct storage_versions *all, struct pr_buf *reterr)
{
    static const char *const folders[] = {BACKUP_RETIRED, BACKUP_MANIFESTS, BACKUP_DATA, JOURNAL_FOLDER};
    struct pr_buf second_error = {0};
    for (size_t i = 0; i < PR_ARRAY_LEN(folders); i++)
        PR_TRY(pr_storage_list_versions(r->storage, folders[i], all, reterr));
    const int rc = pr_retired_purge(r->storage, all, reterr);
    const int heads = pr_retired_purge_overwritten(r->storage, all, JOURNAL_FOLDER, r->needed_from_s,
                                                   rc == 0 ? reterr : &second_error);
    pr_buf_fini(&second_error);
    return rc != 0 ? rc : heads;
}

int sched_retention_purge(const struct retention *r, bool allowed, struct pr_buf *reterr)
{
    struct storage_versions all = {0};
    if (!pr_storage_has_versions(r->storage))
        return 0;
    if (!allowed)
        pr_buf_str(reterr, "backup.s3.delete_versions is off");
    int rc = allowed ? purge(r, &all, reterr) : PR_EDENIED;
    pr_storage_versions_fini(&all);
    return rc;
}
