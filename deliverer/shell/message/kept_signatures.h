/* kept_signatures.h - the form in which the queue keeps a message's signatures for its next attempt. No I/O.
 *
 * Version u8 (1), time of signing in seconds u64, digest u64 (both little-endian), the header fields. The digest is of
 * the time, the fields and `covered`: a hash of all that the signatures depend on. What does not match is ignored, so
 * another version may change any of this. Thread: any. Errors: none. */
#ifndef PR_DELIVERER_SHELL_KEPT_SIGNATURES_H
#define PR_DELIVERER_SHELL_KEPT_SIGNATURES_H

#include "common/base/buf.h"

enum {
    DLV_KEPT_MAX = 4096,        /* octets */
    DLV_KEPT_AGE_MAX_S = 86400, /* receivers may take an older t= for a replay */
};

/* Appends nothing if it would be longer than DLV_KEPT_MAX. */
void dlv_kept_make(uint64_t covered, uint64_t now_s, struct pr_slice fields, struct pr_buf *out);
/* The fields within `kept`. Empty: the message must be signed anew. expire_s: as dkim_plan; half of it must be left. */
struct pr_slice dlv_kept_fields(struct pr_slice kept, uint64_t covered, uint64_t now_s, uint64_t expire_s);

#endif
