/* rewrite.h - rewrites one address with canonical forms, aliases and catch-alls. For whole headers see canonical.h.
 *
 * It returns questions for tables and takes the answers; it does no I/O itself. The order is fixed (Postfix:
 * ADDRESS_REWRITING_README):
 *
 *   sender      sender_canonical, canonical; each once
 *   recipient   recipient_canonical, canonical; each once. Then, repeated for all results until nothing more is found:
 *               virtual_aliases; aliases, of our own domains only
 *   both        after the canonical maps: masquerading, which removes host names from a domain
 *   outgoing    generic, once
 *   copies      sender_bcc or recipient_bcc, once; then the aliases of what was found
 *   in headers  as senders, or as recipients without aliases
 *
 * Keys, of which the first one found counts: user+ext@domain, user@domain, user+ext and user (of our own domains),
 * @domain. For aliases only the two in the middle are used. An extension that the key did not contain is added to the
 * result, except with aliases. A result without a user keeps the user of the address. A result without a domain gets
 * the origin. But if the address is in one of our domains, the user's own name keeps that domain, and so does every
 * name with keeps_domain. An address among its own results stays.
 *
 * Values are lists as in aliases(5): names and comments are ignored. An alias with commands, files or :include: stays
 * among its results if its domain is delivered locally. Elsewhere those are ignored, if there are also addresses.
 *
 * Owns: copies of everything. Borrows: the rules. Thread: one at a time.
 * Errors: results of pr_mail_rewrite_next; all but UNKNOWN are errors in our configuration, so the mail gets a 4xx. */
#ifndef PR_MAIL_REWRITE_H
#define PR_MAIL_REWRITE_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/base/slice.h"

enum mail_map {
    MAIL_MAP_SENDER_CANONICAL,
    MAIL_MAP_RECIPIENT_CANONICAL,
    MAIL_MAP_CANONICAL,
    MAIL_MAP_VIRTUAL_ALIASES,
    MAIL_MAP_ALIASES,
    MAIL_MAP_GENERIC,
    MAIL_MAP_SENDER_BCC,
    MAIL_MAP_RECIPIENT_BCC,
    MAIL_MAP_NR,
};
extern const char *const pr_mail_map_names[MAIL_MAP_NR]; /* the names used in the configuration */

enum mail_domain_role {
    MAIL_DOMAIN_OTHER,
    MAIL_DOMAIN_OWN,     /* its users have aliases, and keys without the domain */
    MAIL_DOMAIN_VIRTUAL, /* has only aliases: other addresses are unknown */
};

struct mail_rewrite_rules {
    struct {
        char *const *tables; /* looked up in this order for each key */
        size_t n;
    } maps[MAIL_MAP_NR];
    const char *delimiters; /* characters between user and extension: "+", "+-"; NULL or "": none */
    const char *origin;     /* domain for names written without one */
    const char *host;       /* NULL, or another domain whose users have keys without the domain */
    bool keeps_domain;      /* use the origin only for results of addresses in other domains */
    bool as_postfix;        /* canonical maps repeat, and apply before recipient_bcc and to copies */
    bool expanded;          /* the recipient is itself a result of canonical maps and virtual aliases */
    enum mail_domain_role (*role)(const void *data, struct pr_slice domain);
    /* NULL, or says whether the domain's mail goes to postrider-local, which knows commands, files and :include:. */
    bool (*is_local)(const void *config, struct pr_slice domain);
    /* NULL, or says whether the table is asked for whole addresses only. */
    bool (*wants_whole)(const void *config, const char *table);
    const void *config;
    const void *data;
    unsigned canonical_off; /* bits (1 << enum mail_rewrite_what) of the uses without canonical maps */
    struct {
        char *const *domains; /* the first one that contains the address replaces its domain; "!domain": leaves it as it is */
        size_t n_domains;
        char *const *exceptions; /* users who keep their domain */
        size_t n_exceptions;
        unsigned uses; /* bits like canonical_off */
    } masquerade;
    unsigned expansion_max; /* largest number of addresses from one */
    unsigned depth_max;     /* largest depth of aliases of aliases */
};

enum mail_rewrite_what {
    MAIL_REWRITE_SENDER, /* envelope sender */
    MAIL_REWRITE_RECIPIENT,
    MAIL_REWRITE_OUTGOING,
    MAIL_REWRITE_HEADER_SENDER, /* From, Reply-To ... */
    MAIL_REWRITE_HEADER_RECIPIENT, /* To, Cc, Bcc */
    MAIL_REWRITE_SENDER_BCC,       /* who gets a copy of mail from there; nothing changes: nobody */
    MAIL_REWRITE_RECIPIENT_BCC,    /* the same for mail to there */
    MAIL_REWRITE_WHAT_NR,
};

enum mail_rewrite_state {
    MAIL_REWRITE_ASK, /* look this up, then pass on the answer */
    MAIL_REWRITE_DONE,
    MAIL_REWRITE_UNKNOWN, /* an address of a virtual domain without an alias */
    MAIL_REWRITE_FAILED,  /* a table could not answer */
    MAIL_REWRITE_LOOP,    /* an alias leads back to itself through others, or is nested too deeply */
    MAIL_REWRITE_TOO_MANY,
    MAIL_REWRITE_BAD, /* a table's value is not an address */
    MAIL_REWRITE_STATE_NR,
};

struct mail_rewrite_question {
    struct pr_slice table, key; /* borrowed until the answer */
};

/* One change, for display. */
struct mail_rewrite_step {
    const char *setting;    /* below `rewrite` */
    struct pr_slice table, address, key, value;
};

struct mail_rewrite;
/* address: a mailbox; a name without a domain gets the origin. utf8: results may contain UTF-8. */
struct mail_rewrite *pr_mail_rewrite_new(const struct mail_rewrite_rules *rules, enum mail_rewrite_what what,
                                         struct pr_slice address, bool utf8);
/* NULL is a no-op. */
void pr_mail_rewrite_free(struct mail_rewrite *w);
/* True if there is any table for this use. */
bool pr_mail_rewrite_needed(const struct mail_rewrite_rules *rules, enum mail_rewrite_what what);
/* Returns the same result until the question is answered. Any result but ASK is final. */
enum mail_rewrite_state pr_mail_rewrite_next(struct mail_rewrite *w, struct mail_rewrite_question *ret);
void pr_mail_rewrite_found(struct mail_rewrite *w, struct pr_slice value);
void pr_mail_rewrite_not_found(struct mail_rewrite *w);
void pr_mail_rewrite_failed(struct mail_rewrite *w, struct pr_slice reason);

/* When DONE: the addresses without duplicates, at least one; borrowed until free. */
const struct pr_slice *pr_mail_rewrite_results(const struct mail_rewrite *w, size_t *ret_n);
/* For each result its envelope sender, if it comes from an alias NAME and there is an alias owner-NAME; else empty. */
const struct pr_slice *pr_mail_rewrite_owners(const struct mail_rewrite *w);
/* True if a table changed anything. */
bool pr_mail_rewrite_changed(const struct mail_rewrite *w);
const struct mail_rewrite_step *pr_mail_rewrite_steps(const struct mail_rewrite *w, size_t *ret_n);
/* When DONE: what cannot be delivered, one line for the log; usually empty. */
struct pr_slice pr_mail_rewrite_warning(const struct mail_rewrite *w);
/* When neither ASK nor DONE: the reason, one line for the log; never empty. */
struct pr_slice pr_mail_rewrite_why(const struct mail_rewrite *w);

#endif
