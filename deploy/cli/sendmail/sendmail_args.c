/* Parses the options of sendmail, including those of Postfix. Letters may be joined (-oi -t, -tf addr); a value may
 * follow directly or as the next word. Options without a meaning here are accepted and ignored, so that no program
 * fails because of them. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/sendmail/sendmail.h"

enum value { NO_VALUE, VALUE, VALUE_JOINED /* only in the same word, and optional */ };

static int set_mode(struct sendmail_args *a, const char *v)
{
    static const struct {
        char letter;
        enum sendmail_mode mode;
    } modes[] = {{'m', SENDMAIL_DELIVER}, {'s', SENDMAIL_SMTP},    {'p', SENDMAIL_LIST},
                 {'v', SENDMAIL_VERIFY},  {'i', SENDMAIL_ALIASES}};
    for (size_t i = 0; i < PR_ARRAY_LEN(modes); i++)
        if (v[0] == modes[i].letter && v[1] == '\0') {
            a->mode = modes[i].mode;
            return 0;
        }
    if (v[0] == 'd' || v[0] == 'l')
        return cli_sendmail_fail("sendmail", EX_USAGE, "the server is started with `postrider run`, not with -b%c",
                                 v[0]);
    return cli_sendmail_fail("sendmail", EX_USAGE, "there is no -b%s", v);
}

/* -oi means -i; all others (-oem, -odi, -o8 ...) have no effect here. */
static int set_option(struct sendmail_args *a, const char *v)
{
    a->ignore_dots |= v[0] == 'i';
    return 0;
}

static int set_dots(struct sendmail_args *a, const char *v)
{
    (void)v;
    a->ignore_dots = true;
    return 0;
}

static int set_header(struct sendmail_args *a, const char *v)
{
    (void)v;
    a->from_header = true;
    return 0;
}

static int set_verbose(struct sendmail_args *a, const char *v)
{
    (void)v;
    a->verbose = true;
    return 0;
}

static int set_aliases(struct sendmail_args *a, const char *v)
{
    (void)v;
    a->mode = SENDMAIL_ALIASES;
    return 0;
}

static int set_sender(struct sendmail_args *a, const char *v)
{
    a->sender = v;
    return 0;
}

static int set_name(struct sendmail_args *a, const char *v)
{
    a->full_name = v;
    return 0;
}

static int set_config(struct sendmail_args *a, const char *v)
{
    a->config = v;
    return 0;
}

/* RFC 3461 4.1: "never" alone, or a list of the others, each once. */
static bool notify_valid(struct pr_slice list)
{
    static const char *const words[] = {"success", "failure", "delay"};
    if (pr_slice_ieq_str(list, "never"))
        return true;
    unsigned seen = 0;
    do {
        struct pr_slice word = pr_slice_cut(list, ',', &list);
        size_t i = 0;
        while (i < PR_ARRAY_LEN(words) && !pr_slice_ieq_str(word, words[i]))
            i++;
        if (i == PR_ARRAY_LEN(words) || (seen & (1u << i)))
            return false;
        seen |= 1u << i;
    } while (list.ptr != NULL);
    return true;
}

static int set_notify(struct sendmail_args *a, const char *v)
{
    if (!notify_valid(pr_slice_str(v)))
        return cli_sendmail_fail("sendmail", EX_USAGE, "-N is never, or some of success,failure,delay, not \"%s\"", v);
    a->notify = v;
    return 0;
}

static int set_ret(struct sendmail_args *a, const char *v)
{
    if (!pr_slice_ieq_str(pr_slice_str(v), "full") && !pr_slice_ieq_str(pr_slice_str(v), "hdrs"))
        return cli_sendmail_fail("sendmail", EX_USAGE, "-R must be full or hdrs, not \"%s\"", v);
    a->ret = v;
    return 0;
}

static int set_envid(struct sendmail_args *a, const char *v)
{
    enum { ENVID_MAX = 100 };
    struct pr_buf text = {0};
    pr_mail_xtext_encode(pr_slice_str(v), &text);
    bool good = text.len > 0 && text.len <= ENVID_MAX && pr_is_ascii(pr_slice_str(v));
    pr_buf_fini(&text);
    if (!good)
        return cli_sendmail_fail("sendmail", EX_USAGE, "-V is 1 to %d ASCII characters; a blank, + and = count as three", ENVID_MAX);
    a->envid = v;
    return 0;
}

static int set_body(struct sendmail_args *a, const char *v)
{
    a->body_8bit = pr_slice_ieq_str(pr_slice_str(v), "8bitmime");
    return 0;
}

/* -q, -q5m, -qIID, -qRsite */
static int set_queue(struct sendmail_args *a, const char *v)
{
    a->mode = SENDMAIL_QUEUE;
    if (v[0] == 'I')
        a->queue_id = v + 1;
    else if (v[0] == 'R' || v[0] == 'S')
        a->queue_site = v + 1;
    else if (v[0] != '\0' && !cli_parse_duration(v, &a->every_ms))
        return cli_sendmail_fail("sendmail", EX_USAGE, "-q%s: a time is like 30s or 5m", v);
    return 0;
}

static int ignore(struct sendmail_args *a, const char *v)
{
    (void)a;
    (void)v;
    return 0;
}

static const struct {
    char letter;
    enum value value;
    int (*set)(struct sendmail_args *a, const char *v);
} options[] = {
    {'b', VALUE, set_mode},      {'o', VALUE, set_option},      {'i', NO_VALUE, set_dots},
    {'t', NO_VALUE, set_header}, {'v', NO_VALUE, set_verbose},  {'I', NO_VALUE, set_aliases},
    {'f', VALUE, set_sender},    {'r', VALUE, set_sender},      {'F', VALUE, set_name},
    {'C', VALUE, set_config},    {'N', VALUE, set_notify},      {'R', VALUE, set_ret},
    {'V', VALUE, set_envid},     {'B', VALUE, set_body},        {'q', VALUE_JOINED, set_queue},
    {'A', VALUE, ignore},        {'G', NO_VALUE, ignore},       {'L', VALUE, ignore},
    {'O', VALUE, ignore},        {'U', NO_VALUE, ignore},       {'X', VALUE, ignore},
    {'h', VALUE, ignore},        {'m', NO_VALUE, ignore},       {'n', NO_VALUE, ignore},
    {'p', VALUE, ignore},        {'x', NO_VALUE, ignore},       {'e', VALUE_JOINED, ignore},
    {'E', NO_VALUE, ignore},     {'c', NO_VALUE, ignore},       {'d', VALUE_JOINED, ignore},
};

/* Handles one word of option letters; *i advances if the next word was a value. */
static int take_word(int argc, char **argv, int *i, struct sendmail_args *a)
{
    const char *p = argv[*i] + 1;
    while (*p != '\0') {
        size_t o = 0;
        while (o < PR_ARRAY_LEN(options) && options[o].letter != *p)
            o++;
        if (o == PR_ARRAY_LEN(options))
            return cli_sendmail_fail("sendmail", EX_USAGE, "unknown option -%c (see postrider help sendmail)", *p);
        const char *value = ++p;
        if (options[o].value != NO_VALUE)
            p = "";
        if (options[o].value == VALUE && value[0] == '\0') {
            if (*i + 1 >= argc)
                return cli_sendmail_fail("sendmail", EX_USAGE, "-%c needs a value", options[o].letter);
            value = argv[++*i];
        }
        int code = options[o].set(a, value);
        if (code != 0)
            return code;
    }
    return 0;
}

int cli_sendmail_parse_args(int argc, char **argv, struct sendmail_args *ret)
{
    *ret = (struct sendmail_args){.recipients = argv + 1};
    bool options_end = false;
    for (int i = 1; i < argc; i++) {
        if (options_end || argv[i][0] != '-' || argv[i][1] == '\0') {
            ret->recipients[ret->n_recipients++] = argv[i];
        } else if (strcmp(argv[i], "--") == 0) {
            options_end = true;
        } else if (strcmp(argv[i], "--help") == 0) {
            ret->mode = SENDMAIL_HELP;
        } else {
            int code = take_word(argc, argv, &i, ret);
            if (code != 0)
                return code;
        }
    }
    return 0;
}
