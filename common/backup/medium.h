/* medium.h - a kind of storage, for storage.c. It gets valid names, and objects that are encrypted already. */
#ifndef PR_BACKUP_MEDIUM_H
#define PR_BACKUP_MEDIUM_H

#include "common/backup/cipher.h"
#include "common/backup/storage.h"

enum { STORED_MAX = STORAGE_OBJECT_MAX + CIPHER_OVERHEAD };

/* They append only the reason to `why`: the caller says what was tried. */
struct medium {
    int (*open)(const struct pr_conf_backup *c, const _Atomic bool *stop, void **ret, struct pr_buf *why);
    void (*close)(void *self);
    int (*put)(void *self, const char *name, struct pr_slice stored, struct pr_buf *why);
    int (*get)(void *self, const char *name, struct pr_buf *out, struct pr_buf *why);
    int (*remove)(void *self, const char *name, struct pr_buf *why);
    int (*list)(void *self, const char *folder, struct storage_names *out, struct pr_buf *why);
    /* These may be NULL. The first makes a further connection, which borrows from `self`. */
    int (*duplicate)(const void *self, void **ret, struct pr_buf *why);
    bool (*has_versions)(const void *self);
    int (*list_versions)(void *self, const char *folder, struct storage_versions *out, struct pr_buf *why);
    int (*remove_version)(void *self, const struct storage_version *v, struct pr_buf *why);
};
extern const struct medium pr_medium_directory, pr_medium_s3;

bool pr_storage_is_name(struct pr_slice name);

#endif
