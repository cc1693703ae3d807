/* canon.h - canonicalization, simple and relaxed, of header fields and of a body that arrives in pieces (RFC 6376 3.4).
 *
 * Owns: nothing but a small stage. Borrows: the sink's data for its life. Thread: one at a time. Errors: none. The
 * result does not depend on how the body is cut into pieces. */
#ifndef PR_DKIM_CANON_H
#define PR_DKIM_CANON_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/mailauth/dkim/field.h"

enum dkim_canon { DKIM_SIMPLE, DKIM_RELAXED, DKIM_CANON_NR };
extern const char *const pr_dkim_canon_names[DKIM_CANON_NR];

/* Appends the field without its final CRLF. */
void pr_dkim_canon_field(enum dkim_canon canon, const struct dkim_field *f, struct pr_buf *out);

typedef void dkim_sink(void *data, const void *bytes, size_t n);

struct dkim_body_canon {
    enum dkim_canon canon;
    dkim_sink *sink;
    void *data;
    uint64_t crlfs; /* line ends held back, because they may be the trailing ones */
    bool cr;        /* the last octet was a CR */
    bool wsp;       /* relaxed: white space held back, because it may end the line */
    bool any;       /* anything other than line ends (and white space) was seen */
    size_t staged;
    char stage[2048];
};

void pr_dkim_body_canon_init(struct dkim_body_canon *c, enum dkim_canon canon, dkim_sink *sink, void *data);
void pr_dkim_body_canon_feed(struct dkim_body_canon *c, struct pr_slice in);
void pr_dkim_body_canon_finish(struct dkim_body_canon *c);

#endif
