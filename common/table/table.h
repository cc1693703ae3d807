/* table.h - lookup tables: return a value for a key, wherever the entries are kept (Postfix: DATABASE_README).
 *
 * Owns: the tables of one configuration for one loop thread: their contents, a cache, look-ups under way. Thread: that
 * of its loop. Databases and regular expressions are queried in libuv's pool, one batch per table at a time, so a slow
 * one delays no other table. Reentrancy: a callback may start and cancel look-ups, and close. Errors: a table that
 * cannot answer (file unreadable at start, database locked, time-out) gives PR_TABLE_FAILED, which is always temporary:
 * answer 4xx, or defer. A wrong line disables only itself. A changed file is read again; if nothing of it can be read,
 * the last good version stays in use. */
#ifndef PR_TABLE_TABLE_H
#define PR_TABLE_TABLE_H

#include <uv.h>

#include "common/base/buf.h"
#include "common/conf/config.h"

struct pr_tables;
enum pr_table_status { PR_TABLE_FOUND, PR_TABLE_NOT_FOUND, PR_TABLE_FAILED /* temporary: answer 4xx or defer */ };
/* value: borrowed until return; empty when not found; on failure the reason, for logs. */
typedef void (*pr_table_fn)(void *data, enum pr_table_status status, struct pr_slice value);

enum { PR_TABLE_KEY_MAX = 1024, PR_TABLE_VALUE_MAX = 1 << 20 };

/* Takes a reference to the configuration. Text files up to 1 MiB are read here, others in the background, and their
 * look-ups wait. */
struct pr_tables *pr_tables_new(uv_loop_t *loop, struct pr_config *config);
/* Cancels look-ups under way. on_closed may be NULL; the memory is freed right after it. */
void pr_tables_close(struct pr_tables *t, void (*on_closed)(void *data), void *data);
/* Reports what an operator should know: a table could not be read (failed), was read again, or fails to answer (at most
 * once in ten seconds for each table). text is borrowed until return. Set it right after pr_tables_new. */
typedef void (*pr_table_report_fn)(void *data, bool failed, const char *table, const char *text);
void pr_tables_on_report(struct pr_tables *t, pr_table_report_fn fn, void *data);

/* Errors and warnings found while reading a table. A zeroed struct is valid and empty. */
enum { PR_TABLE_NOTES_MAX = 50 };
struct pr_table_notes {
    struct pr_buf text; /* "FILE:LINE: what", one line each; the first PR_TABLE_NOTES_MAX of them */
    unsigned wrong;     /* number of lines that are ignored, or used without their value */
    unsigned warnings;  /* number of lines that are used, but may not mean what was intended */
};
#define PR_TABLE_NO_VALUE "a key without a value"
#define PR_TABLE_WARNING ": warning: " /* marks a warning in the text */
void pr_table_notes_fini(struct pr_table_notes *n);
/* Reads a whole table to check it, then frees it. notes: empty at the start. PR_E*: the table cannot be used at all,
 * and they say why. Any thread. */
PR_MUST_USE int pr_table_check(const struct pr_conf_table *conf, struct pr_table_notes *notes);
/* The same without asking a server. */
PR_MUST_USE int pr_table_check_offline(const struct pr_conf_table *conf, struct pr_table_notes *notes);
/* True: one of the table's settings is wrong or cannot be read, so that every look-up fails. Notes say which. */
bool pr_table_is_lost(const struct pr_config *config, const struct pr_conf_table *conf, struct pr_table_notes *notes);
/* Calls the function for each entry of a table of lines whose keys are names (inline, text); does nothing for others.
 * Any thread. */
typedef void (*pr_table_entry_fn)(void *data, unsigned line, struct pr_slice key, struct pr_slice value);
void pr_table_each(const struct pr_conf_table *conf, pr_table_entry_fn fn, void *data);
/* Reports each wrong or doubtful line after its table has been read. Set it before pr_tables_on_report, which otherwise gets
 * the wrong ones as failures. */
typedef void (*pr_table_line_fn)(void *data, const char *table, const char *text);
void pr_tables_on_line(struct pr_tables *t, pr_table_line_fn fn, void *data);
/* Number of wrong lines in the i-th table of the configuration, in the version now in use. */
unsigned pr_tables_wrong(const struct pr_tables *t, size_t i);

/* Looks up one key. Calls back exactly once unless cancelled: inside the call (memory, cache; returns 0) or later from
 * the loop. The key is converted to lower case, except for cidr and pcre. An unknown table fails. */
uint64_t pr_table_find(struct pr_tables *t, struct pr_slice table, struct pr_slice key, pr_table_fn fn, void *data);
/* Does the table check logins itself? */
bool pr_tables_verifies(const struct pr_tables *t, struct pr_slice table);
/* Asks such a table whether the secret (a password or token) is right. Found: it is, and the value is the login. Calls back like
 * pr_table_find. login may be empty for a token. */
uint64_t pr_table_verify(struct pr_tables *t, struct pr_slice table, struct pr_slice login, struct pr_slice secret, pr_table_fn fn, void *data);
/* The callback will not be called. An id that has been answered is ignored. */
void pr_table_cancel(struct pr_tables *t, uint64_t id);

#endif
