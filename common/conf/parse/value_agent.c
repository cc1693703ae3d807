/* value_agent.c - reads and checks next hops by the rows of hop_kinds.h. Addresses of servers are read in value_net.c. */
#include "common/conf/hop_kinds.h"

#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/parse/value.h"
#include "common/mail/reply.h"

enum { TARGET_MAX = 200 }; /* the text names a destination */

const char *pr_conf_placeholder_fault(struct pr_slice text, const char *letters)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.ptr[i] == '%' && (++i == text.len || (text.ptr[i] != '%' && strchr(letters, text.ptr[i]) == NULL)))
            return "a % is followed by a letter that stands for nothing; write %% for the sign itself";
    return NULL;
}

struct pr_slice pr_conf_maildir_base(struct pr_slice path)
{
    struct pr_slice fixed = pr_slice_head(path, PR_MIN(pr_slice_find(path, '%'), path.len - 1));
    return pr_slice_head(path, fixed.len == 0 ? 1 : pr_slice_rfind(fixed, '/') + 1);
}

static bool has_blank(struct pr_slice s) { return pr_slice_find(s, ' ') != SIZE_MAX || pr_slice_find(s, '\t') != SIZE_MAX; }

static struct pr_slice after_prefix(struct pr_slice via, const struct pr_conf_route *r)
{
    return pr_slice_from(via, PR_MIN(via.len, strlen(pr_route_kind(r)->prefix)));
}

static void keep(struct pr_slice text, bool is_reply, struct pr_arena *arena, struct pr_conf_route *r)
{
    r->text = pr_arena_cstr(arena, pr_slice_trim(pr_slice_head(text, TARGET_MAX)));
    for (char *p = r->text; *p != '\0'; p++)
        if (pr_is_ctl(*p) || (is_reply && (unsigned char)*p > 0x7f))
            *p = '?';
    r->target = strchr(r->text, ':') + 1;
}

/* Words may be cut; a path or URL may not. */
static int keep_whole(struct pr_slice via, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    keep(via, false, arena, r);
    return via.len <= TARGET_MAX ? PR_OK : pr_conf_fail(f, NULL, "the next hop has more than %d characters", TARGET_MAX);
}

static int parse_mx(struct pr_slice via, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    (void)f;
    r->text = pr_arena_cstr(arena, via);
    return PR_OK;
}

/* A path with placeholders. */
static int parse_mailbox(struct pr_slice via, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    struct pr_slice path = after_prefix(via, r);
    const char *why = pr_conf_placeholder_fault(path, "adu");
    if (!pr_slice_starts(path, PR_SLICE_LIT("/")) || has_blank(path))
        return pr_conf_fail(f, pr_route_kind(r)->hint, "\"%.*s\" is not an absolute path without spaces", PR_SLICE_ARG(path));
    return why == NULL ? keep_whole(via, arena, r, f) : pr_conf_fail(f, pr_route_kind(r)->hint, "%s", why);
}

static int check_mailbox(const struct pr_conf_route *r, struct conf_fault *f)
{
    struct pr_buf folder = {0};
    int rc = PR_OK;
    pr_buf_add(&folder, pr_conf_maildir_base(pr_slice_str(r->target)));
    if (access(pr_buf_cstr(&folder), W_OK | X_OK) != 0 && (strchr(r->target, '%') != NULL || access(r->target, W_OK | X_OK) != 0))
        rc = pr_conf_fail(f, "make the folder, and give it to the user of the daemons",
                          "%s cannot be written on this machine: a deliverer here keeps its mail waiting", folder.ptr);
    pr_buf_fini(&folder);
    return rc;
}

static int parse_program(struct pr_slice via, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    struct pr_slice path = after_prefix(via, r);
    if (pr_slice_starts(path, PR_SLICE_LIT("/")) && !has_blank(path))
        return keep_whole(via, arena, r, f);
    return pr_conf_fail(f, pr_route_kind(r)->hint, "\"%.*s\" is not the absolute path of a program alone", PR_SLICE_ARG(path));
}

static int check_program(const struct pr_conf_route *r, struct conf_fault *f)
{
    struct stat st;
    if (access(r->target, X_OK) == 0 && stat(r->target, &st) == 0 && S_ISREG(st.st_mode))
        return PR_OK;
    return pr_conf_fail(f, NULL, "%s cannot be run on this machine: a deliverer here keeps its mail waiting", r->target);
}

static int parse_url(struct pr_slice url, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    struct pr_slice rest = after_prefix(url, r), host = pr_slice_head(rest, pr_slice_find(rest, '/'));
    if (pr_slice_find(host, '@') != SIZE_MAX)
        return pr_conf_fail(f, "use routes[].token", "the URL has a login, which logs and lists would show");
    if (host.len == 0 || has_blank(url))
        return pr_conf_fail(f, "like https://app.example.com/mail", "\"%.*s\" is not a URL", PR_SLICE_ARG(url));
    int rc = keep_whole(url, arena, r, f);
    r->target = r->text;
    return rc;
}

/* Postfix's tables have local:HOST, where the host means nothing. */
static int parse_word(struct pr_slice via, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    (void)via;
    (void)f;
    r->target = r->text = pr_arena_cstr(arena, pr_slice_str(pr_route_kind(r)->prefix));
    return PR_OK;
}

static int parse_pipe(struct pr_slice via, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    if (after_prefix(via, r).len == 0 || has_blank(via))
        return pr_conf_fail(f, "pipe:NAME, with a name in local.pipes", "\"%.*s\" names no pipe", PR_SLICE_ARG(via));
    int rc = keep_whole(via, arena, r, f);
    r->target = r->text;
    return rc;
}

/* Any text, or none. */
static int parse_words(struct pr_slice via, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    struct pr_buf text = {0};
    (void)f;
    pr_buf_printf(&text, "%s%.*s", pr_route_kind(r)->prefix, PR_SLICE_ARG(pr_slice_trim(after_prefix(via, r))));
    keep(pr_buf_slice(&text), true, arena, r);
    pr_buf_fini(&text);
    return PR_OK;
}

/* Writes "STATUS words". Postfix's tables may have a code of three digits in front. */
static void write_refusal(struct pr_slice words, bool temporary, struct pr_buf *out)
{
    uint32_t code;
    words = pr_slice_trim(words);
    if (words.len > 3 && words.ptr[3] == ' ' && pr_parse_u32(pr_slice_head(words, 3), 599, &code) == 0 && code >= 400) {
        temporary = temporary || code < 500;
        words = pr_slice_trim(pr_slice_from(words, 3));
    }
    size_t later = pr_mail_enhanced_status(450, words), status = later > 0 ? later : pr_mail_enhanced_status(550, words);
    if (status > 0)
        pr_buf_printf(out, "%c%.*s", temporary || later > 0 ? '4' : '5', (int)status - 1, words.ptr + 1);
    else
        pr_buf_str(out, temporary ? "4.3.0" : "5.1.1");
    words = pr_slice_trim(pr_slice_from(words, status));
    pr_buf_char(out, ' ');
    pr_buf_add(out, words.len > 0 ? words : PR_SLICE_LIT("Mail for this address is not delivered"));
}

static int keep_refusal(struct pr_slice via, bool temporary, struct pr_arena *arena, struct pr_conf_route *r)
{
    struct pr_buf text = {0};
    pr_buf_str(&text, "error:");
    write_refusal(after_prefix(via, r), temporary, &text);
    keep(pr_buf_slice(&text), true, arena, r);
    pr_buf_fini(&text);
    return PR_OK;
}

static int parse_error(struct pr_slice via, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    (void)f;
    return keep_refusal(via, false, arena, r);
}

static int parse_retry(struct pr_slice via, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    (void)f;
    return keep_refusal(via, true, arena, r);
}

#define SERVER(name, form_, pattern, help, ...) {.form = form_, __VA_ARGS__},
#define AGENT(name, form_, pattern, help, ...) {.form = form_, .agent = true, .final = true, __VA_ARGS__},
const struct pr_hop_kind pr_hop_kinds[] = {PR_HOP_KINDS(SERVER, AGENT)};
const unsigned pr_n_hop_kinds = PR_ARRAY_LEN(pr_hop_kinds);

static unsigned kind_of(struct pr_slice via)
{
    struct pr_slice rest;
    uint32_t port;
    (void)pr_slice_cut(via, ':', &rest);
    bool has_port = pr_parse_u32(rest, UINT16_MAX, &port) == 0; /* program:25 is a host of that name */
    for (unsigned i = 0; i < pr_n_hop_kinds; i++) {
        const struct pr_hop_kind *k = &pr_hop_kinds[i];
        if ((k->word != NULL && pr_slice_eq_str(via, k->word)) ||
            (k->prefix != NULL && pr_slice_starts(via, pr_slice_str(k->prefix)) && !(k->agent && has_port)))
            return i;
    }
    return PR_ROUTE_HOST;
}

bool pr_conf_is_host_hop(struct pr_slice via) { return kind_of(via) == PR_ROUTE_HOST; }

int pr_conf_parse_route(struct pr_slice s, struct pr_arena *arena, struct pr_conf_route *ret, struct conf_fault *f)
{
    struct pr_conf_route r = {.kind = kind_of(s)};
    PR_TRY(pr_route_kind(&r)->parse(s, arena, &r, f));
    ret->kind = r.kind;
    ret->next_hop = r.next_hop;
    ret->mx_of_host = r.mx_of_host;
    ret->text = r.text;
    ret->implicit_tls = r.implicit_tls;
    ret->target = r.target;
    return PR_OK;
}
