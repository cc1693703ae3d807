#include "deploy/cli/commands/suppress/column_names.h"

#include "common/base/alloc.h"

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

enum { NAME_OCTETS = 64 };

/* Letters and digits in lower case, so that "E-Mail Address" is "emailAddress". Empty if it is too long for a name. */
static struct pr_slice squeezed(struct pr_slice name, char room[NAME_OCTETS])
{
    size_t n = 0;
    for (size_t i = 0; i < name.len && name.len <= NAME_OCTETS; i++)
        if (pr_is_alnum(name.ptr[i]))
            room[n++] = pr_lower(name.ptr[i]);
    return pr_slice(room, n);
}

static bool take(struct pr_slice *s, const char *const *words)
{
    while (*words != NULL && !pr_slice_starts(*s, pr_slice_str(*words)))
        words++;
    if (*words != NULL)
        *s = pr_slice_from(*s, strlen(*words));
    return *words != NULL;
}

static bool is_one_of(struct pr_slice s, const char *const *words)
{
    while (*words != NULL && !pr_slice_eq_str(s, *words))
        words++;
    return *words != NULL;
}

/* The name must be made of known words alone: "Email Type" and "Recipient ID" hold something else. */
static enum cli_holds address_kind(struct pr_slice s)
{
    bool sender = false, recipient = false, email = false, address = false, whose = false;
    while (s.len > 0) {
        if (take(&s, WORDS("sender", "from", "replyto", "returnpath", "absender", "source", "owner", "bcc", "cc")))
            sender = true;
        else if (take(&s, WORDS("recipients", "recipient", "rcpt", "to", "destination", "destinataire", "empfnger")))
            recipient = true;
        else if (take(&s, WORDS("emails", "email", "mail", "courriel", "correoelectrnico", "correo")))
            email = true;
        else if (take(&s, WORDS("addresses", "address", "addr", "adresse", "adres")))
            address = true;
        else if (take(&s,
                      WORDS("contact", "subscriber", "customer", "member", "user", "primary", "bounced", "suppressed")))
            whose = true;
        else
            return CLI_HOLDS_UNKNOWN;
    }
    if (sender || recipient)
        return sender ? CLI_HOLDS_SENDER : CLI_HOLDS_RECIPIENT;
    if (email)
        return whose ? CLI_HOLDS_SOME_EMAIL : CLI_HOLDS_EMAIL;
    return address ? CLI_HOLDS_ADDRESS : CLI_HOLDS_UNKNOWN;
}

enum cli_holds cli_column_holds(struct pr_slice name)
{
    char room[NAME_OCTETS];
    struct pr_slice s = squeezed(name, room);
    const char *const *const names[CLI_HOLDS_ADDRESS] = {
        [CLI_HOLDS_TENANT] = WORDS("tenant"),
        [CLI_HOLDS_LIST] = WORDS("list"),
        [CLI_HOLDS_CAUSE] = WORDS("cause"),
        [CLI_HOLDS_TYPE] = WORDS("type", "bouncetype", "suppressiontype", "event"),
        [CLI_HOLDS_STATUS] = WORDS("status", "code"),
        [CLI_HOLDS_CREATED] = WORDS("created", "createdat"),
        [CLI_HOLDS_TAGS] = WORDS("tag", "tags"),
        [CLI_HOLDS_UNSUBSCRIBED] = WORDS("unsubtime"),
        [CLI_HOLDS_CLEANED] = WORDS("cleantime"),
        [CLI_HOLDS_INACTIVE] = WORDS("inactive"),
        [CLI_HOLDS_ORIGIN] = WORDS("origin"),
        [CLI_HOLDS_DETAIL] = WORDS("error", "description", "detail", "details", "diagnostic"),
        [CLI_HOLDS_REASON] = WORDS("reason", "suppressionreason"),
    };
    for (enum cli_holds h = CLI_HOLDS_TENANT; h < CLI_HOLDS_ADDRESS; h++)
        if (is_one_of(s, names[h]))
            return h;
    return address_kind(s);
}

enum mail_cause cli_column_cause(struct pr_slice word)
{
    char room[NAME_OCTETS];
    struct pr_slice s = squeezed(word, room);
    if (is_one_of(s, WORDS("bounce", "bounced", "hard", "hardbounce", "hardbounced", "cleaned", "bademailaddress")))
        return MAIL_CAUSE_BOUNCE;
    if (is_one_of(s, WORDS("complaint", "complained", "spamcomplaint", "spamreport")))
        return MAIL_CAUSE_COMPLAINT;
    if (is_one_of(s, WORDS("unsubscribe", "unsubscribed", "unsub", "optout")))
        return MAIL_CAUSE_UNSUBSCRIBE;
    return is_one_of(s, WORDS("manual", "manualsuppression", "manuallydeactivated")) ? MAIL_CAUSE_MANUAL
                                                                                     : MAIL_CAUSE_NR;
}

bool cli_column_harmless(struct pr_slice word, bool is_type)
{
    char room[NAME_OCTETS];
    struct pr_slice s = squeezed(word, room);
    return (is_type && is_one_of(s, WORDS("block", "blocked"))) ||
           is_one_of(s, WORDS("soft", "softbounce", "softbounced", "transient", "deferred", "delivered", "subscribe",
                              "subscribed", "autoresponder", "addresschange", "dnserror", "spamnotification",
                              "virusnotification", "challengeverification", "dmarcpolicy"));
}

bool cli_column_active(struct pr_slice word)
{
    char room[NAME_OCTETS];
    return is_one_of(squeezed(word, room), WORDS("subscribe", "subscribed", "active", "enabled", "confirmed",
                                                 "unconfirmed", "pending", "transactional", "nonsubscribed"));
}
