#include "deploy/cli/lists/exports.h"

#include <string.h>

#include "common/base/alloc.h"
#include "common/delivery/replies/failure.h"
#include "common/delivery/replies/replies.h"

/* Some lists of Mailgun and SendGrid have the same columns. A name with two of these words says nothing. */
static struct cli_export_verdict by_name(const char *file)
{
    static const struct {
        const char *word;
        enum mail_cause cause;
    } words[] = {{"bounces", MAIL_CAUSE_BOUNCE},           {"invalid", MAIL_CAUSE_BOUNCE},
                 {"complaints", MAIL_CAUSE_COMPLAINT},     {"spam_reports", MAIL_CAUSE_COMPLAINT},
                 {"unsubscribes", MAIL_CAUSE_UNSUBSCRIBE}, {"suppression_blocks", MAIL_CAUSE_NR}};
    struct cli_export_verdict v = {.cause = MAIL_CAUSE_NR};
    const char *slash = strrchr(file, '/');
    for (size_t i = 0, n = 0; i < PR_ARRAY_LEN(words); i++) {
        if (strcasestr(slash != NULL ? slash : file, words[i].word) == NULL)
            continue;
        v.cause = ++n == 1 ? words[i].cause : MAIL_CAUSE_NR;
        v.harmless = n == 1 && v.cause == MAIL_CAUSE_NR;
    }
    return v;
}

static enum mail_cause by_columns(const struct pr_slice *of)
{
    static const enum cli_holds worded[] = {CLI_HOLDS_REASON, CLI_HOLDS_TYPE, CLI_HOLDS_STATUS};
    for (size_t i = 0; i < PR_ARRAY_LEN(worded); i++) {
        enum mail_cause cause = cli_column_cause(of[worded[i]]);
        if (cause == MAIL_CAUSE_MANUAL && pr_slice_ieq_str(of[CLI_HOLDS_ORIGIN], "Recipient"))
            return MAIL_CAUSE_UNSUBSCRIBE;
        if (cause != MAIL_CAUSE_NR)
            return cause;
    }
    if (of[CLI_HOLDS_UNSUBSCRIBED].len > 0)
        return MAIL_CAUSE_UNSUBSCRIBE;
    return of[CLI_HOLDS_CLEANED].len > 0 ? MAIL_CAUSE_BOUNCE : MAIL_CAUSE_NR;
}

/* As if the reply had been to our own mail. PR_FAILURE_NONE: the row quotes none. */
static enum pr_failure by_reply(const struct pr_slice *of)
{
    struct pr_slice text = of[CLI_HOLDS_REASON].len > 0 ? of[CLI_HOLDS_REASON] : of[CLI_HOLDS_DETAIL], rest;
    struct pr_slice status = of[CLI_HOLDS_STATUS], none = PR_SLICE_LIT("");
    bool enhanced = pr_slice_starts(status, PR_SLICE_LIT("4.")) || pr_slice_starts(status, PR_SLICE_LIT("5."));
    struct pr_slice number = pr_slice_cut(status, '.', &rest); /* a spreadsheet may write 550.0 */
    uint16_t code = 0;
    if (!pr_reply_parse(text, &code, &rest) && !pr_reply_parse(number, &code, &rest) && enhanced)
        code = status.ptr[0] == '4' ? 450 : 550;
    if (code < 400 || code > 699) /* Mailgun's own codes begin with 6 */
        return PR_FAILURE_NONE;
    if (code < 500)
        return PR_FAILURE_EXPIRED;
    return pr_failure_of(NULL, none, code > 599 ? 550 : code, enhanced ? status : none, text.len > 0 ? text : none);
}

/* For a row without a cause. Mailchimp leaves both times empty for those who still read. */
static bool seems_active(const struct pr_slice *of)
{
    return of[CLI_HOLDS_UNSUBSCRIBED].ptr != NULL || of[CLI_HOLDS_CLEANED].ptr != NULL ||
           cli_column_active(of[CLI_HOLDS_STATUS]) || cli_column_active(of[CLI_HOLDS_TYPE]);
}

bool cli_export_is_known(const struct pr_slice of[CLI_HOLDS_NR], const char *file)
{
    bool of_mailchimp = of[CLI_HOLDS_UNSUBSCRIBED].ptr != NULL || of[CLI_HOLDS_CLEANED].ptr != NULL;
    bool of_postmark = (of[CLI_HOLDS_INACTIVE].ptr != NULL && of[CLI_HOLDS_TYPE].ptr != NULL) ||
                       (of[CLI_HOLDS_ORIGIN].ptr != NULL && of[CLI_HOLDS_REASON].ptr != NULL);
    bool named = of[CLI_HOLDS_CREATED].ptr != NULL && by_name(file).cause != MAIL_CAUSE_NR;
    return of_mailchimp || (of[CLI_HOLDS_CAUSE].ptr == NULL && (of_postmark || named));
}

struct cli_export_verdict cli_export_judge(const struct pr_slice of[CLI_HOLDS_NR], const char *file)
{
    struct cli_export_verdict v = {.cause = by_columns(of)};
    bool dated = of[CLI_HOLDS_CREATED].ptr != NULL;
    bool of_mailgun = dated && of[CLI_HOLDS_ADDRESS].ptr != NULL && of[CLI_HOLDS_EMAIL].ptr == NULL;
    if (v.cause == MAIL_CAUSE_NR && of_mailgun && of[CLI_HOLDS_TAGS].ptr != NULL) {
        v.cause = MAIL_CAUSE_UNSUBSCRIBE;
        if (of[CLI_HOLDS_TAGS].len > 0 && pr_slice_find(of[CLI_HOLDS_TAGS], '*') == SIZE_MAX)
            v.tags = of[CLI_HOLDS_TAGS];
    }
    if (v.cause == MAIL_CAUSE_NR && dated)
        v = by_name(file);
    /* An event names the group of its message, also if the reader has left all mail. */
    bool of_group = of[CLI_HOLDS_TYPE].len == 0 || pr_slice_istarts(of[CLI_HOLDS_TYPE], PR_SLICE_LIT("group_un"));
    if (of[CLI_HOLDS_GROUP].len > 0 && of_group &&
        (v.cause == MAIL_CAUSE_UNSUBSCRIBE || (v.cause == MAIL_CAUSE_NR && dated && !v.harmless))) {
        v.cause = MAIL_CAUSE_UNSUBSCRIBE;
        v.group = of[CLI_HOLDS_GROUP];
    }
    if (v.cause != MAIL_CAUSE_NR && v.cause != MAIL_CAUSE_BOUNCE)
        return v;
    enum pr_failure failure = by_reply(of);
    /* Mailgun lists only the bounces for which it stops mail itself. */
    if (pr_failure_is_dead_address(failure) || (failure == PR_FAILURE_OTHER && of_mailgun))
        v.cause = MAIL_CAUSE_BOUNCE;
    else if (failure != PR_FAILURE_NONE && failure != PR_FAILURE_OTHER)
        v.harmless = true;
    v.unclear = failure == PR_FAILURE_OTHER;
    v.active = v.cause == MAIL_CAUSE_NR && failure == PR_FAILURE_NONE && seems_active(of);
    v.harmless |= pr_slice_ieq_str(of[CLI_HOLDS_INACTIVE], "false") || cli_column_harmless(of[CLI_HOLDS_TYPE], true) ||
                  cli_column_harmless(of[CLI_HOLDS_STATUS], false) || cli_column_harmless(of[CLI_HOLDS_REASON], false);
    return v;
}
