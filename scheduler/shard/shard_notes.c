/* What ingress nodes and deliverers have learned (scheduler/storage/queue/apply/fsm_notes.c). Notes are gathered for a moment, because none of them is urgent, and one
 * command with them is on its way at a time. Until it is applied, questions are answered from here. What is lost with a
 * leader is told again by the ingress nodes (common/notes/note_book.h). Deliverers hear only what is stored, and tell a note
 * again until they do (deliverer/shell/link/notes.h). */
#include "scheduler/shard/shard_notes.h"

#include "common/base/alloc.h"
#include "common/delivery/tls_policy/sts.h"
#include "common/delivery/tls_policy/tls_report.h"
#include "scheduler/shard/reports/shard_suppress.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"

enum {
    GATHER_MS = 200,
    ANSWER_MS = 60000,
    OPEN_MAX = 8192,          /* further ones are dropped: their clients are strangers a little longer */
    COMMAND_BYTES = 64 * 1024,
    KEEP_ALL = 2 * 1024 * 1024, /* in all shards; about 300 octets of disk each */
};
static const uint64_t left_max_ms = 400ULL * 24 * 3600 * 1000;

struct open_note {
    struct pr_list link;
    struct pr_slice key, value;
    uint64_t written_ms, until_ms; /* 0: forgotten */
};

/* Exists from the first note on, while this node leads. */
struct shard_notes {
    struct pr_map open;              /* key -> struct open_note */
    struct pr_list gathering, proposed;
    pr_mono due;
};

static struct shard_notes *notes_of(struct shard *s)
{
    if (s->notes == NULL) {
        s->notes = pr_new(struct shard_notes);
        pr_map_init(&s->notes->open, pr_rng_next(&s->rng));
        pr_list_init(&s->notes->gathering);
        pr_list_init(&s->notes->proposed);
        s->notes->due = PR_MONO_NEVER;
    }
    return s->notes;
}

static void drop(struct shard_notes *n, struct open_note *x)
{
    (void)pr_map_del_str(&n->open, x->key);
    pr_list_remove(&x->link);
    pr_free(x);
}

static void end(struct shard *s)
{
    struct shard_notes *n = s->notes;
    if (n == NULL)
        return;
    for (struct pr_list *it; (it = pr_list_first(&n->gathering)) != NULL || (it = pr_list_first(&n->proposed)) != NULL;)
        drop(n, pr_list_entry(it, struct open_note, link));
    pr_map_fini(&n->open);
    pr_free(n);
    s->notes = NULL;
}

/* ---- writing ---- */

/* left_ms 0: forgets it. */
void sched_shard_note(struct shard *s, struct pr_slice key, struct pr_slice value, uint64_t age_ms, uint64_t left_ms)
{
    struct shard_notes *n = notes_of(s);
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    struct open_note *x = pr_map_get_str(&n->open, key);
    if (x != NULL)
        drop(n, x);
    if (pr_map_count(&n->open) >= OPEN_MAX)
        return;
    x = pr_malloc(sizeof *x + key.len + value.len);
    char *text = (char *)(x + 1);
    memcpy(text, key.ptr, key.len);
    if (value.len > 0)
        memcpy(text + key.len, value.ptr, value.len);
    *x = (struct open_note){.key = {text, key.len},
                            .value = {text + key.len, value.len},
                            .written_ms = now_ms - PR_MIN(age_ms, now_ms),
                            .until_ms = left_ms == 0 ? 0 : now_ms + PR_MIN(left_ms, left_max_ms)};
    pr_list_init(&x->link);
    if (pr_list_empty(&n->gathering))
        n->due = pr_mono_add(pr_clock_now().mono, GATHER_MS);
    pr_list_push_back(&n->gathering, &x->link);
    (void)pr_map_put_str(&n->open, x->key, x);
}

static pr_mono deadline(const struct shard *s)
{
    const struct shard_notes *n = s->notes;
    return n == NULL || pr_list_empty(&n->gathering) || !pr_list_empty(&n->proposed) ? PR_MONO_NEVER : n->due;
}

static void hurry(struct shard *s)
{
    if (s->notes != NULL)
        s->notes->due = pr_clock_now().mono;
}

/* The proposed notes are applied, or lost. */
static void proposal_ended(struct shard *s, void *data, int error)
{
    struct shard_notes *n = s->notes;
    (void)data;
    (void)error;
    for (struct pr_list *it; n != NULL && (it = pr_list_first(&n->proposed)) != NULL;)
        drop(n, pr_list_entry(it, struct open_note, link));
}

static void turn(struct shard *s)
{
    static const struct waiter_ops ops = {.patient = true, .ended = proposal_ended};
    struct shard_notes *n = s->notes;
    if (deadline(s).ms > pr_clock_now().mono.ms)
        return;
    struct cmd c = {.type = CMD_NOTES, .notes = {.keep = KEEP_ALL / PR_MAX(s->o.n_homes, 1U)}};
    size_t bytes = 0;
    c.notes.items = pr_arena_alloc(&s->turn, CMD_NOTES_MAX * sizeof *c.notes.items);
    for (struct pr_list *it; c.notes.n < CMD_NOTES_MAX && bytes < COMMAND_BYTES && (it = pr_list_pop_front(&n->gathering)) != NULL;) {
        const struct open_note *x = pr_list_entry(it, struct open_note, link);
        c.notes.items[c.notes.n++] = (struct cmd_note){x->key, x->value, x->written_ms, x->until_ms};
        bytes += x->key.len + x->value.len;
        pr_list_push_back(&n->proposed, it);
    }
    if (sched_shard_propose(s, &c, &ops, NULL) != 0)
        proposal_ended(s, NULL, PR_ETOOBIG);
}

/* ---- answers ---- */

static struct wire_note look_up(struct shard *s, struct pr_slice key, uint64_t now_ms, bool stored)
{
    struct wire_note answer = {.key = key};
    const struct open_note *x = s->notes == NULL || stored ? NULL : pr_map_get_str(&s->notes->open, key);
    struct pr_qread_note found = {0};
    struct pr_buf value = {0};
    if (x != NULL) {
        found = (struct pr_qread_note){x->written_ms, x->until_ms};
        answer.value = x->value;
    } else {
        int rc = pr_qread_note(s->stage, key, now_ms, &value, &found);
        if (rc == 0)
            answer.value = pr_arena_dup(&s->turn, pr_buf_slice(&value));
        else if (rc != PR_ENOTFOUND)
            answer.key = pr_slice(NULL, 0); /* there is no answer */
    }
    pr_buf_fini(&value);
    if (found.until_ms > now_ms) {
        answer.left_ms = found.until_ms - now_ms;
        answer.age_ms = now_ms - PR_MIN(found.written_ms, now_ms);
    }
    return answer;
}

/* Neither role can write the other's notes: an ingress, which strangers talk to, must not be able to switch a policy off. */
static bool is_about_tls(struct pr_slice key)
{
    return pr_slice_starts(key, PR_SLICE_LIT(PR_STS_PREFIX)) || pr_slice_starts(key, PR_SLICE_LIT(PR_TLSRPT_PREFIX));
}

/* An ingress asks about the suppression list in the same way. */
static struct wire_note answer(struct shard *s, struct pr_slice key, uint64_t now_ms, bool deliverer)
{
    struct mail_suppress_query q;
    if (!pr_mail_suppress_query_parse(key, &q))
        return look_up(s, key, now_ms, deliverer);
    enum mail_cause cause = sched_shard_suppress_find(s, &q);
    if (cause == MAIL_CAUSE_NR)
        return (struct wire_note){.key = key};
    return (struct wire_note){.key = key, .value = pr_slice_str(pr_mail_cause_names[cause]), .left_ms = ANSWER_MS};
}

void sched_shard_on_notes(struct shard *s, const struct peer *from, const struct wire_notes_req *m)
{
    const struct lane_facts *lane = pr_map_get(&s->lanes, from->lane_id);
    if (!s->leading || m->term != s->term || lane == NULL)
        return;
    bool deliverer = lane->role == WIRE_ROLE_DELIVERER;
    struct wire_msg out = {.type = WIRE_NOTES, .notes = {.shard = s->o.id, .term = s->term, .n = m->n_asked}};
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    out.notes.items = pr_arena_alloc(&s->turn, m->n_asked * sizeof *out.notes.items);
    for (size_t i = 0; i < m->n_learned; i++)
        if (is_about_tls(m->learned[i].key) == deliverer)
            sched_shard_note(s, m->learned[i].key, m->learned[i].value, m->learned[i].age_ms, m->learned[i].left_ms);
    for (size_t i = 0; i < m->n_asked; i++) {
        out.notes.items[i] = answer(s, m->asked[i], now_ms, deliverer);
        if (out.notes.items[i].key.len != m->asked[i].len || sched_shard_is_lost(s))
            return; /* a failed read must not look like "nothing known" */
    }
    if (m->n_asked > 0)
        sched_bus_post_add(sched_shard_out(s), from, &out);
}

struct pr_slice sched_shard_noted(struct shard *s, struct pr_slice key)
{
    struct wire_note n = look_up(s, key, sched_shard_now(s).wall.ms, false);
    return n.left_ms > 0 ? n.value : PR_SLICE_LIT("");
}

void sched_shard_note_forget(struct shard *s, struct admin_request *r)
{
    struct pr_slice key = pr_slice_str(r->destination);
    r->changed = look_up(s, key, sched_shard_now(s).wall.ms, false).left_ms > 0;
    if (r->changed > 0 && !r->dry_run)
        sched_shard_note(s, key, PR_SLICE_LIT(""), 0, 0);
    sched_shard_admin_finish(r, 0);
}

const struct shard_part sched_shard_notes_part = {.fini = end, .step_down = end, .hurry = hurry, .turn = turn, .deadline = deadline};
