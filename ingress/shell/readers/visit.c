#include "ingress/shell/readers/visit.h"

#include "common/conf/feedback.h"
#include "common/delivery/feedback/unsubscribe.h"
#include "common/http/route.h"
#include "common/mail/suppression.h"
#include "common/notes/note_book.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/readers/page.h"
#include "ingress/shell/worker_internal.h"

struct reader {
    const struct visit *v;
    struct unsubscribe_wish link; /* its list is what the link leaves */
    bool shows_all;
    struct reader_page page;
    struct pr_arena arena;
};

/* Scanners and link shorteners may add parameters. */
static bool has_query(const struct reader *r, const char *query) { return pr_http_query(r->v->req, query + 1) != NULL; }

static void read_scope(struct reader *r)
{
    struct unsubscribe_wish *w = &r->link;
    r->shows_all = has_query(r, MAIL_LISTS_QUERY);
    if (has_query(r, MAIL_ALL_QUERY))
        w->list = PR_SLICE_LIT("");
    else if (has_query(r, MAIL_TAG_QUERY) && w->tags.len > 0 &&
             w->tags.len + strlen(MAIL_TAG_LIST) <= MAIL_SUPPRESS_NAME_MAX)
        w->list = pr_arena_format(&r->arena, MAIL_TAG_LIST "%.*s", PR_SLICE_ARG(w->tags));
}

/* Without an answer the page has no names, and still works. */
static void find_choices(struct reader *r)
{
    struct reader_page *p = &r->page;
    struct cust_object stored = {.kind = CUST_LIST};
    struct pr_slice name = pr_arena_format(&r->arena, "%.*s/", PR_SLICE_ARG(r->link.tenant));
    if (name.len <= CUST_NAME_MAX && ing_errand_object(r->v->worker, CUST_LIST, name, &r->arena, &stored) == CUST_FOUND)
        p->look = stored.as_list;
    size_t most = 2;
    for (size_t i = 0; i < p->look.others.len; i++)
        most += p->look.others.ptr[i] == '\n';
    p->choices = pr_arena_alloc(&r->arena, most * sizeof *p->choices);
    if (r->link.list.len > 0)
        p->choices[p->n++] = (struct reader_choice){PR_SLICE_LIT(READER_THIS), .list = r->link.list};
    for (struct pr_slice rest = p->look.others; rest.len > 0 && p->n + 1 <= most;) {
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest), label = pr_slice_cut(line, '\t', &line);
        bool is_public = pr_slice_cut(line, '\t', &line).len > 0;
        struct reader_choice c = {label, .list = label};
        c.title = pr_slice_cut(line, '\t', &c.description);
        if (pr_slice_ieq(label, r->link.list)) {
            p->choices[0].title = c.title;
            p->choices[0].description = c.description;
        } else if (is_public && r->shows_all) {
            p->choices[p->n++] = c;
        } else {
            p->has_more |= is_public;
        }
    }
    p->choices[p->n++] = (struct reader_choice){PR_SLICE_LIT(READER_ALL), .description = p->look.description};
}

static void find_states(struct reader *r)
{
    struct reader_page *p = &r->page;
    struct errand_note *notes = pr_arena_zalloc(&r->arena, p->n * sizeof *notes);
    for (size_t i = 0; i < p->n; i++) {
        const struct mail_suppress_query q = {r->link.address, r->link.tenant, p->choices[i].list,
                                              .class_ = MAIL_CLASS_BULK};
        struct pr_buf key = {0};
        if (!pr_mail_suppress_query_format(&q, PR_NOTE_KEY_MAX, &key))
            key.len = 1; /* nobody has such a note */
        notes[i].key = pr_arena_take(&r->arena, &key);
    }
    ing_errand_ask_notes(r->v->worker, notes, p->n, &r->arena);
    for (size_t i = 0; i < p->n; i++) {
        enum mail_cause cause = pr_mail_cause_named(notes[i].value);
        p->choices[i].left = pr_mail_cause_is_opt_out(cause);
        p->choices[i].final = cause == MAIL_CAUSE_COMPLAINT;
    }
}

static bool change(const struct reader *r, struct pr_slice list, bool leaves)
{
    const struct unsubscribe_wish *w = &r->link;
    char id[WIRE_QUEUE_ID_LEN + 1];
    struct visit_event e = {
        .heard = {.link_msg_id = w->msg_id, .class_ = w->class_, .tenant = w->tenant, .list = list}};
    if (leaves) {
        e.shard = w->shard;
        e.heard.kind = MAIL_EVENT_UNSUBSCRIBED;
        e.heard.msg_id = w->msg_id;
        e.heard.group = w->group;
        e.heard.recipient = w->address;
        e.heard.campaign = w->campaign;
    } else {
        e.heard.kind = MAIL_EVENT_UNSUPPRESSED;
        e.heard.quiet = true;
        e.heard.orcpt = w->address;
    }
    bool done = ing_visit_commit(r->v, &e, 1);
    pr_wire_queue_id_format(w->shard, w->msg_id, id);
    pr_info(r->v->shared->log, "unsubscribe",
            PR_S("result", !done    ? "unavailable"
                           : leaves ? "done"
                                    : "undone"),
            PR_S("about", id), PR_SL("to", w->address), PR_SL("tenant", w->tenant), PR_SL_IF("list", list));
    return done;
}

/* form: what one button sends. */
static enum im_unsubscribe press(struct reader *r, struct pr_slice form)
{
    struct reader_page *p = &r->page;
    struct pr_slice value, name = pr_slice_cut(form, '=', &value);
    bool leaves = pr_slice_eq_str(name, "leave");
    if (!leaves && !pr_slice_eq_str(name, "undo"))
        return IM_UNSUBSCRIBE_BAD_REQUEST;
    find_choices(r);
    struct reader_choice *c = p->choices, *all = &p->choices[p->n - 1];
    while (c <= all && !pr_slice_eq(c->value, value))
        c++;
    if (c > all)
        return IM_UNSUBSCRIBE_BAD_REQUEST;
    if (!change(r, c->list, leaves))
        return IM_UNSUBSCRIBE_UNAVAILABLE;
    find_states(r);
    c->final |= !leaves && c->left;
    c->left |= leaves;
    p->notice = leaves ? "done" : c->left ? NULL : "undone";
    p->is_done = leaves && (c == all || !r->shows_all);
    return leaves ? IM_UNSUBSCRIBE_DONE : IM_UNSUBSCRIBE_UNDONE;
}

static enum im_unsubscribe serve(struct reader *r)
{
    struct pr_buf text = {0};
    read_scope(r);
    r->page.address = r->link.address;
    r->page.sender = r->link.sender;
    if (!pr_slice_eq_str(pr_http_method(r->v->req), "POST")) {
        find_choices(r);
        find_states(r);
        return IM_UNSUBSCRIBE_PAGE;
    }
    pr_http_unescape(pr_http_body(r->v->req), &text);
    struct pr_slice form = pr_arena_take(&r->arena, &text);
    if (!pr_unsubscribe_is_asked(form))
        return press(r, form);
    r->page.notice = "done";
    return change(r, r->link.list, true) ? IM_UNSUBSCRIBE_DONE : IM_UNSUBSCRIBE_UNAVAILABLE;
}

void ing_reader_answer(const struct reader_page *page, unsigned status, struct pr_http_response *out)
{
    static const struct pr_http_header_line headers[] = {
        {"Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; img-src data:; form-action 'self'; "
                                    "frame-ancestors 'none'"},
        {"Referrer-Policy", "no-referrer"},
        {"X-Robots-Tag", "noindex"},
        {"Vary", "Accept-Language"},
        {NULL, NULL}};
    out->status = status;
    out->retry_after_s = status == 503 ? VISIT_RETRY_S : 0;
    out->content_type = "text/html; charset=utf-8";
    out->headers = headers;
    ing_reader_page(page, &out->body);
}

void ing_reader_visit(const struct visit *v, struct pr_http_response *out)
{
    static const struct {
        unsigned status;
        const char *notice;
    } failures[IM_UNSUBSCRIBE_UNDONE + 1] = {[IM_UNSUBSCRIBE_BAD_TOKEN] = {404, "bad_link"},
                                             [IM_UNSUBSCRIBE_BAD_REQUEST] = {400, "bad_request"},
                                             [IM_UNSUBSCRIBE_UNAVAILABLE] = {503, "unavailable"}};
    struct reader r = {v, .page.languages = pr_slice_str(pr_http_header(v->req, "Accept-Language"))};
    struct verp_rules rules;
    struct pr_buf room = {0};
    pr_config_verp_rules(v->config, &rules);
    bool valid = pr_unsubscribe_read(&rules.keys, pr_http_tail(v->req), &room, &r.link);
    enum im_unsubscribe result = valid ? serve(&r) : IM_UNSUBSCRIBE_BAD_TOKEN;
    if (failures[result].status != 0)
        r.page.notice = failures[result].notice;
    if (result == IM_UNSUBSCRIBE_BAD_REQUEST)
        r.page.n = 0;
    pr_metric_inc1(v->shared->metrics, IM_UNSUBSCRIBE, result);
    ing_reader_answer(&r.page, failures[result].status != 0 ? failures[result].status : 200, out);
    pr_buf_fini(&room);
    pr_arena_fini(&r.arena);
}

struct pr_slice ing_last_segment(const struct pr_http_request *req)
{
    const struct pr_slice path = pr_slice_cut(pr_http_target(req), '?', &(struct pr_slice){0});
    return pr_slice_from(path, pr_slice_rfind(path, '/') + 1);
}
