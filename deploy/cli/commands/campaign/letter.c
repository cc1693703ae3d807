/* The letter of a campaign: from its file to a field of the request. */
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/commands/campaign/mailing.h"

enum { LETTER_MAX = 32 << 20 };

int cli_letter_add(const char *path, bool may_be_html, struct pr_buf *head)
{
    struct pr_buf file = {0}, western = {0};
    struct pr_text_fault fault;
    int code = CLI_OK, error = cli_read_file(path, LETTER_MAX, &file, NULL);
    if (error != 0 || pr_text_open_buf(&file, &fault) != 0)
        code = cli_fail(CLI_FAILED, "cannot read %s: %s", path, error != 0 ? strerror(error) : fault.text);
    else if (pr_text_trim(pr_buf_slice(&file)).len == 0)
        code = cli_fail(CLI_FAILED, "%s is empty", path);
    else if (pr_slice_find(pr_buf_slice(&file), '\0') != SIZE_MAX ||
             (!pr_utf8_valid(pr_buf_slice(&file)) && !cli_western_decode(pr_buf_slice(&file), &western)))
        code = cli_fail(CLI_FAILED, "cannot read %s: save the letter as HTML or plain text, in UTF-8", path);
    else if (western.len > 0)
        cli_note("%s is read as Windows-1252. Check its letters with --test, or save it as UTF-8", path);
    const char *text = pr_buf_cstr(western.len > 0 ? &western : &file);
    bool html = may_be_html && !pr_slice_iends(pr_slice_str(path), PR_SLICE_LIT(".txt")) &&
                (strcasestr(path, ".htm") != NULL || strstr(text, "</") != NULL);
    pr_json(head, J_STR(html ? "html" : "text", text));
    pr_buf_fini(&file);
    pr_buf_fini(&western);
    return code;
}
