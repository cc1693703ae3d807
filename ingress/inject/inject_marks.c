/* inject_marks.c - the marks (common/mail/mime/marks.h) of messages by HTTP: members and parameters, then header fields, then the token.
 *
 * A member that cannot be used refuses the request, because its author reads the answer. A header field is passed over, as in SMTP. */
#include "common/delivery/feedback/facts.h"
#include "common/mail/mime/header.h"
#include "ingress/core/list_mail.h"
#include "ingress/inject/inject_members.h"
#include "ingress/inject/marks.h"

bool ing_inject_read_mark(struct inject_request *r, enum mail_mark mark, struct pr_slice value)
{
    const char *name = pr_mail_mark_names[mark];
    if (mark == MAIL_MARK_CLASS && value.len > 0 && pr_mail_class_named(value) == MAIL_CLASS_NR)
        return ing_inject_fail(r, 422, "class is transactional, normal or bulk");
    if (value.len > pr_mail_mark_max[mark])
        return ing_inject_fail(r, 422, "%s has at most %zu octets", name, pr_mail_mark_max[mark]);
    if (!pr_mail_text_valid(value))
        return ing_inject_fail(r, 422, "%s must be one line without control characters", name);
    r->said.of[mark] = value;
    return true;
}

bool ing_inject_read_list_name(struct inject_request *r, struct pr_slice value)
{
    r->list = value;
    return pr_feedback_list_valid(value) ||
           ing_inject_fail(r, 422, "list must be one word of at most %d octets, like news.example.com", FEEDBACK_LIST_MAX);
}

bool ing_inject_read_marks(struct inject_request *r)
{
    for (unsigned i = 0; i < MAIL_MARK_NR; i++) {
        struct pr_slice value = {"", 0};
        if (!ing_inject_get_line(r, r->root, pr_mail_mark_names[i], &value) || !ing_inject_read_mark(r, (enum mail_mark)i, value))
            return false;
    }
    struct pr_slice list = {"", 0};
    return ing_inject_get_line(r, r->root, "list", &list) && ing_inject_read_list_name(r, list);
}

bool ing_inject_header_mark(struct inject_request *r, struct pr_slice name, struct pr_slice value)
{
    const struct mail_mark_fields *fields = r->limits.mark_fields;
    size_t field = pr_mail_mark_field(fields, name);
    if (field == SIZE_MAX || pr_mail_field_is_foreign(fields->list[field].mark, value))
        return false;
    const struct mail_listed_field listed = {NULL, fields->list[field].mark, fields->list[field].name, pr_slice_trim(value)};
    if (listed.kind >= MAIL_FIELD_COPIED) {
        pr_mail_field_list(&r->data_fields, listed, &r->arena);
        return listed.kind == MAIL_FIELD_HOSTED;
    }
    struct pr_slice *said = pr_mail_field_place(fields->list[field].mark, &r->in_header, &r->data_fields);
    if (said->len == 0)
        *said = pr_slice_trim(value);
    return true;
}

void ing_inject_take_marks(struct inject_request *r)
{
    struct mail_marks_taker *t = pr_arena_zalloc(&r->arena, sizeof *t);
    t->fields = r->limits.mark_fields;
    t->arena = &r->arena;
    r->raw.len = pr_mail_marks_take(t, r->raw.ptr, r->raw.len);
    pr_mail_marks_end(t);
    r->in_header = t->said;
    r->data_fields = t->data;
}

/* What all messages of the request show. */
static struct ing_list_signs list_signs(const struct inject_request *r)
{
    struct pr_mail_header_scan scan;
    pr_mail_header_scan_init(&scan);
    for (size_t i = 0; i < r->compose.n_extras; i++) {
        pr_mail_header_scan(&scan, r->compose.extras[i].name);
        pr_mail_header_scan(&scan, PR_SLICE_LIT(":"));
        pr_mail_header_scan(&scan, r->compose.extras[i].value);
        pr_mail_header_scan(&scan, PR_SLICE_LIT("\r\n"));
    }
    return (struct ing_list_signs){.header = r->raw_seen | scan.seen,
                                   .wants_link = r->has_link || r->placeholder.len > 0,
                                   .names_list = r->list.len > 0,
                                   .streamed = r->streamed,
                                   .recipients = r->n_rcpts};
}

bool ing_inject_decide_marks(struct inject_request *r, const struct principal *token, const struct pr_config *c, struct ing_marked *ret)
{
    struct ing_pools pools = ing_marks_pools(c);
    struct mail_marks said = r->in_header;
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        if (r->said.of[i].len > 0)
            said.of[i] = r->said.of[i];
    bool may_name = (ing_marks_may(NULL, token) & 1u << MAIL_MARK_CLASS) != 0;
    if (r->timing.priority > 0 && !may_name)
        return ing_inject_fail(r, 422, "priority: only a token that may name the class may raise it (may_set)");
    if (r->timing.priority > 0 && ing_marks_top_class(NULL, token) != MAIL_CLASS_TRANSACTIONAL)
        return ing_inject_fail(r, 422, "priority: only a credential that may send transactional mail may raise it (classes)");
    if (said.of[MAIL_MARK_CLASS].len == 0 && may_name)
        said.of[MAIL_MARK_CLASS] = pr_mail_priority_class(r->timing.priority);
    ing_marks_decide(&said, NULL, token, &pools, ret);
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        if (ret->why[i] != NULL && r->said.of[i].len > 0)
            return ing_inject_fail(r, 422, "%s \"%.*s\": %s", pr_mail_mark_names[i], PR_SLICE_ARG(r->said.of[i]), ret->why[i]);
    const struct ing_list_signs signs = list_signs(r);
    ing_list_mail_classify(ret, &signs);
    return true;
}
