/* counts.h - our events and statistics must count the replies that the receivers have given, each once. */
#ifndef SIM_COUNTS_H
#define SIM_COUNTS_H

#include "world.h"

/* A receiver answers for one recipient. */
void counts_note_reply(struct pr_slice address, const char *reply);
/* When the queue is empty. */
void counts_check(struct world *w);

#endif
