#include "deliverer/shell/connect/recording.h"

#include "common/base/scan.h"
#include "common/mail/routing_key.h"
#include "common/mailauth/dkim/author.h"
#include "deliverer/core/results/pause.h"
#include "deliverer/shell/message/unpacking.h"

bool dlv_job_has_shared_dest(const struct job *job)
{
    return !pr_slice_ieq(pr_mail_key_domain(dlv_dest_name(job->core.dest)), job->group.domain);
}

struct dlv_trait_names dlv_trait_names_of(const struct dlv_worker *w, const struct job *job, size_t rcpt)
{
    return (struct dlv_trait_names){{[TRAIT_RECIPIENT] = job->group.rcpts[rcpt].address,
                                     [TRAIT_DOMAIN] = job->group.domain,
                                     [TRAIT_CAMPAIGN] = job->envelope.campaign,
                                     [TRAIT_SENDER] = job->envelope.sender,
                                     [TRAIT_SENDER_DOMAIN] = pr_domain_of(job->envelope.sender),
                                     [TRAIT_TENANT] = job->envelope.tenant,
                                     [TRAIT_HOST] = pr_slice_str(job->conn == NULL ? "" : job->conn->host),
                                     [TRAIT_SOURCE] = dlv_dest_pool(job->core.dest),
                                     [TRAIT_DELIVERER] = pr_slice_str(w->node->node_id),
                                     [TRAIT_DESTINATION] = dlv_dest_name(job->core.dest)}};
}

/* The content is known by its sender, its subject and its rough size. */
static void add_header_traits(const struct dlv_worker *w, const struct job *job, struct dlv_traits *t)
{
    struct dkim_header h = {0};
    struct pr_buf author = {0};
    struct pr_slice content = job->mail.complete ? dlv_unpacking_look(w, job) : PR_SLICE_LIT("");
    bool readable = pr_dkim_header_split(pr_slice_head(content, pr_dkim_header_end(content)), &h) == 0;
    bool has_author = readable && pr_dkim_author_domain(&h, &author) == 0;
    t->of[TRAIT_AUTHOR] = has_author ? dlv_trait_hash(pr_buf_slice(&author)) : t->of[TRAIT_SENDER_DOMAIN];
    t->of[TRAIT_CONTENT] = t->of[TRAIT_SENDER] + 1;
    for (uint64_t size = job->envelope.size_bytes; size > 1024; size -= size / 4)
        t->of[TRAIT_CONTENT]++;
    for (size_t i = 0; readable && i < h.n; i++)
        if (pr_slice_ieq(h.fields[i].name, PR_SLICE_LIT("Subject")))
            t->of[TRAIT_CONTENT] = pr_hash(h.fields[i].value, t->of[TRAIT_CONTENT]);
    pr_dkim_header_fini(&h);
    pr_buf_fini(&author);
}

pr_mono dlv_subject_lock(struct dlv_worker *w, const struct job *job, size_t rcpt, struct dlv_subject *ret)
{
    ret->names = dlv_trait_names_of(w, job, rcpt);
    ret->traits = dlv_traits_hash(&ret->names);
    add_header_traits(w, job, &ret->traits);
    uint64_t *of = ret->traits.of;
    of[TRAIT_MESSAGE] = pr_hash_u64(job->core.ref.msg_id) + job->core.shard + 1;
    of[TRAIT_SENDER] += job->envelope.class_ + 1U; /* login codes do not pause with the newsletter of their address */
    of[TRAIT_CAMPAIGN] += of[TRAIT_CAMPAIGN] == 0 ? 0 : of[TRAIT_TENANT];
    /* What all mail has in common explains nothing. */
    of[TRAIT_DOMAIN] = dlv_job_has_shared_dest(job) ? of[TRAIT_DOMAIN] : 0;
    of[TRAIT_TENANT] = pr_slice_eq_str(job->envelope.tenant, "default") ? 0 : of[TRAIT_TENANT];
    (void)pthread_mutex_lock(&w->node->quiet_lock);
    pr_mono now = pr_clock_now().mono;
    ret->record = dlv_records_open(&w->node->records, &ret->traits, now);
    return now;
}

/* The text has no address, because the schedulers list it. */
static void describe(enum dlv_trait trait, const struct dlv_trait_names *names, struct pr_buf *out)
{
    static const char *const words[TRAIT_HOST] = {"recipient",        "message",       "content",
                                                  "recipient domain", "campaign",      "sender",
                                                  "author domain",    "sender domain", "tenant"};
    bool named = trait == TRAIT_DOMAIN || trait == TRAIT_CAMPAIGN || trait == TRAIT_TENANT;
    if (trait >= TRAIT_HOST)
        pr_buf_str(out, "a back-off has ended, and other mail is tried first");
    else
        pr_buf_printf(out, "mail with the same %s keeps failing at this destination (%s%.*s)", words[trait],
                      named ? "" : "from @", PR_SLICE_ARG(names->of[named ? trait : TRAIT_SENDER_DOMAIN]));
}

/* Where nothing has failed, this saves decompressing each header. */
static bool may_pause(struct dlv_worker *w, const struct job *job)
{
    const struct dlv_trait_names names = dlv_trait_names_of(w, job, 0);
    const struct dlv_traits path = dlv_traits_hash(&names);
    (void)pthread_mutex_lock(&w->node->quiet_lock);
    const struct dlv_record *r = dlv_records_open(&w->node->records, &path, pr_clock_now().mono);
    bool may = r->of[ENTRY_FAILED].n >= DLV_DOMAIN_PAUSE_AFTER || r->resumes.ms != 0 || r->gives_way.ms != 0;
    dlv_subject_unlock(w);
    return may;
}

bool dlv_pauses(struct dlv_worker *w, struct job *job, struct pr_buf *why)
{
    size_t rcpt = 0;
    while (rcpt < job->group.n_rcpts && !dlv_mail_open(&job->mail, rcpt))
        rcpt++;
    if (rcpt == job->group.n_rcpts || !may_pause(w, job))
        return false;
    struct dlv_subject s;
    pr_mono now = dlv_subject_lock(w, job, rcpt, &s);
    const struct dlv_pause pause = dlv_pause_of(s.record, &s.traits, job->conn != NULL, now);
    dlv_subject_unlock(w);
    job->again_ms = pause.ms;
    if (pause.ms == 0)
        return false;
    describe(pause.trait, &s.names, why);
    pr_buf_printf(why, MAIL_NEXT_PROBE "%llu s", (unsigned long long)(pause.ms / 1000 + 1));
    return true;
}
