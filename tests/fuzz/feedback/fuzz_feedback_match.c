/* Any mail as a bounce or complaint. The bytes 1 to 4 stand for what we have signed for one delivery: its return path,
 * its two header fields and its unsubscribe link. A report names that delivery only if it has one of them, it never
 * names another, and its event can be stored. */
#include "common/base/assert.h"
#include "common/delivery/feedback/match.h"
#include "common/delivery/feedback/unsubscribe.h"

enum { RETURN_PATH = 1, FEEDBACK_FIELD, PROOF_FIELD, LINK, SIGNED_NR, COPIES_MAX = 16 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct verp_rules rules = {{{{"key", 3}}, 1}, {"b", 1}, 30 * 86400000ULL};
static const struct verp_name ours = {3, 77, 2, 0}, another = {3, 78, 2, 0};
static const pr_wall now = {20000 * 86400000ULL};
static const struct unsubscribe_wish wish = {
    .shard = 3, .msg_id = 77, .group = 2, .tenant = {"acme", 4}, .address = {"reader@dst.example", 18}};
static struct pr_buf signed_texts[SIGNED_NR];

static void sign(void)
{
    bool made = pr_verp_address(&rules, &ours, now, PR_SLICE_LIT("src.example"), &signed_texts[RETURN_PATH]) &&
                pr_verp_field(&rules, &ours, now, &signed_texts[FEEDBACK_FIELD]) &&
                pr_unsubscribe_link(&rules.keys, &wish, PR_SLICE_LIT("https://src.example/u"), &signed_texts[LINK]);
    pr_recipient_field(&rules.keys, &wish, &signed_texts[PROOF_FIELD]);
    pr_assert(made && signed_texts[PROOF_FIELD].len > 0);
}

static void check_event(const struct pr_report *r, const struct verp_name *name, bool may_name_recipient)
{
    struct pr_buf room = {0}, stored = {0};
    struct mail_heard e;
    if (pr_report_event(r, &rules, name, &room, &e)) {
        pr_assert(e.msg_id == name->msg_id && e.group == name->group);
        pr_assert(e.recipient.len == 0 || (may_name_recipient && pr_slice_eq(e.recipient, wish.address)));
        pr_assert(pr_slice_eq(e.tenant, e.recipient.len == 0 ? PR_SLICE_LIT("") : wish.tenant));
        pr_mail_heard_encode(&e, &stored);
        pr_assert(pr_mail_heard_valid(pr_buf_slice(&stored)));
    }
    pr_buf_fini(&room);
    pr_buf_fini(&stored);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    unsigned copies[SIGNED_NR] = {0};
    struct pr_buf mail = {0};
    struct pr_report r;
    struct verp_name name = {0};
    if (signed_texts[LINK].len == 0)
        sign();
    for (size_t i = 0; i < size; i++) {
        bool stands_in = data[i] > 0 && data[i] < SIGNED_NR && copies[data[i]]++ < COPIES_MAX;
        pr_buf_add(&mail, stands_in ? pr_buf_slice(&signed_texts[data[i]]) : pr_slice(data + i, 1));
    }
    bool has_proof = copies[PROOF_FIELD] + copies[LINK] > 0;
    pr_report_read(pr_buf_slice(&mail), size % 2 == 0, &r);
    if (pr_report_match(&r, &rules, true, false, now, &name) == PR_MATCH_FOUND) {
        pr_assert(r.kind == PR_REPORT_COMPLAINT && copies[RETURN_PATH] + copies[FEEDBACK_FIELD] > 0);
        pr_assert(name.shard == ours.shard && name.msg_id == ours.msg_id && name.group == ours.group);
    }
    pr_assert(pr_report_match(&r, &rules, false, false, now, &name) != PR_MATCH_FOUND);
    if (pr_report_match(&r, &rules, false, true, now, &name) == PR_MATCH_FOUND) {
        check_event(&r, &ours, has_proof);
        check_event(&r, &another, false);
    }
    pr_report_fini(&r);
    pr_buf_fini(&mail);
    return 0;
}
