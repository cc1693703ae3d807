#include "ingress/shell/http/bearer.h"

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/scan.h"
#include "common/sys/clock.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/http/inject_internal.h"

enum { CHECK_MS = 500 };

/* Mailgun's clients log in as "api". The request keeps the decoded text. */
static struct pr_slice password_of(const struct pr_http_request *req, struct pr_slice encoded)
{
    struct pr_buf text = {0};
    struct pr_slice password = {0};
    if (pr_http_scope(req).len == 0 && pr_mail_base64_decode(encoded, &text) == 0)
        (void)pr_slice_cut(pr_buf_slice(&text), ':', &password);
    if (password.len > 0 && pr_no_controls(password))
        pr_http_set_scope(req, password);
    pr_buf_wipe(&text);
    return pr_http_scope(req);
}

struct pr_slice ing_bearer_secret(const struct pr_http_request *req)
{
    const struct pr_slice scheme = PR_SLICE_LIT("Bearer ");
    struct pr_slice said = pr_slice_str(pr_http_header(req, "Authorization"));
    if (pr_slice_istarts(said, PR_SLICE_LIT("Basic ")) && ing_dialect_asked(req) == ING_MAILGUN)
        return password_of(req, pr_slice_trim(pr_slice_from(said, strlen("Basic "))));
    return pr_slice_istarts(said, scheme) ? pr_slice_trim(pr_slice_from(said, scheme.len)) : pr_slice("", 0);
}

struct bearer *ing_bearer_new(const struct inject *in, const struct pr_http_request *req)
{
    struct pr_slice id, secret = ing_bearer_secret(req);
    if (!pr_credential_split(secret, &id))
        return NULL;
    struct bearer *b = pr_new(struct bearer);
    b->worker = in->workers[pr_hash(id, 0) % in->n_workers]; /* always the one that has it in its cache */
    b->secret = secret;
    ing_errand_holder(b->worker, secret, &b->holder);
    b->checked = pr_clock_now().mono;
    return b;
}

/* Without an answer it holds: each message is judged once more before the queue gets it. */
bool ing_bearer_holds(struct bearer *b)
{
    struct holder now;
    if (pr_mono_since(pr_clock_now().mono, b->checked) < CHECK_MS)
        return true;
    ing_errand_holder(b->worker, b->secret, &now);
    b->checked = pr_clock_now().mono;
    return now.access == HOLDER_UNKNOWN ||
           (now.access == HOLDER_SENDS &&
            pr_slice_eq(now.principal.marks.of[MAIL_MARK_CLASS], b->holder.principal.marks.of[MAIL_MARK_CLASS]));
}
