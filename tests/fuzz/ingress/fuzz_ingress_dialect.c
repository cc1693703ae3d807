/* What the client of a hosted service sends: a translation fails with a reason, or gives a request that the native
 * reader takes or refuses. The first line is "sendgrid" or "gzip" before a body; or "mailgun", "mime", "events" or
 * "fields" before lines of NAME=VALUE. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "ingress/dialects/gzip.h"
#include "ingress/dialects/mailgun/events.h"
#include "ingress/inject/inject_request.h"

enum { FIELDS_MAX = 100, SIZE_MOST = 1 << 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool load_template(struct inject_request *r, struct pr_slice label)
{
    (void)label;
    r->compose.html = PR_SLICE_LIT("{{#each n}}{{this}}{{/each}}{{m}} {{{unsubscribe}}}");
    return true;
}

static void compose(json_t *request)
{
    const struct inject_limits limits = {SIZE_MOST,       50,   100,           NULL, {86400000, 0},
                                         {1800000000000}, true, load_template, true};
    const struct inject_stamp stamp = {limits.now, PR_SLICE_LIT("1"), PR_SLICE_LIT("mx.example")};
    struct inject_request r;
    bool ok = ing_inject_read_tree(&r, &limits, json_incref(request));
    for (size_t i = 0; ok && i < r.n_messages; i++) {
        struct pr_buf content = {0};
        ok = ing_inject_check(&r, i) && ing_inject_render(&r, i, &stamp, &content);
        pr_assert(pr_slice_find(pr_buf_slice(&content), '\0') == SIZE_MAX);
        pr_buf_fini(&content);
    }
    pr_assert(ok || r.error.len > 0);
    ing_inject_request_fini(&r);
}

static void send_call(const struct ing_dialect *dialect, const struct ing_call *call)
{
    struct ing_translation t;
    struct pr_buf answer = {0};
    const char *name;
    json_t *value;
    ing_translation_init(&t);
    bool ok = dialect->translate(&t, call);
    pr_assert(ok || t.error.len > 0);
    if (ok)
        dialect->identify(&t, PR_SLICE_LIT("1"), PR_SLICE_LIT("mx.example"), &answer);
    if (ok && t.message.len == 0)
        compose(t.request);
    if (ok && t.message.len > 0)
        json_object_foreach (t.request, name, value)
            pr_assert(json_is_string(value));
    pr_buf_fini(&answer);
    ing_translation_fini(&t);
}

/* The value of "cursor" is one, and that of "answer" comes from the log. */
static void poll_events(const struct ing_field *fields, size_t n)
{
    struct ing_mailgun_poll poll;
    struct pr_buf out = {0};
    bool has_cursor = n > 0 && pr_slice_eq_str(fields[0].name, "cursor");
    bool has_answer = n > 0 && pr_slice_eq_str(fields[n - 1].name, "answer");
    if (ing_mailgun_poll_init(&poll, fields, n - has_answer, has_cursor ? fields[0].value : PR_SLICE_LIT(""))) {
        ing_mailgun_poll_target(&poll, &out);
        for (size_t i = 0; i < out.len; i++)
            pr_assert(out.ptr[i] > ' ');
        if (has_answer && ing_mailgun_poll_take(&poll, fields[n - 1].value))
            ing_mailgun_poll_answer(&poll, PR_SLICE_LIT("http://x"), &out);
    }
    ing_mailgun_poll_fini(&poll);
    pr_buf_fini(&out);
}

static void read_fields(const struct ing_field *fields, size_t n)
{
    struct ing_translation t;
    ing_translation_init(&t);
    for (size_t i = 0; i < n; i++)
        pr_assert(ing_dialect_read_field(&t, fields[i].name, fields[i].value) || t.error.len > 0);
    ing_translation_fini(&t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ing_field fields[FIELDS_MAX];
    struct ing_call call = {.fields = fields, .batch_max = 50};
    struct pr_buf content = {0};
    struct pr_slice kind = pr_slice_cut(pr_slice(data, size), '\n', &call.body);
    for (struct pr_slice rest = call.body; rest.len > 0 && call.n_fields < FIELDS_MAX; call.n_fields++) {
        struct ing_field *f = &fields[call.n_fields];
        *f = (struct ing_field){.filename = PR_SLICE_LIT("a.png")};
        f->name = pr_slice_cut(pr_slice_cut(rest, '\n', &rest), '=', &f->value);
    }
    call.complete = pr_slice_eq_str(kind, "mime");
    if (pr_slice_eq_str(kind, "gzip") && ing_gzip_size(call.body) <= SIZE_MOST)
        pr_assert(!ing_gzip_open(call.body, &content) || content.len == ing_gzip_size(call.body));
    else if (pr_slice_eq_str(kind, "events"))
        poll_events(fields, call.n_fields);
    else if (pr_slice_eq_str(kind, "fields"))
        read_fields(fields, call.n_fields);
    else
        send_call(pr_slice_eq_str(kind, "sendgrid") ? &ing_sendgrid : &ing_mailgun, &call);
    pr_buf_fini(&content);
    return 0;
}
