/* backup_check.c - the files of `backup` are not opened here: without them backups fail, but mail must still move. */
#include "common/base/scan.h"
#include "common/conf/validate/check.h"

static bool is_endpoint(struct pr_slice url)
{
    struct pr_slice rest, scheme = pr_slice_cut(url, ':', &rest);
    return (pr_slice_eq_str(scheme, "https") || pr_slice_eq_str(scheme, "http")) && rest.len > 2 &&
           pr_slice_starts(rest, PR_SLICE_LIT("//")) && pr_all_alnum(rest, "-_.:/[]");
}

static void check_s3(const struct conf_check *k)
{
    const struct pr_conf_backup *b = &k->c->backup;
    if (b->s3.endpoint != NULL && !is_endpoint(pr_slice_str(b->s3.endpoint)))
        error_at(k, place(k, "backup.s3.endpoint", NULL), "write it like https://s3.example.com",
                 "this is not the URL of a server");
    if (b->s3.region != NULL && !pr_all_alnum(pr_slice_str(b->s3.region), "-_"))
        error_at(k, place(k, "backup.s3.region", NULL), "write it like eu-west-1", "this is not the name of a region");
}

void pr_conf_backup_check(const struct conf_check *k)
{
    const struct pr_conf_backup *b = &k->c->backup;
    struct pr_slice bucket, prefix;
    check_s3(k);
    if (b->to == NULL)
        return;
    struct conf_mark at = place(k, "backup.to", NULL);
    if (b->to[0] != '/' && !pr_conf_split_bucket(b->to, &bucket, &prefix))
        error_at(k, at, "write /DIRECTORY, or s3://BUCKET/PREFIX with letters, digits and - _ . /",
                 "this is neither a directory nor a bucket");
    if (!is_written(k, "backup.key_file", NULL))
        error_at(k, at, "write the output of `openssl rand -hex 32` to a file, and name it in backup.key_file",
                 "backups need a recovery key");
}
