#include "scheduler/api/names/terms.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/delivery/replies/provider.h"

/* Addresses that are copied from a page or a spreadsheet often come with a no-break space. */
static struct pr_slice without_blanks(struct pr_slice s)
{
    const struct pr_slice blanks[] = {PR_SLICE_LIT(" "), PR_SLICE_LIT("\t"), PR_SLICE_LIT("\r"), PR_SLICE_LIT("\n"),
                                      PR_SLICE_LIT("\xc2\xa0")};
    for (size_t before = SIZE_MAX; s.len < before;) {
        before = s.len;
        for (const struct pr_slice *b = blanks; b < blanks + PR_ARRAY_LEN(blanks); b++) {
            if (pr_slice_starts(s, *b))
                s = pr_slice_from(s, b->len);
            if (s.len >= b->len && pr_slice_eq(pr_slice_from(s, s.len - b->len), *b))
                s.len -= b->len;
        }
    }
    return s;
}

static struct pr_slice narrow(struct pr_slice text, struct pr_slice part)
{
    part = without_blanks(part);
    return part.len > 0 ? part : text;
}

struct pr_slice sched_term_name(struct pr_slice text) { return narrow(text, text); }

struct pr_slice sched_term_address(struct pr_slice text)
{
    const struct pr_slice scheme = PR_SLICE_LIT("mailto:");
    struct pr_slice s = sched_term_name(text);
    size_t open = pr_slice_rfind(s, '<');
    if (open != SIZE_MAX && s.ptr[s.len - 1] == '>')
        s = narrow(s, pr_slice(s.ptr + open + 1, s.len - open - 2));
    return pr_slice_ieq(pr_slice_head(s, scheme.len), scheme) ? narrow(s, pr_slice_from(s, scheme.len)) : s;
}

struct pr_slice sched_term_domain(struct pr_slice text)
{
    struct pr_slice s = sched_term_address(text);
    size_t at = pr_slice_rfind(s, '@');
    return at == SIZE_MAX ? s : narrow(s, pr_slice_from(s, at + 1));
}

bool sched_term_is_domain(struct pr_slice text)
{
    struct pr_slice s = sched_term_address(text);
    size_t at = pr_slice_rfind(s, '@');
    return at == SIZE_MAX ? pr_slice_find(s, '.') != SIZE_MAX : at == 0 && s.len > 1;
}

/* ---- providers ---- */

static struct pr_slice provider_named(const struct pr_config *c, struct pr_slice name)
{
    for (size_t i = 0; c != NULL && i < c->n_providers; i++)
        if (pr_slice_ieq(name, pr_slice_str(c->providers[i].name)))
            return pr_slice_str(c->providers[i].name);
    return PR_SLICE_LIT("");
}

struct pr_slice sched_term_provider(const struct pr_replies *rules, struct pr_slice text)
{
    struct pr_buf domain = {0};
    struct pr_slice found = provider_named(pr_replies_config(rules), sched_term_name(text));
    if (found.len == 0)
        found = provider_named(pr_replies_shipped_providers(rules), sched_term_name(text));
    pr_buf_add(&domain, sched_term_domain(text));
    if (pr_slice_find(text, '.') == SIZE_MAX)
        pr_buf_str(&domain, ".com");
    if (found.len == 0)
        found = pr_provider_of(rules, pr_buf_slice(&domain), PR_SLICE_LIT(""));
    pr_buf_fini(&domain);
    return found;
}

struct pr_slice sched_term_copy(struct pr_slice name, char room[TERM_NAME_SIZE])
{
    (void)snprintf(room, TERM_NAME_SIZE, "%.*s", PR_SLICE_ARG(name));
    return pr_slice_str(room);
}

void sched_term_providers(const struct pr_replies *rules, struct pr_buf *out)
{
    const struct pr_config *own = pr_replies_config(rules), *shipped = pr_replies_shipped_providers(rules);
    for (size_t i = 0; own != NULL && i < own->n_providers; i++)
        pr_buf_printf(out, "%s%s", out->len == 0 ? "" : ", ", own->providers[i].name);
    for (size_t i = 0; shipped != NULL && i < shipped->n_providers; i++)
        if (provider_named(own, pr_slice_str(shipped->providers[i].name)).len == 0)
            pr_buf_printf(out, "%s%s", out->len == 0 ? "" : ", ", shipped->providers[i].name);
}
