#include "common/backup/hidden.h"

#include "common/backup/catalog.h"
#include "common/backup/retired.h"
#include "common/base/alloc.h"
#include "common/base/map.h"

static bool is_hidden(struct storage_history o) { return !o.exists && !o.versions[0].marker; }

const char *pr_hidden_advice(struct pr_storage *s, const char *name)
{
    struct storage_versions all = {0};
    struct pr_buf ignored = {0};
    const int rc = pr_storage_list_versions(s, BACKUP_MANIFESTS, &all, &ignored);
    const char *advice = rc == PR_EIO && name[0] == '\0' ? ". " HIDDEN_ADVICE : "";
    for (size_t i = 0; i < all.n; i++)
        if (strcmp(all.of[i].name + strlen(BACKUP_MANIFESTS), name) > 0 && is_hidden(pr_storage_history(&all, i)))
            advice = ". The bucket has kept a deleted backup: bring it back with `postrider backup undelete`";
    pr_storage_versions_fini(&all);
    pr_buf_fini(&ignored);
    return advice;
}

static int undelete(struct pr_storage *s, const char *prefix, const struct pr_map *retired, size_t *count,
                    struct pr_buf *reterr)
{
    struct storage_versions all = {0};
    int rc = pr_storage_list_versions(s, prefix, &all, reterr);
    for (size_t at = 0; rc == 0 && at < all.n;) {
        const struct storage_history o = pr_storage_history(&all, at);
        at += o.n;
        if (!is_hidden(o) || pr_map_get_str(retired, pr_slice_str(o.versions->name)) != NULL)
            continue;
        for (size_t i = 0; rc == 0 && i < o.n; i++)
            rc = o.versions[i].marker ? pr_storage_delete_version(s, &o.versions[i], reterr) : 0;
        ++*count;
    }
    pr_storage_versions_fini(&all);
    return rc;
}

static int read_retired(struct pr_storage *s, struct pr_map *out, struct pr_buf *reterr)
{
    struct storage_names records = {0};
    struct pr_buf text = {0};
    int rc = pr_storage_list(s, BACKUP_RETIRED, &records, reterr);
    for (size_t i = 0; rc == 0 && i < records.n; i++) {
        rc = pr_storage_get_or_empty(s, records.names[i], &text, reterr);
        for (struct pr_slice rest = pr_buf_slice(&text); rest.len > 0;)
            (void)pr_map_put_str(out, pr_slice_cut(rest, '\n', &rest), out);
    }
    pr_buf_fini(&text);
    pr_storage_names_fini(&records);
    return rc;
}

int pr_hidden_undelete(struct pr_storage *s, size_t *count, struct pr_buf *reterr)
{
    /* As in a new backup, the manifests come last. */
    static const char *const prefixes[] = {"owner",    "lineage",   "newest",        "master-keys/",
                                           "journal/", BACKUP_DATA, BACKUP_MANIFESTS};
    struct pr_map retired = {0};
    int rc = undelete(s, BACKUP_RETIRED, &retired, count, reterr);
    if (rc == 0)
        rc = read_retired(s, &retired, reterr);
    for (size_t i = 0; rc == 0 && i < PR_ARRAY_LEN(prefixes); i++)
        rc = undelete(s, prefixes[i], &retired, count, reterr);
    if (rc == PR_EIO)
        pr_buf_str(reterr, ". This needs s3:ListBucketVersions and s3:DeleteObjectVersion");
    pr_map_fini(&retired);
    return rc;
}
