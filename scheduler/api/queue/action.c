#include "scheduler/api/queue/action.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/mail/address.h"
#include "common/mail/routing_key.h"
#include "common/sys/clock.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/queue/search.h"
#include "scheduler/api/shares.h"
#include "scheduler/state/readdress.h"

enum { PIECE = 1000, PIECE_LOOKS = 20000, STEP_MS = 2000, PATIENCE_MS = 5000 };

struct action_shard {
    struct queue_search search; /* without a shard: it takes no part */
    struct api_filter filter;
    struct id_list ids;         /* of the next piece */
    struct admin_request *open; /* the piece before it */
    uint64_t after, remaining;  /* as far as pieces have ended; an upper bound at the start of this step */
    bool begun, done, failed;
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
    }
    pr_free(x->shards);
    sched_name_set_fini(&x->domains);
    sched_name_set_fini(&x->new_domains);
    pr_config_unref(x->config);
    pr_buf_fini(&x->problem);
}

/* ---- selecting ---- */

/* Counts waiting recipients that do not match the filter. The action concerns them too, which users may not expect. */
static void count_others(struct action *x, const struct api_row *row)
{
    const struct api_filter *f = &x->filter;
    for (size_t g = 0; f->recipient.len + f->domain.len > 0 && g < row->n_groups; g++)
        for (size_t i = 0; i < row->groups[g].n_rcpts; i++) {
            const struct mail_rcpt *r = &row->groups[g].rcpts[i];
            bool named =
                (f->recipient.len == 0 || sched_api_same_address(r->address, f->recipient)) &&
                (f->domain.len == 0 || pr_mail_domain_eq(pr_mail_key_domain(row->groups[g].domain), f->domain));
            x->others += r->status == MAIL_RCPT_PENDING && !named;
        }
}

static void note_domain(struct action *x, const struct mail_group *g)
{
    for (size_t i = 0; i < g->n_rcpts && pr_map_get_str(&x->domains.map, g->domain) == NULL; i++)
        if (g->rcpts[i].status == MAIL_RCPT_PENDING) {
            sched_name_set_add(&x->domains, g->domain);
            sched_name_set_add(&x->new_domains, g->domain);
        }
}

void sched_action_add(struct action *x, const struct api_row *row)
{
    bool limited = x->tenant.len > 0 && x->action == ADMIN_RETRY;
    /* An operator who asks for another try wants it now. */
    bool ends_backoffs = !x->dry_run && x->tenant.len == 0 && (x->action == ADMIN_RETRY || x->action == ADMIN_REQUEUE);
    if (!x->by_filter)
        x->shards[row->shard].search = (struct queue_search){x->node->replicas.of[row->shard], .done = true};
    if (limited && row->n_groups == 1 && (row->state == API_READY || row->state == API_INFLIGHT))
        x->changed += !x->dry_run;
    else if (limited && !sched_shares_admit_retry(x->config, row, pr_clock_now().wall))
        x->too_soon++;
    else if (!x->dry_run)
        sched_id_list_add(&x->shards[row->shard].ids, row->msg.msg_id);
    if (x->n_sample < ACTION_SAMPLE)
        pr_wire_queue_id_format(row->shard, row->msg.msg_id, x->sample[x->n_sample++]);
    x->matched++;
    count_others(x, row);
    for (size_t g = 0; ends_backoffs && g < row->n_groups; g++)
        note_domain(x, &row->groups[g]);
}

static bool on_row(void *data, const struct api_row *row)
{
    struct action *x = data;
    sched_action_add(x, row);
    return x->shards[row->shard].ids.n < PIECE;
}

/* ---- the cursor: for each shard "AFTER.END.START.REMAINING", or "" when it is done ---- */

static void include(struct action *x, uint32_t shard)
{
    struct action_shard *s = &x->shards[shard];
    struct sched_shard_view v;
    if (shard >= x->node->replicas.end || !sched_api_holds(x->node, shard))
        return;
    s->search =
        (struct queue_search){x->node->replicas.of[shard], &s->filter, on_row, x, s->after, .end = s->search.end};
    sched_shard_view(s->search.shard, &v);
    s->remaining = PR_MIN(s->remaining, x->tenant.len > 0 ? 0 : v.counters.messages);
    s->done = v.counters.messages == 0 && s->search.end == 0;
}

static int resume(struct action *x, uint32_t shard, struct pr_slice text)
{
    struct action_shard *s = &x->shards[shard];
    uint64_t *const fields[] = {&s->after, &s->search.end, &s->filter.at_ms, &s->remaining};
    s->filter = x->filter;
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++)
        PR_TRY(pr_parse_hex64(pr_slice_cut(text, '.', &text), fields[i]));
    include(x, shard);
    /* Only a dry run has no end, and its cursor must not continue a real one. */
    return text.len == 0 && (x->dry_run || s->search.end != UINT64_MAX) ? 0 : PR_EPARSE;
}

int sched_action_select(struct action *x, const struct api_filter *f, json_t *cursor)
{
    const char *key;
    json_t *place;
    uint32_t shard;
    x->filter = *f;
    x->filter.at_ms = pr_clock_now().wall.ms;
    x->by_filter = true;
    x->in_steps = cursor != NULL;
    for (shard = 0; json_object_size(cursor) == 0 && shard < x->node->replicas.end; shard++) {
        x->shards[shard] = (struct action_shard){
            .search.end = x->dry_run ? UINT64_MAX : 0, .filter = x->filter, .remaining = UINT64_MAX};
        include(x, shard);
    }
    json_object_foreach (cursor, key, place)
        if (pr_parse_u32(pr_slice_str(key), WIRE_SHARDS_MAX - 1, &shard) != 0 || !json_is_string(place) ||
            (json_string_length(place) > 0 && resume(x, shard, pr_slice_str(json_string_value(place))) != 0))
            return PR_EPARSE;
    return cursor == NULL || json_is_object(cursor) ? 0 : PR_EPARSE;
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
            pr_json_printf(out, key, "%" PRIx64 ".%" PRIx64 ".%" PRIx64 ".%" PRIx64, s->after, s->search.end,
                           s->filter.at_ms, remaining);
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

static bool selects(struct shard *s, const void *filter, uint64_t msg_id)
{
    struct pr_arena arena = {0};
    struct qread_msg m;
    struct api_row row;
    bool found = pr_qread_message(sched_shard_stage(s), msg_id, &arena, &m) == 0 &&
                 sched_api_read_match(s, filter, &m, &arena, &row);
    pr_arena_fini(&arena);
    return found;
}

/* A job that has come back is no longer in flight, so those are only recalled when the search has found them. */
static void stop_selected(const struct api_filter *filter, struct admin_request *r)
{
    struct api_filter *f = pr_arena_alloc(&r->edit_arena, sizeof *f);
    *f = *filter;
    struct pr_slice *const texts[] = {&f->domain, &f->sender, &f->recipient, &f->tenant, &f->campaign};
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        *texts[i] = pr_arena_dup(&r->edit_arena, *texts[i]);
    r->selection.filter = f;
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
    bool only_counts = x->dry_run && (!x->by_filter || s->search.end == UINT64_MAX);
    if (s->begun || only_counts)
        PR_TRY(sched_queue_search(&s->search, PIECE_LOOKS));
    s->begun = true;
    if (only_counts) {
        s->after = s->search.after;
        s->done = s->search.done;
        return 0;
    }
    struct admin_request *r = s->open = sched_admin_request_new(x->action);
    r->by = pr_strdup(x->who);
    r->reason = pr_strdup(x->reason);
    r->ids = s->ids.items;
    r->n_ids = s->ids.n;
    s->ids = (struct id_list){0};
    r->selection = (struct admin_selection){.end = s->search.end, .last = s->search.done || x->dry_run};
    if (x->by_filter && (x->action == ADMIN_HOLD || x->action == ADMIN_DELETE))
        stop_selected(&s->filter, r);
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
    x->busy += r->busy;
    if (r->selection.selects != NULL && (x->action == ADMIN_DELETE || x->filter.by_state))
        x->matched = x->matched - r->n_ids + r->changed + r->busy + r->selection.intercepted;
    else if (x->by_filter)
        x->matched -= r->gone;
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
    if (error == 0) /* the gates open last, or messages would leave before the action reaches them */
        end_backoffs(x, &x->domains, sched_backoffs_end);
    return error;
}
