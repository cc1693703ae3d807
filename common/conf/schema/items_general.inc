/* items_general.inc - the machine, logs, the bus, the cluster, the admin API. */
    {.path = "include", .type = CONF_STRING, .flags = CONF_F_LIST, FIELDS(include, n_include), .max = 1024, .def = "",
     .help = "More configuration files, or directories whose *.yaml and *.yml files are read in name order. Sections are merged and "
             "lists are joined; a single value or named entry may appear in only one file."},
    {.path = "rollback_to", .type = CONF_CHOICE, FIELD(rollback_to), .choices = "0.6.0", .def_help = "none",
     .reload = PR_CONF_RESTART,
     .help = "After an upgrade from this release, the queue stays readable for it, and features that store new kinds of data wait. "
             "The upgrade is final once all schedulers have started without the setting. The variable POSTRIDER_ROLLBACK_TO "
             "also sets it."},
    {.path = "hostname", .type = CONF_FQDN, FIELD(hostname), .def_help = "the machine's name", .reload = PR_CONF_RESTART,
     .help = "Name of this server in the banner, EHLO, Received fields and bounces. It needs forward-confirmed reverse DNS, or other "
             "servers may refuse its mail."},
    {.path = "data_dir", .type = CONF_PATH, FIELD(data_dir), .def = "/var/lib/postrider", .reload = PR_CONF_RESTART,
     .help = "The queue: Raft log and database. Only one scheduler may use it. Never put it on a network file system."},
    {.path = "runtime_dir", .type = CONF_PATH, FIELD(runtime_dir), .def_help = "<data_dir>/run",
     .reload = PR_CONF_RESTART, .help = "Sockets of the bus and the admin API."},
    {.path = "one_process", .type = CONF_BOOL, FIELD(one_process), .def = "false", .reload = PR_CONF_RESTART,
     .help = "`postrider run` runs all three roles in one process. Mail is then not copied between them, which saves up to a third of "
             "the CPU time. If one role fails, all three restart. With cluster.keys their traffic is still encrypted, so little "
             "is saved. It gives up `separate_users`: a flaw in one role then reaches the queue and all keys."},
    {.path = "separate_users", .type = CONF_BOOL, FIELD(separate_users), .def = "true", .reload = PR_CONF_RESTART,
     .help = "Ingress and deliverer change to the users postrider-ingress and postrider-deliverer, and can read only the files that "
             "their own settings name. The package has these users, and its services the right to change to them. No daemon "
             "writes a core dump."},
    {.path = "memory", .type = CONF_SIZE, .flags = CONF_F_RARE, FIELD(memory_bytes), .def = "0", .max = GIB(65536),
     .reload = PR_CONF_RESTART,
     .help = "Memory budget of a daemon, or under `postrider run` of all three together. Buffers, caches and the log in memory "
             "are sized to fit, unless set explicitly. At least 64MiB; 0: the cgroup limit, or else the machine's memory."},
    {.path = "soft_bounce", .type = CONF_BOOL, FIELD(soft_bounce), .def = "false",
     .help = "A safety net for trying out a configuration: SMTP clients get 4yz instead of 5yz, and deliveries that fail permanently "
             "are retried until the message expires (Postfix: soft_bounce)."},
    {.path = "reload_on_change", .type = CONF_BOOL, FIELD(reload_on_change), .def = "false",
     .help = "Reload, as on SIGHUP, a second after the last change to this file, an included file, or a key or secret that it names "
             "(within a minute on systems without file events). An empty or invalid file changes nothing. Meant for Kubernetes; for "
             "manual edits, prefer `postrider config check` and SIGHUP."},

    SECTION("log", "Log lines, on standard error: one fact per line, `event key=value`."),
    {.path = "log.level", .type = CONF_CHOICE, FIELD(log.level), .def = "info", .choices = "error|warn|info|debug",
     .help = "error: an operator must act; warn: the service is impaired; info: the life of each message; debug: also each connect and "
             "disconnect. `postrider trace` shows SMTP dialogues."},
    {.path = "log.format", .type = CONF_CHOICE, FIELD(log.format), .def = "text", .choices = "text|json|postfix",
     .reload = PR_CONF_RESTART,
     .help = "text is for people and json for log collectors; both have the same fields. postfix writes lines like Postfix's "
             "mail log, for tools like fail2ban, logwatch and pflogsumm."},

    SECTION("bus", "The connection between the daemons and the scheduler."),
    {.path = "bus.address", .type = CONF_ENDPOINT, FIELD(bus.address), .def_help = "ipc://<runtime_dir>/bus",
     .reload = PR_CONF_RESTART, .help = "Control messages: ipc://PATH, or tcp://HOST:PORT, which is not encrypted. Other machines "
                                        "should join instead."},
    {.path = "bus.bulk_address", .type = CONF_ENDPOINT, FIELD(bus.bulk_address),
     .def_help = "ipc://<runtime_dir>/bus-bulk", .reload = PR_CONF_RESTART,
     .help = "A separate address for message bodies, so that they never delay control messages."},
    {.path = "bus.threads", .type = CONF_UINT, FIELD(bus.threads), .def = "0", .max = 32, .reload = PR_CONF_RESTART,
     .help = "Threads per daemon that encrypt and carry bus traffic. 0: one for every two processors, at most 8."},

    SECTION("cluster", "Several schedulers that replicate the queue. Without this section there is one, at bus.address. "
                       "Use the same section on every machine, except for node."),
    {.path = "cluster.node", .type = CONF_FQDN, FIELD(cluster.node), .max = 63, .def_help = "the machine's name",
     .reload = PR_CONF_RESTART, .help = "The name of this machine's scheduler. `postrider join` overrides it."},
    {.path = "cluster.address", .type = CONF_ENDPOINT, .flags = CONF_F_UNSET, FIELD(cluster.address), .def_help = "as given to `postrider join`",
     .reload = PR_CONF_RESTART,
     .help = "The address of this machine's scheduler, if nodes does not list it: tcp://HOST:PORT. It also uses the next four ports, "
             "for message bodies, replication, the admin API and joining. The other daemons learn a changed address automatically. An "
             "empty variable, as in ${env:NAME:-}, leaves it unset."},
    {.path = "cluster.seeds", .type = CONF_ENDPOINT, .flags = CONF_F_LIST, FIELDS(cluster.seeds, cluster.n_seeds), .max = 128,
     .reload = PR_CONF_RESTART,
     .help = "Schedulers through which a daemon with a join secret joins at startup. One name, such as a Kubernetes Service, may "
             "resolve to many."},
    {.path = "cluster.founders", .type = CONF_FQDN, .flags = CONF_F_LIST, FIELDS(cluster.founders, cluster.n_founders), .max = 128,
     .def_help = "the names in nodes",
     .help = "The schedulers that create the cluster. The first one does so once all the others report being new and no seed knows of a "
             "cluster. It has no effect afterwards."},
    {.path = "cluster.join_secrets", .type = CONF_ENTRIES, FIELDS(cluster.secrets, cluster.n_secrets), .max = 32,
     .help = "Long-lived secrets with which daemons join at the seeds. A daemon uses the first one of its role that it can read "
             "when it starts; schedulers accept all of them. Let an ingress or deliverer read only its own."},
    {.path = "cluster.join_secrets[].name", .type = CONF_FQDN, .flags = CONF_F_KEY, JOIN_SECRET(name), .max = 40,
     .help = "Appears in the audit log, and before the machine's name in the names of ingresses and deliverers."},
    {.path = "cluster.join_secrets[].role", .type = CONF_ENUM, .flags = CONF_F_REQUIRED, JOIN_SECRET(role),
     .choices = "scheduler|ingress|deliverer", .help = "The only role that may join with it."},
    {.path = "cluster.join_secrets[].secret", .type = CONF_SECRET, .flags = CONF_F_REQUIRED, JOIN_SECRET(secret), .min = 32,
     .help = "At least 32 random characters, such as the output of `openssl rand -hex 24`."},
    {.path = "cluster.nodes", .type = CONF_ENTRIES, FIELDS(cluster.listed, cluster.n_listed), .max = 128,
     .def_help = "one node at bus.address",
     .help = "Schedulers known in advance; the others are learned from them. The listed nodes create a new cluster together, and node i "
             "gets id i + 1. An entry overrides what the cluster says of that node. A reload keeps the "
             "connections to nodes that stay in the list."},
    {.path = "cluster.nodes[].name", .type = CONF_FQDN, .flags = CONF_F_KEY, NODE(name), .max = 63,
     .help = "Permanent name of the node; its disk belongs to this name."},
    {.path = "cluster.nodes[].address", .type = CONF_ENDPOINT, .flags = CONF_F_REQUIRED, NODE(address),
     .help = "Where the node listens for control messages from ingresses and deliverers. Given a host name, it listens on all "
             "addresses. The node itself uses a changed address after a restart."},
    {.path = "cluster.nodes[].bulk_address", .type = CONF_ENDPOINT, NODE(bulk_address), .def_help = "address, port + 1",
     .help = "Address for message bodies, and for copies of the queue to a new or lagging node."},
    {.path = "cluster.nodes[].peer_address", .type = CONF_ENDPOINT, NODE(peer_address), .def_help = "address, port + 2",
     .help = "Address for replication; only schedulers may connect."},
    {.path = "cluster.nodes[].admin", .type = CONF_HOSTPORT, NODE(admin),
     .def_help = "for this machine's node admin.scheduler; for others none",
     .help = "Admin API of the node, for the postrider command. The entry of this machine's node is also the default of "
             "admin.scheduler."},
    {.path = "cluster.nodes[].key", .type = CONF_PUBLIC_KEY, NODE(key),
     .help = "Public key of the node, as `postrider keys show` prints it. Required when an address is neither ipc:// nor "
             "loopback, except on a machine that has joined. The node itself uses a changed key after a restart."},
    {.path = "cluster.nodes[].zone", .type = CONF_STRING, NODE(zone), .max = 63,
     .help = "The zone of the node, unless its own cluster.zone names one."},
    {.path = "cluster.zone", .type = CONF_STRING, .flags = CONF_F_UNSET, FIELD(cluster.zone), .max = 63,
     .help = "The availability zone, room or rack of this machine. With three zones or more, none has a majority of a shard's replicas. "
             "An empty variable leaves it unset."},
    {.path = "cluster.heal_after", .type = CONF_DURATION, FIELD(cluster.heal_after_ms), .def = "15m", MS, .max = 30 * DAY,
     .help = "The replicas of a scheduler unreachable for this long are rebuilt on the others, unless more than a third of the "
             "schedulers are unreachable. 0: never."},
    {.path = "cluster.retire_after", .type = CONF_DURATION, FIELD(cluster.retire_after_ms), .def = "1d", MS, .min = SECOND, .max = 365 * DAY,
     .help = "A surplus shard is deleted once it has been empty this long and its events are gone."},
    {.path = "cluster.replace_after", .type = CONF_DURATION, FIELD(cluster.replace_after_ms), .def = "0", MS, .max = DAY,
     .help = "A node that lost its disk replaces its old member automatically after asking for this long, if that member has been "
             "unreachable as long. The other members must form a majority in every shard. 0: the node waits for `postrider "
             "member replace`, so that a merely unmounted disk is not abandoned. Use 1m where a disk cannot be missing by mistake, as "
             "with Kubernetes volumes."},
    {.path = "cluster.stateful_set", .type = CONF_STRING, FIELD(cluster.stateful_set), .max = 1000, .reload = PR_CONF_RESTART,
     .help = "On Kubernetes: the https URL of the scale subresource of the schedulers' StatefulSet. A scheduler stopped by a scale-down "
             "then leaves the cluster first, and /readyz keeps evictions from taking a shard's majority. The "
             "Helm chart sets it."},
    {.path = "cluster.service_account", .type = CONF_PATH, FIELD(cluster.service_account), .reload = PR_CONF_RESTART,
     .def = "/var/run/secrets/kubernetes.io/serviceaccount", .help = "Directory with the files token and ca.crt for stateful_set."},
    {.path = "cluster.keys", .type = CONF_PATH, FIELD(cluster.keys), .reload = PR_CONF_RESTART,
     .help = "Directory with this machine's secret keys (one per role) and the list of public keys that may connect; see "
             "`postrider keys`. A reload rereads the list. Without this setting the bus is not secured."},

    SECTION("admin", "Admin API, dashboard and metrics of each daemon (HTTP). The unix socket gives full access. TCP clients need a "
                     "token. Each scheduler makes one with all rights: <data_dir>/admin.token."),
    {.path = "admin.scheduler", .type = CONF_HOSTPORT, FIELD(admin.scheduler),
     .def_help = "unix:<runtime_dir>/scheduler.http", .reload = PR_CONF_RESTART,
     .help = "Queue, destinations and metrics; the postrider command connects here."},
    {.path = "admin.ingress", .type = CONF_HOSTPORT, FIELD(admin.ingress),
     .def_help = "unix:<runtime_dir>/ingress.http", .reload = PR_CONF_RESTART, .help = "Health and metrics of the ingress."},
    {.path = "admin.deliverer", .type = CONF_HOSTPORT, FIELD(admin.deliverer),
     .def_help = "unix:<runtime_dir>/deliverer.http", .reload = PR_CONF_RESTART,
     .help = "Health and metrics of the deliverer."},
    {.path = "admin.dashboard", .type = CONF_HOSTPORT, FIELD(admin.dashboard), .def_help = "none", .reload = PR_CONF_RESTART,
     .help = "A second address of the scheduler's admin API, for browsers: 127.0.0.1:8080. The dashboard is served at /."},
    {.path = "admin.inbox", .type = CONF_HOSTPORT, FIELD(admin.inbox), .def_help = "none", .reload = PR_CONF_RESTART,
     .help = "Address of a test sink (`postrider sink run --http`) whose messages the dashboard shows."},
    {.path = "admin.tokens", .type = CONF_ENTRIES, FIELDS(admin.tokens, admin.n_tokens), .max = 1000,
     .help = "Further tokens for the admin API over TCP. Metrics and probes need none."},
    {.path = "admin.tokens[].name", .type = CONF_STRING, .flags = CONF_F_KEY, TOKEN(name), .max = 60,
     .help = "Appears in the audit log."},
    {.path = "admin.tokens[].role", .type = CONF_ENUM, TOKEN(role), .def = "viewer", .choices = "viewer|operator|admin",
     .help = "viewer: reads everything but message content; operator: also changes messages and destinations; admin: also "
             "changes the cluster."},
    {.path = "admin.tokens[].token", .type = CONF_SECRET, .flags = CONF_F_REQUIRED, TOKEN(token), .min = 16,
     .help = "At least 16 characters, such as the output of `openssl rand -hex 24`. The postrider command sends "
             "$POSTRIDER_TOKEN, or else the first token with role admin."},
    {.path = "admin.tokens[].content", .type = CONF_BOOL, TOKEN(content), .def = "false",
     .help = "Allows reading message content too."},
    {.path = "admin.history", .type = CONF_SIZE, FIELD(admin.history_bytes), .def = "32MiB", .min = MIB(1), .max = GIB(16),
     .reload = PR_CONF_RESTART,
     .help = "Memory per scheduler for message history (`postrider msg trace`, also after delivery). New events replace the oldest "
             "ones. A delivered message needs about half a KiB. The default is lower if `memory` is small."},
    {.path = "admin.notify_url", .type = CONF_SECRET, FIELD(admin.notify_url), .def_help = "none",
     .help = "Gets one POST request when a problem begins and one when it ends, in the form of Slack's and Mattermost's incoming "
             "webhooks. Set it on all schedulers."},
    {.path = "admin.notify_after", .type = CONF_DURATION, FIELD(admin.notify_after_ms), .def = "1m", MS, .min = 1000, .max = 60 * MINUTE,
     .help = "How long a problem must last before notify_url is told, and how long it must be gone before it counts as ended."},
    SECTION("admin.oidc", "Accepts the signed tokens (JWT) of an OpenID Connect provider on the admin API, beside admin.tokens."),
    {.path = "admin.oidc.issuer", .type = CONF_STRING, FIELD(admin.oidc.issuer), .min = 1, .max = 1000, .def_help = "none",
     .help = "The provider's URL, exactly as in the claim iss. Its keys are found by discovery."},
    {.path = "admin.oidc.audience", .type = CONF_STRING, FIELD(admin.oidc.audience), .min = 1, .max = 1000, .def_help = "none",
     .help = "Required in the claim aud; usually the client ID."},
    {.path = "admin.oidc.groups_claim", .type = CONF_STRING, FIELD(admin.oidc.groups_claim), .min = 1, .max = 255, .def = "groups",
     .help = "The claim that lists the user's groups. It may be a path, such as realm_access.roles."},
    {.path = "admin.oidc.groups", .type = CONF_ENTRIES, FIELDS(admin.oidc.groups, admin.oidc.n_groups), .max = 1000,
     .help = "A user has the highest role of these groups, and without one no access."},
    {.path = "admin.oidc.groups[].name", .type = CONF_STRING, .flags = CONF_F_KEY, IN(pr_conf_group, name), .max = 255,
     .help = "Exactly as in the claim."},
    {.path = "admin.oidc.groups[].role", .type = CONF_ENUM, IN(pr_conf_group, role), .def = "viewer", .choices = "viewer|operator|admin",
     .help = "As for admin.tokens."},
    {.path = "admin.oidc.groups[].content", .type = CONF_BOOL, IN(pr_conf_group, content), .def = "false",
     .help = "Allows reading message content too."},
    {.path = "admin.oidc.keys_file", .type = CONF_PATH, FIELD(admin.oidc.keys_file), .def_help = "discovery",
     .help = "The provider's keys (JWKS), if the schedulers cannot reach it."},
    {.path = "admin.oidc.ca_file", .type = CONF_PATH, FIELD(admin.oidc.ca_file), .def_help = "the system's authorities",
     .help = "PEM file with the CAs that sign the provider's certificate."},
    SECTION("admin.tls", "TLS for the scheduler's admin API and dashboard. With any of these settings all of their TCP addresses speak "
                         "HTTPS, and so do the postrider command and the schedulers to each other. Set them on all machines. "
                         "Without them, a cluster encrypts its own calls with its keys."),
    {.path = "admin.tls.certificate", .type = CONF_PATH, FIELD(admin.tls.certificate), .reload = PR_CONF_RESTART,
     .help = "PEM file with the certificate chain, leaf first. A changed file is reloaded. A scheduler that presents this same "
             "certificate is trusted without further checks."},
    {.path = "admin.tls.key", .type = CONF_PATH, FIELD(admin.tls.key), .reload = PR_CONF_RESTART,
     .help = "PEM file: the private key. Only schedulers read it."},
    {.path = "admin.tls.ca_file", .type = CONF_PATH, FIELD(admin.tls.ca_file), .def_help = "the system's authorities",
     .reload = PR_CONF_RESTART, .help = "PEM file with the CAs that sign the schedulers' certificates."},
    {.path = "admin.tls.server_name", .type = CONF_STRING, FIELD(admin.tls.server_name), .max = 253,
     .def_help = "the host of the scheduler's address", .reload = PR_CONF_RESTART,
     .help = "Name required in every scheduler's certificate."},
