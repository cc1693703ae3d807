/* impl.h - the private part of a loaded configuration; inside common/conf only. */
#ifndef PR_CONF_IMPL_H
#define PR_CONF_IMPL_H

#include <stdatomic.h>

#include "common/base/arena.h"
#include "common/base/map.h"
#include "common/conf/config.h"
#include "common/conf/parse/decode.h"
#include "common/conf/parse/lost.h"
#include "common/conf/url.h"

struct conf_impl {
    atomic_uint refs;
    const char *file; /* as given to the load; NULL */
    const struct conf_part *last_part; /* of the further files */
    struct pr_arena arena; /* everything the configuration points to */
    struct pr_map origins; /* see decode.h */
    const struct pr_conf_lost *lost; /* see lost.h */
    struct pr_map lacking; /* the entries for which pr_config_lacks is true */
    struct pr_map routes;  /* domain pattern -> struct pr_conf_route */
    struct pr_map limits;  /* destination pattern -> struct pr_conf_limit */
    struct pr_map logins;  /* login -> struct pr_conf_login */
    struct pr_map roles;   /* domain pattern -> enum mail_domain_role, of own and virtual domains */
    struct pr_map tls;         /* destination pattern -> struct pr_conf_tls */
    struct pr_map credentials; /* next hop -> struct pr_conf_credentials */
    struct pr_map sources;     /* name -> struct pr_conf_source */
    struct pr_conf_route *relays; /* copies of sources[].via */
    size_t n_relays;
    struct pr_map pools;       /* name -> struct pr_conf_pool */
    struct pr_map members;     /* pool and source -> the pool, if it has the source */
    uint64_t **weights_up_to;  /* by the index of a pool and of its member: the sum of weights, with that member's */
    struct pr_map tenants, lifetimes; /* name; tenant and class -> entry */
    struct pr_map transactional;      /* tenants to which a listener or login gives this class */
    struct pr_map providers;   /* domain pattern -> struct pr_conf_provider */
    struct pr_map pool_senders, pool_tenants; /* domain pattern, tenant -> struct pr_conf_pool */
    struct pr_conf_route default_route, lost_filter, lost_transport, dev_null;
    struct conf_transports *transports; /* transport.c */
    struct pr_conf_tls default_tls;
    struct pr_conf_limit default_limit, user_limit;
    bool may_meet_old; /* see upgrade.h */
    bool has_local; /* see pr_config_has_local */
    uint64_t shortest_lifetime_ms; /* of limits[]; 0: none has one */
    struct pr_config *provider_file; /* a reference; NULL: none, or the shipped one */
    struct pr_config *written;       /* a reference, see running.h; NULL: this is it */
    bool by_site; /* some setting is about mail exchangers: see site.h */
};

static inline struct conf_impl *conf_impl(const struct pr_config *c) { return c->impl; }

/* The machine's name, with its domain if that is known without a network query; never empty. */
void pr_conf_machine_name(struct pr_buf *out);
struct pr_config *pr_conf_new(void);
/* Reads the files of joined.h. */
void pr_conf_cluster_joined(struct pr_config *c, struct pr_conf_report *report);
/* Sets up the nodes of the cluster. Call it before the defaults of bus and admin.scheduler, which come from our own
 * node. */
void pr_conf_cluster_nodes(struct pr_config *c);
/* Makes the single node of a configuration without a cluster; call it after everything else is set. */
void pr_conf_cluster_lone(struct pr_config *c);
bool pr_conf_split_tcp(struct pr_slice endpoint, struct pr_slice *ret_host, uint32_t *ret_port);
char *pr_conf_address_beside(struct pr_arena *arena, const char *address, unsigned step, const char *suffix);
/* forwarding.c */
bool pr_conf_domain_listed(struct pr_slice domain, char *const *patterns, size_t n);
/* If the configuration has no virtual_domains, takes the domains that have their own line in virtual_aliases. Reads
 * those files. */
void pr_conf_tables_derive(struct pr_config *c, struct pr_conf_report *report);
void pr_conf_milters_derive(struct pr_config *c);
struct conf_fault;
int pr_conf_parse_milter(struct pr_slice s, struct pr_arena *arena, struct pr_hostport *ret, struct conf_fault *f);
/* tenants.c */
void pr_conf_tenants_index(struct pr_config *c);
const struct pr_conf_lifetime *pr_conf_lifetime_named(const struct pr_map *map, struct pr_slice tenant, unsigned class_,
                                                      const struct pr_conf_lifetime *put);
/* The entry of the provider that this domain belongs to, which has the values that the domain's own entry does not set; NULL. */
const struct pr_conf_limit *pr_conf_limit_of_provider(const struct pr_config *c, const struct pr_conf_limit *l);
/* running.c */
struct pr_conf_running;
/* Joining a cluster or leaving it changes what the node is. */
bool pr_conf_cluster_needs_restart(const struct pr_config *a, const struct pr_config *b);
/* After the decoding, before anything is derived. */
void pr_conf_keep_running(struct pr_config *c, unsigned readers, const struct pr_conf_running *running);
/* pr_config_load_by; running may be NULL. */
int pr_conf_load_running(unsigned readers, const char *path, const struct pr_conf_running *running, struct pr_config **ret,
                         struct pr_conf_errors **reterr_errors);
/* Returns errno. */
int pr_conf_read_file(const char *path, struct pr_buf *out);
/* The folder of the file, where relative names in it begin; NULL is the working folder. */
const char *pr_conf_folder_of(const char *file, struct pr_arena *arena);
/* provider_file.c; arena: that of the tree */
void pr_conf_provider_file_add(struct pr_config *c, struct conf_node *root, const char *dir, struct pr_arena *arena, struct pr_conf_report *report);
/* provider.c */
void pr_conf_providers_index(struct pr_config *c);
/* warmup.c; the index after that of pools */
void pr_conf_warmup_index(struct pr_config *c);
struct pr_conf_own_calendar;
bool pr_conf_parse_calendar(struct pr_slice text, struct pr_arena *arena, struct pr_conf_own_calendar *ret);
void pr_conf_calendar_name(const struct pr_config *c, struct pr_slice name, struct pr_buf *out);
/* lost.c */
enum conf_lost_as {
    CONF_LOST_DEFAULT, /* a list keeps its default too */
    CONF_LOST_PART,    /* nobody uses the entry or member of a list that has the value */
    CONF_LOST_FILE,    /* the setting names a file: the daemon goes on as if that could not be read */
};
struct conf_lost_rule {
    const char *path;
    unsigned needed_by; /* PR_CONF_BY_* */
    enum conf_lost_as as;
    const char *effect; /* on those who do not need it */
};
const struct conf_lost_rule *pr_conf_lost_rule(const char *path);
/* What happens in a program that does not need the setting. */
const char *pr_conf_lost_effect(const struct conf_lost_rule *rule);
/* A mistake there stops everybody: who belongs to the cluster, and by which key, is never guessed. */
bool pr_conf_lost_is_vital(const struct conf_item *item);
/* Adds a lost value. The texts of l may be temporary. */
void pr_conf_lost_add(struct pr_config *c, const struct pr_conf_lost *l, const struct conf_item *item);
/* For a mistake at a setting. Returns what happens if the readers of this load can do without that, otherwise NULL. */
const char *pr_conf_lost_mistake(struct pr_conf_report *r, struct conf_mark at, const char *reason);
/* Makes every look-up fail in a table that lacks something, and every signature with such a key. */
void pr_conf_lost_parts(struct pr_config *c);
/* The path that takes the place of a lost one: no file can have it, even if the right one appears a moment later. */
#define CONF_LOST_PATH "/dev/null/"
/* False for NULL and for a lost path, which was reported already. */
static inline bool conf_is_path(const char *path) { return path != NULL && strncmp(path, CONF_LOST_PATH, strlen(CONF_LOST_PATH)) != 0; }
const struct pr_conf_lost *pr_conf_lost_find(const struct pr_config *c, const struct conf_item *item, const void *element);
/* site.c; after pr_conf_index has filled the maps */
void pr_conf_sites_index(struct pr_config *c);
/* Is any setting about mail exchangers? Needs no index. */
bool pr_conf_names_sites(const struct pr_config *c);
/* hops.c */
/* Writes a text that is the same for all spellings of a next hop; overwrites out. */
void pr_conf_hop_key(struct pr_slice text, struct pr_buf *out);
/* After pr_conf_index. */
void pr_conf_hops_index(struct pr_config *c);
/* transport.c; the index after that of next hops */
void pr_conf_transports_index(struct pr_config *c);
void pr_conf_transports_free(struct pr_config *c);
const struct pr_conf_route *pr_conf_transport_route(const struct pr_config *c, struct pr_slice transport);
/* As pr_config_next_hop, for one that a table may name. */
int pr_conf_transport_hop(const struct pr_config *c, const struct pr_conf_route *hop, struct pr_slice *ret);
/* secrets.c */
struct conf_item;
/* element: the entry of a list of maps that contains the item, or NULL. */
bool pr_conf_is_secret(const struct pr_config *c, const struct conf_item *item, const void *element);
/* What is shown of an entry in the table of logins: its next hop. */
void pr_conf_secret_entry_text(const char *entry, bool marks, struct pr_buf *out);
/* Hides secrets in the messages of a load; c is the part that could be read. logins: the text names a table of logins. */
void pr_conf_hide_in_messages(const struct pr_config *c, bool logins, struct pr_conf_errors *e);
/* pool.c: the members of the pools, and the maps to find pools. */
void pr_conf_pools_index(struct pr_config *c);
/* Parses NAME or NAME:WEIGHT; false: invalid. */
bool pr_conf_pool_member(struct pr_slice text, struct pr_slice *ret_name, unsigned *ret_weight);
/* Looks up the exact name, then ".suffix" from the longest, then "*". */
void *pr_conf_most_specific(const struct pr_map *m, struct pr_slice name);
/* Completes limits from the entry "*", and builds the maps of lookup.c. */
void pr_conf_index(struct pr_config *c);

#endif
