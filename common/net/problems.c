#include "common/net/problems.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/net/failures.h"
#include "common/sys/clock.h"

const char *const pr_problem_kinds[PR_PROBLEM_KIND_NR + 1] = {
    [PR_PROBLEM_MAIL_STUCK] = "mail_stuck",
    [PR_PROBLEM_MAIL_LATE] = "mail_late",
    [PR_PROBLEM_APPLICATION_REFUSED] = "application_refused",
    [PR_PROBLEM_NO_DELIVERY] = "no_delivery",
    [PR_PROBLEM_MAIL_REFUSED] = "mail_refused",
    [PR_PROBLEM_DELIVERY_PAUSED] = "delivery_paused",
    [PR_PROBLEM_REPLICA_DAMAGED] = "replica_damaged",
    [PR_PROBLEM_MESSAGE_DAMAGED] = "message_damaged",
    [PR_PROBLEM_DELIVERER_FAILING] = "deliverer_failing",
    [PR_PROBLEM_LINK_DOWN] = "link_down",
    [PR_PROBLEM_SCHEDULER_SLOW] = "scheduler_slow",
    [PR_PROBLEM_LEADER_FLAPPING] = "leader_flapping",
    [PR_PROBLEM_DELIVERER_SLOW] = "deliverer_slow",
    [PR_PROBLEM_CLOCK_WRONG] = "clock_wrong",
    [PR_PROBLEM_MEMORY_LOW] = "memory_low",
    [PR_PROBLEM_FILES_LOW] = "files_low",
    [PR_PROBLEM_PROCESSOR_LOW] = "processor_low",
    [PR_PROBLEM_CERTIFICATE_EXPIRED] = "certificate_expired",
    [PR_PROBLEM_CERTIFICATE_EXPIRING] = "certificate_expiring",
    [PR_PROBLEM_LOAD_FAILED] = "load_failed",
    [PR_PROBLEM_LISTEN_FAILED] = "listen_failed",
    [PR_PROBLEM_SERVER_FAILING] = "server_failing",
    [PR_PROBLEM_START_FAILED] = "start_failed",
    [PR_PROBLEM_RELOAD_FAILED] = "reload_failed",
    [PR_PROBLEM_SINGLE_SENDER] = "single_sender",
    [PR_PROBLEM_RENEWAL_FAILING] = "renewal_failing",
    [PR_PROBLEM_LIST_OUTDATED] = "suppression_outdated",
    [PR_PROBLEM_DOMAIN_UPKEEP] = "domains_stalled",
    [PR_PROBLEM_OPT_OUTS_BYPASSED] = "opt_outs_bypassed",
    [PR_PROBLEM_KEPT_MAIL_DROPPED] = "kept_mail_dropped",
    [PR_PROBLEM_TRACKING_UNAVAILABLE] = "tracking_unavailable",
    [PR_PROBLEM_RELAY_EVENTS_REFUSED] = "relay_events_refused",
    [PR_PROBLEM_STATISTICS_BEHIND] = "statistics_behind",
    [PR_PROBLEM_EVENTS_DROPPED] = "events_dropped",
    [PR_PROBLEM_NAME_SERVER_DOWN] = "name_server_down",
    [PR_PROBLEM_DNS_RECORD_WRONG] = "dns_record_wrong",
    [PR_PROBLEM_LINK_BROKEN] = "unsubscribe_link_broken",
    [PR_PROBLEM_SOURCE_BLOCKED] = "source_blocked",
    [PR_PROBLEM_PROVIDER_DEFERRING] = "provider_deferring",
    [PR_PROBLEM_COMPLAINT_RATE] = "complaint_rate",
    [PR_PROBLEM_GUARD_FAILING] = "guard_failing",
    [PR_PROBLEM_MASTER_KEY] = "master_key_missing",
    [PR_PROBLEM_ERASURE_OVERDUE] = "erasure_overdue",
    [PR_PROBLEM_POOL_MISSING] = "pool_missing",
    [PR_PROBLEM_MAIL_WILL_EXPIRE] = "mail_will_expire",
    [PR_PROBLEM_STILL_SUSPENDED] = "still_suspended",
    [PR_PROBLEM_TENANT_OVER_SHARE] = "tenant_over_share",
    [PR_PROBLEM_IDENTITY_CONFLICT] = "identity_conflict",
    [PR_PROBLEM_NODE_FENCED] = "node_fenced",
    [PR_PROBLEM_ZONE_MISSING] = "zone_missing",
    [PR_PROBLEM_SHARD_DOWN] = "shard_down",
    [PR_PROBLEM_BACKUP_FAILING] = "backup_failing",
    [PR_PROBLEM_JOURNAL_BEHIND] = "journal_behind",
    [PR_PROBLEM_MASTER_KEY_UNSAVED] = "master_key_unsaved",
};

static const char *const runbooks[PR_PROBLEM_KIND_NR] = {
    [PR_PROBLEM_MAIL_STUCK] = "docs/runbooks.md#mail-is-stuck",
    [PR_PROBLEM_MAIL_LATE] = "docs/runbooks.md#transactional-mail-is-late",
    [PR_PROBLEM_APPLICATION_REFUSED] = "docs/runbooks.md#an-application-is-refused",
    [PR_PROBLEM_NO_DELIVERY] = "docs/runbooks.md#nothing-is-delivered",
    [PR_PROBLEM_MAIL_REFUSED] = "docs/runbooks.md#a-destination-refuses-all-mail",
    [PR_PROBLEM_DELIVERY_PAUSED] = "docs/runbooks.md#delivery-is-paused",
    [PR_PROBLEM_REPLICA_DAMAGED] = "docs/runbooks.md#stored-mail-is-damaged",
    [PR_PROBLEM_MESSAGE_DAMAGED] = "docs/runbooks.md#stored-mail-is-damaged",
    [PR_PROBLEM_DELIVERER_FAILING] = "docs/runbooks.md#a-deliverer-fails-where-others-succeed",
    [PR_PROBLEM_LINK_DOWN] = "docs/runbooks.md#a-link-between-two-nodes-is-down",
    [PR_PROBLEM_SCHEDULER_SLOW] = "docs/runbooks.md#a-scheduler-is-slow",
    [PR_PROBLEM_LEADER_FLAPPING] = "docs/runbooks.md#leaders-change-again-and-again",
    [PR_PROBLEM_DELIVERER_SLOW] = "docs/runbooks.md#a-deliverer-is-slow",
    [PR_PROBLEM_RENEWAL_FAILING] = "docs/runbooks.md#a-token-cannot-be-renewed",
    [PR_PROBLEM_CLOCK_WRONG] = "docs/runbooks.md#the-clock-was-wrong",
    [PR_PROBLEM_MEMORY_LOW] = "docs/runbooks.md#a-process-is-short-of-memory-or-files",
    [PR_PROBLEM_FILES_LOW] = "docs/runbooks.md#a-process-is-short-of-memory-or-files",
    [PR_PROBLEM_PROCESSOR_LOW] = "docs/runbooks.md#a-deliverer-is-short-of-processor-time",
    [PR_PROBLEM_CERTIFICATE_EXPIRED] = "docs/runbooks.md#a-certificate-ends",
    [PR_PROBLEM_CERTIFICATE_EXPIRING] = "docs/runbooks.md#a-certificate-ends",
    [PR_PROBLEM_LOAD_FAILED] = "docs/runbooks.md#a-file-port-or-server-cannot-be-used",
    [PR_PROBLEM_LISTEN_FAILED] = "docs/runbooks.md#a-file-port-or-server-cannot-be-used",
    [PR_PROBLEM_SERVER_FAILING] = "docs/runbooks.md#a-file-port-or-server-cannot-be-used",
    [PR_PROBLEM_START_FAILED] = "docs/runbooks.md#a-daemon-cannot-start",
    [PR_PROBLEM_RELOAD_FAILED] = "docs/runbooks.md#a-configuration-was-refused",
    [PR_PROBLEM_SINGLE_SENDER] = "docs/runbooks.md#only-one-machine-can-send",
    [PR_PROBLEM_LIST_OUTDATED] = "docs/runbooks.md#the-suppression-list-is-out-of-date",
    [PR_PROBLEM_DOMAIN_UPKEEP] = "docs/runbooks.md#sending-domains-are-not-verified",
    [PR_PROBLEM_OPT_OUTS_BYPASSED] = "docs/runbooks.md#mail-goes-to-people-who-have-opted-out",
    [PR_PROBLEM_KEPT_MAIL_DROPPED] = "docs/runbooks.md#kept-mail-is-dropped-early",
    [PR_PROBLEM_TRACKING_UNAVAILABLE] = "docs/runbooks.md#opens-and-clicks-are-not-tracked",
    [PR_PROBLEM_RELAY_EVENTS_REFUSED] = "docs/runbooks.md#the-events-of-a-relay-are-refused",
    [PR_PROBLEM_STATISTICS_BEHIND] = "docs/runbooks.md#statistics-are-behind",
    [PR_PROBLEM_EVENTS_DROPPED] = "docs/runbooks.md#events-are-dropped-early",
    [PR_PROBLEM_NAME_SERVER_DOWN] = "docs/runbooks.md#a-name-server-is-down",
    [PR_PROBLEM_DNS_RECORD_WRONG] = "docs/runbooks.md#one-of-our-dns-records-is-wrong",
    [PR_PROBLEM_LINK_BROKEN] = "docs/runbooks.md#unsubscribe-links-do-not-work",
    [PR_PROBLEM_SOURCE_BLOCKED] = "docs/runbooks.md#a-source-ip-is-blocked",
    [PR_PROBLEM_PROVIDER_DEFERRING] = "docs/runbooks.md#a-provider-defers-far-more-than-usual",
    [PR_PROBLEM_COMPLAINT_RATE] = "docs/runbooks.md#the-complaint-rate-is-high",
    [PR_PROBLEM_GUARD_FAILING] = "docs/runbooks.md#the-reputation-guard-cannot-act",
    [PR_PROBLEM_MASTER_KEY] = "docs/runbooks.md#a-master-key-is-missing",
    [PR_PROBLEM_ERASURE_OVERDUE] = "docs/runbooks.md#an-erasure-is-overdue",
    [PR_PROBLEM_POOL_MISSING] = "docs/runbooks.md#a-pool-is-missing",
    [PR_PROBLEM_MAIL_WILL_EXPIRE] = "docs/runbooks.md#a-mailing-will-expire",
    [PR_PROBLEM_STILL_SUSPENDED] = "docs/runbooks.md#mail-is-still-suspended",
    [PR_PROBLEM_TENANT_OVER_SHARE] = "docs/runbooks.md#a-tenant-exceeds-its-share",
    [PR_PROBLEM_IDENTITY_CONFLICT] = "docs/runbooks.md#a-machine-was-cloned",
    [PR_PROBLEM_NODE_FENCED] = "docs/runbooks.md#a-machine-was-reverted-to-a-snapshot",
    [PR_PROBLEM_ZONE_MISSING] = "docs/runbooks.md#a-scheduler-has-no-zone",
    [PR_PROBLEM_SHARD_DOWN] = "docs/runbooks.md#a-shard-has-lost-its-majority",
    [PR_PROBLEM_BACKUP_FAILING] = "docs/runbooks.md#backups-fail",
    [PR_PROBLEM_JOURNAL_BEHIND] = "docs/runbooks.md#the-backup-journal-is-behind",
    [PR_PROBLEM_MASTER_KEY_UNSAVED] = "docs/runbooks.md#the-master-key-has-no-backup",
};

const char *pr_problem_runbook(const char *kind)
{
    for (size_t i = 0; i < PR_PROBLEM_KIND_NR; i++)
        if (strcmp(kind, pr_problem_kinds[i]) == 0)
            return runbooks[i];
    return "docs/runbooks.md";
}

enum { CAUSES_MAX = 256, HALF_LIFE_MS = 3600 * 1000 };

struct cause {
    uint64_t id, until_ms, stopped; /* stopped: a part of pr_problems.mail */
    enum pr_severity severity;
    char text[PR_PROBLEM_TEXT_MAX + 1];
};

struct entry {
    enum pr_problem_kind kind;
    uint64_t since_ms; /* monotonic */
    const char *scope;
    bool marked;
    size_t subject_len;
    char subject[PR_PROBLEM_SUBJECT_MAX];
    struct cause *causes; /* oldest first */
    size_t n_causes;
};

struct pr_problems {
    pthread_mutex_t lock;
    _Atomic size_t n;                 /* so that busy threads need no lock while all is well */
    _Atomic uint64_t mail, halved_ms; /* recent new messages */
    struct entry *entries[PR_PROBLEM_KIND_NR * PR_PROBLEMS_OF_KIND_MAX];
};

struct pr_problems *pr_problems_new(void)
{
    struct pr_problems *list = pr_calloc(1, sizeof *list);
    pthread_mutex_init(&list->lock, NULL);
    return list;
}

static void free_entry(struct entry *e)
{
    pr_free(e->causes);
    pr_free(e);
}

void pr_problems_free(struct pr_problems *list)
{
    for (size_t i = 0; i < list->n; i++)
        free_entry(list->entries[i]);
    pthread_mutex_destroy(&list->lock);
    pr_free(list);
}

static struct pr_slice subject_of(const struct entry *e) { return (struct pr_slice){e->subject, e->subject_len}; }

static void end_entry(struct pr_log *log, size_t i, uint64_t now_ms)
{
    struct pr_problems *list = log->problems;
    struct entry *e = list->entries[i];
    pr_info(log, "problem_ended", PR_S("kind", pr_problem_kinds[e->kind]), PR_SL("subject", subject_of(e)),
            PR_U("after_ms", now_ms - e->since_ms));
    for (list->n--; i < list->n; i++)
        list->entries[i] = list->entries[i + 1];
    free_entry(e);
}

static void end_old_causes(struct pr_log *log, size_t i, uint64_t now_ms)
{
    struct entry *e = log->problems->entries[i];
    size_t left = 0;
    for (size_t k = 0; k < e->n_causes; k++)
        if (e->causes[k].until_ms > now_ms && left++ != k)
            e->causes[left - 1] = e->causes[k];
    e->n_causes = left;
    if (left == 0)
        end_entry(log, i, now_ms);
}

/* Returns the time, with the lock held and without the problems that have run out. */
static uint64_t lock_list(struct pr_log *log)
{
    struct pr_problems *list = log->problems;
    pthread_mutex_lock(&list->lock);
    uint64_t now_ms = pr_clock_now().mono.ms;
    for (size_t i = list->n; i-- > 0;)
        end_old_causes(log, i, now_ms);
    return now_ms;
}

static size_t find(const struct pr_problems *list, enum pr_problem_kind kind, struct pr_slice subject)
{
    size_t i = 0;
    while (i < list->n && (list->entries[i]->kind != kind || !pr_slice_eq(subject_of(list->entries[i]), subject)))
        i++;
    return i;
}

static struct cause *find_cause(const struct entry *e, uint64_t id)
{
    for (size_t i = 0; i < e->n_causes; i++)
        if (e->causes[i].id == id)
            return &e->causes[i];
    return NULL;
}

/* Causes beyond the maximum share one place. So many are serious, and only time ends them. */
static struct cause *note_cause(struct entry *e, const struct pr_failure *f)
{
    bool fits = e->n_causes < CAUSES_MAX || find_cause(e, f->cause) != NULL;
    struct cause *c = find_cause(e, fits ? f->cause : 0);
    if (c == NULL) {
        e->causes = pr_realloc(e->causes, ++e->n_causes * sizeof *c);
        c = &e->causes[e->n_causes - 1];
        *c = (struct cause){.id = fits ? f->cause : 0};
    }
    c->severity = fits ? f->severity : PR_SERIOUS;
    return c;
}

static bool has_room(const struct pr_problems *list, enum pr_problem_kind kind)
{
    size_t n = 0;
    for (size_t i = 0; i < list->n; i++)
        n += list->entries[i]->kind == kind && !list->entries[i]->marked;
    return n < PR_PROBLEMS_OF_KIND_MAX && list->n < PR_ARRAY_LEN(list->entries);
}

__attribute__((format(printf, 3, 0))) static void report(struct pr_log *log, struct pr_failure f, const char *format,
                                                         va_list ap)
{
    if (log == NULL || log->problems == NULL)
        return;
    struct pr_problems *list = log->problems;
    const enum pr_problem_kind kind = f.kind;
    const struct pr_slice subject = pr_slice_head(f.subject, PR_PROBLEM_SUBJECT_MAX);
    uint64_t now_ms = lock_list(log);
    size_t i = find(list, kind, subject);
    bool begins = i == list->n && has_room(list, kind);
    if (begins) {
        struct entry *e = list->entries[list->n++] = pr_calloc(1, sizeof *e);
        *e = (struct entry){.kind = kind, .since_ms = now_ms, .subject_len = subject.len};
        if (subject.len > 0)
            memcpy(e->subject, subject.ptr, subject.len);
    }
    if (i < list->n && (!f.yields || begins || list->entries[i]->marked)) {
        struct entry *e = list->entries[i];
        struct cause *c = note_cause(e, &f);
        (void)vsnprintf(c->text, sizeof c->text, format, ap);
        c->until_ms = f.for_ms == 0 ? UINT64_MAX : now_ms + f.for_ms;
        e->scope = f.scope;
        /* A thread that still has the old settings may report a server during a reload. Its next use tells again. */
        e->marked = e->marked && f.for_ms != 0;
        if (begins)
            pr_warn(log, "problem", PR_S("kind", pr_problem_kinds[kind]), PR_SL("subject", subject),
                    PR_S("text", c->text));
    }
    pthread_mutex_unlock(&list->lock);
}

void pr_problem(struct pr_log *log, enum pr_problem_kind kind, struct pr_slice subject, uint64_t for_ms,
                const char *format, ...)
{
    va_list ap;
    va_start(ap, format);
    report(log, (struct pr_failure){kind, subject, .for_ms = for_ms}, format, ap);
    va_end(ap);
}

void pr_failure(struct pr_log *log, struct pr_failure f, const char *format, ...)
{
    va_list ap;
    va_start(ap, format);
    report(log, f, format, ap);
    va_end(ap);
}

void pr_cause(struct pr_log *log, struct pr_cause c, const char *format, ...)
{
    va_list ap;
    va_start(ap, format);
    report(log, (struct pr_failure){c.kind, c.subject, .for_ms = c.for_ms, .cause = c.id, .severity = c.severity},
           format, ap);
    va_end(ap);
}

static void mark_or_sweep(struct pr_log *log, const char *scope, bool mark)
{
    if (log == NULL || log->problems == NULL)
        return;
    uint64_t now_ms = lock_list(log);
    for (size_t i = log->problems->n; i-- > 0;) {
        struct entry *e = log->problems->entries[i];
        if (e->scope == NULL || (scope != NULL && strcmp(scope, e->scope) != 0))
            continue;
        if (mark)
            e->marked = true;
        else if (e->marked)
            end_entry(log, i, now_ms);
    }
    pthread_mutex_unlock(&log->problems->lock);
}

void pr_failures_mark(struct pr_log *log, const char *scope) { mark_or_sweep(log, scope, true); }

void pr_failures_sweep(struct pr_log *log, const char *scope) { mark_or_sweep(log, scope, false); }

void pr_problem_over_share(struct pr_log *log, struct pr_slice tenant, const char *resource)
{
    enum { LASTS_MS = 60000 };
    char subject[PR_PROBLEM_SUBJECT_MAX + 1];
    (void)snprintf(subject, sizeof subject, "%.*s: %s", PR_SLICE_ARG(tenant), resource);
    pr_problem(log, PR_PROBLEM_TENANT_OVER_SHARE, pr_slice_str(subject), LASTS_MS,
               "The tenant %.*s has used its share of %s, and gets no more for now.", PR_SLICE_ARG(tenant), resource);
}

void pr_problem_end(struct pr_log *log, enum pr_problem_kind kind, struct pr_slice subject)
{
    if (log == NULL || log->problems == NULL || log->problems->n == 0)
        return;
    subject.len = PR_MIN(subject.len, (size_t)PR_PROBLEM_SUBJECT_MAX);
    uint64_t now_ms = lock_list(log);
    size_t i = find(log->problems, kind, subject);
    if (i < log->problems->n)
        end_entry(log, i, now_ms);
    pthread_mutex_unlock(&log->problems->lock);
}

void pr_cause_end(struct pr_log *log, enum pr_problem_kind kind, struct pr_slice subject, uint64_t id)
{
    if (log == NULL || log->problems == NULL || log->problems->n == 0)
        return;
    uint64_t now_ms = lock_list(log);
    size_t i = find(log->problems, kind, pr_slice_head(subject, PR_PROBLEM_SUBJECT_MAX));
    struct cause *c = i < log->problems->n ? find_cause(log->problems->entries[i], id) : NULL;
    if (c != NULL) {
        c->until_ms = now_ms;
        end_old_causes(log, i, now_ms);
    }
    pthread_mutex_unlock(&log->problems->lock);
}

/* Only new mail ages the counts, so a share does not grow when retries are all that is left of a mailing. */
static bool must_halve(const struct pr_problems *list, uint64_t now_ms)
{
    return list->mail >= 2ULL * PR_SHARE_SAMPLE && now_ms >= list->halved_ms + HALF_LIFE_MS;
}

void pr_causes_count_mail(struct pr_log *log, uint64_t stopped_by)
{
    if (log == NULL || log->problems == NULL)
        return;
    struct pr_problems *list = log->problems;
    list->mail++;
    if ((stopped_by == 0 || list->n == 0) && !must_halve(list, pr_clock_now().mono.ms))
        return;
    uint64_t now_ms = lock_list(log);
    unsigned shift = must_halve(list, now_ms);
    if (shift > 0) {
        list->mail -= list->mail / 2;
        list->halved_ms = now_ms;
    }
    for (size_t i = 0; i < list->n; i++)
        for (struct cause *c = list->entries[i]->causes; c < list->entries[i]->causes + list->entries[i]->n_causes; c++)
            c->stopped = (c->stopped >> shift) + (stopped_by != 0 && c->id == stopped_by);
    pthread_mutex_unlock(&list->lock);
}

/* The cause that stops most mail speaks for all. */
static void write_entry(const struct pr_problems *list, const struct entry *e, uint64_t now_ms, struct pr_buf *out)
{
    const struct cause *shown = e->causes;
    uint64_t stopped = 0;
    bool serious = false;
    for (const struct cause *c = e->causes; c < e->causes + e->n_causes; c++) {
        serious = serious || c->severity == PR_SERIOUS;
        stopped += c->severity == PR_BY_SHARE ? c->stopped : 0;
        shown = c->stopped >= shown->stopped ? c : shown;
    }
    char text[PR_PROBLEM_TEXT_MAX + 64];
    (void)snprintf(text, sizeof text, e->n_causes == 1 ? "%s" : "%s (and %zu more like it)", shown->text,
                   e->n_causes - 1);
    bool warning = !serious && pr_severity_of_share(stopped, list->mail) == PR_WARNING;
    pr_json(out,
            J_OBJECT(NULL, J_STR("kind", pr_problem_kinds[e->kind]), J_UINT("age_ms", now_ms - e->since_ms),
                     J_SLICE("subject", subject_of(e)), J_STR("text", text), J_IF(warning, J_BOOL("warning", true))));
}

static bool is_listed(const struct pr_problems *list, const struct entry *e)
{
    bool of_hop = e->scope != NULL && strcmp(e->scope, PR_NEXT_HOP) == 0;
    for (size_t i = 0; of_hop && i < list->n; i++)
        if (list->entries[i]->kind == PR_PROBLEM_NO_DELIVERY)
            return false;
    return true;
}

void pr_problems_json(struct pr_log *log, struct pr_buf *out)
{
    enum { ESCAPED = 6, ENTRY_MAX = ESCAPED * (PR_PROBLEM_SUBJECT_MAX + PR_PROBLEM_TEXT_MAX) + 256 };
    if (log == NULL || log->problems == NULL)
        return;
    uint64_t now_ms = lock_list(log);
    size_t start = out->len;
    for (size_t i = 0; i < log->problems->n && out->len - start + ENTRY_MAX <= PR_PROBLEMS_JSON_MAX; i++) {
        const struct entry *e = log->problems->entries[i];
        if (!is_listed(log->problems, e))
            continue;
        if (out->len == start)
            pr_json(out, J_OPEN_ARRAY(NULL));
        write_entry(log->problems, e, now_ms, out);
    }
    pthread_mutex_unlock(&log->problems->lock);
    if (out->len > start)
        pr_json(out, J_CLOSE_ARRAY);
}

void pr_problems_metrics(struct pr_log *log, enum pr_metrics_format format, struct pr_buf *out)
{
    static const struct pr_metric_def def = {
        .name = "postrider_problems",
        .help = "Problems that this process has now; `postrider status` describes them.",
        .type = PR_METRIC_GAUGE,
        .labels = {{.name = "kind", .values = pr_problem_kinds}},
    };
    if (log == NULL || log->problems == NULL)
        return;
    struct pr_metrics *m = pr_metrics_new(&def, 1);
    (void)lock_list(log);
    for (size_t i = 0; i < log->problems->n; i++)
        if (is_listed(log->problems, log->problems->entries[i]))
            pr_metric_inc1(m, 0, log->problems->entries[i]->kind);
    pthread_mutex_unlock(&log->problems->lock);
    pr_metrics_render(m, format, out);
    pr_metrics_free(m);
}
