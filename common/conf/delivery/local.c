#include "common/conf/delivery/local.h"

#include "common/base/scan.h"
#include "common/conf/impl.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"
#include "common/mail/routing_key.h"

enum { SEPARATE_MAX = 4096 }; /* groups of one message */

bool pr_route_is_local(const struct pr_conf_route *r) { return pr_slice_eq_str(pr_slice_str(r->text), PR_LOCAL_HOP); }

bool pr_config_is_local(const struct pr_config *c, struct pr_slice domain)
{
    struct pr_buf name = {0};
    pr_mail_domain_normalize(domain, &name);
    bool local = pr_route_is_local(pr_config_route(c, pr_buf_slice(&name)));
    pr_buf_fini(&name);
    return local;
}

bool pr_config_has_local(const struct pr_config *c) { return conf_impl(c)->has_local; }

struct pr_slice pr_config_local_user(const struct pr_config *c, struct pr_slice name)
{
    size_t len = 1;
    while (len < name.len && pr_slice_find(pr_slice_str(c->rewrite.recipient_delimiter), name.ptr[len]) == SIZE_MAX)
        len++;
    return pr_slice_head(name, len);
}

/* The key stays if the name would need quotes or is too long. */
static struct pr_slice key_of_user(const struct pr_config *c, const struct mail_rcpt *r, struct pr_arena *arena)
{
    struct pr_slice name = pr_config_local_user(c, pr_slice_head(r->address, pr_slice_rfind(r->address, '@')));
    struct pr_slice key = pr_slice_str(pr_arena_printf(
        arena, "%.*s " PR_LOCAL_HOP "%s", PR_SLICE_ARG(pr_mail_key_domain(r->way)), pr_arena_lower(arena, name)));
    return pr_all_alnum(name, "._-+=") && key.len <= MAIL_ROUTING_KEY_MAX ? key : r->way;
}

void pr_config_separate_local(const struct pr_config *c, struct mail_rcpt *rcpts, size_t n, struct pr_arena *arena)
{
    for (size_t i = 0; i < n && n <= SEPARATE_MAX; i++) {
        const struct pr_conf_route *route = pr_config_route(c, rcpts[i].way);
        rcpts[i].alone = pr_route_kind(route)->as_user && !pr_conf_is_filter(rcpts[i].way);
        if (rcpts[i].alone && pr_route_is_local(route) && !route->has_limits)
            rcpts[i].way = key_of_user(c, &rcpts[i], arena);
    }
}

const struct pr_conf_pipe *pr_config_pipe(const struct pr_config *c, struct pr_slice hop, struct pr_slice *ret_nexthop)
{
    struct pr_slice kind = pr_slice_cut(hop, ':', &hop), name = pr_slice_cut(hop, ':', ret_nexthop);
    for (size_t i = 0; i < c->local.n_pipes && pr_slice_eq_str(kind, "pipe"); i++)
        if (pr_slice_eq_str(name, c->local.pipes[i].name))
            return &c->local.pipes[i];
    return NULL;
}

uint64_t pr_config_local_timeout_ms(const struct pr_config *c)
{
    uint64_t ms = c->local.timeout_ms;
    for (size_t i = 0; i < c->local.n_pipes; i++)
        ms = c->local.pipes[i].timeout_ms > ms ? c->local.pipes[i].timeout_ms : ms;
    return ms;
}

bool pr_conf_hop_read(const char *text, struct pr_arena *arena, struct pr_conf_route *ret)
{
    struct conf_fault f = {0};
    *ret = (struct pr_conf_route){0};
    bool good = pr_conf_parse_route(pr_slice_str(text), arena, ret, &f) == 0;
    pr_conf_fault_fini(&f);
    return good;
}

bool pr_conf_names_have(const struct pr_conf_names *list, const char *name)
{
    return pr_name_listed(pr_slice_str(name), list->names, list->n);
}

bool pr_config_all_included(const struct pr_config *c, bool (*holds)(const void *data, const char *file),
                            const void *data)
{
    for (const struct conf_part *part = conf_impl(c)->last_part; part != NULL; part = part->before)
        if (!holds(data, part->name))
            return false;
    return true;
}
