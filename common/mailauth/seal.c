#include "common/mailauth/seal.h"

#include "common/mailauth/dkim/tags.h"
#include "common/mailauth/arc.h"
#include "common/mailauth/authres.h"

/* own: our ARC-Message-Signature, then our ARC-Authentication-Results. */
static int add_seal(const struct arc_sealing *s, const struct arc_chain *chain, struct pr_slice own, struct pr_buf *out)
{
    const struct dkim_field *fields[ARC_SETS_MAX * 3];
    struct dkim_header mine = {0};
    size_t n = 0;
    /* The verdict is that of the arrival: since then we may have changed the message ourselves. */
    bool passed = pr_authres_says(s->results, "arc", "pass");
    /* RFC 8617 5.1.2: the seal on a failed chain covers its own set only. */
    for (size_t i = 0; passed && i < chain->n; i++) {
        fields[n++] = chain->sets[i].results;
        fields[n++] = chain->sets[i].message.field;
        fields[n++] = chain->sets[i].seal.field;
    }
    int rc = pr_dkim_header_split(own, &mine) == 0 && mine.n == 2 ? 0 : PR_EPARSE;
    if (rc == 0) {
        fields[n++] = &mine.fields[1];
        fields[n++] = &mine.fields[0];
        rc = pr_dkim_seal((unsigned)chain->n + 1, chain->n == 0 ? "none" : passed ? "pass" : "fail", fields, n, s->signer, s->now_s, out);
    }
    pr_dkim_header_fini(&mine);
    return rc;
}

int pr_arc_seal(const struct arc_sealing *s, struct pr_buf *out)
{
    struct arc_chain chain;
    struct pr_buf own = {0};
    const char *why;
    int rc = pr_arc_read(s->header, &chain, &why) && chain.n < ARC_SETS_MAX ? 0 : PR_ECLOSED;
    if (rc == 0)
        rc = pr_dkim_sign_arc((unsigned)chain.n + 1, s->plan, s->body_canon, s->body_hash, s->header, s->signer, s->now_s, &own);
    if (rc == 0) {
        pr_buf_printf(&own, "ARC-Authentication-Results: i=%zu; ", chain.n + 1);
        pr_buf_add(&own, pr_slice_strip(s->results));
        pr_buf_str(&own, "\r\n");
        rc = add_seal(s, &chain, pr_buf_slice(&own), out);
    }
    if (rc == 0)
        pr_buf_add(out, pr_buf_slice(&own));
    pr_buf_fini(&own);
    pr_arc_fini(&chain);
    return rc;
}
