#include "deliverer/shell/message/personal.h"

#include "common/base/alloc.h"
#include "common/conf/feedback.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/delivery/feedback/relay_mark.h"
#include "common/mail/options.h"
#include "common/mail/protections.h"
#include "common/sys/clock.h"
#include "deliverer/shell/connect/conn.h"
#include "common/mail/suppression.h"
#include "deliverer/shell/message/domain_keys.h"
#include "common/mail/mime/filler.h"
#include "deliverer/shell/message/names.h"
#include "deliverer/shell/message/signing.h"
#include "deliverer/shell/message/unpacking.h"

static struct verp_name name_of(const struct job *job) { return (struct verp_name){job->core.shard, job->core.ref.msg_id, job->core.ref.group, 0}; }

pr_wall dlv_return_path_date(const struct mail_envelope *e, uint64_t max_age_ms)
{
    uint64_t start_ms = PR_MAX(e->timing.release.ms, e->arrival.ms), now_ms = pr_clock_now().wall.ms;
    return (pr_wall){now_ms < start_ms ? start_ms : now_ms - (now_ms - start_ms) % (max_age_ms / 4)};
}

void dlv_job_own_fields(const struct dlv_worker *w, struct job *job)
{
    const struct pr_conf_feedback *f = &w->set->config->feedback;
    const struct mail_envelope *e = &job->envelope;
    bool in_body = pr_mail_placeholder_valid(e->placeholder);
    bool made = job->own_fields.len > 0 || dlv_job_has_links(job) || job->masked || job->sealed;
    if (!(e->verp || e->unsubscribe || pr_mail_has_own_links(e)) || job->group.n_rcpts != 1 || made)
        return;
    dlv_job_track(w, job);
    const struct verp_name name = name_of(job);
    bool all_lists = (e->protections & MAIL_PROTECT_ALL_LISTS) != 0;
    struct pr_slice list = all_lists ? PR_SLICE_LIT("") : e->list;
    struct pr_slice tags = all_lists || !in_body ? PR_SLICE_LIT("") : e->data.tags;
    struct unsubscribe_wish wish = {name.shard, name.msg_id, name.group, e->class_, e->tenant, list, e->campaign,
                                    job->group.rcpts[0].address, tags,
                                    pr_slice_from(e->sender, pr_slice_rfind(e->sender, '@') + 1)};
    struct verp_rules rules;
    struct pr_buf fields = {0}, link = {0}, proof = {0};
    pr_config_verp_rules(w->set->config, &rules);
    /* Mail goes without what cannot be made: the keys are gone, or the address is longer than RFC 5321 allows. */
    if ((e->unsubscribe || in_body) && f->unsubscribe.url != NULL)
        (void)!pr_unsubscribe_link(&rules.keys, &wish, pr_slice_str(f->unsubscribe.url), &link);
    size_t plain_len = link.len;
    bool for_all = (e->protections & MAIL_LINK_FOR_ALL) != 0;
    if ((for_all || tags.len > 0) && link.len > 0 && link.len < UNSUBSCRIBE_TOKEN_MAX)
        pr_buf_str(&link, for_all ? MAIL_ALL_QUERY : MAIL_TAG_QUERY);
    struct pr_slice scoped = pr_buf_slice(&link), plain = pr_slice_head(scoped, plain_len);
    if (e->unsubscribe && link.len > 0)
        pr_unsubscribe_fields(for_all || (e->protections & MAIL_LINK_FOR_TAGS) != 0 ? scoped : plain, &fields);
    if (in_body)
        job->link = pr_arena_dup(&job->arena, pr_slice_eq_str(e->placeholder, MAIL_TAG_PLACEHOLDER) ? scoped : plain);
    pr_buf_clear(&link);
    struct unsubscribe_wish copy = wish;
    copy.campaign = e->view_key;
    copy.tags = PR_SLICE_LIT("");
    if (e->view_key.len > 0 && f->unsubscribe.url != NULL)
        (void)!pr_view_link(&rules.keys, &copy, pr_slice_str(f->unsubscribe.url), &link);
    job->view_link = pr_arena_take(&job->arena, &link);
    if (f->n_complaint_addresses > 0)
        (void)!pr_verp_field(&rules, &name, dlv_return_path_date(e, rules.max_age_ms), &fields);
    job->own_fields = pr_arena_take(&job->arena, &fields);
    wish.list = e->list;
    wish.tags = wish.sender = PR_SLICE_LIT("");
    if (f->n_complaint_addresses > 0 || e->verp)
        pr_recipient_field(&rules.keys, &wish, &proof);
    job->proof = pr_arena_take(&job->arena, &proof);
}

void dlv_job_add_proof(const struct dlv_worker *w, struct job *job)
{
    bool gets_reports = w->set->config->feedback.n_complaint_addresses > 0 || job->mail.return_path.len > 0;
    struct pr_buf fields = {0};
    if (!gets_reports || job->proof.len == 0 || job->mail.prefix.len == 0)
        return;
    pr_buf_add(&fields, job->mail.prefix);
    pr_buf_add(&fields, job->proof);
    job->mail.prefix = pr_arena_take(&job->arena, &fields);
}

void dlv_job_mark_for_relay(const struct dlv_worker *w, struct job *job)
{
    const struct pr_config *c = w->set->config;
    const struct mail_envelope *e = &job->envelope;
    if (c->feedback.n_relays == 0 || job->conn == NULL || !pr_mail_is_suppressible(e))
        return;
    struct pr_slice source = dlv_dest_pool(job->conn->core.dest);
    const struct pr_conf_feedback_relay *relay = pr_config_feedback_relay(c, source);
    const struct pr_conf_source *via = pr_config_pool_relay(c, source);
    if (relay == NULL || via == NULL || !pr_slice_ieq(pr_slice_str(job->conn->hop->text), pr_slice_str(via->via.text)))
        return;
    const struct verp_name name = name_of(job);
    const struct unsubscribe_wish wish = {name.shard, name.msg_id, name.group, e->class_, e->tenant, e->list, .campaign = e->campaign};
    struct verp_rules rules;
    struct pr_buf fields = {0};
    pr_config_verp_rules(c, &rules);
    pr_buf_add(&fields, job->mail.prefix);
    pr_relay_mark_field(&rules.keys, (enum relay_service)relay->service, wish, &job->group, job->tracked.tracker.data != NULL, &fields);
    job->mail.prefix = pr_arena_take(&job->arena, &fields);
}

/* Other hosts send their DSNs to the envelope sender, and a provider's relay takes only senders that it knows. */
static bool keeps_sender(const struct pr_config *c, const struct job *job)
{
    const struct mail_envelope *e = &job->envelope;
    if (!pr_mail_gets_return_path(e) || job->group.n_rcpts != 1)
        return true;
    bool wants_dsn = (job->group.rcpts[0].notify & ~(unsigned)MAIL_NOTIFY_NEVER) != 0;
    if (wants_dsn && (e->protections & MAIL_PROTECT_BOUNCES) == 0)
        return true;
    return !pr_config_verp_via(c, job->conn != NULL ? job->conn->hop : pr_config_route(c, job->key));
}

/* A sending domain always signs its mail. The header of a large message is not here before MAIL FROM, so its author
 * is taken to be its sender. */
static bool dmarc_needs_sender(const struct dlv_worker *w, const struct job *job)
{
    const struct pr_conf_feedback *f = &w->set->config->feedback;
    const struct mail_envelope *e = &job->envelope;
    struct pr_slice path = pr_slice_str(f->verp.domain);
    if (path.len == 0 || job->domain != NULL || e->sender.len == 0 ||
        dlv_domains_are_nested(path, pr_slice_from(e->sender, pr_slice_rfind(e->sender, '@') + 1)))
        return false;
    struct pr_arena arena = {0};
    struct dlv_names names = {0};
    if (job->mail.complete)
        dlv_content_names(dlv_unpacking_look(w, job), &arena, &names);
    bool signed_before = names.aligned.len > 0 && !pr_mail_has_own_links(e); /* a link in the body breaks signatures */
    bool needed = !signed_before && dlv_signing_needs_sender(w->set->signing, e, names.author, path);
    pr_arena_fini(&arena);
    return needed;
}

static bool gets_path(const struct dlv_worker *w, const struct job *job)
{
    return !keeps_sender(w->set->config, job) && !dmarc_needs_sender(w, job);
}

static struct pr_slice path_domain(const struct dlv_worker *w, const struct job *job)
{
    bool has_own = job->domain != NULL && job->domain->return_path.len > 0;
    return has_own ? job->domain->return_path : pr_slice_str(w->set->config->feedback.verp.domain);
}

struct pr_slice dlv_job_path_domain(const struct dlv_worker *w, const struct job *job)
{
    return gets_path(w, job) ? path_domain(w, job) : PR_SLICE_LIT("");
}

void dlv_job_return_path(const struct dlv_worker *w, struct job *job)
{
    const struct mail_envelope *e = &job->envelope;
    job->mail.return_path = PR_SLICE_LIT(""); /* an earlier host of this attempt may have had one */
    if (!gets_path(w, job))
        return;
    const struct verp_name name = name_of(job);
    struct pr_slice domain = path_domain(w, job);
    struct verp_rules rules;
    struct pr_buf path = {0};
    if (domain.len == 0 && (job->domain != NULL || e->sender.len == 0)) /* the MX records of a customer's domain do not lead to us */
        return;
    if (domain.len == 0)
        domain = pr_slice_from(e->sender, pr_slice_rfind(e->sender, '@') + 1);
    pr_config_verp_rules(w->set->config, &rules);
    if (pr_verp_address(&rules, &name, dlv_return_path_date(e, rules.max_age_ms), domain, &path) && pr_is_ascii(pr_buf_slice(&path)))
        job->mail.return_path = pr_arena_dup(&job->arena, pr_buf_slice(&path));
    pr_buf_fini(&path);
}
