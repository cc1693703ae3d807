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
static bool has_word(struct pr_slice name, const char *words)
{
    for (size_t start = 0, i = 0; i < name.len; i++) {
        const char *c = name.ptr + i;
        if (!pr_is_alpha(*c)) {
            start = i + 1;
        } else if (i + 1 == name.len || !pr_is_alpha(c[1]) || (pr_lower(c[0]) == c[0] && pr_lower(c[1]) != c[1])) {
            if (pr_has_iword(pr_slice_str(words), pr_slice(name.ptr + start, i + 1 - start)))
                return true;
            start = i + 1;
        }
    }
    return false;
}

bool cli_consent_is_about_bounces(struct pr_slice name)
{
    struct cli_word word = cli_cell_word(name);
    return has_stem(&word, "bounce cleantime cleaned undeliverable invalidemail emailinvalid bademail");
}

static bool names_refusal(struct pr_slice name, const struct cli_word *word)
{
    return cli_consent_is_about_bounces(name) ||
           has_stem(word, "unsub optout optedout donotmail donotemail donotsend donotcontact dontmail dontemail "
                          "dontsend dontcontact blacklist blocklist denylist suppress complain spam deleted withdraw "
                          "revoked abgemeldet abmeld ausgetragen widerspr werbesperre désinscri desinscri désabonn "
                          "desabonn afgemeld uitgeschreven disiscri descadastr wypis отпис") ||
           cli_word_in(word, " dnc noemail nomail noemails nocontact inactive disabled blocked banned archived left "
                             "removed excluded exclude gesperrt baja ");
}

static bool names_consent(const struct cli_word *word)
{
    return has_stem(word, "subscribed consent optin optedin marketing newsletter mailinglist permission mailable gdpr "
                          "emailsubscription oktoemail oktomail oktocontact canemail cancontact contactable sendemail "
                          "allowemail allowmail emailallowed receiveemail receivesemail wantsemail acceptsemail "
                          "einwillig zustimm werbung abonniert nieuwsbrief toestemming consenso zgoda рассылк") ||
           cli_word_in(word, " subscribe active isactive enabled aktiv ");
}

static bool names_status(const struct cli_word *word)
{
    return has_stem(word, "mailstatus subscriptionstatus subscriberstatus contactstatus liststatus") ||
           cli_word_in(word, " status statut stato estado memberstatus userstatus статус ");
}

enum cli_consent cli_consent_named(struct pr_slice name)
{
    struct cli_word word = cli_cell_word(name);
    bool refusal = names_refusal(name, &word), negated = has_word(name, "no not non never kein keine");
    bool dated = has_word(name, "at on am date datum time timestamp since reason");
    if (!has_stem(&word, "mail") && has_word(name, "sms whatsapp phone mobile call calls fax push postal tracking"))
        return CLI_CONSENT_IGNORED;
    if (has_word(name, "url link token id hash key code title score rate soft ip source method"))
        return CLI_CONSENT_UNNAMED;
    if (refusal && negated && !has_stem(&word, "donot noemail nomail nocontact"))
        return CLI_CONSENT_GIVEN;
    if (refusal)
        return dated || has_word(name, "type") ? CLI_CONSENT_REFUSED_AT : CLI_CONSENT_REFUSED;
    if (has_word(name, "name type level plan tier count frequency language") ||
        cli_word_in(&word, " optintime confirmtime ")) /* Mailchimp leaves these two empty for many readers */
        return CLI_CONSENT_UNNAMED;
    if (dated && has_stem(&word, "consent optin optedin confirm einwillig"))
        return CLI_CONSENT_GIVEN_AT;
    if (!dated && names_status(&word))
        return CLI_CONSENT_STATUS;
    if (!dated && names_consent(&word))
        return negated ? CLI_CONSENT_REFUSED : CLI_CONSENT_GIVEN;
    if (has_stem(&word, "subscri abonn confirm verified agree accept promo offers") ||
        cli_word_in(&word, " email mail mailing mailings "))
        return CLI_CONSENT_DOUBTFUL;
    return cli_word_in(&word, " state ") ? CLI_CONSENT_STATE : CLI_CONSENT_UNNAMED;
}

/* ---- cells ---- */

/* The words that mean the same in a column of any name. */
static enum cli_says read_plain_word(const struct cli_word *word)
{
    if (cli_word_in(word, " unsubscribed unsubscribe unsubscribes unsub unsubbed optedout optout donotemail donotmail "
                          "donotcontact donotsend blocklisted blacklisted suppressed bounced bounces hardbounce "
                          "hardbounced complained complaints spamcomplaint abgemeldet désinscrit désabonné "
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
    enum cli_says says = read_plain_word(&word);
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
                    "comped marketingcontact aktiv angemeldet actif activo "))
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

enum cli_says cli_consent_read(enum cli_consent column, struct pr_slice cell)
{
    if (column == CLI_CONSENT_UNNAMED || column == CLI_CONSENT_IGNORED)
        return column == CLI_CONSENT_UNNAMED ? read_tags(cell) : CLI_SAYS_NOTHING;
    if (cli_cell_is_blank(cell) && column == CLI_CONSENT_GIVEN_AT)
        return CLI_SAYS_UNCLEAR;
    if (cli_cell_is_blank(cell))
        return column == CLI_CONSENT_GIVEN ? CLI_SAYS_NO_MAIL : CLI_SAYS_NOTHING;
    if (column == CLI_CONSENT_GIVEN_AT)
        return CLI_SAYS_STAYS;
    if (cli_cell_is_error(cell) && column >= CLI_CONSENT_GIVEN)
        return CLI_SAYS_UNCLEAR;
    if (column >= CLI_CONSENT_REFUSED)
        return read_refusal(cell, column == CLI_CONSENT_REFUSED_AT);
    enum cli_answer answer = cli_cell_answer(cell);
    enum cli_says says = read_status(cell);
    if (column == CLI_CONSENT_STATE)
        return says == CLI_SAYS_UNCLEAR || pr_slice_ieq_str(cell, "OK") ? CLI_SAYS_NOTHING : says; /* Oklahoma */
    if (column == CLI_CONSENT_DOUBTFUL && says != CLI_SAYS_LEFT)
        return answer == CLI_ANSWER_NO || says == CLI_SAYS_NO_MAIL ? CLI_SAYS_UNCLEAR : CLI_SAYS_NOTHING;
    /* Each program has its own codes for a status. */
    if (answer != CLI_ANSWER_NONE && (column == CLI_CONSENT_GIVEN || cell.len > 1))
        return answer == CLI_ANSWER_YES ? CLI_SAYS_STAYS : CLI_SAYS_NO_MAIL;
    return says == CLI_SAYS_UNCLEAR && column == CLI_CONSENT_GIVEN && is_date(cell) ? CLI_SAYS_STAYS : says;
}
