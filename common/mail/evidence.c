#include "common/mail/evidence.h"

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/scan.h"

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define NOTE_SHARED ", for several recipients)"
#define NOTE_OTHER "(reported for "

/* Refusals are stored and read up to 1 KiB, and the note must be within that. */
enum { NOTED_MAX = 1000, ADDRESS_SHOWN = 320, ADVICE_OCTETS = 40, LABEL_OCTETS = 8 };

static struct pr_slice local_of(struct pr_slice address)
{
    return pr_slice_head(address, pr_slice_rfind(address, '@'));
}

static struct pr_slice before(struct pr_slice s, char c) { return pr_slice_head(s, pr_slice_find(s, c)); }

static bool is_below(struct pr_slice a, struct pr_slice b)
{
    return a.len > b.len && pr_slice_iends(a, b) && a.ptr[a.len - b.len - 1] == '.';
}

static bool is_encoded(struct pr_slice domain) { return pr_slice_find_slice(domain, PR_SLICE_LIT("xn--")) != SIZE_MAX; }

static bool is_alias_of(struct pr_slice a, struct pr_slice b)
{
    return pr_slice_find(a, '.') == SIZE_MAX || is_below(a, b) || pr_slice_ieq(before(a, '.'), before(b, '.')) ||
           (!pr_is_ascii(a) && is_encoded(b));
}

static struct pr_slice user_of(struct pr_slice address)
{
    struct pr_slice local = local_of(address);
    if (local.len > 2 && local.ptr[0] == '"' && local.ptr[local.len - 1] == '"')
        local = pr_slice(local.ptr + 1, local.len - 2);
    return local.len > 0 && local.ptr[0] != '+' ? before(local, '+') : local;
}

bool pr_mail_same_mailbox(struct pr_slice a, struct pr_slice b)
{
    return pr_slice_ieq(user_of(a), user_of(b)) &&
           (is_alias_of(pr_domain_of(a), pr_domain_of(b)) || is_alias_of(pr_domain_of(b), pr_domain_of(a)));
}

static struct pr_slice noted(struct pr_slice refusal, const char *start, struct pr_slice rest, const char *end,
                             struct pr_arena *arena)
{
    struct pr_buf text = {0};
    pr_buf_add(&text, pr_utf8_head(refusal, NOTED_MAX - strlen(start) - rest.len - strlen(end) - 1));
    pr_buf_printf(&text, "%s%s%.*s%s", text.len > 0 ? " " : "", start, PR_SLICE_ARG(rest), end);
    return pr_arena_take(arena, &text);
}

struct pr_slice pr_mail_note_content(struct pr_slice refusal, size_t n_rcpts, struct pr_arena *arena)
{
    return noted(refusal, "(in reply to end of DATA", PR_SLICE_LIT(""), n_rcpts > 1 ? NOTE_SHARED : ")", arena);
}

struct pr_slice pr_mail_note_other(struct pr_slice refusal, struct pr_slice address, struct pr_arena *arena)
{
    return noted(refusal, NOTE_OTHER, pr_utf8_head(address, ADDRESS_SHOWN), ")", arena);
}

static bool in_domain(char c) { return pr_is_alnum(c) || c == '.' || c == '-' || (unsigned char)c >= 0x80; }

static bool in_local_part(char c) { return in_domain(c) || (c != '\0' && strchr("_+'%&/#$!~^", c) != NULL); }

/* The address whose "@" is at that place; empty: there is none. */
static struct pr_slice address_at(struct pr_slice s, size_t at, struct pr_slice recipient)
{
    struct pr_slice local = local_of(recipient);
    size_t start = at, end = at + 1;
    if (pr_slice_iends(pr_slice_head(s, at), local))
        start -= local.len; /* it may be quoted, or have signs that elsewhere end an address */
    while (start > 0 && in_local_part(s.ptr[start - 1]))
        start--;
    while (start < at && (s.ptr[start] == '.' || s.ptr[start] == '-' || s.ptr[start] == '\''))
        start++;
    while (end < s.len && in_domain(s.ptr[end]) && !(s.ptr[end] == '.' && s.ptr[end - 1] == '.'))
        end++;
    while (s.ptr[end - 1] == '.')
        end--;
    return pr_slice(s.ptr + start, start < at && end > at + 1 ? end - start : 0);
}

static bool has_word(struct pr_slice s, size_t last, const char *const *words)
{
    for (size_t i = s.len - PR_MIN(s.len, last); i < s.len; i++)
        for (const char *const *w = words; *w != NULL && (i == 0 || !pr_is_alpha(s.ptr[i - 1])); w++)
            if (pr_slice_istarts(pr_slice_from(s, i), pr_slice_str(*w)))
                return true;
    return false;
}

/* Whom to ask, or a detail of the message. lead: the text since the address before. */
static bool is_aside(struct pr_slice lead, struct pr_slice address)
{
    return has_word(lead, ADVICE_OCTETS,
                    WORDS("contact", "write", "ask ", "question", "help", "assist", "please", "use ", "kontakt")) ||
           has_word(lead, LABEL_OCTETS, WORDS("from", "id:", "id=", "id ")) ||
           has_word(local_of(address), SIZE_MAX, WORDS("postmaster", "abuse", "support", "helpdesk"));
}

bool pr_mail_refusal_is_about(struct pr_slice refusal, struct pr_slice recipient)
{
    bool named = false, others = false;
    if (pr_slice_find_slice(refusal, PR_SLICE_LIT(NOTE_OTHER)) != SIZE_MAX)
        return false;
    struct pr_slice rest = refusal;
    for (size_t at; (at = pr_slice_find(rest, '@')) != SIZE_MAX;) {
        struct pr_slice address = address_at(rest, at, recipient);
        struct pr_slice lead = pr_slice_head(rest, (size_t)(address.ptr - rest.ptr));
        if (address.len > 0 && pr_mail_same_mailbox(address, recipient))
            named = true;
        else if (address.len > 0 && !is_aside(lead, address))
            others = true;
        rest = pr_slice_from(rest, address.len > 0 ? lead.len + address.len : at + 1);
    }
    if (pr_slice_iends(refusal, PR_SLICE_LIT(NOTE_SHARED)))
        return named && !others;
    return named || !others;
}
