#include "deploy/cli/lists/column_names.h"

#include "common/base/scan.h"
#include "deploy/cli/lists/cells.h"

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

static bool take(struct pr_slice *s, const char *const *words)
{
    while (*words != NULL && !pr_slice_starts(*s, pr_slice_str(*words)))
        words++;
    if (*words != NULL)
        *s = pr_slice_from(*s, strlen(*words));
    return *words != NULL;
}

/* The name must be made of known words alone: "Email Type" and "Recipient ID" hold something else. */
static enum cli_holds address_kind(struct pr_slice s)
{
    bool sender = false, recipient = false, email = false, address = false, whose = false;
    while (s.len > 0) {
        if (take(&s, WORDS("sender", "from", "replyto", "returnpath", "absender", "source", "owner", "bcc", "cc")))
            sender = true;
        else if (take(&s, WORDS("recipients", "recipient", "rcpt", "to", "destination", "destinataire", "empfänger",
                                "empfnger")))
            recipient = true;
        else if (take(&s, WORDS("emails", "email", "mail", "courriel", "correoelectrónico", "correoelectronico",
                                "correoelectrnico", "correo")))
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
    struct cli_word s = cli_cell_word(name);
    static const char *const names[CLI_HOLDS_ADDRESS] = {
        [CLI_HOLDS_TENANT] = " tenant ",
        [CLI_HOLDS_LIST] = " list ",
        [CLI_HOLDS_CAUSE] = " cause ",
        [CLI_HOLDS_TYPE] = " type bouncetype suppressiontype event ",
        [CLI_HOLDS_STATUS] = " status code ",
        [CLI_HOLDS_CREATED] = " created createdat ",
        [CLI_HOLDS_TAGS] = " tag tags ",
        [CLI_HOLDS_GROUP] = " groupid asmgroupid ",
        [CLI_HOLDS_UNSUBSCRIBED] = " unsubtime ",
        [CLI_HOLDS_CLEANED] = " cleantime ",
        [CLI_HOLDS_INACTIVE] = " inactive ",
        [CLI_HOLDS_ORIGIN] = " origin ",
        [CLI_HOLDS_DETAIL] = " error description detail details diagnostic ",
        [CLI_HOLDS_REASON] = " reason suppressionreason ",
    };
    for (enum cli_holds h = CLI_HOLDS_TENANT; h < CLI_HOLDS_ADDRESS; h++)
        if (cli_word_in(&s, names[h]))
            return h;
    return address_kind(pr_slice_trim(pr_slice_str(s.text)));
}

bool cli_column_may_hold_address(struct pr_slice name)
{
    static const char *const ends[] = {"mail ", "mailaddress ", "mailadresse ", "mailadres "};
    struct cli_word s = cli_cell_word(name);
    for (size_t i = 0; i < PR_ARRAY_LEN(ends); i++)
        if (strstr(s.text, ends[i]) != NULL)
            return cli_column_holds(name) != CLI_HOLDS_SENDER;
    return cli_column_holds(name) >= CLI_HOLDS_ADDRESS;
}

enum mail_cause cli_column_cause(struct pr_slice word)
{
    struct cli_word s = cli_cell_word(word);
    if (cli_word_in(&s, " bounce bounced hard hardbounce hardbounced cleaned bademailaddress "))
        return MAIL_CAUSE_BOUNCE;
    if (cli_word_in(&s, " complaint complained spamcomplaint spamreport "))
        return MAIL_CAUSE_COMPLAINT;
    if (cli_word_in(&s, " unsubscribe unsubscribed unsub optout groupunsubscribe "))
        return MAIL_CAUSE_UNSUBSCRIBE;
    return cli_word_in(&s, " manual manualsuppression manuallydeactivated ") ? MAIL_CAUSE_MANUAL : MAIL_CAUSE_NR;
}

bool cli_column_harmless(struct pr_slice word, bool is_type)
{
    struct cli_word s = cli_cell_word(word);
    return (is_type && cli_word_in(&s, " block blocked ")) ||
           cli_word_in(&s,
                       " soft softbounce softbounced transient deferred delivered subscribe subscribed autoresponder "
                       "addresschange dnserror spamnotification virusnotification challengeverification dmarcpolicy ");
}

bool cli_column_active(struct pr_slice word)
{
    struct cli_word s = cli_cell_word(word);
    return cli_word_in(
        &s, " subscribe subscribed active enabled confirmed unconfirmed pending transactional nonsubscribed ");
}
