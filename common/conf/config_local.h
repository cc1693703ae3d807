/* config_local.h - delivery as the recipient (deliverer/local). A part of config.h. */
#ifndef PR_CONF_CONFIG_LOCAL_H
#define PR_CONF_CONFIG_LOCAL_H

#include "common/conf/config_routes.h"

struct pr_conf_pipe {
    char *name, *user /* NAME or NAME:GROUP */, *flags, *directory, *null_sender;
    struct pr_conf_names argv;
    bool crlf;
    uint64_t size_bytes; /* 0: no limit */
    uint64_t timeout_ms; /* 0: local.timeout */
};

struct pr_conf_local {
    char *socket, *deliverer_user, *default_user;
    char *spool_directory, *home_mailbox, *mailbox_command, *luser_relay;
    char *mailbox_transport, *fallback_transport; /* as routes[].via */
    struct pr_conf_names aliases, mailbox_commands, forward_path, allow_commands, allow_files, locks;
    uint64_t mailbox_bytes; /* 0: no limit */
    uint64_t timeout_ms;
    unsigned concurrency;
    struct {
        char *base;
        struct pr_conf_names mailboxes, uids, gids;
        unsigned uid, gid /* 0: none */, minimum_uid;
        uint64_t mailbox_bytes;
    } virtual_;
    struct pr_conf_pipe *pipes;
    size_t n_pipes;
};

#endif
