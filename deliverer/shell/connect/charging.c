#include "deliverer/shell/connect/charging.h"

#include "common/delivery/replies/replies.h"
#include "common/mail/routing_key.h"
#include "common/mailauth/dkim/author.h"
#include "deliverer/agent/agent.h"
#include "deliverer/core/evidence.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/message/names.h"
#include "deliverer/shell/message/unpacking.h"

#define RETRY_AFTER "Retry-After" /* in place of the name of a rule */

static uint64_t place_of(const struct job *job)
{
    return dlv_charges_place(dlv_dest_name(job->core.dest), dlv_dest_pool(job->core.dest));
}

/* A site, a provider, a smarthost or an LMTP server. */
static bool is_shared(const struct job *job)
{
    return !pr_slice_ieq(pr_mail_key_domain(dlv_dest_name(job->core.dest)), job->group.domain);
}

static uint64_t author_of(const struct dlv_worker *w, const struct job *job)
{
    struct pr_buf from = {0};
    struct pr_slice sender = job->envelope.sender;
    if (job->mail.complete)
        dlv_author_of(dlv_unpacking_look(w, job), &from);
    uint64_t value =
        pr_blame_value(from.len > 0 ? pr_buf_slice(&from) : pr_slice_from(sender, pr_slice_rfind(sender, '@') + 1));
    pr_buf_fini(&from);
    return value;
}

/* The subject and roughly the size. Those of different senders have nothing to do with each other. */
static uint64_t content_of(const struct dlv_worker *w, const struct job *job)
{
    struct dkim_header h = {0};
    struct pr_slice content = job->mail.complete ? dlv_unpacking_look(w, job) : PR_SLICE_LIT("");
    uint64_t value = pr_blame_value(job->envelope.sender);
    for (uint64_t size = job->envelope.size_bytes; size > 1024; size -= size / 4)
        value++;
    if (pr_dkim_header_split(pr_slice_head(content, pr_dkim_header_end(content)), &h) == 0)
        for (size_t i = 0; i < h.n; i++)
            if (pr_slice_ieq(h.fields[i].name, PR_SLICE_LIT("Subject")))
                value = pr_hash(h.fields[i].value, value);
    pr_dkim_header_fini(&h);
    return pr_hash_u64(value) | 2;
}

static struct blame_mail traits_of(const struct dlv_worker *w, const struct job *job, size_t rcpt)
{
    const struct mail_envelope *e = &job->envelope;
    uint64_t tenant = pr_slice_eq_str(e->tenant, "default") ? BLAME_NONE : pr_blame_value(e->tenant);
    return (struct blame_mail){{
        [BLAME_RECIPIENT] = pr_blame_value(job->group.rcpts[rcpt].address),
        [BLAME_MESSAGE] = pr_hash_u64(pr_hash_u64(job->core.ref.msg_id) + job->core.shard) | 2,
        [BLAME_CONTENT] = content_of(w, job),
        [BLAME_DOMAIN] = is_shared(job) ? pr_blame_value(job->group.domain) : BLAME_UNKNOWN,
        [BLAME_CAMPAIGN] = e->campaign.len == 0 ? BLAME_NONE : pr_hash(e->campaign, tenant) | 2,
        /* With the class, so that login codes do not pause with the newsletter of the same address. */
        [BLAME_SENDER] = pr_hash_u64(pr_blame_value(e->sender) + e->class_) | 2,
        [BLAME_AUTHOR] = author_of(w, job),
        [BLAME_TENANT] = tenant,
    }};
}

static bool knows(struct dlv_node *node, uint64_t place)
{
    if (!__atomic_load_n(&node->has_charges, __ATOMIC_RELAXED))
        return false;
    (void)pthread_mutex_lock(&node->quiet_lock);
    bool known = dlv_charges_knows(node->charges, place);
    (void)pthread_mutex_unlock(&node->quiet_lock);
    return known;
}

/* Lets the Retry-After of a URL's answer for this recipient, if it had one, ask for a back-off. Only answers that say
 * that the server is busy (421 from the agent) can speak for other mail. */
static void heed_retry_after(struct dlv_worker *w, struct job *job, size_t rcpt, bool for_others)
{
    struct dlv_mail *m = &job->mail;
    if (rcpt == job->group.n_rcpts || job->conn == NULL || !pr_route_kind(job->conn->hop)->retry_after)
        return;
    struct pr_slice text = m->results[rcpt].diagnostic, rest, words = PR_SLICE_LIT(DLV_AGENT_RETRY_AFTER);
    size_t at = pr_slice_find_slice(pr_slice_cut(text, ':', &rest), words);
    uint64_t seconds;
    if (at == SIZE_MAX ||
        pr_parse_u64(pr_slice_cut(pr_slice_from(text, at + words.len), ' ', &rest), UINT32_MAX, &seconds) != 0)
        return;
    m->wait_ms = seconds * 1000;
    m->rule = PR_SLICE_LIT(RETRY_AFTER);
    m->refusal = text;
    m->about = for_others && m->results[rcpt].code == 421 ? MAIL_SILENCE_SITE : MAIL_SILENCE_RECIPIENT;
    m->named = job->group.rcpts[rcpt].address;
    dlv_wait_name(w, job);
}

static void set_thresholds(const struct dlv_worker *w, const struct job *job, struct dlv_evidence *e)
{
    const struct dlv_mail *m = &job->mail;
    const char *where;
    const struct pr_conf_reply *rule = pr_replies_named(w->set->replies, m->rule, &where);
    /* Once it knows the recipient, a host with many domains may answer for that domain alone. */
    bool of_customer = rule != NULL && is_shared(job) && m->stage >= MAIL_STAGE_RCPT;
    e->domains = of_customer ? rule->domains : pr_slice_eq_str(m->rule, RETRY_AFTER) && is_shared(job) ? 2 : 1;
    e->threshold = rule == NULL ? 1 : rule->threshold;
}

static void weigh(struct dlv_worker *w, struct job *job)
{
    struct dlv_evidence e = dlv_evidence_of(&job->mail);
    e.place = place_of(job);
    if (e.kind == DLV_EVIDENCE_NONE || (e.kind == DLV_EVIDENCE_ANSWER && !knows(w->node, e.place)))
        return;
    if (e.kind == DLV_EVIDENCE_SESSION)
        e.traits = (struct blame_mail){{[BLAME_MESSAGE] = pr_hash_u64(job->core.ref.attempt_id) | 2}};
    else
        e.traits = traits_of(w, job, e.rcpt);
    if (e.kind != DLV_EVIDENCE_ANSWER)
        set_thresholds(w, job, &e);
    e.source = dlv_dest_pool(job->core.dest);
    e.started = job->started;
    pr_mono now = pr_clock_now().mono;
    (void)pthread_mutex_lock(&w->node->quiet_lock);
    if (e.kind == DLV_EVIDENCE_FAILURE)
        __atomic_store_n(&w->node->has_charges, true, __ATOMIC_RELAXED);
    dlv_evidence_weigh(w->node->charges, &e, &job->mail, now);
    (void)pthread_mutex_unlock(&w->node->quiet_lock);
}

/* Waiting for a turn is no attempt. */
static void await_turn(struct job *job, struct dlv_result *r)
{
    struct pr_slice rest, words = PR_SLICE_LIT(DLV_AGENT_NO_TURN);
    size_t at = pr_slice_find_slice(r->diagnostic, words);
    uint64_t seconds;
    if (at == SIZE_MAX || job->group.n_rcpts > 1 ||
        pr_parse_u64(pr_slice_cut(pr_slice_from(r->diagnostic, at + words.len), ' ', &rest), 3600, &seconds) != 0)
        return;
    job->again_ms = seconds * 1000;
    r->code = 0;
    r->diagnostic = PR_SLICE_LIT(MAIL_NOT_TRIED "earlier local deliveries have not ended");
}

void dlv_charge(struct dlv_worker *w, struct job *job)
{
    size_t deferred = dlv_evidence_deferred(&job->mail);
    /* A user's mailbox or command says nothing about those of other users. */
    if (deferred < job->group.n_rcpts && job->mail.results[deferred].code == 451 && job->conn != NULL &&
        job->conn->used && pr_route_kind(job->conn->hop)->as_user) {
        job->mail.scope = MAIL_SCOPE_RCPT;
        await_turn(job, &job->mail.results[deferred]);
        return;
    }
    dlv_wait_name(w, job);
    heed_retry_after(w, job, deferred, true);
    weigh(w, job);
    if (job->mail.wait_ms == 0) /* the recipient waits even if the evidence is too little to hold back others */
        heed_retry_after(w, job, deferred, false);
}

bool dlv_ends_sessions(struct dlv_worker *w, const struct job *job, const struct dlv_verdict *v)
{
    if (v->code != 421 || v->stage == MAIL_STAGE_BODY || job->attempt > 1 || !knows(w->node, place_of(job)))
        return false;
    struct blame_mail traits = traits_of(w, job, 0);
    (void)pthread_mutex_lock(&w->node->quiet_lock);
    bool suspect = dlv_charges_suspects(w->node->charges, place_of(job), &traits);
    (void)pthread_mutex_unlock(&w->node->quiet_lock);
    return suspect;
}

bool dlv_pauses(struct dlv_worker *w, struct job *job, struct pr_buf *why)
{
    size_t rcpt = 0;
    while (rcpt < job->group.n_rcpts && !dlv_mail_open(&job->mail, rcpt))
        rcpt++;
    if (rcpt == job->group.n_rcpts || !knows(w->node, place_of(job)))
        return false;
    struct blame_mail traits = traits_of(w, job, rcpt);
    (void)pthread_mutex_lock(&w->node->quiet_lock);
    struct blame_pause pause =
        dlv_charges_pause(w->node->charges, place_of(job), &traits, job->conn != NULL, pr_clock_now().mono);
    (void)pthread_mutex_unlock(&w->node->quiet_lock);
    job->again_ms = pause.ms;
    if (pause.ms > 0 && pause.trait == BLAME_PLACE)
        pr_buf_str(why, "a back-off has ended, and other mail is tried first");
    else if (pause.ms > 0)
        pr_buf_printf(why, "mail with the same %s keeps failing at this destination; next probe in %llu s",
                      pr_blame_names[pause.trait], (unsigned long long)(pause.ms / 1000 + 1));
    return pause.ms > 0;
}
