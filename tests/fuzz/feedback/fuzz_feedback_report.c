/* Any octets as a mail that came back: the result keeps what report.h promises. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/delivery/feedback/report.h"
#include "common/mail/text.h"
#include "common/delivery/replies/failure.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool holds)
{
    if (!holds)
        abort();
}

static void require_text(struct pr_slice s) { require(s.len <= PR_REPORT_TEXT_MAX && pr_mail_text_valid(s)); }

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_report r;
    char *copy = pr_memdup(size == 0 ? (const uint8_t *)"" : data, PR_MAX(size, (size_t)1));
    pr_report_read(pr_slice(copy, size), size % 2 == 0, &r);
    pr_free(copy); /* nothing borrows from the mail */
    require((r.kind == PR_REPORT_OTHER) == (r.n_rcpts == 0) && r.n_rcpts <= PR_REPORT_RCPTS_MAX);
    const struct pr_slice texts[] = {r.feedback_type, r.subject, r.return_path, r.mail_from};
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        require_text(texts[i]);
    for (size_t i = 0; i < r.n_rcpts; i++) {
        const struct pr_report_rcpt *p = &r.rcpts[i];
        require_text(p->address);
        require_text(p->original);
        require_text(p->enhanced);
        require_text(p->diagnostic);
        require_text(p->remote);
        enum pr_failure f = pr_failure_of(NULL, p->remote, p->code, p->enhanced, p->diagnostic);
        require(!pr_failure_is_dead_address(f) || (p->code / 100 != 4 && p->action != PR_REPORT_NO_ACTION));
    }
    require(!pr_failure_is_dead_address(pr_failure_of(NULL, PR_SLICE_LIT(""), 450, PR_SLICE_LIT(""), pr_slice(data, size))));
    pr_report_fini(&r);
    return 0;
}
