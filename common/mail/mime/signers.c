#include "common/mail/mime/signers.h"

#include "common/mail/address.h"
#include "common/mail/mime/header_rewrite.h"

enum { SIGNERS_MAX = 16 * 1024, TAKEN_MAX = SIGNERS_MAX + 1024 };

/* Appends a blank and the domain in ASCII. */
static bool add_domain(struct pr_slice sender, struct pr_buf *out)
{
    struct pr_buf domain = {0};
    size_t at = pr_slice_rfind(sender, '@');
    pr_mail_domain_normalize(pr_slice_from(sender, at == SIZE_MAX ? 0 : at + 1), &domain);
    pr_buf_char(out, ' ');
    bool good = domain.len > 0 && pr_mail_domain_ascii(pr_buf_slice(&domain), out) == 0;
    pr_buf_fini(&domain);
    return good;
}

void pr_mail_signers_add(struct pr_slice sender, struct pr_buf *signers)
{
    struct pr_buf word = {0};
    if (signers->len < SIGNERS_MAX && add_domain(sender, &word) &&
        !pr_slice_iends(pr_buf_slice(signers), pr_buf_slice(&word)))
        pr_buf_add(signers, pr_buf_slice(&word));
    pr_buf_fini(&word);
}

struct pr_slice pr_mail_signers_with(struct pr_slice signers, struct pr_slice sender, struct pr_arena *arena)
{
    struct pr_buf more = {0};
    if (signers.len == 0 || pr_mail_signers_list(signers, sender))
        return signers;
    pr_buf_add(&more, signers);
    if (add_domain(sender, &more))
        signers = pr_arena_dup(arena, pr_buf_slice(&more));
    pr_buf_fini(&more);
    return signers;
}

bool pr_mail_signers_list(struct pr_slice signers, struct pr_slice sender)
{
    struct pr_buf word = {0};
    bool found = false;
    if (add_domain(sender, &word))
        while (!found && signers.len > 0)
            found = pr_slice_ieq(pr_slice_cut(signers, ' ', &signers), pr_slice_from(pr_buf_slice(&word), 1));
    pr_buf_fini(&word);
    return found;
}

struct pr_slice pr_mail_signers_stored(struct pr_slice signers)
{
    const struct pr_slice mark = PR_SLICE_LIT(MAIL_SIGNERS_STORED);
    return pr_slice_starts(signers, mark) ? pr_slice_cut(pr_slice_from(signers, mark.len), ' ', &signers)
                                          : pr_slice("", 0);
}

void pr_mail_signers_write(struct pr_slice signers, struct pr_buf *out)
{
    if (signers.len > 0)
        pr_buf_str(out, MAIL_SIGNERS_FIELD ":");
    while (signers.len > 0) {
        struct pr_slice word = pr_slice_cut(signers, ' ', &signers);
        pr_buf_printf(out, " %.*s\r\n", PR_SLICE_ARG(word));
    }
}

static void add_words(struct pr_slice value, struct pr_buf *out)
{
    bool gap = false;
    for (size_t i = 0; i < value.len && out->len < TAKEN_MAX; i++) {
        bool blank = (unsigned char)value.ptr[i] <= ' ';
        if (!blank && gap && out->len > 0)
            pr_buf_char(out, ' ');
        if (!blank)
            pr_buf_char(out, value.ptr[i]);
        gap = blank;
    }
}

size_t pr_mail_signers_take(char *content, size_t len, struct pr_buf *signers, bool *ret_is_new)
{
    size_t kept = 0, at = 0;
    *ret_is_new = false;
    for (size_t n; (n = pr_mail_field_len(pr_slice(content + at, len - at))) > 0; at += n) {
        struct pr_slice value, name = pr_slice_cut(pr_slice(content + at, n), ':', &value);
        if (pr_slice_ieq_str(name, MAIL_NEW_FIELD)) {
            *ret_is_new = true;
        } else if (!pr_slice_ieq_str(name, MAIL_SIGNERS_FIELD)) {
            memmove(content + kept, content + at, n);
            kept += n;
        } else if (signers->len == 0) {
            add_words(value, signers);
        }
    }
    memmove(content + kept, content + at, len - at);
    return kept + len - at;
}
