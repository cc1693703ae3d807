/* The silences that remote hosts ask for.
 *
 * 1. After a refusal the lane keeps to it at once, and so do the other lanes of this process. 2. It reports it to the shard whose gate
 *    keeps the destination, every few seconds until the shard has stored it. 3. The shard tells all deliverers, and those that connect later.
 *
 * A silence or a rate for a source or a site is kept by the gate, a rate for a tenant by its quota. All other such mail is put off here:
 * when it arrives, and again before it is sent, because only then its signature is known. */
#include "common/base/alloc.h"
#include "common/mailauth/dkim/author.h"
#include "common/mailauth/dkim/verify.h"
#include "common/mail/address.h"
#include "deliverer/core/quiet.h"
#include "deliverer/shell/connect/charging.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/link/silences.h"

enum { AGAIN_MS = 2000, REPLY_MAX = 500, SIGNERS_MAX = 8 };

/* What a shard does not know yet. */
struct report {
    struct pr_list link;
    uint32_t shard;
    enum mail_silence about;
    struct mail_heed heed;
    struct pr_arena arena;
    struct pr_slice name, destination, rule, reply;
    pr_mono until, next;
};

static void report_free(struct report *r)
{
    pr_list_remove(&r->link);
    pr_arena_fini(&r->arena);
    pr_free(r);
}

/* ---- whose mail it is ---- */

static struct pr_slice domain_of(struct pr_slice address)
{
    size_t at = pr_slice_rfind(address, '@');
    return at == SIZE_MAX ? PR_SLICE_LIT("") : pr_slice_from(address, at + 1);
}

/* The domains that have signed a message; ours come first. */
struct signers {
    struct pr_buf all[SIGNERS_MAX];
    size_t n;
    struct pr_buf author;      /* the domain in From */
    struct pr_slice of_author; /* the first that covers the From field (RFC 7489 3.1.1, relaxed); or empty */
};

static void add_signers(struct pr_slice header, struct pr_slice author, struct signers *out)
{
    struct dkim_header h = {0};
    if (pr_dkim_header_split(header, &h) != 0)
        return;
    for (size_t i = 0; i < h.n && out->n < SIGNERS_MAX; i++) {
        struct dkim_signature s = {0};
        struct dkim_verdict ignored;
        if (!pr_slice_ieq(h.fields[i].name, PR_SLICE_LIT("DKIM-Signature")))
            continue;
        (void)pr_dkim_signature_parse(&h.fields[i], &s, &ignored);
        size_t more = author.len > s.domain.len ? author.len - s.domain.len : 0;
        if (s.domain.len > 0) {
            struct pr_buf *domain = &out->all[out->n++];
            pr_mail_domain_normalize(s.domain, domain);
            if (out->of_author.len == 0 && pr_slice_ieq(pr_slice_from(author, more), s.domain) && (more == 0 || author.ptr[more - 1] == '.'))
                out->of_author = pr_buf_slice(domain);
        }
        pr_dkim_signature_fini(&s);
    }
    pr_dkim_header_fini(&h);
}

/* Our own signatures are in front of the content, once they are made. */
static void signers_init(struct signers *s, const struct job *job)
{
    struct pr_slice header = job->mail.complete ? pr_slice_head(job->mail.content, pr_dkim_header_end(job->mail.content)) : job->mail.header;
    *s = (struct signers){.n = 0};
    dlv_author_of(header, &s->author);
    if (s->author.len == 0)
        return;
    add_signers(job->mail.prefix, pr_buf_slice(&s->author), s);
    add_signers(header, pr_buf_slice(&s->author), s);
}

static void signers_fini(struct signers *s)
{
    for (size_t i = 0; i < s->n; i++)
        pr_buf_fini(&s->all[i]);
    pr_buf_fini(&s->author);
}

static bool has_signed(const struct signers *s, struct pr_slice domain)
{
    for (size_t i = 0; i < s->n; i++)
        if (pr_slice_eq(pr_buf_slice(&s->all[i]), domain))
            return true;
    return false;
}

static struct pr_slice sender_of(const struct job *job, struct pr_buf *scratch)
{
    pr_buf_clear(scratch);
    pr_mail_domain_normalize(domain_of(job->envelope.sender), scratch);
    return pr_buf_slice(scratch);
}

/* The domain that SPF is checked for, where return paths have one of their own; otherwise empty. */
static struct pr_slice path_of(const struct dlv_worker *w, const struct job *job)
{
    bool has = job->envelope.verp && job->envelope.sender.len > 0 && job->group.n_rcpts == 1;
    return has ? pr_slice_str(w->set->config->feedback.verp.domain) : PR_SLICE_LIT("");
}

static struct pr_slice campaign_of(const struct job *job, struct pr_buf *scratch)
{
    pr_buf_clear(scratch);
    if (job->envelope.campaign.len > 0)
        pr_buf_printf(scratch, "%.*s/%.*s", PR_SLICE_ARG(job->envelope.tenant), PR_SLICE_ARG(job->envelope.campaign));
    return pr_buf_slice(scratch);
}

static struct pr_slice mailbox_of(struct pr_slice address, struct pr_buf *scratch)
{
    pr_buf_clear(scratch);
    pr_mail_mailbox_normalize(address, scratch);
    return pr_buf_slice(scratch);
}

/* ---- what a host has asked for ---- */

static void tell(struct dlv_worker *w, const struct dlv_quiet_of *of, const struct job *job, pr_mono until)
{
    const struct dlv_mail *m = &job->mail;
    struct report *r = pr_new(struct report);
    r->shard = dlv_dest_gate(job->core.dest);
    r->about = of->about;
    r->heed = m->heed;
    r->name = pr_arena_dup(&r->arena, of->name);
    r->destination = pr_arena_dup(&r->arena, of->destination);
    r->rule = pr_arena_dup(&r->arena, m->rule);
    r->reply = pr_arena_dup(&r->arena, pr_slice_head(m->refusal, REPLY_MAX));
    r->until = until;
    pr_list_push_back(&w->silences, &r->link);
}

static bool is_put_off_here(enum mail_silence about)
{
    return about != MAIL_SILENCE_SOURCE && about != MAIL_SILENCE_SITE && about != MAIL_SILENCE_ALERT;
}

static uint64_t gap_us(const struct mail_heed *h) { return h->rate_per_ms * 1000 / h->rate_count; }

/* True: others do not know of it yet. */
static bool note(struct dlv_node *node, const struct dlv_quiet_of *of, const struct mail_heed *heed, struct pr_slice rule, uint64_t for_ms, bool told)
{
    pr_mono now = pr_clock_now().mono, until = pr_mono_add(now, for_ms);
    (void)pthread_mutex_lock(&node->quiet_lock);
    bool news = heed->how == MAIL_HEED_SLOW ? dlv_quiet_slow(node->quiet, of, rule, now, until, gap_us(heed), told)
                                            : dlv_quiet_put(node->quiet, of, rule, now, until);
    if (of->about == MAIL_SILENCE_TENANT && heed->how == MAIL_HEED_SLOW)
        until = pr_mono_add(now, DLV_QUIET_HANDOVER_MS);
    if (is_put_off_here(of->about) && until.ms > node->quiet_until_ms)
        __atomic_store_n(&node->quiet_until_ms, until.ms, __ATOMIC_RELAXED);
    (void)pthread_mutex_unlock(&node->quiet_lock);
    return news;
}

static bool is_of_name(char c) { return pr_is_digit(c) || (pr_lower(c) >= 'a' && pr_lower(c) <= 'z') || c == '-' || c == '.'; }

static bool mentions(struct pr_slice text, struct pr_slice word)
{
    for (size_t at = 1; word.len > 0 && at + word.len <= text.len; at++)
        if (!is_of_name(text.ptr[at - 1]) && pr_slice_ieq(pr_slice(text.ptr + at, word.len), word))
            return true;
    return false;
}

/* The name is always one that look_for_domains finds in this very message. */
static struct pr_slice name_domain(const struct dlv_worker *w, struct job *job, const struct signers *s, struct pr_buf *scratch)
{
    struct dlv_mail *m = &job->mail;
    struct pr_slice named = m->named, sender = sender_of(job, scratch), author = pr_buf_slice(&s->author);
    bool of_envelope = named.len > 0 && (pr_slice_eq(named, sender) || pr_slice_ieq(named, path_of(w, job)));
    /* A service that signs for its customers is not the sender of their mail. */
    if (has_signed(s, named) && !pr_slice_eq(named, s->of_author) && !of_envelope)
        m->about = MAIL_SILENCE_DKIM;
    if (m->about == MAIL_SILENCE_DKIM)
        return has_signed(s, named) ? named : s->of_author.len > 0 || s->n == 0 ? s->of_author : pr_buf_slice(&s->all[0]);
    if (of_envelope && (job->envelope.submitted || !pr_slice_eq(named, author)))
        return named;
    /* Anybody can write our domain into From, so mail of others must not stop our own. */
    if (!job->envelope.submitted) {
        m->about = MAIL_SILENCE_FORWARDED;
        return author;
    }
    if (s->of_author.len > 0)
        return s->of_author;
    bool of_author = mentions(m->refusal, author) || (author.len > 0 && mentions(m->refusal, PR_SLICE_LIT("DMARC")));
    return of_author && sender.len > 0 ? author : sender;
}

void dlv_wait_name(struct dlv_worker *w, struct job *job)
{
    struct dlv_mail *m = &job->mail;
    if (m->wait_ms == 0)
        return;
    struct pr_buf scratch = {0};
    struct signers signers = {.n = 0};
    struct pr_slice name = PR_SLICE_LIT("");
    if (m->about == MAIL_SILENCE_SOURCE) {
        name = dlv_dest_pool(job->core.dest);
    } else if (m->about == MAIL_SILENCE_TENANT) {
        name = job->envelope.tenant;
    } else if (m->about == MAIL_SILENCE_RECIPIENT) {
        name = mailbox_of(m->named, &scratch);
    } else if (m->about == MAIL_SILENCE_ALERT) {
        name = m->rule;
    } else if (m->about == MAIL_SILENCE_DOMAIN) {
        name = job->group.domain;
    } else if (m->about == MAIL_SILENCE_CAMPAIGN) {
        name = campaign_of(job, &scratch);
    } else if (m->about != MAIL_SILENCE_SITE) {
        signers_init(&signers, job);
        name = name_domain(w, job, &signers, &scratch);
    }
    m->named = pr_arena_dup(&job->arena, name);
    signers_fini(&signers);
    pr_buf_fini(&scratch);
}

void dlv_wait(struct dlv_worker *w, const struct job *job)
{
    const struct dlv_mail *m = &job->mail;
    if (m->wait_ms == 0)
        return;
    pr_mono now = pr_clock_now().mono;
    struct dlv_quiet_of of = {.about = m->about, .name = m->named, .destination = dlv_dest_name(job->core.dest)};
    bool of_gate = m->about == MAIL_SILENCE_SOURCE || m->about == MAIL_SILENCE_SITE;
    if (of_gate && m->heed.how != MAIL_HEED_SLOW)
        dlv_lane_silence(w->lane, job->core.dest, m->wait_ms, m->about == MAIL_SILENCE_SITE, now);
    bool named = of_gate || of.name.len > 0; /* a report of a failure has no sender, and always goes */
    if (named && note(w->node, &of, &m->heed, m->rule, m->wait_ms, false))
        tell(w, &of, job, pr_mono_add(now, m->wait_ms));
}

/* ---- mail that must wait ---- */

struct look {
    struct dlv_quiet *quiet;
    struct pr_slice destination;
    pr_mono now;
    bool slow, goes; /* looks for rates; the message is about to be sent */
    const struct dlv_quiet_item *found;
    bool header_only; /* the envelope has been looked at before */
    enum mail_silence about;
    const char *whose;
    uint64_t again_ms;
};

static void look_for(struct look *l, enum mail_silence about, struct pr_slice name, const char *whose)
{
    struct dlv_quiet_of of = {about, name, l->destination};
    if (l->found != NULL || name.len == 0)
        return;
    l->about = about;
    l->whose = whose;
    if (l->slow)
        l->found = dlv_quiet_turn(l->quiet, &of, l->now, l->goes, &l->again_ms);
    else if ((l->found = dlv_quiet_get(l->quiet, &of, l->now)) != NULL)
        l->again_ms = l->found->until.ms - l->now.ms;
}

/* Each name is looked up once, because a rate counts the message each time. */
static void look_for_senders(struct look *l, const struct pr_slice *names, size_t n)
{
    enum { OF_ENVELOPE = 2 };
    for (size_t i = l->header_only ? OF_ENVELOPE : 0; i < n; i++) {
        size_t first = 0;
        while (!pr_slice_ieq(names[first], names[i]))
            first++;
        if (first == i)
            look_for(l, MAIL_SILENCE_SENDER, names[i], "from this sender's domain");
    }
}

static void look_for_domains(struct look *l, const struct dlv_worker *w, const struct job *job, const struct signers *s, struct pr_slice sender)
{
    struct pr_slice author = pr_buf_slice(&s->author);
    const struct pr_slice names[] = {sender, path_of(w, job), s->of_author, sender.len > 0 ? author : sender};
    look_for_senders(l, names, PR_ARRAY_LEN(names));
    if (!job->envelope.submitted)
        look_for(l, MAIL_SILENCE_FORWARDED, author, "that is forwarded from this domain");
    for (size_t i = 0; i < s->n; i++) {
        size_t first = 0; /* a domain may sign twice, with two kinds of keys */
        while (!pr_slice_eq(pr_buf_slice(&s->all[first]), pr_buf_slice(&s->all[i])))
            first++;
        if (first == i)
            look_for(l, MAIL_SILENCE_DKIM, pr_buf_slice(&s->all[i]), "with this domain's signature");
    }
}

/* The message waits only if all its recipients do, so that the others get it. */
static void look_for_recipients(struct look *l, const struct job *job, struct pr_buf *scratch)
{
    for (size_t i = 0; i < job->group.n_rcpts; i++) {
        if (!dlv_mail_open(&job->mail, i))
            continue;
        l->found = NULL;
        look_for(l, MAIL_SILENCE_RECIPIENT, mailbox_of(job->group.rcpts[i].address, scratch), "for this recipient");
        if (l->found == NULL)
            return;
    }
}

static void look_for_mailing(struct look *l, const struct job *job, struct pr_buf *scratch)
{
    struct pr_slice source = dlv_dest_pool(job->core.dest);
    if (l->header_only)
        return;
    look_for(l, MAIL_SILENCE_CAMPAIGN, campaign_of(job, scratch), "of this campaign");
    look_for(l, MAIL_SILENCE_DOMAIN, job->group.domain, "for this domain");
    pr_buf_clear(scratch);
    pr_mail_silence_of_domain(job->group.domain, source, scratch);
    if (source.len > 0)
        look_for(l, MAIL_SILENCE_DOMAIN, pr_buf_slice(scratch), "for this domain from this source");
}

static bool is_silenced(struct dlv_worker *w, struct job *job, bool header_only, struct pr_buf *why)
{
    struct dlv_node *node = w->node;
    pr_mono now = pr_clock_now().mono;
    if (now.ms >= __atomic_load_n(&node->quiet_until_ms, __ATOMIC_RELAXED))
        return false;
    struct look l = {.quiet = node->quiet, .destination = dlv_dest_name(job->core.dest), .now = now, .goes = job->conn != NULL,
                     .header_only = header_only};
    struct pr_buf domain = {0}, scratch = {0};
    struct pr_slice sender = sender_of(job, &domain);
    struct signers signers;
    signers_init(&signers, job);
    (void)pthread_mutex_lock(&node->quiet_lock);
    look_for_recipients(&l, job, &scratch);
    look_for_mailing(&l, job, &scratch);
    look_for_domains(&l, w, job, &signers, sender);
    look_for(&l, MAIL_SILENCE_TENANT, job->envelope.tenant, "from this tenant");
    l.slow = l.found == NULL;
    look_for_mailing(&l, job, &scratch);
    look_for_domains(&l, w, job, &signers, sender);
    job->again_ms = l.found == NULL ? 0 : l.again_ms;
    if (l.found != NULL && !l.slow)
        job->mail.about = l.about;
    if (l.found != NULL)
        pr_buf_printf(why, "the host wants %s mail %s for another %llu s (rule %s)", l.slow ? "less" : "no", l.whose,
                      (unsigned long long)((l.found->until.ms - now.ms) / 1000 + 1), l.found->rule);
    (void)pthread_mutex_unlock(&node->quiet_lock);
    signers_fini(&signers);
    pr_buf_fini(&domain);
    pr_buf_fini(&scratch);
    return l.found != NULL;
}

static bool not_tried(struct job *job, struct pr_buf *why, struct dlv_verdict *ret)
{
    struct pr_buf text = {0};
    pr_buf_printf(&text, MAIL_NOT_TRIED "%s", pr_buf_cstr(why));
    *ret = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_CONNECT, "4.7.0", "");
    ret->text = pr_arena_dup(&job->arena, pr_buf_slice(&text));
    pr_buf_fini(&text);
    pr_buf_fini(why);
    return true;
}

bool dlv_must_wait(struct dlv_worker *w, struct job *job, struct dlv_verdict *ret)
{
    struct pr_buf why = {0};
    return (is_silenced(w, job, false, &why) || dlv_pauses(w, job, &why)) && not_tried(job, &why, ret);
}

bool dlv_header_must_wait(struct dlv_worker *w, struct job *job, struct pr_slice head, struct dlv_verdict *ret)
{
    struct pr_buf why = {0};
    job->mail.header = pr_arena_dup(&job->arena, pr_slice_head(head, pr_dkim_header_end(head)));
    return is_silenced(w, job, true, &why) && not_tried(job, &why, ret);
}

/* ---- the queue's record ---- */

static bool is_same(const struct report *r, const struct wire_silence *s)
{
    return r->about == s->about && r->heed.how == s->heed.how && pr_slice_ieq(r->name, s->name) && pr_slice_eq(r->destination, s->destination);
}

void dlv_silences_told(struct dlv_worker *w, const struct wire_demand *d)
{
    struct pr_list *it, *tmp;
    for (size_t i = 0; i < d->n_silences; i++) {
        const struct wire_silence *s = &d->silences[i];
        struct dlv_quiet_of of = {s->about, s->name, s->destination};
        (void)note(w->node, &of, &s->heed, s->rule, s->left_ms, true);
        pr_list_foreach(it, tmp, &w->silences)
            if (is_same(pr_list_entry(it, struct report, link), s))
                report_free(pr_list_entry(it, struct report, link));
    }
}

static void report(struct dlv_worker *w, const struct report *r, pr_mono now)
{
    struct wire_silence s = {r->about, r->name, r->destination, r->until.ms - now.ms, r->rule, r->reply, r->heed};
    struct wire_msg m = {.type = WIRE_CREDIT,
                         .credit = {.shard = r->shard, .term = dlv_lane_term(w->lane, r->shard), .silences = &s, .n_silences = 1}};
    dlv_link_send(dlv_link_leader(w, r->shard), false, &m);
}

void dlv_silences_flush(struct dlv_worker *w, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->silences)
    {
        struct report *r = pr_list_entry(it, struct report, link);
        if (now.ms >= r->until.ms) {
            report_free(r);
        } else if (now.ms >= r->next.ms) {
            r->next = pr_mono_add(now, AGAIN_MS);
            report(w, r, now);
        }
    }
}

void dlv_silences_free(struct dlv_worker *w)
{
    struct pr_list *node;
    while ((node = pr_list_first(&w->silences)) != NULL)
        report_free(pr_list_entry(node, struct report, link));
}
