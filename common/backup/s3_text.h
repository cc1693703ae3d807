/* s3_text.h - reads the texts of S3: a file of credentials, and the XML of answers.
 *
 * Owns: nothing; results borrow from the input. Thread: any. Errors: see each. */
#ifndef PR_BACKUP_S3_TEXT_H
#define PR_BACKUP_S3_TEXT_H

#include "common/backup/storage.h"

struct s3_credentials {
    struct pr_slice id, secret, token; /* the token may be empty */
};
/* Lines NAME=VALUE as in the files and the environment of Amazon's tools; the first profile counts. False: one is
 * missing, or cannot be part of a request. */
PR_MUST_USE bool pr_s3_credentials_parse(struct pr_slice text, struct s3_credentials *ret);

/* The text of the next element of that name, without decoding; *xml is then what follows it. ptr NULL: there is none.
 */
struct pr_slice pr_s3_element(struct pr_slice *xml, const char *name);
/* Adds the names on one page of ListObjectsV2 that are in prefix + folder, without the prefix. *ret_next: the token for
 * the next page, or empty. PR_EPARSE, also if the page is incomplete. */
PR_MUST_USE int pr_s3_page_parse(struct pr_slice xml, const char *prefix, const char *folder, struct storage_names *out,
                                 struct pr_slice *ret_next);

#endif
