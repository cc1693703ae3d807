/* An address and answers to all that is asked about it, from any bytes: it ends within its bounds, with addresses or a reason.
 * First line: the address; each further line answers one question, an empty one "not found", the last one again and again. */
#include <stdint.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/address.h"
#include "common/mail/rewrite/rewrite.h"

enum { EXPANSION_MAX = 20, DEPTH_MAX = 5, KEYS = 5, MAPS = 4 };

static enum mail_domain_role role(const void *data, struct pr_slice domain)
{
    (void)data;
    return domain.len % 3 == 0 ? MAIL_DOMAIN_OWN : domain.len % 3 == 1 ? MAIL_DOMAIN_VIRTUAL : MAIL_DOMAIN_OTHER;
}

static void check_end(const struct mail_rewrite *w, enum mail_rewrite_state state)
{
    size_t n;
    const struct pr_slice *r = pr_mail_rewrite_results(w, &n);
    if (state != MAIL_REWRITE_DONE) {
        pr_assert(pr_mail_rewrite_why(w).len > 0);
        return;
    }
    pr_assert(n > 0 && n <= EXPANSION_MAX + 1);
    for (size_t i = 0; i < n; i++)
        for (size_t j = 0; j < i; j++)
            pr_assert(!pr_slice_ieq(r[i], r[j]));
}

static void run(enum mail_rewrite_what what, struct pr_slice in)
{
    static char *const tables[] = {(char *)(uintptr_t) "t"};
    struct mail_rewrite_rules rules = {
        .delimiters = "+-", .origin = "origin.example", .role = role, .expansion_max = EXPANSION_MAX, .depth_max = DEPTH_MAX};
    struct mail_rewrite_question q;
    enum mail_rewrite_state state;
    unsigned asked = 0;
    for (unsigned i = 0; i < MAIL_MAP_NR; i++) {
        rules.maps[i].tables = tables;
        rules.maps[i].n = 1;
    }
    struct pr_slice answers, address = pr_slice_cut(in, '\n', &answers), line = {0};
    struct mail_address a;
    struct pr_slice rest;
    if (pr_mail_address_parse(address, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) != 0 || rest.len > 0)
        return;
    struct mail_rewrite *w = pr_mail_rewrite_new(&rules, what, address, in.len % 2 == 0);
    while ((state = pr_mail_rewrite_next(w, &q)) == MAIL_REWRITE_ASK) {
        pr_assert(q.key.len > 0 && ++asked <= (EXPANSION_MAX + 2) * KEYS * MAPS);
        if (answers.ptr != NULL)
            line = pr_slice_cut(answers, '\n', &answers);
        if (line.len == 0)
            pr_mail_rewrite_not_found(w);
        else if (line.ptr[0] == '!')
            pr_mail_rewrite_failed(w, line);
        else
            pr_mail_rewrite_found(w, line);
    }
    check_end(w, state);
    pr_mail_rewrite_free(w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice in = size == 0 ? pr_slice("", 0) : pr_slice(data, size);
    for (unsigned what = 0; what < MAIL_REWRITE_WHAT_NR; what++)
        run((enum mail_rewrite_what)what, in);
    return 0;
}
