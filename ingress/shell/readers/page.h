/* page.h - the reader's page as HTML. It has no script, and loads nothing. No I/O.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_INGRESS_SHELL_READERS_PAGE_H
#define PR_INGRESS_SHELL_READERS_PAGE_H

#include "common/base/buf.h"
#include "common/customers/objects.h"

/* What a button sends, beside the label of a public list. No label can be like these. */
#define READER_ALL "-all"
#define READER_THIS "-this"

struct reader_choice {
    struct pr_slice value;              /* of its button */
    struct pr_slice list;               /* as in the suppression list */
    struct pr_slice title, description; /* empty: it has not been named */
    bool left, final;                   /* final: she cannot undo it */
};

struct reader_page {
    struct pr_slice languages; /* Accept-Language */
    struct pr_slice address;   /* only a part is shown */
    struct pr_slice sender;    /* a domain, in case the tenant has given no name */
    struct cust_list look;
    struct reader_choice *choices; /* the last is READER_ALL */
    size_t n;
    const char *notice;     /* a key of languages.json; NULL: none */
    struct pr_slice target; /* of a link that we do not follow unasked */
    bool has_more;          /* public lists that it does not show */
    bool is_done;           /* she has just left */
};

/* Without choices it has only the notice. */
void ing_reader_page(const struct reader_page *p, struct pr_buf *out);

#endif
