#include "deploy/cli/sendmail/queue_file.h"

enum { LINE_MAX_BYTES = 2048 }; /* Postfix's line_length_limit */

static void record(struct pr_buf *out, char type, struct pr_slice data)
{
    size_t len = data.len;
    pr_buf_char(out, type);
    for (; len > 0x7f; len >>= 7)
        pr_buf_u8(out, (len & 0x7f) | 0x80);
    pr_buf_u8(out, (unsigned)len);
    pr_buf_add(out, data);
}

static void record_printf(struct pr_buf *out, char type, const char *fmt, ...) PR_PRINTF(3, 4);
static void record_printf(struct pr_buf *out, char type, const char *fmt, ...)
{
    struct pr_buf data = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&data, fmt, ap);
    va_end(ap);
    record(out, type, pr_buf_slice(&data));
    pr_buf_fini(&data);
}

static void attribute(struct pr_buf *out, const char *name, struct pr_slice value)
{
    if (name != NULL && value.len > 0)
        record_printf(out, 'A', "%s=%.*s", name, PR_SLICE_ARG(value));
}

/* Of fixed length, so that it can be written again. */
static void sizes(const struct queue_file *f, size_t start, size_t end, struct pr_buf *out)
{
    enum { UTF8_REQUESTED_AND_USED = 3 };
    record_printf(out, 'C', "%15zu %15zu %15zu %15d %15zu %15d", end - start, start, f->n_rcpts, 0, end - start,
                  f->smtputf8 ? UTF8_REQUESTED_AND_USED : 0);
}

static void envelope(const struct queue_file *f, struct pr_buf *out)
{
    unsigned long long seconds = f->arrival_us / 1000000;
    record_printf(out, 'T', "%llu %u", seconds, (unsigned)(f->arrival_us % 1000000));
    record_printf(out, 'A', "create_time=%llu", seconds);
    record_printf(out, 'A', "rewrite_context=remote");
    if (f->submitted)
        record_printf(out, 'A', "postrider_submitted=yes");
    attribute(out, "envelope_id", f->envid);
    if (f->ret != MAIL_RET_DEFAULT)
        record_printf(out, 'A', "ret_flags=%u", (unsigned)f->ret);
    record(out, 'S', f->sender);
    if (!pr_is_ascii(pr_buf_slice(&f->content)))
        record_printf(out, 'A', "encoding=8bit");
    for (size_t i = 0; i < MAIL_IMPORT_TEXT_NR; i++)
        attribute(out, cli_queue_attributes[i], f->texts[i]);
    if (f->warned)
        record_printf(out, 'W', "%15d", 0);
    for (size_t i = 0; i < f->n_rcpts; i++) {
        const struct queue_rcpt *r = &f->rcpts[i];
        attribute(out, "dsn_orig_rcpt", r->orcpt);
        if (r->notify != 0)
            record_printf(out, 'A', "notify_flags=%u", r->notify);
        record(out, 'O', r->original.len > 0 ? r->original : r->address);
        record(out, r->done ? 'D' : 'R', r->address);
    }
}

void cli_queue_file_format(const struct queue_file *f, struct pr_buf *out)
{
    struct pr_buf first = {0};
    sizes(f, 0, 0, out);
    envelope(f, out);
    record(out, 'M', PR_SLICE_LIT(""));
    size_t start = out->len;
    for (struct pr_slice rest = pr_buf_slice(&f->content); rest.len > 0;) {
        struct pr_slice line = pr_slice_head(rest, pr_slice_find_slice(rest, PR_SLICE_LIT("\r\n")));
        bool ends = line.len < rest.len;
        rest = pr_slice_from(rest, line.len + (ends ? 2 : 0));
        for (; line.len > LINE_MAX_BYTES; line = pr_slice_from(line, LINE_MAX_BYTES))
            record(out, 'L', pr_slice_head(line, LINE_MAX_BYTES));
        record(out, ends ? 'N' : 'L', line);
    }
    sizes(f, start, out->len, &first);
    memcpy(out->ptr, first.ptr, first.len);
    pr_buf_fini(&first);
    record(out, 'X', PR_SLICE_LIT(""));
    record(out, 'E', PR_SLICE_LIT(""));
}
