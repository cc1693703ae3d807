/* header_rewrite.h - replaces addresses in header fields that contain addresses (From, To, Reply-To ... and their
 * Resent- forms). Everything else stays unchanged, including display names, comments and folding.
 *
 * Addresses with blanks around the @ (obsolete, RFC 5322 4.4) are not recognised and stay. Linear; owns nothing. */
#ifndef PR_MAIL_HEADER_REWRITE_H
#define PR_MAIL_HEADER_REWRITE_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/base/err.h"

/* The party that a field's addresses name: the sender, or the recipients (To, Cc, Bcc). */
enum mail_header_party { MAIL_HEADER_SENDER, MAIL_HEADER_RECIPIENT };

/* Does the field contain addresses? ret_party may be NULL. */
bool pr_mail_field_holds_addresses(struct pr_slice name, enum mail_header_party *ret_party);
/* Length of the first field of s, including folded lines and its line end; 0: the header has ended. */
size_t pr_mail_field_len(struct pr_slice s);

/* Iterates over the addresses of a header. */
struct mail_header_addresses {
    struct pr_slice content;      /* borrowed */
    enum mail_header_party party; /* of the address returned last */
    size_t at, start, end;        /* private: position, possible start of a local part, end of the field */
};
/* The header may be followed by its empty line and a body. */
void pr_mail_header_addresses_init(struct mail_header_addresses *w, struct pr_slice content);
/* False: there are no more. *ret points into the content. */
bool pr_mail_header_addresses_next(struct mail_header_addresses *w, struct pr_slice *ret);

/* Appends the replacement for the address; borrowed until return. */
typedef void (*mail_header_rewrite_fn)(void *data, struct pr_slice address, struct pr_buf *out);
/* Appends the header to out. An empty line and a body after it are copied. */
void pr_mail_header_rewrite(struct pr_slice content, mail_header_rewrite_fn fn, void *data, struct pr_buf *out);

/* RFC 5322 3.6.3: removes the Bcc fields from a header, in place, so that nobody can read them. Moves up what follows
 * the empty line. Returns the new length. */
size_t pr_mail_header_drop_bcc(char *content, size_t len);

/* Adds the domain to addresses written without one ("From: root"; Postfix: append_at_myorigin). Appends the whole
 * header to out. PR_ENOTFOUND: every address has a domain. PR_ETOOBIG: the header would grow by more than growth_max.
 * In both cases out is unchanged. */
PR_MUST_USE int pr_mail_header_add_origin(struct pr_slice header, struct pr_slice domain, size_t growth_max,
                                          struct pr_buf *out);
/* A From field with a complete address in <>. A single word in it is part of a name, not a user: Doe, John <john@example.com>. */
bool pr_mail_field_names_author(struct pr_slice name, struct pr_slice value);

#endif
