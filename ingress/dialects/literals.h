/* literals.h - Mailgun and SendGrid replace literal keys, without escaping HTML, and {{name}} is ordinary text to them.
 * This turns texts with such keys into our templates, so a batch is composed and compressed like a native mailing.
 * A key for which a recipient has no value stays as it is written.
 *
 * Borrows: the translation. Thread: one at a time. Errors: as in dialect.h. */
#ifndef PR_INGRESS_DIALECTS_LITERALS_H
#define PR_INGRESS_DIALECTS_LITERALS_H

#include <limits.h>

#include "common/base/arena.h"
#include "ingress/dialects/dialect.h"

enum { ING_LITERAL_MAX = 200, ING_LITERALS_MAX = 10000 };
enum { ING_LITERAL_SIGN = '%' }; /* begins their names in Handlebars */

/* SendGrid's keys for the unsubscribe link. In HTML, those with words become a whole link. */
enum { ING_ASM_TAG_NR = 6 };
extern const struct ing_asm_tag {
    const char *key, *words, *query;
} ing_asm_tags[ING_ASM_TAG_NR];

struct ing_literals {
    struct ing_translation *t;
    json_t *names; /* of the substitutions, by key */
    json_t *links; /* the keys that stand for our unsubscribe link */
    bool in_html;  /* the text that is being rewritten */
    bool begins[UCHAR_MAX + 1], has_length[ING_LITERAL_MAX + 1];
    bool follows[UCHAR_MAX + 1]; /* the second octet of a key */
    uint64_t effort;             /* octets that may still be looked up */
    size_t room;                 /* and by which the texts may still grow */
};

/* Makes the request one with substitutions in all its texts. */
void ing_literals_init(struct ing_literals *l, struct ing_translation *t);
void ing_literals_fini(struct ing_literals *l);
/* Gives an entry of `recipients` a value for the key. */
bool ing_literals_set(struct ing_literals *l, json_t *entry, struct pr_slice key, struct pr_slice value);
/* The key stands for our unsubscribe link, also in the values that are set afterwards. */
bool ing_literals_link(struct ing_literals *l, struct pr_slice key);

/* These come after all keys are known. The first appends the template of a text. */
bool ing_literals_rewrite(struct ing_literals *l, struct pr_slice text, struct pr_buf *out);
/* Rewrites subject, content, header fields and the names of the authors, in the request and its entries. */
bool ing_literals_finish(struct ing_literals *l);
/* Rewrites a text of the stored template, after the translation. */
bool ing_literals_rewrite_stored(struct ing_translation *t, struct pr_slice *text, bool html, struct pr_arena *arena);
/* Appends what the template becomes for an entry. False, without an error: it is longer than max. */
bool ing_literals_fill(const struct ing_literals *l, const json_t *entry, struct pr_slice template, size_t max,
                       struct pr_buf *out);

#endif
