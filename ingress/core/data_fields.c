/* The sender's own data and the placeholder in the header of mail by SMTP. Unlike a mark, one that cannot be used
 * refuses the message: its events could not be matched, or its recipients could not unsubscribe. */
#include "common/mail/mime/filler.h"
#include "common/mail/options.h"
#include "common/mail/sender_data.h"
#include "ingress/core/session_internal.h"

enum ing_refusal_id ing_tx_check_data(struct ing_session *s, const char **reterr_text)
{
    struct pr_buf text = {0};
    if (s->tx->marks == NULL)
        return ING_R_NONE;
    struct mail_data_fields *f = &s->tx->marks->data;
    if (f->too_long)
        return ING_R_HEADER_FIELD;
    bool ok = f->metadata.len == 0 || s->o->read_metadata == NULL || s->o->read_metadata(f->metadata, &text) == NULL;
    f->metadata = pr_arena_take(&s->tx->arena, &text);
    if (!ok)
        return ING_R_METADATA;
    ok = pr_mail_tags_add(f->tags, &text);
    f->tags = pr_arena_take(&s->tx->arena, &text);
    if (!ok)
        return ING_R_TAGS;
    struct mail_sender_data data = {f->metadata, f->tags, 0};
    if (!pr_mail_options_read(f->options, &data.options))
        return ING_R_OPTIONS;
    *reterr_text =
        s->o->add_fields == NULL ? NULL : s->o->add_fields(f->listed, &data, &s->tx->marks->said, &s->tx->arena);
    f->metadata = data.metadata;
    f->tags = data.tags;
    f->option_bits = data.options;
    if (*reterr_text != NULL)
        return ING_R_METADATA;
    if (f->placeholder.len > 0 && !(s->o->links && pr_mail_placeholder_valid(f->placeholder)))
        return s->o->links ? ING_R_PLACEHOLDER : ING_R_NO_LINKS;
    return ING_R_NONE;
}
