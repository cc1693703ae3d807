#include "common/conf/reports.h"

#include "common/conf/impl.h"
#include "common/mail/address.h"
#include "common/mail/dsn/dsn_template.h"

/* ---- the postmaster ---- */

bool pr_config_notifies(const struct pr_config *c, enum pr_notice notice)
{
    static const char *const names[] = {"bounce", "2bounce", "delay"};
    for (size_t i = 0; i < c->queue.reports.n_notify; i++)
        if (c->queue.reports.notify[i] != NULL && strcmp(c->queue.reports.notify[i], names[notice]) == 0)
            return true;
    return false;
}

static const char *own_domain(const struct pr_config *c)
{
    const char *first = c->ingress.n_own_domains > 0 ? c->ingress.own_domains[0] : NULL;
    return first != NULL && strchr(".*[", first[0]) == NULL ? first : c->hostname;
}

void pr_config_notice_recipient(const struct pr_config *c, enum pr_notice notice, struct pr_buf *out)
{
    const struct pr_conf_reports *r = &c->queue.reports;
    const char *const named[] = {r->bounce_recipient, r->double_bounce_recipient, r->delay_recipient};
    const char *who = named[notice] != NULL ? named[notice] : r->postmaster != NULL ? r->postmaster : "postmaster";
    struct pr_buf address = {0};
    pr_buf_str(&address, who);
    if (strchr(who, '@') == NULL)
        pr_buf_printf(&address, "@%s", own_domain(c));
    if (pr_mail_mailbox_ascii(pr_buf_slice(&address), out) != 0)
        pr_buf_printf(out, "postmaster@%s", c->hostname);
    pr_buf_fini(&address);
}

/* ---- which words ---- */

bool pr_conf_template_is_for(const struct pr_conf_template *t, enum mail_dsn_kind kind, struct pr_slice domain)
{
    const struct mail_dsn_text *x = t->texts == NULL ? NULL : &t->texts[kind];
    if (x == NULL || x->text.len + x->from.len + x->subject.len + x->postmaster_subject.len == 0)
        return false;
    return t->n_senders == 0 || pr_conf_domain_listed(domain, t->senders, t->n_senders);
}

static struct pr_slice primary(struct pr_slice tag) { return pr_slice_head(tag, pr_slice_find(tag, '-')); }

/* The best entry in this language, or without a wish (empty). One for the sender's domain goes first, then one for the same region. */
static const struct pr_conf_template *best(const struct pr_conf_reports *r, enum mail_dsn_kind kind, struct pr_slice domain,
                                           struct pr_slice wish)
{
    const struct pr_conf_template *found = NULL;
    unsigned most = 0;
    for (size_t i = 0; i < r->n_templates; i++) {
        const struct pr_conf_template *t = &r->templates[i];
        struct pr_slice language = pr_slice_str(t->language);
        bool fits = wish.len > 0 ? pr_slice_ieq(primary(language), primary(wish)) : t->n_senders > 0 || language.len == 0;
        unsigned score = 1u + (t->n_senders > 0 ? 2u : 0) + (wish.len > 0 && pr_slice_ieq(language, wish));
        if (fits && score > most && pr_conf_template_is_for(t, kind, domain)) {
            found = t;
            most = score;
        }
    }
    return found;
}

const struct mail_dsn_text *pr_config_report_text(const struct pr_config *c, enum mail_dsn_kind kind, struct pr_slice sender,
                                                  struct pr_slice header)
{
    const struct pr_conf_reports *r = &c->queue.reports;
    const struct pr_conf_template *t = NULL;
    struct pr_slice wishes[MAIL_LANGUAGES_MAX];
    struct pr_buf domain = {0};
    size_t at = pr_slice_rfind(sender, '@');
    bool english = false;
    if (r->n_templates == 0)
        return NULL;
    if (at != SIZE_MAX)
        pr_mail_domain_normalize(pr_slice_from(sender, at + 1), &domain);
    size_t n = pr_mail_languages(header, wishes);
    for (size_t i = 0; i < n && t == NULL && !english; i++) {
        t = best(r, kind, pr_buf_slice(&domain), wishes[i]);
        english = pr_slice_ieq_str(primary(wishes[i]), "en");
    }
    if (t == NULL) {
        t = best(r, kind, pr_buf_slice(&domain), pr_slice(NULL, 0));
        if (t != NULL && english && t->language != NULL)
            t = NULL; /* our own words are in the language that was asked for */
    }
    pr_buf_fini(&domain);
    return t == NULL ? NULL : &t->texts[kind];
}
