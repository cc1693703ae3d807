/* mentions.h - finds addresses in any text, and masks them. A mask has the length of the local part and leaves the
 * domain, so the record around it stays valid.
 *
 * Owns: nothing. Thread: any. Pure. */
#ifndef PR_COMMON_MAIL_MENTIONS_H
#define PR_COMMON_MAIL_MENTIONS_H

#include "common/base/slice.h"

struct mail_mentions {
    bool (*wanted)(void *data, struct pr_slice address); /* gets each reading of a place; NULL: all are */
    void *data;
    bool verp; /* also ann=example.org within another address */
};
/* Both return the number of wanted addresses. The second overwrites the text, which must be writable. */
size_t pr_mail_mentions(const struct mail_mentions *m, struct pr_slice text);
size_t pr_mail_mask(const struct mail_mentions *m, struct pr_slice text);
/* Overwrites each occurrence of `part`, in any case. */
void pr_mail_mask_text(struct pr_slice text, struct pr_slice part);
bool pr_mail_is_masked(struct pr_slice address);

#endif
