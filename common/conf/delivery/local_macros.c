/* The macros of Postfix's local(8) and pipe(8). */
#include "common/base/scan.h"
#include "common/conf/delivery/local.h"

enum { DEPTH_MAX = 8 };

/* In the order of enum pr_macro. */
static const char *const names[PR_MACRO_NR] = {"user",
                                               "extension",
                                               "recipient_delimiter",
                                               "local",
                                               "mailbox",
                                               "domain",
                                               "recipient",
                                               "original_recipient",
                                               "sender",
                                               "home",
                                               "shell",
                                               "nexthop",
                                               "queue_id",
                                               "size",
                                               "client_address",
                                               "client_hostname",
                                               "client_helo",
                                               "client_protocol",
                                               "client_port",
                                               "sasl_method",
                                               "sasl_sender",
                                               "sasl_username"};

static size_t name_length(struct pr_slice s)
{
    size_t n = 0;
    while (n < s.len && (pr_is_alnum(s.ptr[n]) || s.ptr[n] == '_'))
        n++;
    return n;
}

/* Takes what follows a $, and returns it without its brackets; empty if they do not end. */
static struct pr_slice take_macro(struct pr_slice *text)
{
    struct pr_slice s = *text;
    if (s.len == 0 || (s.ptr[0] != '(' && s.ptr[0] != '{')) {
        *text = pr_slice_from(s, name_length(s));
        return pr_slice_head(s, name_length(s));
    }
    for (size_t i = 1, open = 1; i < s.len; i++) {
        open += s.ptr[i] == s.ptr[0];
        if (s.ptr[i] == (s.ptr[0] == '(' ? ')' : '}') && --open == 0) {
            *text = pr_slice_from(s, i + 1);
            return pr_slice(s.ptr + 1, i - 1);
        }
    }
    return PR_SLICE_LIT("");
}

static int expand(const struct pr_macros *m, struct pr_slice text, unsigned depth, struct pr_buf *out)
{
    int result = 0;
    while (text.len > 0 && result != PR_EPARSE) {
        if (text.ptr[0] != '$' || pr_slice_starts(text, PR_SLICE_LIT("$$"))) {
            pr_buf_char(out, text.ptr[0]);
            text = pr_slice_from(text, text.ptr[0] == '$' ? 2 : 1);
            continue;
        }
        text = pr_slice_from(text, 1);
        struct pr_slice macro = take_macro(&text), rest = pr_slice_from(macro, name_length(macro));
        size_t i = pr_name_iindex(pr_slice_head(macro, name_length(macro)), names, PR_MACRO_NR);
        int rc = 0;
        if (i == PR_MACRO_NR || depth == DEPTH_MAX || (rest.len > 0 && rest.ptr[0] != '?' && rest.ptr[0] != ':'))
            rc = PR_EPARSE;
        else if (rest.len == 0 && m->of[i].len == 0)
            rc = PR_ENOTFOUND;
        else if (rest.len == 0)
            pr_buf_add(out, m->of[i]);
        else if ((rest.ptr[0] == '?') == (m->of[i].len > 0))
            rc = expand(m, pr_slice_from(rest, 1), depth + 1, out);
        result = rc != 0 ? rc : result;
    }
    return result;
}

int pr_macros_expand(const struct pr_macros *m, struct pr_slice text, struct pr_buf *out)
{
    return expand(m, text, 0, out);
}
