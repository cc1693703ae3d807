/* dialect.h - translates the request of a hosted service's client into our own, and our answer back. Nothing here
 * decides who may send what: the native request does that. No I/O.
 *
 * Owns: a translation owns its request. Thread: one at a time. Errors: false, and a sentence in `error`. */
#ifndef PR_INGRESS_DIALECTS_DIALECT_H
#define PR_INGRESS_DIALECTS_DIALECT_H

#include <jansson.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "ingress/dialects/options.h"

/* A field of a form. */
struct ing_field {
    struct pr_slice name, value, filename, type;
};

struct ing_call {
    struct pr_slice body; /* JSON */
    const struct ing_field *fields;
    size_t n_fields;
    size_t batch_max; /* messages */
    bool complete;    /* it brings a complete message */
};

struct ing_translation {
    json_t *request;         /* with a complete message: the parameters of its query, as strings */
    struct pr_buf message;   /* a complete one; empty: none */
    bool test;               /* nothing is to be sent */
    bool batch;              /* it has several messages */
    struct pr_slice mailing; /* a client's name for a mailing in which nobody is meant to get two messages; or empty */
    json_t *keys;            /* of literals.h, kept for a stored template */
    bool prefers_stored_subject, renders_as_mailgun;
    struct pr_buf error;
};
void ing_translation_init(struct ing_translation *t);
void ing_translation_fini(struct ing_translation *t);

struct ing_dialect {
    bool takes_form;
    unsigned status, test_status;
    const char *id_field; /* of the answer's header; NULL: none */
    bool (*translate)(struct ing_translation *t, const struct ing_call *call);
    /* Makes the events of the request carry an id, and appends the answer's body. unique: letters and digits. */
    void (*identify)(struct ing_translation *t, struct pr_slice unique, struct pr_slice hostname, struct pr_buf *out);
    void (*write_error)(struct pr_slice text, struct pr_buf *out);
    /* Of a header field in options.inc. */
    bool (*read_field)(struct ing_translation *t, struct pr_slice name, struct pr_slice value);
};
#define ING_DIALECT_DECLARE(id, name, ...) extern const struct ing_dialect ing_##name;
ING_DIALECTS(ING_DIALECT_DECLARE)
extern const struct ing_dialect *const ing_dialects[ING_DIALECT_NR];

/* Adds the metadata, tags or pool that such a field names to the request. */
bool ing_dialect_read_field(struct ing_translation *t, struct pr_slice name, struct pr_slice value);

/* ---- for the dialects ---- */

bool ing_dialect_fail(struct ing_translation *t, const char *fmt, ...) PR_PRINTF(2, 3);
/* NULL: the option is unknown, or it is switched on and refused. */
const struct ing_option *ing_dialect_admit(struct ing_translation *t, enum ing_dialect_name dialect,
                                           struct pr_slice name, bool on);

static inline struct pr_slice ing_dialect_text(const json_t *s)
{
    return pr_slice(json_string_value(s), json_string_length(s));
}

/* These two make the member if it is missing. */
json_t *ing_dialect_object(json_t *o, const char *key);
json_t *ing_dialect_list(json_t *o, const char *key);
/* The values for a stored template are kept apart from those of literal keys, in one member of `substitutions`. */
#define ING_TEMPLATE_DATA "data"
json_t *ing_dialect_data(json_t *o);
/* Sets a member of an object, or appends to a list. False: one of the two is not text. */
bool ing_dialect_put(struct ing_translation *t, json_t *to, struct pr_slice key, struct pr_slice value);
/* The same for a value that may be written as in a header. It is unfolded; in free text, encoded words are decoded. */
bool ing_dialect_put_line(struct ing_translation *t, json_t *to, struct pr_slice key, struct pr_slice value,
                          bool free_text);
/* to: the request, or an entry of its recipients. */
bool ing_dialect_put_header(struct ing_translation *t, json_t *to, struct pr_slice name, struct pr_slice value);
/* what: "", "-opens" or "-clicks". */
void ing_dialect_put_tracking(struct ing_translation *t, const char *what, bool on);
bool ing_dialect_put_time(struct ing_translation *t, json_t *to, pr_wall release);
/* Appends a value as a substitution gives it: a string as it is, nothing for null, anything else as JSON. */
void ing_dialect_add_value(const json_t *value, struct pr_buf *out);
/* NULL, with an error that names it: it is no JSON object, or has too many values. */
json_t *ing_dialect_parse(struct ing_translation *t, const char *name, struct pr_slice text);

#endif
