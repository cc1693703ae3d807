/* convert.c - converts mail for hosts that lack an extension it needs (RFC 6152 3, RFC 6531 3.2, RFC 3030 3): domains to
 * their ASCII form, content to another transfer encoding. The unsubscribe link gets into the body in the same way.
 *
 * This happens before signing, because the signature must cover what is sent. A converted message stays so for the next
 * hosts of the attempt, because every host accepts it. The queue keeps the message as it arrived. */
#include "common/mail/address.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/transcode.h"
#include "common/mail/options.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/message/convert.h"
#include "deliverer/shell/message/personal.h"

/* Writes the domain in ASCII if the whole address is ASCII then; otherwise leaves the address unchanged. */
static void add_ascii(void *data, struct pr_slice address, struct pr_buf *out)
{
    size_t at = pr_slice_rfind(address, '@'), start = out->len;
    (void)data;
    if (at == SIZE_MAX || pr_is_ascii(address) || !pr_is_ascii(pr_slice_head(address, at))) {
        pr_buf_add(out, address);
        return;
    }
    pr_buf_add(out, pr_slice_head(address, at + 1));
    if (pr_mail_domain_ascii(pr_slice_from(address, at + 1), out) != 0) {
        out->len = start;
        pr_buf_add(out, address);
    }
}

static struct pr_slice ascii_address(struct job *job, struct pr_slice address)
{
    struct pr_buf out = {0};
    if (pr_is_ascii(address))
        return address;
    add_ascii(NULL, address, &out);
    return pr_arena_take(&job->arena, &out);
}

static void fit_envelope(struct job *job)
{
    bool ascii = true;
    job->envelope.sender = ascii_address(job, job->envelope.sender);
    for (size_t i = 0; i < job->group.n_rcpts; i++)
        ascii = ascii && pr_is_ascii(job->group.rcpts[i].address);
    if (ascii)
        return;
    struct mail_rcpt *rcpts = pr_arena_alloc(&job->arena, job->group.n_rcpts * sizeof *rcpts);
    memcpy(rcpts, job->group.rcpts, job->group.n_rcpts * sizeof *rcpts);
    for (size_t i = 0; i < job->group.n_rcpts; i++)
        rcpts[i].address = ascii_address(job, rcpts[i].address);
    job->group.rcpts = rcpts;
}

void dlv_job_fit_header(struct pr_slice head, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_mail_header_rewrite(head, add_ascii, NULL, out);
}

struct dlv_verdict dlv_job_unfit(void)
{
    return dlv_verdict_own(
        MAIL_OUTCOME_PERM, MAIL_SCOPE_MESSAGE, MAIL_STAGE_MAIL, "5.6.7",
        "the header names an internationalized address, and the remote host does not offer SMTPUTF8");
}

struct mail_transcoder *dlv_job_transcoder(const struct job *job, unsigned to)
{
    struct mail_transcoder *t = pr_mail_transcoder_new(to);
    if ((to & MAIL_TO_FILLED) != 0 && job->link.len > 0)
        pr_mail_transcoder_fill(t, job->envelope.placeholder, job->link);
    if ((to & MAIL_TO_FILLED) != 0 && job->view_link.len > 0)
        pr_mail_transcoder_fill(t, PR_SLICE_LIT(MAIL_VIEW_PLACEHOLDER), job->view_link);
    if ((to & MAIL_TO_FILLED) != 0 && job->tracked.tracker.data != NULL)
        pr_mail_transcoder_track(t, &job->tracked.tracker);
    return t;
}

static bool fit_content(struct job *job, unsigned to)
{
    struct pr_buf header = {0}, out = {0};
    struct dlv_mail *m = &job->mail;
    bool ascii = (to & (MAIL_TO_7BIT | MAIL_TO_ASCII_HEADER)) != 0;
    if (ascii)
        dlv_job_fit_header(m->content, &header);
    struct pr_slice content = ascii ? pr_buf_slice(&header) : m->content;
    struct mail_transcoder *t = dlv_job_transcoder(job, to);
    if (pr_mail_transcoder_run(t, content, &out))
        content = pr_buf_slice(&out);
    bool lost = pr_mail_transcoder_loses_address(t);
    pr_mail_transcoder_free(t);
    m->content = pr_arena_dup(&job->arena, content);
    m->size_bytes = content.len;
    m->facts.known = false;
    pr_buf_fini(&header);
    pr_buf_fini(&out);
    return !lost;
}

bool dlv_job_fit(struct conn *c, struct job *job, struct dlv_verdict *ret_verdict)
{
    const struct dlv_caps *caps = dlv_client_caps(c->client);
    struct dlv_mail *m = &job->mail;
    if (!m->facts.known)
        m->facts = dlv_mail_look(m);
    if ((caps->bits & DLV_CAP_SMTPUTF8) == 0)
        fit_envelope(job);
    unsigned to = dlv_mail_needs(m, caps, c->lmtp) | (dlv_job_has_links(job) ? MAIL_TO_FILLED & ~m->fit : 0);
    if (to == 0)
        return true;
    m->fit |= to;
    job->sealed = false;
    m->prefix = pr_slice(NULL, 0);
    if (!m->complete) {
        pr_mail_transcoder_free(job->coder);
        job->coder = NULL;
        job->looked = job->hashed = false;
        if (caps->size_max == 0 || m->size_bytes <= caps->size_max)
            m->size_bytes = 0;
        m->facts = dlv_mail_look(m);
        return true;
    }
    job->envelope.body_hash = pr_slice(NULL, 0);
    bool fits = fit_content(job, to);
    if (!fits)
        *ret_verdict = dlv_job_unfit();
    m->facts = dlv_mail_look(m);
    return fits;
}
