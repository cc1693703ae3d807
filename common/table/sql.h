/* sql.h - turns an SQL query with %s and the like into one with placeholders; inside common/table only.
 *
 *   SELECT target FROM aliases WHERE user = '%u' AND domain = '%d'   ->   ... WHERE user = ? AND domain = ?
 *
 * A literal that contains parts of the key becomes one placeholder, and its text a template (template.h). The server gets the
 * key as a value of its own, never as a part of the query, so no key can change the query and nothing needs quotes.
 *
 * Owns: its texts. Thread: any; immutable once parsed. */
#ifndef PR_TABLE_SQL_H
#define PR_TABLE_SQL_H

#include "common/net/client/library.h"

enum { SQL_VALUES_MAX = 32 };
enum sql_dialect { SQL_MYSQL, SQL_PGSQL, SQL_SQLITE };

struct sql_query {
    struct pr_buf text; /* NUL-terminated */
    struct pr_buf templates[SQL_VALUES_MAX];
    unsigned n;
};

/* NULL, or what is wrong (static). A zeroed struct is valid and empty. */
const char *pr_sql_parse(struct sql_query *q, enum sql_dialect dialect, struct pr_slice text);
void pr_sql_fini(struct sql_query *q);
/* Fills values[i] (empty at the start) for each placeholder. False: there is nothing to look up, because the key lacks a part that
 * the query uses, or no text in a database can be equal to it (NUL, not UTF-8). */
bool pr_sql_values(const struct sql_query *q, struct pr_slice key, struct pr_buf *values);

/* For `prepare` of struct remote_type: parses the query and loads the library. `prepared` is on the heap and begins with the query; it
 * becomes *ret or is released. */
int pr_sql_prepare(const char *query, enum sql_dialect dialect, const struct library *library, void *functions, struct sql_query *prepared,
                   void **ret, struct pr_buf *reterr_why);
void pr_sql_release(void *prepared);

#endif
