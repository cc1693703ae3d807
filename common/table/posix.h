/* posix.h - rewrites a POSIX regular expression, with the GNU extensions, for PCRE2; inside common/table only.
 *
 * The C library's own matcher has no limits on time or memory, and peers choose the text. Thread: any, no state. */
#ifndef PR_TABLE_POSIX_H
#define PR_TABLE_POSIX_H

#include "common/base/buf.h"

struct posix_syntax {
    bool basic; /* otherwise extended */
    bool lines; /* REG_NEWLINE */
};

/* out: empty at the start. Returns NULL, or what is wrong (static); PCRE2 finds the other errors. */
const char *pr_posix_to_pcre(struct pr_slice pattern, struct posix_syntax syntax, struct pr_buf *out);

#endif
