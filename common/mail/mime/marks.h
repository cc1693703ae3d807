/* marks.h - the marks of a message: its tenant, class, campaign and pool, and the header fields that name them.
 *
 * Owns: nothing. Thread: any. Errors: none; what cannot be read counts as not said. */
#ifndef PR_MAIL_MARKS_H
#define PR_MAIL_MARKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/arena.h"
#include "common/base/slice.h"

enum mail_mark {
    MAIL_MARK_TENANT, MAIL_MARK_CLASS, MAIL_MARK_CAMPAIGN, MAIL_MARK_POOL, MAIL_MARK_NR,
    /* No marks, but their header fields are named, read and removed in the same way (common/mail/sender_data.h). */
    MAIL_FIELD_METADATA = MAIL_MARK_NR, MAIL_FIELD_TAGS, MAIL_FIELD_PLACEHOLDER, MAIL_FIELD_OPTIONS,
    MAIL_FIELD_COPIED, /* goes into the metadata, and stays in the header */
    MAIL_FIELD_NR,
    MAIL_FIELD_HOSTED = MAIL_FIELD_NR, /* a hosted service's, like X-SMTPAPI; no setting names them */
};
extern const char *const pr_mail_mark_names[MAIL_FIELD_NR];
/* The longest name of each, in octets. */
extern const size_t pr_mail_mark_max[MAIL_MARK_NR];

/* What one party says of a message. An empty text says nothing. */
struct mail_marks {
    struct pr_slice of[MAIL_MARK_NR];
};

struct mail_listed_field {
    struct mail_listed_field *next;
    enum mail_mark kind;
    struct pr_slice name, value;
};

/* The values of the other fields, unfolded and decoded. */
struct mail_data_fields {
    struct pr_slice metadata, tags, placeholder, options;
    unsigned option_bits; /* for whoever reads `options` */
    struct mail_listed_field *listed, *last; /* all of the kinds MAIL_FIELD_COPIED and MAIL_FIELD_HOSTED, in order */
    unsigned n_listed;
    bool too_long; /* one has more than MAIL_DATA_FIELD_MAX octets as it is written, or too many are listed */
};
void pr_mail_field_list(struct mail_data_fields *data, struct mail_listed_field field, struct pr_arena *arena);

/* Where the value of a field is kept, for the kinds that are not listed. */
struct pr_slice *pr_mail_field_place(enum mail_mark kind, struct mail_marks *marks, struct mail_data_fields *data);
/* True for a metadata field that does not even begin like a JSON object. Its sender uses the name for something else, so it is an
 * ordinary header field. */
bool pr_mail_field_is_foreign(enum mail_mark kind, struct pr_slice value);

enum { MAIL_MARK_FIELDS_MAX = 40, MAIL_MARK_FIELD_LEN = 31, MAIL_DATA_FIELD_MAX = 24 * 1024 };
enum { MAIL_HOSTED_FIELDS_MAX = 24 };

/* The header fields that name marks. */
struct mail_mark_fields {
    uint32_t initials; /* bits of the first letters, because few fields need a closer look */
    size_t n;
    struct {
        struct pr_slice name; /* borrowed */
        enum mail_mark mark;
    } list[MAIL_MARK_FIELDS_MAX + MAIL_HOSTED_FIELDS_MAX];
};
/* Those that do not fit are ignored. The name of a hosted service's field may end with *, for any ending. */
void pr_mail_mark_fields_add(struct mail_mark_fields *f, enum mail_mark mark, struct pr_slice name);
/* Index in the list, whatever the case of the letters; SIZE_MAX: not in it. f may be NULL. */
size_t pr_mail_mark_field(const struct mail_mark_fields *f, struct pr_slice name);

static inline bool pr_mail_mark_field_may(const struct mail_mark_fields *f, char first)
{
    return f != NULL && (f->initials >> ((unsigned char)first & 31) & 1) != 0;
}

/* Takes these fields out of a header, which may come in pieces: an empty field, or a repeated one, does not replace what was said before.
 * Fields that a DKIM-Signature of the header covers count as well, but stay, because the signature would become invalid. */
enum { MAIL_MARK_VALUE_MAX = 1000 };
struct mail_marks_taker {
    const struct mail_mark_fields *fields;
    struct pr_arena *arena;  /* for the texts in `said` */
    struct mail_marks said;  /* decoded, valid UTF-8 without control characters; after pr_mail_marks_end */
    struct mail_data_fields data; /* likewise, but not checked */
    /* Private. */
    char *long_value;        /* MAIL_DATA_FIELD_MAX octets, in the arena; NULL: none has needed it yet */
    uint64_t covered;        /* bit for each of `fields` */
    size_t open;             /* the field being read, and 1 */
    bool inside, ended;      /* in the middle of a line; after the empty line */
    size_t value_len;
    char value[MAIL_MARK_VALUE_MAX];
};
/* Works in place and returns the new length. A piece must not end where pr_mail_header_undecided says so. */
size_t pr_mail_marks_take(struct mail_marks_taker *t, char *content, size_t len);
/* The header has ended. */
void pr_mail_marks_end(struct mail_marks_taker *t);

#endif
