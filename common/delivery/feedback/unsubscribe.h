/* unsubscribe.h - the token of an unsubscribe link, and the header fields that carry it (RFC 8058).
 *
 * A token holds all that an unsubscription needs, so it outlasts the message and the log. It is encrypted and authenticated
 * (AES-SIV, RFC 5297) and written in base64url. Links stay in mailboxes for years: the form has to stay.
 *
 * RECIPIENT_FIELD has a token of the same form under another key. A bounce or complaint that returns it proves
 * recipient and tenant without the log.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_FEEDBACK_UNSUBSCRIBE_H
#define PR_FEEDBACK_UNSUBSCRIBE_H

#include "common/delivery/feedback/keys.h"
#include "common/mail/envelope.h"

/* Together they fit one line of a header (RFC 5322 2.1.1). */
enum { UNSUBSCRIBE_URL_MAX = 120, UNSUBSCRIBE_TOKEN_MAX = 856 };

#define RECIPIENT_FIELD "X-Postrider-Recipient"
/* By this a check knows that a link has reached our page, and was accepted. */
#define UNSUBSCRIBE_FORM "<form method=\"post\" id=\"postrider\">"

struct unsubscribe_wish {
    uint32_t shard;
    uint64_t msg_id;
    uint32_t group;
    enum mail_class class_;
    struct pr_slice tenant, list, campaign, address;
    struct pr_slice tags; /* what the link leaves if it has MAIL_TAG_QUERY; empty: the list */
    struct pr_slice sender; /* its domain, which the reader's page shows */
};

/* Appends the token, without campaign, tags and sender if there is no room. False: there is no key, or no room even so. */
PR_MUST_USE bool pr_unsubscribe_token(const struct feedback_keys *keys, const struct unsubscribe_wish *w, struct pr_buf *out);
/* Appends URL/TOKEN. False: as above; nothing is appended. */
PR_MUST_USE bool pr_unsubscribe_link(const struct feedback_keys *keys, const struct unsubscribe_wish *w, struct pr_slice url,
                                     struct pr_buf *out);
/* Appends List-Unsubscribe and List-Unsubscribe-Post. */
void pr_unsubscribe_fields(struct pr_slice link, struct pr_buf *out);
/* *ret borrows from room. False: it is no token of ours. */
PR_MUST_USE bool pr_unsubscribe_read(const struct feedback_keys *keys, struct pr_slice token, struct pr_buf *room,
                                     struct unsubscribe_wish *ret);
/* Appends RECIPIENT_FIELD with its CRLF, or nothing if no token can be made. */
void pr_recipient_field(const struct feedback_keys *keys, const struct unsubscribe_wish *w, struct pr_buf *out);
/* Like pr_unsubscribe_read, for the value of that field, however it is folded. */
PR_MUST_USE bool pr_recipient_field_read(const struct feedback_keys *keys, struct pr_slice value, struct pr_buf *room,
                                         struct unsubscribe_wish *ret);
/* The same token, for what a relay reports later. */
PR_MUST_USE bool pr_relay_token(const struct feedback_keys *keys, const struct unsubscribe_wish *w, struct pr_buf *out);
PR_MUST_USE bool pr_relay_token_read(const struct feedback_keys *keys, struct pr_slice token, struct pr_buf *room,
                                     struct unsubscribe_wish *ret);
/* The link to a reader's copy is URL/view.TOKEN. Its wish has the message's view_key in the place of the campaign. */
#define VIEW_LINK_PREFIX "view."
PR_MUST_USE bool pr_view_link(const struct feedback_keys *keys, const struct unsubscribe_wish *w, struct pr_slice url, struct pr_buf *out);
PR_MUST_USE bool pr_view_read(const struct feedback_keys *keys, struct pr_slice token, struct pr_buf *room, struct unsubscribe_wish *ret);
/* Does the body of a POST say List-Unsubscribe=One-Click, URL-encoded or as multipart/form-data? */
bool pr_unsubscribe_is_asked(struct pr_slice body);

#endif
