/* spf_mend.c - proposes a record that is right. */
#include <arpa/inet.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mailauth/policy/spf_term.h"

static void add_term(struct pr_slice term, size_t start, struct pr_buf *out)
{
    if (pr_has_iword(pr_slice_from(pr_buf_slice(out), start), term))
        return;
    pr_buf_char(out, ' ');
    pr_buf_add(out, term);
}

static void add_address(const struct in6_addr *a, size_t start, struct pr_buf *out)
{
    bool v4 = IN6_IS_ADDR_V4MAPPED(a);
    char text[INET6_ADDRSTRLEN] = "";
    struct pr_buf term = {0};
    (void)inet_ntop(v4 ? AF_INET : AF_INET6, v4 ? &a->s6_addr[12] : &a->s6_addr[0], text, sizeof text);
    pr_buf_printf(&term, "%s:%s", v4 ? "ip4" : "ip6", text);
    add_term(pr_buf_slice(&term), start, out);
    pr_buf_fini(&term);
}

struct ending {
    struct pr_slice text; /* all, or else redirect= */
    bool is_all, has_exp;
};

/* Returns false if the term may not be there. Those for the end are kept back. */
static bool take_term(const struct spf_term *t, struct ending *e, size_t start, struct pr_buf *out)
{
    bool again = t->kind == SPF_REDIRECT ? e->text.len > 0 && !e->is_all : t->kind == SPF_EXP && e->has_exp;
    if (t->kind == SPF_ALL && !e->is_all)
        *e = (struct ending){t->text, true, e->has_exp};
    else if (t->kind == SPF_REDIRECT && e->text.len == 0)
        e->text = t->text;
    else if (t->kind != SPF_ALL && t->kind != SPF_REDIRECT && !again)
        add_term(t->text, start, out);
    e->has_exp = e->has_exp || t->kind == SPF_EXP;
    return !again;
}

unsigned pr_spf_mend(const struct pr_slice *records, size_t n, const struct in6_addr *addrs, size_t n_addrs,
                     struct pr_slice without, struct pr_buf *out)
{
    struct ending e = {0};
    size_t start = out->len;
    unsigned wrong = 0;
    pr_buf_str(out, "v=spf1");
    /* In front, because terms before them could exceed the limit of look-ups. */
    for (size_t i = 0; i < n_addrs; i++)
        add_address(&addrs[i], start, out);
    for (size_t i = 0; i < n; i++) {
        struct pr_slice rest = pr_slice_from(records[i], PR_MIN(records[i].len, strlen("v=spf1")));
        const char *why;
        struct spf_term t;
        while (pr_spf_term_next(&rest, &t, &why) || why != NULL)
            if (why != NULL || pr_slice_eq(t.text, without) || !take_term(&t, &e, start, out))
                wrong++;
    }
    add_term(e.text.len == 0 ? PR_SLICE_LIT("~all") : e.text, start, out);
    return wrong;
}
