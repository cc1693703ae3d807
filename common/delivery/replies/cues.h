/* cues.h - which kinds of words a refusal contains, and where. Private to this folder.
 *
 * Addresses, host names and links are left out, so that dkim@example.com says nothing about signatures.
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_REPLIES_CUES_H
#define PR_REPLIES_CUES_H

#include "common/base/slice.h"

enum { PR_CUES_TEXT_MAX = 1024 };

enum pr_cue {
    CUE_ANY, /* every text has it */
    /* Who or what is spoken of. */
    CUE_MAILBOX, CUE_ADDRESS, CUE_DOMAIN, CUE_SENDER, CUE_CLIENT, CUE_NUMBER /* an IPv4 address */, CUE_LINK, CUE_RELAY, CUE_MESSAGE,
    CUE_SPACE, CUE_OCTETS, CUE_PERIOD, CUE_DURATION, CUE_EXCHANGE, CUE_CONNECTION, CUE_HERE,
    CUE_OUR_IP, CUE_HELO, CUE_STORE, CUE_DESTINATION, CUE_FORWARD, CUE_MISTAKES, CUE_THING /* that can be invalid, and is not an address */,
    /* What is said of it. */
    CUE_UNKNOWN, CUE_CLOSED, CUE_FILLED, CUE_STOCK, CUE_BARRED, CUE_REFUSED, CUE_BIG, CUE_LATER, CUE_MAYBE, CUE_EXCESS,
    CUE_ILL_FAMED, CUE_GIVEN_UP, CUE_POINTS, CUE_BROKEN, CUE_COUNTED, CUE_LIMITED, CUE_CONTAINS, CUE_UNSOUND, CUE_NOT, CUE_IN, CUE_ABSENT,
    /* Words that name a reason by themselves. */
    CUE_BY_OPERATOR, CUE_GREYLIST, CUE_VIRUS, CUE_MALFORMED, CUE_PROOF, CUE_QUOTA, CUE_RATE, CUE_SIZE, CUE_LIST, CUE_SPAM, CUE_NO_RELAY,
    CUE_BAD_SENDER, CUE_TLS, CUE_LOOP, CUE_EXPIRED, CUE_NO_USER, CUE_NO_DOMAIN, CUE_POLICY, CUE_NETWORK, CUE_SYSTEM, CUE_PROTOCOL,
    CUE_CONTENT, CUE_UNAVAILABLE, CUE_FOR_SPAM, CUE_NULL_MX, CUE_NOT_STORED, CUE_USING, CUE_OWN_LIST, CUE_TURNED_AWAY, CUE_HELD,
    CUE_FAULT, CUE_DNSSEC, CUE_NOBODY_LEFT, CUE_BARE_UNKNOWN, CUE_OWN_QUOTA, CUE_CONCURRENCY,
    /* What was refused, as a report tells it. */
    CUE_AT_HELO, CUE_AT_MAIL, CUE_AT_CONTENT,
    CUE_NO_SUBJECT, /* it has no phrases: the text is a few words, none of them about a mailbox, sender or message */
    CUE_NR,
};

/* Bit n: a phrase of the cue begins at word n. The last bit stands for all later words. */
struct pr_cues {
    uint64_t at[CUE_NR];
};

void pr_cues_find(struct pr_slice text, struct pr_cues *ret);
/* Do both occur, at most `words` apart? 0: at any distance. */
bool pr_cues_near(const struct pr_cues *c, enum pr_cue a, enum pr_cue b, unsigned words);

#endif
