/* library.h - loads the client library of a database when a table needs it.
 *
 * Only headers are needed to build Postrider, and an installation without such tables needs nothing. A loaded library stays until the
 * process ends. Thread: any; one library is loaded at a time, because some initialize themselves without a lock. */
#ifndef PR_TABLE_LIBRARY_H
#define PR_TABLE_LIBRARY_H

#include "common/base/buf.h"

struct library_symbol {
    const char *name;
    size_t offset; /* of the pointer to it */
};
struct library {
    const char *file;    /* its soname */
    const char *package; /* in Debian */
    const struct library_symbol *symbols;
    size_t n_symbols;
    void (*start)(const void *functions); /* or NULL: runs after each load, one at a time */
};
/* Defines `struct functions` and `symbols` from a list of the form LIST(X) X(name) X(name). */
#define LIBRARY_MEMBER(f) __typeof__(&f) f;
#define LIBRARY_SYMBOL(f) {#f, offsetof(struct functions, f)},
#define LIBRARY_FUNCTIONS(LIST) \
    struct functions {          \
        LIST(LIBRARY_MEMBER)    \
    };                          \
    static const struct library_symbol symbols[] = {LIST(LIBRARY_SYMBOL)}
/* Fills a struct of pointers to functions. PR_EIO: the library is missing or too old; the text names its package. */
int pr_library_load(const struct library *l, void *functions, struct pr_buf *reterr_why);

#endif
