/* Any text as a return path, a signed field, an unsubscribe token and a header: none passes for ours. As a recipient it comes back
 * from its token. */
#include <stdlib.h>

#include "common/delivery/feedback/facts.h"
#include "common/delivery/feedback/unsubscribe.h"
#include "common/delivery/feedback/verp.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool ok)
{
    if (!ok)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct verp_rules rules = {{{{"secret", 6}}, 1}, {"bounce", 6}, 86400000};
    const struct pr_slice text = pr_slice(data, size);
    struct unsubscribe_wish wish = {.address = text}, back;
    struct pr_buf token = {0}, room = {0};
    struct feedback_facts facts;
    struct verp_name name;
    require(pr_verp_read_address(&rules, text, (pr_wall){0}, &name) != VERP_OK && pr_verp_read_field(&rules, text, (pr_wall){0}, &name) != VERP_OK);
    require(!pr_unsubscribe_read(&rules.keys, text, &room, &back));
    if (pr_unsubscribe_token(&rules.keys, &wish, &token))
        require(pr_unsubscribe_read(&rules.keys, pr_buf_slice(&token), &room, &back) && pr_slice_eq(back.address, text));
    require(!pr_recipient_field_read(&rules.keys, text, &room, &back));
    require(!pr_recipient_field_read(&rules.keys, pr_buf_slice(&token), &room, &back));
    pr_buf_clear(&token);
    pr_recipient_field(&rules.keys, &wish, &token);
    if (token.len > 0) {
        struct pr_slice value = pr_slice_from(pr_buf_slice(&token), sizeof RECIPIENT_FIELD);
        require(pr_recipient_field_read(&rules.keys, value, &room, &back) && pr_slice_eq(back.address, text));
    }
    (void)pr_unsubscribe_is_asked(text);
    pr_feedback_facts(text, &facts);
    require(pr_feedback_list_valid(facts.list) && facts.message_id.len <= FEEDBACK_MESSAGE_ID_MAX);
    pr_buf_fini(&token);
    pr_buf_fini(&room);
    return 0;
}
