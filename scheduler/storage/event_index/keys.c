#include "scheduler/storage/event_index/keys.h"

#include "common/base/endian.h"
#include "common/base/scan.h"
#include "common/mail/address.h"

/* Eight octets at a time, because each event has several texts. It ignores the bit that tells the cases apart, and
 * final dots. */
static uint32_t folded_hash(struct pr_slice text, uint64_t seed, bool *ret_ascii)
{
    const uint64_t each = UINT64_C(0x0101010101010101);
    uint64_t h = seed, seen = 0;
    while (text.len > 0 && text.ptr[text.len - 1] == '.')
        text.len--;
    for (size_t at = 0; at < text.len; at += sizeof h) {
        uint64_t word;
        if (text.len - at >= sizeof word)
            memcpy(&word, text.ptr + at, sizeof word);
        else
            word = pr_load_le(text.ptr + at, text.len - at);
        seen |= word;
        h = pr_hash_u64(h) ^ (word | 0x20 * each);
    }
    *ret_ascii = (seen & 0x80 * each) == 0;
    return (uint32_t)pr_hash_u64(pr_hash_u64(h));
}

void pr_index_keys_add(struct index_keys *k, enum index_field field, struct pr_slice text, struct pr_buf *scratch)
{
    bool ascii;
    if (text.len == 0)
        return;
    uint32_t key = folded_hash(text, field, &ascii);
    if (!ascii && (field == INDEX_RECIPIENT || field == INDEX_SENDER || field == INDEX_DOMAIN)) {
        pr_buf_clear(scratch);
        (field == INDEX_DOMAIN ? pr_mail_domain_normalize : pr_mail_mailbox_normalize)(text, scratch);
        key = folded_hash(pr_buf_slice(scratch), field, &ascii);
    }
    k->of[k->n++] = key;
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
    pr_index_keys_add(&k, INDEX_DOMAIN, pr_domain_of(e->recipient), scratch);
    pr_index_keys_add(&k, INDEX_SENDER, e->envelope->sender, scratch);
    pr_index_keys_add(&k, INDEX_MESSAGE_ID, e->envelope->message_id, scratch);
    pr_index_keys_add(&k, INDEX_TENANT, e->envelope->tenant, scratch);
    pr_index_keys_add(&k, INDEX_CAMPAIGN, e->envelope->campaign, scratch);
    pr_index_keys_add(&k, INDEX_SOURCE, e->source, scratch);
    return k;
}
