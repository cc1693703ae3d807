/* Reports to senders (RFC 3461, 3464). There are three occasions: a result that ends a message (the DSN is in the same
 * entry); a message that has ended with unreported failures (FSM_NEEDS_REPORT); and the check index, which triggers
 * delay warnings, expiry, and the removal of unused uploads. Each command states exactly what it reports. If the state
 * has changed meanwhile, the state machine refuses it, and the next check tries again. */
#include "scheduler/shard/reports/shard_reports.h"

#include "common/base/alloc.h"
#include "common/mail/dsn/dsn.h"
#include "common/mail/rcpt_set.h"
#include "common/wire/version.h"
#include "scheduler/shard/limits/shard_schedules.h"
#include "scheduler/shard/mail/shard_lifetime.h"
#include "scheduler/shard/reports/shard_dsn.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/shard/shard_timing.h"

enum { CHECK_ROWS = 256, REPORT_ITEMS_MAX = 1000 };
static const uint64_t CHECK_AGAIN_MS = 60000, GATHER_MS = 30000, LAST_TRY_MS = 3600000;

/* Failures of a message whose other groups are still being tried. They are reported after a while, unless an earlier
 * report includes them. */
struct late_report {
    struct pr_list link;
    uint64_t msg_id;
    pr_mono due;
};

struct shard_reports {
    bool check_wanted;
    pr_wall check_until;
    size_t checks_open;     /* commands of this pass over the check index that are on their way */
    bool checks_more;       /* the index has more rows */
    struct pr_list late;    /* struct late_report, oldest first */
    struct pr_map warnings; /* id of a message with a delay report under way -> the shard */
};

struct check_wait {
    uint64_t msg_id;
    enum cmd_report_kind kind; /* of the recipients that were gathered */
    bool warning;              /* the command contains a delay report */
    bool counted;              /* one of checks_open */
    bool more;                 /* not all recipients fitted: */
    uint32_t next;             /* position of the first one left out */
};

static enum mail_dsn_kind dsn_kind(enum cmd_report_kind kind)
{
    return kind == CMD_REPORT_DELAY ? MAIL_DSN_DELAY : MAIL_DSN_FAILURE;
}

/* Data for one report, collected over the groups of a message. */
struct gather {
    struct shard *s;
    const struct qread_msg *msg;
    enum cmd_report_kind kind;
    struct mail_envelope envelope;
    bool readable; /* the envelope */
    struct cmd_report_item *items;
    const struct mail_rcpt **wanted;
    size_t n_items, n_wanted;
    size_t room;             /* space left in the report */
    uint32_t from;           /* DELAY: position of the first recipient not yet reported */
    bool leased;
    bool more;     /* some recipients did not fit: */
    uint32_t next; /* position of the first one left out */
    struct pr_slice reason, only; /* RETURN */
};

static bool concerns(const struct gather *g, const struct mail_rcpt *r)
{
    bool ends = g->kind == CMD_REPORT_EXPIRE || g->kind == CMD_REPORT_RETURN;
    if (r->status == MAIL_RCPT_PENDING)
        return ends || g->kind == CMD_REPORT_DELAY;
    bool failed = (r->status == MAIL_RCPT_FAILED || r->status == MAIL_RCPT_EXPIRED) && !r->reported;
    return failed && (ends || g->kind == CMD_REPORT_FAILURE);
}

/* Writes a text for a recipient that fails without an answer that explains it. */
static void final_words(struct gather *g, struct mail_rcpt *r)
{
    struct pr_buf text = {0};
    if (r->status != MAIL_RCPT_PENDING)
        return;
    if (g->kind == CMD_REPORT_EXPIRE) {
        r->status = MAIL_RCPT_EXPIRED; /* the result of the last attempt is reported with it */
    } else if (g->kind == CMD_REPORT_RETURN) {
        pr_buf_str(&text, "returned by the postmaster");
        pr_buf_str(&text, g->reason.len == 0 ? "" : ": ");
        pr_buf_add(&text, g->reason);
        r->code = 0;
        r->remote = PR_SLICE_LIT("");
        r->enhanced = PR_SLICE_LIT("5.3.0");
        r->diagnostic = pr_arena_take(&g->s->turn, &text);
    }
}

static struct mail_rcpt *copy_rcpt(struct gather *g, const struct mail_rcpt *r)
{
    struct mail_rcpt *copy = pr_arena_alloc(&g->s->turn, sizeof *copy);
    *copy = *r;
    copy->address = pr_arena_dup(&g->s->turn, copy->address);
    copy->orcpt = pr_arena_dup(&g->s->turn, copy->orcpt);
    copy->owner = pr_arena_dup(&g->s->turn, copy->owner);
    copy->enhanced = pr_arena_dup(&g->s->turn, copy->enhanced);
    copy->diagnostic = pr_arena_dup(&g->s->turn, copy->diagnostic);
    copy->remote = pr_arena_dup(&g->s->turn, copy->remote);
    final_words(g, copy);
    return copy;
}

/* False: the report is full, or goes to somebody else. */
static bool take_rcpt(struct gather *g, uint16_t group, uint32_t index, const struct mail_rcpt *r)
{
    if (g->n_items == REPORT_ITEMS_MAX)
        return false;
    if (g->readable && sched_shard_report_wanted(g->s, &g->envelope, r, dsn_kind(g->kind))) {
        struct mail_rcpt *copy = copy_rcpt(g, r);
        if ((g->n_wanted > 0 && !pr_slice_eq(g->wanted[0]->owner, r->owner)) || !pr_mail_dsn_take(&g->room, copy))
            return false;
        g->wanted[g->n_wanted++] = copy;
    }
    g->items[g->n_items++] = (struct cmd_report_item){group, index};
    return true;
}

/* A recipient on hold does not expire, and causes no warnings. */
static bool is_left_out(const struct gather *g, const struct pr_qread_group *group, size_t index)
{
    if (g->kind == CMD_REPORT_RETURN)
        return !pr_rcpt_set_has(g->only, group->group, index);
    return group->rcpts != NULL && group->rcpts[index].held;
}

static bool on_group(void *data, const struct pr_qread_group *group)
{
    struct gather *g = data;
    struct mail_group m;
    if (g->kind == CMD_REPORT_EXPIRE && !sched_shard_flow_is_expired(g->s, g->msg, group->flow_id))
        return true;
    if (!pr_rcpt_set_has_group(g->only, group->group))
        return true;
    g->leased = g->leased || group->leased;
    if (g->more || pr_qread_group_decode(group, &g->s->turn, &m) != 0)
        return true;
    for (size_t i = 0; i < m.n_rcpts && !g->more; i++) {
        uint32_t place = rcpt_place(group->group, i);
        if (place < g->from || is_left_out(g, group, i) || !concerns(g, &m.rcpts[i]))
            continue;
        g->more = !take_rcpt(g, group->group, (uint32_t)i, &m.rcpts[i]);
        g->next = place;
    }
    return true;
}

static void report_rest(struct shard *s, const struct check_wait *w);

static void check_done(struct shard *s, const struct check_wait *w, enum fsm_status status)
{
    if (status != FSM_OK && status != FSM_GONE)
        pr_debug(s->o.log, "report_refused", PR_U("shard", s->o.id), PR_S("status", pr_fsm_status_names[status]));
    if (w->warning)
        (void)pr_map_del(&s->reports->warnings, w->msg_id);
    if (status == FSM_OK && w->more && s->leading)
        report_rest(s, w);
    if (!w->counted || s->reports->checks_open == 0)
        return;
    if (--s->reports->checks_open == 0 && s->leading)
        sched_checks_done(s->sched, sched_shard_now(s), s->reports->checks_more);
}

static void check_applied(struct shard *s, void *data, const struct fsm_effect *f) { check_done(s, data, f->status); }

static void check_caused(struct shard *s, void *data, const struct fsm_effect *f)
{
    const struct check_wait *w = data;
    sched_shard_note_effect(s, f, w->msg_id, w->kind == CMD_REPORT_EXPIRE ? SM_END_EXPIRED : SM_END_BOUNCED, true);
}

static void check_failed(struct shard *s, void *data, int error)
{
    (void)error;
    check_done(s, data, FSM_CONFLICT);
}

static const struct waiter_ops check_ops = {
    .size = sizeof(struct check_wait), .applied = check_applied, .caused = check_caused, .failed = check_failed};

static void propose_report(struct shard *s, struct cmd_report *report, const struct gather *g, bool counted)
{
    struct check_wait w = {.msg_id = report->msg_id,
                           .kind = g->kind,
                           .warning = report->dsn != NULL && g->kind == CMD_REPORT_DELAY,
                           .counted = counted,
                           .more = g->more && report->kind != CMD_REPORT_NONE,
                           .next = g->next};
    struct cmd c = {.type = CMD_REPORT, .report = *report};
    if (sched_shard_propose(s, &c, &check_ops, &w) != 0) {
        pr_error(s->o.log, "report_too_big", PR_U("shard", s->o.id), PR_U("items", report->n_items));
        return;
    }
    if (counted)
        s->reports->checks_open++;
    if (w.warning)
        (void)pr_map_put(&s->reports->warnings, w.msg_id, s);
    if (report->dsn != NULL)
        pr_metric_inc1(s->o.metrics, SM_DSN, report->kind == CMD_REPORT_DELAY ? 1 : 0);
}

static int gather(struct gather *g, const struct qread_msg *msg)
{
    struct shard *s = g->s;
    g->msg = msg;
    g->items = pr_arena_alloc(&s->turn, REPORT_ITEMS_MAX * sizeof *g->items);
    g->wanted = pr_arena_alloc(&s->turn, REPORT_ITEMS_MAX * sizeof *g->wanted);
    g->room = pr_mail_dsn_room(msg->size_bytes);
    g->readable = pr_wire_envelope_decode(msg->envelope, &s->turn, &g->envelope) == 0;
    int rc = pr_qread_groups(s->stage, msg->msg_id, on_group, g);
    if (rc != 0)
        sched_shard_read_failed(s);
    return rc;
}

/* r: its kind and times. from: position at which the report begins, when it continues an earlier one. */
static void report_from(struct shard *s, const struct qread_msg *msg, struct cmd_report r, uint32_t from, bool counted)
{
    const enum cmd_report_kind kind = r.kind;
    struct gather g = {.s = s, .kind = kind, .from = from};
    if (gather(&g, msg) != 0)
        return;
    r.msg_id = msg->msg_id;
    if (kind == CMD_REPORT_EXPIRE && g.leased) {
        /* An attempt is running, and its result decides. Check again soon. */
        r.kind = CMD_REPORT_NONE;
        r.next_check_ms = sched_shard_now(s).wall.ms + CHECK_AGAIN_MS;
    } else if (kind != CMD_REPORT_NONE) {
        r.items = g.items;
        r.n_items = (uint32_t)g.n_items;
        r.dsn = sched_shard_make_dsn(s, msg, g.wanted, g.n_wanted, dsn_kind(kind), kind == CMD_REPORT_FAILURE);
        if (g.n_items == 0)
            r.kind = CMD_REPORT_NONE;
    }
    propose_report(s, &r, &g, counted);
}

static void report(struct shard *s, const struct qread_msg *msg, enum cmd_report_kind kind, uint64_t next_check_ms,
                   bool counted)
{
    report_from(s, msg, (struct cmd_report){.kind = kind, .next_check_ms = next_check_ms}, 0, counted);
}

/* Reports the recipients that did not fit in the last report. Failed ones are found by their state, delayed ones by
 * their position. */
static void report_rest(struct shard *s, const struct check_wait *w)
{
    struct qread_msg msg;
    if (sched_shard_read_message(s, w->msg_id, &msg) == 0)
        report_from(s, &msg, (struct cmd_report){.kind = w->kind}, w->kind == CMD_REPORT_DELAY ? w->next : 0, false);
}

int sched_shard_return(struct shard *s, uint64_t msg_id, struct pr_slice only, struct pr_slice reason, bool no_notice,
                       struct shard_return *ret)
{
    struct gather g = {.s = s, .kind = CMD_REPORT_RETURN, .reason = reason, .only = only};
    struct qread_msg msg;
    PR_TRY(sched_shard_read_message(s, msg_id, &msg));
    PR_TRY(gather(&g, &msg));
    if (g.leased || g.n_items == 0)
        return g.leased ? PR_EAGAIN : PR_ENOTFOUND;
    g.n_wanted = no_notice ? 0 : g.n_wanted;
    struct cmd c = {.type = CMD_REPORT,
                    .report = {.msg_id = msg_id,
                               .kind = CMD_REPORT_RETURN,
                               .items = g.items,
                               .n_items = (uint32_t)g.n_items,
                               .dsn = sched_shard_make_dsn(s, &msg, g.wanted, g.n_wanted, MAIL_DSN_FAILURE, false)}};
    *ret = (struct shard_return){c, c.report.dsn == NULL || g.envelope.sender.len == 0, g.more};
    return 0;
}

void sched_shard_needs_report(struct shard *s, uint64_t msg_id)
{
    struct qread_msg msg;
    if (sched_shard_read_message(s, msg_id, &msg) == 0)
        report(s, &msg, CMD_REPORT_FAILURE, 0, false);
}

static void report_unreported(struct shard *s, uint64_t msg_id)
{
    struct qread_msg msg;
    if (sched_shard_read_message(s, msg_id, &msg) == 0 && msg.groups_unreported > 0)
        report(s, &msg, CMD_REPORT_FAILURE, 0, false);
}

static void check_message(struct shard *s, uint64_t msg_id, bool counted)
{
    static const enum cmd_report_kind kinds[] = {[SCHED_CHECK_LATER] = CMD_REPORT_NONE, [SCHED_CHECK_WARN] = CMD_REPORT_DELAY,
                                                 [SCHED_CHECK_EXPIRE] = CMD_REPORT_EXPIRE, [SCHED_CHECK_FAIL] = CMD_REPORT_FAILURE};
    struct qread_msg msg;
    uint64_t now = sched_shard_now(s).wall.ms;
    if (sched_shard_read_message(s, msg_id, &msg) != 0)
        return;
    struct sched_checked m = {.times = sched_shard_times(s, msg.envelope, msg.received_ms),
                              .received_ms = msg.received_ms, .last_expiry_ms = sched_shard_last_expiry(s, &msg),
                              .expiry_ms = msg.expiry_ms, .check_ms = msg.check_ms,
                              .pending = msg.groups_left > 0, .held = msg.held, .warned = msg.delay_warned,
                              .warning_open = pr_map_get(&s->reports->warnings, msg_id) != NULL};
    if (m.last_expiry_ms > m.expiry_ms)
        m.expiry_ms = sched_times_postpone(&m, sched_shard_withheld_since(s, &msg), now);
    if (now >= m.expiry_ms) /* no earlier, or the daily checks would add the same hours again */
        m.expiry_ms = PR_MAX(m.expiry_ms, sched_shard_expiry_by_hours(s, &msg));
    uint64_t moved_ms = m.expiry_ms > msg.expiry_ms && sched_shard_may_use(s, WIRE_LEVEL_0_7) ? m.expiry_ms : 0;
    msg.expiry_ms = m.expiry_ms;
    struct shard_expiries own = sched_shard_expiries(s, &msg);
    m.part_ms = own.first_ms;
    struct sched_check c = sched_times_check(&m, now, s->config->queue.delay_warning_ms, sched_shard_spared_ms(s, msg_id));
    if (c.action == SCHED_CHECK_EXPIRE && c.next_ms == 0 && msg.n_held > 0)
        c.next_ms = now + LAST_TRY_MS; /* those on hold remain */
    struct qread_msg told = msg;
    if (c.action == SCHED_CHECK_WARN)
        told.expiry_ms = own.last_ms;
    if (c.action != SCHED_CHECK_SKIP)
        report_from(s, &told, (struct cmd_report){.kind = kinds[c.action], .next_check_ms = c.next_ms, .expiry_ms = moved_ms},
                    0, counted);
    if ((now < msg.expiry_ms || msg.held) && msg.groups_left > 0 && c.action != SCHED_CHECK_EXPIRE)
        report_unreported(s, msg_id); /* failures that were forgotten in a restart */
}

void sched_shard_grant_try(struct shard *s, uint64_t msg_id)
{
    struct qread_msg msg;
    uint64_t now = sched_shard_now(s).wall.ms;
    if (sched_shard_read_message(s, msg_id, &msg) == 0 && (msg.held || msg.n_held > 0) && now >= msg.expiry_ms)
        report(s, &msg, CMD_REPORT_NONE, now + LAST_TRY_MS, false);
}

/* Checks a message whose check time has passed at once after a deferral, because the index works only in whole minutes. */
void sched_shard_check_now(struct shard *s, uint64_t msg_id) { check_message(s, msg_id, false); }

void sched_shard_report_later(struct shard *s, uint64_t msg_id)
{
    struct late_report *r = pr_new(struct late_report);
    r->msg_id = msg_id;
    r->due = pr_mono_add(pr_clock_now().mono, GATHER_MS);
    pr_list_push_back(&s->reports->late, &r->link);
}

/* A message is in the list once for each group that has failed, and one report covers them all. */
static void report_late(struct shard *s)
{
    pr_mono now = pr_clock_now().mono;
    struct pr_map done = {0};
    for (struct pr_list *n; (n = pr_list_first(&s->reports->late)) != NULL;) {
        struct late_report *r = pr_list_entry(n, struct late_report, link);
        if (r->due.ms > now.ms)
            break;
        pr_list_remove(n);
        if (pr_map_put(&done, r->msg_id, s) == NULL && sched_shard_begin_message(s, r->msg_id)) {
            report_unreported(s, r->msg_id);
            sched_shard_end_work(s);
        }
        pr_free(r);
    }
    pr_map_fini(&done);
}

static void forget_late(struct shard *s)
{
    for (struct pr_list *n; (n = pr_list_pop_front(&s->reports->late)) != NULL;)
        pr_free(pr_list_entry(n, struct late_report, link));
}

static void reap(struct shard *s, const struct pr_key_expq *row)
{
    struct check_wait w = {.counted = true};
    struct cmd c = {.type = CMD_BODY_REAP, .body_id = row->id};
    if (row->kind == EXPQ_DICTIONARY)
        c = (struct cmd){.type = CMD_DICTIONARY_REAP, .dictionary.id = pr_slice(row->dictionary, sizeof row->dictionary)};
    if (sched_shard_propose(s, &c, &check_ops, &w) == 0)
        s->reports->checks_open++;
}

struct check_rows {
    struct pr_key_expq rows[CHECK_ROWS];
    size_t n;
};

static bool on_expq(void *data, const struct pr_key_expq *row)
{
    struct check_rows *out = data;
    out->rows[out->n++] = *row;
    return true;
}

void sched_shard_check_until(void *data, pr_wall until)
{
    struct shard *s = data;
    s->reports->check_wanted = true;
    s->reports->check_until = until;
}

static void run_checks(struct shard *s)
{
    if (!s->reports->check_wanted || s->reports->checks_open > 0)
        return;
    struct check_rows *found = pr_arena_zalloc(&s->turn, sizeof *found);
    s->reports->check_wanted = false;
    /* Rows of the present minute may still be in the future, so read only complete minutes. */
    uint32_t minute = key_minute(s->reports->check_until.ms);
    if (pr_qread_expq(s->stage, minute == 0 ? 0 : minute - 1, CHECK_ROWS, on_expq, found) != 0)
        sched_shard_read_failed(s);
    s->reports->checks_more = found->n == CHECK_ROWS;
    for (size_t i = 0; i < found->n; i++) {
        if (found->rows[i].kind == EXPQ_BODY || found->rows[i].kind == EXPQ_DICTIONARY) {
            reap(s, &found->rows[i]);
        } else if (sched_shard_begin_message(s, found->rows[i].id)) {
            check_message(s, found->rows[i].id, true);
            sched_shard_end_work(s);
        }
    }
    if (s->reports->checks_open == 0)
        sched_checks_done(s->sched, sched_shard_now(s), s->reports->checks_more);
}

static void init(struct shard *s)
{
    pr_list_init(&s->reports->late);
    pr_map_init(&s->reports->warnings, pr_rng_next(&s->rng));
}

static void fini(struct shard *s)
{
    forget_late(s);
    pr_map_fini(&s->reports->warnings);
}

const struct shard_part sched_shard_reports_part = {
    SHARD_STATE(reports),
    .init = init,
    .fini = fini,
    .step_down = forget_late,
    .second = report_late,
    .turn = run_checks,
};
