/* Operations that do not simply put one question to all nodes: pages, rankings and positions. */
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/wire/cluster.h"
#include "common/wire/messages.h"
#include "scheduler/api/operations/survey.h"

enum { TOP_MAX = 10000, SPARE_ROWS = 100, NAMES_BYTES = 4000, HISTORY_ALL = 100000 };

static const char *last_text(const json_t *rows, const char *member)
{
    return pr_tree_text(json_array_get(rows, json_array_size(rows) - 1), member);
}

static void ask_with(struct survey *s, const char *parameter, const char *value)
{
    s->parameter = parameter;
    for (size_t i = 0; i < s->n; i++) {
        s->nodes[i].value = value;
        s->nodes[i].asked = false;
    }
    sched_survey_ask(s, NULL);
}

/* ---- messages ---- */

static size_t rows_up_to(const json_t *rows, struct api_cursor at)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    size_t i, n = 0;
    json_t *row;
    pr_wire_queue_id_format(at.shard, at.msg_id, id);
    json_array_foreach (rows, i, row)
        n += strcmp(pr_tree_text(row, "id"), id) <= 0;
    return n;
}

static struct survey_node *node_covering(struct survey *s, uint32_t shard)
{
    for (size_t i = 0; i < s->n; i++)
        if (!s->nodes[i].failed && pr_bits_has(&s->nodes[i].shards, shard))
            return &s->nodes[i];
    return NULL;
}

static void ask_for_shard(struct survey *s, uint32_t shard)
{
    uint64_t leader = s->leaders[shard];
    for (size_t i = 0; i < s->n; i++)
        if (!pr_bits_has(&s->covered, shard) && s->nodes[i].id == leader && !s->nodes[i].asked)
            sched_survey_ask(s, &s->nodes[i]);
    if (!pr_bits_has(&s->covered, shard))
        sched_survey_ask(s, NULL);
}

/* Goes from shard to shard until the page is full or a node has stopped. Returns the place up to which no row is left
 * out. */
static struct api_cursor fill_page(struct survey *s)
{
    struct api_cursor at = {.shard = s->begin}, stop;
    for (; at.shard < s->end && rows_up_to(json_object_get(s->whole, "messages"), at) < s->limit; at.shard++) {
        ask_for_shard(s, at.shard);
        const struct survey_node *node = node_covering(s, at.shard);
        if (node != NULL && sched_api_cursor_parse(node->next, &stop) == 0 && stop.shard <= at.shard)
            return stop.shard == at.shard ? stop : at;
    }
    return at;
}

/* Only the first page asks all nodes, for the total. So listing a long queue costs no more in a large cluster. */
void sched_walk_messages(struct survey *s)
{
    struct api_cursor at;
    bool continues = sched_api_cursor_parse(sched_survey_query(s, "cursor"), &at) == 0;
    s->begin = continues ? at.shard : 0;
    if (!continues || pr_bits_has(&s->covered, at.shard) || at.shard >= s->end)
        sched_survey_ask(s, NULL);
    at = fill_page(s);
    json_t *rows = sched_survey_rows(s);
    bool too_many = rows_up_to(rows, at) > s->limit;
    pr_tree_cut(rows, too_many ? s->limit : rows_up_to(rows, at));
    if (too_many)
        (void)!pr_wire_queue_id_parse(pr_slice_str(last_text(rows, "id")), &at.shard, &at.msg_id);
    pr_tree_put(s->whole, "next",
                at.shard >= s->end ? json_null() : json_sprintf("%u.%llx", at.shard, (unsigned long long)at.msg_id));
    if (continues) {
        (void)json_object_del(s->whole, "total");
        s->end = PR_MIN(s->end, at.shard + (at.msg_id != 0));
    }
}

/* ---- lists in the order of a name ---- */

/* complete_to: some node has left out the rows after this name; or NULL. */
static void end_page(struct survey *s, const char *member, const char *complete_to)
{
    json_t *rows = json_object_get(s->whole, s->op->merge->rows);
    pr_tree_sort(rows, pr_tree_by_members, member);
    pr_tree_cut(rows, s->limit);
    while (complete_to != NULL && strcmp(last_text(rows, member), complete_to) > 0)
        pr_tree_cut(rows, json_array_size(rows) - 1);
    bool is_last = complete_to == NULL && json_array_size(rows) < s->limit;
    pr_tree_put(s->whole, "next", is_last ? json_null() : json_string(last_text(rows, member)));
}

void sched_walk_notes(struct survey *s)
{
    sched_survey_ask(s, NULL);
    end_page(s, "key", NULL);
}

/* ---- the largest ---- */

/* One of the largest overall need not be among the largest on each node. */
static size_t top_of_nodes(const struct survey *s)
{
    return PR_MIN(s->limit + (s->n > 1 ? SPARE_ROWS : 1), s->limit > TOP_MAX ? s->limit : (size_t)TOP_MAX);
}

void sched_walk_largest(struct survey *s) { ask_with(s, "top", pr_arena_printf(&s->arena, "%zu", top_of_nodes(s))); }

/* Asks all nodes for the chosen destinations by name, so that their figures are whole. */
static void count_again(struct survey *s)
{
    json_t *first = s->whole, *rows = json_object_get(first, "destinations"), *row;
    struct pr_buf names = {0};
    size_t i;
    s->whole = json_pack("{s:[]}", "destinations");
    json_array_foreach (rows, i, row) {
        if (strchr(pr_tree_text(row, "destination"), ',') == NULL)
            pr_buf_printf(&names, "%s,", pr_tree_text(row, "destination"));
        if (names.len >= NAMES_BYTES || i + 1 == json_array_size(rows)) {
            ask_with(s, "names", pr_buf_cstr(&names));
            pr_buf_clear(&names);
        }
    }
    sched_merge_into(&(const struct merge){.rows = "destinations", .key = "destination"}, s->whole, first);
    json_decref(first);
    pr_buf_fini(&names);
}

/* Their rows are large, so the nodes share the limit, and memory does not grow with the cluster. */
void sched_walk_destinations(struct survey *s)
{
    bool pages = sched_survey_query(s, "cursor") != NULL;
    size_t each = PR_MIN(top_of_nodes(s), (pages ? s->limit : TOP_MAX) / s->n + 1);
    const char *cut_at = NULL;
    ask_with(s, "top", pr_arena_printf(&s->arena, "%zu", each));
    for (const struct survey_node *node = s->nodes; node < s->nodes + s->n; node++)
        if (node->rows >= each && (cut_at == NULL || strcmp(node->last_key, cut_at) < 0))
            cut_at = node->last_key;
    json_t *rows = sched_survey_rows(s);
    pr_tree_put(s->whole, "more", json_boolean(cut_at != NULL || json_array_size(rows) > s->limit));
    if (pages) {
        end_page(s, "destination", cut_at);
    } else if (cut_at != NULL && s->n > 1) {
        pr_tree_cut(rows, s->limit);
        count_again(s);
    }
}

/* Long answers are taken one at a time, so that memory does not grow with the cluster. */
void sched_walk_history(struct survey *s)
{
    for (size_t i = 0; sched_survey_query(s, "all") != NULL && i < s->n; i++) {
        s->limit = HISTORY_ALL;
        sched_survey_ask(s, &s->nodes[i]);
        pr_tree_cut(sched_survey_rows(s), s->limit);
    }
    sched_survey_ask(s, NULL);
}

/* ---- events ---- */

/* The position of the cluster is "MEMBER-POSITION_" for each node. A node's own has a number for every shard, mostly 0,
 * and a hundred of those would not fit into a request: ".z12" stands for twelve zeros. */
static void pack_position(uint64_t member, struct pr_slice position, struct pr_buf *out)
{
    unsigned zeros = 0;
    pr_buf_printf(out, "%llu-", (unsigned long long)member);
    pr_buf_add(out, pr_slice_cut(position, '.', &position));
    while (position.len > 0) {
        struct pr_slice number = pr_slice_cut(position, '.', &position);
        bool zero = pr_slice_eq_str(number, "0");
        if (!zero && zeros > 0)
            pr_buf_printf(out, ".z%u", zeros);
        if (!zero)
            pr_buf_printf(out, ".%.*s", PR_SLICE_ARG(number));
        zeros = zero ? zeros + 1 : 0;
    }
    pr_buf_char(out, '_');
}

static const char *unpack_position(struct pr_slice packed, struct pr_arena *arena)
{
    struct pr_buf text = {0};
    pr_buf_add(&text, pr_slice_cut(packed, '.', &packed));
    for (uint32_t shard = 0; packed.len > 0 && shard < WIRE_SHARDS_MAX;) {
        struct pr_slice number = pr_slice_cut(packed, '.', &packed);
        uint32_t times;
        bool zeros = pr_slice_starts(number, PR_SLICE_LIT("z")) &&
                     pr_parse_u32(pr_slice_from(number, 1), WIRE_SHARDS_MAX, &times) == 0;
        for (uint32_t until = shard + (zeros ? times : 1); shard < until; shard++) {
            pr_buf_char(&text, '.');
            pr_buf_add(&text, zeros ? PR_SLICE_LIT("0") : number);
        }
    }
    return pr_arena_take_cstr(arena, &text);
}

/* A node that the position does not name is followed from now on. */
static const char *position_of(struct survey *s, uint64_t member, const char *after)
{
    for (struct pr_slice rest = pr_slice_str(after), packed; rest.len > 0;) {
        uint64_t id;
        if (pr_parse_u64(pr_slice_cut(pr_slice_cut(rest, '_', &rest), '-', &packed), UINT64_MAX, &id) != 0 ||
            packed.ptr == NULL)
            return after; /* 0, or something that the nodes will refuse */
        if (id == member)
            return unpack_position(packed, &s->arena);
    }
    return "";
}

void sched_walk_events(struct survey *s)
{
    struct pr_buf next = {0};
    s->parameter = "after";
    for (size_t i = 0; i < s->n; i++)
        s->nodes[i].value = position_of(s, s->nodes[i].id, sched_survey_query(s, "after"));
    sched_survey_ask(s, NULL);
    for (size_t i = 0; i < s->n; i++)
        pack_position(s->nodes[i].id, pr_slice_str(s->nodes[i].next != NULL ? s->nodes[i].next : s->nodes[i].value),
                      &next);
    pr_tree_put(s->whole, "next", json_string(pr_buf_cstr(&next)));
    pr_buf_fini(&next);
}

/* ---- a change that may concern one shard only ---- */

/* No node covers a shard whose leader has changed meanwhile, but that shard may have confirmed the change. */
static void cover_if_confirmed(struct survey *s)
{
    if (!pr_tree_flag(s->whole, "everywhere"))
        return;
    if (pr_tree_number(s->whole, "changed") > 0) /* or clients would conclude that there was nothing to change */
        pr_tree_put(s->whole, "shards", json_integer(pr_tree_number(s->whole, "of")));
    for (uint32_t i = 0; i < s->end; i++)
        pr_bits_add(&s->covered, i);
}

void sched_walk_change(struct survey *s)
{
    s->urgent = true;
    sched_survey_ask(s, NULL);
    cover_if_confirmed(s);
    if (s->whole == NULL || pr_tree_number(s->whole, "shards") > 0)
        return;
    json_decref(s->whole);
    s->whole = NULL;
    if (s->refusal.status != 409 && s->refusal.status != 504)
        pr_http_error(&s->refusal, 503, "no_leader", "no affected shard has a leader at present: try again");
}

/* ---- suspensions and overrides ---- */

/* Every node lists all that it knows, but only leaders have confirmed that one has ended. */
void sched_walk_limits(struct survey *s)
{
    const char *node;
    json_t *part;
    s->of_followers = json_object();
    sched_survey_ask(s, NULL);
    bool complete = s->whole != NULL;
    for (uint32_t i = 0; i < s->end; i++)
        complete = complete && pr_bits_has(&s->covered, i);
    if (complete)
        return;
    json_object_foreach (s->of_followers, node, part)
        sched_merge_add(s->op->merge, &s->whole, node, json_incref(part));
}
