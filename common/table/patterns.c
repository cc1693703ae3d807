#include "common/table/patterns.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/table/blocks.h"

enum { MATCH_LIMIT = 200000, DEPTH_LIMIT = 1000, HEAP_LIMIT_KIB = 4096 };

struct pattern {
    pcre2_code *code;
    bool other;            /* with `!`: for what does not match */
    size_t end;            /* of an `if`: index after its last rule; otherwise 0 */
    struct pr_slice value; /* empty: no value, or none that can be used */
    unsigned line;
};

struct pr_patterns {
    struct table_content content;
    struct pattern *patterns;
    size_t n, cap;
    const struct pr_patterns_use *use;
};

struct pr_matcher {
    pcre2_match_context *limits;
    pcre2_match_data *match; /* has room for the groups of any pattern */
};

void pr_patterns_free(struct pr_patterns *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < s->n; i++)
        pcre2_code_free(s->patterns[i].code);
    pr_free(s->patterns);
    pr_table_content_fini(&s->content);
    pr_free(s);
}

struct pr_matcher *pr_matcher_new(void)
{
    struct pr_matcher *m = pr_new(struct pr_matcher);
    m->limits = pcre2_match_context_create(NULL);
    m->match = pcre2_match_data_create(100, NULL);
    pr_assert(m->limits != NULL && m->match != NULL);
    (void)pcre2_set_match_limit(m->limits, MATCH_LIMIT);
    (void)pcre2_set_depth_limit(m->limits, DEPTH_LIMIT);
    (void)pcre2_set_heap_limit(m->limits, HEAP_LIMIT_KIB);
    return m;
}

void pr_matcher_free(struct pr_matcher *m)
{
    if (m == NULL)
        return;
    pcre2_match_data_free(m->match);
    pcre2_match_context_free(m->limits);
    pr_free(m);
}

static bool take_flag(char c, uint32_t *options)
{
    static const struct {
        char name;
        uint32_t bit;
    } flags[] = {
        {'i', PCRE2_CASELESS}, {'m', PCRE2_MULTILINE},      {'s', PCRE2_DOTALL},   {'x', PCRE2_EXTENDED},
        {'A', PCRE2_ANCHORED}, {'E', PCRE2_DOLLAR_ENDONLY}, {'U', PCRE2_UNGREEDY},
    };
    if (c == 'X')
        return true; /* PCRE2 is always this strict */
    for (size_t i = 0; i < PR_ARRAY_LEN(flags); i++)
        if (flags[i].name == c) {
            *options ^= flags[i].bit;
            return true;
        }
    return false;
}

/* Takes a reference after a dollar from *s. Returns its number; 0: a dollar sign; -1: neither. */
static int take_reference(struct pr_slice *s)
{
    char close = s->len == 0 ? '\0' : s->ptr[0] == '{' ? '}' : s->ptr[0] == '(' ? ')' : '\0';
    if (s->len > 0 && s->ptr[0] == '$') {
        *s = pr_slice_from(*s, 1);
        return 0;
    }
    if (close != '\0')
        *s = pr_slice_from(*s, 1);
    int group = 0;
    size_t n = 0;
    for (; n < s->len && n < 2 && pr_is_digit(s->ptr[n]); n++)
        group = group * 10 + (s->ptr[n] - '0');
    *s = pr_slice_from(*s, n);
    if (group == 0 || (close != '\0' && (s->len == 0 || s->ptr[0] != close)))
        return -1;
    if (close != '\0')
        *s = pr_slice_from(*s, 1);
    return group;
}

static const char *check_value(struct pr_slice value, uint32_t groups, bool other)
{
    for (size_t at; (at = pr_slice_find(value, '$')) != SIZE_MAX;) {
        value = pr_slice_from(value, at + 1);
        int group = take_reference(&value);
        if (group < 0)
            return "a dollar that is no reference: write $$";
        if (group > 0 && other)
            return "what does not match has no groups";
        if (group > (int)groups)
            return "the value refers to a group that the pattern does not have";
    }
    return NULL;
}

/* Parses `/pattern/flags` or `!/pattern/flags`; the rest of the text is the value. Returns NULL, or the error; an error
 * of PCRE2 is written to text. */
static const char *parse_pattern(struct pr_slice s, uint32_t utf, struct pattern *ret, char text[static 160])
{
    uint32_t options = PCRE2_CASELESS | PCRE2_DOTALL;
    ret->other = s.len > 0 && s.ptr[0] == '!';
    if (ret->other)
        s = pr_slice_trim(pr_slice_from(s, 1));
    if (s.len < 2 || pr_is_alnum(s.ptr[0]) || s.ptr[0] == '\\' || (unsigned char)s.ptr[0] > 0x7e)
        return "a line is `/pattern/ value`";
    char delimiter = s.ptr[0];
    size_t end = 1;
    while (end < s.len && s.ptr[end] != delimiter)
        end += s.ptr[end] == '\\' && end + 1 < s.len ? 2 : 1;
    if (end >= s.len)
        return "the pattern has no end";
    struct pr_slice pattern = pr_slice(s.ptr + 1, end - 1);
    for (end++; end < s.len && s.ptr[end] != ' ' && s.ptr[end] != '\t'; end++)
        if (!take_flag(s.ptr[end], &options))
            return "an unknown flag behind the pattern: i, m, s, x, A, E or U";
    ret->value = pr_slice_trim(pr_slice_from(s, end));
    int code;
    PCRE2_SIZE offset;
    ret->code = pcre2_compile((PCRE2_SPTR)pattern.ptr, pattern.len, options | utf, &code, &offset, NULL);
    if (ret->code != NULL)
        return NULL;
    (void)pcre2_get_error_message(code, (PCRE2_UCHAR *)text, 160);
    return text;
}

/* Adds a rule; SIZE_MAX: the pattern is wrong, and the error has been noted. */
static size_t add_pattern(struct pr_patterns *s, unsigned line, struct pr_slice pattern)
{
    char text[160];
    uint32_t utf = s->use->octets ? 0 : PCRE2_UTF | PCRE2_MATCH_INVALID_UTF;
    PR_ARRAY_GROW(s->patterns, s->n, s->cap, 16);
    s->patterns[s->n] = (struct pattern){.line = line};
    const char *why = parse_pattern(pattern, utf, &s->patterns[s->n], text);
    if (why == NULL)
        return s->n++;
    pr_table_wrong(&s->content, line, "%s", why);
    return SIZE_MAX;
}

/* A pattern with an unusable value stays, without the value. */
static void add_line(struct pr_patterns *s, const struct table_line *l)
{
    uint32_t groups = 0;
    size_t at = add_pattern(s, l->line, l->text);
    if (at == SIZE_MAX)
        return;
    struct pattern *p = &s->patterns[at];
    (void)pcre2_pattern_info(p->code, PCRE2_INFO_CAPTURECOUNT, &groups);
    const char *why = p->value.len == 0 ? "a pattern without a value" : check_value(p->value, groups, p->other);
    if (why == NULL && s->use->check != NULL)
        why = s->use->check(p->value);
    if (why == NULL)
        return;
    p->value = pr_slice("", 0);
    pr_table_wrong(&s->content, l->line, "%s: the pattern is used without one", why);
}

static void end_block(struct pr_patterns *s, size_t rule)
{
    if (rule != SIZE_MAX)
        s->patterns[rule].end = s->n;
}

static void read_patterns(struct pr_patterns *s)
{
    struct table_reader r;
    struct table_line l;
    struct table_blocks blocks = {.n = 0};
    pr_table_reader_init(&r, &s->content);
    while (pr_table_reader_next(&r, false, &l)) {
        struct pr_slice rest = l.text;
        if (pr_table_takes_word(&rest, "endif"))
            end_block(s, pr_table_blocks_endif(&blocks, &s->content, l.line));
        else if (pr_table_takes_word(&rest, "if"))
            pr_table_blocks_if(&blocks, &s->content, l.line, blocks.dead > 0 ? SIZE_MAX : add_pattern(s, l.line, rest));
        else if (blocks.dead == 0)
            add_line(s, &l);
    }
    for (size_t i = 0; i < s->n; i++)
        if (s->patterns[i].end > 0 && s->patterns[i].value.len > 0)
            pr_table_wrong(
                &s->content, s->patterns[i].line,
                "text behind the pattern of an `if` is left out: lines up to `endif` begin without white space");
    for (size_t rule; (rule = pr_table_blocks_end(&blocks, &s->content)) != SIZE_MAX;)
        end_block(s, rule);
}

int pr_patterns_load(const struct pr_conf_table *conf, const struct pr_patterns_use *use, struct pr_patterns **ret,
                     struct pr_table_notes *notes)
{
    struct pr_patterns *s = pr_new(struct pr_patterns);
    s->use = use;
    int rc = pr_table_content_load(&s->content, conf, notes);
    if (rc != 0) {
        pr_patterns_free(s);
        return rc;
    }
    read_patterns(s);
    *ret = s;
    return 0;
}

void pr_patterns_each(const struct pr_patterns *s, void (*fn)(void *data, const char *file, unsigned line, struct pr_slice value), void *data)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->patterns[i].end == 0 && s->patterns[i].value.len > 0)
            fn(data, s->content.name, s->patterns[i].line, s->patterns[i].value);
}

static void fill_in(const struct pr_matcher *m, const struct pattern *p, struct pr_slice key, struct pr_buf *out)
{
    struct pr_slice v = p->value;
    const PCRE2_SIZE *at = pcre2_get_ovector_pointer(m->match);
    uint32_t n = pcre2_get_ovector_count(m->match);
    for (size_t dollar; (dollar = pr_slice_find(v, '$')) != SIZE_MAX;) {
        pr_buf_add(out, pr_slice_head(v, dollar));
        v = pr_slice_from(v, dollar + 1);
        int group = take_reference(&v);
        if (group == 0)
            pr_buf_char(out, '$');
        else if (group > 0 && (uint32_t)group < n && at[2 * group] != PCRE2_UNSET)
            pr_buf_append(out, key.ptr + at[2 * group], at[2 * group + 1] - at[2 * group]);
    }
    pr_buf_add(out, v);
}

/* Does the pattern match one of the keys? Returns PCRE2's code; *ret_key: the one that matches. */
static int match_any(const struct pr_matcher *m, const struct pattern *p, const struct pr_slice *keys, size_t n,
                     struct pr_slice *ret_key)
{
    int rc = PCRE2_ERROR_NOMATCH;
    for (size_t i = 0; i < n && rc == PCRE2_ERROR_NOMATCH; i++) {
        *ret_key = keys[i];
        rc = pcre2_match(p->code, (PCRE2_SPTR)ret_key->ptr, ret_key->len, 0, 0, m->match, m->limits);
    }
    return rc;
}

bool pr_patterns_find(const struct pr_patterns *s, struct pr_matcher *m, const struct pr_slice *keys, size_t n_keys,
                      struct pr_buf *scratch, struct pr_match *ret)
{
    *ret = (struct pr_match){.file = s->content.name};
    for (size_t i = 0; i < s->n; i++) {
        const struct pattern *p = &s->patterns[i];
        struct pr_slice key = {NULL, 0};
        int rc = match_any(m, p, keys, n_keys, &key);
        if (rc < 0 && rc != PCRE2_ERROR_NOMATCH) {
            ret->slow_line = p->line;
            ret->error = rc;
            if (!s->use->skips_slow)
                return false;
        }
        bool matches = (rc < 0) == p->other && (rc >= 0 || rc == PCRE2_ERROR_NOMATCH);
        if (!matches && p->end > 0)
            i = p->end - 1;
        if (!matches || p->end > 0)
            continue;
        ret->line = p->line;
        if (p->other || pr_slice_find(p->value, '$') == SIZE_MAX) {
            ret->value = p->value;
        } else {
            fill_in(m, p, key, scratch);
            ret->value = pr_buf_slice(scratch);
        }
        return true;
    }
    return false;
}
