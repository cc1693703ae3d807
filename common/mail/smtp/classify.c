/* The meaning of a reply, as one table: the first matching row decides.
 *
 * The order is: 421 concerns the host at any stage (RFC 5321 3.8). Without a reply, an attempt has failed before the
 * final dot, and is in doubt after it (RFC 5321 4.5.3.2.6 and 6.1: deferred, never bounced). For all other replies the
 * stage tells what the refusal concerns. */
#include "common/mail/smtp/classify.h"

#include "common/mail/reply.h"
#include "common/mail/smtp/cue_words.h"

const char *const pr_mail_outcome_names[MAIL_OUTCOME_NR] = {
    [MAIL_OUTCOME_DELIVERED] = "delivered", [MAIL_OUTCOME_TEMP] = "temp",       [MAIL_OUTCOME_PERM] = "perm",
    [MAIL_OUTCOME_ABORTED] = "aborted",     [MAIL_OUTCOME_UNKNOWN] = "unknown",
};

const char *const pr_mail_stage_names[MAIL_STAGE_NR] = {
    [MAIL_STAGE_DNS] = "dns",   [MAIL_STAGE_CONNECT] = "connect",   [MAIL_STAGE_GREETING] = "greeting",
    [MAIL_STAGE_EHLO] = "ehlo", [MAIL_STAGE_STARTTLS] = "starttls", [MAIL_STAGE_MAIL] = "mail",
    [MAIL_STAGE_RCPT] = "rcpt", [MAIL_STAGE_DATA] = "data",         [MAIL_STAGE_BODY] = "body",
};

#define AT(stage) (1u << (stage))

enum {
    BEFORE_BODY = AT(MAIL_STAGE_BODY) - 1,
    ANYWHERE = AT(MAIL_STAGE_NR) - 1,
    /* Stages before any message is mentioned. */
    OPENING = AT(MAIL_STAGE_GREETING) | AT(MAIL_STAGE_EHLO) | AT(MAIL_STAGE_STARTTLS),
};

struct row {
    unsigned stages; /* AT() bits */
    uint16_t low, high;
    struct mail_verdict verdict;
};

static const struct row rows[] = {
    /* No reply. The host has accepted the envelope, so it works. If the connection ends during the content, the cause
     * may be this content (its size, a filter on the way), and other mail must not wait for it. */
    {AT(MAIL_STAGE_BODY), 0, 0, {MAIL_OUTCOME_UNKNOWN, MAIL_SCOPE_MESSAGE, "4.4.2"}},
    {AT(MAIL_STAGE_DATA), 0, 0, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, "4.4.2"}},
    {AT(MAIL_STAGE_DNS), 0, 0, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, "4.4.3"}},
    {AT(MAIL_STAGE_CONNECT), 0, 0, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, "4.4.1"}},
    {AT(MAIL_STAGE_STARTTLS), 0, 0, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, "4.7.5"}},
    {BEFORE_BODY, 0, 0, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, "4.4.2"}},
    /* The host is shutting down or ends the session. */
    {ANYWHERE, 421, 421, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, "4.3.2"}},
    /* The end of data: only here a positive reply means delivery. A reply that is neither positive nor negative leaves
     * the message in doubt. */
    {AT(MAIL_STAGE_BODY), 200, 299, {MAIL_OUTCOME_DELIVERED, MAIL_SCOPE_MESSAGE, "2.0.0"}},
    {AT(MAIL_STAGE_BODY), 400, 499, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, "4.0.0"}},
    {AT(MAIL_STAGE_BODY), 500, 599, {MAIL_OUTCOME_PERM, MAIL_SCOPE_MESSAGE, "5.0.0"}},
    {AT(MAIL_STAGE_BODY), 0, UINT16_MAX, {MAIL_OUTCOME_UNKNOWN, MAIL_SCOPE_SITE, "4.5.0"}},
    /* A host that takes no mail (RFC 7504); another exchange may take it. */
    {OPENING, 521, 521, {MAIL_OUTCOME_PERM, MAIL_SCOPE_SITE, "5.3.2"}},
    {OPENING, 556, 556, {MAIL_OUTCOME_PERM, MAIL_SCOPE_SITE, "5.1.10"}},
    /* A refused STARTTLS is never the message's fault; the caller's policy decides what follows (RFC 3207 4.1). */
    {AT(MAIL_STAGE_STARTTLS), 400, 599, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, "4.7.4"}},
    /* The host refuses us before it knows the mail. It may accept us later, so the failure is temporary. */
    {OPENING, 400, 599, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, "4.3.2"}},
    {AT(MAIL_STAGE_RCPT), 552, 552, {MAIL_OUTCOME_PERM, MAIL_SCOPE_RCPT, "5.2.2"}}, /* see too_many_recipients */
    {AT(MAIL_STAGE_RCPT), 452, 452, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_RCPT, "4.5.3"}},
    {AT(MAIL_STAGE_RCPT), 550, 550, {MAIL_OUTCOME_PERM, MAIL_SCOPE_RCPT, "5.1.1"}},
    {AT(MAIL_STAGE_RCPT), 551, 551, {MAIL_OUTCOME_PERM, MAIL_SCOPE_RCPT, "5.1.6"}},
    {AT(MAIL_STAGE_RCPT), 553, 553, {MAIL_OUTCOME_PERM, MAIL_SCOPE_RCPT, "5.1.3"}},
    {AT(MAIL_STAGE_RCPT), 556, 556, {MAIL_OUTCOME_PERM, MAIL_SCOPE_RCPT, "5.1.10"}},
    {AT(MAIL_STAGE_RCPT), 400, 499, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_RCPT, "4.0.0"}},
    {AT(MAIL_STAGE_RCPT), 500, 599, {MAIL_OUTCOME_PERM, MAIL_SCOPE_RCPT, "5.0.0"}},
    {AT(MAIL_STAGE_MAIL), 552, 552, {MAIL_OUTCOME_PERM, MAIL_SCOPE_MESSAGE, "5.3.4"}},
    {AT(MAIL_STAGE_MAIL), 452, 452, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, "4.3.1"}},
    {AT(MAIL_STAGE_MAIL) | AT(MAIL_STAGE_DATA), 400, 499, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, "4.0.0"}},
    {AT(MAIL_STAGE_MAIL) | AT(MAIL_STAGE_DATA), 500, 599, {MAIL_OUTCOME_PERM, MAIL_SCOPE_MESSAGE, "5.0.0"}},
    /* An unexpected positive reply, or no valid reply code: the peer does not follow the protocol. */
    {ANYWHERE, 0, UINT16_MAX, {MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, "4.5.0"}},
};

static bool says(struct pr_slice text, const char *const *words)
{
    for (; *words != NULL; words++) {
        struct pr_slice w = pr_slice_str(*words);
        for (size_t at = 0; at + w.len <= text.len; at++)
            if (pr_slice_ieq(pr_slice(text.ptr + at, w.len), w))
                return true;
    }
    return false;
}

static bool is_any(struct pr_slice status, const char *const *list)
{
    for (; *list != NULL; list++)
        if (pr_slice_eq_str(status, *list))
            return true;
    return false;
}

/* True for a temporary refusal that concerns the host or us, at any stage. That is RFC 3463 X.3.X (mail system) and
 * X.4.X (network), except the codes that concern the message; and X.7.X (policy), or no status, if the text says so.
 * Greylisting always concerns the mail. */
static bool about_site(uint16_t code, struct pr_slice text)
{
    static const char *const of_message[] = {"4.3.3", "4.3.4", "4.4.6", "4.4.7", NULL};
    static const char *const greylisting[] = {WORDS_GREYLIST_RAW, NULL};
    static const char *const of_us[] = {WORDS_SITE, NULL};
    struct pr_slice status = pr_slice_head(text, pr_mail_enhanced_status(code, text));
    if (code < 400 || says(text, greylisting))
        return false;
    if (pr_slice_starts(status, PR_SLICE_LIT("4.3.")) || pr_slice_starts(status, PR_SLICE_LIT("4.4.")))
        return !is_any(status, of_message);
    bool open = status.len == 0 || pr_slice_starts(status, PR_SLICE_LIT("4.7.")) || pr_slice_eq_str(status, "4.0.0");
    return open && says(text, of_us);
}

/* RFC 5321 4.5.3.1.10: 552 to RCPT may be an old spelling of 452, too many recipients. With a status or words for anything else,
 * like a full mailbox or the size, it is what it says. */
static bool too_many_recipients(struct pr_slice text)
{
    static const char *const words[] = {WORDS_TOO_MANY_RECIPIENTS, NULL};
    size_t status = pr_mail_enhanced_status(552, text);
    if (status > 0)
        return pr_slice_eq_str(pr_slice_head(text, status), "5.5.3");
    return text.len == 0 || says(text, words);
}

struct mail_verdict pr_mail_classify(enum mail_stage stage, uint16_t code, struct pr_slice text)
{
    const struct row *r = rows;
    while ((r->stages & AT(stage)) == 0 || code < r->low || code > r->high)
        r++;
    struct mail_verdict verdict = r->verdict;
    if (stage == MAIL_STAGE_RCPT && code == 552 && too_many_recipients(text))
        return (struct mail_verdict){MAIL_OUTCOME_TEMP, MAIL_SCOPE_RCPT, "4.5.3"};
    if (verdict.outcome == MAIL_OUTCOME_TEMP && about_site(code, text))
        verdict.scope = MAIL_SCOPE_SITE;
    return verdict;
}

bool pr_mail_demands_tls(uint16_t code, struct pr_slice text)
{
    static const char *const words[] = {"starttls", " tls", " ssl", "encryption", "5.7.10", "5.7.11", NULL};
    return code == 530 || says(text, words);
}

/* The host wants to end the session. RFC 5321 has 421 for that, but many hosts send 452 or 451 and wait for the client
 * to leave. A full disk gives the same reply; then the next connection gets it at once. */
static bool session_over(enum mail_stage stage, uint16_t code, struct pr_slice text, struct pr_slice status)
{
    static const char *const words[] = {WORDS_SESSION, NULL};
    static const char *const statuses[] = {"4.4.5", "4.5.3", "4.3.1", NULL};
    if (says(text, words))
        return true;
    if (stage != MAIL_STAGE_MAIL || code != 452)
        return false;
    return status.len == 0 || is_any(status, statuses);
}

enum pr_mail_fault pr_mail_fault(enum mail_stage stage, uint16_t code, struct pr_slice text)
{
    struct pr_slice status = pr_slice_head(text, pr_mail_enhanced_status(code, text));
    if (code >= 400 && code <= 499)
        return session_over(stage, code, text, status) ? MAIL_FAULT_CONNECTION : MAIL_FAULT_MAIL;
    /* RFC 3463 X.5.X concerns the protocol; any other status concerns the mail or us, whatever the code. */
    if (status.len > 0 && !pr_slice_starts(status, PR_SLICE_LIT("5.5.")))
        return MAIL_FAULT_MAIL;
    switch (code) {
    case 501:
    case 504:
    case 555:
        return MAIL_FAULT_ARGUMENTS;
    case 500:
    case 502:
    case 503:
        return MAIL_FAULT_COMMAND;
    default:
        return MAIL_FAULT_MAIL;
    }
}
