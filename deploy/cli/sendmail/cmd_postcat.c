/* cmd_postcat.c - postcat, for messages of our queue and for Postfix's queue files. */
#include <time.h>
#include <unistd.h>

#include "common/mail/mime/mime.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/sendmail/queue_file.h"
#include "deploy/cli/sendmail/sendmail.h"
#include "deploy/cli/sendmail/stored.h"

enum { ENVELOPE = 1, HEADER = 2, BODY = 4, TIMEOUT_MS = 60000 };
static const char program[] = "postcat";

static void print_time(const char *label, struct pr_slice data, struct pr_buf *out)
{
    uint32_t seconds = 0;
    char text[32] = "";
    struct tm tm;
    time_t t = pr_parse_u32(pr_slice_cut(pr_slice_trim(data), ' ', &data), UINT32_MAX, &seconds) == 0 ? seconds : 0;
    if (localtime_r(&t, &tm) != NULL)
        (void)strftime(text, sizeof text, "%a %b %e %H:%M:%S %Y", &tm);
    pr_buf_printf(out, "%s: %s\n", label, text);
}

static void print_record(const struct queue_record *r, const char *name, struct pr_buf *out)
{
    static const char *const labels[128] = {['C'] = "message_size",
                                            ['T'] = "message_arrival_time",
                                            ['W'] = "warning_message_time",
                                            ['F'] = "sender_fullname",
                                            ['S'] = "sender",
                                            ['A'] = "named_attribute",
                                            ['O'] = "original_recipient",
                                            ['R'] = "recipient",
                                            ['D'] = "done_recipient",
                                            ['/'] = "canceled_recipient",
                                            ['L'] = "content_filter",
                                            ['>'] = "redirect_to",
                                            ['V'] = "verp_delimiters",
                                            ['M'] = "MESSAGE CONTENTS",
                                            ['X'] = "HEADER EXTRACTED",
                                            ['E'] = "MESSAGE FILE END"};
    const struct pr_slice created = PR_SLICE_LIT("create_time=");
    const char *label = labels[r->type & 127];
    if (label == NULL)
        return;
    if (strchr("MXE", r->type) != NULL)
        pr_buf_printf(out, "*** %s %s ***\n", label, name);
    else if (r->type == 'T' || r->type == 'W')
        print_time(label, r->data, out);
    else if (r->type == 'A' && pr_slice_starts(r->data, created))
        print_time("create_time", pr_slice_from(r->data, created.len), out);
    else
        pr_buf_printf(out, "%s: %.*s\n", label, PR_SLICE_ARG(r->data));
}

static bool is_header_line(struct pr_slice line)
{
    size_t colon = pr_slice_find(line, ':');
    if (line.len > 0 && (line.ptr[0] == ' ' || line.ptr[0] == '\t'))
        return true;
    return colon != SIZE_MAX && pr_mail_field_name_valid(pr_slice_trim(pr_slice_head(line, colon)));
}

static int print_file(struct pr_slice bytes, const char *name, unsigned wanted)
{
    struct queue_reader reader = {.file = bytes};
    struct queue_record r;
    struct pr_buf out = {0};
    unsigned part = HEADER;
    bool continued = false;
    if ((wanted & ENVELOPE) != 0)
        pr_buf_printf(&out, "*** ENVELOPE RECORDS %s ***\n", name);
    while (cli_queue_record_next(&reader, &r)) {
        if (r.is_text && !continued && !is_header_line(r.data))
            part = BODY;
        continued = r.is_text && r.type == 'L';
        if (r.is_text && (wanted & part) != 0) {
            pr_buf_add(&out, r.data);
            pr_buf_str(&out, continued ? "" : "\n");
        } else if (!r.is_text && (wanted & ENVELOPE) != 0) {
            print_record(&r, name, &out);
        }
    }
    int code = cli_print(&out);
    return reader.fault == NULL ? code : cli_sendmail_fail(program, 1, "fatal: %s: %s", name, reader.fault);
}

static int show_file(const char *path, unsigned wanted)
{
    struct pr_buf bytes = {0};
    int err = cli_read_file(path, QUEUE_FILE_MAX, &bytes, NULL);
    int code = err == 0 ? print_file(pr_buf_slice(&bytes), path, wanted)
                        : cli_sendmail_fail(program, 1, "fatal: open %s: %s", path, strerrordesc_np(err));
    pr_buf_fini(&bytes);
    return code;
}

static int show_queued(const char *config, const char *id, unsigned wanted)
{
    struct api a = {.timeout_ms = TIMEOUT_MS};
    struct pr_buf bytes = {0};
    struct pr_buf name = {0};
    json_t *message = NULL;
    int code = cli_sendmail_config(config, &a.config);
    if (code == 0)
        code = cli_stored_describe(&a, id, &message);
    if (code == 0)
        code = cli_stored_format(&a, message, &bytes);
    pr_buf_printf(&name, "%s/%s", cli_stored_queue(message), id);
    if (code == 0)
        code = print_file(pr_buf_slice(&bytes), pr_buf_cstr(&name), wanted);
    json_decref(message);
    pr_buf_fini(&bytes);
    pr_buf_fini(&name);
    cli_api_fini(&a);
    return code;
}

int cli_postcat_main(int argc, char **argv)
{
    const char *config = NULL;
    unsigned wanted = 0;
    bool queued = false;
    for (int o; (o = getopt(argc, argv, "bc:ehqv")) != -1;) {
        if (o == '?')
            return cli_sendmail_fail(program, 1, "usage: postcat [-beh] [-c file] [-q queue_id... | file...]");
        if (o == 'c')
            config = cli_sendmail_config_option(optarg);
        queued |= o == 'q';
        wanted |= o == 'e' ? ENVELOPE : o == 'h' ? HEADER : o == 'b' ? BODY : 0;
    }
    if (wanted == 0)
        wanted = ENVELOPE | HEADER | BODY;
    int code = optind == argc ? show_file("-", wanted) : 0;
    for (int i = optind; i < argc && code == 0; i++)
        code = queued ? show_queued(config, argv[i], wanted) : show_file(argv[i], wanted);
    return code != 0;
}
