/* patterns.h - a list of regular expressions (Postfix: pcre_table(5)), tried in the order of the file; the first that
 * matches decides.
 *
 *   /pattern/flags  value        !/pattern/flags  value for what does not match
 *
 *   if /pattern/flags    lines up to endif are for what matches; also if !/pattern/
 *   endif
 *
 * In the value $1, ${1} or $(1) stands for what a group matched, and $$ for a dollar. Patterns ignore case and let the
 * dot match line breaks, as in Postfix; the flags i and s turn that off, and m, x, A, E and U are those of pcre_table.
 * Type regexp (regexp_table(5)) has POSIX patterns, the flags i, m and x, and /one/!/other/ for what matches only the first.
 * The operator writes the patterns, but peers choose the text to match. So matching has limits.
 *
 * Owns: its text. Thread: patterns never change, so any number of threads may use them, each with its own matcher.
 * Errors: a wrong line is noted and ignored. */
#ifndef PR_TABLE_PATTERNS_H
#define PR_TABLE_PATTERNS_H

#include "common/table/table.h"

struct pr_patterns;
struct pr_matcher;

/* What the patterns are for; static. */
struct pr_patterns_use {
    bool octets;     /* text in any character set: a dot is an octet. Otherwise UTF-8 */
    bool skips_slow; /* a pattern that reaches the limits does not match. Otherwise the search ends there */
    const char *(*check)(struct pr_slice value); /* why the value cannot be used, or NULL. May be NULL */
};

/* notes: empty at the start. PR_E*: the file cannot be used at all, and they say why. */
PR_MUST_USE int pr_patterns_load(const struct pr_conf_table *conf, const struct pr_patterns_use *use, struct pr_patterns **ret,
                                 struct pr_table_notes *notes);
/* The same for a path, perhaps after "regexp:" or "pcre:". NULL: it cannot be used. */
struct pr_patterns *pr_patterns_of_file(const char *file, const struct pr_patterns_use *use, struct pr_table_notes *notes);
/* NULL is a no-op. */
void pr_patterns_free(struct pr_patterns *s);

/* Calls the function for each usable value. */
void pr_patterns_each(const struct pr_patterns *s, void (*fn)(void *data, const char *file, unsigned line, struct pr_slice value), void *data);

struct pr_matcher *pr_matcher_new(void);
/* NULL is a no-op. */
void pr_matcher_free(struct pr_matcher *m);

struct pr_match {
    struct pr_slice value; /* in the patterns or in scratch; empty: the rule has none that can be used */
    const char *file;
    unsigned line;
    unsigned slow_line; /* of a pattern that reached the limits; 0: none did */
    int error;          /* PCRE2's, for that */
};
/* The first rule that matches one of the keys, which are several spellings of one. scratch: empty at the start. */
bool pr_patterns_find(const struct pr_patterns *s, struct pr_matcher *m, const struct pr_slice *keys, size_t n_keys,
                      struct pr_buf *scratch, struct pr_match *ret);

#endif
