/* joined.h - what a machine knows of its cluster besides the configuration file. It is in <data_dir>/cluster:
 *
 *   joined       the roles, name, address and zone with which the machine has joined
 *   roster       the schedulers, as last heard (roster.h)
 *   admin-token  of a cluster that grew from one machine: with it schedulers use each other's admin API
 *   upgrade      whether the cluster may still have a scheduler of the previous release (upgrade.h)
 *   ROLE.key, allowed   as in cluster.keys (common/net/bus/keys.h)
 *
 * The directory CONFIGURATION.cluster, beside the configuration, has a copy. It counts while the data directory has no
 * file `joined`, so that a machine that has lost its disk does not start as a single one.
 *
 * A load of the configuration reads the first four. Owns: nothing. Thread: any. Errors: 0 or an errno. */
#ifndef PR_CONF_JOINED_H
#define PR_CONF_JOINED_H

#include "common/conf/roster.h"

/* A scheduler's ports, counted from that of its address. */
enum { PR_PORT_USUAL = 7101, PR_PORT_BULK = 1, PR_PORT_PEER = 2, PR_PORT_ADMIN = 3, PR_PORT_JOIN = 4 };

struct pr_joined {
    unsigned roles;             /* one bit for each enum pr_role */
    const char *name;           /* of the keys */
    const char *address, *zone; /* of the scheduler; NULL: none */
};

/* If root writes these, they get the owner of the directory. */
PR_MUST_USE int pr_joined_save(const char *dir, const struct pr_joined *j);
PR_MUST_USE int pr_joined_save_roster(const char *dir, const struct pr_roster *r);
PR_MUST_USE int pr_joined_save_file(const char *dir, const char *name, struct pr_slice text);
/* ENOENT: it has not joined; EILSEQ: the file is damaged. The texts are in the arena. */
PR_MUST_USE int pr_joined_load(const char *dir, struct pr_arena *arena, struct pr_joined *ret);
/* NULL: there is no such file, or it cannot be read. */
char *pr_joined_load_file(const char *dir, const char *name, struct pr_arena *arena);

/* Where the copy is; NULL: the configuration has no file. */
char *pr_joined_copy_dir(const struct pr_config *c, struct pr_arena *arena);
/* Brings the copy up to date, if the machine has joined. */
PR_MUST_USE int pr_joined_mirror(const struct pr_config *c);
/* Fills cluster.dir from the copy, if the configuration was loaded with that. */
PR_MUST_USE int pr_joined_recover(const struct pr_config *c);
static inline bool pr_config_has_bus_keys(const struct pr_config *c)
{
    return c->cluster.keys != NULL || c->cluster.joined != 0 || c->cluster.n_seeds > 0;
}
/* On a machine that has joined, cluster.nodes corrects the addresses of the roster, and takes the keys from there. */
static inline bool pr_config_lists_only_addresses(const struct pr_config *c)
{
    return c->cluster.joined != 0 && c->cluster.keys == NULL;
}

/* "HOST", "HOST:PORT" or "tcp://HOST:PORT" as a scheduler's address. NULL: it is none of them, or no room is left for
 * the other ports. */
char *pr_joined_address(struct pr_arena *arena, struct pr_slice text);
/* The port that is `step` above such an address. False: the address is not one of TCP. */
bool pr_joined_port(struct pr_arena *arena, const char *address, unsigned step, struct pr_hostport *ret);
/* Our own scheduler at that address, if the list does not have it. */
struct pr_conf_node pr_joined_node(const struct pr_config *c, struct pr_arena *arena, const char *name,
                                   const char *address);

/* The first secret for that role which this process could read; NULL: there is none. */
const struct pr_conf_join_secret *pr_config_join_secret(const struct pr_config *c, unsigned role);

#endif
