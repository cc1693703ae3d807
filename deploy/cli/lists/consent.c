#include "deploy/cli/lists/consent.h"

#include "common/base/scan.h"
#include "deploy/cli/lists/cells.h"
#include "deploy/cli/lists/column_names.h"

/* ---- names ---- */

static bool has_stem(const struct cli_word *name, const char *stems)
{
    struct pr_slice rest = pr_slice_str(stems), stem;
    while ((stem = pr_take_word(&rest, " ")).len > 0)
        if (pr_slice_find_slice(pr_slice_str(name->text), stem) != SIZE_MAX)
            return true;
    return false;
}

/* The words of "optedOutAt" are separated too. */
static struct pr_slice take_word(struct pr_slice *name)
{
    while (name->len > 0 && !pr_is_alpha(name->ptr[0]))
        *name = pr_slice_from(*name, 1);
    const char *c = name->ptr;
    size_t n = name->len > 0;
    while (n < name->len && pr_is_alpha(c[n]) && (pr_lower(c[n]) == c[n] || pr_lower(c[n - 1]) != c[n - 1]))
        n++;
    *name = pr_slice_from(*name, n);
    return pr_slice(c, n);
}

static bool has_word(struct pr_slice name, const char *words)
{
    for (struct pr_slice word; (word = take_word(&name)).len > 0;)
        if (pr_has_iword(pr_slice_str(words), word))
            return true;
    return false;
}

bool cli_consent_is_about_bounces(struct pr_slice name)
{
    struct cli_word word = cli_cell_word(name);
    return has_stem(&word, "bounce cleantime cleaned undeliverable invalidemail emailinvalid bademail");
}

static bool names_consent(const struct cli_word *word)
{
    return has_stem(word, "subscribed consent optin optedin marketing newsletter mailinglist permission mailable gdpr "
                          "emailsubscription oktoemail oktomail oktocontact canemail cancontact contactable sendemail "
                          "allowemail allowmail emailallowed receiveemail wantsemail acceptsemail einwillig zustimm "
                          "werbung abonniert nieuwsbrief toestemming consenso zgoda рассылк") ||
           cli_word_in(word, " subscribe active isactive enabled aktiv ");
}

static bool names_refusal(struct pr_slice name, const struct cli_word *word)
{
    return cli_consent_is_about_bounces(name) ||
           has_stem(word,
                    "unsub optout optedout donotmail donotemail donotsend donotcontact dontmail dontemail "
                    "dontsend dontcontact blacklist blocklist denylist suppress complain asspam spamreport "
                    "deleted withdraw revoked abgemeldet abmeld abbestell ausgetragen widerspr werbesperre "
                    "désinscri desinscri désabonn desabonn afgemeld uitgeschreven disiscri descadastr wypis отпис") ||
           cli_word_in(word, " dnc noemail nomail noemails nocontact inactive disabled blocked banned archived left "
                             "removed remove excluded exclude stop spam deceased gesperrt baja ") ||
           ((names_consent(word) || has_stem(word, "mail")) &&
            has_word(name, "disabled blocked exclude excluded stop cancelled canceled refused declined denied"));
}

/* With any other word, as in "Newsletter paused", yes might mean no. */
static bool is_plainly_consent(struct pr_slice name)
{
    static const char words[] =
        "subscribed subscribe subscription consent consented optin opt opted in marketing newsletter newsletters "
        "mailing "
        "list permission mailable emailable gdpr contactable active enabled email emails e mail ok to can contact send "
        "allow allowed receive wants accepts accept buyer is has for given double signup sign up status state yes no y "
        "n "
        "acceptsmarketing emailconsent emailoptin einwilligung zustimmung werbung abonniert aktiv nieuwsbrief "
        "toestemming consenso zgoda";
    if (!pr_is_ascii(name))
        return false;
    for (struct pr_slice word; (word = take_word(&name)).len > 0;)
        if (!pr_has_iword(PR_SLICE_LIT(words), word))
            return false;
    return true;
}

static bool names_status(const struct cli_word *word)
{
    return has_stem(word, "mailstatus subscriptionstatus subscriberstatus contactstatus liststatus") ||
           cli_word_in(word, " status statut stato estado memberstatus userstatus статус ");
}

static enum cli_consent kind_of_refusal(struct pr_slice name, const struct cli_word *word, bool is_dated)
{
    if ((has_word(name, "not never") && !has_stem(word, "donot")) || has_word(name, "subscribed subscribe optin") ||
        has_stem(word, "optin optedin"))
        return CLI_CONSENT_UNSURE;
    return is_dated || has_word(name, "type") ? CLI_CONSENT_REFUSED_AT : CLI_CONSENT_REFUSED;
}

static enum cli_consent kind_of_consent(struct pr_slice name)
{
    struct pr_slice rest = name;
    bool is_negated = pr_has_iword(PR_SLICE_LIT("no not non never kein keine"), take_word(&rest));
    if (!is_plainly_consent(is_negated ? rest : name))
        return CLI_CONSENT_UNSURE;
    return is_negated ? CLI_CONSENT_REFUSED : CLI_CONSENT_GIVEN;
}

enum cli_consent cli_consent_named(struct pr_slice name)
{
    struct cli_word word = cli_cell_word(name);
    bool is_dated = has_word(name, "at on am date datum time timestamp since reason");
    if (!has_stem(&word, "mail") && has_word(name, "sms whatsapp phone mobile call calls fax push postal tracking"))
        return CLI_CONSENT_IGNORED;
    if (has_word(name, "url link token id hash key code title score rate soft ip source method"))
        return CLI_CONSENT_UNNAMED;
    if (names_refusal(name, &word))
        return kind_of_refusal(name, &word, is_dated);
    if (has_word(name, "name type level plan tier count language region channel campaign segment owner opened opens "
                       "clicked clicks replied sent delivered received") ||
        cli_word_in(&word, " optintime confirmtime ")) /* Mailchimp leaves these two empty for many readers */
        return CLI_CONSENT_UNNAMED;
    if (is_dated && has_stem(&word, "consent optin optedin confirm einwillig"))
        return CLI_CONSENT_GIVEN_AT;
    if (!is_dated && names_status(&word))
        return CLI_CONSENT_STATUS;
    if (!is_dated && names_consent(&word))
        return kind_of_consent(name);
    if (has_stem(&word,
                 "subscri abonn confirm verified agree accept promo offers consent newsletter marketing cancel") ||
        has_word(name, "email emails mail mails mailings send receive contact contacted news updates informed "
                       "communications") ||
        cli_word_in(&word, " mailing "))
        return CLI_CONSENT_DOUBTFUL;
    return cli_word_in(&word, " state ") ? CLI_CONSENT_STATE : CLI_CONSENT_UNNAMED;
}

/* ---- cells ---- */

/* The words that mean the same in a column of any name. */
static enum cli_says read_plain_word(const struct cli_word *word)
{
    if (cli_word_in(word,
                    " unsubscribed unsubscribe unsubscribes unsub unsubbed optedout optout donotemail donotmail "
                    "donotcontact donotsend blocklisted blacklisted suppressed bounced bounces hardbounce "
                    "hardbounced complained complaints spamcomplaint markedasspam abgemeldet désinscrit désabonné "
                    "uitgeschreven afgemeld wypisany "))
        return CLI_SAYS_LEFT;
    if (cli_word_in(word, " notsubscribed nonsubscribed neversubscribed notoptedin noconsent "))
        return CLI_SAYS_NO_MAIL;
    return cli_word_in(word, " subscribed optedin optin ") ? CLI_SAYS_STAYS : CLI_SAYS_NOTHING;
}

/* A cell may be a list of tags. */
static enum cli_says read_tags(struct pr_slice cell)
{
    enum cli_says most = CLI_SAYS_NOTHING;
    for (struct pr_slice tag; (tag = pr_take_word(&cell, ",;|")).len > 0;) {
        if (tag.len < strlen("unsub") || pr_is_digit(tag.ptr[tag.len - 1]) || pr_slice_find(tag, '@') != SIZE_MAX)
            continue;
        struct cli_word word = cli_cell_word(tag);
        enum cli_says says = read_plain_word(&word);
        most = PR_MAX(most, says);
    }
    return most;
}

static enum cli_says read_status(struct pr_slice cell)
{
    struct cli_word word = cli_cell_word(cell);
    enum cli_says says = read_tags(cell);
    if (says != CLI_SAYS_NOTHING)
        return says;
    if (cli_column_cause(cell) != MAIL_CAUSE_NR)
        return CLI_SAYS_LEFT;
    if (cli_word_in(&word, " unconfirmed notconfirmed pending inactive disabled blocked deleted archived removed "
                           "cancelled canceled transactional junk spam invalid denied declined revoked withdrawn left "
                           "redacted nonmarketingcontact inaktiv "))
        return CLI_SAYS_NO_MAIL;
    if (cli_word_in(&word,
                    " subscribe subscriber active enabled confirmed verified valid ok granted accepted free paid "
                    "comped member customer lead new trial marketingcontact aktiv angemeldet actif activo "))
        return CLI_SAYS_STAYS;
    return CLI_SAYS_UNCLEAR;
}

static bool is_date(struct pr_slice cell)
{
    struct cli_date date;
    return cli_cell_date(cell, true, &date) || cli_cell_date(cell, false, &date) ||
           (cell.len >= strlen("1000000000") && pr_is_number(cell));
}

static enum cli_says read_refusal(struct pr_slice cell, bool is_detail)
{
    enum cli_answer answer = cli_cell_answer(cell);
    if (answer == CLI_ANSWER_NO)
        return CLI_SAYS_STAYS;
    if (answer == CLI_ANSWER_YES || is_date(cell))
        return CLI_SAYS_LEFT;
    enum cli_says says = read_tags(cell);
    return says != CLI_SAYS_NOTHING ? says : is_detail ? CLI_SAYS_LEFT : CLI_SAYS_UNCLEAR;
}

/* Only "yes" is safe: it lets the mail go, as it would without the column. */
static enum cli_says read_doubtful(struct pr_slice cell)
{
    enum cli_answer answer = cli_cell_answer(cell);
    enum cli_says says = read_status(cell);
    if (answer == CLI_ANSWER_NO || says == CLI_SAYS_NO_MAIL)
        return CLI_SAYS_UNCLEAR;
    return answer == CLI_ANSWER_YES ? CLI_SAYS_STAYS : says == CLI_SAYS_UNCLEAR ? CLI_SAYS_NOTHING : says;
}

/* Each program has its own codes for a status, so 1 and Y are no answers there. */
static enum cli_says read_given(struct pr_slice cell, bool is_status)
{
    enum cli_answer answer = cli_cell_answer(cell);
    if (answer != CLI_ANSWER_NONE && (!is_status || cell.len > 1))
        return answer == CLI_ANSWER_YES ? CLI_SAYS_STAYS : CLI_SAYS_NO_MAIL;
    enum cli_says says = read_status(cell);
    return says == CLI_SAYS_UNCLEAR && !is_status && is_date(cell) ? CLI_SAYS_STAYS : says;
}

enum cli_says cli_consent_read(enum cli_consent column, struct pr_slice cell)
{
    static const enum cli_says of_blank[CLI_CONSENT_NR] = {
        [CLI_CONSENT_DOUBTFUL] = CLI_SAYS_UNCLEAR,
        [CLI_CONSENT_UNSURE] = CLI_SAYS_UNCLEAR,
        [CLI_CONSENT_GIVEN_AT] = CLI_SAYS_UNCLEAR,
        [CLI_CONSENT_GIVEN] = CLI_SAYS_NO_MAIL,
    };
    if (column == CLI_CONSENT_UNNAMED || column == CLI_CONSENT_IGNORED)
        return column == CLI_CONSENT_UNNAMED ? read_tags(cell) : CLI_SAYS_NOTHING;
    if (cli_cell_is_blank(cell))
        return of_blank[column];
    if (column == CLI_CONSENT_STATE) /* OK is Oklahoma */
        return cell.len <= 2 || read_status(cell) == CLI_SAYS_UNCLEAR ? CLI_SAYS_NOTHING : read_status(cell);
    if (column == CLI_CONSENT_DOUBTFUL)
        return read_doubtful(cell);
    if (cli_cell_is_error(cell))
        return CLI_SAYS_UNCLEAR;
    if (column == CLI_CONSENT_UNSURE)
        return read_tags(cell) == CLI_SAYS_NOTHING ? CLI_SAYS_UNCLEAR : read_tags(cell);
    if (column == CLI_CONSENT_GIVEN_AT)
        return cli_cell_answer(cell) == CLI_ANSWER_NO ? CLI_SAYS_UNCLEAR : CLI_SAYS_STAYS;
    if (column >= CLI_CONSENT_REFUSED)
        return read_refusal(cell, column == CLI_CONSENT_REFUSED_AT);
    return read_given(cell, column == CLI_CONSENT_STATUS);
}
