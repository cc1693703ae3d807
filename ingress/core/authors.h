/* authors.h - every domain that the From and Sender fields of a header name.
 *
 * Mail programs differ in which address of an odd field they show. So each "@" outside quotes and comments counts, and
 * what two programs could read differently is malformed. Linear.
 *
 * Owns: nothing. Thread: any. Errors: in the result. */
#ifndef PR_INGRESS_CORE_AUTHORS_H
#define PR_INGRESS_CORE_AUTHORS_H

#include "common/base/slice.h"

enum ing_party_field { ING_FIELD_FROM, ING_FIELD_SENDER, ING_FIELD_ENVELOPE, ING_FIELD_NR };

/* domain: as it is written, a part of the header. */
typedef void (*ing_author_fn)(void *data, enum ing_party_field field, struct pr_slice domain);
/* The header may be followed by its empty line and a body. Returns NULL, or what is wrong with it (static). */
const char *ing_authors_read(struct pr_slice header, ing_author_fn fn, void *data);

#endif
