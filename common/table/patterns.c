#include "common/table/patterns.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/table/blocks.h"
#include "common/table/posix.h"

enum { MATCH_LIMIT = 200000, DEPTH_LIMIT = 1000, HEAP_LIMIT_KIB = 4096 };

struct pattern {
    pcre2_code *code;
    pcre2_code *second;    /* of /one/!/other/; or NULL */
    bool second_other;
    bool longest;          /* POSIX: of the matches at one place the longest counts, not the first */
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
    bool posix;
};

struct pr_matcher {
    pcre2_match_context *limits;
    pcre2_match_data *match; /* has room for the groups of any pattern */
};

void pr_patterns_free(struct pr_patterns *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < s->n; i++) {
        pcre2_code_free(s->patterns[i].code);
        pcre2_code_free(s->patterns[i].second);
    }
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
            return "a dollar sign that is not a reference: write $$";
        if (group > 0 && other)
            return "a negated pattern has no groups";
        if (group > (int)groups)
            return "the value refers to a group that the pattern does not have";
    }
    return NULL;
}

struct written {
    struct pr_slice pattern, flags;
    bool other;
};

/* Takes `/pattern/flags` or `!/pattern/flags` from the text. Returns NULL, or the error. */
static const char *take_pattern(struct pr_slice *text, struct written *ret)
{
    struct pr_slice s = *text;
    for (ret->other = false; s.len > 0 && s.ptr[0] == '!'; ret->other = !ret->other)
        s = pr_slice_trim(pr_slice_from(s, 1));
    if (s.len < 2 || pr_is_alnum(s.ptr[0]) || s.ptr[0] == '\\' || (unsigned char)s.ptr[0] > 0x7e)
        return "a line is `/pattern/ value`";
    size_t end = 1;
    while (end < s.len && s.ptr[end] != s.ptr[0])
        end += s.ptr[end] == '\\' && end + 1 < s.len ? 2 : 1;
    if (end >= s.len)
        return "the pattern has no end";
    ret->pattern = pr_slice(s.ptr + 1, end - 1);
    s = pr_slice_from(s, end + 1);
    for (end = 0; end < s.len && s.ptr[end] != ' ' && s.ptr[end] != '\t' && s.ptr[end] != '!';)
        end++;
    ret->flags = pr_slice_head(s, end);
    *text = pr_slice_from(s, end);
    return NULL;
}

/* These return NULL, or the error; an error of PCRE2 is written to text. */
static const char *compile(struct pr_slice pattern, uint32_t options, pcre2_code **ret, char text[static 160])
{
    int code;
    PCRE2_SIZE offset;
    *ret = pcre2_compile((PCRE2_SPTR)pattern.ptr, pattern.len, options, &code, &offset, NULL);
    if (*ret != NULL)
        return NULL;
    (void)pcre2_get_error_message(code, (PCRE2_UCHAR *)text, 160);
    return text;
}

static const char *compile_pcre(const struct written *w, bool octets, pcre2_code **ret, char text[static 160])
{
    uint32_t options = PCRE2_CASELESS | PCRE2_DOTALL;
    for (size_t i = 0; i < w->flags.len; i++)
        if (!take_flag(w->flags.ptr[i], &options))
            return "an unknown flag after the pattern: i, m, s, x, A, E or U";
    return compile(w->pattern, options | (octets ? 0 : PCRE2_UTF | PCRE2_MATCH_INVALID_UTF), ret, text);
}

static const char *compile_posix(const struct written *w, pcre2_code **ret, char text[static 160])
{
    uint32_t options = PCRE2_CASELESS | PCRE2_DOTALL | PCRE2_DOLLAR_ENDONLY | PCRE2_ALT_CIRCUMFLEX;
    struct pr_buf pattern = {0};
    for (size_t i = 0; i < w->flags.len; i++)
        if (strchr("imx", w->flags.ptr[i]) == NULL || !take_flag(w->flags.ptr[i], &options))
            return "an unknown flag after the pattern: i, m or x";
    const struct posix_syntax syntax = {.basic = (options & PCRE2_EXTENDED) != 0, .lines = (options & PCRE2_MULTILINE) != 0};
    const char *why = pr_posix_to_pcre(w->pattern, syntax, &pattern);
    if (why == NULL)
        why = compile(pr_slice_str(pr_buf_cstr(&pattern)), options & ~PCRE2_EXTENDED, ret, text);
    pr_buf_fini(&pattern);
    return why;
}

static bool has_escape(struct pr_slice pattern, char c)
{
    for (size_t i = 0; i + 1 < pattern.len; i++)
        if (pattern.ptr[i] == '\\' && pattern.ptr[++i] == c)
            return true;
    return false;
}

#define FOR_POSIX "for a POSIX file write type: regexp, or regexp:/path in checks"

/* Such a pattern is valid, and silently fails to match. */
static void warn_of_other_syntax(const struct pr_patterns *s, unsigned line, struct pr_slice pattern)
{
    if (s->posix && has_escape(pattern, 'd'))
        pr_table_warning(&s->content, line, "\\d is not a digit in a POSIX pattern: write [0-9]");
    if (!s->posix && (has_escape(pattern, '<') || has_escape(pattern, '>')))
        pr_table_warning(&s->content, line, "\\< and \\> are plain < and > in PCRE, not word boundaries: " FOR_POSIX);
}

/* The rest of the line is the value. */
static const char *parse_pattern(const struct pr_patterns *s, struct pr_slice rest, struct pattern *ret, char text[static 160])
{
    struct written one, two = {0};
    struct pr_text_fault fault;
    const char *why = take_pattern(&rest, &one);
    if (why == NULL && pr_text_check(one.flags, one.flags, &fault) != 0)
        why = memcpy(text, fault.text, strlen(fault.text) + 1);
    if (why == NULL && pr_slice_starts(rest, PR_SLICE_LIT("!")))
        why = s->posix ? take_pattern(&rest, &two) : "PCRE has no second pattern: " FOR_POSIX;
    if (why == NULL)
        why = s->posix ? compile_posix(&one, &ret->code, text) : compile_pcre(&one, s->use->octets, &ret->code, text);
    if (why == NULL && two.pattern.ptr != NULL)
        why = compile_posix(&two, &ret->second, text);
    if (why != NULL) {
        pcre2_code_free(ret->code);
        return why;
    }
    warn_of_other_syntax(s, ret->line, one.pattern);
    ret->other = one.other;
    ret->second_other = two.other;
    ret->longest = s->posix;
    ret->value = pr_slice_trim(rest);
    return NULL;
}

/* Adds a rule; SIZE_MAX: the pattern is wrong, and the error has been noted. */
static size_t add_pattern(struct pr_patterns *s, unsigned line, struct pr_slice pattern)
{
    char text[160];
    PR_ARRAY_GROW(s->patterns, s->n, s->cap, 16);
    s->patterns[s->n] = (struct pattern){.line = line};
    const char *why = parse_pattern(s, pattern, &s->patterns[s->n], text);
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
                "text after the pattern of an `if` is left out: lines up to `endif` begin without white space");
    for (size_t rule; (rule = pr_table_blocks_end(&blocks, &s->content)) != SIZE_MAX;)
        end_block(s, rule);
}

int pr_patterns_load(const struct pr_conf_table *conf, const struct pr_patterns_use *use, struct pr_patterns **ret,
                     struct pr_table_notes *notes)
{
    struct pr_patterns *s = pr_new(struct pr_patterns);
    s->use = use;
    s->posix = conf->type == PR_TABLE_REGEXP;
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

/* Matches again for the groups of the longest match. If that cannot be found, as with back references, the first one counts. */
static void match_longest(const struct pr_matcher *m, const pcre2_code *code, struct pr_slice key)
{
    int room[1000];
    const PCRE2_SIZE *at = pcre2_get_ovector_pointer(m->match);
    PCRE2_SPTR text = (PCRE2_SPTR)key.ptr;
    if (pcre2_match(code, text, key.len, 0, 0, m->match, m->limits) < 0 || at[1] == key.len)
        return;
    size_t from = at[0];
    if (pcre2_dfa_match(code, text, key.len, from, PCRE2_ANCHORED, m->match, m->limits, room, PR_ARRAY_LEN(room)) < 0 ||
        pcre2_match(code, text, at[1], from, PCRE2_ANCHORED | PCRE2_ENDANCHORED | (at[1] < key.len ? PCRE2_NOTEOL : 0), m->match, m->limits) < 0)
        (void)pcre2_match(code, text, key.len, 0, 0, m->match, m->limits);
}

/* Does the pattern match one of the keys, or with `other` none? Returns 1 or 0, or PCRE2's error; *ret_key: the one that matches. */
static int match_any(const struct pr_matcher *m, const pcre2_code *code, bool other, const struct pr_slice *keys, size_t n,
                     struct pr_slice *ret_key)
{
    int rc = PCRE2_ERROR_NOMATCH;
    for (size_t i = 0; i < n && rc == PCRE2_ERROR_NOMATCH; i++) {
        *ret_key = keys[i];
        rc = pcre2_match(code, (PCRE2_SPTR)ret_key->ptr, ret_key->len, 0, 0, m->match, m->limits);
    }
    return rc >= 0 ? !other : rc == PCRE2_ERROR_NOMATCH ? other : rc;
}

bool pr_patterns_find(const struct pr_patterns *s, struct pr_matcher *m, const struct pr_slice *keys, size_t n_keys,
                      struct pr_buf *scratch, struct pr_match *ret)
{
    *ret = (struct pr_match){.file = s->content.name};
    for (size_t i = 0; i < s->n; i++) {
        const struct pattern *p = &s->patterns[i];
        struct pr_slice key = {NULL, 0};
        int rc = match_any(m, p->code, p->other, keys, n_keys, &key);
        if (rc == 1 && p->second != NULL)
            rc = match_any(m, p->second, p->second_other, keys, n_keys, &(struct pr_slice){0});
        if (rc < 0) {
            ret->slow_line = p->line;
            ret->error = rc;
            if (!s->use->skips_slow)
                return false;
        }
        bool matches = rc == 1;
        if (!matches && p->end > 0)
            i = p->end - 1;
        if (!matches || p->end > 0)
            continue;
        ret->line = p->line;
        if (p->other || pr_slice_find(p->value, '$') == SIZE_MAX) {
            ret->value = p->value;
        } else {
            if (p->longest)
                match_longest(m, p->code, key);
            fill_in(m, p, key, scratch);
            ret->value = pr_buf_slice(scratch);
        }
        return true;
    }
    return false;
}

struct pr_patterns *pr_patterns_of_file(const char *file, const struct pr_patterns_use *use, struct pr_table_notes *notes)
{
    struct pr_patterns *p = NULL;
    char *path = (char *)(uintptr_t)pr_conf_checks_path(file);
    bool posix = pr_slice_starts(pr_slice_str(file), PR_SLICE_LIT("regexp:"));
    const struct pr_conf_table conf = {.name = path, .type = posix ? PR_TABLE_REGEXP : PR_TABLE_PCRE, .file = path};
    return pr_patterns_load(&conf, use, &p, notes) == 0 ? p : NULL;
}
