/* checking.c - rules about content (common/filter/content) for mail that leaves by SMTP. Mailbox servers (LMTP) get the message
 * unchanged.
 *
 * A thread of libuv's pool compares the chunks of a content, one after the other, on their way to the client (body.c). A
 * content that came with its job takes the same way, as one chunk. The queue keeps the original, so another attempt
 * compares it again. If the connection ends meanwhile, the thread ends its step, and then everything is freed. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/filter/content/checks.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/message/checking.h"
#include "deliverer/shell/message/rules.h"

struct checking {
    struct dlv_worker *w;
    struct conn *c; /* NULL: nobody waits any more */
    void (*done)(struct conn *c);
    struct pr_checks *run;
    uv_work_t work;
    bool working, ready, last;
    struct pr_buf in, out;
};

/* The envelope has to say of a chunk what it says of a large content. */
static void describe(struct job *job)
{
    const struct dlv_facts f = dlv_mail_look(&job->mail);
    struct mail_envelope *e = &job->envelope;
    if (!f.binary)
        e->body = f.eight_bit ? MAIL_BODY_8BITMIME : MAIL_BODY_7BIT;
    e->needs_words = !e->smtputf8 && f.eight_bit_header;
    e->long_lines = f.long_line;
}

bool dlv_job_checks(struct dlv_worker *w, struct job *job, struct dlv_verdict *ret_verdict)
{
    const struct dlv_rule_set *rules = dlv_rules_for(w->set->rules, w->set->config, job->key);
    if (rules->unknown) {
        *ret_verdict = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_MAIL, "4.3.5", "a file of delivery.checks cannot be read");
        return false;
    }
    if (rules->checks == NULL || job->checked)
        return true;
    job->checked = true;
    if (!job->mail.complete || job->mail.content.len == 0)
        return true;
    describe(job);
    job->here = job->mail.content;
    job->n_chunks = 1;
    job->mail.complete = false;
    job->mail.facts.known = false;
    return true;
}

static void destroy(struct checking *k)
{
    k->w->handles--;
    pr_checks_free(k->run);
    pr_buf_fini(&k->in);
    pr_buf_fini(&k->out);
    pr_free(k);
}

void dlv_checking_free(struct checking *k)
{
    if (k == NULL)
        return;
    k->c = NULL;
    if (!k->working)
        destroy(k);
}

struct checking *dlv_checking_new(struct conn *c, void (*done)(struct conn *c))
{
    const struct dlv_rule_set *rules = dlv_rules_for(c->w->set->rules, c->w->set->config, c->fetch.job->key);
    if (rules->checks == NULL) /* a reload has removed them */
        return NULL;
    struct checking *k = pr_new(struct checking);
    *k = (struct checking){.w = c->w, .c = c, .done = done, .run = pr_checks_new(rules->checks)};
    c->w->handles++;
    return k;
}

static void on_work(uv_work_t *work)
{
    struct checking *k = work->data;
    pr_checks_feed(k->run, pr_buf_slice(&k->in), &k->out);
    if (k->last)
        pr_checks_end(k->run, &k->out);
}

static void on_worked(uv_work_t *work, int status)
{
    struct checking *k = work->data;
    (void)status; /* never cancelled */
    k->working = false;
    k->ready = true;
    if (k->c == NULL)
        destroy(k);
    else
        k->done(k->c);
}

void dlv_checking_give(struct checking *k, struct pr_slice bytes, bool last)
{
    pr_assert(!k->working && !k->ready);
    pr_buf_clear(&k->in);
    pr_buf_clear(&k->out);
    pr_buf_add(&k->in, bytes);
    k->last = last;
    k->working = true;
    k->work.data = k;
    int rc = uv_queue_work(k->w->loop, &k->work, on_work, on_worked);
    pr_assert(rc == 0);
}

bool dlv_checking_works(const struct checking *k) { return k != NULL && k->working; }

bool dlv_checking_take(struct checking *k, struct pr_slice *ret, bool *ret_last)
{
    if (k == NULL || !k->ready)
        return false;
    k->ready = false;
    *ret = pr_buf_slice(&k->out);
    *ret_last = k->last;
    return true;
}

void dlv_checking_log(const struct checking *k, const struct job *job)
{
    const struct pr_checks_result *r = pr_checks_result(k->run);
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(job->core.shard, job->core.ref.msg_id, id);
    for (size_t i = 0; i < r->n_events; i++)
        pr_info(k->w->node->log, EV_CONTENT_CHECK, PR_S("id", id), PR_S("action", pr_checks_act_names[r->events[i].act]),
                PR_S("where", pr_checks_part_names[r->events[i].part]), PR_SL("line", r->events[i].line),
                PR_SL_IF("text", r->events[i].text));
}
