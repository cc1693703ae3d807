/* metadata.h - turns a sender's metadata into the form that envelopes have (common/mail/sender_data.h): compact, with
 * sorted keys, and fit for a header field. An object without members gives an empty text.
 *
 * Owns: nothing. Thread: any. Errors: a text that follows the word "metadata"; NULL: none. */
#ifndef PR_INGRESS_INJECT_METADATA_H
#define PR_INGRESS_INJECT_METADATA_H

#include <jansson.h>

#include "common/base/buf.h"

/* Each fills an empty `out`. */
const char *ing_metadata_write(const json_t *value, struct pr_buf *out);
const char *ing_metadata_read(struct pr_slice text, struct pr_buf *out);
/* Of two results of the above. The members of `over` replace those of `under`. */
const char *ing_metadata_merge(struct pr_slice under, struct pr_slice over, struct pr_buf *out);

#endif
