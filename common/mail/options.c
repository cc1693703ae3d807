#include "common/mail/options.h"

#include "common/base/alloc.h"

static const struct {
    const char *word;
    unsigned bits;
} words[] = {{"never-keep", MAIL_NEVER_KEEP},
             {"view-link", MAIL_VIEW_LINK},
             {"track", MAIL_TRACK},
             {"track-opens", MAIL_TRACK_OPENS},
             {"track-clicks", MAIL_TRACK_CLICKS},
             {"no-track", MAIL_NO_OPENS | MAIL_NO_CLICKS},
             {"no-track-opens", MAIL_NO_OPENS},
             {"no-track-clicks", MAIL_NO_CLICKS}};

bool pr_mail_options_read(struct pr_slice list, unsigned *options)
{
    while (list.len > 0) {
        const struct pr_slice word = pr_slice_trim(pr_slice_cut(list, ',', &list));
        size_t i = 0;
        while (i < PR_ARRAY_LEN(words) && !pr_slice_ieq_str(word, words[i].word))
            i++;
        if (i < PR_ARRAY_LEN(words))
            *options |= words[i].bits;
        else if (word.len > 0)
            return false;
    }
    return true;
}

void pr_mail_options_write(unsigned options, struct pr_buf *out)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(words); i++) {
        if ((options & words[i].bits) != words[i].bits)
            continue;
        options &= ~words[i].bits;
        pr_buf_printf(out, "%s%s", words[i].word, options != 0 ? ", " : "");
    }
}
