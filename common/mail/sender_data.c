#include "common/mail/sender_data.h"

#include "common/base/json.h"
#include "common/mail/text.h"

static bool add_tag(struct pr_slice tag, struct pr_buf *tags)
{
    size_t n = 0;
    for (struct pr_slice rest = pr_buf_slice(tags); rest.len > 0; n++)
        if (pr_slice_eq(pr_slice_cut(rest, ',', &rest), tag))
            return true;
    if (n == MAIL_TAGS_MAX || tag.len > MAIL_TAG_MAX || !pr_mail_text_valid(tag))
        return false;
    pr_buf_str(tags, n > 0 ? "," : "");
    pr_buf_add(tags, tag);
    return true;
}

bool pr_mail_tags_add(struct pr_slice list, struct pr_buf *tags)
{
    while (list.len > 0) {
        struct pr_slice tag = pr_slice_trim(pr_slice_cut(list, ',', &list));
        if (tag.len > 0 && !add_tag(tag, tags))
            return false;
    }
    return true;
}

void pr_mail_sender_data_json(const struct mail_sender_data *d, struct pr_buf *out)
{
    if (d->metadata.len > 0)
        pr_json(out, J_RAW("metadata", d->metadata));
    if (d->tags.len == 0)
        return;
    pr_json(out, J_OPEN_ARRAY("tags"));
    for (struct pr_slice rest = d->tags; rest.len > 0;) {
        struct pr_slice tag = pr_slice_cut(rest, ',', &rest);
        pr_json(out, J_SLICE(NULL, tag));
    }
    pr_json(out, J_CLOSE_ARRAY);
}
