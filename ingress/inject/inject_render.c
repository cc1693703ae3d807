/* Writes the octets of each message of a request: replaces names by their values, then composes the message. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/mail/mime/mime.h"
#include "common/mail/text.h"
#include "ingress/inject/inject_members.h"

struct measure {
    struct inject_values *v;
    bool html, keeps;
};

/* In HTML a character may take six octets. */
static struct pr_slice measure_value(void *data, struct pr_slice name)
{
    const struct measure *m = data;
    struct pr_slice value = ing_inject_link_value(m->v, name);
    m->v->measured += value.len;
    for (size_t i = 0; m->html && i < value.len; i++)
        m->v->measured += strchr("&<>\"'", value.ptr[i]) != NULL ? 5 : 0;
    return m->keeps || value.ptr == NULL ? value : PR_SLICE_LIT("");
}

/* into NULL: only checks and measures the text. */
static int substitute(const struct inject_request *r, struct inject_values *v, bool html, struct pr_slice text,
                      struct pr_buf *into, struct pr_slice *ret_name)
{
    size_t max = r->limits.message_size_max;
    struct measure m = {v, html, .keeps = r->common != NULL};
    mail_value_fn find = into != NULL ? ing_inject_link_value : measure_value;
    void *data = into != NULL ? (void *)v : &m;
    if (r->common != NULL)
        return pr_mail_template_fill(html ? &r->common->html : &r->common->text, max, find, data, into, ret_name);
    struct pr_buf without_values = {0};
    int rc = pr_mail_substitute(text, html, max, find, data, into != NULL ? into : &without_values, ret_name);
    pr_buf_fini(&without_values);
    return rc;
}

/* One text with its substitutions. `into` holds the result until the message is written; NULL: it is not wanted. */
static bool fill(struct inject_request *r, struct inject_values *v, bool html, struct pr_slice *text, struct pr_buf *into)
{
    struct pr_slice name = {"", 0};
    v->measured += r->handlebars == NULL ? text->len : 0;
    if (text->ptr == NULL || (!r->templates && r->common == NULL))
        return true;
    int rc = 0;
    if (r->handlebars == NULL)
        rc = substitute(r, v, html, *text, into, &name);
    else if (!ing_inject_render_body(r, v, html, into))
        return false;
    if (into != NULL)
        *text = pr_slice(into->len == 0 ? "" : into->ptr, into->len);
    return ing_inject_filled(r, html ? "html" : "text", rc, name);
}

static size_t size_of(const struct inject_request *r, size_t bodies_bytes)
{
    return (size_t)PR_MIN((uint64_t)bodies_bytes + ing_inject_attachment_bytes(r), r->limits.message_size_max);
}

/* Mail programs sort by it, so scheduled mail has the time of its release. */
static pr_wall date_of(const struct inject_request *r, size_t i, const struct inject_stamp *stamp)
{
    return (pr_wall){PR_MAX(stamp->now.ms, ing_inject_timing(r, i)->release.ms)};
}

static void add_raw(const struct inject_request *r, const struct inject_stamp *stamp, struct pr_buf *out)
{
    struct mail_completion c = {.date = date_of(r, 0, stamp), .id = stamp->id, .hostname = stamp->hostname, .sender = r->sender};
    pr_mail_complete(&c, r->raw_seen, out);
    pr_buf_add(out, pr_buf_slice(&r->raw));
}

/* The same for all messages of a mailing, so that they differ less. It does not give away the id of the first. */
static struct pr_slice common_boundary(struct inject_common *common, struct pr_slice id)
{
    if (common->boundary[0] == '\0')
        (void)snprintf(common->boundary, sizeof common->boundary, "%016llx", (unsigned long long)pr_hash(id, 0));
    return pr_slice_str(common->boundary);
}

/* stamp NULL: only checks the values. */
static bool compose(struct inject_request *r, size_t i, const struct inject_stamp *stamp, struct pr_buf *out)
{
    struct pr_mail_compose c = r->compose;
    struct pr_arena header = {NULL, 0, 0};
    struct inject_values v = {r->messages[i].values, r->values, false, r->allow_missing, r, &r->messages[i], &header, 0, false, 0};
    struct inject_values in_body = v;
    in_body.link = r->has_link;
    struct pr_buf text = {NULL, 0, 0}, html = {NULL, 0, 0};
    bool kept = stamp != NULL;
    if (r->messages[i].own != NULL)
        ing_inject_apply_own(r->messages[i].own, &c, &header);
    if (r->fixed_subject)
        c.subject = r->compose.subject;
    bool ok = ing_inject_fill_header(r, &v, &c, &header) && fill(r, &in_body, false, &c.text, kept ? &text : NULL) &&
              fill(r, &in_body, true, &c.html, kept ? &html : NULL);
    ok = ok && (r->limits.links || !r->messages[i].has_link || ing_inject_refuse_dead_link(r));
    if (stamp == NULL)
        r->messages[i].size_bytes = size_of(r, in_body.measured);
    if (ok && stamp != NULL) {
        c.to = r->messages[i].to;
        c.date = date_of(r, i, stamp);
        c.id = stamp->id;
        c.hostname = stamp->hostname;
        c.encoded = r->common != NULL;
        if (r->common != NULL)
            c.boundary = common_boundary(r->common, stamp->id);
        pr_mail_compose(&c, out);
    }
    pr_arena_fini(&header);
    pr_buf_fini(&text);
    pr_buf_fini(&html);
    return ok;
}

static bool noted(struct inject_request *r, size_t i, bool ok)
{
    if (!ok && r->lenient)
        ing_inject_blame(r, &r->messages[i]);
    return ok;
}

static bool data_fits(struct inject_request *r, size_t i)
{
    struct mail_envelope unused;
    struct pr_buf room = {NULL, 0, 0};
    bool ok = ing_inject_data(r, i, &room, &unused);
    pr_buf_fini(&room);
    return ok;
}

bool ing_inject_check(struct inject_request *r, size_t i)
{
    return r->messages[i].fault.status == 0 && noted(r, i, r->raw.ptr != NULL || (compose(r, i, NULL, NULL) && data_fits(r, i)));
}

bool ing_inject_render(struct inject_request *r, size_t i, const struct inject_stamp *stamp, struct pr_buf *out)
{
    size_t start = out->len;
    if (r->messages[i].fault.status != 0)
        return false;
    if (r->raw.ptr != NULL)
        add_raw(r, stamp, out);
    else if (!compose(r, i, stamp, out))
        return noted(r, i, false);
    return noted(r, i, out->len - start <= r->limits.message_size_max ||
                       ing_inject_fail(r, 413, "the message is larger than %llu octets", (unsigned long long)r->limits.message_size_max));
}
