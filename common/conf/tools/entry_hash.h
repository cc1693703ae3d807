/* entry_hash.h - recognizes an entry of a list of maps in another load. Owns: nothing. Thread: any. */
#ifndef PR_CONF_ENTRY_HASH_H
#define PR_CONF_ENTRY_HASH_H

#include "common/conf/schema/schema.h"

/* A hash of all its settings. Entries that mean the same may still differ in it. */
uint64_t pr_conf_entry_hash(const struct conf_item *list, const void *element);

#endif
