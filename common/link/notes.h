/* notes.h - the notes of the cluster for one lane, of an ingress or a deliverer, over its links. A note is a short
 * value by key that ends by itself (common/notes/note_book.h has the rules and limits):
 *
 *   struct pr_note_ask ask = {.answered = on_answer, .owner = me}; // embedded in what lives until the answer
 *   if (pr_notes_ask(notes, key, &ask) != PR_NOTE_WAIT)
 *       use(&ask);                                   // FOUND, NONE or UNKNOWN; otherwise on_answer comes later
 *   pr_notes_cancel(notes, &ask);                    // only while it waits
 *   pr_notes_learn(notes, key, value, lifetime_ms);  // 0: forget it
 *
 * UNKNOWN means that no leader has answered: then decide as if the feature were off. Keys are text and begin with the
 * name of their feature, like "greylist/...", because operators list notes by prefix.
 *
 * Owns: the book. Thread: that of the links. */
#ifndef PR_LINK_NOTES_H
#define PR_LINK_NOTES_H

#include "common/link/link.h"
#include "common/notes/note_book.h"

struct pr_notes_options {
    struct pr_note_rules rules;
    uint32_t (*n_shards)(void *data);                                          /* 0: not known yet */
    struct pr_link *(*leader)(void *data, uint32_t shard, uint64_t *ret_term); /* NULL: none */
    void *data;
};

struct pr_notes *pr_notes_new(const struct pr_notes_options *o);
/* No ask may wait. NULL is a no-op. */
void pr_notes_free(struct pr_notes *n);

enum pr_note_state pr_notes_ask(struct pr_notes *n, struct pr_slice key, struct pr_note_ask *ask);
void pr_notes_cancel(struct pr_notes *n, struct pr_note_ask *ask);
void pr_notes_learn(struct pr_notes *n, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms);
bool pr_notes_keep(struct pr_notes *n, struct pr_slice home, const struct wire_note *note);
struct pr_note_counts pr_notes_counts(const struct pr_notes *n);

/* For the worker: before the loop sleeps, at least every second, and when an answer arrives. */
void pr_notes_flush(struct pr_notes *n, pr_mono now);
void pr_notes_tick(struct pr_notes *n, pr_mono now);
void pr_notes_answers(struct pr_notes *n, const struct wire_notes *m);

#endif
