/* milters.c - addresses of milters in the forms that people bring from other mail servers, and the checks that need no
 * connection. */
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"
#include "common/conf/parse/value.h"

enum { SUN_PATH_MAX = 107 };

static const char hint[] = "inet:127.0.0.1:11332, or unix:/run/opendkim/opendkim.sock";

static struct pr_slice without(struct pr_slice s, const char *prefix)
{
    return pr_slice_istarts(s, pr_slice_str(prefix)) ? pr_slice_from(s, strlen(prefix)) : s;
}

/* A path, or "host:port". PORT@HOST is how milters themselves write it. */
static int parse(struct pr_slice s, struct pr_arena *arena, struct pr_hostport *ret, struct conf_fault *f)
{
    struct pr_slice all = s = pr_slice_trim(s), path = without(without(s, "unix:"), "local:");
    struct pr_buf b = {0};
    if (path.len < s.len || pr_slice_starts(s, PR_SLICE_LIT("/"))) {
        if (path.len == 0 || path.ptr[0] != '/')
            return pr_conf_fail(f, "a path from / on; Postfix adds its queue directory, such as /var/spool/postfix",
                                "\"%.*s\" is no absolute path", PR_SLICE_ARG(path));
        if (path.len > SUN_PATH_MAX)
            return pr_conf_fail(f, "at most 107 octets", "the path of the socket is too long");
        *ret = (struct pr_hostport){.unix_path = pr_arena_cstr(arena, path)};
        return 0;
    }
    s = without(without(s, "inet6:"), "inet:");
    size_t at = pr_slice_find(s, '@');
    if (at != SIZE_MAX) {
        struct pr_slice host = pr_slice_from(s, at + 1);
        bool bare_v6 = pr_slice_find(host, ':') != SIZE_MAX && host.ptr[0] != '[';
        pr_buf_printf(&b, bare_v6 ? "[%.*s]:%.*s" : "%.*s:%.*s", PR_SLICE_ARG(host), PR_SLICE_ARG(pr_slice_head(s, at)));
        s = pr_buf_slice(&b);
    }
    int rc = pr_conf_parse_hostport(s, arena, ret, f);
    pr_buf_fini(&b);
    if (rc != 0) {
        pr_conf_fault_fini(f);
        return pr_conf_fail(f, hint, "\"%.*s\" is no address to connect to", PR_SLICE_ARG(all));
    }
    return rc;
}

static void derive(struct pr_config *c, struct pr_conf_milter *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct conf_fault ignored = {0};
        struct pr_conf_milter *m = &list[i];
        if (m->address != NULL && parse(pr_slice_str(m->address), &conf_impl(c)->arena, &m->at, &ignored) != 0)
            m->at = (struct pr_hostport){.host = NULL};
        pr_conf_fault_fini(&ignored);
    }
}

void pr_conf_milters_derive(struct pr_config *c)
{
    derive(c, c->ingress.milters, c->ingress.n_milters);
    derive(c, c->ingress.services, c->ingress.n_services);
}

static struct conf_mark place(const struct pr_config *c, const char *path, const struct pr_conf_milter *m)
{
    const struct conf_origin *o = pr_conf_origin_find(&conf_impl(c)->origins, pr_conf_schema_find(&pr_conf_schema, path), m);
    return o == NULL ? CONF_NO_MARK : o->mark;
}

static void check_address(const struct pr_config *c, const char *path, const struct pr_conf_milter *m, struct pr_conf_report *report)
{
    struct conf_mark at = place(c, path, m);
    struct conf_fault f = {0};
    struct pr_hostport ignored;
    struct stat st;
    if (parse(pr_slice_str(m->address), &conf_impl(c)->arena, &ignored, &f) != 0)
        conf_error(report, at, pr_buf_cstr(&f.hint), "%s", pr_buf_cstr(&f.message));
    else if (m->at.unix_path != NULL && stat(m->at.unix_path, &st) == 0 && !S_ISSOCK(st.st_mode))
        conf_error(report, at, "the socket that its own configuration names", "%s is no socket", m->at.unix_path);
    else if (m->at.unix_path != NULL && stat(m->at.unix_path, &st) != 0)
        conf_warning(report, at, "start the program, or correct the path", "there is no socket %s now", m->at.unix_path);
    pr_conf_fault_fini(&f);
}

static bool has_listener(const struct pr_config *c, const char *name)
{
    if (strcmp(name, "sendmail") == 0 || strcmp(name, "http") == 0)
        return true;
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (c->ingress.listeners[i].name != NULL && strcmp(c->ingress.listeners[i].name, name) == 0)
            return true;
    return false;
}

void pr_conf_milters_check(const struct pr_config *c, struct pr_conf_report *report)
{
    for (size_t i = 0; i < c->ingress.n_milters; i++) {
        const struct pr_conf_milter *m = &c->ingress.milters[i];
        if (m->address != NULL && m->address[0] != '\0')
            check_address(c, "ingress.milters[].address", m, report);
        for (size_t j = 0; j < m->n_listeners; j++)
            if (!has_listener(c, m->listeners[j]))
                conf_error(report, place(c, "ingress.milters[].listeners", m), "a name of ingress.listeners, sendmail or http",
                           "there is no listener \"%s\"", m->listeners[j]);
    }    for (size_t i = 0; i < c->ingress.n_services; i++)
        if (c->ingress.services[i].address != NULL && c->ingress.services[i].address[0] != '\0')
            check_address(c, "ingress.policy_services[].address", &c->ingress.services[i], report);
}

bool pr_conf_milter_applies(const struct pr_conf_milter *m, const char *listener)
{
    if (m->at.host == NULL && m->at.unix_path == NULL)
        return false;
    for (size_t i = 0; i < m->n_listeners; i++)
        if (strcmp(m->listeners[i], listener) == 0)
            return true;
    return m->n_listeners == 0;
}
