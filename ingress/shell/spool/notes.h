/* notes.h - what ingress nodes learn about clients, shared by the cluster, for one loop thread. A note is a short value by
 * key that ends by itself (ingress/cluster/note_book.h has the rules and limits):
 *
 *   struct ing_note_ask ask = {.answered = on_answer, .owner = me};    // embedded in what lives until the answer
 *   if (ing_notes_ask(w->notes, key, &ask) != ING_NOTE_WAIT)
 *       use(&ask);                                                     // FOUND, NONE or UNKNOWN; otherwise on_answer comes later
 *   ing_notes_cancel(w->notes, &ask);                                  // only while it waits
 *   ing_notes_learn(w->notes, key, value, lifetime_ms);                // 0: forget it
 *
 * UNKNOWN comes after a second without a leader: then decide as if the feature were off. Keys are text and begin with the
 * name of their feature, like "greylist/...", because operators list notes by prefix.
 *
 * Owns: the book. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_NOTES_H
#define PR_INGRESS_SHELL_NOTES_H

#include "common/wire/messages.h"
#include "ingress/cluster/note_book.h"

struct notes;
struct worker;
struct notes *ing_notes_new(struct worker *w);
/* No ask may wait. NULL is a no-op. */
void ing_notes_free(struct notes *n);

enum ing_note_state ing_notes_ask(struct notes *n, struct pr_slice key, struct ing_note_ask *ask);
void ing_notes_cancel(struct notes *n, struct ing_note_ask *ask);
void ing_notes_learn(struct notes *n, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms);

/* For the worker: before the loop sleeps, several times a second, and when an answer arrives. */
void ing_notes_flush(struct notes *n);
void ing_notes_tick(struct notes *n);
void ing_notes_answers(struct notes *n, const struct wire_notes *m);

#endif
