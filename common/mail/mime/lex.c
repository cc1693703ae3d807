#include "common/mail/mime/lex.h"

#include "common/base/alloc.h"

size_t pr_mail_lex_skip(struct pr_slice s, size_t at)
{
    char open = s.ptr[at], close = open == '(' ? ')' : open == '<' ? '>' : '"';
    unsigned depth = 1;
    for (at++; at < s.len && depth > 0; at++) {
        if (s.ptr[at] == '\\' && at + 1 < s.len)
            at++;
        else if (s.ptr[at] == close)
            depth--;
        else if (open == '(' && s.ptr[at] == open)
            depth++;
    }
    return at;
}

void pr_mail_lex_unquote(struct pr_slice s, struct pr_buf *out)
{
    bool quoted = false;
    for (size_t i = 0; i < s.len; i++) {
        if (s.ptr[i] == '"')
            quoted = !quoted;
        else if (s.ptr[i] == '\\' && quoted && i + 1 < s.len)
            pr_buf_char(out, s.ptr[++i]);
        else
            pr_buf_char(out, s.ptr[i]);
    }
}

struct pr_slice pr_mail_lex_parameter(struct pr_slice *s)
{
    size_t end = 0;
    while (end < s->len && s->ptr[end] != ';')
        end = s->ptr[end] == '"' || s->ptr[end] == '(' ? pr_mail_lex_skip(*s, end) : end + 1;
    struct pr_slice p = pr_slice_trim(pr_slice_head(*s, end));
    *s = pr_slice_from(*s, PR_MIN(end + 1, s->len));
    return p;
}

void pr_mail_lex_unfold(struct pr_slice s, struct pr_buf *out)
{
    for (size_t i = 0; i < s.len; i++) {
        size_t lf = i + (s.ptr[i] == '\r' && i + 1 < s.len);
        if (s.ptr[lf] == '\n' && (lf + 1 == s.len || pr_is_blank(s.ptr[lf + 1])))
            i = lf;
        else
            pr_buf_char(out, s.ptr[i] == '\t' ? ' ' : s.ptr[i]);
    }
}
