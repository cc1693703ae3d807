#include "common/table/transport_search.h"

#include "common/conf/delivery/transport.h"
#include "common/mail/address.h"

static void add_key(struct pr_buf *keys, struct pr_slice front, struct pr_slice back)
{
    pr_buf_add(keys, front);
    pr_buf_add(keys, back);
    pr_buf_char(keys, '\0');
}

/* The most specific key first. */
static void list_keys(struct pr_transport_search *s, enum pr_search_by by, struct pr_slice given)
{
    const struct pr_slice none = PR_SLICE_LIT("");
    struct pr_buf whole = {0};
    pr_mail_mailbox_normalize(given, &whole);
    struct pr_slice address = pr_buf_slice(&whole), delimiters = pr_slice_str(s->config->rewrite.recipient_delimiter);
    size_t at = pr_slice_rfind(address, '@');
    add_key(&s->keys, address.len == 0 ? PR_SLICE_LIT("<>") : address, none);
    if (at != SIZE_MAX) {
        size_t user = 1;
        while (user < at && pr_slice_find(delimiters, address.ptr[user]) == SIZE_MAX)
            user++;
        if (user < at)
            add_key(&s->keys, pr_slice_head(address, user), pr_slice_from(address, at));
        if (by == PR_SEARCH_SENDER)
            add_key(&s->keys, pr_slice_from(address, at), none);
        add_key(&s->keys, pr_slice_from(address, at + 1), none);
        for (size_t i = at + 1; i < address.len; i++)
            if (address.ptr[i] == '.')
                add_key(&s->keys, pr_slice_from(address, i), none);
    }
    if (by == PR_SEARCH_RECIPIENT)
        add_key(&s->keys, PR_SLICE_LIT("*"), none);
    pr_buf_fini(&whole);
}

/* A pattern sees the whole address only: it would also match parts that it was not written for. */
static bool takes_parts(const struct pr_config *c, const char *table)
{
    const struct pr_conf_table *t = pr_config_table(c, pr_slice_str(table));
    return t == NULL || !t->whole_keys;
}

static void on_answer(void *data, enum pr_table_status status, struct pr_slice value);

static void advance(struct pr_transport_search *s)
{
    while (s->state == PR_SEARCH_WAITS && s->lookup == 0) {
        if (s->at == s->list->n) {
            s->key += strlen(s->keys.ptr + s->key) + 1;
            s->at = 0;
        }
        if (s->key == s->keys.len) {
            s->state = PR_SEARCH_DONE;
            return;
        }
        s->table = s->list->names[s->at++];
        if (s->key > 0 && !takes_parts(s->config, s->table))
            continue;
        s->asking = true;
        s->lookup = pr_table_find(s->tables, pr_slice_str(s->table), pr_slice_str(s->keys.ptr + s->key), on_answer, s);
        s->asking = false;
    }
}

static void on_answer(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct pr_transport_search *s = data;
    s->lookup = 0;
    if (status == PR_TABLE_FOUND) {
        s->state = pr_config_transport_read(s->config, value, &s->result) == 0 ? PR_SEARCH_DONE : PR_SEARCH_FAILED;
    } else if (status == PR_TABLE_FAILED) {
        s->state = PR_SEARCH_FAILED;
        pr_buf_add(&s->result, value);
    }
    if (s->asking)
        return; /* the loop in advance continues */
    advance(s);
    if (s->state != PR_SEARCH_WAITS)
        s->done(s->data);
}

enum pr_search_state pr_transport_search(struct pr_transport_search *s, struct pr_tables *tables, const struct pr_config *config,
                                         enum pr_search_by by, struct pr_slice address, void (*done)(void *data), void *data)
{
    pr_buf_clear(&s->result);
    pr_buf_clear(&s->keys);
    *s = (struct pr_transport_search){.result = s->result, .keys = s->keys, .config = config, .tables = tables, .done = done, .data = data,
                                      .list = by == PR_SEARCH_SENDER ? &config->routing.sender_tables : &config->routing.recipient_tables};
    if (s->list->n == 0)
        return s->state;
    s->state = PR_SEARCH_WAITS;
    list_keys(s, by, address);
    advance(s);
    return s->state;
}

void pr_transport_search_abort(struct pr_transport_search *s)
{
    if (s->lookup != 0)
        pr_table_cancel(s->tables, s->lookup);
    s->lookup = 0;
}

void pr_transport_search_fini(struct pr_transport_search *s)
{
    pr_transport_search_abort(s);
    pr_buf_fini(&s->result);
    pr_buf_fini(&s->keys);
}
