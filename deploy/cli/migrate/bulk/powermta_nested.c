/* powermta_nested.c - settings whose conversion depends on those of a wider pattern: a.example after *.example after *.
 * The blocks may be written in any order. */
#include "deploy/cli/migrate/bulk/powermta_nested.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/mail/site.h"

struct nested_domain {
    const char *domain;
    struct directive *use_tls, *require_tls, *own_mx;
    size_t position;
};

void cli_powermta_nested_add(struct sending *s, struct nested_domains *all, const struct directive *block,
                             const struct scope *scope, struct directive *own_mx)
{
    struct nested_domain x = {.use_tls = cli_directive_find(block, "use-starttls"),
                              .require_tls = cli_directive_find(block, "require-starttls"),
                              .own_mx = own_mx};
    const char *domain;
    STRINGS_EACH (domain, i, scope->domains) {
        x.domain = TEXT(s, "%s", domain);
        x.position = all->n;
        PR_ARRAY_GROW(all->items, all->n, all->cap, 64);
        all->items[all->n++] = x;
    }
}

static int widest_first(const void *a, const void *b)
{
    const struct nested_domain *x = a, *y = b;
    size_t x_len = strlen(x->domain), y_len = strlen(y->domain);
    if (x_len != y_len)
        return x_len < y_len ? -1 : 1;
    return x->position < y->position ? -1 : x->position > y->position;
}

static void convert_tls(struct sending *s, const struct nested_domain *x)
{
    struct directive *use = x->use_tls, *require = x->require_tls;
    const char *inherited = cli_sending_tls_of(s, x->domain);
    bool required = require != NULL ? cli_directive_is_true(require) : strcmp(inherited, "required") == 0;
    if (!required && strcmp(inherited, "required") == 0 &&
        (strcmp(x->domain, "*") == 0 ||
         cli_sending_entry(s, NULL, "delivery.tls_policies[].destination", x->domain) != NULL)) {
        NOT_POSSIBLE(s, require, "an earlier block requires TLS for %s, and that stays: remove one of them", x->domain);
        required = true;
    }
    bool used = use != NULL ? cli_directive_is_true(use) : strcmp(inherited, "none") != 0;
    bool by_require = use == NULL || (required && require != NULL);
    cli_sending_tls(s, by_require ? require : use, x->domain, required ? "required" : used ? "opportunistic" : "none");
    NOT_NEEDED(s, by_require ? use : require, "%s decides", by_require ? "require-starttls" : "use-starttls");
}

static void convert_own_mx(struct sending *s, struct directive *d, const char *domain)
{
    if (cli_sending_covering(s, "routes[].domain", domain) == NULL)
        NOT_NEEDED(s, d, "each of these domains is sent to its own MX hosts");
    else if (pr_mail_is_site(pr_slice_str(domain)) || cli_sending_entry(s, NULL, "routes[].domain", domain) != NULL)
        NOT_POSSIBLE(s, d, "another route takes this mail: list its domains in `routes` with via: mx");
    else
        (void)cli_sending_set(s, d, cli_sending_entry(s, d, "routes[].domain", domain), "routes[].via", "mx");
}

void cli_powermta_nested_finish(struct sending *s, struct nested_domains *all)
{
    if (all->n > 0)
        qsort(all->items, all->n, sizeof *all->items, widest_first);
    for (size_t i = 0; i < all->n; i++) {
        const struct nested_domain *x = &all->items[i];
        if (x->use_tls != NULL || x->require_tls != NULL)
            convert_tls(s, x);
        if (x->own_mx != NULL)
            convert_own_mx(s, x->own_mx, x->domain);
    }
    pr_free(all->items);
}
