#include "ingress/dialects/mailgun/batch.h"

#include "common/base/alloc.h"
#include "common/base/text.h"
#include "common/json/tree.h"
#include "common/mail/mime/addrlist.h"
#include "common/mail/mime/word_decode.h"
#include "common/mail/sender_data.h"
#include "ingress/dialects/literals.h"

enum { COPIES_BYTES = 2000 }; /* each entry repeats cc and bcc */

const char *const ing_mailgun_links[ING_MAILGUN_LINK_NR] = {"%unsubscribe_url%", "%tag_unsubscribe_url%",
                                                            "%mailing_list_unsubscribe_url%"};

struct batch {
    struct ing_translation *t;
    size_t most;
    struct ing_literals literals;
    json_t *variables; /* by the address in lower case; `true` once it has its entry */
    struct pr_buf key, value;
    bool has_template;
};

static const char *lowered(struct pr_slice text, struct pr_buf *room)
{
    pr_buf_clear(room);
    text = pr_text_trim(text);
    for (size_t i = 0; i < text.len; i++)
        pr_buf_char(room, pr_lower(text.ptr[i]));
    return pr_buf_cstr(room);
}

static bool read_variables(struct batch *b, struct pr_slice text)
{
    json_t *given = ing_dialect_parse(b->t, "recipient-variables", text), *values;
    const char *address;
    bool ok = given != NULL;
    json_object_foreach (given, address, values) {
        bool empty = json_is_null(values) || (json_is_array(values) && json_array_size(values) == 0); /* PHP's {} */
        if (!json_is_object(values) && !empty)
            ok = ing_dialect_fail(b->t, "recipient-variables must have an object for each address");
        pr_tree_put(b->variables, lowered(pr_slice_str(address), &b->key), json_incref(values));
    }
    json_decref(given);
    return ok;
}

static bool set_values(struct batch *b, json_t *entry, struct pr_slice address, struct pr_slice name)
{
    struct pr_slice last, first = pr_slice_cut(name, ' ', &last);
    const struct {
        const char *key;
        struct pr_slice value;
    } known[] = {{"%recipient%", address},
                 {"%recipient_email%", address},
                 {"%recipient_name%", name},
                 {"%recipient_fname%", first},
                 {"%recipient_lname%", last}};
    const char *key;
    json_t *value;
    for (size_t i = 0; i < PR_ARRAY_LEN(known); i++)
        if (!ing_literals_set(&b->literals, entry, pr_slice_str(known[i].key), known[i].value))
            return false;
    json_t *values = json_object_get(b->variables, lowered(address, &b->key));
    if (b->has_template)
        (void)json_object_update(ing_dialect_data(entry), values);
    json_object_foreach (values, key, value) {
        pr_buf_clear(&b->key);
        pr_buf_clear(&b->value);
        pr_buf_printf(&b->key, "%%recipient.%s%%", key);
        ing_dialect_add_value(value, &b->value);
        if (!ing_literals_set(&b->literals, entry, pr_buf_slice(&b->key), pr_buf_slice(&b->value)))
            return false;
    }
    return true;
}

static bool add_entry(struct batch *b, struct pr_slice address, struct pr_slice name)
{
    json_t *entries = ing_dialect_list(b->t->request, "recipients");
    if (json_is_true(json_object_get(b->variables, lowered(address, &b->key))))
        return true; /* an address that is listed twice gets one message */
    if (json_array_size(entries) == b->most)
        return ing_dialect_fail(b->t, "to has more than %zu addresses", b->most);
    json_t *entry = json_object(), *to = ing_dialect_object(entry, "to");
    (void)json_array_append_new(entries, entry);
    (void)json_object_set(entry, "cc", json_object_get(b->t->request, "cc"));
    (void)json_object_set(entry, "bcc", json_object_get(b->t->request, "bcc"));
    if (!ing_dialect_put(b->t, to, PR_SLICE_LIT("address"), address) ||
        !ing_dialect_put(b->t, to, PR_SLICE_LIT("name"), name) || !set_values(b, entry, address, name))
        return false;
    pr_tree_put(b->variables, lowered(address, &b->key), json_true());
    return true;
}

static bool add_entries(struct batch *b, struct pr_slice list)
{
    struct pr_buf address = {0}, written = {0}, name = {0};
    int rc = 0;
    bool ok = !pr_mail_addrlist_is_ambiguous(list) || ing_dialect_fail(b->t, "to: " MAIL_ADDRLIST_AMBIGUOUS);
    while (ok && (rc = pr_mail_addrlist_next(&list, &address, &written)) == 0) {
        pr_buf_clear(&name);
        pr_mail_words_decode(pr_buf_slice(&written), &name);
        ok = add_entry(b, pr_buf_slice(&address), pr_buf_slice(&name));
    }
    pr_buf_fini(&address);
    pr_buf_fini(&written);
    pr_buf_fini(&name);
    return ok && (rc == PR_ENOTFOUND || ing_dialect_fail(b->t, "to: a quote or bracket is not closed"));
}

/* Metadata and a template's data have no substitutions, so each entry gets the fields that have variables. */
static bool fill_field(struct batch *b, bool is_data, const char *key, struct pr_slice template, size_t *room)
{
    const json_t *entries = json_object_get(b->t->request, "recipients");
    size_t longest = 0, i;
    json_t *entry;
    json_array_foreach (entries, i, entry) {
        json_t *into = is_data ? ing_dialect_data(entry) : ing_dialect_object(entry, "metadata");
        if (is_data && json_object_get(into, key) != NULL) /* from recipient-variables, where it has kept its type */
            continue;
        pr_buf_clear(&b->value);
        if (!ing_literals_fill(&b->literals, entry, template, *room, &b->value) || b->value.len + strlen(key) >= *room)
            return ing_dialect_fail(b->t, "the v: fields of a recipient have more than %d octets", MAIL_METADATA_MAX);
        longest = PR_MAX(longest, b->value.len + strlen(key));
        if (!ing_dialect_put(b->t, into, pr_slice_str(key), pr_buf_slice(&b->value)))
            return false;
    }
    *room -= longest;
    return true;
}

static bool spread_fields(struct batch *b, bool is_data)
{
    enum { VARYING_MAX = 100 };
    json_t *fields = is_data ? ing_dialect_data(b->t->request) : json_object_get(b->t->request, "metadata"), *value;
    size_t room = MAIL_METADATA_MAX, n = 0;
    const char *key;
    void *next;
    json_object_foreach_safe(fields, next, key, value)
    {
        pr_buf_clear(&b->value);
        ing_dialect_add_value(value, &b->value);
        struct pr_slice text = pr_buf_slice(&b->value);
        if (pr_slice_find_slice(text, PR_SLICE_LIT("%recipient")) == SIZE_MAX)
            continue;
        if (!json_is_string(value))
            return ing_dialect_fail(
                b->t, "%%recipient...%% is not replaced inside lists and objects: put %.80s into recipient-variables",
                key);
        if (++n > VARYING_MAX || text.len > MAIL_METADATA_MAX)
            return ing_dialect_fail(b->t, "more than %d v: fields have variables, or one is too long", VARYING_MAX);
        pr_buf_clear(&b->key);
        if (!ing_literals_rewrite(&b->literals, text, &b->key) ||
            !fill_field(b, is_data, key, pr_buf_slice(&b->key), &room))
            return false;
        (void)json_object_del(fields, key);
    }
    return true;
}

static bool split(struct batch *b, struct pr_slice variables)
{
    json_t *request = b->t->request, *list;
    size_t i;
    ing_dialect_add_value(json_object_get(request, "cc"), &b->value);
    ing_dialect_add_value(json_object_get(request, "bcc"), &b->value);
    if (b->value.len > COPIES_BYTES)
        return ing_dialect_fail(b->t, "cc and bcc of a batch may have %d octets", COPIES_BYTES);
    if (!read_variables(b, variables))
        return false;
    json_array_foreach (json_object_get(request, "to"), i, list)
        if (!add_entries(b, ing_dialect_text(list)))
            return false;
    b->t->batch = json_array_size(json_object_get(request, "recipients")) > 1;
    (void)json_object_del(request, "to");
    (void)json_object_del(request, "cc");
    (void)json_object_del(request, "bcc");
    return spread_fields(b, false) && (!b->has_template || spread_fields(b, true));
}

bool ing_mailgun_personalize(struct ing_translation *t, const struct pr_slice *variables, size_t most)
{
    struct batch b = {.t = t,
                      .most = most,
                      .variables = json_object(),
                      .has_template = json_object_get(t->request, "template") != NULL};
    bool ok = true;
    ing_literals_init(&b.literals, t);
    for (size_t i = 0; ok && i < ING_MAILGUN_LINK_NR; i++)
        ok = ing_literals_link(&b.literals, pr_slice_str(ing_mailgun_links[i]));
    ok = ok && (variables == NULL || split(&b, *variables)) && ing_literals_finish(&b.literals);
    ing_literals_fini(&b.literals);
    json_decref(b.variables);
    pr_buf_fini(&b.key);
    pr_buf_fini(&b.value);
    return ok;
}
