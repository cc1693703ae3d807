#include "scheduler/storage/event_index/keys.h"

#include "common/mail/address.h"

void pr_index_keys_add(struct index_keys *k, enum index_field field, struct pr_slice text, struct pr_buf *scratch)
{
    if (text.len == 0)
        return;
    pr_buf_clear(scratch);
    if (field == INDEX_RECIPIENT || field == INDEX_SENDER)
        pr_mail_mailbox_normalize(text, scratch);
    else if (field == INDEX_DOMAIN)
        pr_mail_domain_normalize(text, scratch);
    else
        pr_buf_add(scratch, text);
    char *folded = scratch->ptr;
    for (size_t i = 0, n = scratch->len; i < n; i++)
        folded[i] = pr_lower(folded[i]);
    k->of[k->n++] = (uint32_t)pr_hash(pr_buf_slice(scratch), field);
}

uint32_t pr_index_key_of_number(enum index_field field, uint64_t number)
{
    return (uint32_t)pr_hash_u64(pr_hash_u64(number) + field);
}

struct index_keys pr_index_keys_of(const struct event *e, struct pr_buf *scratch)
{
    struct index_keys k = {
        {pr_index_key_of_number(INDEX_KIND, e->kind), pr_index_key_of_number(INDEX_QUEUE_ID, e->msg_id)}, 2};
    struct pr_slice original;
    (void)pr_slice_cut(e->orcpt, ';', &original);
    pr_index_keys_add(&k, INDEX_RECIPIENT, e->recipient, scratch);
    pr_index_keys_add(&k, INDEX_RECIPIENT, original, scratch);
    pr_index_keys_add(&k, INDEX_DOMAIN, pr_event_domain_of(e->recipient), scratch);
    pr_index_keys_add(&k, INDEX_SENDER, e->envelope->sender, scratch);
    pr_index_keys_add(&k, INDEX_MESSAGE_ID, e->envelope->message_id, scratch);
    pr_index_keys_add(&k, INDEX_TENANT, e->envelope->tenant, scratch);
    pr_index_keys_add(&k, INDEX_CAMPAIGN, e->envelope->campaign, scratch);
    pr_index_keys_add(&k, INDEX_SOURCE, e->source, scratch);
    return k;
}
