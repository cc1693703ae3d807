/* verify.h - verifies signatures: parses DKIM-Signature fields and key records, and returns a verdict (RFC 6376 6, RFC
 * 8301, RFC 8463). The caller fetches the records.
 *
 *   1. pr_dkim_signature_parse for each DKIM-Signature field (at most DKIM_VERIFY_MAX, from the top)
 *   2. dkim_hash with the signature's canonicalization and limit over the body
 *   3. the TXT record of pr_dkim_signature_name, pr_dkim_record_parse
 *   4. pr_dkim_verify
 *
 * Owns: a signature owns its decoded octets and its record its key. Borrows: the header. Thread: one at a time.
 * Errors: none; what is wrong with a signature is a verdict. */
#ifndef PR_DKIM_VERIFY_H
#define PR_DKIM_VERIFY_H

#include "common/mailauth/dkim/hash.h"
#include "common/mailauth/dkim/key.h"

enum { DKIM_VERIFY_MAX = 10, DKIM_RECORD_MAX = 8192 };

/* RFC 8601 2.7.1 */
enum dkim_result { DKIM_PASS, DKIM_FAIL, DKIM_POLICY, DKIM_PERMERROR, DKIM_TEMPERROR, DKIM_RESULT_NR };
extern const char *const pr_dkim_result_names[DKIM_RESULT_NR];

struct dkim_verdict {
    enum dkim_result result;
    const char *why; /* static; "" for a pass */
};

/* RFC 8617 4.1: the two signatures of an ARC set have the syntax of DKIM-Signature, with a few tags more or less. */
enum dkim_kind { DKIM_OF_MESSAGE, DKIM_OF_ARC_MESSAGE, DKIM_OF_ARC_SEAL, DKIM_KIND_NR };

struct dkim_signature {
    enum dkim_kind kind;
    const struct dkim_field *field;
    unsigned instance;     /* ARC: i= */
    struct pr_slice chain; /* seal: cv= */
    enum dkim_algorithm algorithm;
    enum dkim_canon header, body;
    struct pr_slice domain, selector; /* d=, s= */
    struct pr_slice identity;         /* domain of i=, or empty */
    struct pr_slice names;            /* h= as written */
    struct pr_slice signature;        /* value of b= as written */
    bool has_limit, has_time, has_expiry;
    uint64_t limit, time_s, expiry_s;
    uint8_t body_hash[DKIM_HASH_LEN];
    struct pr_buf octets; /* of b= */
};

/* False: the signature is unusable, and *ret_verdict says why. Call pr_dkim_signature_fini in any case; domain and
 * selector are set if they could be read. */
bool pr_dkim_signature_parse(const struct dkim_field *f, struct dkim_signature *ret, struct dkim_verdict *ret_verdict);
/* The same for any kind. */
bool pr_dkim_signature_parse_as(enum dkim_kind kind, const struct dkim_field *f, struct dkim_signature *ret,
                                struct dkim_verdict *ret_verdict);
void pr_dkim_signature_fini(struct dkim_signature *s);
/* Appends "<selector>._domainkey.<domain>". */
void pr_dkim_signature_name(const struct dkim_signature *s, struct pr_buf *out);

struct dkim_record;
/* False: the record is unusable for the signature, and *ret_verdict says why. */
bool pr_dkim_record_parse(struct pr_slice text, const struct dkim_signature *s, struct dkim_record **ret,
                          struct dkim_verdict *ret_verdict);
void pr_dkim_record_free(struct dkim_record *r);
bool pr_dkim_record_testing(const struct dkim_record *r); /* t=y */
bool pr_dkim_record_same_key(const struct dkim_record *a, const struct dkim_record *b);
unsigned pr_dkim_record_bits(const struct dkim_record *r);

/* body and octets: hash and length of the body, with the signature's canonicalization and limit. */
struct dkim_verdict pr_dkim_verify(const struct dkim_signature *s, const struct dkim_record *r,
                                   const struct dkim_header *h, const uint8_t body[DKIM_HASH_LEN], uint64_t octets,
                                   uint64_t now_s);
/* For a seal: it covers these fields, in this order, and itself. */
struct dkim_verdict pr_dkim_verify_seal(const struct dkim_signature *s, const struct dkim_record *r,
                                        const struct dkim_field *const *fields, size_t n);

#endif
