#include "deploy/cli/sendmail/stored.h"

#include "common/base/alloc.h"
#include "common/mail/mime/lex.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/sendmail/queue_file.h"

static const char *path_of(const char *id, const char *tail, struct pr_buf *out)
{
    pr_buf_str(out, "/api/v2/messages/");
    pr_percent_encode(pr_slice_str(id), out);
    pr_buf_str(out, tail);
    return pr_buf_cstr(out);
}

int cli_stored_describe(struct api *a, const char *id, json_t **ret)
{
    struct pr_buf path = {0};
    int code = cli_api_one(a, "GET", path_of(id, "", &path), NULL, ret);
    pr_buf_fini(&path);
    return code;
}

const char *cli_stored_queue(const json_t *message)
{
    const char *state = cli_api_str(message, "state");
    return strcmp(state, "held") == 0 ? "hold" : strcmp(state, "scheduled") == 0 ? "deferred" : "active";
}

static struct pr_slice text_of(const json_t *o, const char *key) { return pr_slice_str(cli_api_str(o, key)); }

static struct pr_slice unquoted(struct pr_slice mailbox, struct pr_arena *arena)
{
    struct pr_buf b = {0};
    pr_mail_lex_unquote(mailbox, &b);
    return pr_arena_take(arena, &b);
}

static struct queue_rcpt recipient_of(const json_t *o, struct pr_arena *arena)
{
    static const char *const words[] = {"never", "success", "failure", "delay"};
    const json_t *notify = json_object_get(o, "notify");
    struct queue_rcpt r = {.address = unquoted(text_of(o, "address"), arena),
                           .orcpt = text_of(o, "orcpt"),
                           .done = !pr_slice_eq_str(text_of(o, "status"), "pending")};
    for (size_t i = 0; i < json_array_size(notify); i++)
        for (unsigned bit = 0; bit < PR_ARRAY_LEN(words); bit++)
            if (pr_slice_eq_str(pr_slice_str(json_string_value(json_array_get(notify, i))), words[bit]))
                r.notify |= 1u << bit;
    return r;
}

int cli_stored_format(struct api *a, const json_t *message, struct pr_buf *out)
{
    static const char *const keys[MAIL_IMPORT_TEXT_NR] = {[MAIL_IMPORT_ADDRESS] = "client_address",
                                                          "client_name",
                                                          "helo",
                                                          "protocol",
                                                          "tenant",
                                                          "class",
                                                          "campaign",
                                                          "pool"};
    struct pr_arena arena = {0};
    struct pr_buf path = {0};
    const json_t *rcpts = json_object_get(message, "recipients");
    struct pr_slice ret = text_of(message, "ret");
    struct queue_file f = {.arrival_us = cli_api_num(message, "arrival_ms") * 1000,
                           .sender = unquoted(text_of(message, "sender"), &arena),
                           .envid = text_of(message, "envid"),
                           .smtputf8 = cli_api_bool(message, "smtputf8"),
                           .submitted = cli_api_bool(message, "submitted"),
                           .warned = cli_api_bool(message, "delay_warned")};
    if (ret.len > 0)
        f.ret = pr_slice_eq_str(ret, "full") ? MAIL_RET_FULL : MAIL_RET_HDRS;
    for (size_t i = MAIL_IMPORT_ADDRESS; i < MAIL_IMPORT_TEXT_NR; i++)
        f.texts[i] = text_of(message, keys[i]);
    for (size_t i = 0; i < json_array_size(rcpts); i++)
        cli_queue_file_add(&f, recipient_of(json_array_get(rcpts, i), &arena));
    int code = cli_api_fetch(a, path_of(cli_api_str(message, "id"), "/content", &path), &f.content);
    if (code == CLI_OK && f.content.len != cli_api_num(message, "size"))
        code = cli_fail(CLI_FAILED, "the content of %s is incomplete", cli_api_str(message, "id"));
    if (code == CLI_OK)
        cli_queue_file_format(&f, out);
    cli_queue_file_fini(&f);
    pr_buf_fini(&path);
    pr_arena_fini(&arena);
    return code;
}
