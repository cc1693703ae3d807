/* Mailgun's `template`, and the three places of its values. */
#include "common/json/tree.h"
#include "ingress/dialects/mailgun/batch.h"

bool ing_mailgun_use_template(struct ing_translation *t, struct pr_slice name, struct pr_slice variables)
{
    json_t *headers = json_object_get(t->request, "headers"), *data = ing_dialect_data(t->request), *value;
    const char *key, *header = NULL;
    struct pr_buf label = {0};
    for (size_t i = 0; i < name.len; i++) /* Mailgun's names may have spaces */
        pr_buf_add(&label, name.ptr[i] == ' ' ? PR_SLICE_LIT("-") : pr_slice(name.ptr + i, 1));
    bool ok = ing_dialect_put(t, t->request, PR_SLICE_LIT("template"), pr_buf_slice(&label));
    pr_buf_fini(&label);
    pr_tree_put(t->request, "allow_missing", json_true());
    t->renders_as_mailgun = true;
    json_object_foreach (headers, key, value)
        if (variables.len == 0 && pr_slice_ieq_str(pr_slice_str(key), "X-Mailgun-Variables")) {
            header = key;
            variables = ing_dialect_text(value);
        }
    (void)json_object_update_new(data, json_deep_copy(json_object_get(t->request, "metadata")));
    if (ok && variables.len > 0)
        ok =
            json_object_update_new(data, ing_dialect_parse(t, header != NULL ? header : "t:variables", variables)) == 0;
    if (header != NULL) /* it holds the content of the mail, which does not belong in events */
        (void)json_object_del(headers, header);
    return ok;
}
