#include "deliverer/shell/message/names.h"

#include "common/mailauth/dkim/author.h"
#include "common/mailauth/dkim/verify.h"
#include "deliverer/shell/message/personal.h"
#include "deliverer/shell/message/unpacking.h"

void dlv_author_of(struct pr_slice content, struct pr_buf *out)
{
    struct dkim_header h = {0};
    if (pr_dkim_header_split(pr_slice_head(content, pr_dkim_header_end(content)), &h) != 0 ||
        pr_dkim_author_domain(&h, out) != 0)
        pr_buf_clear(out);
    pr_dkim_header_fini(&h);
}

static void add_signers(struct pr_slice header, struct pr_arena *arena, struct dlv_names *out)
{
    struct dkim_header h = {0};
    if (pr_dkim_header_split(header, &h) != 0)
        return;
    for (size_t i = 0; i < h.n && out->n_signers < DLV_SIGNERS_MAX; i++) {
        struct dkim_signature s = {0};
        struct dkim_verdict ignored;
        if (!pr_slice_ieq(h.fields[i].name, PR_SLICE_LIT("DKIM-Signature")))
            continue;
        (void)pr_dkim_signature_parse(&h.fields[i], &s, &ignored);
        dlv_names_add_signer(out, s.domain, arena);
        pr_dkim_signature_fini(&s);
    }
    pr_dkim_header_fini(&h);
}

void dlv_content_names(struct pr_slice content, struct pr_arena *arena, struct dlv_names *ret)
{
    struct pr_buf author = {0};
    dlv_author_of(content, &author);
    *ret = (struct dlv_names){.author = pr_arena_take(arena, &author)};
    if (ret->author.len > 0)
        add_signers(pr_slice_head(content, pr_dkim_header_end(content)), arena, ret);
}

void dlv_job_names(const struct dlv_worker *w, const struct job *job, struct pr_arena *arena, struct dlv_names *ret)
{
    const struct dlv_mail *m = &job->mail;
    struct pr_slice content = dlv_unpacking_look(w, job);
    struct pr_slice header = m->complete ? pr_slice_head(content, pr_dkim_header_end(content)) : m->header;
    struct pr_buf author = {0};
    dlv_author_of(header, &author);
    *ret = (struct dlv_names){.destination = dlv_dest_name(job->core.dest),
                              .source = dlv_dest_pool(job->core.dest),
                              .path = dlv_job_path_domain(w, job),
                              .author = pr_arena_dup(arena, pr_buf_slice(&author))};
    pr_buf_fini(&author);
    if (ret->author.len == 0)
        return;
    add_signers(m->prefix, arena, ret); /* our own signatures, once they are made */
    add_signers(header, arena, ret);
}
