/* field.c - writes the Authentication-Results field (RFC 8601 2.2, 2.7). Values that others have chosen are tokens or
 * quoted strings, so that nobody can add a result. */
#include "common/base/scan.h"
#include "common/mailauth/mailauth.h"

enum { B_LEN = 8 }; /* RFC 6008 4: enough of b= to tell signatures apart */

static bool is_token(struct pr_slice s)
{
    return s.len > 0 && pr_all_printable(s, " ()<>@,;:\\\"/[]?=");
}

static void add_value(struct pr_slice s, struct pr_buf *out)
{
    if (is_token(s)) {
        pr_buf_add(out, s);
        return;
    }
    pr_buf_char(out, '"');
    for (size_t i = 0; i < s.len; i++) {
        bool plain = s.ptr[i] >= ' ' && s.ptr[i] <= '~';
        if (s.ptr[i] == '"' || s.ptr[i] == '\\')
            pr_buf_char(out, '\\');
        pr_buf_char(out, plain ? s.ptr[i] : '?');
    }
    pr_buf_char(out, '"');
}

static void add_pair(const char *name, struct pr_slice value, struct pr_buf *out)
{
    if (value.len == 0)
        return;
    pr_buf_printf(out, " %s=", name);
    add_value(value, out);
}

static void add_result(const char *method, const char *result, const char *why, struct pr_buf *out)
{
    pr_buf_printf(out, ";\r\n\t%s=%s", method, result);
    add_pair("reason", pr_slice_str(why), out);
}

static void add_spf(const struct mailauth_spf *s, struct pr_buf *out)
{
    bool error = s->result == SPF_TEMPERROR || s->result == SPF_PERMERROR;
    add_result("spf", pr_spf_result_names[s->result], error ? s->why : "", out);
    add_pair(s->helo ? "smtp.helo" : "smtp.mailfrom", s->domain, out);
}

static void add_signature(const struct mailauth_signature *s, struct pr_buf *out)
{
    char b[B_LEN];
    size_t n = 0;
    for (size_t i = 0; i < s->s.signature.len && n < B_LEN; i++)
        if (s->s.signature.ptr[i] > ' ')
            b[n++] = s->s.signature.ptr[i];
    add_result("dkim", pr_dkim_result_names[s->verdict.result], s->verdict.why, out);
    add_pair("header.d", s->s.domain, out);
    add_pair("header.s", s->s.selector, out);
    if (n > 0)
        add_pair("header.a", pr_slice_str(pr_dkim_algorithm_names[s->s.algorithm]), out);
    add_pair("header.b", pr_slice(b, n), out);
}

static void add_dmarc(const struct mailauth_dmarc *d, struct pr_buf *out)
{
    add_result("dmarc", pr_dmarc_result_names[d->result], d->why, out);
    if (d->result == DMARC_IS_FAIL)
        pr_buf_printf(out, " (p=%s)", pr_dmarc_policy_names[d->policy]);
    add_pair("header.from", d->author, out);
}

/* RFC 8617 10.1 knows no temporary error. */
static void add_arc(const struct mailauth_arc *a, struct pr_buf *out)
{
    add_result("arc", a->result == ARC_TEMPERROR ? "fail" : pr_arc_result_names[a->result], a->why, out);
    if (a->result == ARC_PASS)
        pr_buf_printf(out, " (i=%zu)", a->chain.n);
}

void pr_mailauth_field(const struct mailauth_results *r, struct pr_slice id, struct pr_buf *out)
{
    pr_buf_str(out, "Authentication-Results: ");
    add_value(id, out);
    if (r->spf.asked)
        add_spf(&r->spf, out);
    if (r->n_signatures == 0)
        add_result("dkim", "none", "", out);
    for (size_t i = 0; i < r->n_signatures && i < DKIM_VERIFY_MAX; i++)
        add_signature(&r->signatures[i], out);
    add_dmarc(&r->dmarc, out);
    if (r->arc.result != ARC_NONE)
        add_arc(&r->arc, out);
    pr_buf_str(out, "\r\n");
}
