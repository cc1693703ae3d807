#include "deploy/cli/commands/campaign/letter_file.h"

#include "common/base/scan.h"
#include "common/base/text.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/decode.h"
#include "deploy/cli/base/file.h"

enum { LETTER_MAX = 32 << 20, OPENING_BYTES = 1000 };

static bool starts(struct pr_slice s, const char *prefix) { return pr_slice_istarts(s, pr_slice_str(prefix)); }

/* The text from the first match on, in any letter case; empty if there is none. */
static struct pr_slice find(struct pr_slice s, const char *text)
{
    while (s.len > 0 && !starts(s, text))
        s = pr_slice_from(s, 1);
    return s;
}

/* ---- formats ---- */

static bool has_extension(const char *path, const char *extensions)
{
    const char *dot = strrchr(path, '.');
    return dot != NULL && pr_has_iword(pr_slice_str(extensions), pr_slice_str(dot + 1));
}

/* A memo may begin with To: and From:, but has none of these fields. */
static bool is_saved_message(struct pr_slice content)
{
    static const char fields[] = "MIME-Version Content-Type Message-ID Return-Path Delivered-To X-Unsent";
    for (struct pr_slice line, value; pr_text_line(&content, &line) && line.len > 0;) {
        struct pr_slice name = pr_slice_cut(line, ':', &value);
        if (value.ptr != NULL && pr_has_iword(PR_SLICE_LIT(fields), name))
            return true;
        if (!pr_is_blank(line.ptr[0]) && !starts(line, "From ") && !pr_all_alnum(name, "-"))
            return false;
    }
    return false;
}

static const char *format_of_bytes(struct pr_slice content)
{
    static const struct {
        const char *beginning, *format;
    } formats[] = {{"{\\rtf", "an RTF document"},
                   {"%PDF-", "a PDF document"},
                   {"PK\3\4", "an office document or a ZIP archive"},
                   {"\xd0\xcf\x11\xe0", "a Word or Outlook file"},
                   {"bplist0", "a web archive"},
                   {"\x89PNG", "a picture"},
                   {"\xff\xd8\xff", "a picture"},
                   {"GIF8", "a picture"},
                   {"\x1f\x8b", "a compressed file"},
                   {"<mjml", "MJML, which has to be compiled"}};
    for (size_t i = 0; i < PR_ARRAY_LEN(formats); i++)
        if (starts(content, formats[i].beginning))
            return formats[i].format;
    return is_saved_message(content) ? "a saved message or web archive" : NULL;
}

static bool begins_as_html(struct pr_slice text)
{
    struct pr_slice rest = text, element = pr_take_word(&rest, "<> \t\r\n");
    return starts(text, "<") &&
           pr_has_iword(PR_SLICE_LIT("!DOCTYPE html head meta style body table div p h1 h2"), element);
}

const char *cli_letter_other_format(struct pr_slice content, bool as_html)
{
    struct pr_slice text = pr_text_trim(content), opening = pr_slice_head(text, OPENING_BYTES);
    const char *format = format_of_bytes(text);
    if (format != NULL)
        return format;
    if (pr_slice_find(content, '\0') != SIZE_MAX)
        return "not a text file";
    if (starts(text, "<svg") || (starts(text, "<?xml") && find(opening, "html").len == 0) ||
        find(opening, "<?mso-application").len > 0 || find(opening, "<office:document").len > 0)
        return "an XML document";
    if (find(text, "=3D\"").len > 0 && (find(text, "=\n").len > 0 || find(text, "=\r\n").len > 0))
        return "the source of a message, in quoted-printable";
    if (find(opening, "Cocoa HTML Writer").len > 0 && find(text, "&lt;/").len > 0)
        return "a page that shows HTML source, which TextEdit saves unless it is in plain-text mode";
    return !as_html && begins_as_html(text) ? "HTML, but would be sent as plain text" : NULL;
}

static const char *format_of_name(const char *path)
{
    return has_extension(path, "md markdown")                  ? "Markdown, which mail programs show as source"
           : has_extension(path, "eml emlx mht mhtml mbox")    ? "a saved message or web archive"
           : has_extension(path, "csv tsv json jsonl tex rst") ? "not a letter, by its name"
                                                               : NULL;
}

static bool is_html(const char *path, struct pr_slice text)
{
    static const char *const marks[] = {"</", "<br", "<p>", "<img "};
    bool found = has_extension(path, "html htm xhtml");
    for (size_t i = 0; !found && i < PR_ARRAY_LEN(marks); i++)
        found = find(text, marks[i]).len > 0;
    return found && !has_extension(path, "txt");
}

/* ---- encodings ---- */

static struct pr_slice value_in(struct pr_slice tag, const char *name)
{
    struct pr_slice rest;
    if (!pr_slice_ieq_str(pr_slice_strip(pr_slice_cut(find(tag, name), '=', &rest)), name))
        return pr_slice(NULL, 0);
    return pr_take_word(&rest, " \t\r\n\"';/?");
}

struct pr_slice cli_letter_charset(struct pr_slice html)
{
    struct pr_slice found = {0};
    while (found.len == 0 && html.len > 0) {
        if (starts(html, "<!--"))
            html = find(html, "-->");
        else if (starts(html, "<meta"))
            found = value_in(pr_slice_cut(html, '>', &html), "charset");
        else if (starts(html, "<?xml"))
            found = value_in(pr_slice_cut(html, '>', &html), "encoding");
        else
            html = pr_slice_from(html, 1);
    }
    return found;
}

/* What browsers mean by a label, where iconv means something narrower or does not know it. */
static struct pr_slice encoding_of(struct pr_slice label)
{
    static const struct {
        const char *labels, *encoding;
    } meanings[] = {{"iso-8859-1 latin1 us-ascii", "WINDOWS-1252"},
                    {"iso-8859-9", "WINDOWS-1254"},
                    {"iso-8859-8-i", "ISO-8859-8"},
                    {"gb2312", "GB18030"},
                    {"shift_jis shift-jis x-sjis", "CP932"},
                    {"ks_c_5601-1987 euc-kr", "CP949"},
                    {"x-mac-roman", "MACINTOSH"},
                    {"utf8 utf-16 unicode", "UTF-8"}};
    for (size_t i = 0; i < PR_ARRAY_LEN(meanings); i++)
        if (pr_has_iword(pr_slice_str(meanings[i].labels), label))
            return pr_slice_str(meanings[i].encoding);
    return label;
}

/* The message is UTF-8, and some mail programs believe the HTML rather than the header. */
static void add_as_utf8(struct pr_slice html, struct pr_buf *out)
{
    for (struct pr_slice label; (label = cli_letter_charset(html)).len > 0;) {
        size_t at = (size_t)(label.ptr - html.ptr);
        pr_buf_append(out, html.ptr, at);
        pr_buf_add(out, pr_slice_ieq_str(label, "utf-8") ? label : PR_SLICE_LIT("utf-8"));
        html = pr_slice_from(html, at + label.len);
    }
    pr_buf_add(out, html);
}

/* An editor that saves a page as UTF-8 leaves its old declaration in place, so UTF-8 stays what it is. */
static int decode(const char *path, struct pr_slice bytes, const char *encoding, struct pr_buf *out, bool *ret_is_html)
{
    struct pr_buf name = {0}, room = {0};
    struct pr_slice text, label = is_html(path, bytes) ? cli_letter_charset(bytes) : PR_SLICE_LIT("");
    bool is_utf8 = pr_utf8_valid(bytes) && pr_slice_find(bytes, '\0') == SIZE_MAX &&
                   pr_slice_find(bytes, '\033') == SIZE_MAX; /* with which ISO-2022 shifts */
    pr_buf_add(&name, label.len > 0 ? encoding_of(label) : pr_slice_str(encoding));
    int code = cli_decode(path, bytes, is_utf8 || name.len == 0 ? NULL : pr_buf_cstr(&name), &room, &text);
    *ret_is_html = code == CLI_OK && is_html(path, text);
    if (*ret_is_html)
        add_as_utf8(text, out);
    else if (code == CLI_OK)
        pr_buf_add(out, text);
    pr_buf_fini(&name);
    pr_buf_fini(&room);
    return code;
}

int cli_letter_refuse_format(const char *path, const char *format)
{
    return format == NULL
               ? CLI_OK
               : cli_fail(CLI_FAILED, "%s is %s. Save the letter as HTML (.html) or plain text (.txt)", path, format);
}

int cli_letter_file_read(const char *path, const char *encoding, struct pr_buf *out, bool *ret_is_html)
{
    struct pr_buf file = {0};
    struct pr_text_fault fault;
    int error = cli_read_file(path, LETTER_MAX, &file, NULL);
    const char *format = format_of_bytes(pr_buf_slice(&file));
    int code = error != 0 ? cli_fail(CLI_FAILED, "cannot read %s: %s", path, strerror(error))
                          : cli_letter_refuse_format(path, format != NULL ? format : format_of_name(path));
    if (code == CLI_OK)
        code = decode(path, pr_buf_slice(&file), encoding, out, ret_is_html);
    pr_buf_fini(&file);
    if (code != CLI_OK)
        return code;
    if (pr_text_check_utf8(pr_buf_slice(out), &fault) != 0 || pr_text_open_buf(out, &fault) != 0)
        return cli_fail(CLI_FAILED,
                        "%s: line %u, column %u: this is not text in the encoding that is expected. Save the letter as "
                        "UTF-8, or name its encoding with <meta charset=\"windows-1252\"> or --encoding",
                        path, fault.line, fault.column);
    return pr_text_trim(pr_buf_slice(out)).len == 0 ? cli_fail(CLI_FAILED, "%s is empty", path) : CLI_OK;
}
