/* Writes the octets of each message of a request: replaces names by their values, then composes the message. */
#include "common/base/alloc.h"
#include "common/mail/mime/mime.h"
#include "common/mail/text.h"
#include "ingress/inject/inject_members.h"

struct values {
    const json_t *own, *common;
};

static struct pr_slice find_value(void *data, struct pr_slice name)
{
    const struct values *v = data;
    const json_t *found = json_object_getn(v->own, name.ptr, name.len);
    if (!json_is_string(found))
        found = json_object_getn(v->common, name.ptr, name.len);
    return !json_is_string(found) ? pr_slice(NULL, 0) : inject_text_of(found);
}

/* One text with its substitutions. `into` holds the result until the message is written. */
static bool fill(struct inject_request *r, struct values *v, const char *where, bool html, struct pr_slice *text, struct pr_buf *into)
{
    struct pr_slice name = {"", 0};
    if (text->ptr == NULL || !r->templates)
        return true;
    int rc = pr_mail_substitute(*text, html, r->limits.message_size_max, find_value, v, into, &name);
    if (rc == PR_ENOTFOUND)
        return ing_inject_fail(r, 422, "%s: there is no substitution for {{%.*s}}", where, (int)PR_MIN(name.len, (size_t)80), name.ptr);
    if (rc != 0)
        return ing_inject_fail(r, 413, "%s is too large", where);
    *text = pr_slice(into->len == 0 ? "" : into->ptr, into->len);
    return true;
}

static void add_raw(const struct inject_request *r, const struct inject_stamp *stamp, struct pr_buf *out)
{
    struct mail_completion c = {.date = stamp->now, .id = stamp->id, .hostname = stamp->hostname, .sender = r->sender};
    pr_mail_complete(&c, r->raw_seen, out);
    pr_buf_add(out, pr_buf_slice(&r->raw));
}

/* Subject, text and HTML of message i with its values, in the three buffers. */
static bool fill_all(struct inject_request *r, size_t i, struct pr_mail_compose *c, struct pr_buf into[3])
{
    struct values v = {r->messages[i].values, r->values};
    return fill(r, &v, "subject", false, &c->subject, &into[0]) &&
           (pr_mail_text_valid(c->subject) ||
            ing_inject_fail(r, 422,
                            "subject: a substitution brings a line end, or another control character, into it")) &&
           fill(r, &v, "text", false, &c->text, &into[1]) && fill(r, &v, "html", true, &c->html, &into[2]);
}

static void free_all(struct pr_buf into[3])
{
    for (size_t i = 0; i < 3; i++)
        pr_buf_fini(&into[i]);
}

bool ing_inject_check(struct inject_request *r, size_t i)
{
    struct pr_mail_compose c = r->compose;
    struct pr_buf into[3] = {{NULL, 0, 0}};
    bool ok = r->raw.ptr != NULL || fill_all(r, i, &c, into);
    free_all(into);
    return ok;
}

bool ing_inject_render(struct inject_request *r, size_t i, const struct inject_stamp *stamp, struct pr_buf *out)
{
    struct pr_mail_compose c = r->compose;
    struct pr_buf into[3] = {{NULL, 0, 0}};
    size_t start = out->len;
    if (r->raw.ptr != NULL) {
        add_raw(r, stamp, out);
    } else {
        bool ok = fill_all(r, i, &c, into);
        c.to = r->messages[i].to;
        c.date = stamp->now;
        c.id = stamp->id;
        c.hostname = stamp->hostname;
        if (ok)
            pr_mail_compose(&c, out);
        free_all(into);
        if (!ok)
            return false;
    }
    return out->len - start <= r->limits.message_size_max ||
           ing_inject_fail(r, 413, "the message is larger than %llu octets", (unsigned long long)r->limits.message_size_max);
}
