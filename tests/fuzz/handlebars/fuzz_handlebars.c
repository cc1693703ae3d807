/* The first line has the values as JSON, and the rest is the template. An error names its place, the output is bounded,
 * and the pieces that a mailing encodes ahead decode to the plain result. */
#include "common/base/assert.h"
#include "common/handlebars/handlebars.h"
#include "common/mail/mime/mime.h"
#include "common/mail/mime/template.h"

enum { OUTPUT_MAX = 1 << 16 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct mailing {
    struct hb_template template;
    struct pr_arena arena;
    struct pr_buf pending, encoded;
};

static void on_text(void *data, size_t index, struct pr_slice text)
{
    struct mailing *m = data;
    const struct mail_piece piece = pr_mail_piece_make(text, &m->arena);
    pr_assert(index < m->template.n_texts);
    pr_mail_piece_add(&piece, &m->pending, &m->encoded);
}

static struct pr_slice decode(struct pr_buf *text)
{
    size_t n = 0;
    for (size_t i = 0; i < text->len; i++) {
        uint64_t octet;
        if (text->ptr[i] != '=') {
            text->ptr[n++] = text->ptr[i];
            continue;
        }
        if (pr_parse_hex64(pr_slice(text->ptr + i + 1, 2), &octet) == 0)
            text->ptr[n++] = (char)octet;
        i += 2;
    }
    return pr_slice(text->ptr, n);
}

static void check_pieces(struct mailing *m, struct hb_input in, struct pr_slice plain)
{
    struct pr_buf whole = {0};
    struct hb_error error;
    in.on_text = on_text;
    in.data = m;
    pr_assert(pr_handlebars_render(&m->template, &in, &m->pending, &error) == 0);
    pr_mail_quoted_printable(pr_buf_slice(&m->pending), &m->encoded);
    pr_mail_quoted_printable(plain, &whole);
    pr_assert(pr_slice_eq(decode(&m->encoded), decode(&whole)));
    pr_buf_fini(&whole);
    pr_buf_fini(&m->pending);
    pr_buf_fini(&m->encoded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice source, line = pr_slice_cut(pr_slice(data, size), '\n', &source);
    json_t *values = json_loadb(line.ptr, line.len, 0, NULL);
    const struct hb_input in = {
        .values = {values}, .html = true, .allow_missing = size % 4 != 0, .max_bytes = OUTPUT_MAX};
    struct mailing m = {0};
    struct pr_buf out = {0};
    struct hb_error error;
    if (pr_handlebars_parse(source, &m.arena, &m.template, &error) == 0 &&
        pr_handlebars_render(&m.template, &in, &out, &error) == 0) {
        bool may_have_markup = pr_slice_find(source, '<') != SIZE_MAX ||
                               pr_slice_find_slice(source, PR_SLICE_LIT("{{{")) != SIZE_MAX ||
                               pr_slice_find_slice(source, PR_SLICE_LIT("{{~{")) != SIZE_MAX;
        pr_assert(out.len <= OUTPUT_MAX && (may_have_markup || pr_slice_find(pr_buf_slice(&out), '<') == SIZE_MAX));
        check_pieces(&m, in, pr_buf_slice(&out));
    } else {
        pr_assert(pr_slice_starts(pr_slice_str(error.text), PR_SLICE_LIT("line ")));
    }
    pr_buf_fini(&out);
    pr_arena_fini(&m.arena);
    json_decref(values);
    return 0;
}
