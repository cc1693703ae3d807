#include "submission.h"

#include "common/mailauth/dkim/key.h"

#define RETURN_PATHS "bounces.sim.test"

const char submission_settings[] =
    "dkim: {keys: [{domain: '*', selector: one, key_file: " ROOT "/dkim.pem}]}\n"
    "feedback:\n"
    "  verp: {classes: [transactional, normal, bulk], domain: " RETURN_PATHS ", via_relay: true}\n"
    "  forward_to: postmaster@sim.test\n"
    "  keys: [{secret: only-for-the-simulation-and-long-enough}]\n";

void submission_write_key(void)
{
    struct pr_buf pem = {0};
    if (pr_dkim_key_generate(DKIM_ED25519_SHA256, 0, &pem) != 0)
        broken("no DKIM key can be made");
    file_write("dkim.pem", pr_buf_slice(&pem));
    pr_buf_fini(&pem);
}

bool mail_is_submitted(const struct mail *m) { return m->groups[0].n == 1; }

unsigned mail_queued_groups(const struct mail *m)
{
    unsigned n = 0;
    for (size_t g = 0; g < m->n_groups; g++)
        n += mail_is_submitted(m) ? (unsigned)m->groups[g].n : 1;
    return n;
}

void submission_check_sender(const struct mail *m, struct pr_slice sender)
{
    if (pr_slice_iends(sender, PR_SLICE_LIT("@" RETURN_PATHS)) != mail_is_submitted(m))
        broken("mail %" PRIu64 " has the wrong return path: %.*s", m->id, PR_SLICE_ARG(sender));
}

static struct pr_slice strip_field(const struct mail *m, const char *name, struct pr_slice content)
{
    if (!pr_slice_starts(content, pr_slice_str(name)))
        broken("mail %" PRIu64 " lacks the field %s", m->id, name);
    do
        (void)pr_slice_cut(content, '\n', &content);
    while (content.len > 0 && (content.ptr[0] == ' ' || content.ptr[0] == '\t'));
    return content;
}

struct pr_slice submission_strip_signature(const struct mail *m, struct pr_slice content)
{
    if (!mail_is_submitted(m))
        return content;
    return strip_field(m, "X-Postrider-Recipient", strip_field(m, "DKIM-Signature", content));
}
