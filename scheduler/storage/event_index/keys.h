/* keys.h - the hashes under which an event is indexed. A change of them needs a new VERSION in segment.c. Thread: any.
 */
#ifndef PR_EVENT_INDEX_KEYS_H
#define PR_EVENT_INDEX_KEYS_H

#include "scheduler/storage/queue/event.h"

enum index_field {
    INDEX_RECIPIENT, /* also the original one */
    INDEX_SENDER,
    INDEX_DOMAIN, /* of the recipient */
    INDEX_MESSAGE_ID,
    INDEX_TENANT,
    INDEX_CAMPAIGN,
    INDEX_SOURCE,
    INDEX_QUEUE_ID,
    INDEX_KIND,
    INDEX_FIELD_NR,
};

struct index_keys {
    uint32_t of[INDEX_FIELD_NR + 1];
    unsigned n;
};

/* The case of ASCII letters and the spelling of domains do not matter. An empty text adds nothing. */
void pr_index_keys_add(struct index_keys *k, enum index_field field, struct pr_slice text, struct pr_buf *scratch);
uint32_t pr_index_key_of_number(enum index_field field, uint64_t number);
struct index_keys pr_index_keys_of(const struct event *e, struct pr_buf *scratch);

#endif
