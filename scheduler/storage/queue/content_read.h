/* content_read.h - the content of messages as it was received, whether it is stored packed or not.
 *
 * Owns: a few unpacked dictionaries. Thread: one at a time for a reader. Errors: those of queue_read.h; PR_ECORRUPT
 * also if a chunk does not unpack, which need not mean that the store is damaged. */
#ifndef PR_QUEUE_CONTENT_READ_H
#define PR_QUEUE_CONTENT_READ_H

#include "common/pack/pack.h"
#include "scheduler/storage/queue/queue_read.h"

enum { CONTENT_DICTIONARIES = 8 };

/* A zeroed struct is ready, and so is one after pr_content_reader_fini. */
struct content_reader {
    struct unpacker *unpacker;
    struct content_dictionary {
        struct pack_id id;
        struct pr_buf content;
    } recent[CONTENT_DICTIONARIES]; /* the last one used comes first */
};
void pr_content_reader_fini(struct content_reader *r);

/* Appends one chunk of the message. */
PR_MUST_USE int pr_content_read(struct content_reader *r, struct stage *s, const struct qread_msg *m, uint32_t chunk,
                                struct pr_buf *out);
/* The same for a packed chunk that the caller has. */
PR_MUST_USE int pr_content_unpack(struct content_reader *r, struct stage *s, struct pr_slice id, struct pr_slice packed,
                                  struct pr_buf *out);
/* Appends the packed form of a dictionary, from a copy that unpacks. If only one does, the store is marked as damaged.
 */
PR_MUST_USE int pr_content_dictionary(struct content_reader *r, struct stage *s, struct pr_slice id,
                                      struct pr_buf *out);
/* How many of its DICTIONARY_COPIES can be read and unpacked. */
unsigned pr_content_good_copies(struct content_reader *r, struct stage *s, struct pr_slice id);
/* Unpacks a dictionary that need not be stored yet, and keeps it. */
PR_MUST_USE int pr_content_learn(struct content_reader *r, struct pr_slice id, struct pr_slice packed);
/* The content of the dictionary that was used last. */
static inline struct pr_slice pr_content_last(const struct content_reader *r)
{
    return pr_buf_slice(&r->recent[0].content);
}

#endif
