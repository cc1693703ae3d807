#include "scheduler/erasure/free_text.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/delivery/replies/failure.h"
#include "common/mail/mentions.h"

static char *fill(struct pr_slice text, char with) { return memset((char *)(uintptr_t)text.ptr, with, text.len); }

void sched_clear_field(void *unused, const char *field, struct pr_slice text)
{
    static const char *const cleared[] = {"subject", "message_id", "envid", "tags"};
    (void)unused;
    if (text.len > 0 && PR_IS_ONE_OF(pr_slice_str(field), cleared)) {
        fill(text, '*');
    } else if (text.len >= 2 && strcmp(field, "metadata") == 0) {
        fill(pr_slice(text.ptr + 1, text.len - 2), ' ');
    } else if (strcmp(field, "campaign") == 0 || strcmp(field, "list") == 0) {
        (void)pr_mail_mask(&(struct mail_mentions){.verp = true}, text);
    }
}

static bool is_code(struct pr_slice word)
{
    for (size_t i = 0; i < word.len; i++)
        if (!pr_is_digit(word.ptr[i]) && word.ptr[i] != '.' && word.ptr[i] != '-')
            return false;
    return true;
}

/* Readers work out the class from the text, so the words that decide it are put back. */
void sched_clear_reply(struct pr_slice text, uint16_t code, struct pr_slice enhanced)
{
    enum { CODES_MAX = sizeof "550 5.1.100" };
    enum pr_failure failure = pr_failure_of(NULL, PR_SLICE_LIT(""), code, enhanced, text);
    for (struct pr_slice rest = text; rest.len > 0;) {
        struct pr_slice word = pr_slice_cut(rest, ' ', &rest);
        if (word.len == 0 || (is_code(word) && word.ptr + word.len < text.ptr + CODES_MAX))
            continue;
        char *before = pr_memdup(word.ptr, word.len), *place = fill(word, '*');
        if (memcmp(before, place, word.len) != 0 &&
            pr_failure_of(NULL, PR_SLICE_LIT(""), code, enhanced, text) != failure)
            memcpy(place, before, word.len);
        pr_free(before);
    }
}
