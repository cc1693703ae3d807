/* dictionaries.h - a lane's cache of the dictionaries that contents are packed with (common/pack/pack.h). No I/O.
 *
 * Owns: copies of their contents. Thread: the lane's. Errors: none. */
#ifndef PR_DELIVERER_SHELL_DICTIONARIES_H
#define PR_DELIVERER_SHELL_DICTIONARIES_H

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/slice.h"

enum {
    DLV_DICTIONARIES_ASKED_MAX = 128,  /* requests without an answer */
    DLV_DICTIONARY_ANSWER_MS = 2000,   /* then a request counts as lost */
    DLV_DICTIONARY_UNUSED_MS = 120000, /* then one without watchers is forgotten */
};

/* Tells a watcher that its dictionary has come or gone. It must not change the cache or its watchers. */
typedef void dlv_dictionary_changed(void *data, struct pr_list *watcher, bool present);

struct dlv_dictionaries *dlv_dictionaries_new(uint64_t seed, dlv_dictionary_changed *changed, void *data);
/* No watcher may be left. */
void dlv_dictionaries_free(struct dlv_dictionaries *d);

/* Empty: it is not here. Counts as a use. Borrowed until the cache is changed. */
struct pr_slice dlv_dictionaries_find(struct dlv_dictionaries *d, struct pr_slice id, pr_mono now);
/* True: the caller is to ask for it now. False: it is here or on its way, or too many others are on theirs. */
bool dlv_dictionaries_want(struct dlv_dictionaries *d, struct pr_slice id, pr_mono now);
/* An answer. The least recently used make room for it within limit_bytes. */
void dlv_dictionaries_put(struct dlv_dictionaries *d, struct pr_slice id, struct pr_slice content, size_t limit_bytes,
                          pr_mono now);
void dlv_dictionaries_drop(struct dlv_dictionaries *d, struct pr_slice id);
/* Until pr_list_remove(watcher). */
void dlv_dictionaries_watch(struct dlv_dictionaries *d, struct pr_slice id, struct pr_list *watcher);
/* Call this about once a second. */
void dlv_dictionaries_tick(struct dlv_dictionaries *d, pr_mono now);

#endif
