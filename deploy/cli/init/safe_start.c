#include "deploy/cli/init/safe_start.h"

#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/sys/clock.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/init/service.h"

enum { RSA_BITS = 2048, SECRET_BYTES = 24 };

void cli_safe_start_path(const struct safe_start *s, enum safe_start_file file, struct pr_buf *out)
{
    static const char *const names[] = {[SAFE_START_PASSWORD] = "relay.password",
                                        [SAFE_START_SECRET] = "feedback.secret",
                                        [SAFE_START_TOKEN] = "admin.token",
                                        [SAFE_START_HTTP_TOKENS] = "tokens"};
    if (file == SAFE_START_KEY)
        pr_buf_printf(out, "%s/%s.%s.pem", s->dir, s->selector, s->domain);
    else
        pr_buf_printf(out, "%s/%s", s->dir, names[file]);
}

static int make_content(const struct safe_start *s, enum safe_start_file file, struct pr_buf *out)
{
    char bytes[SECRET_BYTES];
    if (file == SAFE_START_PASSWORD)
        return cli_read_password(false, out);
    if (file == SAFE_START_HTTP_TOKENS)
        return CLI_OK;
    if (file == SAFE_START_KEY)
        return pr_dkim_key_generate(s->algorithm, RSA_BITS, out) == 0 ? CLI_OK
                                                                      : cli_fail(CLI_FAILED, "no key could be made");
    pr_random_bytes(bytes, sizeof bytes);
    pr_hex_encode(pr_slice(bytes, sizeof bytes), out);
    pr_buf_char(out, '\n');
    pr_wipe(bytes, sizeof bytes);
    return CLI_OK;
}

static bool is_needed(const struct safe_start *s, enum safe_start_file file)
{
    if (file == SAFE_START_PASSWORD)
        return s->logs_in;
    if (file == SAFE_START_HTTP_TOKENS)
        return s->bulk != NULL && !s->service;
    return file == SAFE_START_KEY || s->bulk != NULL || (file == SAFE_START_SECRET && !s->relayed);
}

int cli_safe_start_secrets(const struct safe_start *s, const struct cli_node_user *user)
{
    int code = CLI_OK;
    for (enum safe_start_file file = 0; code == CLI_OK && file < SAFE_START_FILE_NR; file++) {
        if (!is_needed(s, file))
            continue;
        struct pr_buf path = {0}, content = {0};
        cli_safe_start_path(s, file, &path);
        if (access(pr_buf_cstr(&path), F_OK) == 0)
            cli_note("%s exists already, and is used", path.ptr);
        else if ((code = make_content(s, file, &content)) == CLI_OK)
            code = cli_node_create_file(path.ptr, pr_buf_slice(&content), 0600, user);
        pr_buf_wipe(&content);
        pr_buf_fini(&path);
    }
    return code;
}

void cli_safe_start_quote(const struct safe_start *s, const char *prefix, enum safe_start_file file, struct pr_buf *out)
{
    struct pr_buf path = {0};
    pr_buf_str(&path, prefix);
    cli_safe_start_path(s, file, &path);
    pr_buf_json(out, pr_buf_slice(&path));
    pr_buf_fini(&path);
}

void cli_safe_start_settings(const struct safe_start *s, struct pr_buf *out)
{
    pr_buf_printf(out,
                  "\n# All submitted mail is signed. Mail of other domains gets this signature too.\n"
                  "dkim:\n"
                  "  also_sign_as: %s\n"
                  "  keys:\n"
                  "    - domain: %s\n"
                  "      selector: \"%s\"\n"
                  "      key_file: ",
                  s->domain, s->domain, s->selector);
    cli_safe_start_quote(s, "", SAFE_START_KEY, out);
    if (s->sandbox)
        pr_buf_str(out, "\n  via_relay: all # the sink stands for the recipients' servers");
    if (s->service)
        cli_service_dkim(s->bulk, out);
    pr_buf_char(out, '\n');
    if (!is_needed(s, SAFE_START_SECRET))
        return;
    pr_buf_printf(out,
                  "\nfeedback:\n"
                  "  verp: # each recipient gets its own return path, so that later bounces are matched\n"
                  "    classes: [%s]\n"
                  "    domain: " SAFE_START_RETURN_PATH ".%s\n",
                  s->sandbox ? "bulk" : "transactional, normal, bulk", /* the sink counts mail by its sender */
                  s->domain);
    if (s->sandbox)
        pr_buf_str(out, "    via_relay: true\n");
    pr_buf_printf(out,
                  "  forward_to: postmaster@%s # gets bounces and complaints that are not understood\n"
                  "  keys:\n"
                  "    - secret: ",
                  s->domain);
    cli_safe_start_quote(s, "file:", SAFE_START_SECRET, out);
    if (s->bulk != NULL)
        cli_service_feedback(s->bulk, out);
    if (s->bulk != NULL && !s->service)
        pr_buf_str(out, "\n\nkeep:\n"
                        "  mail: # for `msg cat`, `msg resend` and {{view_url}}; transactional mail has secrets\n"
                        "    - {classes: [bulk], for: 45d}");
    pr_buf_char(out, '\n');
}
