#include "scheduler/api/operations/survey.h"

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/http/route.h"
#include "common/json/read.h"

const char *sched_survey_query(struct survey *s, const char *name)
{
    struct pr_slice rest, value;
    for ((void)pr_slice_cut(s->target, '?', &rest); rest.len > 0;) {
        if (!pr_slice_eq_str(pr_slice_cut(pr_slice_cut(rest, '&', &rest), '=', &value), name))
            continue;
        char *text = pr_arena_cstr(&s->arena, value);
        (void)pr_http_unescape_in_place(text);
        return text;
    }
    return NULL;
}

void sched_survey_init(struct survey *s, const struct api_operation *op, struct pr_slice target, size_t nodes)
{
    *s = (struct survey){.op = op, .target = target, .limit = SIZE_MAX, .errors = json_object()};
    s->nodes = pr_calloc(nodes, sizeof *s->nodes);
    API_PARAMS_EACH (p, op) {
        uint32_t given;
        if (p->limits_rows)
            s->limit =
                pr_parse_u32(pr_slice_str(sched_survey_query(s, p->name)), p->most, &given) == 0 ? given : p->usual;
    }
}

void sched_survey_add(struct survey *s, struct pr_slice name, uint64_t id, bool self)
{
    for (size_t i = 0; i < s->n; i++)
        if (pr_slice_eq_str(name, s->nodes[i].name))
            return;
    s->nodes[s->n++] = (struct survey_node){.name = pr_arena_cstr(&s->arena, name), .id = id, .self = self};
}

void sched_survey_fini(struct survey *s)
{
    json_decref(s->whole);
    json_decref(s->of_followers);
    json_decref(s->errors);
    pr_buf_fini(&s->refusal.body);
    pr_arena_fini(&s->arena);
    pr_free(s->nodes);
}

/* ---- asking ---- */

static bool changes(const struct survey *s) { return pr_http_method_changes(pr_slice_str(s->op->method)); }

/* "Not found" answers a question, and "not here" comes from a node that has no queue yet. */
void sched_survey_note(struct survey *s, struct survey_node *node, const struct http_answer *a, bool reached)
{
    bool may_lack = !pr_slice_starts(s->target, PR_SLICE_LIT(API_V2)) || !changes(s);
    node->asked = true;
    node->failed = !reached || (a->status / 100 != 2 && a->status != 421 && (a->status != 404 || !may_lack));
    node->shards = a->shards;
    s->end = PR_MAX(s->end, PR_MIN(a->n_shards, (unsigned)PR_BITS_MAX));
    /* An answer that is not about shards names none. */
    for (uint32_t i = 0; a->n_shards == 0 && s->op->early && node->id != 0 && i < s->end; i++)
        if (s->leaders[i] == node->id)
            pr_bits_add(&node->shards, i);
    if (!node->failed)
        pr_bits_add_all(&s->covered, &node->shards);
}

static void ask(struct survey *s, const struct survey_node *only)
{
    for (struct survey_node *node = s->nodes; node < s->nodes + s->n; node++)
        node->due = only != NULL ? node == only : !node->asked && !node->failed;
    s->ask(s);
}

static const char *message_of(const json_t *error) { return pr_tree_text(json_object_get(error, "error"), "message"); }

/* Any other node would refuse it too. */
static bool is_final(unsigned status) { return status / 100 == 4 && status != 421; }

void sched_survey_take(struct survey *s, struct survey_node *node, const struct http_answer *a, bool reached)
{
    const struct merge *m = s->op->merge;
    const struct pr_tree_rows verbatim = {m->rows, PR_TREE_MEMBERS(m->key)};
    json_t *part = pr_tree_read_rows(pr_buf_slice(&a->body), m->verbatim ? &verbatim : NULL);
    sched_survey_note(s, node, a, reached && part != NULL);
    if (node->failed)
        pr_tree_put(s->errors, node->name, json_string(part == NULL ? "its answer is not JSON" : message_of(part)));
    if (a->status / 100 == 2 && part != NULL) {
        node->next = pr_arena_cstr(&s->arena, pr_slice_str(pr_tree_text(part, "next")));
        const json_t *rows = json_is_array(part) ? part : json_object_get(part, s->op->merge->rows);
        node->rows = json_array_size(rows);
        node->last_key = pr_arena_cstr(
            &s->arena, pr_slice_str(pr_tree_text(json_array_get(rows, node->rows - 1), s->op->merge->key)));
        if (s->of_followers != NULL && pr_bits_empty(&node->shards))
            pr_tree_put(s->of_followers, node->name, json_incref(part));
        else
            sched_merge_add(s->op->merge, &s->whole, node->name, json_incref(part));
    } else if (part != NULL && a->status != 421 &&
               (!is_final(s->refusal.status) || (node->self && is_final(a->status)))) {
        s->refusal.status = a->status;
        pr_buf_clear(&s->refusal.body);
        pr_buf_add(&s->refusal.body, pr_buf_slice(&a->body));
    }
    json_decref(part);
}

/* A change goes to the others only if this node has not refused it. A suspension is urgent, and goes to all at once. */
void sched_survey_ask(struct survey *s, struct survey_node *only)
{
    for (size_t i = 0; changes(s) && !s->urgent && i < s->n; i++)
        if (s->nodes[i].self)
            ask(s, &s->nodes[i]);
    if (!changes(s) || !is_final(s->refusal.status))
        ask(s, only);
}

json_t *sched_survey_rows(struct survey *s)
{
    sched_merge_finish(s->op->merge, s->whole);
    return json_object_get(s->whole, s->op->merge->rows);
}

/* ---- answering ---- */

static void put_missing(const struct survey *s, bool of_shards, json_t *answer)
{
    json_t *nodes = json_array(), *shards = json_array();
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].failed)
            (void)json_array_append_new(nodes, json_string(s->nodes[i].name));
    for (uint32_t i = s->begin; of_shards && i < s->end; i++)
        if (!pr_bits_has(&s->covered, i))
            (void)json_array_append_new(shards, json_integer(i));
    pr_tree_put(answer, "missing_nodes", nodes);
    pr_tree_put(answer, "missing_shards", shards);
    if (json_object_size(s->errors) > 0)
        pr_tree_put(answer, "node_errors", json_incref(s->errors));
}

void sched_survey_refuse_unplaced(struct pr_http_response *out)
{
    pr_http_error(out, 503, "starting",
                  "no node that was asked has a place in the cluster yet: see postrider cluster status");
}

/* What was not found may be in a shard that is missing. */
static void write_refusal(struct survey *s, struct pr_http_response *out)
{
    if (s->refusal.status == 0)
        sched_survey_refuse_unplaced(&s->refusal);
    json_t *error = pr_tree_parse(pr_buf_slice(&s->refusal.body));
    out->status = s->refusal.status;
    if (!is_final(out->status) || (out->status == 404 && !changes(s)))
        put_missing(s, s->op->scope == API_SHARDS, error);
    if (out->status == 404 && json_array_size(json_object_get(error, "missing_shards")) > 0)
        pr_tree_put(json_object_get(error, "error"), "message",
                    json_string("the result is unknown: nothing was found, but some shards do not answer"));
    pr_tree_write(error, &out->body);
    json_decref(error);
}

/* Takes the rows out of the answer, which has other members. */
static void write_verbatim(const char *name, json_t *answer, struct pr_buf *out)
{
    const json_t *rows = json_object_get(answer, name);
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY(name));
    for (size_t i = 0; i < json_array_size(rows); i++)
        pr_json(out, J_RAW(NULL, pr_tree_row_text(json_array_get(rows, i))));
    pr_json(out, J_CLOSE_ARRAY);
    (void)json_object_del(answer, name);
    size_t brace = out->len;
    pr_tree_write(answer, out);
    out->ptr[brace] = ',';
}

void sched_survey_run(struct survey *s, struct pr_http_response *out)
{
    if (s->op->walk != NULL)
        s->op->walk(s);
    else
        sched_survey_ask(s, NULL);
    if (s->whole == NULL || (s->end == 0 && !s->op->early)) {
        write_refusal(s, out);
        return;
    }
    put_missing(s, s->op->scope == API_SHARDS, s->whole);
    pr_tree_cut(sched_survey_rows(s), s->limit);
    if (s->op->merge->verbatim)
        write_verbatim(s->op->merge->rows, s->whole, &out->body);
    else
        pr_tree_write(s->whole, &out->body);
}
