/* metadata.h - turns a sender's metadata into the form that envelopes have (common/mail/sender_data.h): compact, with
 * sorted keys, and fit for a header field. An object without members gives an empty text.
 *
 * Owns: nothing. Thread: any. Errors: a text that follows the word "metadata"; NULL: none. */
#ifndef PR_INGRESS_INJECT_METADATA_H
#define PR_INGRESS_INJECT_METADATA_H

#include <jansson.h>

#include "common/base/buf.h"
#include "common/mail/envelope.h"
#include "common/mail/mime/marks.h"

/* Each fills an empty `out`. */
const char *ing_metadata_write(const json_t *value, struct pr_buf *out);
const char *ing_metadata_read(struct pr_slice text, struct pr_buf *out);
/* Of two results of the above. The members of `over` replace those of `under`. */
const char *ing_metadata_merge(struct pr_slice under, struct pr_slice over, struct pr_buf *out);

/* Adds what the listed header fields say to `data`, which has its final form, and to `said`. What is there already
 * wins. The result is NULL or a whole sentence, in the arena like the new texts. */
const char *ing_metadata_add_fields(const struct mail_listed_field *fields, struct mail_sender_data *data,
                                    struct mail_marks *said, struct pr_arena *arena);

#endif
