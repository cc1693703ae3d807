#include "deliverer/shell/message/status_filters.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/delivery/route_options.h"

static void read_files(struct status_filters *f, const struct pr_conf_names *files, struct pr_buf *faults)
{
    for (size_t i = 0; i < files->n; i++) {
        struct pr_table_notes notes = {0};
        if (pr_map_get_str(&f->by_file, pr_slice_str(files->names[i])) != NULL)
            continue;
        struct pr_patterns *patterns = pr_status_filter_load(files->names[i], &notes);
        if (patterns != NULL)
            (void)pr_map_put_str(&f->by_file, pr_slice_str(files->names[i]), patterns);
        if (notes.text.len > 0)
            pr_buf_printf(faults, "%s\n", pr_buf_cstr(&notes.text));
        pr_table_notes_fini(&notes);
    }
}

void dlv_status_filters_read(struct status_filters *f, const struct pr_config *c, struct pr_buf *faults)
{
    read_files(f, &c->delivery.status_filter, faults);
    for (size_t i = 0; i < c->n_routes; i++)
        read_files(f, &c->routes[i].own.status_filter, faults);
}

void dlv_status_filters_fini(struct status_filters *f)
{
    size_t it = 0;
    for (struct pr_patterns *p; (p = pr_map_next(&f->by_file, &it, NULL)) != NULL;)
        pr_patterns_free(p);
    pr_map_fini(&f->by_file);
}

static void describe_tls(const char *host, const struct dlv_result *r, struct pr_buf *out)
{
    if (r->code != 0)
        pr_buf_printf(out, "TLS is required, but host %s refused to start TLS: %.*s", host,
                      PR_SLICE_ARG(r->diagnostic));
    else if (pr_slice_eq_str(r->enhanced, "4.7.4"))
        pr_buf_printf(out, "TLS is required, but was not offered by host %s", host);
    else
        pr_buf_printf(out, "Cannot start TLS: %.*s", PR_SLICE_ARG(r->diagnostic));
}

/* In Postfix's words, for which people have written their patterns. */
static void describe(struct pr_slice remote, const struct dlv_result *r, struct pr_buf *out)
{
    static const char *const commands[MAIL_STAGE_NR] = {[MAIL_STAGE_MAIL] = "MAIL FROM",
                                                        [MAIL_STAGE_RCPT] = "RCPT TO",
                                                        [MAIL_STAGE_DATA] = "DATA",
                                                        [MAIL_STAGE_BODY] = "end of DATA"};
    struct pr_buf host = {0};
    struct pr_slice address, port, name = pr_slice_trim(pr_slice_cut(remote, '[', &address));
    address = pr_slice_cut(address, ']', &port);
    pr_buf_printf(&host, "%.*s[%.*s]", PR_SLICE_ARG(name.len > 0 ? name : address),
                  PR_SLICE_ARG(address.len > 0 ? address : name));
    if (r->stage == MAIL_STAGE_STARTTLS)
        describe_tls(pr_buf_cstr(&host), r, out);
    else if (r->code == 0)
        pr_buf_add(out, r->diagnostic);
    else if (commands[r->stage] == NULL)
        pr_buf_printf(out, "host %s refused to talk to me: %.*s", pr_buf_cstr(&host), PR_SLICE_ARG(r->diagnostic));
    else
        pr_buf_printf(out, "host %s said: %.*s (in reply to %s command)", pr_buf_cstr(&host),
                      PR_SLICE_ARG(r->diagnostic), commands[r->stage]);
    pr_buf_fini(&host);
}

static bool is_failure_status(struct pr_slice s)
{
    uint32_t number;
    struct pr_slice detail, class_ = pr_slice_cut(s, '.', &detail), subject = pr_slice_cut(detail, '.', &detail);
    return (pr_slice_eq_str(class_, "4") || pr_slice_eq_str(class_, "5")) && subject.len <= 3 && detail.len <= 3 &&
           pr_parse_u32(subject, 999, &number) == 0 && pr_parse_u32(detail, 999, &number) == 0;
}

static void change(struct dlv_result *r, struct pr_slice text_before, struct pr_slice value, struct pr_arena *arena)
{
    struct pr_slice text, status = pr_slice_cut(value, ' ', &text);
    if (!is_failure_status(status) || text.len == 0)
        return;
    r->outcome = status.ptr[0] == '5' ? MAIL_OUTCOME_PERM : MAIL_OUTCOME_TEMP;
    r->filtered = true;
    r->enhanced = pr_arena_dup(arena, status);
    if (!pr_slice_eq(text, text_before)) {
        r->code = 0; /* these are no longer the host's words */
        r->diagnostic = pr_arena_dup(arena, pr_utf8_head(text, DLV_TEXT_MAX));
    }
}

/* True: a pattern has matched. */
static bool apply(const struct pr_patterns *filter, struct pr_slice remote, struct dlv_result *r,
                  struct pr_arena *arena, struct slow_pattern *slow)
{
    /* Later failures without a reply may be ours: a DKIM key that cannot be read has the status of a TLS failure. */
    bool of_the_host = r->code != 0 || r->stage <= MAIL_STAGE_STARTTLS;
    if (!r->decided || !of_the_host || (r->outcome != MAIL_OUTCOME_TEMP && r->outcome != MAIL_OUTCOME_PERM))
        return false;
    struct pr_buf line = {0}, scratch = {0};
    struct pr_matcher *matcher = pr_matcher_new();
    struct pr_match match;
    pr_buf_printf(&line, "%.*s ", PR_SLICE_ARG(r->enhanced));
    describe(remote, r, &line);
    struct pr_slice key = pr_buf_slice(&line);
    bool found = pr_patterns_find(filter, matcher, &key, 1, &scratch, &match);
    if (match.slow_line > 0)
        *slow = (struct slow_pattern){match.file, match.slow_line};
    if (found)
        change(r, pr_slice_from(key, r->enhanced.len + 1), match.value, arena);
    pr_matcher_free(matcher);
    pr_buf_fini(&scratch);
    pr_buf_fini(&line);
    return found;
}

struct slow_pattern dlv_status_filters_apply(const struct status_filters *f, const struct pr_config *c,
                                             struct pr_slice routing_key, struct pr_slice remote, struct dlv_mail *m)
{
    const struct pr_conf_route *route = f->by_file.count == 0 ? NULL : pr_config_route(c, routing_key);
    struct slow_pattern slow = {0};
    if (route == NULL)
        return slow;
    const struct pr_conf_names files = pr_route_status_filter(c, route);
    for (struct dlv_result *r = m->results; r < m->results + m->group->n_rcpts; r++) {
        for (size_t i = 0; i < files.n; i++) {
            const struct pr_patterns *patterns = pr_map_get_str(&f->by_file, pr_slice_str(files.names[i]));
            if (patterns != NULL && apply(patterns, remote, r, m->arena, &slow))
                break;
        }
    }
    return slow;
}
