/* One check of a domain runs at a time: the record, then the cluster, then the server. Those who ask are answered as soon as the rest of
 * the check is only a refresh. */
#include "deliverer/nexthop/sts_cache.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/lru.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "deliverer/nexthop/events.h"

enum {
    BYTES_MAX = 16 << 20,
    ASK_CLUSTER_MS = 10000, /* another lane may have found a policy meanwhile */
    RETRY_MS = 300000,      /* RFC 8461 3.3 */
    RETRY_OURS_MS = 5000,
    HANGS_FOR_MS = 3600000,
    ABSENT_LATELY_S = 3600,
    REFRESH_MAX_MS = 86400000,
    LOOKS_PER_TICK = 32,
};

/* Times are monotonic; that of a policy from the cluster may lie before the clock's beginning. */
struct domain {
    struct pr_list asks;
    struct dlv_sts *s;
    struct pr_sts_policy policy;
    int64_t fetched_ms, until_ms; /* until_ms 0: there never was a policy */
    int64_t used_ms, ask_cluster_ms, retry_ms, tried_ms;
    int64_t hangs_until_ms; /* the last fetch timed out, so mail does not wait for the next */
    uint32_t record_ttl_s;
    char id[PR_STS_ID_MAX + 1], tried_id[PR_STS_ID_MAX + 1]; /* of the record, empty: none; of the last fetch */
    bool checking, refreshing, stalled, dns_failed;
    bool blind;                  /* the cluster did not answer */
    bool ours;                   /* the last fetch failed by our fault */
    enum pr_tlsrpt_result fault; /* of the last fetch */
    char *why;
    char name[];
};

struct dlv_sts {
    struct dlv_sts_options o;
    struct pr_config *config;
    struct pr_lru domains; /* weighed in bytes */
    size_t cursor;
};

static int64_t now_ms(void) { return (int64_t)pr_clock_now().mono.ms; }
static bool holds(const struct domain *d) { return now_ms() < d->until_ms; }
static size_t size_of(const struct domain *d) { return 2 * sizeof *d + strlen(d->name) + d->policy.hosts.cap; }
static int64_t lifetime_ms(const struct pr_sts_policy *p) { return PR_MAX((int64_t)p->max_age_s, 2) * 1000; }

static bool is_outdated(const struct domain *d) { return d->id[0] != '\0' && (!holds(d) || strcmp(d->id, d->policy.id) != 0); }

/* A refresh does not depend on the record, which an attacker can hide (RFC 8461 10.2). */
static const char *id_to_fetch(const struct domain *d)
{
    bool stale = holds(d) && now_ms() - d->fetched_ms >= PR_MIN(lifetime_ms(&d->policy) / 2, (int64_t)REFRESH_MAX_MS);
    const char *id = is_outdated(d) ? d->id : stale ? d->policy.id : NULL;
    return id != NULL && (now_ms() >= d->retry_ms || strcmp(id, d->tried_id) != 0) ? id : NULL;
}

static void fill(const struct domain *d, struct dlv_sts_ask *a)
{
    bool announced = d->id[0] != '\0';
    /* A shard without a leader must not stop the mail for all domains that deny having a record. */
    bool blind = d->blind && (announced || d->dns_failed);
    a->state = holds(d) ? DLV_STS_FOUND : blind || (announced && d->ours) ? DLV_STS_UNKNOWN : announced ? DLV_STS_BROKEN : DLV_STS_ABSENT;
    a->dns_failed = d->dns_failed;
    a->fault = d->fault;
    (void)snprintf(a->why, sizeof a->why, "%s", a->state == DLV_STS_UNKNOWN && d->blind ? "the queue does not say whether it has one"
                                                : d->why == NULL ? "" : d->why);
    if (a->state == DLV_STS_FOUND) {
        pr_sts_policy_copy(&a->policy, &d->policy);
        a->age_ms = (uint64_t)(now_ms() - d->fetched_ms);
    }
}

/* Those who ask from inside a callback are answered too. */
static void answer_all(struct domain *d)
{
    for (struct pr_list *node; (node = pr_list_pop_front(&d->asks)) != NULL;) {
        struct dlv_sts_ask *a = pr_list_entry(node, struct dlv_sts_ask, link);
        fill(d, a);
        a->done(a->data);
    }
}

/* Frees a domain without a policy, so that the many of those displace no policy. */
static void end_check(struct domain *d)
{
    bool absent = !holds(d) && d->id[0] == '\0';
    uint32_t for_s = d->blind ? PR_MIN(d->record_ttl_s, (uint32_t)ASK_CLUSTER_MS / 1000) : d->record_ttl_s;
    if (absent)
        dlv_sts_absent_put(d->s->o.absent, pr_slice_str(d->name), d->dns_failed ? 0 : for_s);
    else
        dlv_sts_absent_forget(d->s->o.absent, pr_slice_str(d->name));
    answer_all(d);
    d->checking = d->refreshing = d->stalled = false;
    if (absent)
        pr_lru_remove(&d->s->domains, d);
}

static void adopt(struct domain *d, struct pr_sts_policy *p, int64_t fetched_ms)
{
    pr_sts_policy_fini(&d->policy);
    d->policy = *p;
    *p = (struct pr_sts_policy){.mode = PR_STS_NONE};
    d->fetched_ms = fetched_ms;
    d->until_ms = fetched_ms + lifetime_ms(&d->policy);
    pr_lru_set_weight(&d->s->domains, d, size_of(d));
}

static void share(const struct domain *d)
{
    const struct dlv_sts_options *o = &d->s->o;
    struct pr_buf key = {0}, value = {0};
    int64_t now = now_ms();
    pr_sts_note_key(pr_slice_str(d->name), &key);
    pr_sts_note_value(&d->policy, &value);
    if (value.len <= WIRE_NOTE_VALUE_MAX && now < d->until_ms)
        o->keep(o->data, &(struct wire_note){pr_buf_slice(&key), pr_buf_slice(&value), (uint64_t)(now - d->fetched_ms), (uint64_t)(d->until_ms - now)});
    pr_buf_fini(&key);
    pr_buf_fini(&value);
}

static void fetch_failed(struct domain *d, const struct dlv_https_answer *a, const char *wrong)
{
    struct pr_buf why = {0};
    if (a->outcome != DLV_HTTPS_ANSWERED)
        pr_buf_add(&why, a->text);
    else if (wrong == NULL)
        pr_buf_printf(&why, "HTTP status %u", a->status);
    else
        pr_buf_str(&why, wrong);
    d->why = pr_buf_steal(&why, NULL);
    d->ours = a->outcome == DLV_HTTPS_NOT_TRIED;
    d->fault = wrong != NULL ? PR_TLSRPT_STS_INVALID : a->outcome == DLV_HTTPS_BAD_CERTIFICATE ? PR_TLSRPT_STS_WEBPKI_INVALID : PR_TLSRPT_STS_FETCH_ERROR;
    d->retry_ms = now_ms() + (d->ours ? RETRY_OURS_MS : RETRY_MS);
    if (!d->ours && now_ms() - d->tried_ms >= (int64_t)d->s->config->delivery.mta_sts.timeout_ms / 2)
        d->hangs_until_ms = now_ms() + HANGS_FOR_MS;
    if (d->s->o.log != NULL && d->ours && !a->busy && !holds(d))
        pr_problem(d->s->o.log, PR_PROBLEM_DELIVERER_FAILING, PR_SLICE_LIT("MTA-STS"), RETRY_MS,
                   "Mail for %s waits, because this deliverer cannot fetch MTA-STS policies: %s. Check libcurl and "
                   "delivery.tls_ca_file.", d->name, d->why);
    if (d->s->o.log != NULL && !(holds(d) && d->policy.mode == PR_STS_NONE))
        pr_warn(d->s->o.log, EV_STS_FAILED, PR_S("domain", d->name), PR_S("id", d->tried_id), PR_S("reason", d->why),
                PR_S("mail", holds(d) ? "keeps the last policy" : d->ours ? "waits" : "goes without a policy"));
}

static void on_file(void *data, const struct dlv_https_answer *a)
{
    struct domain *d = data;
    struct pr_sts_policy p = {.mode = PR_STS_NONE};
    bool got = a->outcome == DLV_HTTPS_ANSWERED && a->status == 200;
    const char *wrong = got ? pr_sts_parse(a->text, &p) : NULL;
    pr_free(d->why);
    d->why = NULL;
    d->hangs_until_ms = 0;
    if (got && wrong == NULL) {
        memcpy(p.id, d->tried_id, sizeof p.id);
        adopt(d, &p, now_ms());
        share(d);
        d->retry_ms = 0;
        if (d->s->o.log != NULL)
            pr_info(d->s->o.log, EV_STS_POLICY, PR_S("domain", d->name), PR_S("id", d->policy.id), PR_S("mode", pr_sts_mode_names[d->policy.mode]),
                    PR_U("max_age", d->policy.max_age_s));
    } else {
        fetch_failed(d, a, wrong);
    }
    pr_sts_policy_fini(&p);
    end_check(d);
}

static void answer_if_current(struct domain *d)
{
    d->refreshing = holds(d) ? !is_outdated(d) : now_ms() < d->hangs_until_ms && strcmp(d->id, d->tried_id) == 0;
    if (d->refreshing)
        answer_all(d);
}

static void fetch_if_due(struct domain *d)
{
    struct pr_config *c = d->s->config;
    struct pr_buf host = {0}, url = {0};
    const char *id = id_to_fetch(d);
    if (id == NULL) {
        end_check(d);
        return;
    }
    answer_if_current(d);
    memcpy(d->tried_id, id, sizeof d->tried_id);
    d->tried_ms = now_ms();
    pr_buf_printf(&host, "mta-sts.%s", d->name);
    pr_buf_printf(&url, "https://%s:%u/.well-known/mta-sts.txt", pr_buf_cstr(&host), c->delivery.mta_sts.port);
    const struct dlv_https_request r = {
        .url = pr_buf_slice(&url), .host = pr_buf_slice(&host), .timeout_ms = c->delivery.mta_sts.timeout_ms, .body_max = PR_STS_FILE_MAX};
    dlv_https_ask(d->s->o.https, c, &r, on_file, d);
    pr_buf_fini(&host);
    pr_buf_fini(&url);
}

static void on_note(void *data, const struct wire_note *note)
{
    struct domain *d = data;
    struct pr_sts_policy p = {.mode = PR_STS_NONE};
    d->blind = note == NULL;
    d->ask_cluster_ms = note == NULL ? 0 : now_ms() + ASK_CLUSTER_MS;
    if (note != NULL && note->left_ms > 0 && pr_sts_note_parse(note->value, &p)) {
        int64_t fetched_ms = now_ms() - (int64_t)PR_MIN(note->age_ms, (uint64_t)INT64_MAX / 2);
        if (!holds(d) || fetched_ms > d->fetched_ms)
            adopt(d, &p, fetched_ms);
    } else if (note != NULL && holds(d)) {
        share(d);
    }
    pr_sts_policy_fini(&p);
    fetch_if_due(d);
}

static void on_record(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    struct domain *d = data;
    struct pr_buf key = {0};
    (void)query_id;
    d->dns_failed = a->status == PR_DNS_TEMP;
    d->record_ttl_s = a->ttl_s;
    if (a->status != PR_DNS_OK || !pr_sts_record(a->texts, a->n, d->id))
        d->id[0] = '\0';
    if (now_ms() < d->ask_cluster_ms && id_to_fetch(d) == NULL) {
        end_check(d);
        return;
    }
    answer_if_current(d);
    pr_sts_note_key(pr_slice_str(d->name), &key);
    d->s->o.ask(d->s->o.data, pr_buf_slice(&key), on_note, d);
    pr_buf_fini(&key);
}

static void begin_check(struct domain *d)
{
    struct pr_buf name = {0};
    d->checking = true;
    pr_buf_printf(&name, "_mta-sts.%s", d->name);
    (void)pr_resolver_records(d->s->o.resolver, PR_DNS_TXT, pr_buf_slice(&name), on_record, d);
    pr_buf_fini(&name);
}

static void domain_release(void *entry)
{
    struct domain *d = entry;
    pr_sts_policy_fini(&d->policy);
    pr_free(d->why);
}

static bool is_checking(const void *entry) { return ((const struct domain *)entry)->checking; }

static struct domain *domain_get(struct dlv_sts *s, struct pr_slice name)
{
    struct domain *d = pr_lru_get(&s->domains, name);
    if (d != NULL)
        return d;
    pr_lru_trim(&s->domains, BYTES_MAX, is_checking);
    d = pr_lru_add(&s->domains, name, sizeof *d + name.len + 1);
    d->s = s;
    memcpy(d->name, name.ptr, name.len);
    pr_list_init(&d->asks);
    pr_lru_set_weight(&s->domains, d, size_of(d));
    return d;
}

static bool answers_at_once(const struct domain *d) { return d->refreshing && (holds(d) || d->hangs_until_ms != 0); }

enum dlv_sts_outlook dlv_sts_outlook(struct dlv_sts *s, struct pr_slice domain)
{
    const struct domain *d = pr_lru_peek(&s->domains, domain);
    if (d == NULL)
        return dlv_sts_absent_has(s->o.absent, domain, 0) ? DLV_STS_NONE : DLV_STS_OPEN;
    if (holds(d) || !d->checking || answers_at_once(d))
        return DLV_STS_SOME;
    if (!d->stalled)
        return DLV_STS_OPEN;
    /* The look-up will probably fail, and then mail goes without a policy too (RFC 8461 3.3). */
    return d->id[0] == '\0' && dlv_sts_absent_has(s->o.absent, domain, ABSENT_LATELY_S) ? DLV_STS_NONE : DLV_STS_STALLED;
}

void dlv_sts_look_ahead(struct dlv_sts *s, struct pr_slice domain)
{
    if (pr_lru_peek(&s->domains, domain) == NULL && !dlv_sts_absent_has(s->o.absent, domain, 0))
        begin_check(domain_get(s, domain));
}

bool dlv_sts_stall(struct dlv_sts *s, struct pr_slice domain)
{
    struct domain *d = pr_lru_peek(&s->domains, domain);
    bool first = !d->stalled;
    d->stalled = true;
    return first;
}

void dlv_sts_ask(struct dlv_sts *s, struct pr_slice domain, struct dlv_sts_ask *ask)
{
    if (pr_lru_peek(&s->domains, domain) == NULL && dlv_sts_absent_has(s->o.absent, domain, 0)) {
        ask->state = DLV_STS_ABSENT;
        ask->done(ask->data);
    } else {
        dlv_sts_await(s, domain, ask);
    }
}

void dlv_sts_await(struct dlv_sts *s, struct pr_slice domain, struct dlv_sts_ask *ask)
{
    struct domain *d = domain_get(s, domain);
    d->used_ms = now_ms();
    if (answers_at_once(d)) {
        fill(d, ask);
        ask->done(ask->data);
        return;
    }
    pr_list_push_back(&d->asks, &ask->link);
    if (!d->checking)
        begin_check(d);
}

void dlv_sts_ask_fini(struct dlv_sts_ask *ask)
{
    if (ask->link.next != NULL)
        pr_list_remove(&ask->link);
    pr_sts_policy_fini(&ask->policy);
}

/* For as long after the last mail as the policy would have held, so that domains which get no more mail drop out. */
void dlv_sts_tick(struct dlv_sts *s)
{
    for (unsigned i = 0; i < LOOKS_PER_TICK; i++) {
        struct domain *d = pr_map_next(&s->domains.by_key, &s->cursor, NULL);
        if (d == NULL) {
            s->cursor = 0;
            return;
        }
        if (!d->checking && holds(d) && now_ms() - d->used_ms < lifetime_ms(&d->policy) && id_to_fetch(d) != NULL)
            begin_check(d);
    }
}

struct dlv_sts *dlv_sts_new(const struct dlv_sts_options *o, struct pr_config *config)
{
    struct dlv_sts *s = pr_new(struct dlv_sts);
    s->o = *o;
    s->config = pr_config_ref(config);
    pr_lru_init(&s->domains, pr_random_seed(), domain_release);
    return s;
}

void dlv_sts_configure(struct dlv_sts *s, struct pr_config *config)
{
    struct pr_config *before = s->config;
    s->config = pr_config_ref(config);
    pr_config_unref(before);
}

void dlv_sts_free(struct dlv_sts *s)
{
    if (s == NULL)
        return;
    pr_lru_clear(&s->domains);
    pr_config_unref(s->config);
    pr_free(s);
}
