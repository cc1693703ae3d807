/* key_life.h - how long the queue remembers the token of a message that has a key. The numbers are stored. */
#ifndef PR_WIRE_KEY_LIFE_H
#define PR_WIRE_KEY_LIFE_H

enum wire_key_life {
    WIRE_KEY_BRIEF,   /* ten minutes */
    WIRE_KEY_MAILING, /* it comes from an Idempotency-Key */
    WIRE_KEY_READER,  /* it stands for one address of a campaign, and is freed if the message is withdrawn */
    WIRE_KEY_LIFE_NR,
};

/* A day and a week, with a margin for jobs that run at the same time each day or week. The week counts only
 * while a cluster has members of 0.6.0; then readers last as scheduler/shard/campaigns/shard_readers.h says. */
enum { WIRE_KEY_MAILING_MS = 26 * 3600 * 1000, WIRE_KEY_READER_MS = 8 * 24 * 3600 * 1000 };
enum { WIRE_KEY_READER_REQUEST = 1 }; /* the letter may change, so all requests for a reader have this fingerprint */

#endif
