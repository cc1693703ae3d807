#include "deploy/cli/base/message_file.h"

#include <errno.h>
#include <string.h>

#include "common/base/text.h"
#include "common/mail/dot.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/file.h"

enum { MESSAGE_MAX = 256 * 1024 * 1024 };

/* Does each line of the header end in CR LF? Then the body is as it was sent: a binary one may hold any line end. */
static bool has_crlf(struct pr_slice s)
{
    size_t lines = 0;
    for (size_t lf; (lf = pr_slice_find(s, '\n')) != SIZE_MAX; s = pr_slice_from(s, lf + 1), lines++)
        if (lf == 0 || s.ptr[lf - 1] != '\r')
            return false;
        else if (lf == 1)
            return true;
    return lines > 0;
}

/* Takes one line with its end. */
static struct pr_slice next_line(struct pr_slice *s)
{
    size_t lf = pr_slice_find(*s, '\n');
    struct pr_slice line = pr_slice_head(*s, lf == SIZE_MAX ? s->len : lf + 1);
    *s = pr_slice_from(*s, line.len);
    return line;
}

/* RFC 4155, and the usual quoting: a line "From " begins a message, and in a text such lines have one ">" more. */
static void open_mbox(struct pr_slice text, struct pr_buf *out)
{
    static const struct pr_slice from = {"From ", 5};
    bool empty = false;
    (void)next_line(&text);
    while (text.len > 0) {
        struct pr_slice line = next_line(&text);
        size_t quotes = 0;
        while (quotes < line.len && line.ptr[quotes] == '>')
            quotes++;
        bool is_from = pr_slice_starts(pr_slice_from(line, quotes), from);
        if (is_from && quotes == 0 && empty) {
            cli_note("the file has several messages: only the first is read");
            return;
        }
        pr_buf_add(out, pr_slice_from(line, is_from && quotes > 0));
        empty = pr_slice_eq_str(line, "\n") || pr_slice_eq_str(line, "\r\n");
    }
}

int cli_read_message(const char *path, struct pr_buf *out)
{
    struct pr_buf raw = {0}, room = {0}, mbox = {0};
    struct pr_text_fault ignored;
    int error = cli_read_file(path, MESSAGE_MAX, &raw, NULL);
    if (error != 0) {
        pr_buf_fini(&raw);
        return error == EFBIG ? cli_fail(CLI_FAILED, "%s: larger than %d MiB", path, MESSAGE_MAX >> 20)
                              : cli_fail(CLI_FAILED, "%s: %s", path, strerrordesc_np(error));
    }
    struct pr_slice text = pr_buf_slice(&raw);
    (void)!pr_text_open(text, &room, &text, &ignored);
    if (pr_slice_starts(text, PR_SLICE_LIT("From "))) {
        open_mbox(text, &mbox);
        text = pr_buf_slice(&mbox);
    }
    if (has_crlf(text)) {
        pr_buf_add(out, text);
    } else {
        struct mail_crlf_encoder e;
        pr_mail_crlf_encoder_init(&e);
        pr_mail_crlf_encode(&e, text, out);
        pr_mail_crlf_finish(&e, out);
    }
    pr_buf_fini(&raw);
    pr_buf_fini(&room);
    pr_buf_fini(&mbox);
    return CLI_OK;
}
