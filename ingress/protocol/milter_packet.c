#include "ingress/protocol/milter_packet.h"

#include <stdbool.h>

#include "common/base/alloc.h"

enum { LENGTH_BYTES = 4, VERSION_OLDEST = 2 };

/* ---- writing ---- */

size_t ing_milter_packet_begin(struct pr_buf *out, enum ing_milter_command command)
{
    size_t at = out->len;
    pr_buf_be32(out, 0);
    pr_buf_char(out, (char)command);
    return at;
}

void ing_milter_packet_end(struct pr_buf *out, size_t at)
{
    uint32_t len = (uint32_t)(out->len - at - LENGTH_BYTES);
    for (unsigned i = 0; i < LENGTH_BYTES; i++)
        out->ptr[at + i] = (char)(len >> (24 - 8 * i));
}

void ing_milter_packet(struct pr_buf *out, enum ing_milter_command command, struct pr_slice data)
{
    size_t at = ing_milter_packet_begin(out, command);
    pr_buf_add(out, data);
    ing_milter_packet_end(out, at);
}

void ing_milter_text(struct pr_buf *out, struct pr_slice text)
{
    pr_buf_add(out, pr_slice_head(text, pr_slice_find(text, '\0')));
    pr_buf_char(out, '\0');
}

/* Milters of a version refuse options that came later, so each version has its own offer. */
void ing_milter_offer(struct pr_buf *out, uint32_t version)
{
    static const struct {
        uint32_t actions, steps;
    } offers[] = {{0x3f, 0x7f}, {0x3f, 0x1ff}, {0x3f, 0x3ff}, {0x3f, 0x3ff}, {0x1ff, 0x1ff7ff}};
    size_t at = ing_milter_packet_begin(out, ING_MILTER_OPTIONS), i = version - VERSION_OLDEST;
    pr_buf_be32(out, version);
    pr_buf_be32(out, offers[i].actions);
    pr_buf_be32(out, offers[i].steps);
    ing_milter_packet_end(out, at);
}

/* ---- reading ---- */

int ing_milter_packet_take(struct pr_slice in, struct pr_slice *ret_packet, size_t *ret_used)
{
    struct pr_slice rest = in;
    uint32_t len;
    *ret_used = 0;
    if (pr_get_be32(&rest, &len) != 0)
        return 0;
    if (len == 0)
        return PR_EPARSE;
    if (len > ING_MILTER_PACKET_MAX)
        return PR_ETOOBIG;
    if (rest.len < len)
        return 0;
    *ret_packet = pr_slice_head(rest, len);
    *ret_used = LENGTH_BYTES + len;
    return 0;
}

/* False: there is no NUL. */
static bool take_text(struct pr_slice *rest, struct pr_slice *ret)
{
    size_t end = pr_slice_find(*rest, '\0');
    if (end == SIZE_MAX)
        return false;
    *ret = pr_slice_head(*rest, end);
    *rest = pr_slice_from(*rest, end + 1);
    return true;
}

static int parse_options(struct pr_slice data, struct ing_milter_reply *r)
{
    uint32_t stage;
    if (pr_get_be32(&data, &r->version) != 0 || pr_get_be32(&data, &r->actions) != 0 || pr_get_be32(&data, &r->steps) != 0)
        return PR_EPARSE;
    while (data.len > 0) {
        struct pr_slice list;
        if (pr_get_be32(&data, &stage) != 0 || stage >= ING_MILTER_LISTS || !take_text(&data, &list))
            return PR_EPARSE;
        r->macros[stage] = list;
    }
    return 0;
}

/* Some milters leave out the last NUL. */
static struct pr_slice last_text(struct pr_slice data)
{
    return pr_slice_head(data, pr_slice_find(data, '\0'));
}

static int parse_field(struct pr_slice data, bool indexed, struct ing_milter_reply *r)
{
    if (indexed && pr_get_be32(&data, &r->index) != 0)
        return PR_EPARSE;
    if (!take_text(&data, &r->name) || r->name.len == 0)
        return PR_EPARSE;
    r->value = last_text(data);
    return 0;
}

static int parse_address(struct pr_slice data, struct ing_milter_reply *r)
{
    size_t end = pr_slice_find(data, '\0');
    r->name = pr_slice_head(data, end);
    if (end != SIZE_MAX)
        r->value = last_text(pr_slice_from(data, end + 1));
    return r->name.len == 0 ? PR_EPARSE : 0;
}

int ing_milter_reply_parse(struct pr_slice packet, struct ing_milter_reply *ret)
{
    static const struct {
        char letter;
        enum ing_milter_word word;
    } words[] = {
        {'c', ING_MILTER_SAYS_CONTINUE},      {'a', ING_MILTER_SAYS_ACCEPT},       {'r', ING_MILTER_SAYS_REJECT},
        {'t', ING_MILTER_SAYS_TEMPFAIL},      {'d', ING_MILTER_SAYS_DISCARD},      {'y', ING_MILTER_SAYS_REPLY},
        {'4', ING_MILTER_SAYS_SHUTDOWN},      {'f', ING_MILTER_SAYS_SHUTDOWN},     {'s', ING_MILTER_SAYS_SKIP},
        {'p', ING_MILTER_SAYS_PROGRESS},      {'O', ING_MILTER_SAYS_OPTIONS},      {'h', ING_MILTER_SAYS_ADD_HEADER},
        {'i', ING_MILTER_SAYS_INSERT_HEADER}, {'m', ING_MILTER_SAYS_CHANGE_HEADER}, {'b', ING_MILTER_SAYS_BODY},
        {'e', ING_MILTER_SAYS_SENDER},        {'+', ING_MILTER_SAYS_ADD_RCPT},     {'2', ING_MILTER_SAYS_ADD_RCPT},
        {'-', ING_MILTER_SAYS_DELETE_RCPT},   {'q', ING_MILTER_SAYS_QUARANTINE},
    };
    struct pr_slice data = pr_slice_from(packet, 1);
    size_t i = 0;
    while (i < PR_ARRAY_LEN(words) && words[i].letter != packet.ptr[0])
        i++;
    if (i == PR_ARRAY_LEN(words))
        return PR_EPARSE;
    *ret = (struct ing_milter_reply){.word = words[i].word};
    switch (ret->word) {
    case ING_MILTER_SAYS_OPTIONS:
        return parse_options(data, ret);
    case ING_MILTER_SAYS_ADD_HEADER:
        return parse_field(data, false, ret);
    case ING_MILTER_SAYS_INSERT_HEADER:
    case ING_MILTER_SAYS_CHANGE_HEADER:
        return parse_field(data, true, ret);
    case ING_MILTER_SAYS_SENDER:
    case ING_MILTER_SAYS_ADD_RCPT:
    case ING_MILTER_SAYS_DELETE_RCPT:
        return parse_address(data, ret);
    case ING_MILTER_SAYS_BODY:
        ret->text = data;
        return 0;
    case ING_MILTER_SAYS_REPLY:
    case ING_MILTER_SAYS_QUARANTINE:
        ret->text = last_text(data);
        return 0;
    case ING_MILTER_SAYS_CONTINUE:
    case ING_MILTER_SAYS_ACCEPT:
    case ING_MILTER_SAYS_REJECT:
    case ING_MILTER_SAYS_TEMPFAIL:
    case ING_MILTER_SAYS_DISCARD:
    case ING_MILTER_SAYS_SHUTDOWN:
    case ING_MILTER_SAYS_SKIP:
    case ING_MILTER_SAYS_PROGRESS:
        break;
    }
    return 0;
}

static void put_path(struct pr_buf *b, struct pr_slice address)
{
    pr_buf_printf(b, "<%.*s>", PR_SLICE_ARG(address));
    pr_buf_char(b, '\0');
}

static void put_arg(struct pr_buf *b, const char *name, struct pr_slice value)
{
    if (value.len == 0)
        return;
    pr_buf_printf(b, "%s=%.*s", name, PR_SLICE_ARG(value));
    pr_buf_char(b, '\0');
}

void ing_milter_put_mail(const struct mail_from *from, struct pr_buf *out)
{
    static const char *const bodies[] = {[MAIL_BODY_7BIT] = "", [MAIL_BODY_8BITMIME] = "8BITMIME", [MAIL_BODY_BINARYMIME] = "BINARYMIME"};
    static const char *const rets[] = {[MAIL_RET_DEFAULT] = "", [MAIL_RET_FULL] = "FULL", [MAIL_RET_HDRS] = "HDRS"};
    struct pr_buf size = {NULL, 0, 0};
    put_path(out, from->path.text);
    if (from->has_size)
        pr_buf_u64(&size, from->size_bytes);
    put_arg(out, "SIZE", pr_buf_slice(&size));
    put_arg(out, "BODY", pr_slice_str(bodies[from->body]));
    put_arg(out, "RET", pr_slice_str(rets[from->ret]));
    put_arg(out, "ENVID", from->envid_xtext);
    put_arg(out, "AUTH", from->auth_xtext);
    if (from->smtputf8)
        ing_milter_text(out, PR_SLICE_LIT("SMTPUTF8"));
    if (from->requiretls)
        ing_milter_text(out, PR_SLICE_LIT("REQUIRETLS"));
    pr_buf_fini(&size);
}

void ing_milter_put_rcpt(const struct mail_to *to, struct pr_buf *out)
{
    static const char *const names[] = {"NEVER", "SUCCESS", "FAILURE", "DELAY"};
    struct pr_buf notify = {NULL, 0, 0};
    put_path(out, to->path.text);
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++)
        if ((to->notify & 1u << i) != 0)
            pr_buf_printf(&notify, "%s%s", notify.len > 0 ? "," : "", names[i]);
    put_arg(out, "NOTIFY", pr_buf_slice(&notify));
    put_arg(out, "ORCPT", to->orcpt_xtext);
    pr_buf_fini(&notify);
}
