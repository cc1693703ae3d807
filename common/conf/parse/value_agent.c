/* value_agent.c - reads next hops that are no mail servers: maildir:, program:, a URL, discard, error: and retry:. */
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

static int check_maildir(struct pr_slice path, struct conf_fault *f)
{
    static const char hint[] = "like maildir:/var/mail/%d/%u, with %d for the domain, %u for the user, %a for the address";
    const char *why = pr_conf_placeholder_fault(path, "adu");
    if (!pr_slice_starts(path, PR_SLICE_LIT("/")) || has_blank(path))
        return pr_conf_fail(f, hint, "\"%.*s\" is no absolute path without blanks", PR_SLICE_ARG(path));
    return why == NULL ? PR_OK : pr_conf_fail(f, hint, "%s", why);
}

static int check_program(struct pr_slice path, struct conf_fault *f)
{
    if (pr_slice_starts(path, PR_SLICE_LIT("/")) && !has_blank(path))
        return PR_OK;
    return pr_conf_fail(f, "like via: \"program:/usr/bin/maildrop\", arguments: [-d, \"%u\"]; there is no shell",
                        "\"%.*s\" is not the absolute path of a program alone", PR_SLICE_ARG(path));
}

static int check_url(struct pr_slice url, struct conf_fault *f)
{
    struct pr_slice rest = pr_slice_from(url, pr_slice_find(url, ':') + 3), host = pr_slice_head(rest, pr_slice_find(rest, '/'));
    if (pr_slice_find(host, '@') != SIZE_MAX)
        return pr_conf_fail(f, "use routes[].token", "the URL has a login, which logs and lists would show");
    if (host.len == 0 || has_blank(url))
        return pr_conf_fail(f, "like https://app.example.com/mail", "\"%.*s\" is no URL", PR_SLICE_ARG(url));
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

static bool is_port(struct pr_slice s)
{
    uint32_t port;
    return pr_parse_u32(s, UINT16_MAX, &port) == 0;
}

int pr_conf_parse_agent(struct pr_slice s, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    struct pr_slice target, kind = pr_slice_cut(s, ':', &target);
    struct pr_buf text = {0};
    size_t at = kind.len + 1;
    int rc = PR_OK;
    if (is_port(target) || (target.ptr == NULL && !pr_slice_eq_str(kind, "discard")))
        return PR_ENOTFOUND; /* a host of that name */
    if (pr_slice_eq_str(kind, "error") || pr_slice_eq_str(kind, "retry")) {
        r->agent = PR_AGENT_ERROR;
        pr_buf_str(&text, "error:");
        write_refusal(target, pr_slice_eq_str(kind, "retry"), &text);
    } else if (pr_slice_eq_str(kind, "discard")) {
        r->agent = PR_AGENT_DISCARD;
        pr_buf_printf(&text, "discard:%.*s", PR_SLICE_ARG(pr_slice_trim(target)));
    } else if (pr_slice_eq_str(kind, "maildir")) {
        r->agent = PR_AGENT_MAILDIR;
        rc = check_maildir(target, f);
    } else if (pr_slice_eq_str(kind, "program")) {
        r->agent = PR_AGENT_PROGRAM;
        rc = check_program(target, f);
    } else if ((pr_slice_eq_str(kind, "http") || pr_slice_eq_str(kind, "https")) && pr_slice_starts(target, PR_SLICE_LIT("//"))) {
        r->agent = PR_AGENT_HTTP;
        at = 0;
        rc = check_url(s, f);
    } else {
        return PR_ENOTFOUND;
    }
    if (text.len == 0 && rc == PR_OK && s.len > TARGET_MAX)
        rc = pr_conf_fail(f, NULL, "the next hop has more than %d characters", TARGET_MAX);
    char *kept = pr_arena_cstr(arena, pr_slice_trim(pr_slice_head(text.len > 0 ? pr_buf_slice(&text) : s, TARGET_MAX)));
    for (char *p = kept; *p != '\0'; p++)
        if (pr_is_ctl(*p) || (text.len > 0 && (unsigned char)*p > 0x7f))
            *p = '?'; /* the words of an SMTP reply */
    r->kind = PR_ROUTE_LMTP;
    r->text = kept;
    r->target = kept + at;
    pr_buf_fini(&text);
    return rc;
}
