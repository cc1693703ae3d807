/* Notes, the replies that explain back-offs and limits, and the suppression list. */
#include "common/conf/suppression.h"
#include "scheduler/erasure/pass.h"
#include "scheduler/state/silence.h"
#include "scheduler/storage/queue/records.h"
#include "scheduler/storage/queue/suppress_row.h"
#include "scheduler/storage/queue/tombstone.h"

static int on_note(struct pass *p, struct pr_slice key, struct pr_slice value)
{
    const struct wire_edit gone = {.op = ERASE_NOTE, .key = pr_row_name(ROW_NOTE, key)};
    struct pr_qread_note times;
    struct pr_slice name;
    (void)pr_slice_cut(gone.key, '/', &name);
    PR_TRY(pr_rec_note_decode(value, &times, &value));
    if (sched_match_mentions(&p->match, name) || sched_match_mentions(&p->match, value))
        sched_pass_edit(p, &gone);
    return 0;
}

int sched_pass_notes(struct pass *p)
{
    (void)sched_match_begin(&p->match, (struct match_record){.owner = OF_NOBODY});
    return p->dry_run ? 0 : sched_pass_walk_kind(p, ROW_NOTE, on_note);
}

/* The request leaves a row whose time is over. */
static int lift_backoff(struct pass *p, struct pr_slice key, const struct silence *x)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_FORGET);
    const struct cmd drop = {.type = CMD_GATE_DEL, .gate = {.key = key}};
    struct pr_buf name = {0};
    sched_silence_key(&(struct silence){.about = x->about, .name = x->name, .destination = x->destination}, &name);
    r->silence = pr_buf_steal(&name, NULL);
    int rc = sched_admin_request_run(p->replica, r, PASS_COMMIT_MS);
    sched_admin_request_unref(r);
    sched_pass_write(p, &drop);
    return rc;
}

static int on_reply(struct pass *p, struct pr_slice key, struct pr_slice value)
{
    const struct wire_edit e = {
        .op = ERASE_ROW, .family = KV_GATE, .key = key, .value = value, .seen = pr_hash(value, 0)};
    struct silence x;
    if (pr_row_at(key, value).kind == ROW_SILENCE && sched_silence_decode(value, &x) == 0) {
        if (x.about == MAIL_SILENCE_RECIPIENT && sched_match_is(&p->match, x.name))
            return lift_backoff(p, key, &x);
        value = x.reply;
    }
    if (!sched_match_mask(&p->match, value))
        return 0;
    sched_pass_edit(p, &e);
    return PR_EAGAIN;
}

int sched_pass_replies(struct pass *p)
{
    (void)sched_match_begin(&p->match, (struct match_record){.owner = OF_NOBODY});
    for (; !p->dry_run && p->end < ROW_UNKNOWN; p->end++)
        if (pr_row_holds_addresses((enum pr_row_kind)p->end))
            PR_TRY(sched_pass_walk_kind(p, (enum pr_row_kind)p->end, on_reply));
    return 0;
}

static void add_item(const struct mail_suppression *e, bool drops, struct pr_buf *items)
{
    struct mail_heard h = pr_mail_suppression_item(e);
    h.quiet = true;
    h.elsewhere = drops;
    pr_mail_heard_encode(&h, items);
}

/* An order for any tenant of a shared list applies to the whole list. */
static bool is_erased_by_partner(struct pass *p, const struct mail_suppression *e)
{
    const struct own_tenants own = pr_conf_own_tenants(p->config);
    size_t n = pr_own_tenants_have(own, e->tenant) ? own.count : 0;
    for (size_t i = 0; i < n; i++) {
        const struct match_record as = {.tenant = pr_own_tenant_at(own, i), .date_ms = e->at_ms};
        if (sched_match_begin(&p->match, as) && sched_match_is(&p->match, e->address))
            return true;
    }
    return false;
}

/* A deleted application leaves its entry in the shared list. True if the person is being erased too. */
static bool keep_shared(struct pass *p, struct mail_suppression e, struct pr_buf *items)
{
    struct match *m = &p->match;
    add_item(&e, true, items);
    e.tenant = PR_SLICE_LIT("default");
    bool erased = is_erased_by_partner(p, &e);
    if (erased) {
        e.address = pr_erasure_subject(m->key, e.address, &m->subject);
        e.reason.len = 0;
    }
    if (!e.removed)
        add_item(&e, false, items);
    return erased;
}

/* True if it has moved to its hash. The reason goes, because it may describe the person in any way. */
static bool edit_entry(struct pass *p, struct mail_suppression e, struct pr_buf *items)
{
    struct match *m = &p->match;
    (void)sched_match_begin(m, (struct match_record){.tenant = e.tenant, .at_ms = sched_pass_time_ms(p, e.at_ms)});
    bool deleted = sched_match_is_deleted(m);
    if (deleted && pr_tombstone_was_own(p->stage, e.tenant))
        return keep_shared(p, e, items);
    bool goes = deleted || is_erased_by_partner(p, &e);
    if (!goes && !sched_match_begin(m, (struct match_record){.tenant = e.tenant, .date_ms = e.at_ms}))
        return false;
    if (!goes && !sched_match_is(m, e.address)) {
        if (sched_match_mask(m, e.reason))
            add_item(&e, false, items);
        return false;
    }
    (void)sched_match_count(m, ERASED_SUPPRESSIONS, !e.removed);
    e.reason.len = 0;
    add_item(&e, true, items);
    if (deleted && !(m->key.len > 0 && pr_mail_cause_is_opt_out(e.cause)))
        return false;
    if (deleted)
        e.tenant = pr_arena_format(&p->arena, "%.*s" MAIL_DELETED_TENANT, PR_SLICE_ARG(e.tenant));
    if (pr_slice_find(e.address, '@') != SIZE_MAX)
        e.address = pr_erasure_subject(m->key, e.address, &m->subject);
    add_item(&e, false, items);
    return true;
}

static int on_suppression(struct pass *p, struct pr_slice key, struct pr_slice value)
{
    struct mail_suppression entry = {.at_ms = 0};
    PR_TRY(pr_suppress_key_parse(key, &entry));
    while (value.len > 0) {
        struct pr_buf items = {0};
        struct wire_edit e = {.op = ERASE_SUPPRESSIONS};
        PR_TRY(pr_suppress_row_next(&value, &entry));
        if (edit_entry(p, entry, &items))
            e.key = p->match.key;
        e.value = pr_buf_slice(&items);
        if (items.len > 0)
            sched_pass_edit(p, &e);
        pr_buf_fini(&items);
    }
    return 0;
}

int sched_pass_suppressions(struct pass *p) { return sched_pass_walk_kind(p, ROW_SUPPRESSION, on_suppression); }
