/* The parts of a report that are written for programs: RFC 3464 and 6533, RFC 5965. */
#include "common/delivery/feedback/report_internal.h"
#include "common/mail/address.h"
#include "common/mail/evidence.h"

struct pr_report_rcpt *pr_report_add(struct pr_report *r, struct pr_slice address, enum pr_report_action action)
{
    const struct pr_slice none = PR_SLICE_LIT("");
    if (r->n_rcpts == PR_REPORT_RCPTS_MAX)
        return NULL;
    if (r->rcpts == NULL)
        r->rcpts = pr_arena_alloc(&r->arena, PR_REPORT_RCPTS_MAX * sizeof *r->rcpts);
    r->rcpts[r->n_rcpts] = (struct pr_report_rcpt){.address = pr_report_clean(address, &r->arena), .original = none, .action = action,
                                                   .enhanced = none, .diagnostic = none, .remote = none};
    return &r->rcpts[r->n_rcpts++];
}

void pr_report_diagnose(struct pr_report *r, struct pr_report_rcpt *rcpt, struct pr_slice diagnostic)
{
    rcpt->diagnostic = pr_report_clean(diagnostic, &r->arena);
    if (rcpt->action == PR_REPORT_DELIVERED)
        return;
    /* What the host said is what a session would have seen; the words before it are the reporter's. */
    size_t at = pr_report_code(rcpt->diagnostic, &rcpt->code);
    if (at != SIZE_MAX && rcpt->diagnostic.len - at > sizeof "550 5.0.0")
        rcpt->diagnostic = pr_slice_from(rcpt->diagnostic, at);
    struct pr_slice said = pr_report_status(rcpt->diagnostic);
    bool vague = rcpt->enhanced.len == 0 || pr_slice_iends(rcpt->enhanced, PR_SLICE_LIT(".0.0"));
    if (vague && said.len > 0 && said.ptr[0] != '2')
        rcpt->enhanced = said;
}

/* "smtp; 550 ..." without its type. Some leave the type out. */
static struct pr_slice untyped(struct pr_slice value)
{
    size_t n = 0;
    while (n < value.len && (pr_is_alpha(value.ptr[n]) || value.ptr[n] == '-' || (n > 0 && pr_is_digit(value.ptr[n]))))
        n++;
    struct pr_slice rest = pr_slice_trim(pr_slice_from(value, n));
    return rest.len > 0 && rest.ptr[0] == ';' ? pr_slice_trim(pr_slice_from(rest, 1)) : value;
}

static struct pr_slice address_of(struct pr_report *r, struct pr_slice value)
{
    struct pr_slice s = pr_report_clean(untyped(value), &r->arena);
    if (pr_slice_istarts(value, PR_SLICE_LIT("utf-8")) && pr_slice_find(s, '\\') != SIZE_MAX) {
        struct pr_buf typed = {0}, plain = {0};
        pr_buf_printf(&typed, "utf-8;%.*s", PR_SLICE_ARG(s));
        if (pr_mail_orcpt_decode(pr_buf_slice(&typed), &plain) == 0)
            s = pr_report_clean(untyped(pr_buf_slice(&plain)), &r->arena);
        pr_buf_fini(&typed);
        pr_buf_fini(&plain);
    }
    if (s.len >= 2 && s.ptr[0] == '<' && s.ptr[s.len - 1] == '>')
        s = pr_slice(s.ptr + 1, s.len - 2);
    bool quoted = s.len > 0 && s.ptr[0] == '"' && pr_slice_find_slice(s, PR_SLICE_LIT("\"@")) != SIZE_MAX;
    return quoted ? s : pr_report_address(s);
}

enum field { FINAL, ORIGINAL, ACTION, STATUS, DIAGNOSTIC, REMOTE, ACTUAL, FIELD_NR };

static enum pr_report_action action_of(struct pr_slice word, struct pr_slice status)
{
    if (pr_report_says(word, PHRASES("fail", "expired")))
        return PR_REPORT_FAILED;
    if (pr_report_says(word, PHRASES("delay")))
        return PR_REPORT_DELAYED;
    if (pr_report_says(word, PHRASES("deliver", "relayed", "expanded", "success")) || pr_slice_starts(status, PR_SLICE_LIT("2")))
        return PR_REPORT_DELIVERED;
    return pr_slice_starts(status, PR_SLICE_LIT("4")) ? PR_REPORT_DELAYED : PR_REPORT_FAILED;
}

void pr_report_forwarded(struct pr_report_rcpt *rcpt, struct pr_slice to)
{
    if (to.len == 0 || pr_mail_same_mailbox(to, rcpt->address))
        return;
    rcpt->original = rcpt->original.len > 0 ? rcpt->original : rcpt->address;
    rcpt->address = to;
}

static void end_recipient(struct pr_report *r, struct pr_slice f[FIELD_NR])
{
    bool named = f[FINAL].len > 0 || f[ORIGINAL].len > 0, told = f[ACTION].len > 0 || f[STATUS].len > 0 || f[DIAGNOSTIC].len > 0;
    if (named && told && r->n_rcpts < PR_REPORT_RCPTS_MAX) {
        struct pr_slice status = pr_report_status(f[STATUS]), final = address_of(r, f[FINAL]), original = address_of(r, f[ORIGINAL]);
        struct pr_report_rcpt *rcpt = pr_report_add(r, final.len > 0 ? final : original, action_of(f[ACTION], status));
        rcpt->original = original;
        pr_report_forwarded(rcpt, address_of(r, f[ACTUAL]));
        rcpt->enhanced = pr_report_clean(status, &r->arena);
        rcpt->remote = pr_report_clean(untyped(f[REMOTE]), &r->arena);
        /* Sun's and Oracle's servers give the reason as a comment of the status. */
        size_t comment = pr_report_says(f[STATUS], PHRASES("permanent failure", "undefined status")) ? SIZE_MAX : pr_slice_find(f[STATUS], '(');
        pr_report_diagnose(r, rcpt, f[DIAGNOSTIC].len > 0 || comment == SIZE_MAX ? untyped(f[DIAGNOSTIC]) : pr_slice_from(f[STATUS], comment));
    }
    memset(f, 0, FIELD_NR * sizeof *f);
}

void pr_report_read_status(struct pr_report *r, struct pr_slice fields)
{
    static const char *const names[FIELD_NR] = {"Final-Recipient", "Original-Recipient", "Action", "Status", "Diagnostic-Code", "Remote-MTA",
                                                "X-Actual-Recipient"};
    struct pr_slice name, value, f[FIELD_NR] = {{0}};
    while (pr_report_field(&fields, &name, &value)) {
        /* Empty lines are missing between recipients, or stand between the fields of one: a field that comes again begins the next. */
        if (name.len == 0 && f[FINAL].len > 0 && f[ACTION].len > 0 && f[STATUS].len > 0)
            end_recipient(r, f);
        for (size_t i = 0; i < FIELD_NR; i++)
            if (pr_slice_ieq_str(name, names[i])) {
                if (f[i].len > 0)
                    end_recipient(r, f);
                f[i] = pr_slice_head(value, i == ACTION ? 100 : 4 * PR_REPORT_TEXT_MAX);
            }
    }
    end_recipient(r, f);
}

void pr_report_read_feedback(struct pr_report *r, struct pr_slice fields)
{
    struct pr_slice name, value, rest;
    while (pr_report_field(&fields, &name, &value)) {
        if (pr_slice_ieq_str(name, "Feedback-Type") && r->feedback_type.len == 0) {
            struct pr_slice type = pr_slice_cut(pr_report_clean(value, &r->arena), ' ', &rest);
            char *lower = pr_arena_cstr(&r->arena, type);
            for (size_t i = 0; i < type.len; i++)
                lower[i] = pr_lower(lower[i]);
            r->feedback_type = pr_slice(lower, type.len);
        } else if (pr_slice_ieq_str(name, "Original-Mail-From")) {
            r->mail_from = address_of(r, value);
        } else if (pr_slice_ieq_str(name, "Original-Rcpt-To") || (pr_slice_ieq_str(name, "Removal-Recipient") && r->n_rcpts == 0)) {
            struct pr_slice address = address_of(r, value);
            if (address.len > 0)
                (void)pr_report_add(r, address, PR_REPORT_NO_ACTION);
        }
    }
}
