/* sts.h - MTA-STS (RFC 8461): the record at _mta-sts.DOMAIN, the policy file, and the form in which the cluster keeps a policy. Pure.
 *
 * Owns: a policy owns its patterns. Thread: any. */
#ifndef PR_POLICY_STS_H
#define PR_POLICY_STS_H

#include "common/base/buf.h"

enum { PR_STS_ID_MAX = 32, PR_STS_FILE_MAX = 64 * 1024, PR_STS_AGE_MAX_S = 31557600 };
enum pr_sts_mode { PR_STS_NONE, PR_STS_TESTING, PR_STS_ENFORCE, PR_STS_MODE_NR };
extern const char *const pr_sts_mode_names[PR_STS_MODE_NR];

/* A zeroed struct is valid. */
struct pr_sts_policy {
    char id[PR_STS_ID_MAX + 1]; /* of the record that announced it */
    enum pr_sts_mode mode;
    uint32_t max_age_s;
    struct pr_buf hosts; /* patterns in lower case, with a blank before each */
};
void pr_sts_policy_fini(struct pr_sts_policy *p);
void pr_sts_policy_copy(struct pr_sts_policy *to, const struct pr_sts_policy *from);

/* The fields of the one text that begins with `version` and a semicolon. False: there is none, or more than one. */
bool pr_policy_only_record(const struct pr_slice *texts, size_t n, const char *version, struct pr_slice *ret_fields);
/* False: the texts announce no policy. */
bool pr_sts_record(const struct pr_slice *texts, size_t n, char ret_id[PR_STS_ID_MAX + 1]);
/* Returns what is wrong (static), or NULL. *ret begins zeroed, and is freed by the caller in any case. */
const char *pr_sts_parse(struct pr_slice file, struct pr_sts_policy *ret);
bool pr_sts_allows(const struct pr_sts_policy *p, struct pr_slice host);
/* Appends the lines of the policy, with `between` between them. */
void pr_sts_lines(const struct pr_sts_policy *p, char between, struct pr_buf *out);

/* As a note of the cluster: "mta-sts/example.com" is "20260101 enforce 604800 mx.example.com *.example.net". */
#define PR_STS_PREFIX "mta-sts/"
void pr_sts_note_key(struct pr_slice domain, struct pr_buf *out);
void pr_sts_note_value(const struct pr_sts_policy *p, struct pr_buf *out);
bool pr_sts_note_parse(struct pr_slice value, struct pr_sts_policy *ret);
/* Appends the domain, or for a longer one a hash and its end: keys of notes are short. */
enum { PR_NOTE_DOMAIN_MAX = 76 };
void pr_policy_note_domain(struct pr_slice domain, struct pr_buf *out);
/* The same in every version. */
uint64_t pr_policy_note_hash(struct pr_slice text);

#endif
