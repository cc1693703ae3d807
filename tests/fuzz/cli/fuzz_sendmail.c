/* What a program gives to `sendmail -t`. The first line is the value of -f, if it is not empty; the second is a further
 * recipient. The result has only CRLF as line ends and no Bcc, and its addresses are fit for SMTP commands. */
#include "common/base/assert.h"
#include "common/base/scan.h"
#include "common/mail/address.h"
#include "deploy/cli/sendmail/sendmail.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_address(const struct sendmail_message *m, const char *address)
{
    struct mail_address parsed;
    struct pr_slice rest;
    unsigned flags = MAIL_ADDRESS_BARE | (m->utf8 ? MAIL_ADDRESS_ALLOW_UTF8 : 0);
    int rc = pr_mail_address_parse(pr_slice_str(address), flags, &parsed, &rest);
    pr_assert(rc == 0 && pr_no_controls(pr_slice_str(address)));
}

static void check_content(struct pr_slice rest)
{
    bool in_header = true;
    while (rest.len > 0) {
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        pr_assert(rest.ptr != NULL && line.len > 0 && pr_slice_find(line, '\r') == line.len - 1);
        in_header = in_header && line.len > 1;
        if (!in_header || line.ptr[0] == ' ' || line.ptr[0] == '\t')
            continue;
        struct pr_slice value, name = pr_slice_trim(pr_slice_cut(line, ':', &value));
        pr_assert(value.ptr != NULL && !pr_slice_ieq_str(name, "Bcc") && !pr_slice_ieq_str(name, "Resent-Bcc"));
    }
    pr_assert(!in_header);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct sendmail_origin origin = {.hostname = PR_SLICE_LIT("mx.example"),
                                           .mail_name = PR_SLICE_LIT("Postrider"),
                                           .domain = PR_SLICE_LIT("src.example"),
                                           .user = PR_SLICE_LIT("ann"),
                                           .id = PR_SLICE_LIT("id")};
    struct pr_arena arena = {0};
    struct pr_slice input = pr_slice(data, size);
    char *sender = pr_arena_cstr(&arena, pr_slice_cut(input, '\n', &input));
    char *rcpt = pr_arena_cstr(&arena, pr_slice_cut(input, '\n', &input));
    const struct sendmail_args args = {
        .from_header = true, .sender = sender[0] == '\0' ? NULL : sender, .recipients = &rcpt, .n_recipients = 1};
    struct sendmail_message m;
    struct pr_buf error = {0};
    int code = cli_sendmail_make(&args, &origin, input, &m, &error);
    pr_assert((code != 0) == (error.len > 0));
    if (code == 0) {
        pr_assert(m.n_rcpts > 0 && m.eight_bit != pr_is_ascii(pr_buf_slice(&m.content)));
        for (size_t i = 0; i < m.n_rcpts; i++)
            check_address(&m, m.rcpts[i]);
        if (m.sender[0] != '\0')
            check_address(&m, m.sender);
        check_content(pr_buf_slice(&m.content));
        cli_sendmail_message_fini(&m);
    }
    pr_buf_fini(&error);
    pr_arena_fini(&arena);
    return 0;
}
