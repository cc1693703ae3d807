/* milter_board.h - which milters do not answer, for the probes: written by the loop threads when that changes.
 *
 * Owns: its texts. Thread: any. */
#ifndef PR_INGRESS_SHELL_MILTER_BOARD_H
#define PR_INGRESS_SHELL_MILTER_BOARD_H

#include "common/base/buf.h"

struct milter_board;
struct milter_board *ing_milter_board_new(void);
void ing_milter_board_free(struct milter_board *b);
/* why NULL: it answers this thread again, or is no longer used. */
void ing_milter_board_set(struct milter_board *b, uint32_t thread, const char *milter, const char *why);
/* Appends "without rspamd: connection refused, ..."; nothing if all answer. */
void ing_milter_board_text(struct milter_board *b, struct pr_buf *out);

#endif
