/* A request to Mailgun's path: a line with the target, one with the Content-Type, and the body. Memory is linear in the
 * input, an epilogue changes nothing, and the whole input survives as the value of a field. */
#include "common/base/assert.h"
#include "common/base/hex.h"
#include "ingress/dialects/mailgun/form.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_epilogue(const struct ing_form *form, struct pr_slice target, struct pr_slice type,
                           struct pr_slice body)
{
    struct ing_form again = {0};
    struct pr_buf longer = {0};
    pr_buf_add(&longer, body);
    pr_buf_str(&longer, pr_slice_istarts(type, PR_SLICE_LIT("multipart")) ? "\r\nepilogue" : "\r\n");
    pr_assert(ing_form_read(&again, target, type, pr_buf_slice(&longer)) == NULL && again.n == form->n);
    for (size_t i = 0; i < form->n; i++)
        pr_assert(pr_slice_eq(again.fields[i].value, form->fields[i].value));
    ing_form_fini(&again);
    pr_buf_fini(&longer);
}

static void expect_value(const char *type, struct pr_buf *body, struct pr_slice value)
{
    struct ing_form form = {0};
    pr_assert(ing_form_read(&form, PR_SLICE_LIT("/"), pr_slice_str(type), pr_buf_slice(body)) == NULL);
    pr_assert(form.n == 1 && pr_slice_eq(form.fields[0].value, value));
    ing_form_fini(&form);
    pr_buf_fini(body);
}

static void check_round_trip(struct pr_slice value)
{
    struct pr_buf pairs = {0}, parts = {0};
    pr_buf_str(&pairs, "a=");
    pr_percent_encode(value, &pairs);
    expect_value("application/x-www-form-urlencoded", &pairs, value);
    if (pr_slice_find_slice(value, PR_SLICE_LIT("--outer")) != SIZE_MAX)
        return;
    pr_buf_str(&parts, "--outer\r\nContent-Disposition: form-data; name=a\r\n\r\n");
    pr_buf_add(&parts, value);
    pr_buf_str(&parts, "\r\n--outer--");
    expect_value("multipart/form-data; boundary=outer", &parts, value);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ing_form form = {0};
    struct ing_translation t;
    struct pr_slice body, target = pr_slice_cut(pr_slice(data, size), '\n', &body);
    struct pr_slice type = pr_slice_cut(body, '\n', &body);
    if (ing_form_read(&form, target, type, body) == NULL && body.len > 0)
        check_epilogue(&form, target, type, body);
    pr_assert(form.arena.size_bytes <= 16 * size);
    const struct ing_call call = {.fields = form.fields, .n_fields = form.n, .batch_max = 50};
    ing_translation_init(&t);
    pr_assert(ing_mailgun.translate(&t, &call) || t.error.len > 0);
    ing_translation_fini(&t);
    ing_form_fini(&form);
    check_round_trip(pr_slice(data, size));
    return 0;
}
