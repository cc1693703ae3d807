/* cue_words.h - the words of a refusal that classify.c acts on, as lists for initializers. The cues that find the
 * reason of a failure (common/delivery/replies/cues.c) build on the first four, so that each is spelled once. */
#ifndef PR_MAIL_CUE_WORDS_H
#define PR_MAIL_CUE_WORDS_H

#define WORDS_GREYLIST "greylist", "graylist", "grey list", "gray list"
#define WORDS_RATE "rate limit", "throttl", "too many concurrent"
#define WORDS_SERVER_TROUBLE "overload", "busy", "server error", "service unavailable"
#define WORDS_OUR_HOST "your server", "your host", "your address"

/* classify.c matches the text as it is, with its punctuation. */
#define WORDS_GREYLIST_RAW WORDS_GREYLIST, "grey-list", "gray-list"
/* The host, or we, are the cause, and not the message. */
#define WORDS_SITE                                                                                                     \
    WORDS_RATE, "too many connections", "unusual rate", WORDS_OUR_HOST, "your ip", "reputation", WORDS_SERVER_TROUBLE, \
        "service is currently unavailable", "service currently unavailable"
#define WORDS_TOO_MANY_RECIPIENTS "too many", "recipients"
#define WORDS_SESSION "session", "this connection", "per connection", "same connection", "one connection"

#endif
