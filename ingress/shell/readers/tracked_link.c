/* A tracked link or picture. The answer needs only the keys; the event follows later. */
#include "common/conf/feedback.h"
#include "common/delivery/feedback/tracking.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "ingress/shell/readers/outbox.h"
#include "ingress/shell/readers/page.h"
#include "ingress/shell/readers/visit.h"

enum { PROBLEM_MS = 600000 };

static void record(const struct visit *v, struct outbox *outbox, struct tracked_mail mail, struct pr_slice target)
{
    const struct pr_slice purpose = pr_slice_str(pr_http_header(v->req, "Sec-Purpose"));
    const unsigned machine =
        pr_tracking_machine(pr_http_method(v->req), pr_slice_str(pr_http_header(v->req, "User-Agent")),
                            pr_slice_starts(purpose, PR_SLICE_LIT("prefetch")));
    const struct mail_heard h = {target.len > 0 ? MAIL_EVENT_CLICKED : MAIL_EVENT_OPENED,
                                 .msg_id = mail.msg_id,
                                 .group = mail.group,
                                 .time_ms = pr_clock_now().wall.ms,
                                 .code = (uint16_t)machine,
                                 .diagnostic = target};
    if (pr_config_events_on(v->config) && !ing_outbox_add(outbox, mail.shard, &h))
        pr_problem(v->shared->log, PR_PROBLEM_TRACKING_UNAVAILABLE, PR_SLICE_LIT("ingress"), PROBLEM_MS,
                   "Opens and clicks are not recorded, because the queue does not take them. The links still work.");
}

void ing_reader_tracked_link(const struct visit *v, struct outbox *outbox, struct pr_http_response *out)
{
    static const char gif[] = "GIF89a\1\0\1\0\x80\0\0\0\0\0\0\0\0!\xf9\4\1\0\0\0\0,\0\0\0\0\1\0\1\0\0\2\2D\1\0;";
    static const struct pr_http_header_line headers[] = {
        {"Referrer-Policy", "no-referrer"}, {"X-Robots-Tag", "noindex"}, {NULL, NULL}};
    const struct pr_slice segment = ing_last_segment(v->req);
    struct verp_rules rules;
    struct tracked_mail mail;
    struct pr_buf target = {0};
    pr_config_verp_rules(v->config, &rules);
    const enum tracking_proof proof = pr_tracking_read(&rules.keys, segment, &mail, &target);
    if (proof == TRACKING_PROVEN)
        record(v, outbox, mail, pr_buf_slice(&target));
    if (segment.ptr[0] == 'o') {
        out->content_type = "image/gif";
        pr_buf_add(&out->body, PR_SLICE_LIT(gif));
    } else if (proof == TRACKING_PROVEN) {
        out->headers = headers;
        pr_http_redirect(v->req, pr_buf_slice(&target), out);
    } else {
        const struct reader_page page = {pr_slice_str(pr_http_header(v->req, "Accept-Language")),
                                         .target = pr_buf_slice(&target),
                                         .notice = proof == TRACKING_UNPROVEN ? "unproven" : "bad_link"};
        ing_reader_answer(&page, 404, out);
    }
    pr_buf_fini(&target);
}
