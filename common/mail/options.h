/* options.h - what a sender asks for one message, in the words of the field X-Postrider-Options. Thread: any. */
#ifndef PR_MAIL_OPTIONS_H
#define PR_MAIL_OPTIONS_H

#include "common/mail/envelope.h"

/* Stored: never renumber. */
enum mail_option {
    MAIL_NEVER_KEEP = 1,
    MAIL_VIEW_LINK = 2, /* its text has MAIL_VIEW_PLACEHOLDER */
    MAIL_TRACK_OPENS = 4,
    MAIL_TRACK_CLICKS = 8,
    MAIL_TRACK = MAIL_TRACK_OPENS | MAIL_TRACK_CLICKS,
    MAIL_NO_OPENS = 16, /* these win */
    MAIL_NO_CLICKS = 32,
};
#define MAIL_OPTION_WORDS                                                                                              \
    "never-keep, view-link, track, track-opens, track-clicks, no-track, no-track-opens and no-track-clicks"

#define MAIL_VIEW_NAME "view_url"
#define MAIL_VIEW_PLACEHOLDER "{{" MAIL_VIEW_NAME "}}"
enum { MAIL_VIEW_KEY_LEN = 16 };

/* Adds the words of a list with commas. False: one is unknown. */
PR_MUST_USE bool pr_mail_options_read(struct pr_slice words, unsigned *options);
void pr_mail_options_write(unsigned options, struct pr_buf *out);

/* The bits of MAIL_TRACK that are in force. */
static inline unsigned pr_mail_tracked(unsigned options)
{
    return options &
           ((options & MAIL_NO_OPENS ? 0U : MAIL_TRACK_OPENS) | (options & MAIL_NO_CLICKS ? 0U : MAIL_TRACK_CLICKS));
}

/* Does the deliverer write links for its one recipient into the body? */
static inline bool pr_mail_has_own_links(const struct mail_envelope *e)
{
    return e->placeholder.len > 0 || e->view_key.len > 0 || pr_mail_tracked(e->data.options) != 0;
}

#endif
