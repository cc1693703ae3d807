/* free_text.h - clears what a sender or receiver has written about a person who is being erased, because it can name
 * the person in any way. Texts are overwritten, and keep their length. Thread: any. Pure. */
#ifndef PR_SCHEDULER_ERASURE_FREE_TEXT_H
#define PR_SCHEDULER_ERASURE_FREE_TEXT_H

#include "common/base/slice.h"

/* A wire_text_fn for the envelope of mail to that person alone. */
void sched_clear_field(void *unused, const char *field, struct pr_slice text);
/* The codes and the class of the failure stay. */
void sched_clear_reply(struct pr_slice text, uint16_t code, struct pr_slice enhanced);

#endif
