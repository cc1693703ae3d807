/* sample.c - each reply rule needs a sample. This one takes the first alternative and few repetitions, and is then
 * tried. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/delivery/replies/replies.h"
#include "deploy/cli/migrate/bulk/sending.h"

enum { SAMPLE_MAX = 500, PATTERN_MAX = 2000 };

/* Where it matches first, or SIZE_MAX. */
static size_t match_at(struct pr_slice pattern, const char *text)
{
    int error;
    PCRE2_SIZE offset;
    pcre2_code *code =
        pcre2_compile((PCRE2_SPTR)pattern.ptr, pattern.len, PCRE2_CASELESS | PCRE2_UTF, &error, &offset, NULL);
    pcre2_match_data *m = pcre2_match_data_create(1, NULL);
    bool found =
        code != NULL && m != NULL && pcre2_match(code, (PCRE2_SPTR)text, strlen(text), 0, PCRE2_NOTEMPTY, m, NULL) >= 0;
    size_t at = found ? pcre2_get_ovector_pointer(m)[0] : SIZE_MAX;
    pcre2_match_data_free(m);
    pcre2_code_free(code);
    return at;
}

static const char *end_of_class(const char *p)
{
    p += p[1] == '^' ? 2 : 1;
    for (const char *first = p; *p != '\0' && (*p != ']' || p == first); p++) {
        const char *named = p[0] == '[' && p[1] == ':' ? strstr(p, ":]") : NULL;
        p = named != NULL ? named + 1 : p + (p[0] == '\\' && p[1] != '\0');
    }
    return p + (*p != '\0');
}

static const char *add_sequence(const char *p, struct pr_buf *out);

static const char *add_group(const char *p, struct pr_buf *out)
{
    size_t start = out->len;
    bool looks = p[0] == '?' && strspn(p + 1 + (p[1] == '<'), "=!") > 0;
    if (*p == '?') {
        p += strcspn(p, ":>=!)");
        p += *p != '\0' && *p != ')';
    }
    p = add_sequence(p, out);
    out->len = looks ? start : out->len;
    return p + (*p == ')');
}

static const char *add_atom(const char *p, struct pr_buf *out)
{
    static const char signs[] = "450123 6789xabcdefghijklmnopqrstuvwyz-.:;,_/#@()[]<>'\"!?*+=&%$";
    bool escaped = p[0] == '\\' && p[1] != '\0';
    const char *end = *p == '[' ? end_of_class(p) : p + 1 + escaped;
    if (*p == '(')
        return add_group(end, out);
    if (*p == '[' || (escaped && pr_is_alpha(p[1]))) {
        size_t at = match_at(pr_slice(p, (size_t)(end - p)), signs);
        if (at != SIZE_MAX)
            pr_buf_char(out, signs[at]);
    } else if (*p == '.' && (*end == '*' || *end == '+')) {
        pr_buf_str(out, " ... ");
    } else if (*p != '^' && *p != '$') {
        pr_buf_char(out, (char)(*p == '.' && out->len < 3 ? '5' : p[escaped]));
    }
    return end;
}

static const char *add_sequence(const char *p, struct pr_buf *out)
{
    size_t first_end = SIZE_MAX;
    while (*p != '\0' && *p != ')') {
        size_t start = out->len;
        uint32_t times;
        first_end = *p == '|' ? PR_MIN(first_end, start) : first_end;
        p = add_atom(p, out);
        if (*p == '{' && pr_parse_u32(pr_slice(p + 1, strspn(p + 1, "0123456789")), SAMPLE_MAX, &times) == 0) {
            for (size_t len = out->len - start; out->len < PR_MIN(start + len * times, (size_t)SAMPLE_MAX);)
                pr_buf_char(out, out->ptr[out->len - len]);
            p += strspn(p, "{0123456789,");
            p += *p == '}';
        }
        p += strspn(p, "*+?");
    }
    out->len = PR_MIN(out->len, first_end);
    return p;
}

bool cli_sample_reply(const char *pattern, struct pr_buf *out)
{
    static const char *const around[][2] = {{"", ""},       {"", " ..."}, {"", "0 ..."},
                                            {"", "50 ..."}, {"451 ", ""}, {"451 ", " ..."}};
    struct pr_buf raw = {0}, words = {0};
    bool found = false;
    if (strlen(pattern) > PATTERN_MAX)
        return false;
    (void)add_sequence(pattern, &raw);
    for (struct pr_slice rest = pr_buf_slice(&raw), word; (word = pr_take_word(&rest, " \t\r\n")).len > 0;)
        pr_buf_printf(&words, "%s%.*s", words.len == 0 ? "" : " ", PR_SLICE_ARG(word));
    for (size_t i = 0; i < PR_ARRAY_LEN(around) && !found && words.len > 0; i++) {
        struct pr_slice text;
        uint16_t code;
        pr_buf_clear(out);
        pr_buf_printf(out, "%s%s%s", around[i][0], pr_buf_cstr(&words), around[i][1]);
        found = pr_reply_parse(pr_buf_slice(out), &code, &text) && code >= 400 && code < 600 &&
                pr_buf_cstr(out)[3] == ' ' && match_at(pr_slice_str(pattern), pr_buf_cstr(out)) != SIZE_MAX;
    }
    pr_buf_fini(&raw);
    pr_buf_fini(&words);
    return found;
}
