/* field.c - lines end only at CRLF. A bare CR or LF stays in the value, where signer and verifier hash it alike. */
#include "common/mailauth/dkim/field.h"

#include "common/base/array.h"

size_t pr_dkim_header_end(struct pr_slice content)
{
    if (pr_slice_starts(content, PR_SLICE_LIT("\r\n")))
        return 2;
    size_t at = pr_slice_find_slice(content, PR_SLICE_LIT("\r\n\r\n"));
    return at == SIZE_MAX ? SIZE_MAX : at + 4;
}

/* RFC 5322 3.6.8: ftext. White space before the colon is tolerated (obsolete syntax). */
static bool parse_name(struct pr_slice line, struct dkim_field *ret)
{
    size_t colon = pr_slice_find(line, ':');
    if (colon == SIZE_MAX)
        return false;
    struct pr_slice name = pr_slice_head(line, colon);
    while (name.len > 0 && (name.ptr[name.len - 1] == ' ' || name.ptr[name.len - 1] == '\t'))
        name.len--;
    for (size_t i = 0; i < name.len; i++)
        if (name.ptr[i] <= ' ' || name.ptr[i] > '~')
            return false;
    *ret = (struct dkim_field){.name = name, .raw = line, .value = pr_slice_from(line, colon + 1)};
    return name.len > 0;
}

static int add(struct dkim_header *h, struct pr_slice line)
{
    struct dkim_field f;
    if (!parse_name(line, &f))
        return 0;
    if (h->n == DKIM_FIELDS_MAX)
        return PR_ETOOBIG;
    PR_ARRAY_GROW(h->fields, h->n, h->cap, 32);
    h->fields[h->n++] = f;
    return 0;
}

/* Length of the field at the front, with its continuation lines, without the last CRLF. */
static size_t field_len(struct pr_slice s)
{
    size_t at = 0;
    for (;;) {
        size_t end = pr_slice_find_slice(pr_slice_from(s, at), PR_SLICE_LIT("\r\n"));
        if (end == SIZE_MAX)
            return s.len;
        at += end;
        if (at + 2 >= s.len || (s.ptr[at + 2] != ' ' && s.ptr[at + 2] != '\t'))
            return at;
        at += 2;
    }
}

int pr_dkim_header_split(struct pr_slice header, struct dkim_header *ret)
{
    struct dkim_header h = {.loose = header.len > 0 && (header.ptr[0] == ' ' || header.ptr[0] == '\t')};
    if (header.len > DKIM_HEADER_MAX)
        return PR_ETOOBIG;
    while (header.len > 0 && !pr_slice_starts(header, PR_SLICE_LIT("\r\n"))) {
        size_t n = field_len(header);
        if (add(&h, pr_slice_head(header, n)) != 0) {
            pr_dkim_header_fini(&h);
            return PR_ETOOBIG;
        }
        header = pr_slice_from(header, PR_MIN(n + 2, header.len));
    }
    *ret = h;
    return 0;
}

void pr_dkim_header_fini(struct dkim_header *h)
{
    pr_free(h->fields);
    *h = (struct dkim_header){0};
}

size_t pr_dkim_header_count(const struct dkim_header *h, struct pr_slice name)
{
    size_t n = 0;
    for (size_t i = 0; i < h->n; i++)
        n += pr_slice_ieq(h->fields[i].name, name);
    return n;
}

const struct dkim_field *pr_dkim_header_first(const struct dkim_header *h, struct pr_slice name)
{
    for (size_t i = 0; i < h->n; i++)
        if (pr_slice_ieq(h->fields[i].name, name))
            return &h->fields[i];
    return NULL;
}

const struct dkim_field *pr_dkim_header_from_bottom(const struct dkim_header *h, struct pr_slice name, size_t n)
{
    for (size_t i = h->n; i-- > 0;)
        if (pr_slice_ieq(h->fields[i].name, name) && n-- == 0)
            return &h->fields[i];
    return NULL;
}
