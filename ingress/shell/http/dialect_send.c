/* Mail in the dialect of a hosted service: the request is translated (ingress/dialects), and then takes the way of any
 * other. Such clients have one status for all recipients, and most try only once. */
#include "common/base/hex.h"
#include "common/json/read.h"
#include "common/json/tree.h"
#include "common/sys/clock.h"
#include "ingress/dialects/dialect.h"
#include "ingress/dialects/mailgun/form.h"
#include "ingress/inject/marks.h"
#include "ingress/shell/http/failed_batches.h"
#include "ingress/shell/http/inject_internal.h"

enum { ID_BYTES = 11 }; /* SendGrid's ids have 22 characters */
enum { REFUSED_VALUES_MAX = 100000 };

struct sending {
    struct delivery *d;
    const struct ing_dialect *dialect;
    struct ing_translation t;
    struct pr_arena arena;
    struct ing_form form;
    struct pr_buf key, answer;
    char id[2 * ID_BYTES + 1];
    struct open_batch batch; /* its key is zero if the request needs none */
};

enum ing_dialect_name ing_dialect_asked(const struct pr_http_request *req)
{
    struct pr_slice target = pr_http_target(req), scheme = pr_slice_str(pr_http_header(req, "Authorization"));
    enum ing_dialect_name asked = ING_DIALECT_NR;
#define MATCH(id, name, prefix, paths) asked = pr_slice_starts(target, PR_SLICE_LIT(prefix)) ? (id) : asked;
    ING_DIALECTS(MATCH)
    if (asked != ING_MAILGUN)
        return asked;
    /* SendGrid's other calls share Mailgun's prefix, but Mailgun's paths go on with a domain. */
    struct pr_slice rest, segment = pr_slice_cut(pr_slice_from(target, strlen("/v3/")), '/', &rest);
    bool has_domain = pr_slice_find(segment, '.') != SIZE_MAX || pr_slice_starts(rest, PR_SLICE_LIT("messages"));
    return !has_domain && pr_slice_istarts(scheme, PR_SLICE_LIT("Bearer")) ? ING_SENDGRID : ING_MAILGUN;
}

bool ing_dialect_is_on(const struct pr_config *c, enum ing_dialect_name dialect, struct pr_http_response *out)
{
    if (!ing_speaks(c, dialect))
        pr_http_error(out, 404, "not_found", "this API is switched off: the operator can add %s to ingress.dialects",
                      ing_dialect_names[dialect]);
    return ing_speaks(c, dialect);
}

void ing_dialect_shape_error(const struct pr_http_request *req, struct pr_http_response *out)
{
    enum ing_dialect_name dialect = ing_dialect_asked(req);
    json_t *body = dialect == ING_DIALECT_NR ? NULL : pr_tree_parse(pr_buf_slice(&out->body));
    struct pr_slice text = pr_slice_str(pr_tree_text(json_object_get(body, "error"), "message"));
    if (text.len > 0) {
        text = pr_slice_head(text, pr_slice_find_slice(text, PR_SLICE_LIT(INJECT_STREAM_HINT)));
        out->status = out->status == 422 ? 400 : out->status;
        pr_buf_clear(&out->body);
        ing_dialects[dialect]->write_error(out->status == 401 ? PR_SLICE_LIT("the API key is missing or wrong") : text,
                                           &out->body);
    }
    json_decref(body);
}

/* ---- reading ---- */

static bool translate(struct sending *s, const struct pr_http_request *req, struct pr_slice body,
                      struct pr_http_response *out)
{
    struct pr_slice encoding = pr_slice_str(pr_http_header(req, "Content-Encoding"));
    bool zipped = pr_slice_ieq_str(encoding, "gzip");
    const char *fault = NULL;
    if (!ing_inject_take_body(s->d, &body, zipped, out))
        return false;
    if (!zipped && encoding.len > 0 && !pr_slice_ieq_str(encoding, "identity"))
        fault = "the body must be plain, or one gzip file";
    if (fault == NULL && s->dialect->takes_form)
        fault = ing_form_read(&s->form, pr_http_target(req), pr_slice_str(pr_http_header(req, "Content-Type")), body);
    const struct ing_call call = {body, s->form.fields, s->form.n, s->d->policy->config->ingress.recipients_max,
                                  pr_slice_iends(pr_http_path(req), PR_SLICE_LIT(".mime"))};
    if (fault == NULL && !s->dialect->translate(&s->t, &call))
        fault = pr_buf_cstr(&s->t.error);
    for (size_t i = 0; i < s->form.n; i++)
        ing_inject_note_field(s->d, s->form.fields[i].name, s->form.fields[i].value);
    if (fault != NULL && !s->dialect->takes_form)
        s->d->addressed = pr_tree_read_limited(body, JSON_ALLOW_NUL, REFUSED_VALUES_MAX, NULL);
    if (fault != NULL)
        pr_http_error(out, 400, "invalid", "%s", fault);
    return fault == NULL;
}

static bool read_native(struct sending *s)
{
    const struct inject_limits limits = ing_inject_limits(s->d);
    struct inject_param *params = pr_arena_alloc(&s->arena, json_object_size(s->t.request) * sizeof *params);
    size_t n = 0;
    const char *name;
    json_t *value;
    if (s->t.message.len == 0)
        return ing_inject_read_tree(&s->d->request, &limits, json_incref(s->t.request));
    json_object_foreach (s->t.request, name, value)
        params[n++] = (struct inject_param){name, json_string_value(value)};
    return ing_inject_read_raw(&s->d->request, &limits, pr_buf_slice(&s->t.message), params, n);
}

/* ---- repeats ---- */

static bool derive(const struct sending *s, struct pr_slice text, uint64_t n, void *ret, size_t len)
{
    unsigned char hash[PR_TOKEN_HASH_LEN] = {0};
    bool ok = pr_token_derive(s->d->token, text, n, hash);
    memcpy(ret, hash, len);
    return ok;
}

/* The id is the same for a repeat, but not for the same key on another day:
 * mailbox providers drop a message whose Message-ID they have seen. */
static void choose_key(struct sending *s, struct inject_manner *m)
{
    struct delivery *d = s->d;
    unsigned char hash[PR_TOKEN_HASH_LEN], id[ID_BYTES];
    struct pr_buf text = {0};
    pr_random_bytes(id, sizeof id);
    m->by_address = s->t.mailing.len > 0;
    m->has_own_key = d->key.len > 0 && !m->by_address;
    if (d->key.len > 0 || s->t.batch || m->by_address) {
        ing_dialect_add_value(m->by_address ? NULL : s->t.request, &text);
        pr_buf_add(&text, s->t.mailing);
        (void)derive(s, pr_buf_slice(&text), 0, hash, sizeof hash);
        memcpy(&m->fingerprint, hash, sizeof m->fingerprint);
        m->fingerprint |= 1;
        pr_hex_encode(pr_slice(hash, sizeof hash), &s->key);
        if (d->key.len == 0 && !m->by_address) {
            s->batch.key.request = m->fingerprint;
            ing_batch_begin(d->in, &s->batch);
            d->key = pr_slice_str(s->batch.key.text);
        }
        d->key = d->key.len > 0 && !m->by_address ? d->key : pr_buf_slice(&s->key);
        uint64_t first_ms = pr_clock_now().wall.ms - ing_inject_key_age(d);
        bool unique = m->by_address || s->batch.key.request != 0;
        (void)derive(s, d->key, UINT64_MAX - 1 - (unique ? 0 : first_ms / WIRE_KEY_MAILING_MS), id, sizeof id);
    }
    pr_hex_write(id, sizeof id, s->id);
    pr_buf_fini(&text);
}

/* ---- the answer ---- */

static void answer(struct sending *s, struct pr_http_response *out)
{
    const struct inject_results *all = &s->d->results;
    if (out->status >= 400)
        return;
    if (all->refused > 0 && !s->d->admitted) { /* or events tell of them */
        pr_http_error(out, 400, "partial", "%zu of %zu messages were refused, and the others are queued: %.*s",
                      all->refused, all->refused + all->accepted, PR_SLICE_ARG(pr_buf_slice(&all->text)));
        return;
    }
    out->status = s->t.test ? s->dialect->test_status : s->dialect->status;
    pr_buf_clear(&out->body);
    pr_buf_add(&out->body, pr_buf_slice(&s->answer));
    out->content_type = s->answer.len == 0 ? "text/plain" : NULL;
    out->mark = s->dialect->id_field;
    memcpy(out->mark_value, s->id, sizeof s->id);
}

void ing_dialect_send(struct delivery *d, const struct pr_http_request *req, struct pr_slice body, pr_mono until,
                      struct pr_http_response *out)
{
    struct sending s = {.d = d, .dialect = ing_dialects[ing_dialect_asked(req)]};
    struct inject_manner manner = {.until = until, .translation = &s.t};
    s.batch = (struct open_batch){.http = req, .arrived = {until.ms - INJECT_WAIT_MS}};
    ing_translation_init(&s.t);
    ing_inject_pace(d->use);
    if (ing_inject_read_key(d, req, out) && translate(&s, req, body, out)) {
        manner.test = s.t.test;
        choose_key(&s, &manner);
        s.dialect->identify(&s.t, pr_slice_str(s.id), pr_slice_str(d->policy->config->hostname), &s.answer);
        d->manner = &manner;
        if (!read_native(&s))
            ing_inject_say_error(&d->request, out);
        else if (ing_inject_open(d, out))
            ing_inject_deliver(d, out);
        answer(&s, out);
        if (s.batch.key.request != 0)
            ing_batch_end(d->in, &s.batch, d->results.stored, out->status >= 400);
    }
    ing_inject_record_refused(d, out);
    ing_inject_close(d);
    ing_inject_request_fini(&d->request);
    d->manner = NULL;
    ing_translation_fini(&s.t);
    pr_arena_fini(&s.arena);
    ing_form_fini(&s.form);
    pr_buf_fini(&s.key);
    pr_buf_fini(&s.answer);
}
