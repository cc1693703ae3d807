/* ask.h - table look-ups for code that may wait for the answer: a command, a thread of the HTTP server. It uses the
 * same code as the daemons, on its own loop, which runs only during a look-up.
 *
 * Owns: its loop and tables. Thread: one at a time. Errors: PR_TABLE_FAILED, as in table.h. */
#ifndef PR_TABLE_ASK_H
#define PR_TABLE_ASK_H

#include "common/mail/rewrite/rewrite.h"
#include "common/table/table.h"
#include "common/table/transport_search.h"

struct pr_table_reader;
/* Takes a reference to the configuration. */
struct pr_table_reader *pr_table_reader_new(struct pr_config *config);
/* NULL is a no-op. */
void pr_table_reader_free(struct pr_table_reader *r);

/* value: as described in table.h. */
enum pr_table_status pr_table_ask(struct pr_table_reader *r, struct pr_slice table, struct pr_slice key, struct pr_buf *ret_value);
/* The same answer from a text table that is not open, for a program that has only one question. */
enum pr_table_status pr_table_scan(const struct pr_conf_table *conf, struct pr_slice key, struct pr_buf *ret_value);
/* A pr_table_fn that gives the answer to a struct mail_rewrite; it does not wait. */
void pr_table_tell_rewrite(void *machine, enum pr_table_status status, struct pr_slice value);
/* Looks up all that w asks for, until it has ended. */
enum mail_rewrite_state pr_table_rewrite(struct pr_table_reader *r, struct mail_rewrite *w);
/* Appends the transport that the tables of `routing` have for an address, if any. False: they failed, and it appends why. */
bool pr_table_transport(struct pr_table_reader *r, const struct pr_config *c, enum pr_search_by by, struct pr_slice address, struct pr_buf *out);

#endif
