/* entity.h - the MIME fields in the header of a message or of one of its parts, which describe the body (RFC 2045,
 * 2046).
 *
 * Owns: the boundary. Thread: one at a time. Errors: none; a field that cannot be parsed counts as absent. */
#ifndef PR_MAIL_ENTITY_H
#define PR_MAIL_ENTITY_H

#include <stdbool.h>

#include "common/base/buf.h"

enum mail_entity_kind {
    MAIL_ENTITY_LEAF,
    MAIL_ENTITY_MULTIPART, /* with a boundary */
    MAIL_ENTITY_MESSAGE,   /* message/rfc822: a header and a body of its own follow */
    MAIL_ENTITY_FIELDS,    /* other message types: read unchanged, because nothing in them may be encoded */
};

enum mail_entity_encoding {
    MAIL_ENTITY_7BIT, /* or not stated */
    MAIL_ENTITY_8BIT, /* and any encoding that no program decodes */
    MAIL_ENTITY_BINARY,
    MAIL_ENTITY_QP,
    MAIL_ENTITY_BASE64,
    MAIL_ENTITY_FOREIGN, /* uuencode and the like: text that must not change */
};

struct mail_entity {
    enum mail_entity_kind kind;
    enum mail_entity_encoding encoding;
    bool has_version, has_type, has_encoding;
    bool unknown_encoding; /* it counts as MAIL_ENTITY_8BIT */
    bool other;  /* it is attached, or its type is not text */
    bool html;
    bool digest; /* its parts are messages unless they state another type */
    bool sealed; /* signed or encrypted: its parts must not change */
    struct pr_buf boundary;
};

/* Prepares for another header; keeps the memory. */
void pr_mail_entity_clear(struct mail_entity *e);
void pr_mail_entity_fini(struct mail_entity *e);
/* Reads a whole field. */
void pr_mail_entity_field(struct mail_entity *e, struct pr_slice field);

#endif
