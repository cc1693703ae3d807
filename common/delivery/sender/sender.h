/* sender.h - do large receivers take mail of this domain? Compares what the DNS publishes with the addresses and keys
 * that its mail is sent with, and proposes the lines to publish. No I/O: it asks as common/mailauth/policy/ask.h says.
 *
 * Owns: a report owns its texts. Borrows: the facts, until the call returns. Thread: any, no state. Errors: none, they
 * are findings. */
#ifndef PR_SENDER_SENDER_H
#define PR_SENDER_SENDER_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/mailauth/policy/ask.h"

enum sender_check {
    SENDER_DOMAIN,  /* it exists, and its zone has an SOA record */
    SENDER_REPLIES, /* replies and bounces have a way back */
    SENDER_SOURCE,  /* which addresses its mail leaves from is known */
    SENDER_SPF,     /* the record is valid */
    SENDER_COVERED, /* the record covers each source */
    SENDER_DKIM,    /* a key signs, and its record is published */
    SENDER_DMARC,
    SENDER_ALIGNMENT,
    SENDER_NAME, /* each source has a name, and says it in EHLO */
    SENDER_CHECK_NR
};
extern const char *const pr_sender_check_names[SENDER_CHECK_NR];

enum sender_verdict { SENDER_GOOD, SENDER_WARNING, SENDER_BAD };

struct sender_finding {
    enum sender_check check;
    enum sender_verdict verdict;
    bool absent; /* of SPF and DMARC: there is no such record */
    bool mild;   /* a PTR or MX record works, but has another name than ours */
    bool unanswered; /* nothing is known: the verdict is a warning */
    const char *text;
    const char *spf; /* the value of the SPF record in `publish`; or NULL */
    const char *advice, *publish; /* what to do; a line for the zone file. NULL: nothing */
};

/* An address that mail of the domain may leave from. */
struct sender_source {
    const char *name, *address, *ehlo; /* of the configuration */
    struct in6_addr addr;
    bool private; /* receivers see another address */
};

/* A key that signs mail of the domain. */
struct sender_key {
    const char *selector, *file;
    const char *domain; /* d= */
    const char *record; /* what has to be published; "": any key of this name; NULL: the key cannot be read */
    bool rsa;
};

struct sender_facts {
    struct pr_slice domain; /* lower case, A-labels, without trailing dot */
    const char *hostname, *ehlo; /* of this machine */
    const char *relay;           /* the next hop that sends the mail on; NULL: it goes to mail exchangers */
    const struct sender_source *sources;
    size_t n_sources;
    const struct sender_key *keys;
    size_t n_keys;
    bool service_keys; /* the domain has none, so these are the keys of dkim.also_sign_as */
    struct pr_slice spf_terms; /* only for a stored sending domain: what its owner is asked to put into the SPF record */
    const char *first_spf;     /* proposed if there is no record, and `hostname` has all sources; or NULL */
    policy_ask_fn ask;
    void *data;
};

struct sender_report {
    struct pr_arena arena;
    struct sender_finding *findings;
    size_t n, cap;
    size_t bad, silent; /* faults; checks without an answer */
    bool pending;       /* an answer is still to come: ask again from the start. The findings mean nothing */
};
void pr_sender_check(const struct sender_facts *f, struct sender_report *ret);
/* Only SENDER_SPF with SENDER_COVERED, SENDER_DMARC, SENDER_NAME, or SENDER_REPLIES: an MX record names `hostname`. */
void pr_sender_check_record(const struct sender_facts *f, enum sender_check check, struct sender_report *ret);
void pr_sender_report_fini(struct sender_report *r);

/* Debian gives a machine's own name the address 127.0.1.1, and some local resolvers repeat that. a: A records. */
bool pr_sender_is_from_hosts_file(const struct policy_answer *a);

/* What is wrong with the TXT records that were found at the key's name (static); NULL: they fit the key. */
const char *pr_sender_key_fault(const struct sender_key *key, const struct policy_answer *txt);

/* Appends a TXT record as it stands in a zone file, in strings of at most 255 octets (RFC 1035 3.3.14, 5.1). */
void pr_sender_txt_line(const char *name, struct pr_slice text, struct pr_buf *out);

#endif
