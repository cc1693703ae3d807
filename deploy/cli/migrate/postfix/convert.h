/* convert.h - the parts of `postrider migrate postfix`; inside this folder only.
 *
 * A part reads parameters through a view, and records what became of each one. report.c lists what no part has taken as
 * not possible, unless it knows why it is not needed. Strings and lists live as long as the conversion; lists end with
 * NULL. Thread: main. */
#ifndef PR_DEPLOY_CLI_MIGRATE_POSTFIX_CONVERT_H
#define PR_DEPLOY_CLI_MIGRATE_POSTFIX_CONVERT_H

#include "common/base/alloc.h"
#include "deploy/cli/migrate/migration.h"
#include "deploy/cli/migrate/postfix/cf.h"

struct pf_conversion {
    struct migration m;
    struct pf_config cf;
    json_t *named;   /* by kind and name: the tables, classes and so on that exist, without their comments */
    json_t *closed;  /* keys: the listeners that defer all mail; "*": all of them */
    json_t *filters; /* keys: the arguments of FILTER actions in tables */
};

/* The parameters as one service sees them, and where their settings go. */
struct pf_view {
    struct pf_conversion *x;
    const struct pf_service *service; /* NULL: main.cf alone */
    json_t *map;
    const char *prefix; /* of the map in the reference: "", "ingress.listeners[]." */
};

#define PF_FORMAT(v, ...) cli_migration_format(&(v).x->m, __VA_ARGS__)
#define PF_STEP(v, ...) cli_migration_step(&(v).x->m, __VA_ARGS__)

static inline bool pf_eq(const char *a, const char *b) { return pr_slice_ieq_str(pr_slice_str(a), b); }
/* The rest after the prefix, or NULL. */
static inline const char *pf_after(const char *s, const char *prefix)
{
    return strncmp(s, prefix, strlen(prefix)) == 0 ? s + strlen(prefix) : NULL;
}
static inline const char **pf_words(struct pf_view v, const char *text) { return cli_pf_split(&v.x->cf, text, ", \t"); }
static inline struct pf_view pf_top(struct pf_view v) { return (struct pf_view){v.x, v.service, v.x->m.config, ""}; }
static inline struct pf_view pf_as(struct pf_view v, const struct pf_service *s)
{
    return (struct pf_view){v.x, s, v.map, v.prefix};
}
static inline struct pf_view pf_in(struct pf_view v, json_t *map, const char *prefix)
{
    return (struct pf_view){v.x, v.service, map, prefix};
}
static inline bool pf_given(struct pf_view v, const char *name)
{
    return cli_pf_entry(&v.x->cf, v.service, name) != NULL;
}
static inline bool pf_overridden(struct pf_view v, const char *name)
{
    return cli_pf_entry(&v.x->cf, v.service, name) != cli_pf_entry(&v.x->cf, NULL, name);
}
static inline const char *pf_text(json_t *map, const char *path)
{
    return json_string_value(cli_migration_get(map, path));
}
static inline void pf_put(json_t *map, const char *path, const char *text)
{
    cli_migration_set(map, path, cli_migration_string(text), NULL);
}

/* ---- values.c ---- */

/* The expanded value. cli_pf_take also records that the parameter became the setting at the path. */
const char *cli_pf_peek(struct pf_view v, const char *name);
const char *cli_pf_take(struct pf_view v, const char *name, const char *path);
bool cli_pf_yes(struct pf_view v, const char *name, const char *path);
/* unit: that of a time without one, as 's' or 'd', and the result is in seconds; 0 for a plain number. */
uint64_t cli_pf_number(struct pf_view v, const char *name, const char *path, char unit);
/* Takes the parameter, and sets the value with its name as the comment. NULL sets nothing. */
void cli_pf_set(struct pf_view v, const char *name, const char *path, json_t *value);
json_t *cli_pf_duration(struct pf_view v, uint64_t seconds);
json_t *cli_pf_list(const char **words);
/* Is the word in the list, which has commas or blanks between its members? These may contain * and [a-z]. */
bool cli_pf_among(const char *word, const char *list);
/* The part before the separator; *ret_rest is empty if there is none. */
const char *cli_pf_cut(struct pf_view v, const char *text, char separator, const char **ret_rest);

enum pf_form {
    PF_TEXT,
    PF_RAW,
    PF_PATH,
    PF_ADDRESS,
    PF_WORDS,
    PF_BOOL,
    PF_INVERSE,
    PF_COUNT,
    PF_SIZE,
    PF_SECONDS,
    PF_HOURS,
    PF_DAYS,
    PF_TABLES,
    PF_NETWORKS
};
enum pf_when { PF_IF_GIVEN, PF_ALWAYS /* Postfix's default differs from ours */, PF_IF_OVERRIDDEN };
/* A parameter that corresponds to one setting. */
struct pf_row {
    const char *name, *path;
    enum pf_form form;
    enum pf_when when;
};
void cli_pf_row(struct pf_view v, struct pf_row row);
void cli_pf_rows(struct pf_view v, const struct pf_row *rows, size_t n);

/* Gives the entry a name that is like `wish` and unique among its kind. An equal entry keeps its name; *ret_new says
 * which. */
const char *cli_pf_name(struct pf_view v, const char *kind, const char *wish, json_t *entry, bool *ret_new);
/* Steals the entry and adds it, with a name, to the list at the path, unless it is there. Returns its name. */
const char *cli_pf_add_named(struct pf_view v, const char *path, const char *wish, json_t *entry, const char *comment);
/* Steals an entry for a list whose entries name their listeners. They share one where that keeps the order. Returns a
 * new entry, or NULL. */
json_t *cli_pf_share(struct pf_view v, const char *path, json_t *entry, const char *listener, const char *comment);
/* A service that is not of type inet; NULL: there is none. */
const struct pf_service *cli_pf_service(struct pf_view v, const char *name);

/* ---- report.c ---- */

void cli_pf_mark(struct pf_entry *e, enum pf_verdict verdict, const char *text);
/* names: as for cli_pf_among. Applies to the service's options and to main.cf, unless something else takes them. */
void cli_pf_not_needed(struct pf_view v, const char *names, const char *why);
void cli_pf_not_possible(struct pf_view v, const char *name, const char *what_to_do);
/* The same for something that refuses mail: the view's listener, or every one, defers all mail. */
void cli_pf_close(struct pf_view v, const char *name, const char *what_to_do);
/* The same for something that protects outgoing mail, which then waits. */
void cli_pf_hold(struct pf_view v, const char *name, const char *what_to_do);
void cli_pf_report(struct pf_view v);

/* ---- tables.c; `name` is the parameter that is blamed for a fault ---- */

const char *cli_pf_path(struct pf_view v, const char *path);
/* type:name becomes an entry of `tables`; returns its name. */
const char *cli_pf_table(struct pf_view v, const char *name, const char *spec);
json_t *cli_pf_tables(struct pf_view v, const char *name);
/* All tables of the parameter as one; NULL: there are none. */
const char *cli_pf_one_table(struct pf_view v, const char *name);
/* The lines of a table or file; NULL: they cannot be listed. */
const char **cli_pf_lines(struct pf_view v, const char *spec);
/* The members of a list, with files and text tables written out. */
const char **cli_pf_members(struct pf_view v, const char *name);
/* Writes lines into a file beside the configuration, once, and returns its path. */
const char *cli_pf_file(struct pf_view v, const char *name, const char **lines, bool secret);
/* indexed.c: reports a text that differs from the index made of it. */
void cli_pf_compare_index(struct pf_view v, const char *name, const char *type, const char *path);
/* For header_checks and the like. */
json_t *cli_pf_check_files(struct pf_view v, const char *name);

/* ---- network.c ---- */

json_t *cli_pf_networks(struct pf_view v, const char *name);
/* inet:HOST:PORT or unix:/PATH, for a socket as the service sees it. */
const char *cli_pf_socket(struct pf_view v, const char *address);
/* Where an inet service listens. */
json_t *cli_pf_addresses(struct pf_view v);
/* Does master_service_disable turn the inet service off? Then it says so in the report. */
bool cli_pf_is_disabled(struct pf_view v);
/* Gives mynetworks its value if main.cf does not. */
void cli_pf_default_networks(struct pf_view v);

/* ---- the subjects ---- */

void cli_pf_general(struct pf_view v);
void cli_pf_domains(struct pf_view v);
void cli_pf_delivery(struct pf_view v);
void cli_pf_listeners(struct pf_view v);
void cli_pf_screen(struct pf_view listener);
void cli_pf_auth(struct pf_view listener);
/* Those of `ours` that a filter of SASL mechanisms allows; NULL: there is no filter. */
json_t *cli_pf_mechanisms(struct pf_view v, const char *name, const char *ours);
void cli_pf_server_tls(struct pf_view listener);
void cli_pf_client_tls(struct pf_view v);
void cli_pf_route_tls(struct pf_view route);
void cli_pf_restrictions(struct pf_view listener);
void cli_pf_restriction_classes(struct pf_view v);
/* Do the restrictions admit the trusted networks, and nobody else? */
bool cli_pf_only_trusted(struct pf_view listener);
void cli_pf_sendmail_content(struct pf_view v);
void cli_pf_notice_content(struct pf_view v);
void cli_pf_content(struct pf_view listener);
void cli_pf_side_queue(struct pf_view listener);
void cli_pf_spawn_services(struct pf_view v);
/* Adds a route for transport:nexthop, and returns it; NULL: the domain has one. */
json_t *cli_pf_route(struct pf_view v, const char *name, const char *domain, const char *transport);
/* Only its next hop. */
const char *cli_pf_via(struct pf_view v, const char *name, const char *transport);
/* Adds the route of a content filter, and returns its name. */
const char *cli_pf_filter(struct pf_view v, const char *name, const char *transport);
/* Converts the view's local, virtual or pipe service, and returns the next hop. */
const char *cli_pf_agent(struct pf_view v, const char *next_hop);

#endif
