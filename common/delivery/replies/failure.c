#include "common/delivery/replies/failure.h"

#include "common/base/alloc.h"
#include "common/delivery/replies/cues.h"
#include "common/delivery/replies/replies.h"

const char *const pr_failure_names[PR_FAILURE_NR] = {
    "none", "bad_mailbox", "bad_domain", "inactive", "full", "blocked", "rate", "greylisted", "content", "virus", "authentication",
    "sender", "policy", "relay", "too_large", "routing", "network", "tls", "protocol", "system", "expired", "other",
};

/* What follows from a refusal of each class, whatever its code. */
static const struct {
    enum { BY_CODE, DEFER, SUPPRESS } action;
    const char *powermta;
} classes[PR_FAILURE_NR] = {
    [PR_FAILURE_NONE] = {BY_CODE, ""},
    [PR_FAILURE_BAD_MAILBOX] = {SUPPRESS, "bad-mailbox"},
    [PR_FAILURE_BAD_DOMAIN] = {SUPPRESS, "bad-domain"},
    [PR_FAILURE_INACTIVE] = {SUPPRESS, "inactive-mailbox"},
    [PR_FAILURE_FULL] = {BY_CODE, "quota-issues"},
    [PR_FAILURE_BLOCKED] = {DEFER, "spam-related"},
    [PR_FAILURE_RATE] = {DEFER, "policy-related"},
    [PR_FAILURE_GREYLISTED] = {DEFER, "policy-related"},
    [PR_FAILURE_CONTENT] = {BY_CODE, "content-related"},
    [PR_FAILURE_VIRUS] = {BY_CODE, "virus-related"},
    [PR_FAILURE_AUTHENTICATION] = {BY_CODE, "policy-related"},
    [PR_FAILURE_SENDER] = {BY_CODE, "invalid-sender"},
    [PR_FAILURE_POLICY] = {BY_CODE, "policy-related"},
    [PR_FAILURE_RELAY] = {BY_CODE, "relaying-issues"},
    [PR_FAILURE_TOO_LARGE] = {BY_CODE, "content-related"},
    [PR_FAILURE_ROUTING] = {BY_CODE, "routing-errors"},
    [PR_FAILURE_NETWORK] = {BY_CODE, "no-answer-from-host"},
    [PR_FAILURE_TLS] = {BY_CODE, "bad-connection"},
    [PR_FAILURE_PROTOCOL] = {BY_CODE, "protocol-errors"},
    [PR_FAILURE_SYSTEM] = {BY_CODE, "bad-configuration"},
    [PR_FAILURE_EXPIRED] = {BY_CODE, "message-expired"},
    [PR_FAILURE_OTHER] = {BY_CODE, "other"},
};

const char *pr_failure_powermta(enum pr_failure f) { return classes[f].powermta; }

bool pr_failure_is_dead_address(enum pr_failure f) { return classes[f].action == SUPPRESS; }

bool pr_failure_defers(enum pr_failure f) { return classes[f].action == DEFER; }

/* A row holds if the text has both cues, and its status (RFC 3463) is from X.`subject`.`low` to X.`subject`.`high`. */
struct row {
    enum pr_failure is;
    enum pr_cue a, b;
    uint8_t words; /* between a and b at most; 0: any number */
    int8_t subject; /* -1: any status, or none */
    uint16_t low, high;
    bool permanent; /* only for a reply with a code 5yz */
};
#define SAYS(class, a) {PR_FAILURE_##class, CUE_##a, CUE_ANY, 0, -1, 0, 0, false}
#define NEAR(class, a, b, words) {PR_FAILURE_##class, CUE_##a, CUE_##b, words, -1, 0, 0, false}
#define STATUS(class, subject, low, high) {PR_FAILURE_##class, CUE_ANY, CUE_ANY, 0, subject, low, high, false}
#define BOTH(class, subject, low, high, a) {PR_FAILURE_##class, CUE_##a, CUE_ANY, 0, subject, low, high, false}
#define ALL(class, subject, detail, a, b, words) {PR_FAILURE_##class, CUE_##a, CUE_##b, words, subject, detail, detail, false}
#define FINAL(class, a, b, words) {PR_FAILURE_##class, CUE_##a, CUE_##b, words, -1, 0, 0, true}

/* No host has answered: the status is that of the program that tried, and its text may quote anything. */
static const struct row own_rows[] = {
    SAYS(POLICY, BY_OPERATOR),
    NEAR(FULL, MAILBOX, FILLED, 2), /* a reporter that gives up also says why */
    SAYS(EXPIRED, EXPIRED),
    STATUS(SYSTEM, 3, 5, 5),
    BOTH(NETWORK, 4, 1, 3, NETWORK),
    BOTH(NETWORK, 4, 1, 3, CONNECTION),
    BOTH(SYSTEM, 7, 5, 5, PROOF), /* DKIM: it could not be signed */
    STATUS(TLS, 7, 4, 5),
    STATUS(AUTHENTICATION, 7, 8, 8),
    STATUS(TLS, 7, 30, 30),
};

/* The first row that holds decides. Words come before statuses, which hosts choose loosely, and every reason that leaves the address
 * alive comes before those that do not. */
static const struct row rows[] = {
    SAYS(GREYLISTED, GREYLIST),
    SAYS(VIRUS, VIRUS),
    SAYS(CONTENT, MALFORMED),
    STATUS(RATE, 7, 28, 28),    /* Google */
    BOTH(TLS, 7, 29, 29, TLS),
    STATUS(RATE, 2, 121, 122),  /* Microsoft, like the statuses that follow */
    STATUS(RATE, 7, 500, 500),
    STATUS(RATE, 7, 650, 659),
    STATUS(BLOCKED, 7, 51, 51),
    STATUS(POLICY, 7, 123, 136),
    STATUS(EXPIRED, 4, 300, 300),
    STATUS(RATE, 7, 508, 508),
    STATUS(BLOCKED, 7, 501, 507),
    STATUS(BLOCKED, 7, 510, 511),
    STATUS(BLOCKED, 7, 606, 649),
    STATUS(BLOCKED, 7, 700, 799),
    STATUS(TLS, 7, 321, 325), /* DANE */
    NEAR(BLOCKED, COUNTED, UNKNOWN, 4), /* of our earlier mail: it says nothing about this address */
    NEAR(RELAY, RELAY, REFUSED, 3),
    SAYS(RELAY, NO_RELAY),
    NEAR(CONTENT, FOR_SPAM, PROOF, 0), /* SPF is only part of the advice */
    SAYS(AUTHENTICATION, PROOF),
    SAYS(RATE, OWN_QUOTA),
    BOTH(FULL, 2, 2, 2, QUOTA),
    NEAR(FULL, MAILBOX, STOCK, 4),
    NEAR(CONTENT, COUNTED, CONTENT, 3),
    NEAR(TOO_LARGE, RATE, OCTETS, 3),
    BOTH(TOO_LARGE, 3, 4, 4, MESSAGE),
    SAYS(RATE, RATE),
    NEAR(RATE, EXCESS, PERIOD, 7),
    SAYS(FULL, QUOTA),
    BOTH(FULL, 2, 2, 2, BIG), /* it is the file of the mailbox */
    SAYS(TOO_LARGE, SIZE),
    BOTH(TOO_LARGE, 2, 3, 3, BIG),
    NEAR(FULL, MAILBOX, FILLED, 6),
    SAYS(EXPIRED, EXPIRED),
    NEAR(TOO_LARGE, MESSAGE, BIG, 4),
    BOTH(SYSTEM, 3, 1, 1, SPACE),
    NEAR(FULL, MAILBOX, SPACE, 7),
    NEAR(TOO_LARGE, EXCESS, OCTETS, 4),
    NEAR(CONTENT, LINK, LIST, 6),
    NEAR(CONTENT, LINK, BARRED, 7),
    NEAR(POLICY, OWN_LIST, LIST, 3), /* one person's list says nothing of our reputation */
    NEAR(BLOCKED, OUR_IP, LIST, 6),
    NEAR(CONTENT, CONTENT, LIST, 3),
    NEAR(CONTENT, CONTAINS, LIST, 4),
    SAYS(BLOCKED, LIST),
    NEAR(BLOCKED, CLIENT, BARRED, 7),
    NEAR(BLOCKED, COUNTED, MISTAKES, 3),
    NEAR(BLOCKED, CLIENT, SPAM, 5),
    NEAR(BLOCKED, CLIENT, ILL_FAMED, 5),
    SAYS(CONTENT, SPAM),
    SAYS(BLOCKED, USING),
    NEAR(BLOCKED, NUMBER, BARRED, 3),
    SAYS(SENDER, BAD_SENDER),
    NEAR(SENDER, SENDER, UNKNOWN, 3),
    NEAR(SENDER, SENDER, CLOSED, 3),
    NEAR(SENDER, SENDER, NO_DOMAIN, 6),
    STATUS(SENDER, 1, 7, 8),
    NEAR(POLICY, SENDER, BARRED, 4),
    NEAR(CONTENT, HELD, CONTENT, 0),
    SAYS(POLICY, HELD),
    SAYS(SYSTEM, NOT_STORED), /* the output of a program that has failed may say anything */
    SAYS(SYSTEM, FAULT),
    NEAR(SYSTEM, STORE, BROKEN, 4),
    NEAR(SYSTEM, STORE, UNSOUND, 3),
    SAYS(NETWORK, DNSSEC),
    NEAR(OTHER, FORWARD, UNKNOWN, 4),
    ALL(BAD_MAILBOX, 1, 1, MAILBOX, UNKNOWN, 2), /* some hosts name the client in every reply */
    NEAR(BLOCKED, CLIENT, REFUSED, 6),
    NEAR(BLOCKED, CLIENT, UNKNOWN, 2),
    NEAR(BLOCKED, CLIENT, POLICY, 5),
    NEAR(BLOCKED, HELO, UNKNOWN, 6),
    NEAR(BLOCKED, HELO, DOMAIN, 5),
    ALL(BLOCKED, 5, 4, DOMAIN, UNKNOWN, 2), /* Exchange, about the name in EHLO */
    SAYS(TLS, TLS),
    SAYS(ROUTING, LOOP),
    STATUS(FULL, 2, 2, 2),
    BOTH(CONTENT, 6, 0, 999, CONTENT),
    NEAR(ROUTING, EXCHANGE, POINTS, 3),
    NEAR(NETWORK, CONNECTION, CLOSED, 2),

    NEAR(CONTENT, CONTENT, UNKNOWN, 1),
    BOTH(BAD_MAILBOX, 1, 1, 1, MAYBE),
    NEAR(OTHER, MAYBE, UNKNOWN, 4), /* the host only guesses */
    BOTH(BAD_MAILBOX, 1, 1, 1, NO_USER),
    SAYS(OTHER, NOBODY_LEFT), /* the answer to DATA when each recipient was refused, for any reason */
    SAYS(BAD_DOMAIN, NO_DOMAIN),
    NEAR(INACTIVE, MAILBOX, CLOSED, 7),
    NEAR(INACTIVE, ADDRESS, CLOSED, 3),
    BOTH(INACTIVE, 2, 1, 1, BARRED),
    BOTH(BAD_DOMAIN, 1, 2, 2, DOMAIN),
    NEAR(BAD_MAILBOX, MAILBOX, UNKNOWN, 2),
    NEAR(SENDER, SENDER, UNKNOWN, 8),
    NEAR(BAD_DOMAIN, DOMAIN, UNKNOWN, 3),
    NEAR(BAD_MAILBOX, MAILBOX, UNKNOWN, 7),
    SAYS(BAD_MAILBOX, NO_USER),
    NEAR(CONTENT, CONTENT, UNKNOWN, 3),
    NEAR(PROTOCOL, PROTOCOL, UNKNOWN, 2),
    NEAR(BAD_MAILBOX, ADDRESS, UNKNOWN, 4),
    NEAR(BAD_MAILBOX, ADDRESS, ABSENT, 7),
    BOTH(BAD_MAILBOX, 4, 1, 1, POLICY), /* "Access denied" is Microsoft's answer for a name that its directory lacks */

    BOTH(NETWORK, 4, 0, 999, NETWORK),
    FINAL(BLOCKED, CONNECTION, REFUSED, 3),
    FINAL(BLOCKED, CONNECTION, BARRED, 3),
    FINAL(BLOCKED, CONNECTION, BROKEN, 3),
    FINAL(BLOCKED, TURNED_AWAY, ANY, 0),
    SAYS(NETWORK, NETWORK),
    NEAR(NETWORK, CONNECTION, BROKEN, 4),
    NEAR(CONTENT, CONTENT, REFUSED, 0),
    NEAR(CONTENT, CONTENT, BARRED, 0),
    NEAR(BLOCKED, NUMBER, REFUSED, 4),
    STATUS(BLOCKED, 7, 25, 25),
    STATUS(AUTHENTICATION, 7, 20, 27),
    STATUS(POLICY, 7, 520, 520), /* Microsoft: the recipient may not forward */
    STATUS(BLOCKED, 7, 501, 799),
    BOTH(SYSTEM, 3, 0, 999, SYSTEM),
    FINAL(BLOCKED, OUR_IP, ANY, 0), /* our address is the only reason given */
    FINAL(BLOCKED, BARRED, NO_SUBJECT, 0),
    BOTH(RATE, 7, 0, 999, LIMITED),
    SAYS(POLICY, POLICY),
    SAYS(POLICY, BARRED),
    SAYS(SYSTEM, SYSTEM),
    STATUS(BAD_MAILBOX, 1, 1, 1),
    STATUS(BAD_DOMAIN, 1, 2, 2),
    STATUS(BAD_MAILBOX, 1, 3, 3),
    STATUS(INACTIVE, 1, 6, 6),
    STATUS(BAD_DOMAIN, 1, 10, 10),
    STATUS(SENDER, 7, 13, 13), /* RFC 5248: the account that we have logged in with */
    STATUS(AUTHENTICATION, 7, 8, 8),
    STATUS(TLS, 7, 10, 11),
    STATUS(TLS, 7, 30, 30),
    STATUS(INACTIVE, 7, 17, 18), /* RFC 7293: it has another owner now */
    STATUS(POLICY, 7, 0, 999),
    SAYS(BAD_MAILBOX, UNAVAILABLE),
    BOTH(BAD_MAILBOX, 1, 0, 0, ADDRESS),
    BOTH(INACTIVE, 2, 1, 1, MAILBOX),
    BOTH(INACTIVE, 2, 1, 1, NO_SUBJECT),
    BOTH(INACTIVE, 2, 1, 1, ADDRESS),
    STATUS(TOO_LARGE, 2, 3, 3),
    STATUS(TOO_LARGE, 3, 4, 4),
    STATUS(PROTOCOL, 3, 3, 3),
    STATUS(SYSTEM, 3, 0, 999),
    STATUS(ROUTING, 4, 4, 4),
    STATUS(ROUTING, 4, 6, 6),
    STATUS(EXPIRED, 4, 7, 7),
    BOTH(POLICY, 4, 1, 1, REFUSED),
    STATUS(NETWORK, 4, 0, 999),
    STATUS(RATE, 5, 3, 3),
    STATUS(CONTENT, 6, 0, 999),
    SAYS(PROTOCOL, PROTOCOL),
    STATUS(PROTOCOL, 5, 0, 999),
    NEAR(EXPIRED, GIVEN_UP, DURATION, 7),
    SAYS(CONTENT, CONTENT),
    SAYS(RATE, LIMITED),
};

struct status {
    char class; /* '2', '4', '5'; 0: there is none */
    uint32_t subject, detail;
};

static struct status status_at(struct pr_slice s)
{
    struct status st = {0};
    struct pr_slice detail;
    size_t n = 0;
    if (s.len < 5 || s.ptr[1] != '.' || (s.ptr[0] != '2' && s.ptr[0] != '4' && s.ptr[0] != '5'))
        return st;
    while (n < s.len && n < 12 && (pr_is_digit(s.ptr[n]) || (s.ptr[n] == '.' && n + 1 < s.len && pr_is_digit(s.ptr[n + 1]))))
        n++;
    if (n >= 5 && pr_parse_u32(pr_slice_cut(pr_slice(s.ptr + 2, n - 2), '.', &detail), 7, &st.subject) == 0 &&
        pr_parse_u32(detail, 999, &st.detail) == 0)
        st.class = s.ptr[0];
    return st;
}

/* The first one that says something: hosts that pass a refusal on put 5.0.0 before it. */
static struct status status_in(struct pr_slice text)
{
    for (size_t i = 0; i < text.len; i++) {
        if ((text.ptr[i] != '4' && text.ptr[i] != '5') || (i > 0 && (pr_is_alnum(text.ptr[i - 1]) || text.ptr[i - 1] == '.')))
            continue;
        struct status st = status_at(pr_slice_from(text, i));
        if (st.class != 0 && st.subject != 0)
            return st;
    }
    return (struct status){0};
}

static enum pr_failure first_of(const struct row *r, size_t n, const struct pr_cues *cues, uint16_t code, struct status st)
{
    for (; n > 0; r++, n--)
        if ((r->subject < 0 || (st.class != 0 && st.subject == (uint32_t)r->subject && st.detail >= r->low && st.detail <= r->high)) &&
            (!r->permanent || code >= 500) && pr_cues_near(cues, r->a, r->b, r->words))
            return r->is;
    return PR_FAILURE_OTHER;
}

/* A rule knows whom a reply is about, whatever its words seem to say. */
static enum pr_failure by_rule(const struct pr_conf_reply *rule, uint16_t code, enum pr_failure f)
{
    switch (rule->about) {
    case PR_ABOUT_SOURCE:
    case PR_ABOUT_TENANT:
    case PR_ABOUT_CAMPAIGN:
        return f == PR_FAILURE_RATE || rule->then == PR_REPLY_SLOW || (code < 500 && f != PR_FAILURE_BLOCKED) ? PR_FAILURE_RATE
                                                                                                              : PR_FAILURE_BLOCKED;
    case PR_ABOUT_SENDER:
    case PR_ABOUT_DKIM:
        if (f == PR_FAILURE_AUTHENTICATION || f == PR_FAILURE_RATE || f == PR_FAILURE_SENDER)
            return f;
        return rule->then == PR_REPLY_SLOW ? PR_FAILURE_RATE : PR_FAILURE_BLOCKED;
    case PR_ABOUT_DOMAIN:
        if (f == PR_FAILURE_BLOCKED)
            return f;
        return f == PR_FAILURE_RATE || f == PR_FAILURE_NETWORK ? f : PR_FAILURE_SYSTEM;
    case PR_ABOUT_SITE:
        return f == PR_FAILURE_RATE || f == PR_FAILURE_NETWORK ? f : PR_FAILURE_SYSTEM;
    case PR_ABOUT_MESSAGE:
        return pr_failure_is_dead_address(f) ? PR_FAILURE_OTHER : f;
    case PR_ABOUT_RECIPIENT:
        break;
    }
    if (rule->then == PR_REPLY_BOUNCE)
        return f == PR_FAILURE_OTHER ? PR_FAILURE_BAD_MAILBOX : f;
    return rule->then != PR_REPLY_ALERT && pr_failure_is_dead_address(f) ? PR_FAILURE_OTHER : f;
}

static struct pr_slice host_of(struct pr_slice remote)
{
    struct pr_slice rest;
    return pr_slice_cut(pr_slice_cut(pr_slice_trim(remote), ' ', &rest), '[', &rest);
}

/* Before RCPT the host does not know the recipient: whoever is unknown to it, it is us. */
static enum pr_failure before_rcpt(enum mail_stage stage, uint16_t code, const struct pr_cues *cues, enum pr_failure f)
{
    if (!pr_failure_is_dead_address(f) && (f != PR_FAILURE_OTHER || code < 500))
        return f;
    if (stage == MAIL_STAGE_MAIL || cues->at[CUE_AT_MAIL] != 0)
        return PR_FAILURE_SENDER;
    if ((stage < MAIL_STAGE_GREETING || stage > MAIL_STAGE_MAIL) && cues->at[CUE_AT_HELO] == 0)
        return f;
    return code == 521 || code == 556 ? PR_FAILURE_ROUTING : PR_FAILURE_BLOCKED; /* RFC 7504: it takes mail from nobody */
}

static bool is_status(struct status st, uint32_t subject, uint32_t detail)
{
    return st.class != 0 && st.subject == subject && st.detail == detail;
}

/* Words for a dead address that hosts also use for other things. given: the status of the reporter, or one that we made up. */
static enum pr_failure unless_doubtful(enum pr_failure f, uint16_t code, struct pr_slice text, const struct pr_cues *cues,
                                       struct status said, struct status given)
{
    /* Mobile carriers accept an address at RCPT and say "Unknown user" after the content if its owner filters the sender. Reports show
     * that stage by a note, by sendmail's 5.2.0, or by the empty place for the address. */
    bool late = cues->at[CUE_AT_CONTENT] != 0 || is_status(given, 2, 0) || pr_slice_starts(text, PR_SLICE_LIT(": ")) ||
                pr_slice_find_slice(text, PR_SLICE_LIT("550 : ")) != SIZE_MAX || pr_slice_starts(text, PR_SLICE_LIT("550: : "));
    if (pr_failure_is_dead_address(f) && late && cues->at[CUE_BARE_UNKNOWN] != 0 && !is_status(said, 1, 1))
        return PR_FAILURE_POLICY;
    /* A host that was found through the recipient's domain, and misses a domain, most often means the sender's. */
    bool of_recipient = (cues->at[CUE_MAILBOX] | cues->at[CUE_DESTINATION] | cues->at[CUE_NULL_MX]) != 0 ||
                        pr_cues_near(cues, CUE_ADDRESS, CUE_DOMAIN, 0) || code == 556 || code == 521 ||
                        (said.class != 0 && (said.subject == 4 || (said.subject == 1 && said.detail != 0))) || is_status(given, 1, 2);
    return f == PR_FAILURE_BAD_DOMAIN && code >= 500 && !of_recipient ? PR_FAILURE_OTHER : f;
}

enum pr_failure pr_failure_of(const struct pr_replies *rules, struct pr_slice remote, uint16_t code, struct pr_slice enhanced,
                              struct pr_slice text)
{
    return pr_failure_at(rules, MAIL_STAGE_RCPT, remote, code, enhanced, text);
}

enum pr_failure pr_failure_at(const struct pr_replies *rules, enum mail_stage stage, struct pr_slice remote, uint16_t code,
                              struct pr_slice enhanced, struct pr_slice text)
{
    struct status given = status_at(enhanced);
    if (given.class == '2' || (given.class == 0 && (code / 100 == 2 || (code == 0 && text.len == 0))))
        return PR_FAILURE_NONE;
    if (given.class != 0 && given.subject == 4 && given.detail == 7)
        return PR_FAILURE_EXPIRED;

    struct pr_cues cues;
    uint16_t quoted_code;
    text = pr_slice_head(text, PR_CUES_TEXT_MAX);
    bool quoted = code != 0 && pr_reply_parse(text, &quoted_code, &text);
    struct status said = status_in(text), st = said.class != 0 && (code != 0 || given.subject == 0) ? said : given;
    pr_cues_find(text, &cues);
    enum pr_failure f = code == 0 ? first_of(own_rows, PR_ARRAY_LEN(own_rows), &cues, code, st) : PR_FAILURE_OTHER;
    /* For a reply without a status, clients make one up from its code: every 550 to RCPT becomes 5.1.1. That proves nothing. */
    if (f == PR_FAILURE_OTHER)
        f = first_of(rows, PR_ARRAY_LEN(rows), &cues, code, quoted ? said : st);
    if (f == PR_FAILURE_OTHER && code >= 500 && code <= 504)
        f = PR_FAILURE_PROTOCOL;
    f = before_rcpt(code == 0 ? MAIL_STAGE_RCPT : stage, code, &cues, f);
    f = unless_doubtful(f, code, text, &cues, said, given);
    /* Google reports a null MX (RFC 7505) as 4.0.0, although the domain has said it for good. */
    if (f == PR_FAILURE_BAD_DOMAIN && code == 0 && st.subject == 0 && cues.at[CUE_NULL_MX] != 0 && cues.at[CUE_LATER] == 0)
        return f;

    const struct pr_conf_reply *rule = rules == NULL || code < 400 ? NULL : pr_replies_find(rules, host_of(remote), code, text, NULL);
    if (rule != NULL)
        f = by_rule(rule, code, f);
    if (rule != NULL && rule->then == PR_REPLY_BOUNCE && pr_failure_defers(f))
        return PR_FAILURE_POLICY; /* the operator's */
    bool for_now = code / 100 == 4 || given.class == '4' || st.class == '4' || cues.at[CUE_LATER] != 0;
    if (for_now && pr_failure_is_dead_address(f) && (rule == NULL || rule->then != PR_REPLY_BOUNCE))
        return f == PR_FAILURE_BAD_DOMAIN ? PR_FAILURE_NETWORK : PR_FAILURE_OTHER;
    return f;
}
