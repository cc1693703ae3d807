#include "common/backup/retired.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"

enum { NAMES_PER_RECORD = 10000 };

static int write_record(struct pr_storage *s, const char *run, const char *const *names, size_t n,
                        struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    char *name = pr_strdup_printf(BACKUP_RETIRED "%s/%016" PRIx64, run, pr_random_seed());
    for (size_t i = 0; i < n; i++)
        pr_buf_printf(&text, "%s\n", names[i]);
    int rc = pr_storage_put(s, name, pr_buf_slice(&text), reterr);
    pr_buf_fini(&text);
    pr_free(name);
    return rc;
}

int pr_retired_add(struct pr_storage *s, const char *run, const struct storage_names *objects, struct pr_buf *reterr)
{
    for (size_t i = 0; i < objects->n && pr_storage_has_versions(s); i += NAMES_PER_RECORD)
        PR_TRY(write_record(s, run, objects->names + i, PR_MIN(objects->n - i, (size_t)NAMES_PER_RECORD), reterr));
    return pr_storage_delete_all(s, objects, reterr);
}

/* ---- purging ---- */

static int compare_name(const void *name, const void *version)
{
    return strcmp(name, ((const struct storage_version *)version)->name);
}

static bool is_in(const struct storage_version *v, const char *folder)
{
    return strncmp(v->name, folder, strlen(folder)) == 0;
}

/* An object that exists has been brought back, or its deletion was interrupted. */
static int purge_object(struct pr_storage *s, struct storage_versions *all, const char *name, struct pr_buf *reterr)
{
    const struct storage_version *found = bsearch(name, all->of, all->n, sizeof *all->of, compare_name);
    if (found == NULL)
        return 0;
    const struct storage_history o = pr_storage_history(all, (size_t)(found - all->of));
    for (size_t i = 0; i < o.n && !o.exists; i++)
        PR_TRY(pr_storage_delete_version(s, &o.versions[i], reterr));
    return 0;
}

/* A damaged record proves nothing, so the versions that it named stay. */
static int purge_recorded(struct pr_storage *s, struct storage_versions *all, const char *record, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    int rc = pr_storage_get_or_empty(s, record, &text, reterr);
    for (struct pr_slice rest = pr_buf_slice(&text); rc == 0 && rest.len > 0;) {
        const struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        char *name = pr_strndup(line.ptr, line.len);
        rc = purge_object(s, all, name, reterr);
        pr_free(name);
    }
    pr_buf_fini(&text);
    return rc;
}

int pr_retired_purge(struct pr_storage *s, struct storage_versions *all, struct pr_buf *reterr)
{
    struct pr_buf refusal = {0};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < all->n; i++) {
        struct storage_version *record = &all->of[i];
        if (!is_in(record, BACKUP_RETIRED) || !record->latest || record->marker)
            continue;
        rc = purge_recorded(s, all, record->name, reterr);
        /* Object Lock holds a record for longer than its objects, which must not delay those of the next. */
        if (rc == 0 && refusal.len == 0)
            (void)!pr_storage_delete_version(s, record, &refusal);
    }
    pr_buf_fini(&refusal);
    return rc;
}

static int purge_overwritten(struct pr_storage *s, struct storage_history o, uint64_t until_s, struct pr_buf *reterr)
{
    const struct storage_version *last = &o.versions[o.n - 1];
    const uint64_t deleted_s = last->marker ? last->written_s : 0;
    for (struct storage_version *v = o.versions; v <= last; v++)
        if (!v->latest && v->written_s > deleted_s && v->written_s <= until_s)
            PR_TRY(pr_storage_delete_version(s, v, reterr));
    return 0;
}

int pr_retired_purge_overwritten(struct pr_storage *s, struct storage_versions *all, const char *folder,
                                 uint64_t until_s, struct pr_buf *reterr)
{
    int rc = 0;
    for (size_t at = 0; at < all->n;) {
        const struct storage_history o = pr_storage_history(all, at);
        struct pr_buf why = {0};
        /* One object's locked versions say nothing about the next object's older ones. */
        const int purged = o.exists && is_in(o.versions, folder) ? purge_overwritten(s, o, until_s, &why) : 0;
        if (rc == 0) {
            rc = purged;
            pr_buf_add(reterr, pr_buf_slice(&why));
        }
        pr_buf_fini(&why);
        at += o.n;
    }
    return rc;
}
