/* What is found in a letter: links, other services' tags, other formats. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "deploy/cli/commands/campaign/letter_faults.h"
#include "deploy/cli/commands/campaign/letter_file.h"
#include "deploy/cli/commands/campaign/links.h"

static const char *const harmless[] = {
    "<p>Save 20% on tea, 30% on jam: 5 < 6, and 100%% more</p>",
    "<p>**Tea**|jam|**cake** [Unsubscribe](https://a.example) [1] {sic} «Bonjour» %APPDATA% a-first-name-b</p>",
    "<a href=\"{{unsubscribe_url}}\">[unsubscribe]</a>",
    "<a href='%7B%7Bunsubscribe_url%7D%7D'>a</a><a href='https://a.example/?to={{unsubscribe_url}}'>b</a>",
    "<a href=\"https://a.example/%C3%BCBER%20{{city}}?{{insert a \"b\"}}\">a</a>",
    "<a href=\"{{#if a}}https://a.example{{else}}https://b.example{{/if}}\">a</a>",
    "<a href=\"mailto:a@a.example?subject=please%20unsubscribe%20me\">a</a>",
    "<a href=tel:+4712>b</a><a href=myapp://x>c</a>",
    "<a href=\"#top\">a</a><a href=\"#\">b</a><a name=top></a><a\nhref = ' https://a.example '>c</a>",
    "<style>@media (max-width:9px){a[name]{color:red}} v\\:* {behavior:url(#default#VML)}</style>",
    "<style>@font-face{src:url(a.woff)} /* background:url(http://) */</style>",
    "<link rel=File-List href=\"a_files/filelist.xml\"><img src=\"a_files/b.png\">",
    "<img src=\"data:image/gif;base64,R0\">",
    "<!-- <a href=\"old.html\">*|FNAME|*</a> -->",
    "{{!-- <a href=old.html> *|FNAME|* --}}{{[First Name]}} {{{city}}} *{{!}}|FNAME|*",
};

static const struct {
    const char *html, *found;
} faulty[] = {
    {"<p>*|FNAME|*</p>", "*|FNAME|*"},
    {"<p>*|fname|*</p>", "*|fname|*"},
    {"<!-- *|IF:MEMBER|* -->", "*|IF:MEMBER|*"},
    {"<a href='https://a.example/*%7CUNIQID%7C*'>", "*%7CUNIQID%7C*"},
    {"<p>%recipient.first%</p>", "%recipient.first%"},
    {"<p>%unsubscribe_url%</p>", "%unsubscribe_url%"},
    {"<p><%asm_group_unsubscribe_url%></p>", "<%asm_group_unsubscribe_url%>"},
    {"<p>[Sender_City]</p>", "[Sender_City]"},
    {"<p>%%view_email_url%%</p>", "%%view_email_url%%"},
    {"<p>{% unsubscribe %}</p>", "{% unsubscribe %}"},
    {"<p>[firstname,fallback=you]</p>", "[firstname,fallback=you]"},
    {"<p><webversion></p>", "<webversion>"},
    {"<p>{$name}</p>", "{$name}"},
    {"<p>%FIRSTNAME%</p>", "%FIRSTNAME%"},
    {"<p>[[UNSUB_LINK_EN]]</p>", "[[UNSUB_LINK_EN]]"},
    {"<p>«First_Name»</p>", "«First_Name»"},
    {"<p>{City}}</p>", "{City}"},
    {"<a href='https://a.example/%7B%7Bcity%7D%7D'>", "%7B%7Bcity%7D%7D"},
    {"<a href='http://{{ unsubscribe_url }}'>", "http://{{ unsubscribe_url }}"},
    {"<a href='{{unsubscribe_url}}/'>", "='{{unsubscribe_url}}/"},
    {"<a href='#'><b>Unsubscribe</b></a>", "#"},
    {"<a href=www.a.example>", "www.a.example"},
    {"<A HREF=\"C:\\a.pdf\">", "C:\\a.pdf"},
    {"<a href='https://https://a.example'>", "https://https://a.example"},
    {"<a href='htps://a.example'>", "htps://a.example"},
    {"<img src='cid:image001.png@01D'>", "cid:image001.png@01D"},
    {"<link rel=stylesheet href=a.css>", "a.css"},
    {"<!--[if mso]><v:roundrect href='/sale'><![endif]-->", "/sale"},
};

struct expectation {
    const char *found; /* NULL: nothing */
    size_t n;
};

static void on_fault(void *data, struct pr_slice found, const char *problem)
{
    struct expectation *e = data;
    if (e->found == NULL || pr_slice_find_slice(pr_slice_str(e->found), found) == SIZE_MAX)
        fail_msg("\"%.*s\" %s", PR_SLICE_ARG(found), problem);
    e->n++;
}

static void test_a_fault_is_found_among_harmless_text(void **state)
{
    json_t *columns = json_pack("{s:i, s:i, s:i}", "city", 0, "name", 1, "email", 2);
    struct pr_rng rng;
    (void)state;
    pr_rng_init(&rng, 99);
    for (size_t round = 0; round < 10 * PR_ARRAY_LEN(faulty); round++) {
        size_t which = round / 2 % PR_ARRAY_LEN(faulty), place = pr_rng_below(&rng, 6);
        struct expectation e = {.found = round % 2 == 0 ? faulty[which].found : NULL};
        const struct cli_faults faults = {on_fault, &e};
        struct pr_buf html = {0};
        for (size_t i = 0; i < 6; i++)
            pr_buf_str(&html, i == place && e.found != NULL ? faulty[which].html
                                                            : harmless[pr_rng_below(&rng, PR_ARRAY_LEN(harmless))]);
        cli_faults_of_tags(&faults, pr_buf_slice(&html), true);
        cli_faults_of_brackets(&faults, pr_buf_slice(&html), true, columns);
        cli_faults_of_links(&faults, pr_buf_slice(&html), true);
        if (e.found != NULL && e.n == 0)
            fail_msg("%s is not found in %s", e.found, pr_buf_cstr(&html));
        pr_buf_fini(&html);
    }
    json_decref(columns);
}

static void test_pictures_are_told_from_links(void **state)
{
    struct cli_links walk = {
        .rest = PR_SLICE_LIT("<style>p{background:red url( 'a' )}@import url(b);</style><td background=c "
                             "style=\"background-image:url(&quot;d&quot;)\"><img alt='src=x >' data-src=y src=\"e\"/>"
                             "<script>'<a href=z>'</script><a {{#if x}}href='https://f'{{/if}}>href=z")};
    struct pr_buf out = {0};
    (void)state;
    for (struct cli_link link; cli_links_next(&walk, &link);)
        pr_buf_printf(&out, "%.*s%s%s ", PR_SLICE_ARG(link.url), link.is_picture ? "+" : "", link.is_local ? "" : "!");
    assert_string_equal(pr_buf_cstr(&out), "a+ b c+ d+ e+ https://f! ");
    pr_buf_fini(&out);
}

static void test_formats(void **state)
{
    static const char *const others[] = {"{\\rtf1 a}",
                                         "%PDF-1.7",
                                         "PK\3\4",
                                         "\n<mjml>",
                                         "<?xml?><w:wordDocument>",
                                         "From: a\nSubject: b\n c\nMIME-Version: 1.0\n\nd",
                                         "<!doctype HTML>a",
                                         "<p>a</p>",
                                         "<a href=3D\"https://a=\r\n.example\">"};
    static const char *const texts[] = {"To: all\nFrom: me\nSubject: tea\n\nContent-Type: no", "PKW for sale",
                                        "<p@a.example> wrote:", "Hello\nReceived: your order",
                                        "Received: your order of 3 May\n\nThank you"};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(others); i++)
        assert_non_null(cli_letter_other_format(pr_slice_str(others[i]), false));
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        assert_null(cli_letter_other_format(pr_slice_str(texts[i]), false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_fault_is_found_among_harmless_text),
                                       cmocka_unit_test(test_pictures_are_told_from_links),
                                       cmocka_unit_test(test_formats)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
