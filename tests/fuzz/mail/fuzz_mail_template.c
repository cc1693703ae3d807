/* The input as a file of templates, and as a header that asks for languages: no field can have a line end. */
#include <stdlib.h>

#include "common/mail/dsn/dsn_template.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool ok)
{
    if (!ok)
        abort();
}

static bool value(void *data, struct pr_slice name, struct pr_buf *out)
{
    (void)data;
    (void)out;
    return name.len > 1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mail_template t[MAIL_DSN_KIND_NR];
    struct pr_slice in = pr_slice(data, size), languages[MAIL_LANGUAGES_MAX], name;
    unsigned line = 0;
    const char *wrong = pr_mail_templates_parse(in, t, &line);
    require(wrong == NULL || (line > 0 && line <= size + 1));
    for (size_t i = 0; wrong == NULL && i < MAIL_DSN_KIND_NR; i++) {
        struct pr_buf out = {0};
        require(!pr_mail_template_expand(t[i].text, value, NULL, &out, &name) || out.len <= t[i].text.len);
        pr_buf_clear(&out);
        pr_mail_template_from(t[i].from, PR_SLICE_LIT("h"), &out);
        require(out.len <= MAIL_DSN_FIELD_MAX + 2 && pr_slice_find(pr_buf_slice(&out), '\n') == SIZE_MAX);
        pr_buf_fini(&out);
    }
    for (size_t i = 0, n = pr_mail_languages(in, languages); i < n; i++)
        require(pr_mail_language_valid(languages[i]));
    return 0;
}
