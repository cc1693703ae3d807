/* The message as mailboxes and programs get it. */
#include <errno.h>
#include <sys/mman.h>
#include <time.h>

#include "common/sys/file.h"
#include "deliverer/agent/delivery.h"

enum { WRITE_BYTES = 64 * 1024 };

static bool has(const char *form, char flag) { return strchr(form, flag) != NULL; }

/* One octet more, because an empty mapping is an error. */
static void *map(const struct agent_delivery *d)
{
    return mmap(NULL, d->size + 1, PROT_READ, MAP_PRIVATE, d->content, 0);
}

static bool is_field(struct pr_slice line, const char *name, struct pr_slice *ret_value)
{
    return pr_slice_istarts(line, pr_slice_str(name)) &&
           pr_slice_ieq_str(pr_slice_trim(pr_slice_cut(line, ':', ret_value)), name);
}

static void add_from_line(const struct agent_delivery *d, const char *eol, struct pr_buf *out)
{
    char date[40] = "";
    struct tm tm;
    time_t now = time(NULL);
    if (localtime_r(&now, &tm) != NULL)
        (void)strftime(date, sizeof date, "%a %b %e %H:%M:%S %Y", &tm);
    pr_buf_str(out, d->sender.len == 0 ? "From MAILER-DAEMON" : "From ");
    for (size_t i = 0; i < d->sender.len; i++) /* readers split the line at blanks */
        pr_buf_char(out, (char)(d->sender.ptr[i] == ' ' ? '_' : d->sender.ptr[i]));
    pr_buf_printf(out, "  %s%s", date, eol);
}

static void add_head(const struct agent_delivery *d, const char *form, const char *eol, struct pr_buf *out)
{
    if (has(form, 'F'))
        add_from_line(d, eol, out);
    if (has(form, 'R'))
        pr_buf_printf(out, "Return-Path: <%.*s>%s", PR_SLICE_ARG(d->sender), eol);
    if (has(form, 'O'))
        pr_buf_printf(out, "X-Original-To: %.*s%s", PR_SLICE_ARG(d->original), eol);
    if (has(form, 'D'))
        pr_buf_printf(out, "Delivered-To: %.*s%s", PR_SLICE_ARG(d->recipient), eol);
}

int dlv_agent_write_message(const struct agent_delivery *d, const char *form, int fd)
{
    const char *eol = has(form, '\r') ? "\r\n" : "\n";
    struct pr_buf out = {0};
    bool in_header = true, dropped = false;
    int error = 0;
    void *content = map(d);
    if (content == MAP_FAILED)
        return errno;
    add_head(d, form, eol, &out);
    for (struct pr_slice rest = pr_slice(content, d->size), value; rest.len > 0 && error == 0;) {
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        in_header = in_header && line.len > 0;
        if (!in_header || (line.ptr[0] != ' ' && line.ptr[0] != '\t')) /* RFC 5321 4.4: there is only ours */
            dropped = in_header && has(form, 'R') && is_field(line, "Return-Path", &value);
        if (dropped)
            continue;
        if (pr_slice_starts(line, PR_SLICE_LIT("From ")) && has(form, '>'))
            pr_buf_char(&out, '>');
        if (pr_slice_starts(line, PR_SLICE_LIT(".")) && has(form, '.'))
            pr_buf_char(&out, '.');
        pr_buf_add(&out, line);
        pr_buf_str(&out, eol);
        if (out.len >= WRITE_BYTES) {
            error = pr_file_write(fd, pr_buf_slice(&out));
            pr_buf_clear(&out);
        }
    }
    pr_buf_str(&out, has(form, 'B') ? eol : "");
    error = error != 0 ? error : pr_file_write(fd, pr_buf_slice(&out));
    pr_buf_fini(&out);
    (void)munmap(content, d->size + 1);
    return error;
}

bool dlv_agent_was_here(const struct agent_delivery *d)
{
    bool found = false;
    void *content = map(d);
    if (content == MAP_FAILED)
        return false;
    struct pr_slice rest = pr_slice(content, d->size), line, value;
    while (!found && rest.len > 0 && (line = pr_slice_cut(rest, '\n', &rest)).len > 0)
        found = is_field(line, "Delivered-To", &value) && pr_slice_ieq(pr_slice_trim(value), d->recipient);
    (void)munmap(content, d->size + 1);
    return found;
}
