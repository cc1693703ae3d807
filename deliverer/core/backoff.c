#include "deliverer/core/backoff.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/address.h"
#include "common/mail/protections.h"

void dlv_names_add_signer(struct dlv_names *n, struct pr_slice domain, struct pr_arena *arena)
{
    struct pr_buf name = {0};
    size_t more = n->author.len > domain.len ? n->author.len - domain.len : 0;
    if (domain.len == 0 || n->n_signers == DLV_SIGNERS_MAX)
        return;
    pr_mail_domain_normalize(domain, &name);
    n->signers[n->n_signers++] = pr_arena_take(arena, &name);
    if (n->aligned.len == 0 && pr_slice_ieq(pr_slice_from(n->author, more), domain) &&
        (more == 0 || n->author.ptr[more - 1] == '.'))
        n->aligned = n->signers[n->n_signers - 1];
}

static bool has_signed(const struct dlv_names *s, struct pr_slice domain)
{
    for (size_t i = 0; i < s->n_signers; i++)
        if (pr_slice_eq(s->signers[i], domain))
            return true;
    return false;
}

static struct pr_slice sender_of(const struct dlv_mail *m, struct pr_buf *scratch)
{
    pr_buf_clear(scratch);
    pr_mail_domain_normalize(pr_domain_of(m->envelope->sender), scratch);
    return pr_buf_slice(scratch);
}

/* The domain that SPF is checked for, where return paths have one of their own; otherwise empty. */
static struct pr_slice path_of(const struct dlv_mail *m, const struct dlv_names *s)
{
    bool has = pr_mail_gets_return_path(m->envelope) && m->group->n_rcpts == 1;
    return has ? s->path : PR_SLICE_LIT("");
}

static struct pr_slice campaign_of(const struct dlv_mail *m, struct pr_buf *scratch)
{
    pr_buf_clear(scratch);
    if (m->envelope->campaign.len > 0)
        pr_buf_printf(scratch, "%.*s/%.*s", PR_SLICE_ARG(m->envelope->tenant), PR_SLICE_ARG(m->envelope->campaign));
    return pr_buf_slice(scratch);
}

static struct pr_slice mailbox_of(struct pr_slice address, struct pr_buf *scratch)
{
    pr_buf_clear(scratch);
    pr_mail_mailbox_normalize(address, scratch);
    return pr_buf_slice(scratch);
}

static bool is_of_name(char c)
{
    return pr_is_digit(c) || (pr_lower(c) >= 'a' && pr_lower(c) <= 'z') || c == '-' || c == '.';
}

static bool mentions(struct pr_slice text, struct pr_slice word)
{
    for (size_t at = 1; word.len > 0 && at + word.len <= text.len; at++)
        if (!is_of_name(text.ptr[at - 1]) && pr_slice_ieq(pr_slice(text.ptr + at, word.len), word))
            return true;
    return false;
}

/* The name is always one that look_for_domains finds in this very message. */
static struct pr_slice name_domain(const struct dlv_mail *m, enum mail_silence *about, struct pr_slice named,
                                   const struct dlv_names *s, struct pr_buf *scratch)
{
    struct pr_slice sender = sender_of(m, scratch), author = s->author;
    bool of_envelope = named.len > 0 && (pr_slice_eq(named, sender) || pr_slice_ieq(named, path_of(m, s)));
    /* A service that signs for its customers is not the sender of their mail. */
    if (has_signed(s, named) && !pr_slice_eq(named, s->aligned) && !of_envelope)
        *about = MAIL_SILENCE_DKIM;
    if (*about == MAIL_SILENCE_DKIM)
        return has_signed(s, named) ? named : s->aligned.len > 0 || s->n_signers == 0 ? s->aligned : s->signers[0];
    if (of_envelope && (m->envelope->submitted || !pr_slice_eq(named, author)))
        return named;
    /* Anybody can write our domain into From, so mail of others must not stop our own. */
    if (!m->envelope->submitted) {
        *about = MAIL_SILENCE_FORWARDED;
        return author;
    }
    if (s->aligned.len > 0)
        return s->aligned;
    bool of_author = mentions(m->refusal, author) || (author.len > 0 && mentions(m->refusal, PR_SLICE_LIT("DMARC")));
    return of_author && sender.len > 0 ? author : sender;
}

struct dlv_quiet_of dlv_backoff_subject(const struct dlv_mail *m, enum mail_silence about, struct pr_slice named,
                                        const struct dlv_names *s)
{
    struct pr_buf scratch = {0};
    struct pr_slice name = PR_SLICE_LIT("");
    if (about == MAIL_SILENCE_SOURCE) {
        name = s->source;
    } else if (about == MAIL_SILENCE_TENANT) {
        name = m->envelope->tenant;
    } else if (about == MAIL_SILENCE_RECIPIENT) {
        name = mailbox_of(named, &scratch);
    } else if (about == MAIL_SILENCE_ALERT) {
        name = m->rule;
    } else if (about == MAIL_SILENCE_DOMAIN) {
        name = m->group->domain;
    } else if (about == MAIL_SILENCE_CAMPAIGN) {
        name = campaign_of(m, &scratch);
    } else if (about != MAIL_SILENCE_SITE) {
        name = name_domain(m, &about, named, s, &scratch);
    }
    name = pr_arena_dup(m->arena, name);
    pr_buf_fini(&scratch);
    return (struct dlv_quiet_of){about, name, s->destination};
}

bool dlv_backoff_note(struct dlv_quiet *q, const struct dlv_backoff *b, pr_mono now, pr_mono *ret_until)
{
    pr_mono until = pr_mono_add(now, b->for_ms);
    bool slow = b->heed.how == MAIL_HEED_SLOW;
    *ret_until = b->of.about == MAIL_SILENCE_TENANT && slow ? pr_mono_add(now, DLV_QUIET_HANDOVER_MS) : until;
    if (dlv_backoff_is_wide(b->of.about) || b->of.about == MAIL_SILENCE_ALERT)
        ret_until->ms = 0;
    return slow ? dlv_quiet_slow(q, &b->of, b->rule, now, until, b->heed.rate_per_ms * 1000 / b->heed.rate_count,
                                 b->told)
                : dlv_quiet_put(q, &b->of, b->rule, now, until);
}

/* ---- mail that must wait ---- */

struct look {
    struct dlv_quiet *quiet;
    struct pr_slice destination, source;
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

static void look_for_domains(struct look *l, const struct dlv_mail *m, const struct dlv_names *s,
                             struct pr_slice sender)
{
    struct pr_slice author = s->author;
    const struct pr_slice names[] = {sender, path_of(m, s), s->aligned, sender.len > 0 ? author : sender};
    look_for_senders(l, names, PR_ARRAY_LEN(names));
    if (!m->envelope->submitted)
        look_for(l, MAIL_SILENCE_FORWARDED, author, "that is forwarded from this domain");
    for (size_t i = 0; i < s->n_signers; i++) {
        size_t first = 0; /* a domain may sign twice, with two kinds of keys */
        while (!pr_slice_eq(s->signers[first], s->signers[i]))
            first++;
        if (first == i)
            look_for(l, MAIL_SILENCE_DKIM, s->signers[i], "with this domain's signature");
    }
}

/* The message waits only if all its recipients do, so that the others get it. */
static void look_for_recipients(struct look *l, const struct dlv_mail *m, struct pr_buf *scratch)
{
    for (size_t i = 0; i < m->group->n_rcpts; i++) {
        if (!dlv_mail_open(m, i))
            continue;
        l->found = NULL;
        look_for(l, MAIL_SILENCE_RECIPIENT, mailbox_of(m->group->rcpts[i].address, scratch), "for this recipient");
        if (l->found == NULL)
            return;
    }
}

static void look_for_mailing(struct look *l, const struct dlv_mail *m, struct pr_buf *scratch)
{
    struct pr_slice source = l->source;
    if (l->header_only)
        return;
    look_for(l, MAIL_SILENCE_CAMPAIGN, campaign_of(m, scratch), "of this campaign");
    look_for(l, MAIL_SILENCE_DOMAIN, m->group->domain, "for this domain");
    pr_buf_clear(scratch);
    pr_mail_silence_of_domain(m->group->domain, source, scratch);
    if (source.len > 0)
        look_for(l, MAIL_SILENCE_DOMAIN, pr_buf_slice(scratch), "for this domain from this source");
}

bool dlv_backoff_find(struct dlv_quiet *q, struct dlv_mail *m, const struct dlv_names *s, unsigned how, pr_mono now,
                      uint64_t *ret_ms, struct pr_buf *why)
{
    struct look l = {.quiet = q,
                     .destination = s->destination,
                     .source = s->source,
                     .now = now,
                     .goes = (how & DLV_LOOK_GOES) != 0,
                     .header_only = (how & DLV_LOOK_HEADER) != 0};
    struct pr_buf domain = {0}, scratch = {0};
    struct pr_slice sender = sender_of(m, &domain);
    look_for_recipients(&l, m, &scratch);
    look_for_mailing(&l, m, &scratch);
    look_for_domains(&l, m, s, sender);
    look_for(&l, MAIL_SILENCE_TENANT, m->envelope->tenant, "from this tenant");
    l.slow = l.found == NULL;
    look_for_mailing(&l, m, &scratch);
    look_for_domains(&l, m, s, sender);
    *ret_ms = l.found == NULL ? 0 : l.again_ms;
    if (l.found != NULL && !l.slow)
        m->about = l.about;
    if (l.found != NULL)
        pr_buf_printf(why, "the host wants %s mail %s for another %llu s (rule %s)", l.slow ? "less" : "no", l.whose,
                      (unsigned long long)((l.found->until.ms - now.ms) / 1000 + 1), l.found->rule);
    pr_buf_fini(&domain);
    pr_buf_fini(&scratch);
    return l.found != NULL;
}
