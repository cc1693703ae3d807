/* tracking.h - the links by which we learn of opens and clicks: URL/o.TOKEN and URL/c.TOKEN.TARGET.
 *
 * The token names the message and its recipient's group, and authenticates them with the target. Both parts are in
 * base64url. A link has no address, and needs nothing but a key. Links stay in mailboxes for years: the form has to
 * stay.
 *
 * Thread: any, each with its own signer. */
#ifndef PR_FEEDBACK_TRACKING_H
#define PR_FEEDBACK_TRACKING_H

#include <openssl/types.h>

#include "common/base/buf.h"
#include "common/delivery/feedback/keys.h"

struct tracked_mail {
    uint8_t shard;
    uint64_t msg_id;
    uint16_t group;
};

struct tracking_signer {
    EVP_MAC_CTX *mac;
};
/* False: the library has failed. Call fini even then. */
PR_MUST_USE bool pr_tracking_signer_init(struct tracking_signer *s, struct pr_slice secret);
void pr_tracking_signer_fini(struct tracking_signer *s);
/* Appends the link, or nothing if the library fails. Without a target it is that of the picture. */
void pr_tracking_link(struct tracking_signer *s, struct pr_slice url, struct tracked_mail mail, struct pr_slice target,
                      struct pr_buf *out);

/* segment: the last one of a path. */
bool pr_tracking_is_link(struct pr_slice segment);
enum tracking_proof {
    TRACKING_MALFORMED,
    TRACKING_UNPROVEN, /* no key fits: it is forged, or its key has been removed */
    TRACKING_PROVEN,
};
/* Replaces `target`, which is empty or an http or https URL in printable ASCII. */
enum tracking_proof pr_tracking_read(const struct feedback_keys *keys, struct pr_slice segment,
                                     struct tracked_mail *ret, struct pr_buf *target);

/* By what the request shows: MAIL_BY_PREFETCH, MAIL_BY_SCANNER, or 0 for a person. */
unsigned pr_tracking_machine(struct pr_slice method, struct pr_slice user_agent, bool is_prefetch);

#endif
