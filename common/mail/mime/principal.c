#include "common/mail/mime/principal.h"

#include <string.h>

#include "common/mail/address.h"

/* With an extension: alice+shop belongs to alice. */
static bool is_of(struct pr_slice local, struct pr_slice user, const char *delimiters)
{
    if (pr_slice_ieq(local, user))
        return true;
    bool extended = user.len > 0 && local.len > user.len && local.ptr[0] != '"' && delimiters != NULL &&
                    strchr(delimiters, local.ptr[user.len]) != NULL;
    return extended && pr_slice_ieq(pr_slice_head(local, user.len), user);
}

static bool fits(const struct principal *p, struct pr_slice sender, struct pr_slice pattern, const char *delimiters)
{
    if (pr_slice_eq_str(pattern, "*"))
        return true;
    /* The last "@", because a local part may contain others. */
    size_t at = pr_slice_rfind(pattern, '@'), of = pr_slice_rfind(sender, '@');
    if (of == SIZE_MAX)
        return pr_slice_ieq(sender, pattern);
    struct pr_slice domain = pr_slice_from(sender, of + 1);
    if (at == SIZE_MAX)
        return p->source == PRINCIPAL_TOKEN && pr_mail_domain_eq(pattern, domain);
    return (at == 0 || is_of(pr_slice_head(sender, of), pr_slice_head(pattern, at), delimiters)) &&
           pr_mail_domain_eq(pr_slice_from(pattern, at + 1), domain);
}

bool pr_principal_may_send(const struct principal *p, struct pr_slice sender, const char *delimiters)
{
    if (p->source == PRINCIPAL_USER ? sender.len == 0 : p->n_patterns == 0)
        return true;
    if (pr_slice_rfind(p->name, '@') != SIZE_MAX && p->name.ptr[0] != '@' && fits(p, sender, p->name, delimiters))
        return true;
    for (size_t i = 0; i < p->n_patterns; i++)
        if (fits(p, sender, pr_slice_str(p->patterns[i]), delimiters))
            return true;
    return false;
}
