/* The report as JSON (RFC 8460 4.4), as mail (5.3), and as a message that a deliverer posts (5.4). */
#include "common/base/alloc.h"
#include "common/base/text.h"
#include "common/base/base64.h"
#include "common/base/json.h"
#include "common/mail/mime/header.h"
#include "common/delivery/tls_policy/tls_report.h"

#define URI_FIELD "TLS-Report-URI: "

struct fields {
    struct pr_slice policy, result, host, sending_ip, receiving_ip, reason, lines;
};

static struct fields fields_of(const struct pr_tlsrpt_row *r)
{
    struct fields f = {.lines = r->text};
    struct pr_slice *const each[] = {&f.policy, &f.result, &f.host, &f.sending_ip, &f.receiving_ip, &f.reason};
    for (size_t i = 0; i < PR_ARRAY_LEN(each); i++)
        *each[i] = pr_slice_cut(f.lines, '|', &f.lines);
    return f;
}

static bool same_policy(const struct fields *a, const struct fields *b)
{
    return pr_slice_eq(a->policy, b->policy) && pr_slice_eq(a->lines, b->lines) && (!pr_slice_eq_str(a->policy, "tlsa") || pr_slice_eq(a->host, b->host));
}

/* Those of the lines that begin with `prefix`, without it. */
static void add_list(const char *name, struct pr_slice lines, struct pr_slice prefix, struct pr_buf *out)
{
    bool any = false;
    while (lines.len > 0) {
        struct pr_slice line = pr_slice_cut(lines, '|', &lines);
        if (!pr_slice_starts(line, prefix))
            continue;
        pr_json(out, J_IF(!any, J_OPEN_ARRAY(name)), J_SLICE(NULL, pr_slice_from(line, prefix.len)));
        any = true;
    }
    pr_json(out, J_IF(any, J_CLOSE_ARRAY));
}

static void add_failure(const struct fields *f, uint64_t count, struct pr_buf *out)
{
    pr_json(out, J_OBJECT(NULL, J_SLICE("result-type", f->result), J_SLICE_IF("sending-mta-ip", f->sending_ip),
                          J_SLICE_IF("receiving-mx-hostname", f->host), J_SLICE_IF("receiving-ip", f->receiving_ip),
                          J_SLICE_IF("failure-reason-code", f->reason), J_UINT("failed-session-count", count)));
}

/* The policy of row `first`, with all rows that have it too. */
static void add_policy(const struct pr_tlsrpt_tally *t, const struct fields *all, size_t first, bool *done, struct pr_buf *out)
{
    const struct fields *f = &all[first];
    uint64_t successes = 0, failures = 0;
    bool tlsa = pr_slice_eq_str(f->policy, "tlsa");
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_OBJECT("policy"), J_SLICE("policy-type", f->policy));
    add_list("policy-string", f->lines, PR_SLICE_LIT(""), out);
    pr_json(out, J_SLICE_IF("policy-domain", t->domain));
    add_list("mx-host", tlsa ? f->host : f->lines, pr_slice_str(tlsa ? "" : "mx: "), out);
    pr_json(out, J_CLOSE_OBJECT, J_OPEN_ARRAY("failure-details"));
    for (size_t i = first; i < t->n_rows; i++) {
        uint64_t count = t->rows[i].count - t->rows[i].sent;
        if (!same_policy(f, &all[i]))
            continue;
        done[i] = true;
        if (pr_slice_eq_str(all[i].result, "success")) {
            successes += count;
            continue;
        }
        add_failure(&all[i], count, out);
        failures += count;
    }
    pr_json(out, J_CLOSE_ARRAY,
            J_OBJECT("summary", J_UINT("total-successful-session-count", successes), J_UINT("total-failure-session-count", failures)),
            J_CLOSE_OBJECT);
}

static struct pr_slice submitter(const struct pr_tlsrpt_sender *s)
{
    size_t at = pr_slice_rfind(s->from, '@');
    return at == SIZE_MAX ? s->from : pr_slice_from(s->from, at + 1);
}

/* Further reports of a day differ in the number of sessions that were reported before. */
static void add_report_id(const struct pr_tlsrpt_tally *t, pr_wall day, const struct pr_tlsrpt_sender *s, struct pr_buf *out)
{
    struct pr_civil c = pr_civil_utc(day);
    struct pr_slice by = submitter(s);
    pr_buf_printf(out, "%04d%02d%02d.%llu.%.*s@%.*s", c.year, c.month, c.day, (unsigned long long)t->reported, PR_SLICE_ARG(t->domain),
                  PR_SLICE_ARG(by));
}

void pr_tlsrpt_json(const struct pr_tlsrpt_tally *t, pr_wall day, const struct pr_tlsrpt_sender *s, struct pr_buf *out)
{
    struct pr_civil c = pr_civil_utc(day);
    struct fields all[PR_TLSRPT_ROWS_MAX];
    bool done[PR_TLSRPT_ROWS_MAX] = {false};
    struct pr_buf id = {0};
    add_report_id(t, day, s, &id);
    pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("organization-name", s->organization.len > 0 ? s->organization : submitter(s)),
            J_OPEN_OBJECT("date-range"));
    pr_json_printf(out, "start-datetime", "%04d-%02d-%02dT00:00:00Z", c.year, c.month, c.day);
    pr_json_printf(out, "end-datetime", "%04d-%02d-%02dT23:59:59Z", c.year, c.month, c.day);
    pr_json(out, J_CLOSE_OBJECT, J_SLICE_IF("contact-info", s->contact.len > 0 ? s->contact : s->from),
            J_SLICE_IF("report-id", pr_buf_slice(&id)), J_OPEN_ARRAY("policies"));
    for (size_t i = 0; i < t->n_rows; i++)
        all[i] = fields_of(&t->rows[i]);
    for (size_t i = 0; i < t->n_rows; i++)
        if (!done[i])
            add_policy(t, all, i, done, out);
    pr_json(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT);
    pr_buf_fini(&id);
}

static void add_base64(struct pr_slice octets, struct pr_buf *out)
{
    while (octets.len > 0) {
        struct pr_slice line = pr_slice_head(octets, 57);
        pr_mail_base64_encode(line, out);
        pr_buf_str(out, "\r\n");
        octets = pr_slice_from(octets, line.len);
    }
}

void pr_tlsrpt_mail(const struct pr_tlsrpt_tally *t, pr_wall day, const struct pr_tlsrpt_sender *s, struct pr_slice to, struct pr_slice gzip,
                    pr_wall now, struct pr_buf *out)
{
    struct pr_slice by = submitter(s);
    struct pr_buf id = {0};
    unsigned long long begin = day.ms / 1000;
    add_report_id(t, day, s, &id);
    pr_buf_printf(out, "From: <%.*s>\r\nTo: <%.*s>\r\nDate: ", PR_SLICE_ARG(s->from), PR_SLICE_ARG(to));
    pr_mail_date_format(now, out);
    pr_buf_printf(out, "\r\nMessage-ID: <%s>\r\nSubject: Report Domain: %.*s\r\n Submitter: %.*s\r\n Report-ID: <%s>\r\n", pr_buf_cstr(&id),
                  PR_SLICE_ARG(t->domain), PR_SLICE_ARG(by), pr_buf_cstr(&id));
    pr_buf_printf(out, "TLS-Report-Domain: %.*s\r\nTLS-Report-Submitter: %.*s\r\n", PR_SLICE_ARG(t->domain), PR_SLICE_ARG(by));
    pr_buf_printf(out,
                  "TLS-Required: No\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n"
                  "Content-Type: multipart/report; report-type=tlsrpt; boundary=\"=_tlsrpt\"\r\n\r\n"
                  "--=_tlsrpt\r\nContent-Type: text/plain; charset=us-ascii\r\n\r\n"
                  "This is an aggregate TLS report from %.*s\r\nabout mail for %.*s.\r\n\r\n",
                  PR_SLICE_ARG(by), PR_SLICE_ARG(t->domain));
    pr_buf_printf(out,
                  "--=_tlsrpt\r\nContent-Type: application/tlsrpt+gzip\r\nContent-Transfer-Encoding: base64\r\n"
                  "Content-Disposition: attachment;\r\n filename=\"%.*s!%.*s!%llu!%llu!%llu.json.gz\"\r\n\r\n",
                  PR_SLICE_ARG(by), PR_SLICE_ARG(t->domain), begin, begin + PR_TLSRPT_DAY_MS / 1000 - 1, (unsigned long long)t->reported);
    add_base64(gzip, out);
    pr_buf_str(out, "\r\n--=_tlsrpt--\r\n");
    pr_buf_fini(&id);
}

void pr_tlsrpt_post(struct pr_slice uri, struct pr_slice gzip, struct pr_buf *out)
{
    pr_buf_printf(out, URI_FIELD "%.*s\r\nContent-Type: application/tlsrpt+gzip\r\nContent-Transfer-Encoding: base64\r\n\r\n", PR_SLICE_ARG(uri));
    add_base64(gzip, out);
}

bool pr_tlsrpt_post_parse(struct pr_slice content, struct pr_slice *ret_uri, struct pr_buf *ret_gzip)
{
    struct pr_slice line;
    if (!pr_text_line(&content, &line) || !pr_slice_starts(line, PR_SLICE_LIT(URI_FIELD)))
        return false;
    *ret_uri = pr_slice_from(line, sizeof URI_FIELD - 1);
    while (line.len > 0)
        if (!pr_text_line(&content, &line))
            return false;
    while (pr_text_line(&content, &line))
        if (pr_mail_base64_decode(line, ret_gzip) != 0)
            return false;
    return ret_gzip->len > 0;
}
