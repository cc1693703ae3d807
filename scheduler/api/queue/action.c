#include "scheduler/api/queue/action.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/mail/rcpt_set.h"
#include "common/sys/clock.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/queue/filter.h"
#include "scheduler/api/queue/previews.h"
#include "scheduler/api/queue/search.h"
#include "scheduler/api/shares.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/state/readdress.h"

enum { PIECE = 1000, PIECE_LOOKS = 20000, STEP_MS = 2000, PATIENCE_MS = 5000 };

struct action_shard {
    struct queue_search search; /* without a shard: it takes no part */
    struct api_filter filter;
    struct id_list ids;    /* of the next piece */
    struct pr_slice *only; /* their recipients, in `arena` */
    struct pr_arena arena;
    struct admin_request *open; /* the piece before it */
    uint64_t after, remaining;  /* as far as pieces have ended; an upper bound at the start of this step */
    uint64_t key;               /* of its preview, which this dry run makes; 0: it is a real action */
    struct preview_step step;
    struct preview *preview; /* that a real action keeps to; may be NULL */
    bool begun, done, failed, found_any;
};

void sched_action_init(struct action *x)
{
    x->shards = pr_calloc(WIRE_SHARDS_MAX, sizeof *x->shards);
    x->config = sched_node_config(x->node);
}

void sched_action_fini(struct action *x)
{
    for (size_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        pr_free(x->shards[i].ids.items);
        pr_free(x->shards[i].search.ids.items);
        pr_free(x->shards[i].only);
        pr_free(x->shards[i].step.found.items);
        pr_arena_fini(&x->shards[i].arena);
        sched_preview_unref(x->shards[i].preview);
    }
    sched_filter_unref(x->terms);
    pr_free(x->shards);
    sched_name_set_fini(&x->domains);
    sched_name_set_fini(&x->new_domains);
    pr_config_unref(x->config);
    pr_buf_fini(&x->problem);
}

/* ---- selecting ---- */

/* A message never changes its tenant, campaign or arrival. Anything else may begin to match after a dry run, which
 * therefore has to list what it has found. */
static bool needs_list(const struct api_filter *f) { return sched_api_names_recipients(f) || f->sender.len > 0; }

struct choice {
    size_t selected, others;
    size_t stopped; /* of the selected ones: held or deleted already, as the action would leave them */
};

/* Appends the recipients to `only`, unless the action is about the whole message. */
static struct choice choose(const struct api_filter *f, enum admin_action action, const struct api_row *row,
                            struct pr_buf *only)
{
    struct choice c = {0};
    for (size_t g = 0; g < row->n_groups; g++)
        for (size_t i = 0; i < row->groups[g].n_rcpts; i++) {
            const struct api_recipient *r = &row->recipients[g][i];
            if (!sched_api_selects(f, row, g, i)) {
                c.others += row->groups[g].rcpts[i].status == MAIL_RCPT_PENDING;
                continue;
            }
            pr_rcpt_set_add(only, r->group, i);
            c.selected++;
            c.stopped += action == ADMIN_HOLD ? r->held : r->deleted;
        }
    bool owes_bounce = action == ADMIN_DELETE && row->msg.groups_unreported > 0 && sched_api_names_recipients(f);
    if (c.others == 0 && !owes_bounce)
        pr_buf_clear(only);
    return c;
}

static void note_domain(struct action *x, struct pr_slice domain)
{
    if (pr_map_get_str(&x->domains.map, domain) != NULL)
        return;
    sched_name_set_add(&x->domains, domain);
    sched_name_set_add(&x->new_domains, domain);
}

static void note_recipients(struct action *x, const struct api_row *row)
{
    struct action_shard *s = &x->shards[row->shard];
    /* An operator who asks for another try wants it now. */
    bool ends_backoffs = !x->dry_run && x->tenant.len == 0 && (x->action == ADMIN_RETRY || x->action == ADMIN_REQUEUE);
    bool lists = s->key != 0 && needs_list(&s->filter);
    for (size_t g = 0; (ends_backoffs || lists) && g < row->n_groups; g++)
        for (size_t i = 0; i < row->groups[g].n_rcpts; i++) {
            if (!sched_api_selects(&s->filter, row, g, i))
                continue;
            if (lists)
                sched_preview_list_add(&s->step.found, row->msg.msg_id, rcpt_place(row->recipients[g][i].group, i));
            else
                note_domain(x, row->groups[g].domain);
        }
}

static void add_to_piece(struct action_shard *s, uint64_t msg_id, struct pr_slice only)
{
    const size_t cap = s->ids.cap;
    sched_id_list_add(&s->ids, msg_id);
    if (s->ids.cap != cap)
        s->only = pr_realloc(s->only, s->ids.cap * sizeof *s->only);
    s->only[s->ids.n - 1] = pr_arena_dup(&s->arena, only);
}

void sched_action_add(struct action *x, const struct api_row *row)
{
    struct action_shard *s = &x->shards[row->shard];
    struct pr_buf only = {0};
    const struct choice c = choose(&s->filter, x->action, row, &only);
    bool limited = x->tenant.len > 0 && x->action == ADMIN_RETRY;
    if (!x->by_filter)
        s->search = (struct queue_search){x->node->replicas.of[row->shard], .done = true};
    if (limited && row->n_groups == 1 && (row->state == API_READY || row->state == API_INFLIGHT)) {
        x->changed += !x->dry_run;
        x->changed_recipients += x->dry_run ? 0 : c.selected;
    } else if (limited && !sched_shares_admit_retry(x->config, row, pr_clock_now().wall)) {
        x->too_soon++;
    } else if (!x->dry_run) {
        add_to_piece(s, row->msg.msg_id, pr_buf_slice(&only));
    }
    pr_buf_fini(&only);
    if (x->n_sample < ACTION_SAMPLE)
        pr_wire_queue_id_format(row->shard, row->msg.msg_id, x->sample[x->n_sample++]);
    x->matched++;
    s->found_any = true;
    x->recipients += c.selected;
    x->others += c.others;
    note_recipients(x, row);
}

static bool on_row(void *data, const struct api_row *row)
{
    struct action *x = data;
    sched_action_add(x, row);
    return x->shards[row->shard].ids.n < PIECE;
}

/* ---- the selection: for each shard "END.START.KEY.FILTER" ---- */

static int parse_numbers(struct pr_slice *text, uint64_t *const *fields, size_t n)
{
    for (size_t i = 0; i < n; i++)
        PR_TRY(pr_parse_hex64(pr_slice_cut(*text, '.', text), fields[i]));
    return 0;
}

static int parse_shard(const char *key, const json_t *value, uint32_t *ret_shard, struct pr_slice *ret_text)
{
    *ret_text = pr_slice_str(json_string_value(value));
    return json_is_string(value) ? pr_parse_u32(pr_slice_str(key), WIRE_SHARDS_MAX - 1, ret_shard) : PR_EPARSE;
}

/* Confines the shard to what the dry run has counted there. */
static int confine(struct action *x, uint32_t shard, struct pr_slice text)
{
    struct action_shard *s = &x->shards[shard];
    struct preview_name name = {.of_tenant = x->tenant.len > 0};
    uint64_t end, at_ms, hash;
    PR_TRY(parse_numbers(&text, (uint64_t *const[]){&end, &at_ms, &name.key, &hash}, 4));
    if (text.len > 0 || hash != x->filter_hash || end == 0)
        return PR_EPARSE;
    s->search.end = end;
    s->filter.at_ms = at_ms;
    if (s->search.shard == NULL)
        return 0;
    s->done = false;
    if (!needs_list(&s->filter))
        return 0;
    s->filter.preview = s->preview = sched_previews_find(x->node->previews, name, pr_clock_now().mono.ms);
    x->expired += s->preview == NULL;
    s->done = s->preview == NULL;
    return 0;
}

static int keep_to(struct action *x, json_t *selection)
{
    struct pr_bits named = {0};
    struct pr_slice text;
    const char *key;
    json_t *value;
    uint32_t shard;
    json_object_foreach (selection, key, value) {
        if (parse_shard(key, value, &shard, &text) != 0 || pr_bits_has(&named, shard) || confine(x, shard, text) != 0)
            return PR_EINVAL;
        pr_bits_add(&named, shard);
    }
    for (shard = 0; shard < WIRE_SHARDS_MAX; shard++)
        if (!pr_bits_has(&named, shard) && x->shards[shard].search.shard != NULL)
            x->shards[shard].done = true;
    return json_is_object(selection) ? 0 : PR_EINVAL;
}

void sched_action_write_selection(const struct action *x, struct pr_buf *out)
{
    pr_json(out, J_OPEN_OBJECT("selection"));
    for (unsigned i = 0; i < WIRE_SHARDS_MAX; i++) {
        const struct action_shard *s = &x->shards[i];
        char key[12];
        (void)snprintf(key, sizeof key, "%u", i);
        if (s->step.last && s->found_any)
            pr_json_printf(out, key, "%" PRIx64 ".%" PRIx64 ".%" PRIx64 ".%" PRIx64, s->search.end, s->filter.at_ms,
                           s->key, x->filter_hash);
    }
    pr_json(out, J_CLOSE_OBJECT);
}

/* ---- the cursor: for each shard "AFTER.END.START.REMAINING", in a dry run with ".KEY"; "" when it is done ---- */

static uint64_t last_id_of(struct shard *s)
{
    pr_stage_lock(s->stage);
    uint64_t id = pr_fsm_last_id(s->fsm);
    pr_stage_unlock(s->stage);
    return id;
}

static void include(struct action *x, uint32_t shard)
{
    struct action_shard *s = &x->shards[shard];
    struct sched_shard_view v;
    if (shard >= x->node->replicas.end || !sched_api_holds(x->node, shard))
        return;
    s->search =
        (struct queue_search){x->node->replicas.of[shard], &s->filter, on_row, x, s->after, .end = s->search.end};
    if (s->key != 0 && s->search.end == 0)
        s->search.end = last_id_of(s->search.shard) + 1;
    s->step.after = s->after;
    s->found_any = s->after != 0; /* as far as this step can tell */
    sched_shard_view(s->search.shard, &v);
    s->remaining = PR_MIN(s->remaining, x->tenant.len > 0 ? 0 : v.counters.messages);
    s->done = v.counters.messages == 0 && s->search.end == 0;
}

static int resume(struct action *x, uint32_t shard, struct pr_slice text)
{
    struct action_shard *s = &x->shards[shard];
    s->filter = x->filter;
    PR_TRY(parse_numbers(&text, (uint64_t *const[]){&s->after, &s->search.end, &s->filter.at_ms, &s->remaining}, 4));
    /* The cursor of a dry run must not continue a real action. */
    if (s->search.end == UINT64_MAX || (text.len > 0 && (!x->dry_run || pr_parse_hex64(text, &s->key) != 0)))
        return PR_EPARSE;
    include(x, shard);
    return 0;
}

int sched_action_select(struct action *x, const struct api_filter *f, json_t *cursor, json_t *selection)
{
    struct pr_slice text;
    const char *key;
    json_t *place;
    uint32_t shard;
    x->filter = *f;
    x->terms = sched_filter_open(x->node, &x->filter);
    x->filter.at_ms = pr_clock_now().wall.ms;
    x->by_filter = true;
    x->in_steps = cursor != NULL;
    for (shard = 0; json_object_size(cursor) == 0 && shard < x->node->replicas.end; shard++) {
        x->shards[shard] = (struct action_shard){
            .key = x->dry_run ? pr_random_seed() | 1 : 0, .filter = x->filter, .remaining = UINT64_MAX};
        include(x, shard);
    }
    json_object_foreach (cursor, key, place)
        if (parse_shard(key, place, &shard, &text) != 0 || (text.len > 0 && resume(x, shard, text) != 0))
            return PR_EPARSE;
    if (cursor != NULL && !json_is_object(cursor))
        return PR_EPARSE;
    return selection == NULL ? 0 : keep_to(x, selection);
}

void sched_action_write_cursor(const struct action *x, struct pr_buf *out)
{
    uint64_t all = 0;
    pr_json(out, J_OPEN_OBJECT("cursor"));
    for (unsigned i = 0; i < WIRE_SHARDS_MAX; i++) {
        const struct action_shard *s = &x->shards[i];
        uint64_t remaining = s->remaining - PR_MIN(s->remaining, s->failed ? 0 : s->search.looked);
        char key[12];
        (void)snprintf(key, sizeof key, "%u", i);
        if (s->done) {
            pr_json(out, J_STR(key, ""));
        } else if (s->search.shard != NULL) {
            size_t begin = pr_json_begin_string(out, key);
            pr_buf_printf(out, "%" PRIx64 ".%" PRIx64 ".%" PRIx64 ".%" PRIx64, s->after, s->search.end, s->filter.at_ms,
                          remaining);
            if (s->key != 0)
                pr_buf_printf(out, ".%" PRIx64, s->key);
            pr_json_end_string(out, begin);
            all += remaining;
        }
    }
    pr_json(out, J_CLOSE_OBJECT, J_IF(x->tenant.len == 0, J_UINT("remaining", all)));
}

/* ---- pieces ---- */

/* Looks up the tables on this thread, which may wait, for all addresses that the shard's thread will need. */
static struct readdress *readdress_of(struct node *n, uint32_t shard, const uint64_t *ids, size_t count)
{
    struct pr_config *config = sched_node_config(n);
    struct readdress *r = sched_readdress_new(config);
    pr_config_unref(config);
    for (size_t i = 0; i < count; i++) {
        struct pr_arena arena = {0};
        struct qread_msg msg;
        struct api_row row;
        if (pr_qread_message(sched_shard_stage(n->replicas.of[shard]), ids[i], &arena, &msg) == 0 &&
            sched_api_read_row(n->replicas.of[shard], &msg, &arena, &row) == 0) {
            sched_readdress_add(r, MAIL_REWRITE_SENDER, row.envelope.sender);
            for (size_t g = 0; g < row.n_groups; g++)
                for (size_t k = 0; k < row.groups[g].n_rcpts; k++)
                    if (row.groups[g].rcpts[k].status == MAIL_RCPT_PENDING)
                        sched_readdress_add(r, MAIL_REWRITE_RECIPIENT, row.groups[g].rcpts[k].address);
        }
        pr_arena_fini(&arena);
    }
    return r;
}

static void set_recipients(struct node *n, struct admin_request *r, json_t *to)
{
    size_t i;
    json_t *address;
    struct pr_config *config = sched_node_config(n);
    r->readdress = sched_readdress_new(config);
    pr_config_unref(config);
    r->to = pr_arena_alloc(&r->edit_arena, json_array_size(to) * sizeof *r->to);
    json_array_foreach (to, i, address) {
        r->to[r->n_to] = pr_arena_dup(&r->edit_arena, pr_slice_str(json_string_value(address)));
        sched_readdress_add_hosted(r->readdress, r->to[r->n_to]);
        sched_readdress_add_transport(r->readdress, r->to[r->n_to++]);
    }
}

/* What a shard needs to stop the selected mail. It may outlive the request. */
struct stop {
    struct api_filter filter;
    enum admin_action action;
    struct filter_data *terms;
    struct preview *preview;
};

static bool selects(struct shard *s, const void *data, uint64_t msg_id, struct pr_buf *only)
{
    const struct stop *stop = data;
    struct pr_arena arena = {0};
    struct qread_msg m;
    struct api_row row;
    bool found = pr_qread_message(sched_shard_stage(s), msg_id, &arena, &m) == 0 &&
                 sched_api_read_match(s, &stop->filter, &m, &arena, &row);
    if (found) {
        const struct choice c = choose(&stop->filter, stop->action, &row, only);
        found = c.others == 0 || c.stopped < c.selected; /* then the others may leave */
    }
    pr_arena_fini(&arena);
    return found;
}

static void release_stop(void *data)
{
    struct stop *stop = data;
    sched_filter_unref(stop->terms);
    sched_preview_unref(stop->preview);
}

/* A job that has come back is no longer in flight, so those are only recalled when the search has found them. */
static void stop_selected(const struct action *x, const struct action_shard *s, struct admin_request *r)
{
    const struct api_filter *f = &s->filter;
    struct stop *stop = pr_arena_alloc(&r->edit_arena, sizeof *stop);
    *stop = (struct stop){*f, x->action, sched_filter_ref(x->terms), sched_preview_ref(s->preview)};
    r->selection.filter = stop;
    r->selection.release = release_stop;
    r->selection.selects = f->by_state && (f->state == API_INFLIGHT || f->state == API_HELD) ? NULL : selects;
    if (r->action == ADMIN_DELETE)
        r->selection.patience_ms = PATIENCE_MS - PR_MIN(pr_clock_now().wall.ms - f->at_ms, (uint64_t)PATIENCE_MS);
}

static void end_backoffs(const struct action *x, struct name_set *domains,
                         void (*end)(struct node *, const struct pr_http_request *, const struct name_set *))
{
    struct name_set destinations = {0};
    sched_backoffs_add_domains(x->node, x->req, domains, &destinations);
    end(x->node, x->req, &destinations);
    sched_name_set_fini(&destinations);
    sched_name_set_fini(domains);
}

/* The first piece of a step is empty, so that all shards stop the selected mail before any is searched. A dry run with
 * the cursor of a real action gives that up. */
static int start_piece(struct action *x, uint32_t shard)
{
    struct action_shard *s = &x->shards[shard];
    bool only_counts = x->dry_run && (!x->by_filter || s->key != 0);
    if (s->begun || only_counts)
        PR_TRY(sched_queue_search(&s->search, PIECE_LOOKS));
    s->begun = true;
    if (only_counts) {
        s->after = s->search.after;
        s->done = s->step.last = s->search.done;
        return 0;
    }
    struct admin_request *r = s->open = sched_admin_request_new(x->action);
    r->by = pr_strdup(x->who);
    r->reason = pr_strdup(x->reason);
    r->ids = s->ids.items;
    r->n_ids = s->ids.n;
    r->edit_arena = s->arena;
    r->only = pr_arena_alloc(&r->edit_arena, r->n_ids * sizeof *r->only);
    for (size_t i = 0; i < r->n_ids; i++)
        r->only[i] = s->only[i];
    s->ids = (struct id_list){0};
    s->arena = (struct pr_arena){0};
    r->selection = (struct admin_selection){
        .end = s->search.end, .name = pr_hash_u64(x->filter_hash + x->action), .last = s->search.done || x->dry_run};
    if (x->by_filter && (x->action == ADMIN_HOLD || x->action == ADMIN_DELETE))
        stop_selected(x, s, r);
    if (x->action == ADMIN_REDIRECT)
        set_recipients(x->node, r, x->to);
    if (x->action == ADMIN_REQUEUE)
        r->readdress = readdress_of(x->node, shard, r->ids, r->n_ids);
    end_backoffs(x, &x->new_domains, sched_backoffs_end_at_deliverers); /* or they would defer the messages again */
    sched_shares_charge_commits(x->req, r->n_ids);
    if (sched_admin_request_start(s->search.shard, r) != 0)
        sched_shard_admin_finish(r, PR_ECLOSED);
    return 0;
}

/* The search finds an intercepted message only if that still matches. */
static void count_piece(struct action *x, const struct admin_request *r)
{
    x->changed += r->changed + r->selection.intercepted;
    x->changed_recipients += r->recipients + r->selection.intercepted_recipients;
    x->busy += r->busy;
    x->ending += r->ending;
    if (r->selection.selects != NULL && (x->action == ADMIN_DELETE || x->filter.by_state))
        x->matched = x->matched - r->n_ids + r->changed + r->busy + r->ending + r->too_early + r->selection.intercepted;
    else if (x->by_filter)
        x->matched -= r->gone;
    if (r->too_early > 0 && x->problem.len == 0)
        pr_buf_str(&x->problem, "single recipients of a message can be changed only when all nodes have been upgraded, "
                                "and rollback_to is gone");
    if (r->readdress != NULL && x->problem.len == 0)
        pr_buf_add(&x->problem, sched_readdress_problem(r->readdress));
}

static int end_piece(struct action *x, struct action_shard *s)
{
    struct admin_request *r = s->open;
    int rc = sched_admin_request_wait(r, API_TIMEOUT_MS + r->n_ids / 100);
    if (rc == 0) {
        if (x->action == ADMIN_HOLD && r->busy > 0) { /* they are held, but a deliverer has kept their jobs */
            sched_api_name_unconfirmed(x->req, (uint32_t)(s - x->shards));
            r->busy = 0;
        }
        count_piece(x, r);
        s->after = s->search.after;
        s->search.end = r->selection.end;
        s->done = r->selection.last;
    } else if (x->in_steps) {
        x->matched -= r->n_ids; /* the next step finds them again */
    }
    sched_admin_request_unref(r);
    s->open = NULL;
    return rc;
}

/* The shard has a new leader. Without a next step, the messages of the piece count as matched, not as changed. */
static bool has_moved(const struct action *x, int rc)
{
    return x->node->join != NULL && (rc == PR_ENOTLEADER || (rc == PR_EUNKNOWN && x->in_steps));
}

static void keep_previews(struct action *x)
{
    for (struct action_shard *s = x->shards; s < x->shards + x->node->replicas.end; s++) {
        s->step.until = s->after;
        if (s->key != 0 && s->search.shard != NULL && needs_list(&s->filter) && (s->found_any || !s->done))
            sched_previews_extend(x->node->previews, (struct preview_name){s->key, x->tenant.len > 0}, &s->step,
                                  pr_clock_now().mono.ms);
    }
}

int sched_action_run(struct action *x)
{
    const pr_mono began = pr_clock_now().mono;
    int error = 0;
    for (unsigned round = 0, working = 1; working > 0; round++) {
        bool in_time = round < 2 || !x->in_steps || pr_mono_since(pr_clock_now().mono, began) < STEP_MS;
        working = 0;
        for (uint32_t i = 0; i < x->node->replicas.end; i++) {
            struct action_shard *s = &x->shards[i];
            int rc = s->open == NULL ? 0 : end_piece(x, s);
            if (rc == 0 && in_time && s->search.shard != NULL && !s->done && !s->failed) {
                rc = x->node->stopping ? PR_ECLOSED : start_piece(x, i);
                working++;
            }
            s->failed = s->failed || rc != 0;
            if (error == 0 && !has_moved(x, rc))
                error = rc;
        }
    }
    keep_previews(x);
    if (error == 0) /* the gates open last, or messages would leave before the action reaches them */
        end_backoffs(x, &x->domains, sched_backoffs_end);
    return error;
}
