/* verp.h - a signed name for one recipient of one message, as a return path (PREFIX-TOKEN@DOMAIN) or in a header field.
 *
 * The token is 40 characters of base32, in any case: shard (1 octet), message (8), group (3), index (1), day (2), and 10
 * octets of a signature over these and the domain. So an address is worth nothing in another domain. Addresses are in
 * other people's hands for weeks: the form has to stay.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_FEEDBACK_VERP_H
#define PR_FEEDBACK_VERP_H

#include "common/base/clock.h"
#include "common/delivery/feedback/keys.h"
#include "common/mail/address.h"

enum { VERP_TOKEN_LEN = 40, VERP_PREFIX_MAX = 64 - 1 - VERP_TOKEN_LEN };
#define VERP_FIELD "X-Postrider-Feedback"

struct verp_name {
    uint32_t shard;
    uint64_t msg_id;
    uint32_t group, index;
};

struct verp_rules {
    struct feedback_keys keys;
    struct pr_slice prefix;
    uint64_t max_age_ms;
};

enum verp_result { VERP_OK, VERP_OTHER /* it has not the form */, VERP_FORGED, VERP_OLD };

/* Append the address, or the whole field with its CRLF. sent: the age counts from its day. False: there is no key, or a
 * number is too large; nothing is appended. */
PR_MUST_USE bool pr_verp_address(const struct verp_rules *r, const struct verp_name *name, pr_wall sent, struct pr_slice domain,
                                 struct pr_buf *out);
PR_MUST_USE bool pr_verp_field(const struct verp_rules *r, const struct verp_name *name, pr_wall sent, struct pr_buf *out);

/* mailbox: local@domain, without angle brackets. The prefix does not count, so it can be changed while mail is under way. */
enum verp_result pr_verp_read_address(const struct verp_rules *r, struct pr_slice mailbox, pr_wall now, struct verp_name *ret);
/* value: of the field, perhaps folded. */
enum verp_result pr_verp_read_field(const struct verp_rules *r, struct pr_slice value, pr_wall now, struct verp_name *ret);

#endif
