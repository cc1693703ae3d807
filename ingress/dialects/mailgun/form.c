#include "ingress/dialects/mailgun/form.h"

#include "common/base/array.h"
#include "common/base/scan.h"
#include "common/mail/mime/form.h"
#include "common/mail/mime/word_decode.h"

/* Ruby and PHP write the elements of a list as to[] or to[0]. The name of a variable is the sender's own. */
static struct pr_slice without_index(struct pr_slice name)
{
    size_t at = pr_slice_rfind(name, '[');
    if (at == SIZE_MAX || name.ptr[name.len - 1] != ']' || pr_slice_starts(name, PR_SLICE_LIT("v:")))
        return name;
    struct pr_slice index = pr_slice(name.ptr + at + 1, name.len - at - 2);
    return index.len == 0 || pr_is_number(index) ? pr_slice_head(name, at) : name;
}

static bool is_file(struct pr_slice name)
{
    return pr_slice_starts(name, PR_SLICE_LIT("attachment")) || pr_slice_starts(name, PR_SLICE_LIT("inline")) ||
           pr_slice_eq_str(name, "message");
}

/* Beside a form, a query may have parameters for a proxy, and the form decides about what can be said only once. */
static bool counts_beside(const json_t *in_body, struct pr_slice name)
{
    static const char *const additive[] = {"to", "cc", "bcc", "o:tag", "o:testmode"};
    const struct ing_option *option = ing_option_find(ING_MAILGUN, name);
    if (option == NULL)
        return pr_slice_starts(name, PR_SLICE_LIT("o:"));
    return option->treatment == ING_OPTION_REFUSED || PR_IS_ONE_OF(name, additive) ||
           json_object_getn(in_body, name.ptr, name.len) == NULL;
}

static void on_field(void *data, const struct mail_form_field *given)
{
    struct ing_form *form = data;
    struct ing_field field = {without_index(given->name), given->value, given->filename, given->type};
    if (form->in_body != NULL && !counts_beside(form->in_body, field.name))
        return;
    /* Java's clients also put this label on UTF-8. */
    if (given->latin1 && !is_file(field.name) && !pr_utf8_valid(field.value)) {
        struct pr_buf text = {0};
        pr_mail_latin1_decode(field.value, &text);
        field.value = pr_arena_take(&form->arena, &text);
    }
    PR_ARRAY_GROW(form->fields, form->n, form->cap, 16);
    form->fields[form->n++] = field;
}

const char *ing_form_read(struct ing_form *form, struct pr_slice target, struct pr_slice type, struct pr_slice body)
{
    struct mail_form reader = {.each = on_field, .data = form, .arena = &form->arena};
    struct pr_slice query;
    (void)pr_slice_cut(target, '?', &query);
    const char *fault = pr_mail_form_read(&reader, type, body);
    if (fault != NULL || query.len == 0)
        return fault;
    form->in_body = form->n > 0 ? json_object() : NULL;
    for (size_t i = 0; i < form->n; i++)
        (void)json_object_setn_new(form->in_body, form->fields[i].name.ptr, form->fields[i].name.len, json_true());
    return pr_mail_form_read_query(&reader, query);
}

void ing_form_fini(struct ing_form *form)
{
    json_decref(form->in_body);
    pr_arena_fini(&form->arena);
    pr_free(form->fields);
}
