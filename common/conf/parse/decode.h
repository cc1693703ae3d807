/* decode.h - converts a node tree into a struct, by the schema table; inside common/conf only.
 *
 * Owns: nothing; values live in the arena. Errors: all go to the report, not only the first. */
#ifndef PR_CONF_DECODE_H
#define PR_CONF_DECODE_H

#include "common/base/map.h"
#include "common/conf/parse/yaml_tree.h"
#include "common/conf/schema/schema.h"

/* Where a value was set, for the checks that involve several items and for `show --non-default`. */
struct conf_origin {
    struct conf_mark mark;
    const struct conf_mark *member_marks; /* of a list of scalars */
    bool refused; /* its value was invalid, which has been reported */
};

struct conf_decoder {
    const struct pr_conf_schema *schema;
    struct pr_arena *arena;
    struct pr_conf_report *report;
    const char *dir; /* folder of the file; or NULL */
    struct pr_map *origins; /* (item, element) -> struct conf_origin in the arena */
};

/* A file without settings, or no file (root NULL), is an empty map. */
struct conf_node *pr_conf_root_or_empty(struct conf_node *root, struct pr_arena *arena);
/* Sets dest (zeroed) to the defaults, then to the values in root. */
void pr_conf_decode(struct conf_decoder *d, const struct conf_node *root, void *dest);
/* Sets the defaults of everything directly in parent (NULL: the top) at base; lists of maps have their own base. */
void pr_conf_set_defaults(struct conf_decoder *d, const struct conf_item *parent, void *base);
/* The origin of an item that the file gives, or NULL. element: the entry of a list of maps, NULL at the top; an entry
 * itself is (list item, element). */
const struct conf_origin *pr_conf_origin_find(const struct pr_map *origins, const struct conf_item *item,
                                              const void *element);
/* Makes an item at the top count as given, or not, as it does in `from`. */
void pr_conf_origin_copy(struct pr_map *to, const struct pr_map *from, const struct conf_item *item, struct pr_arena *arena);
/* The file sets the item, but its value was invalid. */
bool pr_conf_was_refused(const struct pr_map *origins, const struct conf_item *item, const void *element);

#endif
