#include "deploy/cli/commands/campaign/letter_faults.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "common/base/assert.h"
#include "common/base/scan.h"
#include "deploy/cli/commands/campaign/links.h"

/* ---- tags ---- */

/* Readers see neither our own tags nor HTML comments, but Outlook's and Mailchimp's conditions are comments too. */
#define OUR_TAG "\\{\\{!--(?:[^-]++|-(?!-~?\\}\\}))*+|(?<!\\\\)\\{\\{(?:[^}]++|\\}(?!\\}))*+"
#define HTML_COMMENT "<!--(?!\\[if|\\s*\\*\\|IF)(?:[^-]++|-(?!->))*+"

#define PERSON "(?:(?:first|last|full|given)[ _-]?name|[fl]name|vorname|nachname)"
#define LEAVE "(?:[a-z_]{0,20}unsub[a-z_]{0,30}|opt_?out(?:_?link|_?url)?)"
#define FIELD "(?:" PERSON "|" LEAVE ")"
#define TAG_OF(service) "is a tag of " service ", which would be sent as it is"

/* A pattern's first group, if it has one, must be the name of a column. Letter case is ignored. */
static const struct tag {
    const char *pattern, *problem;
} tags[] = {
    {"\\*\\|(?-i:[A-Z][A-Z0-9_]*)(?::[^|\\n]{0,200})?\\|\\*", TAG_OF("Mailchimp")},
    {"(?<!\\*)\\*\\|\\w[^|\\n]{0,200}\\|\\*(?!\\*)|\\*%7C[\\w:]{1,80}%7C\\*", TAG_OF("Mailchimp")},
    {"%recipient(?:[._][\\w.:-]{1,80})?%", TAG_OF("Mailgun")},
    {"(?:<|&lt;)%\\w{1,80}%(?:>|&gt;)|\\[%\\s*\\w[^%\\n]{0,200}%\\]", TAG_OF("SendGrid")},
    {"\\[(?:Sender_\\w{1,20}|weblink)\\]|(?<![\\w/])-" FIELD "-(?![\\w/])", TAG_OF("SendGrid")},
    {"%%(?:[a-z][\\w ]{1,80}%%|=\\w{1,40}\\(|\\[)", TAG_OF("Salesforce")},
    {"\\{%[-\\s]*[a-z][^%\\n]{0,200}%\\}", TAG_OF("Klaviyo, Brevo or Liquid")},
    {"</?(?:unsubscribe|webversion|forwardtoafriend|preferences)\\s*>", TAG_OF("Campaign Monitor or Sendy")},
    {"<current(?:year|month|day)\\w{0,6}\\s*/?>", TAG_OF("Campaign Monitor")},
    {"\\[[\\w ]{1,80},\\s*fallback=[^]\\n]{0,200}\\]", TAG_OF("Campaign Monitor or Sendy")},
    {"\\$\\[[\\w:|]{1,80}\\]\\$", TAG_OF("Zoho")},
    {"\\{(?:contactfield|leadfield)=[^}\\n]{1,80}\\}", TAG_OF("Mautic")},
    {"\\{\\$(?:name|email|url)\\b[^}\\n]{0,80}\\}", TAG_OF("MailerLite")},
    {"(?:«|&laquo;|<<|&lt;&lt;)" PERSON "(?:»|&raquo;|>>|&gt;&gt;)|\\bMERGEFIELD\\b", TAG_OF("a mail merge")},
    {"(?<!<|&lt;|%)%(?:" FIELD "|email|webcopy|sender-info[\\w-]{0,20})%", TAG_OF("another service")},
    {"\\{[$!]?\\s*" FIELD "(?:_fix|\\s*[|,][^}\\n]{0,80})?\\s*\\}", TAG_OF("another service")},
    {"\\[\\[\\s*" FIELD "[^]\\n]{0,80}\\]\\]", TAG_OF("another service")},
    {"(?<!\\[)\\[(?:" PERSON "|unsubscribe_?(?:url|link|preferences))\\]", TAG_OF("another service")},
    {"(?<!\\[)(?-i:\\[(?:unsubscribe|UNSUBSCRIBE)\\])(?![(:]|\\s*</a|\\s*\\{\\{)", TAG_OF("another service")},
    {"(?:%7B){2,3}(?:%20)*+(?!%7B|unsubscribe_url|view_url)[\\w.]{1,80}(?:%20)*+(?:%7D){2,3}",
     "is a tag whose braces an editor has encoded. Write {{ and }} in the source"},
    {"\\b(?:https?|mailto):[^\\s\"'<>={]{0,200}?(?:\\{|%7B){2,3}(?:\\s|%20)*+unsubscribe_url(?:\\s|%20)*+(?:\\}|%7D)*+",
     "leads nowhere: {{unsubscribe_url}} is a whole address, so remove what comes before it"},
    {"=[\"']\\{{2,3}\\s*unsubscribe_url\\s*\\}{2,3}[/&]",
     "leads nowhere: {{unsubscribe_url}} is a whole address, so remove what comes after it"},
};

static const struct tag brackets = {
    "(?|\\{\\$?\\s*([\\w ]{1,80}?)\\s*\\}|%(\\w{3,80})%|\\[\\[([\\w ]{1,80})\\]\\]|"
    "(?:«|&laquo;)(\\w{1,40}_\\w{1,40})(?:»|&raquo;))",
    "names a column, but would be sent as it is. Put two braces on each side of the name"};

static bool is_column(const json_t *columns, struct pr_slice name)
{
    char plain[100];
    for (size_t i = 0; i < name.len && i < sizeof plain; i++)
        plain[i] = (char)(name.ptr[i] == ' ' ? '_' : pr_lower(name.ptr[i]));
    return name.len <= sizeof plain && json_object_getn(columns, plain, name.len) != NULL;
}

static void search(const struct cli_faults *f, const struct tag *tag, struct pr_slice text, bool html,
                   const json_t *columns)
{
    struct pr_buf pattern = {0};
    int error;
    PCRE2_SIZE offset;
    pr_buf_printf(&pattern, "(?:%s%s)(*SKIP)(*FAIL)|%s", html ? HTML_COMMENT "|" : "", OUR_TAG, tag->pattern);
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern.ptr, pattern.len, PCRE2_CASELESS, &error, &offset, NULL);
    pr_assert(code != NULL);
    (void)pcre2_jit_compile(code, PCRE2_JIT_COMPLETE);
    pcre2_match_data *match = pcre2_match_data_create(2, NULL);
    const PCRE2_SIZE *at = pcre2_get_ovector_pointer(match);
    int groups;
    for (offset = 0; (groups = pcre2_match(code, (PCRE2_SPTR)text.ptr, text.len, offset, 0, match, NULL)) > 0;) {
        if (groups == 1 || is_column(columns, pr_slice(text.ptr + at[2], at[3] - at[2])))
            f->on_fault(f->data, pr_slice(text.ptr + at[0], at[1] - at[0]), tag->problem);
        offset = at[1];
    }
    if (groups != PCRE2_ERROR_NOMATCH && text.len > 0)
        f->on_fault(f->data, pr_slice_from(text, offset), "begins a text that is too complex to be checked");
    pcre2_match_data_free(match);
    pcre2_code_free(code);
    pr_buf_fini(&pattern);
}

void cli_faults_of_tags(const struct cli_faults *f, struct pr_slice text, bool html)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(tags); i++)
        search(f, &tags[i], text, html, NULL);
}

void cli_faults_of_brackets(const struct cli_faults *f, struct pr_slice text, bool html, const json_t *columns)
{
    search(f, &brackets, text, html, columns);
}

/* ---- links ---- */

static bool is_web(struct pr_slice url) { return pr_has_iword(PR_SLICE_LIT("http https"), cli_link_scheme(url)); }

const char *cli_fault_of_url(struct pr_slice url)
{
    struct pr_slice scheme = cli_link_scheme(url), rest = pr_slice_from(url, scheme.len);
    if (cli_link_is_local(url))
        return "leads nowhere in mail. Write a whole address, which begins with https:// or mailto:";
    if (pr_has_iword(PR_SLICE_LIT("htp htps htpp htpps htttp htttps httpss hhttp hhttps ttp ttps"), scheme))
        return "has a misspelt https://";
    if (pr_has_iword(PR_SLICE_LIT("javascript blob about applewebdata"), scheme))
        return "works only in a browser or an editor, and not in mail";
    if (!is_web(url))
        return NULL;
    struct pr_slice host = pr_take_word(&rest, ":/?#");
    if (host.len == 0 || pr_has_iword(PR_SLICE_LIT("http https mailto"), host) ||
        (pr_slice_find(host, ' ') != SIZE_MAX && pr_slice_find(host, '{') == SIZE_MAX))
        return "does not name a server";
    return NULL;
}

/* rest: the HTML that follows the address. */
static bool says_unsubscribe(struct pr_slice rest)
{
    enum { LINK_MAX = 1000 };
    bool in_tag = true;
    for (rest = pr_slice_head(rest, LINK_MAX); rest.len > 0 && !pr_slice_istarts(rest, PR_SLICE_LIT("</a"));
         rest = pr_slice_from(rest, 1)) {
        in_tag = rest.ptr[0] == '<' || (in_tag && rest.ptr[0] != '>');
        if (!in_tag && pr_slice_istarts(rest, PR_SLICE_LIT("unsubscribe")))
            return true;
    }
    return false;
}

/* Word's lists of files, icons, fonts and scripts change nothing that a reader would miss. */
static bool matters(const struct cli_link *link)
{
    return link->is_picture || pr_slice_iends(link->url, PR_SLICE_LIT(".css")) ||
           (link->element.len > 0 && !pr_has_iword(PR_SLICE_LIT("link script base"), link->element));
}

static const char *fault_of_link(const struct cli_link *link, struct pr_slice rest, bool has_folder)
{
    if (!matters(link) || (link->is_picture && link->is_local && has_folder))
        return NULL;
    if (pr_slice_ieq_str(cli_link_scheme(link->url), "cid"))
        return "names a part of another message. Put the picture into the letter's folder, and name its file";
    if (link->is_local && pr_slice_iends(link->url, PR_SLICE_LIT(".css")))
        return "is a file that readers do not have. Copy its rules into a <style> element";
    if ((link->url.len == 0 || pr_slice_eq_str(link->url, "#")) && pr_slice_ieq_str(link->element, "a") &&
        says_unsubscribe(rest))
        return "is an unsubscribe link that leads nowhere. Write {{unsubscribe_url}}";
    return cli_fault_of_url(link->url);
}

void cli_faults_of_links(const struct cli_faults *f, struct pr_slice html, bool has_folder)
{
    struct cli_links walk = {.rest = html};
    for (struct cli_link link; cli_links_next(&walk, &link);) {
        const char *problem = fault_of_link(&link, walk.rest, has_folder);
        if (problem != NULL)
            f->on_fault(f->data, link.url, problem);
    }
}
