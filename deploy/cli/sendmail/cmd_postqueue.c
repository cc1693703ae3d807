/* cmd_postqueue.c - mailq and postqueue, in the format of Postfix, because scripts parse it. */
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "deploy/cli/base/maildrop.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/listing.h"
#include "deploy/cli/client/unknown.h"
#include "deploy/cli/sendmail/sendmail.h"
#include "deploy/cli/sendmail/showq.h"

enum { TIMEOUT_MS = 60000, DROPS_MAX = 10000 };
static const char program[] = "postqueue";

static int exit_of(int code)
{
    static const struct {
        int cli, sys;
    } codes[] = {{CLI_OK, 0},
                 {CLI_PARTIAL, EX_UNAVAILABLE},
                 {CLI_USAGE, EX_USAGE},
                 {CLI_NOTHING, 0},
                 {CLI_AUTH, EX_NOPERM},
                 {CLI_UNAVAILABLE, EX_UNAVAILABLE},
                 {CLI_TIMEOUT, EX_TEMPFAIL}};
    for (size_t i = 0; i < PR_ARRAY_LEN(codes); i++)
        if (codes[i].cli == code)
            return codes[i].sys;
    return EX_SOFTWARE;
}

struct report {
    bool json;
    struct pr_buf out;
    uint64_t bytes, messages;
};

/* Postfix' name for the null sender, which scripts and people know. */
static const char *sender_of(const char *address)
{
    return address[0] == '\0' ? "MAILER-DAEMON" : address;
}

/* ---- as text ---- */

/* "Thu Dec 17 15:05:25", local time. */
static void arrival(uint64_t wall_ms, char ret[32])
{
    time_t t = (time_t)(wall_ms / 1000);
    struct tm tm;
    if (localtime_r(&t, &tm) == NULL || strftime(ret, 32, "%a %b %e %H:%M:%S", &tm) == 0)
        ret[0] = '\0';
}

static void heading(struct report *r)
{
    if (r->messages++ == 0 && !r->json)
        pr_buf_printf(&r->out, "%-17s %8s %-19s %s\n", "----Queue ID-----", "--Size--", "---Arrival Time----",
                      "--Sender/Recipient------");
}

static void add_text(struct report *r, const json_t *m)
{
    enum { REASON_COLUMN = 76 };
    const char *state = cli_api_str(m, "state");
    struct pr_buf id = {0};
    char when[32];
    size_t i;
    json_t *to;
    pr_buf_printf(&id, "%s%s", cli_api_str(m, "id"),
                  strcmp(state, "inflight") == 0 ? "*"
                  : strcmp(state, "held") == 0   ? "!"
                                                 : "");
    arrival(cli_api_num(m, "arrival_ms"), when);
    pr_buf_printf(&r->out, "%-17s %8llu %19.19s ", pr_buf_cstr(&id), (unsigned long long)cli_api_num(m, "size"), when);
    cli_clean(pr_slice_str(sender_of(cli_api_str(m, "sender"))), &r->out);
    pr_buf_char(&r->out, '\n');
    json_array_foreach(json_object_get(m, "recipients"), i, to) {
        const char *reason = cli_api_str(to, "diagnostic");
        int pad = REASON_COLUMN - (int)PR_MIN(strlen(reason), (size_t)REASON_COLUMN);
        if (reason[0] != '\0') {
            pr_buf_printf(&r->out, "%*s(", pad, "");
            cli_clean(pr_slice_str(reason), &r->out);
            pr_buf_str(&r->out, ")\n");
        }
        pr_buf_printf(&r->out, "%-17s %8s %-19s ", "", "", "");
        cli_clean(pr_slice_str(cli_api_str(to, "address")), &r->out);
        pr_buf_char(&r->out, '\n');
    }
    pr_buf_char(&r->out, '\n');
    pr_buf_fini(&id);
}

/* ---- as JSON ---- */

/* The recipients follow. */
static void open_json(struct report *r, const char *queue, const char *id, uint64_t arrival_ms, uint64_t size, struct pr_slice sender)
{
    pr_json(&r->out, J_OPEN_OBJECT(NULL), J_STR("queue_name", queue), J_STR("queue_id", id), J_UINT("arrival_time", arrival_ms / 1000),
            J_UINT("message_size", size), J_BOOL("forced_expire", false), J_SLICE("sender", sender.len > 0 ? sender : pr_slice_str(sender_of(""))),
            J_OPEN_ARRAY("recipients"));
}

static void add_json(struct report *r, const json_t *m)
{
    static const struct {
        const char *state, *queue;
    } queues[] = {{"inflight", "active"}, {"ready", "active"}, {"scheduled", "deferred"}, {"held", "hold"}};
    const char *queue = "incoming";
    json_t *to;
    size_t i;
    for (i = 0; i < PR_ARRAY_LEN(queues); i++)
        if (strcmp(cli_api_str(m, "state"), queues[i].state) == 0)
            queue = queues[i].queue;
    open_json(r, queue, cli_api_str(m, "id"), cli_api_num(m, "arrival_ms"), cli_api_num(m, "size"), pr_slice_str(cli_api_str(m, "sender")));
    json_array_foreach(json_object_get(m, "recipients"), i, to)
        pr_json(&r->out, J_OBJECT(NULL, J_STR("address", cli_api_str(to, "address")),
                                  J_SLICE_IF("delay_reason", pr_slice_str(cli_api_str(to, "diagnostic")))));
    pr_json(&r->out, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}

static void add_drop_json(struct report *r, const char *name, const struct maildrop_file *f)
{
    open_json(r, "maildrop", name, f->since_ms, f->content.len, cli_maildrop_address(f->mail));
    for (size_t i = 0; i < f->n_rcpts; i++)
        pr_json(&r->out, J_OBJECT(NULL, J_SLICE("address", cli_maildrop_address(f->rcpts[i]))));
    pr_json(&r->out, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}

/* ---- both formats ---- */

static void add_message(struct report *r, const json_t *m)
{
    heading(r);
    r->bytes += cli_api_num(m, "size");
    if (r->json)
        add_json(r, m);
    else
        add_text(r, m);
}

/* Lists the mail that sendmail keeps while no ingress answers; only the daemons' user and root can see it. */
static void add_drops(struct report *r, const struct pr_config *config)
{
    const char *dir = config->sendmail.spool;
    char **names = NULL;
    size_t n = 0;
    if (cli_maildrop_list(dir, DROPS_MAX, &names, &n) != PR_OK)
        return;
    for (size_t i = 0; i < n; i++) {
        struct maildrop_file f;
        char when[32];
        if (cli_maildrop_open(dir, names[i], config->ingress.message_size_max, &f) != PR_OK)
            continue;
        heading(r);
        r->bytes += f.content.len;
        arrival(f.since_ms, when);
        if (r->json)
            add_drop_json(r, names[i], &f);
        else
            pr_buf_printf(&r->out, "%-17s %8zu %19.19s (maildrop queue, sender UID %u)\n\n", names[i], f.content.len, when,
                          (unsigned)f.uid);
        cli_maildrop_close(&f, false);
    }
    cli_maildrop_list_free(names, n);
}

void cli_listing_totals(uint64_t messages, uint64_t bytes, bool whole, struct pr_buf *out)
{
    if (messages == 0 && !whole)
        pr_buf_str(out, "Mail queue is partly unavailable, so its size is unknown\n");
    else if (messages == 0)
        pr_buf_str(out, "Mail queue is empty\n");
    else
        pr_buf_printf(out, "-- %llu Kbytes in %llu Request%s.\n", (unsigned long long)((bytes + 1023) / 1024), (unsigned long long)messages,
                      messages == 1 ? "" : "s");
}

int cli_listing_mailq(struct api *a, const char *query, uint64_t limit, bool json)
{
    struct report r = {.json = json};
    struct listing l = {.members = PR_TREE_MEMBERS("id", "state", "arrival_ms", "size", "sender", "recipients")};
    int code = CLI_OK;
    bool whole = true;
    do {
        json_t *page = NULL, *m;
        size_t i;
        code = cli_listing_fetch(a, query, limit == 0 ? CLI_LISTING_PAGE : PR_MIN(limit - r.messages, (uint64_t)CLI_LISTING_PAGE), &l, &page);
        json_array_foreach(json_object_get(page, "messages"), i, m)
            add_message(&r, m);
        whole = whole && !cli_lacks_shards(page);
        json_decref(page);
        if (r.out.len > 0 && cli_print(&r.out) != CLI_OK)
            break;
    } while (code == CLI_OK && l.more && (limit == 0 || r.messages < limit));
    if (query[0] == '\0' && (limit == 0 || r.messages < limit))
        add_drops(&r, a->config);
    if (!json && (r.messages > 0 || code == CLI_OK))
        cli_listing_totals(r.messages, r.bytes, whole, &r.out);
    if (cli_print(&r.out) != CLI_OK && code == CLI_OK)
        code = CLI_FAILED;
    pr_buf_fini(&l.cursor);
    pr_buf_fini(&r.out);
    return cli_api_end(a, code);
}

static int with_api(const char *config, struct api *ret)
{
    *ret = (struct api){.timeout_ms = TIMEOUT_MS};
    return cli_sendmail_config(config, &ret->config);
}

int cli_postqueue_flush(const char *config, const char *site, const char *id)
{
    struct api a;
    json_t *answer = NULL, *body;
    int code = with_api(config, &a);
    if (code != 0)
        return code;
    if (id != NULL && cli_maildrop_is_name(pr_slice_str(id))) {
        cli_api_fini(&a);
        return cli_sendmail_fail(program, EX_DATAERR,
                                 "%s waits in the maildrop for an ingress: sendmail -q hands it over", id);
    }
    /* Mail for a site that is sent through a relay waits under the relay's destination. */
    struct pr_slice goes = site == NULL ? pr_slice("", 0) : pr_config_destination(a.config, pr_slice_str(site));
    if (id != NULL)
        body = json_pack("{s:s, s:[s], s:b}", "action", "retry", "ids", id, "dry_run", 0);
    else
        body = json_pack("{s:o}", "destination", site == NULL ? json_null() : json_stringn(goes.ptr, goes.len));
    code = cli_api_one(&a, "POST", id != NULL ? "/api/v2/actions" : "/api/v2/flush", body, &answer);
    if (code == CLI_OK && id != NULL && cli_api_num(answer, "matched") == 0 && !cli_lacks_shards(answer))
        code = cli_sendmail_fail(program, EX_DATAERR, "there is no message %s", id);
    else
        code = exit_of(cli_api_end(&a, code));
    json_decref(answer);
    json_decref(body);
    cli_api_fini(&a);
    return code;
}

static int usage(void)
{
    return cli_sendmail_fail(program, EX_USAGE, "usage: postqueue [-c file] -f | -i queue_id | -j | -p | -s site");
}

int cli_postqueue_main(int argc, char **argv)
{
    const char *config = NULL, *value = NULL;
    int o, mode = 0;
    while ((o = getopt(argc, argv, "c:fi:jps:v")) != -1) {
        if (o == '?')
            return usage();
        if (o == 'c')
            config = cli_sendmail_config_option(optarg);
        else if (o != 'v' && mode != 0)
            return usage();
        else if (o != 'v')
            mode = o;
        if (o == 'i' || o == 's')
            value = optarg;
    }
    if (mode == 0 || optind < argc)
        return usage();
    if (mode != 'p' && mode != 'j')
        return cli_postqueue_flush(config, mode == 's' ? value : NULL, mode == 'i' ? value : NULL);
    struct api a;
    int code = with_api(config, &a);
    if (code == 0) {
        if (!cli_showq_ask(&a, mode == 'j', &code))
            code = cli_listing_mailq(&a, "", 0, mode == 'j');
        code = exit_of(code);
        cli_api_fini(&a);
    }
    return code;
}

/* mailq accepts sendmail's options, none of which changes the list. */
int cli_mailq_main(int argc, char **argv)
{
    char print[] = "-p";
    char *list[] = {argv[0], print, NULL};
    if (argc > 1 && argv[1][0] != '-')
        return cli_sendmail_fail("mailq", EX_USAGE, "it takes no arguments");
    return cli_postqueue_main(2, list);
}
