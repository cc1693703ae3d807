/* generic_addresses.c - replaces addresses in mail that leaves by SMTP (Postfix: smtp_generic_maps), in the envelope and in the
 * header, before it is signed. Mailbox servers (LMTP) get the message unchanged.
 *
 * The changes apply to one attempt; the queue keeps the original. Tables of rewrite.generic are in memory, so look-ups
 * return at once. If a table cannot be used, the mail is deferred. */
#include "common/base/alloc.h"
#include "common/mail/mime/field_mend.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/signers.h"
#include "common/table/table.h"
#include "common/table/ask.h"
#include "common/table/table_problems.h"
#include "deliverer/shell/message/generic_addresses.h"

/* ---- the tables: opened by the first mail that needs them, kept until the next configuration ---- */

struct dlv_generic {
    struct pr_tables *tables;
    struct pr_config *config; /* that they were made from; referenced */
};

static void on_report(void *data, bool failed, const char *table, const char *text)
{
    const struct dlv_worker *w = data;
    if (failed && w->index == 0) /* log it once: each lane reads the tables */
        pr_error(w->node->log, EV_GENERIC_FAILED, PR_S("table", table), PR_S("reason", text));
}

/* Of the tables of the configuration only ours matter here. */
static void on_line(void *data, const char *table, const char *text)
{
    const struct dlv_worker *w = data;
    const struct pr_config *c = w->generic->config;
    for (size_t i = 0; i < c->rewrite.maps[MAIL_MAP_GENERIC].n; i++)
        if (strcmp(c->rewrite.maps[MAIL_MAP_GENERIC].tables[i], table) == 0)
            on_report(data, strstr(text, PR_TABLE_WARNING) == NULL, table, text);
}

static void on_closed(void *data)
{
    struct dlv_worker *w = data;
    w->handles--;
}

void dlv_generic_close(struct dlv_worker *w)
{
    if (w->generic == NULL)
        return;
    pr_tables_close(w->generic->tables, on_closed, w);
    pr_config_unref(w->generic->config);
    pr_free(w->generic);
    w->generic = NULL;
}

static struct pr_tables *generic_tables(struct dlv_worker *w)
{
    if (w->generic != NULL && w->generic->config == w->set->config)
        return w->generic->tables;
    dlv_generic_close(w);
    w->generic = pr_new(struct dlv_generic);
    w->generic->config = pr_config_ref(w->set->config);
    w->generic->tables = pr_tables_new(w->loop, w->generic->config);
    pr_tables_report_problems(w->generic->tables, w->node->log, true);
    w->handles++;
    pr_tables_on_line(w->generic->tables, on_line, w);
    pr_tables_on_report(w->generic->tables, on_report, w);
    return w->generic->tables;
}

/* ---- addresses ---- */

struct masking {
    struct pr_tables *tables;
    bool utf8;
    struct mail_rewrite_rules rules;
    struct pr_buf why; /* not empty: a look-up failed, for this reason */
};

/* Writes the replacement for the address, or the address itself. */
static void mask(void *data, struct pr_slice address, struct pr_buf *out)
{
    struct masking *m = data;
    struct mail_rewrite *r = pr_mail_rewrite_new(&m->rules, MAIL_REWRITE_OUTGOING, address, m->utf8);
    struct mail_rewrite_question q;
    enum mail_rewrite_state state;
    size_t n;
    while ((state = pr_mail_rewrite_next(r, &q)) == MAIL_REWRITE_ASK) {
        uint64_t id = pr_table_find(m->tables, q.table, q.key, pr_table_tell_rewrite, r);
        if (id != 0) {
            pr_table_cancel(m->tables, id);
            pr_mail_rewrite_failed(r, PR_SLICE_LIT("is still being read"));
        }
    }
    if (state == MAIL_REWRITE_DONE && pr_mail_rewrite_changed(r)) {
        pr_buf_add(out, pr_mail_rewrite_results(r, &n)[0]);
    } else {
        pr_buf_add(out, address);
        if (state != MAIL_REWRITE_DONE && m->why.len == 0)
            pr_buf_add(&m->why, pr_mail_rewrite_why(r));
    }
    pr_mail_rewrite_free(r);
}

static void mask_address(struct masking *m, struct job *job, struct pr_slice *address)
{
    struct pr_buf out = {0};
    if (address->len == 0)
        return; /* the null sender stays */
    mask(m, *address, &out);
    if (!pr_slice_eq(pr_buf_slice(&out), *address))
        *address = pr_arena_dup(&job->arena, pr_buf_slice(&out));
    pr_buf_fini(&out);
}

static bool finish(struct masking *m, struct job *job, struct dlv_verdict *ret_verdict)
{
    bool good = m->why.len == 0;
    if (!good) {
        *ret_verdict = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_MAIL, "4.3.5", "");
        ret_verdict->text = pr_arena_dup(&job->arena, pr_buf_slice(&m->why));
    }
    pr_buf_fini(&m->why);
    return good;
}

bool dlv_job_mask_header(struct dlv_worker *w, struct job *job, struct pr_slice head, struct pr_buf *out,
                     struct dlv_verdict *ret_verdict)
{
    struct masking m = {.tables = generic_tables(w), .utf8 = job->envelope.smtputf8};
    pr_config_rewrite_rules(w->set->config, &m.rules);
    struct pr_buf header = {0};
    pr_mail_header_rewrite(head, mask, &m, &header);
    pr_buf_clear(out);
    pr_mail_header_fold(pr_buf_slice(&header), out); /* longer addresses may need other line breaks */
    pr_buf_fini(&header);
    return finish(&m, job, ret_verdict);
}

bool dlv_job_mask(struct dlv_worker *w, struct job *job, struct dlv_verdict *ret_verdict)
{
    struct masking m = {.utf8 = job->envelope.smtputf8};
    struct pr_buf content = {0};
    if (job->masked || w->set->config->rewrite.maps[MAIL_MAP_GENERIC].n == 0)
        return true;
    pr_config_rewrite_rules(w->set->config, &m.rules);
    m.tables = generic_tables(w);
    struct pr_slice sender = job->envelope.sender;
    mask_address(&m, job, &sender);
    struct mail_rcpt *rcpts = pr_arena_alloc(&job->arena, job->group.n_rcpts * sizeof *rcpts);
    memcpy(rcpts, job->group.rcpts, job->group.n_rcpts * sizeof *rcpts);
    for (size_t i = 0; i < job->group.n_rcpts; i++)
        mask_address(&m, job, &rcpts[i].address);
    if (!finish(&m, job, ret_verdict))
        return false;
    if (job->mail.complete) {
        if (!dlv_job_mask_header(w, job, job->mail.content, &content, ret_verdict)) {
            pr_buf_fini(&content);
            return false;
        }
        job->mail.content = pr_arena_dup(&job->arena, pr_buf_slice(&content));
        job->mail.size_bytes = content.len;
        job->mail.facts.known = false;
        pr_buf_fini(&content);
    }
    /* Change the job only when everything has succeeded, because the next attempt starts from what the queue has. */
    if (pr_mail_signers_list(job->envelope.signers, job->envelope.sender))
        job->envelope.signers = pr_mail_signers_with(job->envelope.signers, sender, &job->arena);
    job->envelope.sender = sender;
    job->group.rcpts = rcpts;
    job->masked = true;
    return true;
}
