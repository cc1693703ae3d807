#include "ingress/shell/deliverability/sender_check.h"

#include "common/conf/feedback.h"
#include "common/mail/mime/header.h"
#include "ingress/shell/worker_internal.h"

enum {
    OF_AUTHOR = 1u << PR_FAULT_DOMAIN | 1u << PR_FAULT_DKIM | 1u << PR_FAULT_DMARC | 1u << PR_FAULT_NAMES,
    OF_SENDER = 1u << PR_FAULT_SPF,
    DNS = OF_AUTHOR | OF_SENDER,
};

static enum pr_fault_then action(const struct pr_config *c, enum pr_fault_then most, unsigned fault)
{
    return PR_MIN(c->ingress.faults[fault], most);
}

/* The faults with this action or a stricter one, as bits. */
static unsigned with_action(const struct pr_config *c, enum pr_fault_then most, enum pr_fault_then then)
{
    unsigned bits = 0;
    for (unsigned f = 0; f < PR_FAULT_NR; f++)
        bits |= action(c, most, f) >= then ? 1u << f : 0;
    return bits;
}

/* --- the header --- */

/* What is wrong with it; "": nothing. */
static void header_fault(const struct ing_author *a, struct pr_buf *out)
{
    enum { NEEDED = MAIL_HEADER_FROM | MAIL_HEADER_DATE | MAIL_HEADER_MESSAGE_ID };
    for (unsigned bit = 1; bit <= MAIL_HEADER_ONCE; bit <<= 1)
        if ((a->twice & bit) != 0)
            pr_buf_printf(out, "%s%s occurs more than once", out->len == 0 ? "" : ", ", pr_mail_header_name(bit));
    for (unsigned bit = 1; bit <= NEEDED; bit <<= 1)
        if ((NEEDED & ~a->seen & bit) != 0)
            pr_buf_printf(out, "%s%s is missing", out->len == 0 ? "" : ", ", pr_mail_header_name(bit));
}

/* RFC 8058: Gmail and Yahoo want both fields in mailings. */
static const char *unsubscribe_fault(const struct pr_config *c, const struct ing_author *a)
{
    if (a->marked->class_ != MAIL_CLASS_BULK)
        return NULL;
    if ((a->seen & (MAIL_HEADER_UNSUBSCRIBE | MAIL_HEADER_ONE_CLICK)) == 0 && a->sender.len > 0 &&
        pr_config_wants_unsubscribe(c, a->marked->marks.of[MAIL_MARK_TENANT], MAIL_CLASS_BULK))
        return NULL; /* the deliverer adds them */
    if ((a->seen & MAIL_HEADER_UNSUBSCRIBE) == 0)
        return "bulk mail without List-Unsubscribe";
    return (a->seen & MAIL_HEADER_ONE_CLICK) == 0 ? "bulk mail without List-Unsubscribe-Post" : NULL;
}

/* --- a message --- */

struct examination {
    const struct shared *shared;
    const struct pr_config *c;
    enum pr_fault_then most;
    const struct ing_author *a;
    struct sender_party author, sender; /* the domain in From, and that of the envelope */
    struct pr_buf sender_domain;
    unsigned faults; /* that the DNS shows */
    enum pr_fault_then then; /* the strictest action for the faults so far */
};

static void begin(struct examination *x, const struct shared *sh, const struct pr_config *c, enum pr_fault_then most,
                  const struct ing_author *a)
{
    const struct mail_marks *m = &a->marked->marks;
    size_t at = pr_slice_rfind(a->sender, '@');
    *x = (struct examination){.shared = sh, .c = c, .most = most, .a = a};
    if (at != SIZE_MAX && c->feedback.verp.domain != NULL && pr_config_wants_verp(c, m->of[MAIL_MARK_TENANT], a->marked->class_) &&
        pr_config_verp_via(c, pr_config_route(c, PR_SLICE_LIT("elsewhere.invalid"))))
        pr_buf_str(&x->sender_domain, c->feedback.verp.domain); /* receivers check SPF for that one */
    else if (at != SIZE_MAX)
        pr_mail_domain_normalize(pr_slice_from(a->sender, at + 1), &x->sender_domain);
    x->author = (struct sender_party){a->domain, m->of[MAIL_MARK_TENANT], m->of[MAIL_MARK_POOL]};
    x->sender = x->author;
    x->sender.domain = pr_buf_slice(&x->sender_domain);
}

static bool is_judged(struct pr_slice domain)
{
    return pr_slice_find(domain, '.') != SIZE_MAX && pr_mail_domain_valid(domain, false);
}

/* Adds the faults of `which` that the domain has. worker: NULL if the thread may block. False: *wait is set. */
static bool ask_domain(struct examination *x, const struct sender_party *p, unsigned which, struct worker *worker,
                       struct sender_wait **wait)
{
    struct senders *s = x->shared->senders;
    which &= with_action(x->c, x->most, PR_FAULT_WARN);
    bool strict = (which & with_action(x->c, x->most, PR_FAULT_HOLD)) != 0;
    if (which == 0 || !is_judged(p->domain))
        return true;
    x->faults |= which & (worker == NULL && strict ? ing_senders_faults_await(s, p) : ing_senders_faults(s, p, strict, worker, wait));
    return wait == NULL || *wait == NULL;
}

/* Another host has signed what comes with a signature: its domain is judged where it began. */
static bool ask_domains(struct examination *x, struct worker *worker, struct sender_wait **wait)
{
    unsigned of_author = OF_AUTHOR;
    if ((x->a->seen & MAIL_HEADER_SIGNATURE) != 0 || x->a->stored)
        return true;
    /* The keys may be those of the envelope sender, which the verdict on the author's domain does not know. */
    if (x->c->dkim.by != PR_DKIM_BY_FROM && !pr_slice_eq(x->author.domain, x->sender.domain))
        of_author &= ~(1u << PR_FAULT_DKIM | 1u << PR_FAULT_DMARC);
    if (ask_domain(x, &x->author, of_author, worker, wait))
        return ask_domain(x, &x->sender, OF_SENDER, worker, wait);
    (void)ask_domain(x, &x->sender, OF_SENDER, worker, NULL); /* so that its verdict comes meanwhile */
    return false;
}

/* Notes a fault. The first one with the strictest action gives the reason in out. */
static void apply(struct examination *x, unsigned fault, const char *text, struct pr_buf *out)
{
    const struct sender_party *p = (1u << fault & OF_SENDER) != 0 ? &x->sender : &x->author;
    enum pr_fault_then then = action(x->c, x->most, fault);
    if (then == PR_FAULT_IGNORE)
        return;
    pr_metric_inc2(x->shared->metrics, IM_SENDER_FAULTS, fault, (unsigned)then - 1);
    ing_senders_note(x->shared->senders, p, (enum pr_fault)fault, then, text);
    if (then <= x->then)
        return;
    x->then = then;
    pr_buf_clear(out);
    if (then >= PR_FAULT_HOLD)
        ing_senders_explain(x->shared->senders, p, (enum pr_fault)fault, then == PR_FAULT_REFUSE, out);
}

/* Frees the examination. */
static enum pr_fault_then conclude(struct examination *x, struct pr_buf *out)
{
    struct pr_buf text = {0};
    const char *unsubscribe = unsubscribe_fault(x->c, x->a);
    for (unsigned f = 0; f < PR_FAULT_NR; f++)
        if ((x->faults & 1u << f) != 0)
            apply(x, f, NULL, out);
    header_fault(x->a, &text);
    if (text.len > 0)
        apply(x, PR_FAULT_HEADER, pr_buf_cstr(&text), out);
    if (unsubscribe != NULL)
        apply(x, PR_FAULT_UNSUBSCRIBE, unsubscribe, out);
    pr_buf_fini(&text);
    pr_buf_fini(&x->sender_domain);
    return x->then;
}

/* --- SMTP --- */

struct sender_faults {
    struct sender_wait *wait; /* NULL: no verdict on a domain is awaited */
    struct pr_buf text;
    struct mail_reply reply;
};

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    return with_action(config, listener->faults_max, PR_FAULT_WARN) != 0 ? 1u << ING_AT_EOD : 0;
}

static void on_known(void *data);

static bool examine(struct check_context *x, bool may_wait)
{
    struct sender_faults *f = x->state;
    struct examination e;
    struct ing_author author = *x->question->author;
    author.stored = x->found.stored_domain;
    f->wait = NULL;
    begin(&e, x->worker->shared, x->policy->config, x->listener->conf->faults_max, &author);
    if (!ask_domains(&e, x->worker, may_wait ? &f->wait : NULL)) {
        f->wait->done = on_known;
        f->wait->data = x;
        pr_buf_fini(&e.sender_domain);
        return false;
    }
    pr_buf_clear(&f->text);
    enum pr_fault_then then = conclude(&e, &f->text);
    if (then == PR_FAULT_HOLD && x->verdict.hold.len == 0)
        x->verdict.hold = pr_buf_slice(&f->text);
    if (then == PR_FAULT_REFUSE) {
        f->reply = (struct mail_reply){550, "5.7.1", pr_buf_cstr(&f->text)};
        x->verdict = (struct ing_verdict){.reply = &f->reply, .reason = ING_WHY_POLICY, .rule = PR_SLICE_LIT("sender_faults")};
    }
    return true;
}

static void on_known(void *data)
{
    struct check_context *x = data;
    (void)examine(x, false);
    x->resume(x);
}

static bool ask(struct check_context *x)
{
    const struct ing_author *a = x->question->author;
    return a == NULL || !a->leaves || x->worker->shared->senders == NULL || examine(x, true);
}

static void stop(struct check_context *x) { ((struct sender_faults *)x->state)->wait->done = NULL; }

static void fini(struct check_context *x) { pr_buf_fini(&((struct sender_faults *)x->state)->text); }

const struct check ing_check_sender_faults = {.state_size = sizeof(struct sender_faults), .stages = stages, .ask = ask, .abort = stop, .fini = fini};

/* --- others --- */

enum pr_fault_then ing_sender_check(const struct shared *sh, const struct pr_config *c, enum pr_fault_then most, const struct ing_author *a,
                      struct pr_buf *out)
{
    struct examination x;
    if (sh->senders == NULL || with_action(c, most, PR_FAULT_WARN) == 0)
        return PR_FAULT_IGNORE;
    begin(&x, sh, c, most, a);
    (void)ask_domains(&x, NULL, NULL);
    return conclude(&x, out);
}
