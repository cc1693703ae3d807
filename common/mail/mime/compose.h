/* compose.h - writes a message from text, HTML and attachments, as the tree of MIME parts that mail programs expect.
 *
 *   mixed( related( alternative(text, html), inline...), attachments... ), levels with only one member are left out
 *
 * For any input the result has CRLF line ends and lines of legal length, and no value can add a header field. It is ASCII
 * unless an attached message is not.
 * Pure: the same input gives the same bytes. Borrows all input until return. Thread: any. */
#ifndef PR_MAIL_COMPOSE_H
#define PR_MAIL_COMPOSE_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/err.h"

struct mail_name {
    struct pr_slice name, address; /* the address must have been parsed */
};

struct mail_names {
    const struct mail_name *list;
    size_t n;
};

struct mail_attachment {
    struct pr_slice filename;   /* or empty */
    struct pr_slice type;       /* pr_mail_type_valid; empty: application/octet-stream */
    struct pr_slice content_id; /* without <>; not empty: the part is shown inside the HTML */
    struct pr_slice content;    /* pr_mail_attachment_fits */
    bool encoded;               /* the content passes pr_base64_valid; never if it is attached as it is */
};

struct mail_extra {
    struct pr_slice name, value; /* the name must pass pr_mail_field_free, or be Sender, Message-ID or Date */
    bool structured;             /* the value comes from pr_mail_field_plain_value */
};

struct pr_mail_compose {
    struct mail_name from;
    struct mail_names reply_to, to, cc;
    struct pr_slice subject;
    struct pr_slice text, html; /* ptr NULL: none */
    bool encoded;               /* both are quoted-printable already */
    const struct mail_attachment *attachments;
    size_t n_attachments;
    const struct mail_extra *extras;
    size_t n_extras;
    pr_wall date;
    struct pr_slice id, hostname; /* Message-ID: <id@hostname>; the id is made of letters, digits and dots */
    struct pr_slice boundary;     /* takes the place of the id in boundaries; may be empty */
    bool keeps_words;             /* encoded words in the subject and the extras are not encoded again */
};
void pr_mail_compose(const struct pr_mail_compose *c, struct pr_buf *out);

/* type/subtype, perhaps with parameters, of printable ASCII. */
bool pr_mail_type_valid(struct pr_slice type);
/* Is it a message, which travels without an encoding? */
bool pr_mail_attached_as_is(const struct mail_attachment *a);
/* False for such a message with a NUL or a line that is too long for SMTP. */
bool pr_mail_attachment_fits(const struct mail_attachment *a);
/* True for a valid name of a field that the caller may add; false for the fields that this module writes. */
bool pr_mail_field_free(struct pr_slice name);

/* The first {{name}} or {{{name}}} of a template. In {{name}, which lacks a brace, the name is "name}". */
struct mail_placeholder {
    size_t begin, end; /* with the braces */
    struct pr_slice name;
    bool raw;
};
bool pr_mail_placeholder(struct pr_slice text, struct mail_placeholder *ret);

/* Appends the template with each {{name}} replaced by its value. find returns the value, or a slice with ptr NULL.
 * html: values are escaped, except with {{{name}}}. PR_ENOTFOUND: a name has no value, *ret_name says which;
 * PR_ETOOBIG: longer than max octets. */
typedef struct pr_slice (*mail_value_fn)(void *data, struct pr_slice name);
PR_MUST_USE int pr_mail_substitute(struct pr_slice text, bool html, size_t max, mail_value_fn find, void *data,
                                   struct pr_buf *out, struct pr_slice *ret_name);

#endif
