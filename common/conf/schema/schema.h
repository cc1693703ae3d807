/* schema.h - the table of configuration items, and functions based on it; inside common/conf only.
 *
 * Rules of the table: items are in the order of the file. A section or list of maps comes before its items. The path of
 * an item in a list of maps is "list[].key", and its offset is relative to the element. */
#ifndef PR_CONF_SCHEMA_H
#define PR_CONF_SCHEMA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/slice.h"
#include "common/conf/load.h"
#include "common/conf/hop_kinds.h"

enum conf_type {
    CONF_SECTION,   /* a map; no storage */
    CONF_ENTRIES,   /* a list of maps; storage: pointer to array of elem_size, count at offset_n */
    CONF_BOOL,      /* bool */
    CONF_UINT,      /* uint16_t, unsigned or uint64_t by size */
    CONF_PERCENT,   /* unsigned; with scale 100 in hundredths, up to 100% */
    CONF_DURATION,  /* uint64_t, in scale microseconds */
    CONF_SIZE,      /* uint64_t, bytes */
    CONF_BYTE_RATE, /* uint64_t, bytes per second */
    CONF_RATE,      /* struct pr_rate */
    CONF_QUOTA,     /* struct pr_quota */
    CONF_CIDR,      /* struct pr_cidr */
    CONF_HOSTPORT,  /* struct pr_hostport: host:port, [v6]:port, unix:/path */
    CONF_SERVER,    /* char *: address or address:port of a DNS server */
    CONF_ENDPOINT,  /* char *: ipc://path or tcp://host:port */
    CONF_PUBLIC_KEY, /* char *: a public CURVE key, Z85 */
    CONF_FQDN,      /* char *: a host name */
    CONF_DOMAIN,    /* char *: domain, or .domain for all below it; lower case */
    CONF_PATTERN,   /* char *: as CONF_DOMAIN, or "*" */
    CONF_DEST,      /* char *: as CONF_PATTERN, or a next hop as in routes */
    CONF_ROUTE,     /* struct pr_conf_route without its domain */
    CONF_STRING,    /* char *: one line of text */
    CONF_PATH,      /* char *: absolute */
    CONF_REGEX,     /* char *: compiles as PCRE2 */
    CONF_SECRET,    /* char *: text, or file:PATH */
    CONF_ENUM,      /* size of the field: index into choices as bool, unsigned or enum */
    CONF_CHOICE,    /* char *: one of choices */
    CONF_TYPE_NR,
};

enum conf_flags {
    CONF_F_LIST = 1,     /* list of scalars: pointer to array, count at offset_n */
    CONF_F_KEY = 2,      /* names the element in a list of maps: required, unless it has a default; unique (several of them:
                            together) */
    CONF_F_REQUIRED = 4, /* in a list of maps */
    CONF_F_EMPTY = 8,    /* the empty text is a value */
    CONF_F_MX = 16,      /* "mx:" before the name means mail exchangers: see site.h */
    CONF_F_NOT = 32,     /* "!" before the name makes an exception */
    CONF_F_RARE = 64,    /* means nothing for most entries of its list, so it is not shown while it has its default */
    CONF_F_UNSET = 128,  /* a variable that is empty leaves it unset, so that machines with and without it can share a file */
    CONF_F_PATTERNS = 256, /* "regexp:" or "pcre:" before the path gives the syntax of the file */
    CONF_F_AUTO = 512,     /* a number, or "auto", which is stored as PR_CONF_AUTO */
};

struct conf_item {
    const char *path;
    enum conf_type type;
    unsigned flags;
    size_t offset, size;  /* of the field; for lists: the pointer, size of one element */
    size_t offset_n;      /* of the count (size_t) */
    const char *def;      /* default as text, list members separated by ", "; NULL: none */
    const char *def_help; /* text for a default that is computed during the load; or NULL */
    uint64_t min, max;    /* of the stored value; max 0: no limit but the type's */
    uint64_t scale;       /* CONF_DURATION: microseconds per stored unit */
    const char *unit;     /* shown with plain numbers; or NULL */
    const char *choices;  /* a|b|c */
    enum pr_conf_reload reload;
    const char *help;
};

static inline bool pr_conf_item_is_silent(const struct conf_item *item, struct pr_slice value)
{
    return (item->flags & CONF_F_RARE) != 0 && pr_slice_eq_str(value, item->def);
}

struct pr_conf_schema {
    const struct conf_item *items;
    size_t n;
};

extern const struct pr_conf_schema pr_conf_schema;

/* Name and JSON form of the types. */
struct conf_type_info {
    const char *name;     /* for people */
    const char *example;  /* an example value */
    const char *pattern;  /* JSON Schema pattern of the text form; or NULL */
};
extern const struct conf_type_info pr_conf_types[CONF_TYPE_NR];

/* True if each element of the list of maps must have the item. */
static inline bool conf_item_is_required(const struct conf_item *item)
{
    return (item->flags & CONF_F_REQUIRED) != 0 || ((item->flags & CONF_F_KEY) != 0 && item->def == NULL);
}
/* The last part of the path. */
const char *pr_conf_item_key(const struct conf_item *item);
/* Is item a direct child of the section or list at parent (NULL: the top)? */
bool pr_conf_item_is_child(const struct conf_item *item, const struct conf_item *parent);
/* Its children in turn; begin with `last` NULL. Those of a list must follow it in the table, before anything else. */
const struct conf_item *pr_conf_next_child(const struct pr_conf_schema *s, const struct conf_item *parent, const struct conf_item *last);
/* The child of parent with that key, or NULL. */
const struct conf_item *pr_conf_schema_child(const struct pr_conf_schema *s, const struct conf_item *parent,
                                             struct pr_slice key);
const struct conf_item *pr_conf_schema_find(const struct pr_conf_schema *s, const char *path);
/* Position of word in choices (a|b|c), or SIZE_MAX; the i-th choice, empty at the end. */
size_t pr_conf_choice_find(const char *choices, struct pr_slice word);
struct pr_slice pr_conf_choice_at(const char *choices, size_t i);

#endif
