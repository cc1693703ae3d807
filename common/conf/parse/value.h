/* value.h - scalar values as text: strict parsers that give a reason and a hint, and the canonical text of a value;
 * inside common/conf only.
 *
 * Owns: nothing; results live in the arena. Thread: any. Errors: conf_fault says what is wrong and how to write it. */
#ifndef PR_CONF_VALUE_H
#define PR_CONF_VALUE_H

#include "common/base/arena.h"
#include "common/conf/config.h"
#include "common/conf/schema/schema.h"

struct conf_fault {
    struct pr_buf message, hint; /* hint may be empty */
    bool lost;                   /* the file of a secret cannot be read */
};
void pr_conf_fault_fini(struct conf_fault *f);

struct conf_input {
    struct pr_slice text;
    bool plain;       /* unquoted */
    bool substituted; /* then quotes have no meaning */
    const char *dir;  /* folder of the file, for file: secrets; NULL: working folder */
};

/* Stores the value at `field`. PR_EPARSE: *reterr_fault is set. The caller always frees it. */
PR_MUST_USE int pr_conf_value_parse(const struct conf_item *item, const struct conf_input *in, struct pr_arena *arena,
                                    void *field, struct conf_fault *reterr_fault);
/* Appends the canonical text of the value at `field`; false: there is none (NULL text). Secrets are hidden. */
bool pr_conf_value_text(const struct conf_item *item, const void *field, struct pr_buf *out);

/* Appends a mark for a secret, so that two secrets can be compared: sixteen bits of a hash. Together with a list of
 * likely passwords a mark helps to guess one, so use it only for comparisons, never in text that people read or pass
 * on. */
#define CONF_MARK "(redacted as "
void pr_conf_secret_mark(const char *secret, struct pr_buf *out);

/* Appends the values of a list of scalars, separated by ", ". */
void pr_conf_list_text(const struct conf_item *item, const void *base, struct pr_buf *out);

/* Parsers that routes and checks also use directly. The host in *ret is in lower case and canonical form. */
PR_MUST_USE int pr_conf_parse_duration(struct pr_slice s, uint64_t *ret_us, struct conf_fault *f);
PR_MUST_USE int pr_conf_parse_size(struct pr_slice s, uint64_t *ret_bytes, struct conf_fault *f);
PR_MUST_USE int pr_conf_parse_rate(struct pr_slice s, struct pr_rate *ret, struct conf_fault *f);
PR_MUST_USE int pr_conf_parse_quota(struct pr_slice s, struct pr_quota *ret, struct conf_fault *f);
PR_MUST_USE int pr_conf_parse_cidr(struct pr_slice s, struct pr_cidr *ret, struct conf_fault *f);
PR_MUST_USE int pr_conf_parse_hostport(struct pr_slice s, struct pr_arena *arena, struct pr_hostport *ret,
                                       struct conf_fault *f);
/* For rows of hop_kinds.h; others call pr_conf_parse_route. */
PR_MUST_USE int pr_conf_parse_relay(struct pr_slice s, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f);
/* Would pr_conf_parse_route take it for a relay host? */
bool pr_conf_is_host_hop(struct pr_slice via);
PR_MUST_USE int pr_conf_parse_lmtp(struct pr_slice s, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f);
/* NULL: each % is followed by one of the letters, or by another %. */
const char *pr_conf_placeholder_fault(struct pr_slice text, const char *letters);
/* The folder above all Maildirs of a path with placeholders, with its last slash. */
struct pr_slice pr_conf_maildir_base(struct pr_slice path);
PR_MUST_USE int pr_conf_parse_route(struct pr_slice s, struct pr_arena *arena, struct pr_conf_route *ret,
                                    struct conf_fault *f);
/* The same text with the name in it in A-labels (münchen.example, "[münchen.example]:25", tcp://münchen.example:7101); as
 * given if there is nothing to convert, or it is no name. */
struct pr_slice pr_conf_host_ascii(struct pr_slice s, struct pr_arena *arena);
/* An address without brackets, v4-mapped for IPv4. */
bool pr_conf_parse_address(struct pr_slice s, struct in6_addr *ret);
/* Is it part of a network that the internet does not route, such as 10.0.0.0/8? */
bool pr_conf_is_private(const struct pr_cidr *c);
/* A host name: letters, digits, hyphens in labels of 1-63, 253 in all, last label not all digits. */
bool pr_conf_host_valid(struct pr_slice s);
/* RFC 6376 3.1: a selector is one or more labels; 2026 is valid too. */
bool pr_conf_selector_valid(struct pr_slice s);
/* True for an address that only this machine can reach, and for "localhost". */
bool pr_conf_host_is_loopback(struct pr_slice host);

void pr_conf_duration_text(uint64_t us, struct pr_buf *out);
void pr_conf_size_text(uint64_t bytes, struct pr_buf *out);
/* The item's min or max, in its unit. */
void pr_conf_bound_text(const struct conf_item *item, uint64_t v, struct pr_buf *out);
void pr_conf_rate_text(const struct pr_rate *r, struct pr_buf *out);
void pr_conf_quota_text(const struct pr_quota *q, struct pr_buf *out);
void pr_conf_cidr_text(const struct pr_cidr *c, struct pr_buf *out);
void pr_conf_hostport_text(const struct pr_hostport *h, struct pr_buf *out);

/* Guesses the intended value of a wrong text, and writes it correctly. False: no guess. */
bool pr_conf_duration_meant(struct pr_slice s, struct pr_buf *out);
bool pr_conf_rate_meant(struct pr_slice s, struct pr_buf *out);
bool pr_conf_size_meant(struct pr_slice s, struct pr_buf *out);

/* Sets message and hint (hint may be NULL); returns PR_EPARSE. */
int pr_conf_fail(struct conf_fault *f, const char *hint, const char *fmt, ...) PR_PRINTF(3, 4);

#endif
