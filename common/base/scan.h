/* scan.h - questions that parsers ask about a text: its characters, its words, its place in a list of names. ASCII
 * only, whatever the locale. Owns: nothing. Thread: any. */
#ifndef PR_BASE_SCAN_H
#define PR_BASE_SCAN_H

#include "common/base/alloc.h"
#include "common/base/buf.h"

/* Only letters, digits and characters of `also`. These are true of an empty text. */
bool pr_all_alnum(struct pr_slice s, const char *also);
/* Only printable ASCII, and no character of `except`. */
bool pr_all_printable(struct pr_slice s, const char *except);
bool pr_no_controls(struct pr_slice s);
/* One or more digits, and nothing else. */
bool pr_is_number(struct pr_slice s);

/* The index of s among n names, or n. A name may be NULL. The second function ignores case. */
size_t pr_name_index(struct pr_slice s, const char *const *names, size_t n);
size_t pr_name_iindex(struct pr_slice s, const char *const *names, size_t n);
/* Is s in the array, ignoring case? */
#define PR_IS_ONE_OF(s, array) (pr_name_iindex((s), (array), PR_ARRAY_LEN(array)) < PR_ARRAY_LEN(array))
/* For the lists of a configuration. */
bool pr_name_listed(struct pr_slice s, char *const *names, size_t n);
/* Is it one of these words, which spaces separate? The second function ignores case. */
bool pr_has_word(struct pr_slice words, struct pr_slice word);
bool pr_has_iword(struct pr_slice words, struct pr_slice word);

/* Skips characters of `blanks`, and takes what follows up to the next one. */
struct pr_slice pr_take_word(struct pr_slice *rest, const char *blanks);
/* At most max octets, cut between characters of UTF-8. */
struct pr_slice pr_utf8_head(struct pr_slice s, size_t max);
/* What follows the last @; empty if there is none. */
struct pr_slice pr_domain_of(struct pr_slice address);
/* One more than its dots. */
size_t pr_domain_labels(struct pr_slice domain);
/* Is the name that domain, or below it? Ignores case. */
bool pr_domain_within(struct pr_slice name, struct pr_slice domain);
/* Appends s in double quotes, with a backslash before each quote and backslash. */
void pr_add_quoted(struct pr_slice s, struct pr_buf *out);

#endif
