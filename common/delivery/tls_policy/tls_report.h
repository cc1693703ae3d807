/* tls_report.h - TLS reports (RFC 8460): the record at _smtp._tls.DOMAIN, counts as notes of the cluster, and the report. Pure.
 *
 * The notes of a day and domain begin with tlsrpt/DAY/DOMAIN/ and are all in one shard:
 *   ROW/WRITER   "COUNT|what happened". One lane writes it, always with its whole count, so repeating it does no harm
 *   ROW/sent     how many of the row's sessions were reported
 *   to           "DOMAIN|URI|URI"
 * ROW is a hash of what happened. A report has what all writers have counted, less what was reported.
 *
 * Owns: a tally owns its rows. Thread: any. */
#ifndef PR_POLICY_TLS_REPORT_H
#define PR_POLICY_TLS_REPORT_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/clock.h"

#define PR_TLSRPT_RECORD "_smtp._tls."
#define PR_TLSRPT_PREFIX "tlsrpt/"
enum {
    PR_TLSRPT_URIS_MAX = 3,
    PR_TLSRPT_URI_MAX = 240,
    PR_TLSRPT_VALUE_MAX = 1000, /* of a note, without the count */
    PR_TLSRPT_ROWS_MAX = 200,   /* in one report; further ones come in another */
    PR_TLSRPT_DAYS = 4,         /* notes end so many days after the beginning of theirs */
    PR_TLSRPT_DAY_MS = 86400000,
};

enum pr_tlsrpt_policy { PR_TLSRPT_NO_POLICY, PR_TLSRPT_TLSA, PR_TLSRPT_STS, PR_TLSRPT_POLICY_NR };
enum pr_tlsrpt_result {
    PR_TLSRPT_SUCCESS,
    PR_TLSRPT_NO_STARTTLS,
    PR_TLSRPT_HOST_MISMATCH,
    PR_TLSRPT_EXPIRED,
    PR_TLSRPT_NOT_TRUSTED,
    PR_TLSRPT_VALIDATION_FAILURE,
    PR_TLSRPT_TLSA_INVALID,
    PR_TLSRPT_DNSSEC_INVALID,
    PR_TLSRPT_DANE_REQUIRED,
    PR_TLSRPT_STS_FETCH_ERROR,
    PR_TLSRPT_STS_INVALID,
    PR_TLSRPT_STS_WEBPKI_INVALID,
    PR_TLSRPT_RESULT_NR,
};
extern const char *const pr_tlsrpt_result_names[PR_TLSRPT_RESULT_NR];

/* Appends "|URI" for each address of the record that can be used. False: the texts ask for no reports. */
bool pr_tlsrpt_record(const struct pr_slice *texts, size_t n, struct pr_buf *out);
/* The mailbox of a mailto: URI, or the host of an https: one, appended. False: it is neither, or not valid. */
bool pr_tlsrpt_uri(struct pr_slice uri, bool *ret_https, struct pr_buf *out);

/* What happened in one session. */
struct pr_tlsrpt_session {
    enum pr_tlsrpt_policy policy;
    enum pr_tlsrpt_result result;
    struct pr_slice host, sending_ip, receiving_ip, reason;
    struct pr_slice lines; /* of the policy, with | between them */
};
void pr_tlsrpt_session_text(const struct pr_tlsrpt_session *s, struct pr_buf *out);
/* Appends tlsrpt/DAY/DOMAIN/. */
void pr_tlsrpt_key(pr_wall when, struct pr_slice domain, struct pr_buf *out);
/* tlsrpt/DAY/ of such a part. */
struct pr_slice pr_tlsrpt_key_day(struct pr_slice group);
/* When the report of such a group is due: after its day, at a time that the domain decides. False: the day is none of the last ones. */
bool pr_tlsrpt_due(struct pr_slice group, pr_wall now, uint64_t spread_ms, pr_wall *ret_day, pr_wall *ret_due);

struct pr_tlsrpt_row {
    struct pr_slice id, text;
    uint64_t count, sent;
};
/* The notes of one group. A zeroed struct is valid. */
struct pr_tlsrpt_tally {
    struct pr_arena arena;
    struct pr_slice group, domain, uris; /* uris: with | between them; empty: not known */
    struct pr_tlsrpt_row rows[PR_TLSRPT_ROWS_MAX]; /* those with sessions that are not reported yet */
    size_t n_rows;
    bool more;                /* there are further ones */
    uint64_t successes, failures, reported; /* of the whole group */
    struct pr_tlsrpt_row open; /* private */
    struct pr_buf open_id, open_text;
};
/* Notes come in the order of their keys. False: this one belongs to another group, and is not taken. */
bool pr_tlsrpt_tally_add(struct pr_tlsrpt_tally *t, struct pr_slice key, struct pr_slice value);
void pr_tlsrpt_tally_end(struct pr_tlsrpt_tally *t);
void pr_tlsrpt_tally_fini(struct pr_tlsrpt_tally *t);

struct pr_tlsrpt_sender {
    struct pr_slice from, organization, contact; /* the last two may be empty */
};
/* The JSON of the rows. day: its beginning. */
void pr_tlsrpt_json(const struct pr_tlsrpt_tally *t, pr_wall day, const struct pr_tlsrpt_sender *s, struct pr_buf *out);
/* The message that takes the compressed JSON to a mailbox. */
void pr_tlsrpt_mail(const struct pr_tlsrpt_tally *t, pr_wall day, const struct pr_tlsrpt_sender *s, struct pr_slice to, struct pr_slice gzip,
                    pr_wall now, struct pr_buf *out);

/* A report for an https: URI waits in the queue too, as such a message; see PR_TLS_POST_PREFIX. */
void pr_tlsrpt_post(struct pr_slice uri, struct pr_slice gzip, struct pr_buf *out);
bool pr_tlsrpt_post_parse(struct pr_slice content, struct pr_slice *ret_uri, struct pr_buf *ret_gzip);

#endif
