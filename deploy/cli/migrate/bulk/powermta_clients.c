/* powermta_clients.c - listeners, relay rights and logins. All <source> blocks that match a client apply to it, and the
 * first one that has a directive decides. A named source, of a listener or a login, comes before them. */
#include "common/auth/password.h"
#include "common/auth/users.h"
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/parse/value.h"
#include "deploy/cli/migrate/bulk/powermta.h"

struct clients {
    struct sending *s;
    const char *certificate; /* its name; NULL: none */
    bool has_logins;
};

static bool network_of(const struct directive *source, struct pr_cidr *ret)
{
    struct conf_fault fault = {0};
    const char *text = strcmp(source->value, "0/0") == 0 ? "0.0.0.0/0" : source->value;
    int rc = pr_conf_parse_cidr(pr_slice_str(text), ret, &fault);
    pr_conf_fault_fini(&fault);
    return rc == 0;
}

static struct directive *named_source(struct sending *s, const char *name)
{
    DIRECTIVES_EACH (source, &s->root, "source")
        if (pr_slice_ieq_str(pr_slice_str(source->value), name))
            return source;
    return NULL;
}

/* The directive that holds for all of the network; NULL: for any client. */
static struct directive *in_force(struct sending *s, const struct directive *named, const struct pr_cidr *net,
                                  const char *name)
{
    struct directive *d = cli_directive_find(named, name);
    struct pr_cidr wider;
    DIRECTIVES_EACH (source, &s->root, "source")
        if (d == NULL && network_of(source, &wider) &&
            (net == NULL ? strcmp(source->value, "0/0") == 0 || strcmp(source->value, "0.0.0.0/0") == 0
                         : wider.prefix <= net->prefix && pr_cidr_contains(&wider, &net->net)))
            d = cli_directive_find(source, name);
    return d;
}

static bool relays(struct sending *s, const struct directive *named, const struct pr_cidr *net)
{
    const struct directive *service = in_force(s, named, net, "smtp-service");
    return cli_directive_is_true(in_force(s, named, net, "always-allow-relaying")) &&
           !cli_directive_is_true(in_force(s, named, net, "require-auth")) &&
           (service == NULL || cli_directive_is_true(service));
}

/* PowerMTA reads these fields only where it is told to. */
static void keep_fields(struct sending *s, const struct directive *named, const struct pr_cidr *net, unsigned counts[2])
{
    static const char *const names[] = {"process-x-job", "process-x-virtual-mta"};
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++) {
        struct directive *d = in_force(s, named, net, names[i]);
        counts[i] += cli_directive_is_true(d);
        CARRIED(s, d, "may_set");
    }
}

static void set_fields(json_t *entry, const unsigned counts[2])
{
    cli_migration_set(entry, "may_set",
                      json_pack("[s*s*]", counts[0] > 0 ? "campaign" : NULL, counts[1] > 0 ? "pool" : NULL),
                      "process-x-job, process-x-virtual-mta");
}

static void trust_networks(struct sending *s, const struct directive *named, json_t *listener)
{
    struct pr_buf others = {0};
    json_t *list = json_array();
    unsigned n = 0;
    unsigned counts[2] = {0};
    struct pr_cidr net;
    DIRECTIVES_EACH (source, &s->root, "source")
        if (network_of(source, &net) && !relays(s, named, &net))
            pr_buf_append(&others, &net, sizeof net);
    DIRECTIVES_EACH (source, &s->root, "source") {
        struct directive *d = network_of(source, &net) ? in_force(s, named, &net, "always-allow-relaying") : NULL;
        if (d == NULL || !relays(s, named, &net)) {
            CARRIED(s, d, "such clients are not in trusted_networks");
        } else if (net.prefix == 0 || strcmp(source->value, "0/0") == 0 || strcmp(source->value, "0.0.0.0/0") == 0) {
            NOT_POSSIBLE(s, d, "everybody could relay, so it is left out: list your clients in trusted_networks");
        } else {
            cli_migration_add_network(list, net, (const struct pr_cidr *)(const void *)others.ptr,
                                      others.len / sizeof net, true);
            CARRIED(s, d, "ingress.listeners[].trusted_networks");
            keep_fields(s, named, &net, counts);
            n++;
        }
        CARRIED(s, network_of(source, &net) ? cli_directive_find(source, "smtp-service") : NULL,
                "only listed networks and logins may relay");
        CARRIED(s, network_of(source, &net) ? cli_directive_find(source, "require-auth") : NULL,
                "only listed networks relay without a login");
    }
    if ((counts[0] > 0 && counts[0] < n) || (counts[1] > 0 && counts[1] < n))
        cli_migration_step(&s->m, "Check may_set: only some of your networks could name a job or virtual MTA, and now "
                                  "all trusted ones can. Give the others a listener of their own.");
    cli_migration_set(listener, "trusted_networks", list, NULL);
    set_fields(listener, counts);
    pr_buf_fini(&others);
}

static void set_logins(struct clients *k, const struct directive *named, json_t *listener)
{
    struct sending *s = k->s;
    struct directive *clear = in_force(s, named, NULL, "allow-unencrypted-plain-auth");
    struct directive *starttls = in_force(s, named, NULL, "allow-starttls");
    bool tls = k->certificate != NULL && cli_directive_is_true(starttls);
    cli_migration_set(listener, "tls.mode", json_string(tls ? "offered" : "none"), NULL);
    if (tls || (starttls != NULL && !cli_directive_is_true(starttls)))
        CARRIED(s, starttls, "ingress.listeners[].tls.mode");
    if (!k->has_logins) {
        NOT_NEEDED(s, clear, "there are no logins");
        return;
    }
    if (tls || cli_directive_is_true(clear))
        cli_migration_set(listener, "auth", json_string("optional"), NULL);
    else
        cli_migration_step(&s->m,
                           "A listener without TLS offers no AUTH, and there is no CRAM-MD5: give it a certificate.");
    if (cli_directive_is_true(clear))
        cli_migration_set(listener, "auth_in_clear", json_true(), "allow-unencrypted-plain-auth");
    CARRIED(s, clear, "ingress.listeners[].auth_in_clear");
}

static void add_listener(struct clients *k, struct directive *d, const char *address, const char *source)
{
    struct sending *s = k->s;
    size_t n = json_array_size(cli_migration_get(s->m.config, "ingress.listeners"));
    struct directive *named = named_source(s, source);
    address = strncmp(address, "0/0:", 4) == 0 ? TEXT(s, "0.0.0.0%s", address + 3) : address;
    if (cli_sending_value(s, d, "ingress.listeners[].address", address) == NULL)
        return;
    json_t *listener = cli_sending_entry(s, d, "ingress.listeners[].name", TEXT(s, "smtp-%zu", n + 1));
    if (!cli_sending_set(s, d, listener, "ingress.listeners[].address", address))
        return;
    trust_networks(s, named, listener);
    set_logins(k, named, listener);
    struct directive *pool = cli_directive_find(named, "default-virtual-mta");
    if (cli_sending_pool(s, pool) != NULL)
        (void)cli_sending_set(s, pool, listener, "ingress.listeners[].pool", pool->value);
}

static void convert_listeners(struct clients *k)
{
    struct sending *s = k->s;
    struct directive *port = cli_directive_find(&s->root, "smtp-port");
    struct directive *ip = cli_directive_find(&s->root, "smtp-ip");
    DIRECTIVES_EACH (d, &s->root, "smtp-listener") {
        struct pr_slice rest = pr_slice_str(d->value);
        const char *address = TEXT_OF(s, pr_take_word(&rest, " \t"));
        const char *source = "";
        for (struct pr_slice word, value; (word = pr_take_word(&rest, " \t")).len > 0;)
            if (pr_slice_ieq_str(pr_slice_cut(word, '=', &value), "source"))
                source = TEXT_OF(s, value);
            else
                NOT_POSSIBLE(s, d, "only its address and source are converted: see tls.mode of the listener");
        add_listener(k, d, address, source);
    }
    struct directive *any = port != NULL ? port : ip != NULL ? ip : cli_directive_find(&s->root, "source");
    if (any == NULL || (port == NULL && cli_directive_find(&s->root, "smtp-listener") != NULL))
        return;
    struct directive usual = {.name = "smtp-port", .value = "25", .where = any->where};
    add_listener(k, port != NULL ? port : &usual,
                 TEXT(s, "%s:%s", ip != NULL ? ip->value : "0.0.0.0", port != NULL ? port->value : "25"), "");
    CARRIED(s, ip, "ingress.listeners[].address");
}

static void convert_user(struct sending *s, struct directive *user, struct pr_buf *file)
{
    struct directive *password = cli_directive_find(user, "password");
    struct directive *source = cli_directive_find(user, "source");
    struct directive *named = source == NULL ? NULL : named_source(s, source->value);
    struct directive *right = in_force(s, named, NULL, "always-allow-relaying");
    struct pr_scram_keys keys;
    unsigned counts[2] = {0};
    char *hash = NULL;
    if (!cli_directive_is_true(right)) {
        NOT_POSSIBLE(s, user,
                     "its source may not relay, and every login may: add it with `postrider passwd set` if so");
        return;
    }
    if (password == NULL || !pr_login_valid(pr_slice_str(user->value)) ||
        pr_password_hash(pr_slice_str(password->value), &hash) != PR_OK ||
        pr_scram_make(pr_slice_str(password->value), &keys) != PR_OK) {
        NOT_POSSIBLE(s, user, "it has no usable name and password: add it with `postrider passwd set`");
        pr_free(hash);
        return;
    }
    pr_user_format(pr_slice_str(user->value), hash, &keys, file);
    pr_free(hash);
    json_t *login = cli_sending_entry(s, user, "ingress.auth.logins[].login", user->value);
    struct directive *pool = cli_directive_find(named, "default-virtual-mta");
    if (cli_sending_pool(s, pool) != NULL)
        (void)cli_sending_set(s, pool, login, "ingress.auth.logins[].pool", pool->value);
    keep_fields(s, named, NULL, counts);
    set_fields(login, counts);
    CARRIED(s, password, "ingress.auth.users, as a hash");
    CARRIED(s, source, "ingress.auth.logins");
    CARRIED(s, cli_directive_find(user, "authentication-method"), "ingress.auth.users");
    DIRECTIVES_EACH (d, named, NULL)
        if (strcmp(d->name, "always-allow-relaying") == 0 || strcmp(d->name, "smtp-service") == 0 ||
            strcmp(d->name, "require-auth") == 0)
            CARRIED(s, d, "logins may relay");
}

static const char *convert_certificate(struct sending *s, const char *dir)
{
    struct directive *d = cli_directive_find(&s->root, "smtp-server-tls-certificate");
    struct pr_slice rest = pr_slice_str(d == NULL ? "" : d->value);
    struct pr_slice pem;
    const char *path = TEXT_OF(s, pr_take_word(&rest, " \t\""));
    if (d == NULL)
        return NULL;
    const char *why = cli_directives_read_file(&s->m, path[0] == '/' ? path : TEXT(s, "%s/%s", dir, path), &pem);
    if (why != NULL || pr_slice_find_slice(pem, PR_SLICE_LIT("ENCRYPTED")) != SIZE_MAX) {
        NOT_POSSIBLE(s, d, "%s: add it to ingress.certificates, and set tls.mode of the listeners",
                     why != NULL ? why : "its key has a password");
        return NULL;
    }
    json_t *entry = cli_sending_entry(s, d, "ingress.certificates[].name", "default");
    path = cli_migration_file(&s->m, "server.pem", pem, true);
    (void)cli_sending_set(s, d, entry, "ingress.certificates[].certificate", path);
    (void)cli_sending_set(s, d, entry, "ingress.certificates[].key", path);
    return "default";
}

void cli_powermta_clients(struct sending *s, const char *dir)
{
    struct pr_buf users = {0};
    DIRECTIVES_EACH (user, &s->root, "smtp-user")
        convert_user(s, user, &users);
    struct clients k = {s, convert_certificate(s, dir), users.len > 0};
    if (k.has_logins)
        cli_migration_set(s->m.config, "ingress.auth.users",
                          cli_migration_string(cli_migration_file(&s->m, "users", pr_buf_slice(&users), true)),
                          "smtp-user");
    pr_buf_fini(&users);
    convert_listeners(&k);
}
