/* Reads each list element in one pass, keeping track of the context: plain text, <>, "", () or []. The address is the
 * text in <>, or else the plain text. After <> only comments belong to the element; other text begins the next one. So
 * in `Ann <ann@a.example> Bob <bob@b.example>`, where the comma is missing, both get the mail. */
#include "common/mail/mime/addrlist.h"

#include "common/base/text.h"

struct element {
    struct pr_buf *address, *name;
    struct pr_buf comment;
    bool angle, had_angle, gap, had_colon;
};

enum { GROUP_LOOKAHEAD = 1000 };

/* Until a < shows what the text before it is, it is also collected as a display name. */
static void add_to_name(struct element *e, struct pr_slice token)
{
    bool quoted = token.ptr[0] == '"';
    if (pr_is_space(token.ptr[0]) && e->name->len > 0 && e->name->ptr[e->name->len - 1] != ' ')
        pr_buf_char(e->name, ' ');
    for (size_t i = quoted; i + quoted < token.len && !pr_is_space(token.ptr[0]); i++) {
        i += quoted && token.ptr[i] == '\\';
        if (token.ptr[i] != '\r' && token.ptr[i] != '\n')
            pr_buf_char(e->name, token.ptr[i]);
    }
}

/* A group ends with a semicolon. Without one, the colon of `Shop: News <news@shop.example>` is a part of the name. */
static bool begins_group(struct element *e, struct pr_slice rest)
{
    bool first = !e->had_colon;
    e->had_colon = true;
    return first && pr_slice_find(pr_slice_head(rest, GROUP_LOOKAHEAD), ';') != SIZE_MAX;
}

/* Drops white space within an address, and keeps it as a separator between words. */
static void add_octet(struct element *e, char c)
{
    struct pr_buf *to = e->address;
    char last = to->len > 0 ? to->ptr[to->len - 1] : '\0';
    if (e->gap && to->len > 0 && last != '.' && last != '@' && c != '.' && c != '@')
        pr_buf_char(to, ' ');
    e->gap = false;
    pr_buf_char(to, c);
}

/* Reads the quoted string at s[at]; *ret_end is the position after it. In an address it keeps its quotes. */
static bool take_quoted(struct element *e, struct pr_slice s, size_t at, size_t *ret_end)
{
    size_t end = at + 1;
    while (end < s.len && s.ptr[end] != '"')
        end += s.ptr[end] == '\\' ? 2 : 1;
    if (end >= s.len)
        return false;
    add_octet(e, '"');
    pr_buf_append(e->address, s.ptr + at + 1, end - at);
    *ret_end = end + 1;
    return true;
}

static bool take_comment(struct element *e, struct pr_slice s, size_t at, size_t *ret_end)
{
    size_t depth = 0;
    pr_buf_clear(&e->comment);
    for (size_t i = at; i < s.len; i++) {
        char c = s.ptr[i];
        depth += c == '(';
        depth -= c == ')';
        if (depth == 0) {
            *ret_end = i + 1;
            return true;
        }
        if (c == '\\' && ++i == s.len)
            return false;
        if (i > at)
            pr_buf_char(&e->comment, s.ptr[i]);
    }
    return false;
}

static bool take_literal(struct element *e, struct pr_slice s, size_t at, size_t *ret_end)
{
    size_t n = pr_slice_find(pr_slice_from(s, at), ']');
    if (n == SIZE_MAX)
        return false;
    add_octet(e, '[');
    pr_buf_append(e->address, s.ptr + at + 1, n);
    *ret_end = at + n + 1;
    return true;
}

/* The text before the < is a display name. */
static void open_angle(struct element *e)
{
    e->name->len -= e->name->len > 0 && e->name->ptr[e->name->len - 1] == ' ';
    pr_buf_clear(e->address);
    e->angle = e->had_angle = true;
    e->gap = false;
}

/* Some programs quote the whole address: "ann@example.com". */
static void drop_quotes(struct pr_buf *address)
{
    if (address->len < 3 || address->ptr[0] != '"' || address->ptr[address->len - 1] != '"')
        return;
    struct pr_slice inside = pr_slice(address->ptr + 1, address->len - 2);
    if (pr_slice_find(inside, '"') == SIZE_MAX && pr_slice_find(inside, '@') != SIZE_MAX) {
        address->len--;
        pr_buf_consume(address, 1);
    }
}

/* Drops an obsolete source route: <@a,@b:user@c>. */
static void drop_route(struct pr_buf *address)
{
    size_t colon = address->len > 0 && address->ptr[0] == '@' ? pr_slice_find(pr_buf_slice(address), ':') : SIZE_MAX;
    if (colon != SIZE_MAX)
        pr_buf_consume(address, colon + 1);
}

/* Addresses that are copied from web pages often bring a no-break space along. */
static void drop_invisible(struct pr_buf *address)
{
    struct pr_slice kept = pr_text_trim(pr_buf_slice(address));
    if (kept.len > 0)
        memmove(address->ptr, kept.ptr, kept.len);
    address->len = kept.len;
}

/* Does another element begin here although the comma is missing? */
static bool is_next(const struct element *e, char c)
{
    return e->had_angle && !e->angle && !pr_is_space(c) && c != '(' && c != ',' && c != ';';
}

/* Reads up to the end of one element; false: malformed. */
static bool read_element(struct element *e, struct pr_slice s, size_t *ret_end)
{
    size_t i = 0;
    while (i < s.len) {
        char c = s.ptr[i];
        size_t end = i + 1;
        bool ok = true;
        if (is_next(e, c)) {
            *ret_end = i;
            return true;
        }
        if (c == '"')
            ok = take_quoted(e, s, i, &end);
        else if (c == '(')
            ok = take_comment(e, s, i, &end);
        else if (c == '[')
            ok = take_literal(e, s, i, &end);
        else if (pr_is_space(c))
            e->gap = true;
        else if (c == '<' && !e->angle)
            open_angle(e);
        else if (c == '>' && e->angle)
            e->angle = false;
        else if ((c == ',' || c == ';') && !e->angle)
            break;
        else if (c == ':' && !e->angle)
            pr_buf_clear(e->address); /* the text was the name of a group */
        else
            add_octet(e, c);
        if (!ok)
            return false;
        if (c == ':' && !e->had_angle && begins_group(e, pr_slice_from(s, end)))
            pr_buf_clear(e->name);
        else if (!e->had_angle)
            add_to_name(e, pr_slice(s.ptr + i, end - i));
        i = end;
    }
    *ret_end = i < s.len ? i + 1 : i;
    return !e->angle;
}

int pr_mail_addrlist_next(struct pr_slice *in, struct pr_buf *ret_address, struct pr_buf *ret_name)
{
    while (in->len > 0) {
        struct element e = {.address = ret_address, .name = ret_name};
        size_t end = in->len;
        pr_buf_clear(ret_address);
        pr_buf_clear(ret_name);
        bool ok = read_element(&e, *in, &end);
        if (!e.had_angle) {
            pr_buf_clear(ret_name);
            pr_buf_add(ret_name, pr_buf_slice(&e.comment));
        }
        pr_buf_fini(&e.comment);
        if (!ok)
            return PR_EPARSE;
        *in = pr_slice_from(*in, end);
        drop_invisible(ret_address);
        drop_route(ret_address);
        drop_quotes(ret_address);
        if (ret_address->len > 0 || e.had_angle)
            return PR_OK;
    }
    return PR_ENOTFOUND;
}

int pr_mail_addrlist_recipient(struct pr_slice *in, struct pr_buf *ret_address, struct pr_buf *ret_name)
{
    struct pr_slice s = *in;
    while (s.len > 0 && (pr_is_space(s.ptr[0]) || s.ptr[0] == ','))
        s = pr_slice_from(s, 1);
    size_t n = 0;
    while (n < s.len && !pr_is_space(s.ptr[n]) && strchr("\"(<,;:", s.ptr[n]) == NULL)
        n++;
    struct pr_slice word = pr_slice_head(s, n);
    size_t at = pr_slice_find(word, '@');
    PR_TRY(pr_mail_addrlist_next(in, ret_address, ret_name));
    /* The word is in the name, with more behind it. Alone it is how programs write an address that has no name. */
    if (at == 0 || at == SIZE_MAX || ret_name->len <= n || !pr_slice_starts(pr_buf_slice(ret_name), word) ||
        pr_slice_ieq(word, pr_buf_slice(ret_address)))
        return PR_OK;
    *in = pr_slice_from(s, n);
    return pr_mail_addrlist_next(&word, ret_address, ret_name);
}

bool pr_mail_addrlist_is_ambiguous(struct pr_slice list)
{
    struct pr_buf address = {0}, name = {0};
    struct pr_slice other = list;
    if (pr_slice_find(list, '@') == pr_slice_rfind(list, '@'))
        return false;
    bool differs = false;
    while (!differs && pr_mail_addrlist_next(&list, &address, &name) == PR_OK &&
           pr_mail_addrlist_recipient(&other, &address, &name) == PR_OK)
        differs = list.len != other.len;
    pr_buf_fini(&address);
    pr_buf_fini(&name);
    return differs;
}
