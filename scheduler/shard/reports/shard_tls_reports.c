/* The leader passes over the counts, a few domains at a time. A report goes into the queue in the same entry of the log that marks its
 * sessions as reported, and the pass goes on when that is applied. So whichever node is lost, each session is reported once. */
#include "scheduler/shard/reports/shard_tls_reports.h"

#include <zlib.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/delivery/policy.h"
#include "common/delivery/tls_policy/sts.h"
#include "common/mail/address.h"
#include "scheduler/shard/reports/shard_dsn.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"

enum {
    STEP_DOMAINS = 50,
    STEP_MS = 20,
    PASS_MIN_MS = 60000,
    PASS_MAX_MS = 600000, /* counts may arrive late */
    LIFETIME_MS = 86400000, /* RFC 8460 5.5 */
};

/* Exists while this node leads and sends reports. */
struct shard_tls_reports {
    bool passing;
    struct pr_buf cursor;
    struct admin_request *request; /* a reference; NULL: the pass sends what is due */
    unsigned open;                 /* reports that are proposed */
    pr_mono next;
    uint64_t due_ms; /* the earliest report that the pass has left for later; wall clock */
};

/* ---- reading ---- */

struct reading {
    struct pr_tlsrpt_tally *tally;
    bool first_only;
};

static bool on_count(void *data, struct pr_slice key, struct pr_slice value, const struct pr_qread_note *n)
{
    const struct reading *r = data;
    (void)n;
    return pr_tlsrpt_tally_add(r->tally, key, value) && !r->first_only;
}

/* Sets the cursor behind all keys that begin with `head`, which ends with a slash. */
static void move_behind(struct pr_buf *cursor, struct pr_slice head)
{
    pr_buf_clear(cursor);
    pr_buf_add(cursor, head);
    cursor->ptr[cursor->len - 1]++;
}

int sched_tls_tally_next(struct stage *stage, struct pr_slice domain, uint64_t now_ms, struct pr_buf *cursor, struct pr_tlsrpt_tally *ret)
{
    struct pr_buf wanted = {0};
    int rc;
    do {
        pr_tlsrpt_tally_fini(ret);
        rc = pr_qread_notes(stage, PR_SLICE_LIT(PR_TLSRPT_PREFIX), pr_buf_slice(cursor), now_ms, on_count, &(struct reading){ret, domain.len > 0});
        if (rc != 0 || ret->group.len == 0)
            break;
        if (domain.len == 0) {
            move_behind(cursor, ret->group);
            break;
        }
        /* That has found the next day. */
        pr_buf_clear(&wanted);
        pr_buf_add(&wanted, pr_tlsrpt_key_day(ret->group));
        move_behind(cursor, pr_buf_slice(&wanted));
        pr_policy_note_domain(domain, &wanted);
        pr_buf_char(&wanted, '/');
        pr_tlsrpt_tally_fini(ret);
        rc = pr_qread_notes(stage, pr_buf_slice(&wanted), PR_SLICE_LIT(""), now_ms, on_count, &(struct reading){ret, false});
    } while (rc == 0 && ret->group.len == 0);
    pr_buf_fini(&wanted);
    pr_tlsrpt_tally_end(ret);
    return rc == 0 && ret->group.len == 0 ? PR_ENOTFOUND : rc;
}

struct pr_tlsrpt_sender sched_tls_report_sender(const struct pr_config *c)
{
    return (struct pr_tlsrpt_sender){pr_slice_str(c->delivery.tls_reports.from), pr_slice_str(c->delivery.tls_reports.organization),
                                     pr_slice_str(c->delivery.tls_reports.contact)};
}

/* ---- a report ---- */

static struct pr_slice compressed(struct shard *s, struct pr_slice text)
{
    z_stream z = {.next_in = (Bytef *)(uintptr_t)text.ptr, .avail_in = (uInt)text.len};
    int rc = deflateInit2(&z, Z_DEFAULT_COMPRESSION, Z_DEFLATED, MAX_WBITS + 16 /* gzip */, 8, Z_DEFAULT_STRATEGY);
    pr_assert(rc == Z_OK);
    z.avail_out = (uInt)deflateBound(&z, z.avail_in);
    Bytef *out = z.next_out = pr_arena_alloc(&s->turn, z.avail_out);
    rc = deflate(&z, Z_FINISH);
    pr_assert(rc == Z_STREAM_END);
    size_t len = z.total_out;
    (void)deflateEnd(&z);
    return pr_slice(out, len);
}

/* Nobody hears of a report that fails. */
static bool enqueue(struct shard *s, struct pr_slice from, struct pr_slice to, struct pr_slice domain, struct pr_slice content)
{
    struct pr_now now = sched_shard_now(s);
    struct pr_buf envelope = {0}, group = {0};
    struct mail_rcpt rcpt = {.address = to, .notify = MAIL_NOTIFY_NEVER};
    const struct mail_envelope e = {.sender = from,
                                    .tls_optional = true, /* RFC 8460 5.3 */
                                    .tenant = PR_SLICE_LIT("default"),
                                    .class_ = MAIL_CLASS_BULK,
                                    .pool = PR_SLICE_LIT("default"),
                                    .protocol = PR_SLICE_LIT("local"),
                                    .arrival = pr_clock_now().wall,
                                    .submitted = true,
                                    .size_bytes = content.len};
    pr_wire_envelope_encode(&e, &envelope);
    pr_wire_group_encode(&(struct mail_group){domain, &rcpt, 1}, &group);
    struct cmd_group g = {.domain = domain, .encoded = pr_buf_slice(&group), .n_rcpts = 1, .due_ms = now.wall.ms};
    struct wire_enqueue_group drawn_for = {.domain = domain, .encoded = g.encoded, .n_rcpts = 1};
    const struct wire_enqueue_item it = {.tenant = e.tenant, .pool = e.pool, .envelope = pr_buf_slice(&envelope), .groups = &drawn_for, .n_groups = 1};
    const struct cmd c = {.type = CMD_ENQUEUE,
                          .enqueue = {.msg_id = sched_shard_next_id(s, now.wall),
                                      .received_ms = now.wall.ms,
                                      .expiry_ms = now.wall.ms + LIFETIME_MS,
                                      .check_ms = now.wall.ms + LIFETIME_MS,
                                      .class_ = e.class_,
                                      .tenant = e.tenant,
                                      .pool = sched_shard_draw_sources(s, &it),
                                      .envelope = it.envelope,
                                      .size_bytes = content.len,
                                      .body = content,
                                      .groups = &g,
                                      .n_groups = 1}};
    bool ok = sched_shard_propose_report(s, c.enqueue.msg_id, &c.enqueue, &c.enqueue.token);
    if (ok)
        sched_shard_note_received(s, &c.enqueue);
    pr_buf_fini(&envelope);
    pr_buf_fini(&group);
    return ok;
}

static void send_to(struct shard *s, const struct pr_tlsrpt_tally *t, pr_wall day, struct pr_slice uri, struct pr_slice gzip)
{
    const struct pr_tlsrpt_sender sender = sched_tls_report_sender(s->config);
    struct pr_buf target = {0}, to = {0}, domain = {0}, content = {0};
    bool https;
    if (!pr_tlsrpt_uri(uri, &https, &target))
        return;
    if (https) {
        pr_buf_printf(&to, "https@%s", pr_buf_cstr(&target));
        pr_buf_printf(&domain, PR_TLS_POST_PREFIX "%s", pr_buf_cstr(&target));
        pr_tlsrpt_post(uri, gzip, &content);
    } else {
        pr_buf_add(&to, pr_buf_slice(&target));
        pr_mail_domain_normalize(pr_slice_from(pr_buf_slice(&to), pr_slice_rfind(pr_buf_slice(&to), '@') + 1), &domain);
        pr_tlsrpt_mail(t, day, &sender, pr_buf_slice(&to), gzip, pr_clock_now().wall, &content);
    }
    if (enqueue(s, sender.from, pr_buf_slice(&to), pr_buf_slice(&domain), pr_buf_slice(&content)))
        sched_shard_batch_join(s, true);
    pr_buf_fini(&target);
    pr_buf_fini(&to);
    pr_buf_fini(&domain);
    pr_buf_fini(&content);
}

static void end_pass(struct shard *s, int status)
{
    struct shard_tls_reports *p = s->tls_reports;
    struct pr_now now = pr_clock_now();
    uint64_t delay_ms = s->config->delivery.tls_reports.delay_ms;
    uint64_t wait_ms = PR_MIN(p->due_ms - PR_MIN(p->due_ms, now.wall.ms), PR_TLSRPT_DAY_MS - now.wall.ms % PR_TLSRPT_DAY_MS);
    p->passing = false;
    p->next = pr_mono_add(now.mono, PR_MAX(PR_MIN(wait_ms, PR_MIN(delay_ms, (uint64_t)PASS_MAX_MS)), PR_MIN(delay_ms, (uint64_t)PASS_MIN_MS)));
    if (p->request != NULL)
        sched_shard_admin_finish(p->request, status);
    sched_admin_request_unref(p->request);
    p->request = NULL;
}

/* A command without an effect of its own ends as "unknown" when it is applied. */
static void marks_ended(struct shard *s, void *data, int status)
{
    (void)data;
    if (s->tls_reports == NULL || s->tls_reports->open == 0)
        return;
    s->tls_reports->open--;
    if (status != PR_EUNKNOWN)
        end_pass(s, status);
}

/* The marks outlive the counts. Returns the number of sessions. */
static uint64_t mark_reported(struct shard *s, const struct pr_tlsrpt_tally *t)
{
    static const struct waiter_ops ops = {.failed = marks_ended};
    struct cmd c = {.type = CMD_NOTES, .notes = {.keep = UINT32_MAX}};
    struct pr_buf text = {0};
    uint64_t now_ms = sched_shard_now(s).wall.ms, sessions = 0;
    c.notes.items = pr_arena_alloc(&s->turn, t->n_rows * sizeof *c.notes.items);
    for (size_t i = 0; i < t->n_rows; i++) {
        pr_buf_clear(&text);
        pr_buf_printf(&text, "%.*s%.*s/sent", PR_SLICE_ARG(t->group), PR_SLICE_ARG(t->rows[i].id));
        size_t key_len = text.len;
        pr_buf_u64(&text, t->rows[i].count);
        struct pr_slice both = pr_arena_dup(&s->turn, pr_buf_slice(&text));
        c.notes.items[c.notes.n++] = (struct cmd_note){pr_slice_head(both, key_len), pr_slice_from(both, key_len), now_ms,
                                                       now_ms + (uint64_t)(PR_TLSRPT_DAYS + 1) * PR_TLSRPT_DAY_MS};
        sessions += t->rows[i].count - t->rows[i].sent;
    }
    pr_buf_fini(&text);
    if (sched_shard_propose(s, &c, &ops, NULL) == 0)
        s->tls_reports->open++;
    return sessions;
}

static void report(struct shard *s, const struct pr_tlsrpt_tally *t, pr_wall day)
{
    const struct pr_tlsrpt_sender sender = sched_tls_report_sender(s->config);
    struct pr_buf json = {0};
    pr_tlsrpt_json(t, day, &sender, &json);
    struct pr_slice gzip = compressed(s, pr_buf_slice(&json)), uris = t->uris;
    for (unsigned i = 0; i < PR_TLSRPT_URIS_MAX && uris.len > 0; i++)
        send_to(s, t, day, pr_slice_cut(uris, '|', &uris), gzip);
    uint64_t sessions = mark_reported(s, t);
    sched_shard_batch_join(s, false);
    pr_info(s->o.log, "tls_report", PR_U("shard", s->o.id), PR_SL("domain", t->domain), PR_U("sessions", sessions), PR_SL("to", t->uris));
    pr_buf_fini(&json);
}

/* ---- passes ---- */

static bool is_on(struct shard *s) { return s->config->delivery.tls_reports.from != NULL; }

static void begin_pass(struct shard *s)
{
    struct shard_tls_reports *p = s->tls_reports;
    p->passing = true;
    p->due_ms = UINT64_MAX;
    p->next = pr_clock_now().mono;
    pr_buf_clear(&p->cursor);
}

/* False: the step ends. */
static bool look_at(struct shard *s, const struct pr_tlsrpt_tally *t)
{
    struct shard_tls_reports *p = s->tls_reports;
    pr_wall now = pr_clock_now().wall, day, due;
    if (!pr_tlsrpt_due(t->group, now, s->config->delivery.tls_reports.delay_ms, &day, &due))
        return true;
    if (p->request == NULL && now.ms < day.ms + PR_TLSRPT_DAY_MS) { /* the rest is today's too */
        move_behind(&p->cursor, PR_SLICE_LIT(PR_TLSRPT_PREFIX));
        return true;
    }
    if (t->n_rows == 0 || t->uris.len == 0)
        return true;
    if (p->request == NULL && now.ms < due.ms) {
        p->due_ms = PR_MIN(p->due_ms, due.ms);
        return true;
    }
    if (p->request != NULL)
        p->request->changed++;
    if (p->request != NULL && p->request->dry_run)
        return true;
    report(s, t, day);
    if (t->more) {
        pr_buf_clear(&p->cursor);
        pr_buf_add(&p->cursor, t->group);
    }
    return !t->more;
}

static void step(struct shard *s)
{
    struct shard_tls_reports *p = s->tls_reports;
    struct pr_tlsrpt_tally *t = pr_new(struct pr_tlsrpt_tally);
    struct pr_slice domain = pr_slice_str(p->request == NULL ? NULL : p->request->destination);
    int rc = 0;
    p->next = pr_mono_add(pr_clock_now().mono, STEP_MS);
    for (unsigned i = 0; rc == 0 && i < STEP_DOMAINS; i++) {
        rc = sched_tls_tally_next(s->stage, domain, sched_shard_now(s).wall.ms, &p->cursor, t);
        if (rc == 0 && !look_at(s, t))
            break;
    }
    pr_tlsrpt_tally_fini(t);
    pr_free(t);
    if (rc != 0 && p->open == 0)
        end_pass(s, rc == PR_ENOTFOUND ? 0 : rc);
}

static pr_mono deadline(const struct shard *s)
{
    return s->tls_reports == NULL || s->tls_reports->open > 0 ? PR_MONO_NEVER : s->tls_reports->next;
}

static void end(struct shard *s)
{
    if (s->tls_reports == NULL)
        return;
    end_pass(s, PR_ENOTLEADER);
    pr_buf_fini(&s->tls_reports->cursor);
    pr_free(s->tls_reports);
    s->tls_reports = NULL;
}

static void turn(struct shard *s)
{
    if (s->tls_reports == NULL && is_on(s))
        s->tls_reports = pr_new(struct shard_tls_reports);
    if (s->tls_reports == NULL || deadline(s).ms > pr_clock_now().mono.ms)
        return;
    if (!is_on(s)) {
        end(s);
        return;
    }
    if (!s->tls_reports->passing)
        begin_pass(s);
    step(s);
}

/* It takes the place of a pass that sends what is due. */
void sched_shard_tls_reports_now(struct shard *s, struct admin_request *r)
{
    if (!is_on(s) || (s->tls_reports != NULL && s->tls_reports->request != NULL)) {
        sched_shard_admin_finish(r, is_on(s) ? PR_EAGAIN : PR_EVERSION);
        return;
    }
    if (s->tls_reports == NULL)
        s->tls_reports = pr_new(struct shard_tls_reports);
    s->tls_reports->request = sched_admin_request_ref(r);
    begin_pass(s);
}

const struct shard_part sched_shard_tls_reports_part = {
    .fini = end,
    .step_down = end,
    .turn = turn,
    .deadline = deadline,
};
