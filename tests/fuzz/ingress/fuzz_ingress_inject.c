/* What an application posts: whatever it says, a message that is made has the fields that we meant, in lines that may travel.
 * The first line is "json", "lines" for a stream, or "raw FROM TO" for a message as it is. */
#include <stddef.h>
#include <stdint.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/address.h"
#include "common/mail/sender_data.h"
#include "common/mail/text.h"
#include "ingress/inject/inject_lines.h"
#include "ingress/inject/metadata.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Of a message that came whole the lines may be long: the deliverer re-encodes them for hosts that want it. */
static void check_lines(struct pr_slice text, bool composed, bool ascii)
{
    while (text.len > 0) {
        size_t end = pr_slice_find(text, '\n');
        pr_assert(end != SIZE_MAX && end > 0 && (!composed || end <= 999) && text.ptr[end - 1] == '\r');
        for (size_t i = 0; i + 1 < end; i++)
            pr_assert(text.ptr[i] != '\r' && text.ptr[i] != '\0' && (!ascii || (unsigned char)text.ptr[i] < 0x80));
        text = pr_slice_from(text, end + 1);
    }
}

static bool is_ours(const struct inject_request *r, struct pr_slice name)
{
    static const char *const ours[] = {"From", "Reply-To", "To", "Cc", "Subject", "Date", "Message-ID", "MIME-Version",
                                       "Content-Type", "Content-Transfer-Encoding"};
    for (size_t i = 0; i < PR_ARRAY_LEN(ours); i++)
        if (pr_slice_eq_str(name, ours[i]))
            return true;
    for (size_t i = 0; i < r->compose.n_extras; i++)
        if (pr_slice_eq(name, r->compose.extras[i].name))
            return true;
    return false;
}

/* No value has become a field, or the end of the header. */
static void check_header(const struct inject_request *r, struct pr_slice text)
{
    unsigned types = 0;
    while (!pr_slice_starts(text, PR_SLICE_LIT("\r\n"))) {
        size_t end = pr_slice_find(text, '\n');
        pr_assert(end != SIZE_MAX);
        struct pr_slice rest, name = pr_slice_cut(pr_slice_head(text, end), ':', &rest);
        if (text.ptr[0] != ' ' && text.ptr[0] != '\t') {
            pr_assert(rest.ptr != NULL && is_ours(r, name));
            types += pr_slice_eq_str(name, "Content-Type");
        }
        text = pr_slice_from(text, end + 1);
    }
    pr_assert(types == 1);
}

static void check_addresses(const struct inject_request *r, const struct inject_message *m)
{
    struct mail_address a;
    struct pr_slice rest;
    pr_assert(m->n_rcpts > 0 || m->fault.text.len > 0);
    for (size_t i = 0; i < m->n_rcpts; i++)
        pr_assert(pr_mail_address_parse(m->rcpts[i].address,
                                        MAIL_ADDRESS_BARE | (r->utf8 || m->utf8 ? MAIL_ADDRESS_ALLOW_UTF8 : 0), &a, &rest) == 0);
}

/* Events take metadata as it is, and it must survive a header field. */
static void check_data(struct inject_request *r, size_t i)
{
    struct mail_envelope e = {0};
    struct pr_buf room = {0}, again = {0};
    pr_assert(ing_inject_data(r, i, &room, &e));
    pr_assert(e.data.metadata.len <= MAIL_METADATA_MAX && pr_mail_text_valid(e.data.metadata) && pr_mail_text_valid(e.data.tags));
    pr_assert(ing_metadata_read(e.data.metadata, &again) == NULL);
    pr_buf_fini(&room);
    pr_buf_fini(&again);
}

static void render_all(struct inject_request *r)
{
    struct inject_stamp stamp = {{0}, PR_SLICE_LIT("0123456789abcdef"), PR_SLICE_LIT("mx.example")};
    for (size_t i = 0; i < r->n_messages && i < 4; i++) {
        struct pr_buf out = {NULL, 0, 0};
        bool complete = ing_inject_check(r, i);
        bool made = ing_inject_render(r, i, &stamp, &out);
        pr_assert(complete || !made);
        pr_assert(!r->lenient || made == (r->messages[i].fault.status == 0));
        check_addresses(r, &r->messages[i]);
        if (made) {
            check_data(r, i);
            bool ascii = r->raw.ptr == NULL && !r->utf8 && !r->messages[i].utf8;
            for (size_t k = 0; k < r->compose.n_attachments; k++)
                ascii = ascii && !pr_mail_attached_as_is(&r->compose.attachments[k]);
            check_lines(pr_buf_slice(&out), r->raw.ptr == NULL, ascii);
            if (r->raw.ptr == NULL)
                check_header(r, pr_buf_slice(&out));
        }
        pr_buf_fini(&out);
    }
}

static uint64_t take_batch(struct inject_lines *l, uint64_t sum)
{
    struct inject_request *r = l->request;
    render_all(r);
    for (size_t i = 0; i < r->n_messages; i++)
        sum = pr_hash(r->messages[i].n_rcpts > 0 ? r->messages[i].rcpts[0].address : r->messages[i].fault.text, sum + r->messages[i].line);
    ing_inject_lines_clear(l);
    return sum;
}

/* Returns a hash of what was read. */
static uint64_t read_lines(const struct inject_limits *limits, struct pr_slice body, size_t piece_max)
{
    struct inject_request r;
    struct inject_lines l;
    enum inject_step step = INJECT_MORE;
    uint64_t sum = 0;
    ing_inject_lines_init(&l, &r, limits, 4000);
    for (bool last = false; !last && step != INJECT_FAILED;) {
        last = body.len == 0;
        struct pr_slice piece = last ? PR_SLICE_LIT("\n") : pr_slice_head(body, piece_max);
        body = pr_slice_from(body, last ? 0 : piece.len);
        while (piece.len > 0 && step != INJECT_FAILED)
            if ((step = ing_inject_lines_read(&l, &piece)) == INJECT_FULL)
                sum = take_batch(&l, sum);
    }
    pr_assert(step != INJECT_FAILED || (r.status >= 400 && r.error.len > 0));
    sum = step == INJECT_FAILED ? pr_hash(pr_buf_slice(&r.error), 0) : take_batch(&l, sum);
    ing_inject_lines_fini(&l);
    return sum;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mail_mark_fields fields = {.n = 0};
    const struct inject_limits limits = {1 << 20, 50, 100, &fields, {86400000, 0}, {1800000000000}, true, NULL, true};
    pr_mail_mark_fields_add(&fields, MAIL_FIELD_METADATA, PR_SLICE_LIT("X-M"));
    pr_mail_mark_fields_add(&fields, MAIL_MARK_CAMPAIGN, PR_SLICE_LIT("X-Job"));
    struct inject_request r;
    struct pr_slice body, line = pr_slice_cut(pr_slice(data, size), '\n', &body);
    bool ok;
    if (pr_slice_eq_str(line, "lines")) {
        pr_assert(read_lines(&limits, body, SIZE_MAX) == read_lines(&limits, body, 1));
        return 0;
    }
    if (pr_slice_starts(line, PR_SLICE_LIT("raw "))) {
        struct pr_slice to, from = pr_slice_cut(pr_slice_from(line, 4), ' ', &to);
        char *f = pr_strndup(from.ptr, from.len), *t = pr_strndup(to.ptr == NULL ? "" : to.ptr, to.len);
        const struct inject_param query[] = {{"from", f}, {"to", t}};
        ok = ing_inject_read_raw(&r, &limits, body, query, 2);
        pr_free(f);
        pr_free(t);
    } else {
        ok = ing_inject_read_json(&r, &limits, body);
    }
    if (ok)
        render_all(&r);
    else
        pr_assert(r.status >= 400 && r.error.len > 0);
    ing_inject_request_fini(&r);
    return 0;
}
