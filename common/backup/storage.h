/* storage.h - named objects outside the cluster: in a directory, or in a bucket of S3-compatible storage. Each is
 * encrypted with the recovery key and authenticated together with its name. It is there whole or not at all.
 *
 * A name has parts of letters, digits and "-_.", with "/" between them. No part begins with a dot, and no name is the
 * folder of another. A folder is a name with "/" at its end.
 *
 * Owns: copies of the settings, the key and the connections. Thread: one at a time, which may block for minutes, and
 * without limit on a network file system. Errors: PR_EIO or as said, with a sentence appended to reterr. */
#ifndef PR_BACKUP_STORAGE_H
#define PR_BACKUP_STORAGE_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/conf/config_backup.h"

enum { STORAGE_OBJECT_MAX = 64 << 20, STORAGE_NAME_MAX = 255 };

struct pr_storage;

/* Reads the key, and does not touch the storage. stop: may be NULL; once it is true, requests to S3 end within a second
 * with PR_ECLOSED. */
PR_MUST_USE int pr_storage_open(const struct pr_conf_backup *c, const _Atomic bool *stop, struct pr_storage **ret,
                                struct pr_buf *reterr);
/* The same with another place than backup.to, unless that is NULL. */
PR_MUST_USE int pr_storage_open_at(const struct pr_conf_backup *c, const char *place, struct pr_storage **ret,
                                   struct pr_buf *reterr);
void pr_storage_close(struct pr_storage *s); /* NULL is a no-op */
/* For messages: backup.to. */
const char *pr_storage_place(const struct pr_storage *s);

/* Replaces an object of that name. It is durable when this returns. PR_ETOOBIG. */
PR_MUST_USE int pr_storage_put(struct pr_storage *s, const char *name, struct pr_slice content, struct pr_buf *reterr);
/* Replaces the content of *ret. PR_ENOTFOUND; PR_EDENIED: it has another key; PR_ECORRUPT. */
PR_MUST_USE int pr_storage_get(struct pr_storage *s, const char *name, struct pr_buf *ret, struct pr_buf *reterr);
struct storage_object {
    const char *name;
    int rc;
    struct pr_buf content, error;
};
/* pr_storage_get for each, several at a time. After PR_EIO, later ones may be left out with PR_ECLOSED. */
void pr_storage_get_many(struct pr_storage *s, struct storage_object *objects, size_t n);
/* The storage has answered, but the object is missing or unusable. */
static inline bool pr_storage_lacks(int rc) { return rc == PR_ENOTFOUND || rc == PR_ECORRUPT || rc == PR_EDENIED; }
/* As pr_storage_get, but such an object counts as empty. */
PR_MUST_USE int pr_storage_get_or_empty(struct pr_storage *s, const char *name, struct pr_buf *ret,
                                        struct pr_buf *reterr);
/* It is no error if there is no such object. */
PR_MUST_USE int pr_storage_delete(struct pr_storage *s, const char *name, struct pr_buf *reterr);

struct storage_names {
    const char **names; /* whole names, in the order of strcmp */
    size_t n, cap;
    struct pr_arena arena;
};
/* Adds everything in the folder, at any depth, to *ret, which needs fini even after an error. */
PR_MUST_USE int pr_storage_list(struct pr_storage *s, const char *folder, struct storage_names *ret,
                                struct pr_buf *reterr);
/* Appends without sorting. Ignores a name that is not valid: it is not one of ours. */
void pr_storage_names_add(struct storage_names *l, struct pr_slice name);
/* The index in a sorted list, or SIZE_MAX. */
size_t pr_storage_names_find(const struct storage_names *l, const char *name);
void pr_storage_names_fini(struct storage_names *l);
PR_MUST_USE int pr_storage_delete_all(struct pr_storage *s, const struct storage_names *l, struct pr_buf *reterr);

/* True once an answer has shown that it is a bucket with versioning. The rest is only for those. */
bool pr_storage_has_versions(const struct pr_storage *s);
struct storage_version {
    const char *name, *id;
    uint64_t written_s; /* 0: not known */
    bool latest, marker, deleted;
};
struct storage_versions {
    struct storage_version *of; /* by name and then oldest first, but a name's delete markers come last */
    size_t n, cap;
    struct pr_arena arena;
};
/* Adds those in the folder, or of that name. PR_EINVAL: it is a directory. */
PR_MUST_USE int pr_storage_list_versions(struct pr_storage *s, const char *folder, struct storage_versions *out,
                                         struct pr_buf *reterr);
/* The versions of one name. */
struct storage_history {
    struct storage_version *versions;
    size_t n;
    bool exists;
};
struct storage_history pr_storage_history(struct storage_versions *all, size_t at);
/* This cannot be undone, so only retired.c calls it for anything but a delete marker. */
PR_MUST_USE int pr_storage_delete_version(struct pr_storage *s, struct storage_version *v, struct pr_buf *reterr);
void pr_storage_versions_fini(struct storage_versions *l);

#endif
