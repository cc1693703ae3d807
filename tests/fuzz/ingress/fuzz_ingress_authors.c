/* fuzz_ingress_authors.c - From and Sender: what passes as well-formed names the domain that DKIM takes for the
 * author's. */
#include <stdint.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "common/mailauth/dkim/author.h"
#include "ingress/core/ownership.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_claimed(const struct ing_ownership *o, struct pr_slice domain)
{
    for (size_t i = 0; i < o->n_claims; i++)
        if (pr_mail_domain_eq(o->claims[i].domain, domain))
            return true;
    return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *copy = pr_memdup(data, size);
    struct pr_slice content = pr_slice(copy, size), header = pr_slice_head(content, pr_dkim_header_end(content));
    struct ing_ownership o;
    struct dkim_header fields = {0};
    struct pr_buf author = {0};
    ing_ownership_begin(&o, &(struct ing_ownership_case){.tenant = PR_SLICE_LIT("shop")});
    ing_ownership_header(&o, header);
    if (o.malformed == NULL && (o.n_claims == 0 || o.claims[0].field != ING_FIELD_FROM))
        abort();
    if (o.malformed == NULL && pr_dkim_header_split(header, &fields) == 0 &&
        pr_dkim_author_domain(&fields, &author) == 0 && !is_claimed(&o, pr_buf_slice(&author)))
        abort();
    pr_buf_fini(&author);
    pr_dkim_header_fini(&fields);
    ing_ownership_fini(&o);
    pr_free(copy);
    return 0;
}
