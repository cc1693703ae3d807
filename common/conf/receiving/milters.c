/* milters.c - addresses of milters in the forms that people bring from other mail servers. */
#include "common/base/scan.h"
#include "common/conf/impl.h"
#include "common/conf/parse/value.h"

enum { SUN_PATH_MAX = 107 };

static const char hint[] = "inet:127.0.0.1:11332, or unix:/run/opendkim/opendkim.sock";

static struct pr_slice without(struct pr_slice s, const char *prefix)
{
    return pr_slice_istarts(s, pr_slice_str(prefix)) ? pr_slice_from(s, strlen(prefix)) : s;
}

/* A path, or "host:port". PORT@HOST is how milters themselves write it. */
int pr_conf_parse_milter(struct pr_slice s, struct pr_arena *arena, struct pr_hostport *ret, struct conf_fault *f)
{
    struct pr_slice all = s = pr_slice_trim(s), path = without(without(s, "unix:"), "local:");
    struct pr_buf b = {0};
    if (path.len < s.len || pr_slice_starts(s, PR_SLICE_LIT("/"))) {
        if (path.len == 0 || path.ptr[0] != '/')
            return pr_conf_fail(f, "an absolute path; Postfix adds its queue directory, such as /var/spool/postfix",
                                "\"%.*s\" is not an absolute path", PR_SLICE_ARG(path));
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
        return pr_conf_fail(f, hint, "\"%.*s\" is not an address to connect to", PR_SLICE_ARG(all));
    }
    return rc;
}

static void derive(struct pr_config *c, struct pr_conf_milter *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct conf_fault ignored = {0};
        struct pr_conf_milter *m = &list[i];
        if (m->address != NULL && pr_conf_parse_milter(pr_slice_str(m->address), &conf_impl(c)->arena, &m->at, &ignored) != 0)
            m->at = (struct pr_hostport){.host = NULL};
        pr_conf_fault_fini(&ignored);
    }
}

void pr_conf_milters_derive(struct pr_config *c)
{
    derive(c, c->ingress.milters, c->ingress.n_milters);
    derive(c, c->ingress.services, c->ingress.n_services);
}

bool pr_conf_milter_applies(const struct pr_conf_milter *m, const char *listener)
{
    if (m->at.host == NULL && m->at.unix_path == NULL)
        return false;
    return pr_name_listed(pr_slice_str(listener), m->listeners, m->n_listeners) || m->n_listeners == 0;
}
