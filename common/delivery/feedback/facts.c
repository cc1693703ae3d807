#include "common/delivery/feedback/facts.h"

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/charset/charset.h"
#include "common/delivery/feedback/report_internal.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/word_decode.h"
#include "common/mail/protections.h"

static bool is_word(struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if (pr_is_ctl(s.ptr[i]) || s.ptr[i] == ' ')
            return false;
    return pr_utf8_valid(s);
}

bool pr_feedback_list_valid(struct pr_slice list) { return list.len <= FEEDBACK_LIST_MAX && is_word(list); }

/* The last <...>, because a phrase in front of it may have brackets too; or else the whole value. */
static struct pr_slice identifier(struct pr_slice value, size_t max)
{
    size_t open = pr_slice_rfind(value, '<'), close = open == SIZE_MAX ? SIZE_MAX : pr_slice_find(pr_slice_from(value, open), '>');
    if (close != SIZE_MAX)
        value = pr_slice(value.ptr + open + 1, close - 1);
    value = pr_slice_head(pr_text_trim(value), max);
    return is_word(value) ? value : PR_SLICE_LIT("");
}

void pr_feedback_facts(struct pr_slice content, struct feedback_facts *ret)
{
    *ret = (struct feedback_facts){.unsubscribe_taken = false};
    for (size_t len; (len = pr_mail_field_len(content)) > 0; content = pr_slice_from(content, len)) {
        struct pr_slice value, name = pr_slice_trim(pr_slice_cut(pr_slice_head(content, len), ':', &value));
        if (pr_slice_ieq_str(name, "List-Unsubscribe"))
            ret->unsubscribe = value;
        if (ret->message_id.len == 0 && pr_slice_ieq_str(name, "Message-ID"))
            ret->message_id = identifier(value, FEEDBACK_MESSAGE_ID_MAX);
        else if (ret->subject.len == 0 && pr_slice_ieq_str(name, "Subject"))
            ret->subject = value;
        else if (ret->list.len == 0 && pr_slice_ieq_str(name, "List-Id"))
            ret->list = identifier(value, FEEDBACK_LIST_MAX);
        else if (pr_slice_ieq_str(name, "List-Unsubscribe") || pr_slice_ieq_str(name, "List-Unsubscribe-Post") ||
                 (pr_slice_ieq_str(name, "DKIM-Signature") && pr_report_says(value, PHRASES("list-unsubscribe"))))
            ret->unsubscribe_taken = true;
        else if (pr_slice_ieq_str(name, MAIL_PROTECTIONS_FIELD))
            ret->protections |= pr_mail_protections_read(value);
    }
}

/* Each charset loads a module of the C library, so a sender can choose only among those that mail programs use. */
static bool convert(struct pr_slice charset, struct pr_slice text, struct pr_buf *out)
{
    static const char *const usual[] = {"iso-8859-", "windows-", "koi8-", "iso-2022-jp", "shift_jis", "euc-", "gb", "big5"};
    bool known = false;
    for (size_t i = 0; i < PR_ARRAY_LEN(usual); i++)
        known |= pr_slice_istarts(charset, pr_slice_str(usual[i])) && pr_all_alnum(charset, "-_");
    return known && pr_charset_decode(charset, text, out);
}

struct pr_slice pr_feedback_subject(struct pr_slice written, struct pr_arena *arena)
{
    enum { KEPT_MAX = 120, READ_MAX = 1000 };
    struct pr_buf text = {0};
    if (written.len == 0)
        return written;
    pr_mail_words_convert(pr_slice_head(written, READ_MAX), convert, &text);
    return pr_utf8_head(pr_arena_take(arena, &text), KEPT_MAX);
}
