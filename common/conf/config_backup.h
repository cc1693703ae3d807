/* config_backup.h - the section `backup`. A part of config.h. */
#ifndef PR_CONF_CONFIG_BACKUP_H
#define PR_CONF_CONFIG_BACKUP_H

#include "common/base/slice.h"

struct pr_conf_backup {
    char *to; /* /directory or s3://bucket/prefix; NULL: no backups */
    char *key_file;
    uint64_t every_ms;
    unsigned keep;
    struct {
        char *endpoint; /* NULL: Amazon's for the region */
        char *region, *credentials_file;
        bool path_style, delete_versions;
    } s3;
};

/* False unless it is s3://BUCKET or s3://BUCKET/PREFIX. The prefix has no slash at its end. */
bool pr_conf_split_bucket(const char *to, struct pr_slice *ret_bucket, struct pr_slice *ret_prefix);

#endif
