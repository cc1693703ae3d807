#include "common/mail/smtp/forward.h"

#include "common/base/scan.h"
#include "common/mail/address.h"

static const char unknown[] = "[UNAVAILABLE]", for_now[] = "[TEMPUNAVAIL]", v6[] = "IPV6:";

const char *const pr_mail_forward_names[MAIL_FORWARD_NR] = {
    "NAME", "ADDR", "PORT", "PROTO", "HELO", "IDENT", "SOURCE", "LOGIN", "DESTADDR", "DESTPORT",
};

static unsigned attribute(struct pr_slice name)
{
    return (unsigned)pr_name_iindex(name, pr_mail_forward_names, MAIL_FORWARD_NR);
}

static bool is_address(unsigned which) { return which == MAIL_FORWARD_ADDR || which == MAIL_FORWARD_DESTADDR; }

static int take_value(unsigned which, struct pr_slice xtext, struct pr_arena *arena, struct pr_slice *ret)
{
    struct pr_buf b = {NULL, 0, 0};
    *ret = pr_slice("", 0);
    int rc = xtext.len == 0 || xtext.len > 3 * (MAIL_FORWARD_VALUE_MAX + sizeof v6) ? PR_EPARSE : pr_mail_xtext_decode(xtext, &b);
    struct pr_slice value = pr_buf_slice(&b);
    if (rc == 0 && is_address(which) && pr_slice_istarts(value, PR_SLICE_LIT(v6)))
        value = pr_slice_from(value, sizeof v6 - 1);
    if (rc == 0 && value.len > MAIL_FORWARD_VALUE_MAX)
        rc = PR_EPARSE;
    if (rc == 0 && !pr_slice_ieq_str(value, unknown) && !pr_slice_ieq_str(value, for_now))
        *ret = pr_arena_dup(arena, value);
    pr_buf_fini(&b);
    return rc;
}

int pr_mail_forward_parse(struct pr_slice args, unsigned allowed, struct pr_arena *arena, struct mail_forwarded *f)
{
    int rc = args.len == 0 ? PR_EPARSE : 0;
    while (args.len > 0 && rc == 0) {
        struct pr_slice value, word = pr_slice_cut(args, ' ', &args);
        unsigned which = attribute(pr_slice_cut(word, '=', &value));
        if (word.len == 0)
            continue;
        if (which == MAIL_FORWARD_NR || (allowed >> which & 1) == 0)
            return PR_EPARSE;
        rc = take_value(which, value, arena, &f->of[which]);
        f->said |= 1u << which;
    }
    return rc;
}

unsigned pr_mail_forward_offered(struct pr_slice args)
{
    unsigned all = 0;
    while (args.len > 0) {
        unsigned which = attribute(pr_slice_cut(args, ' ', &args));
        all |= which < MAIL_FORWARD_NR ? 1u << which : 0;
    }
    return all;
}

void pr_mail_forward_write(const struct mail_forwarded *f, unsigned which, struct pr_buf *out)
{
    for (unsigned i = 0; i < MAIL_FORWARD_NR; i++) {
        struct pr_slice value = f->of[i];
        if ((which >> i & 1) == 0)
            continue;
        pr_buf_printf(out, " %s=", pr_mail_forward_names[i]);
        if (value.len == 0 || value.len > MAIL_FORWARD_VALUE_MAX) {
            pr_buf_str(out, unknown);
            continue;
        }
        if (is_address(i) && pr_slice_find(value, ':') != SIZE_MAX)
            pr_buf_str(out, v6);
        pr_mail_xtext_encode(value, out);
    }
}
