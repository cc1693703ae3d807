/* The reader's copy of a letter in her browser. The sandbox gives its HTML an origin of its own, and no scripts. */
#include "common/base/hex.h"
#include "common/conf/feedback.h"
#include "common/delivery/feedback/unsubscribe.h"
#include "common/http/route.h"
#include "common/json/tree.h"
#include "common/mail/mime/filler.h"
#include "common/mail/options.h"
#include "common/sys/clock.h"
#include "ingress/shell/http/ask_scheduler.h"
#include "ingress/shell/readers/page.h"
#include "ingress/shell/readers/visit.h"

enum { PATIENCE_MS = 10000, CONNECT_MS = 1000, ANSWER_MAX = 128 << 20 };

static void replace(struct pr_buf *text, struct pr_slice placeholder, struct pr_slice link)
{
    struct pr_buf filled = {0};
    struct pr_slice rest = pr_buf_slice(text);
    for (size_t n = 0, at;
         placeholder.len > 0 && n < MAIL_FILLINGS_MAX && (at = pr_slice_find_slice(rest, placeholder)) != SIZE_MAX;
         n++) {
        pr_buf_add(&filled, pr_slice_head(rest, at));
        pr_buf_add(&filled, link);
        rest = pr_slice_from(rest, at + placeholder.len);
    }
    pr_buf_add(&filled, rest);
    pr_buf_fini(text);
    *text = filled;
}

static void show(const struct visit *v, const struct feedback_keys *keys, struct unsubscribe_wish w,
                 const json_t *letter, struct pr_http_response *out)
{
    static const struct pr_http_header_line headers[] = {
        {"Content-Security-Policy",
         "sandbox allow-popups allow-popups-to-escape-sandbox; default-src 'none'; img-src http: https: data:; "
         "style-src 'unsafe-inline' https:; font-src https: data:; form-action 'none'; frame-ancestors 'none'"},
        {"Referrer-Policy", "no-referrer"},
        {"X-Robots-Tag", "noindex"},
        {NULL, NULL}};
    const struct pr_slice url = pr_slice_str(v->config->feedback.unsubscribe.url),
                          html = pr_slice_str(pr_tree_text(letter, "html"));
    struct pr_buf link = {0};
    out->headers = headers;
    out->content_type = html.len > 0 ? "text/html; charset=utf-8" : "text/plain; charset=utf-8";
    pr_buf_add(&out->body, html.len > 0 ? html : pr_slice_str(pr_tree_text(letter, "text")));
    if (pr_view_link(keys, &w, url, &link))
        replace(&out->body, PR_SLICE_LIT(MAIL_VIEW_PLACEHOLDER), pr_buf_slice(&link));
    pr_buf_clear(&link);
    w.campaign = w.tags = PR_SLICE_LIT("");
    if (pr_unsubscribe_link(keys, &w, url, &link))
        replace(&out->body, pr_slice_str(pr_tree_text(letter, "unsubscribe_placeholder")), pr_buf_slice(&link));
    pr_buf_fini(&link);
}

/* The status of the answer, or 0. */
static unsigned fetch(const struct visit *v, const struct unsubscribe_wish *w, json_t **ret)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    struct pr_buf target = {0};
    pr_wire_queue_id_format(w->shard, w->msg_id, id);
    pr_buf_printf(&target, "/api/v2/copies/%s.", id);
    pr_hex_encode(w->campaign, &target);
    struct scheduler_call a = {v->shared, v->config,
                               .call = {.method = PR_SLICE_LIT("GET"),
                                        .target = pr_buf_slice(&target),
                                        .deadline_ms = pr_clock_now().mono.ms + PATIENCE_MS,
                                        .connect_ms = CONNECT_MS,
                                        .body_max = ANSWER_MAX}};
    ing_ask_scheduler(&a);
    *ret = a.answer.status == 200 ? pr_tree_parse(pr_buf_slice(&a.answer.body)) : NULL;
    pr_buf_fini(&a.answer.body);
    pr_buf_fini(&target);
    return a.answer.status;
}

void ing_reader_copy(const struct visit *v, struct pr_http_response *out)
{
    struct verp_rules rules;
    struct unsubscribe_wish w = {0};
    struct pr_buf room = {0};
    json_t *letter = NULL;
    pr_config_verp_rules(v->config, &rules);
    const bool valid =
        pr_view_read(&rules.keys, pr_slice_from(ing_last_segment(v->req), strlen(VIEW_LINK_PREFIX)), &room, &w);
    const unsigned status = valid ? fetch(v, &w, &letter) : 404;
    if (letter != NULL) {
        show(v, &rules.keys, w, letter, out);
    } else {
        const struct reader_page page = {pr_slice_str(pr_http_header(v->req, "Accept-Language")),
                                         .sender = valid ? w.sender : PR_SLICE_LIT(""),
                                         .notice = !valid          ? "bad_link"
                                                   : status == 404 ? "gone"
                                                                   : "unavailable"};
        ing_reader_answer(&page, status == 404 ? 404 : 503, out);
    }
    json_decref(letter);
    pr_buf_fini(&room);
}
