/* inject_members.h - shared by the files that read a request: inject_request.c (JSON), inject_raw.c (a complete
 * message), inject_addresses.c, inject_render.c. `where` is the member that an error text names. */
#ifndef PR_INGRESS_SHELL_INJECT_MEMBERS_H
#define PR_INGRESS_SHELL_INJECT_MEMBERS_H

#include "common/mail/text.h"
#include "ingress/inject/inject_request.h"

/* Sets status and error; returns false, for the caller to return. */
bool ing_inject_fail(struct inject_request *r, unsigned status, const char *fmt, ...) PR_PRINTF(3, 4);

/* The last failure concerns only this message of a lenient request. */
void ing_inject_blame(struct inject_request *r, struct inject_message *m);

static inline struct pr_slice inject_text_of(const json_t *s)
{
    return pr_slice(json_string_value(s), json_string_length(s));
}

/* For inject_lines.c: the message in r->root; one entry of `recipients`. */
bool ing_inject_read_root(struct inject_request *r);
bool ing_inject_read_recipient(struct inject_request *r, const json_t *entry, size_t i);
/* inject_mailing.c: the members that only a mailing needs, read first; what its messages share, made last. */
bool ing_inject_read_options(struct inject_request *r);
bool ing_inject_prepare(struct inject_request *r);
/* As they are in a message. */
size_t ing_inject_attachment_bytes(const struct inject_request *r);

/* inject_values.c: the substitutions of one message, for pr_mail_substitute. */
struct inject_values {
    const json_t *own, *common;
    bool link; /* without a value, the name of the unsubscribe link stands for its placeholder */
    bool allow_missing;
    /* For ing_inject_link_value: */
    const struct inject_request *request;
    struct inject_message *message;
    struct pr_arena *arena;
    unsigned n_links;
    bool wrote_delimiter; /* a value in the last line of Handlebars had one */
    size_t measured;      /* the octets of bodies that were only checked */
};
struct pr_slice ing_inject_value(void *values, struct pr_slice name);
/* Turns the result of pr_mail_substitute into status and error. */
bool ing_inject_filled(struct inject_request *r, const char *where, int rc, struct pr_slice name);
/* Is it a text of the header in which this request replaces names? */
bool ing_inject_varies(const struct inject_request *r, struct pr_slice text);
/* Replaces the names in the header of c. The results are in the arena. */
bool ing_inject_fill_header(struct inject_request *r, struct inject_values *v, struct pr_mail_compose *c, struct pr_arena *arena);

/* Could it end an address or a link in a structured field? */
bool ing_inject_has_delimiter(struct pr_slice value);

/* inject_handlebars.c. The first sets r->handlebars, if the request asks for it. */
bool ing_inject_read_syntax(struct inject_request *r);
bool ing_inject_parse_handlebars(struct inject_request *r);
void ing_inject_free_handlebars(struct inject_request *r);
/* In a mailing the result is quoted-printable, and `out` may be NULL to only check the values. */
/* out NULL: only checks and measures it. */
bool ing_inject_render_body(struct inject_request *r, struct inject_values *v, bool html, struct pr_buf *out);
bool ing_inject_render_line(struct inject_request *r, struct inject_values *v, const char *where, struct pr_slice text,
                            size_t max, struct pr_buf *out);

/* inject_data.c. The first reads the members of the request or of a recipient; the second sets what the request lacks so far. */
bool ing_inject_read_option_list(struct inject_request *r, const json_t *o);
bool ing_inject_read_data(struct inject_request *r, const json_t *o, struct mail_sender_data *ret);
bool ing_inject_read_data_fields(struct inject_request *r, const struct mail_data_fields *f);
#define INJECT_LINK_NAME "unsubscribe_url"
#define INJECT_LINK "{{" INJECT_LINK_NAME "}}"
bool ing_inject_find_link(struct inject_request *r);
/* As ing_inject_value, where the link may go. A value is not a template, but it may bring a footer with the link. */
struct pr_slice ing_inject_link_value(void *values, struct pr_slice name);
struct pr_slice ing_inject_link_in_value(struct inject_values *v, struct pr_slice value);
/* The message has the link's name, and no link can take its place. Returns false. */
bool ing_inject_refuse_dead_link(struct inject_request *r);
/* Gives the name of the link its usual spelling in a List-Unsubscribe field. False: the field is another, or lacks the name. */
bool ing_inject_find_link_in(struct inject_request *r, struct mail_extra *field);
bool ing_inject_field_has_link(const struct mail_extra *field);

/* inject_headers.c: the member `headers` of the request or of an entry of `recipients`. */
bool ing_inject_read_headers(struct inject_request *r, const json_t *o, struct mail_extra **ret, size_t *ret_n);
/* Checks the final value of a structured field, and writes it as the header has it. */
bool ing_inject_finish_field(struct inject_request *r, struct mail_extra *field, struct pr_arena *arena);
/* inject_own.c: the members of an entry that replace the request's. lists: its to, cc and bcc. */
struct inject_names;
bool ing_inject_read_own(struct inject_request *r, const json_t *entry, struct inject_message *m, struct inject_names *lists);
void ing_inject_apply_own(const struct inject_own *own, struct pr_mail_compose *c, struct pr_arena *arena);
/* A string, or a number as it is written. False: neither. */
bool ing_inject_value_text(struct inject_request *r, const json_t *v, struct pr_slice *ret);
enum { INJECT_LINE_TEXT_MAX = 10000 };

/* Returns NULL for a missing member and also for null, which programs write for empty fields. */
const json_t *ing_inject_member(const json_t *o, const char *key);
/* Checks that o has no members but these. where: "" for the request itself. */
bool ing_inject_known(struct inject_request *r, const char *where, const json_t *o, const char *const *names, size_t n);
/* If the member is missing, the text stays unchanged. A line has no control characters. */
bool ing_inject_get_line(struct inject_request *r, const json_t *o, const char *key, struct pr_slice *ret);
/* inject_marks.c. The first two read what the request itself names; an empty value means that it was not given. */
bool ing_inject_read_mark(struct inject_request *r, enum mail_mark mark, struct pr_slice value);
bool ing_inject_read_marks(struct inject_request *r);
bool ing_inject_read_list_name(struct inject_request *r, struct pr_slice value);
/* Is the field one that names a mark? Then it is noted, and not a part of the message. */
bool ing_inject_header_mark(struct inject_request *r, struct pr_slice name, struct pr_slice value);
/* Takes such fields out of a complete message. */
void ing_inject_take_marks(struct inject_request *r);
/* An empty value means that it was not given. Call this after the recipients are known. */
bool ing_inject_read_reports(struct inject_request *r, struct pr_slice notify, struct pr_slice ret, struct pr_slice envid);
/* inject_timing.c. The values are by the order of the names; an empty one was not given. */
#define INJECT_TIMING_NAMES "release_at", "release_in", "deliver_by", "deliver_within", "if_late", "priority", "lifetime"
enum { INJECT_RELEASE_AT, INJECT_RELEASE_IN, INJECT_DELIVER_BY, INJECT_DELIVER_WITHIN, INJECT_IF_LATE, INJECT_PRIORITY, INJECT_LIFETIME,
       INJECT_TIMING_NR };
bool ing_inject_read_timing(struct inject_request *r, const struct pr_slice values[INJECT_TIMING_NR]);

/* ---- addresses ---- */

struct inject_names {
    struct mail_name *list; /* in the arena */
    size_t n, cap;
};
/* "Ann <ann@example.com>, bob@example.com" */
bool ing_inject_read_list(struct inject_request *r, const char *where, struct pr_slice text, struct inject_names *to);
/* A string, {"address", "name"}, or a list of them. */
bool ing_inject_read_names(struct inject_request *r, const char *where, const json_t *v, struct inject_names *to);
/* Reads the envelope sender: an address in any form; empty or <> for the null sender. */
bool ing_inject_read_sender(struct inject_request *r, const char *where, struct pr_slice text);
/* Makes all these addresses recipients of m. */
void ing_inject_make_rcpts(struct inject_request *r, const struct inject_names *lists, size_t n_lists, struct inject_message *m);

#endif
