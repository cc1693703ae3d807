/* Finds list mail whose signs appear late: fields from rules, milters or one recipient of a batch, and placeholders in
 * the body. It comes before the stage that chooses the tenant's pool by the class. */
#include "common/base/alloc.h"
#include "common/mail/mime/header.h"
#include "ingress/core/list_mail.h"
#include "ingress/shell/stages/stage.h"

struct upload_list_mail {
    struct stage stage;
    struct pr_mail_header_scan header;
};

static struct upload_list_mail *of(struct stage *s) { return pr_container_of(s, struct upload_list_mail, stage); }

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    if (!origin->submitted)
        return true;
    struct upload_list_mail *l = pr_new(struct upload_list_mail);
    pr_mail_header_scan_init(&l->header);
    ing_stage_join(&l->stage, u, &ing_stage_list_mail);
    return true;
}

static bool on_take(struct stage *s, struct pr_buf *chunk)
{
    pr_mail_header_scan(&of(s)->header, pr_buf_slice(chunk));
    return ing_stage_pass(s, chunk);
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct mail_envelope e = *envelope;
    if (e.audience == MAIL_AUDIENCE_INDIVIDUAL || e.audience == MAIL_AUDIENCE_UNKNOWN) {
        pr_mail_header_scan(&of(s)->header, pr_buf_slice(last));
        const struct ing_list_signs signs = {.header = of(s)->header.seen, .wants_link = e.placeholder.len > 0};
        if (ing_is_list_mail(e.class_, &signs)) {
            e.audience = MAIL_AUDIENCE_LIST;
            e.class_ = MAIL_CLASS_BULK;
        }
    }
    ing_stage_pass_last(s, &e, last);
}

static void on_free(struct stage *s) { pr_free(of(s)); }

const struct stage_type ing_stage_list_mail = {STAGE_LIST, on_open, on_take, on_finish, on_free};
