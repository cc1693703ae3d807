/* old_callout.h - how 0.2.0, which has no kinds, spells a callout: as a message with a RET that no client can ask for,
 * and with an empty line as its content. Stored callouts have this spelling beside their kind. Only
 * codecs read it; all other code asks for the kind. */
#ifndef PR_WIRE_OLD_CALLOUT_H
#define PR_WIRE_OLD_CALLOUT_H

#include "common/mail/kind.h"

enum { WIRE_CALLOUT_RET = 120 };
#define WIRE_CALLOUT_CONTENT "\r\n"

/* The kind of a log command or row that states none. Replicas must agree on it, and 0.2.0 looks only at the size. */
static inline enum mail_kind pr_wire_kind_by_size(uint64_t size_bytes)
{
    return size_bytes < sizeof WIRE_CALLOUT_CONTENT ? MAIL_KIND_CALLOUT : MAIL_KIND_MESSAGE;
}

#endif
