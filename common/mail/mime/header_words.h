/* header_words.h - UTF-8 in the header of a message that was sent without SMTPUTF8.
 *
 * RFC 5322 2.2 allows ASCII only there. Most hosts pass it on, but some receivers show the octets of another character set or refuse the
 * message; encoded words (RFC 2047) are right everywhere.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_MAIL_HEADER_WORDS_H
#define PR_MAIL_HEADER_WORDS_H

#include <stdbool.h>

#include "common/base/slice.h"

/* Should this header get encoded words? False if it is ASCII, if it is not UTF-8 (a reader can guess the character set of raw octets, but
 * not that of an encoded word), or if the change would break the sender's signature or lose an address. */
bool pr_mail_header_needs_words(struct pr_slice header);

#endif
