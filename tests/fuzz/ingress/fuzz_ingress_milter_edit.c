/* A milter's changes to the envelope, as its packets would name them: whatever it says, the envelope keeps only
 * addresses that SMTP could have given, and loses only those that the milter has named.
 *
 * Each line is "+" to add a recipient, "-" to delete one, or "=" for the sender; then an address, a tab and parameters.
 */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/scan.h"
#include "common/mail/address.h"
#include "common/mail/gather.h"
#include "ingress/protocol/milter_edit.h"

enum { CHANGES_MAX = 32 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_address(struct pr_slice address)
{
    struct mail_address parsed;
    struct pr_slice rest;
    bool valid = pr_mail_address_parse(address, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &parsed, &rest) == 0;
    pr_assert(pr_no_controls(address) && (valid || pr_slice_ieq_str(address, "postmaster")));
}

static void on_added(void *data, struct pr_slice address, unsigned notify)
{
    check_address(address);
    pr_assert(notify == MAIL_NOTIFY_NEVER || (notify & MAIL_NOTIFY_NEVER) == 0);
    ++*(size_t *)data;
}

static void on_ignored(void *data, const char *what, struct pr_slice address) { (void)data, (void)what, (void)address; }

static void read_changes(struct pr_slice text, struct ing_milter_message *m)
{
    while (text.len > 0 && m->now.n_rcpts < CHANGES_MAX) {
        struct pr_slice line = pr_slice_cut(text, '\n', &text), args;
        line = pr_slice_head(line, pr_slice_find(line, '\0')); /* the protocol's strings end there */
        if (line.len == 0)
            continue;
        struct pr_slice address = pr_slice_cut(pr_slice_from(line, 1), '\t', &args);
        if (line.ptr[0] == '=') {
            m->now.sender_changed = true;
            m->now.sender = address;
            m->now.sender_args = args;
        } else if (address.len > 0) { /* milter_message.c refuses an empty one */
            m->rcpts[m->now.n_rcpts++] = (struct ing_milter_rcpt_change){line.ptr[0] == '+', address, args};
        }
    }
}

static bool is_deleted(const struct ing_milter_message *m, const struct mail_rcpt *r)
{
    for (size_t i = 0; i < m->now.n_rcpts; i++) {
        struct pr_slice named = m->rcpts[i].address;
        if (!m->rcpts[i].added && (pr_slice_ieq(named, r->address) || pr_slice_ieq(named, r->given)))
            return true;
    }
    return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct mail_rcpt given[] = {{.address = {"a@x.example", 11}},
                                             {.address = {"b@y.example", 11}, .given = {"all@x.example", 13}}};
    struct ing_milter_rcpt_change changes[CHANGES_MAX];
    struct ing_milter_message m = {.rcpts = changes};
    struct mail_envelope e = {.sender = PR_SLICE_LIT("s@z.example")};
    struct pr_arena arena = {0};
    size_t n_added = 0, n_left = 0, n_kept = 0;
    const struct ing_milter_edit edit = {
        &e, &arena, NULL, "mx.example", size % 2 ? "origin.example" : NULL, on_added, on_ignored, &n_added};
    pr_mail_envelope_group(&e, given, PR_ARRAY_LEN(given), PR_SLICE_LIT("mx.example"), &arena);
    read_changes(pr_slice(data, size), &m);
    bool any_left = ing_milter_edit(&edit, &m);
    (void)pr_mail_envelope_rcpts(&e, 0, &arena, &n_left);
    for (size_t i = 0; i < PR_ARRAY_LEN(given); i++)
        n_kept += !is_deleted(&m, &given[i]);
    pr_assert(n_left == n_kept && any_left == (n_left + n_added > 0));
    if (e.sender.len > 0)
        check_address(e.sender);
    pr_arena_fini(&arena);
    return 0;
}
