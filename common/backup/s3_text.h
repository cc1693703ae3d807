/* s3_text.h - reads the texts of S3: a file of credentials, and the XML of answers.
 *
 * Owns: nothing; results borrow from the input. Thread: any. Errors: see each. */
#ifndef PR_BACKUP_S3_TEXT_H
#define PR_BACKUP_S3_TEXT_H

#include "common/backup/storage.h"

struct s3_credentials {
    struct pr_slice id, secret, token; /* the token may be empty */
};
/* Lines NAME=VALUE as in the files and the environment of Amazon's tools; [default] counts, or else the first profile.
 * False: one is missing, or cannot be part of a request. */
PR_MUST_USE bool pr_s3_credentials_parse(struct pr_slice text, struct s3_credentials *ret);

/* The text of the next element of that name, without decoding; *xml is then what follows it. ptr NULL: there is none.
 */
struct pr_slice pr_s3_element(struct pr_slice *xml, const char *name);
static inline struct pr_slice pr_s3_first(struct pr_slice xml, const char *name) { return pr_s3_element(&xml, name); }
/* Adds the names on one page of ListObjectsV2 that are in prefix + folder, without the prefix. *ret_next: the token for
 * the next page, or empty. PR_EPARSE, also if the page is incomplete. */
PR_MUST_USE int pr_s3_page_parse(struct pr_slice xml, const char *prefix, const char *folder, struct storage_names *out,
                                 struct pr_slice *ret_next);

/* The Unix time of a text like 2026-12-17T03:17:00.000Z, or 0. */
uint64_t pr_s3_time(struct pr_slice text);

/* Appends the code and message of an error. The message is left out if it quotes a secret. */
void pr_s3_error_text(struct pr_slice xml, const struct s3_credentials *c, struct pr_buf *out);

struct s3_version {
    struct pr_slice key, id;
    uint64_t written_s; /* 0: not known */
    bool latest, marker;
};
/* Takes the next version or delete marker from a page of ListObjectVersions. False: there is none. */
bool pr_s3_version_next(struct pr_slice *xml, struct s3_version *ret);

#endif
