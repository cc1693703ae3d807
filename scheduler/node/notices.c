#include "scheduler/node/notices.h"

#include <string.h>

#include "common/base/alloc.h"
#include "scheduler/api/merge/merge.h"

static char *key_of(const json_t *problem)
{
    return pr_strdup_printf("%s %s", pr_tree_text(problem, "kind"), pr_tree_text(problem, "subject"));
}

/* Senders and other servers choose parts of the text. In a code block, and with Slack's three escapes, it can neither
 * mention anybody nor disguise a link. */
static void add_quoted(const char *text, struct pr_buf *out)
{
    for (; *text != '\0'; text++) {
        const char *escape = *text == '&'   ? "&amp;"
                             : *text == '<' ? "&lt;"
                             : *text == '>' ? "&gt;"
                             : *text == '`' ? "'"
                                            : NULL;
        pr_buf_add(out, escape != NULL ? pr_slice_str(escape) : pr_slice(text, 1));
    }
}

static json_t *body_of(json_t *problem, bool begun, const char *hostname)
{
    static const char *const members[] = {"subject", "text", "node", "runbook"};
    struct pr_buf text = {0};
    pr_buf_printf(&text, "%s: `%s` (Postrider on %s)\n```\n",
                  !begun                             ? "Resolved"
                  : pr_tree_flag(problem, "warning") ? "Warning"
                                                     : "Problem",
                  pr_tree_text(problem, "kind"), hostname);
    for (size_t i = 0; i < PR_ARRAY_LEN(members); i++) {
        const char *line = pr_tree_text(problem, members[i]);
        add_quoted(line, &text);
        pr_buf_str(&text, line[0] == '\0' ? "" : "\n");
    }
    json_t *body = json_pack("{s:s+, s:s, s:O}", "text", pr_buf_cstr(&text), "```", "state", begun ? "begun" : "ended",
                             "problem", problem);
    pr_buf_fini(&text);
    return body;
}

/* A problem has not ended just because the process that had it is down, or no longer leads a shard. */
static bool is_out_of_sight(const json_t *problem, const json_t *present, const json_t *status)
{
    struct pr_slice rest, machine = pr_slice_cut(pr_slice_str(pr_tree_text(problem, "node")), '/', &rest);
    char *node = pr_strdup_printf("node_down %.*s", PR_SLICE_ARG(machine));
    char *daemon = pr_strdup_printf("daemon_missing %s", pr_tree_text(problem, "role"));
    bool down = json_object_get(present, node) != NULL || json_object_get(present, daemon) != NULL;
    pr_free(node);
    pr_free(daemon);
    return down || (machine.len > 0 && json_array_size(json_object_get(status, "missing_shards")) > 0);
}

/* True: that state has lasted long enough. */
static bool add_time(struct notices *n, const char *key, const char *state, const struct notice_look *look)
{
    if (json_object_get(n->times, key) == NULL)
        pr_tree_put(n->times, key, json_object());
    json_t *times = json_object_get(n->times, key);
    uint64_t before_ms = (uint64_t)pr_tree_number(times, state);
    pr_tree_put(times, state, json_integer((json_int_t)before_ms + (json_int_t)look->elapsed_ms));
    return before_ms >= look->after_ms;
}

json_t *sched_notices_next(struct notices *n, const struct notice_look *look, const char *hostname)
{
    json_t *present = json_object(), *body = NULL, *p;
    const char *key;
    void *next;
    size_t i;
    json_array_foreach (look->problems, i, p) {
        char *own = key_of(p);
        if (json_object_get(present, own) == NULL || !pr_tree_flag(p, "warning"))
            (void)json_object_set(present, own, p);
        pr_free(own);
    }
    json_object_foreach (present, key, p) {
        const json_t *told = json_object_get(n->told, key);
        bool is_news = told == NULL || (pr_tree_flag(told, "warning") && !pr_tree_flag(p, "warning"));
        if (is_news && add_time(n, key, "present", look) && body == NULL)
            body = body_of(p, true, hostname);
        (void)json_object_del(json_object_get(n->times, key), "absent");
    }
    json_object_foreach (n->told, key, p) {
        bool absent = json_object_get(present, key) == NULL && !is_out_of_sight(p, present, look->status);
        if (absent && add_time(n, key, "absent", look) && body == NULL)
            body = body_of(p, false, hostname);
    }
    json_object_foreach_safe(n->times, next, key, p)
    {
        if (json_object_get(present, key) == NULL && json_object_get(n->told, key) == NULL &&
            add_time(n, key, "absent", look))
            (void)json_object_del(n->times, key);
    }
    json_decref(present);
    return body;
}

void sched_notices_sent(struct notices *n, const json_t *body)
{
    const json_t *problem = json_object_get(body, "problem");
    char *key = key_of(problem);
    (void)json_object_del(n->told, key);
    if (strcmp(pr_tree_text(body, "state"), "begun") == 0) {
        pr_tree_put(n->told, key, json_object());
        sched_merge_take(json_object_get(n->told, key), problem, "kind subject role node warning");
    }
    (void)json_object_del(n->times, key);
    pr_free(key);
}
