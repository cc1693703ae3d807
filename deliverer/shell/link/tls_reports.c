#include "deliverer/shell/link/tls_reports.h"
#include "deliverer/shell/message/unpacking.h"

#include "common/base/alloc.h"
#include "common/base/lru.h"
#include "common/conf/delivery/policy.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/notes.h"
#include "deliverer/shell/worker_state.h"

enum {
    COUNTERS_MAX = 50000,
    SEARCHES_MAX = 10000,
    SEARCH_EVERY_MS = 6000, /* longer than the resolver remembers a failure */
    SEARCH_ROUNDS = 256,    /* the question is asked in rounds 1, 2, 4 ... */
    POST_MS = 30000,
};

/* A counter that was forgotten begins again as another writer, so nothing is lost by that. */
struct counter {
    uint64_t writer, to_hash;
    uint32_t count;
};

/* Sessions were counted while the name servers did not say where reports go. */
struct search {
    struct pr_list link;
    struct dlv_worker *w;
    pr_wall when;
    pr_mono due;
    unsigned round;
    uint64_t query;
    char *domain;
};

struct dlv_tls_counts {
    struct pr_lru counters; /* by tlsrpt/DAY/DOMAIN/ROW */
    struct pr_map searches;
    struct pr_list searched; /* by due time */
};

static void search_free(struct dlv_tls_counts *c, struct search *s)
{
    (void)pr_map_del_str(&c->searches, pr_slice_str(s->domain));
    pr_list_remove(&s->link);
    pr_free(s->domain);
    pr_free(s);
}

void dlv_tls_counts_free(struct dlv_tls_counts *c)
{
    if (c == NULL)
        return;
    pr_lru_clear(&c->counters);
    for (struct pr_list *it; (it = pr_list_first(&c->searched)) != NULL;)
        search_free(c, pr_list_entry(it, struct search, link));
    pr_map_fini(&c->searches);
    pr_free(c);
}

static struct counter *counter_get(struct dlv_worker *w, struct pr_slice key)
{
    if (w->tls_counts == NULL) {
        w->tls_counts = pr_new(struct dlv_tls_counts);
        pr_lru_init(&w->tls_counts->counters, pr_random_seed(), NULL);
        pr_map_init(&w->tls_counts->searches, pr_random_seed());
        pr_list_init(&w->tls_counts->searched);
    }
    struct dlv_tls_counts *c = w->tls_counts;
    struct counter *x = pr_lru_get(&c->counters, key);
    if (x == NULL) {
        x = pr_lru_add(&c->counters, key, sizeof *x);
        x->writer = pr_random_seed();
        pr_lru_trim(&c->counters, COUNTERS_MAX, NULL);
    }
    return x;
}

static void keep(struct dlv_worker *w, pr_wall when, struct pr_slice domain, const struct pr_buf *key, const struct pr_buf *value)
{
    uint64_t left_ms = (uint64_t)PR_TLSRPT_DAYS * PR_TLSRPT_DAY_MS - when.ms % PR_TLSRPT_DAY_MS;
    dlv_notes_keep(w->notes, domain, &(struct wire_note){pr_buf_slice(key), pr_buf_slice(value), 0, left_ms});
}

static void keep_addresses(struct dlv_worker *w, pr_wall when, struct pr_slice domain, struct pr_slice to)
{
    struct pr_buf key = {0}, value = {0};
    pr_tlsrpt_key(when, domain, &key);
    pr_buf_str(&key, "to");
    pr_buf_add(&value, domain);
    pr_buf_add(&value, to);
    keep(w, when, domain, &key, &value);
    pr_buf_fini(&key);
    pr_buf_fini(&value);
}

static void on_record(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    struct search *s = data;
    struct pr_buf to = {0};
    (void)query_id;
    s->query = 0;
    if (a->status == PR_DNS_OK && pr_tlsrpt_record(a->texts, a->n, &to))
        keep_addresses(s->w, s->when, pr_slice_str(s->domain), pr_buf_slice(&to));
    pr_buf_fini(&to);
    if (a->status != PR_DNS_TEMP)
        search_free(s->w->tls_counts, s);
}

static void search_later(struct dlv_worker *w, pr_wall when, struct pr_slice domain)
{
    struct dlv_tls_counts *c = w->tls_counts;
    if (pr_map_count(&c->searches) >= SEARCHES_MAX || pr_map_get_str(&c->searches, domain) != NULL)
        return;
    struct search *s = pr_new(struct search);
    *s = (struct search){.w = w, .when = when, .due = pr_mono_add(pr_clock_now().mono, SEARCH_EVERY_MS), .domain = pr_strndup(domain.ptr, domain.len)};
    pr_list_push_back(&c->searched, &s->link);
    (void)pr_map_put_str(&c->searches, domain, s);
}

void dlv_tls_counts_tick(struct dlv_worker *w, pr_mono now)
{
    struct dlv_tls_counts *c = w->tls_counts;
    struct pr_buf name = {0};
    for (struct pr_list *it; c != NULL && (it = pr_list_first(&c->searched)) != NULL && pr_list_entry(it, struct search, link)->due.ms <= now.ms;) {
        struct search *s = pr_list_entry(it, struct search, link);
        if (s->query == 0 && ++s->round > SEARCH_ROUNDS) {
            search_free(c, s);
            continue;
        }
        s->due = pr_mono_add(now, SEARCH_EVERY_MS);
        pr_list_remove(it);
        pr_list_push_back(&c->searched, it);
        if (s->query != 0 || (s->round & (s->round - 1)) != 0)
            continue;
        pr_buf_clear(&name);
        pr_buf_printf(&name, PR_TLSRPT_RECORD "%s", s->domain);
        s->query = pr_resolver_records(w->resolver, PR_DNS_TXT, pr_buf_slice(&name), on_record, s);
    }
    pr_buf_fini(&name);
}

void dlv_tls_count(struct dlv_worker *w, struct pr_slice domain, struct pr_slice to, const struct pr_tlsrpt_session *s)
{
    struct pr_buf key = {0}, text = {0}, value = {0};
    pr_wall now = pr_clock_now().wall;
    pr_tlsrpt_key(now, domain, &key);
    pr_tlsrpt_session_text(s, &text);
    pr_buf_printf(&key, "%016llx", (unsigned long long)pr_policy_note_hash(pr_buf_slice(&text)));
    struct counter *x = counter_get(w, pr_buf_slice(&key));
    pr_buf_printf(&key, "/%016llx", (unsigned long long)x->writer);
    pr_buf_printf(&value, "%u|%s", ++x->count, pr_buf_cstr(&text));
    if (to.len == 0) {
        search_later(w, now, domain);
    } else if (pr_hash(to, 0) != x->to_hash) {
        x->to_hash = pr_hash(to, 0);
        keep_addresses(w, now, domain, to);
    }
    keep(w, now, domain, &key, &value);
    pr_buf_fini(&key);
    pr_buf_fini(&text);
    pr_buf_fini(&value);
}

/* --- posting --- */

struct post {
    struct dlv_worker *w;
    struct job *job;
};

static void decide(struct dlv_worker *w, struct job *job, enum mail_outcome outcome, struct pr_slice text)
{
    struct dlv_verdict v = dlv_verdict_own(outcome, MAIL_SCOPE_MESSAGE, MAIL_STAGE_BODY,
                                           outcome == MAIL_OUTCOME_DELIVERED ? "2.0.0" : outcome == MAIL_OUTCOME_PERM ? "5.4.0" : "4.4.0", "");
    v.text = text;
    dlv_mail_decide_rest(&job->mail, &v);
    dlv_job_report(w, job, NULL);
}

/* RFC 8460 5.5: every failure is tried again, until the report expires. */
static void on_posted(void *data, const struct dlv_https_answer *a)
{
    struct post *p = data;
    struct pr_buf text = {0};
    bool answered = a->outcome == DLV_HTTPS_ANSWERED;
    if (answered)
        pr_buf_printf(&text, "HTTP status %u", a->status);
    decide(p->w, p->job, answered && a->status / 100 == 2 ? MAIL_OUTCOME_DELIVERED : MAIL_OUTCOME_TEMP, answered ? pr_buf_slice(&text) : a->text);
    pr_buf_fini(&text);
    pr_free(p);
}

bool dlv_tls_report_take(struct dlv_worker *w, struct job *job)
{
    struct pr_buf gzip = {0}, host = {0};
    struct pr_slice uri;
    bool https = false;
    if (!pr_conf_is_tls_post(job->group.domain))
        return false;
    dlv_lane_begin(w->lane, &job->core);
    job->started = pr_clock_now().mono;
    if (job->mail.complete && pr_tlsrpt_post_parse(dlv_unpacking_look(w, job), &uri, &gzip) && pr_tlsrpt_uri(uri, &https, &host) && https) {
        const struct dlv_https_request r = {
            .url = uri, .host = pr_buf_slice(&host), .post = pr_buf_slice(&gzip), .content_type = "application/tlsrpt+gzip", .timeout_ms = POST_MS};
        job->remote = pr_arena_dup(&job->arena, r.host);
        dlv_https_ask(w->https, w->set->config, &r, on_posted, pr_memdup(&(struct post){w, job}, sizeof(struct post)));
    } else {
        decide(w, job, MAIL_OUTCOME_PERM, PR_SLICE_LIT("this is no TLS report"));
    }
    pr_buf_fini(&gzip);
    pr_buf_fini(&host);
    return true;
}
