#include "ingress/protocol/dovecot.h"

#include "common/base/base64.h"

/* ---- reading ---- */

/* Tab, line ends, NUL and the escape itself are written as 001 and a letter. */
static int unescape(struct pr_slice in, struct pr_buf *out)
{
    for (size_t i = 0; i < in.len; i++) {
        char c = in.ptr[i];
        if (c == '\001') {
            if (++i == in.len)
                return PR_EPARSE;
            switch (in.ptr[i]) {
            case '0': c = '\0'; break;
            case '1': c = '\001'; break;
            case 't': c = '\t'; break;
            case 'r': c = '\r'; break;
            case 'n': c = '\n'; break;
            default: return PR_EPARSE;
            }
        }
        pr_buf_char(out, c);
    }
    return 0;
}

static int decode_data(struct pr_slice text, struct ing_dovecot_line *l)
{
    pr_buf_clear(&l->data);
    l->has_data = true;
    return pr_mail_base64_decode(text, &l->data);
}

static int take_id(struct pr_slice *rest, uint32_t *ret)
{
    return pr_parse_u32(pr_slice_cut(*rest, '\t', rest), UINT32_MAX, ret) == 0 && *ret > 0 ? 0 : PR_EPARSE;
}

/* Parameters of OK and FAIL. */
static int take_params(struct pr_slice rest, struct ing_dovecot_line *l)
{
    int rc = 0;
    while (rc == 0 && rest.len > 0) {
        struct pr_slice value;
        struct pr_slice name = pr_slice_cut(pr_slice_cut(rest, '\t', &rest), '=', &value);
        if (pr_slice_eq_str(name, "user")) {
            pr_buf_clear(&l->user);
            rc = unescape(value, &l->user);
        } else if (pr_slice_eq_str(name, "temp") || (pr_slice_eq_str(name, "code") && pr_slice_eq_str(value, "temp_fail"))) {
            l->temporary = true;
        } else if (pr_slice_eq_str(name, "resp") && l->kind == ING_DOVECOT_OK) {
            rc = decode_data(value, l);
        }
    }
    return rc;
}

static int parse_version(struct pr_slice rest, struct ing_dovecot_line *l)
{
    struct pr_slice minor;
    uint32_t ignored;
    struct pr_slice major = pr_slice_cut(rest, '\t', &minor);
    return pr_parse_u32(major, UINT32_MAX, &l->major) == 0 && pr_parse_u32(minor, UINT32_MAX, &ignored) == 0 ? 0 : PR_EPARSE;
}

static int parse_mech(struct pr_slice rest, struct ing_dovecot_line *l)
{
    enum { MECHANISM_MAX = 20 }; /* RFC 4422 3.1 */
    struct pr_slice params;
    l->mechanism = pr_slice_cut(rest, '\t', &params);
    for (size_t i = 0; i < l->mechanism.len; i++)
        if (!pr_is_alnum(l->mechanism.ptr[i]) && l->mechanism.ptr[i] != '-' && l->mechanism.ptr[i] != '_')
            return PR_EPARSE;
    return l->mechanism.len > 0 && l->mechanism.len <= MECHANISM_MAX ? 0 : PR_EPARSE;
}

static int parse_reply(struct pr_slice rest, struct ing_dovecot_line *l)
{
    int rc = take_id(&rest, &l->id);
    if (rc == 0 && l->kind == ING_DOVECOT_CONT)
        return decode_data(rest, l);
    return rc == 0 ? take_params(rest, l) : rc;
}

int ing_dovecot_parse(struct pr_slice line, struct ing_dovecot_line *ret)
{
    static const struct {
        const char *name;
        enum ing_dovecot_kind kind;
        int (*parse)(struct pr_slice rest, struct ing_dovecot_line *l);
    } known[] = {
        {"VERSION", ING_DOVECOT_VERSION, parse_version}, {"MECH", ING_DOVECOT_MECH, parse_mech},
        {"DONE", ING_DOVECOT_DONE, NULL},                {"OK", ING_DOVECOT_OK, parse_reply},
        {"FAIL", ING_DOVECOT_FAIL, parse_reply},         {"CONT", ING_DOVECOT_CONT, parse_reply},
    };
    struct ing_dovecot_line l = {.kind = ING_DOVECOT_OTHER};
    struct pr_slice rest;
    struct pr_slice name = pr_slice_cut(line, '\t', &rest);
    int rc = line.len > 0 && line.len <= ING_DOVECOT_LINE_MAX ? 0 : PR_EPARSE;
    for (size_t i = 0; rc == 0 && i < sizeof known / sizeof known[0]; i++)
        if (pr_slice_eq_str(name, known[i].name)) {
            l.kind = known[i].kind;
            rc = known[i].parse == NULL ? 0 : known[i].parse(rest, &l);
        }
    if (rc != 0)
        ing_dovecot_line_fini(&l);
    else
        *ret = l;
    return rc;
}

void ing_dovecot_line_fini(struct ing_dovecot_line *l)
{
    pr_buf_fini(&l->user);
    pr_buf_fini(&l->data);
}

/* ---- writing ---- */

void ing_dovecot_hello(uint32_t pid, struct pr_buf *out)
{
    pr_buf_printf(out, "VERSION\t%d\t2\nCPID\t%u\n", ING_DOVECOT_MAJOR, pid);
}

static void add_address(struct pr_buf *out, const char *name, struct pr_slice address)
{
    if (address.len > 0)
        pr_buf_printf(out, "\t%s=%.*s", name, PR_SLICE_ARG(address));
}

void ing_dovecot_auth(const struct ing_dovecot_request *r, struct pr_buf *out)
{
    pr_buf_printf(out, "AUTH\t%u\t", r->id);
    for (size_t i = 0; i < r->mechanism.len; i++)
        pr_buf_char(out, pr_upper(r->mechanism.ptr[i]));
    pr_buf_str(out, "\tservice=smtp\tnologin");
    add_address(out, "lip", r->local_address);
    add_address(out, "rip", r->client_address);
    if (r->local_port > 0)
        pr_buf_printf(out, "\tlport=%u", r->local_port);
    if (r->client_port > 0)
        pr_buf_printf(out, "\trport=%u", r->client_port);
    if (r->secured)
        pr_buf_str(out, "\tsecured");
    if (r->initial.ptr != NULL) {
        pr_buf_str(out, "\tresp="); /* Dovecot requires it to be the last parameter */
        pr_mail_base64_encode(r->initial, out);
    }
    pr_buf_char(out, '\n');
}

void ing_dovecot_cont(uint32_t id, struct pr_slice response, struct pr_buf *out)
{
    pr_buf_printf(out, "CONT\t%u\t", id);
    pr_mail_base64_encode(response, out);
    pr_buf_char(out, '\n');
}

void ing_dovecot_cancel(uint32_t id, struct pr_buf *out)
{
    pr_buf_printf(out, "CANCEL\t%u\n", id);
}
