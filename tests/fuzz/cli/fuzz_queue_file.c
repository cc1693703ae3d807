/* Any bytes as a Postfix queue file, a bounce log, an XIMPORT value and a Received field: what is read is bounded by
 * the input, and reads the same after it has been written again. */
#include "common/base/assert.h"
#include "common/mail/timing.h"
#include "deploy/cli/sendmail/queue_file.h"

static void write_and_read(const struct queue_file *f, struct pr_arena *arena)
{
    struct pr_buf bytes = {0};
    struct queue_file again;
    cli_queue_file_format(f, &bytes);
    pr_assert(cli_queue_file_parse(pr_buf_slice(&bytes), &again) == NULL);
    pr_assert(again.arrival_us == f->arrival_us && again.n_rcpts == f->n_rcpts && again.warned == f->warned &&
              again.ret == f->ret);
    pr_assert(pr_slice_eq(again.sender, f->sender) &&
              pr_slice_eq(pr_buf_slice(&again.content), pr_buf_slice(&f->content)));
    for (size_t i = 0; i < f->n_rcpts; i++) {
        const struct queue_rcpt *r = &again.rcpts[i];
        pr_assert(pr_slice_eq(r->address, f->rcpts[i].address) && r->done == f->rcpts[i].done &&
                  r->notify == f->rcpts[i].notify);
        pr_assert(cli_queue_mailbox(r->address, "x", arena).len <= 2 * r->address.len + 4);
    }
    cli_queue_file_fini(&again);
    pr_buf_fini(&bytes);
}

static void as_parameter(struct pr_slice in, struct pr_arena *arena)
{
    struct mail_import m;
    struct mail_import again;
    struct pr_buf text = {0};
    if (!pr_mail_import_parse(in, arena, &m))
        return;
    pr_mail_import_format(&m, &text);
    pr_assert(text.len < MAIL_IMPORT_LINE_MAX && pr_mail_import_parse(pr_buf_slice(&text), arena, &again));
    pr_assert(pr_slice_eq(m.key, again.key) && m.arrival.ms == again.arrival.ms &&
              memcmp(m.is, again.is, sizeof m.is) == 0);
    for (size_t i = 0; i < MAIL_IMPORT_TEXT_NR; i++)
        pr_assert(pr_slice_eq(m.texts[i], again.texts[i]));
    pr_buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice in = pr_slice(data, size);
    struct pr_arena arena = {0};
    struct queue_file f;
    struct queue_log_entry entry;
    pr_wall time;
    if (cli_queue_file_parse(in, &f) == NULL)
        write_and_read(&f, &arena);
    pr_assert(f.content.len <= size && f.n_rcpts <= size);
    cli_queue_file_fini(&f);
    as_parameter(in, &arena);
    pr_assert(!pr_mail_received_time(in, &time) || time.ms > 0);
    while (cli_queue_log_next(&in, &entry))
        pr_assert(entry.kind < MAIL_DSN_KIND_NR);
    pr_arena_fini(&arena);
    return 0;
}
