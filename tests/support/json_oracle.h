/* Compares our reading of a text with jansson's. */
#ifndef PR_TESTS_SUPPORT_JSON_ORACLE_H
#define PR_TESTS_SUPPORT_JSON_ORACLE_H

#include "common/base/alloc.h"
#include "common/json/read.h"

static inline bool same_json(const json_t *a, const json_t *b)
{
    char *x = json_dumps(a, JSON_ENCODE_ANY), *y = json_dumps(b, JSON_ENCODE_ANY); /* shows the order of members too */
    bool same = x != NULL && y != NULL && strcmp(x, y) == 0;
    pr_free(x);
    pr_free(y);
    return same;
}

/* jansson skips a NUL after a number or a word, so with one we may refuse more, and for another reason. */
static inline bool reads_like_jansson(struct pr_slice text, size_t flags)
{
    json_error_t said, wanted;
    json_t *ours = pr_tree_read(text, flags, &said);
    json_t *theirs = json_loadb(text.len == 0 ? "" : text.ptr, text.len, flags, &wanted);
    bool same = ours != NULL && same_json(ours, theirs);
    if (ours == NULL && pr_slice_find(text, '\0') != SIZE_MAX)
        same = said.text[0] != '\0';
    else if (ours == NULL)
        same = theirs == NULL && strcmp(said.text, wanted.text) == 0 && said.line == wanted.line &&
               said.column == wanted.column && !pr_tree_too_many(&said);
    else if (json_is_object(ours) || json_is_array(ours))
        same = same && said.position == wanted.position;
    json_decref(ours);
    json_decref(theirs);
    return same;
}

#endif
