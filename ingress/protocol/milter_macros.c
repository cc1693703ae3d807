#include "ingress/protocol/milter_macros.h"

#include <stdbool.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"

static void add_number(struct pr_buf *out, uint64_t n)
{
    if (n > 0)
        pr_buf_u64(out, n);
}

static void add_client(const struct ing_milter_facts *f, struct pr_buf *out)
{
    if (f->client_address.len == 0) {
        pr_buf_add(out, f->client_name);
        return;
    }
    if (f->client_name.len > 0 && f->client_name.ptr[0] != '[')
        pr_buf_printf(out, "%.*s ", PR_SLICE_ARG(f->client_name));
    pr_buf_printf(out, "[%.*s]", PR_SLICE_ARG(f->client_address));
}

enum { C = 1 << ING_MILTER_AT_CONNECT, H = 1 << ING_MILTER_AT_HELO, M = 1 << ING_MILTER_AT_MAIL, R = 1 << ING_MILTER_AT_RCPT,
       D = 1 << ING_MILTER_AT_DATA, E = 1 << ING_MILTER_AT_END, N = 1 << ING_MILTER_AT_END_HEADER };

enum special { TEXT, CLIENT, LOCAL_PORT, CLIENT_PORT, SENDER_HOST, RCPT_HOST, RCPTS, MAILER, STRENGTH };

#define FACT(f) TEXT, offsetof(struct ing_milter_facts, f)
static const struct macro {
    const char *name;
    unsigned usual; /* stages at which it is sent without being asked for */
    enum special special;
    size_t at;
} macros[] = {
    {"j", C, FACT(hostname)},
    {"v", C, FACT(version)},
    {"_", C, CLIENT, 0},
    {"{daemon_name}", C, FACT(daemon_name)},
    {"{daemon_addr}", C, FACT(local_address)},
    {"{daemon_port}", C, LOCAL_PORT, 0},
    {"{if_name}", C, FACT(hostname)},
    {"{if_addr}", C, FACT(local_address)},
    {"{client_addr}", C, FACT(client_address)},
    {"{client_name}", C, FACT(client_name)},
    {"{client_port}", C, CLIENT_PORT, 0},
    {"{client_ptr}", C, FACT(client_pointer)},
    {"{client_resolve}", C, FACT(client_resolve)},
    {"s", 0, FACT(helo)},
    {"r", 0, FACT(protocol)},
    {"{tls_version}", H | M, FACT(tls_version)},
    {"{cipher}", H | M, FACT(cipher)},
    {"{cipher_bits}", H | M, FACT(cipher_bits)},
    {"{cert_subject}", H | M, FACT(certificate)},
    {"{cert_issuer}", H | M, FACT(issuer)},
    {"i", M | R | D | E | N, FACT(id)},
    {"{auth_type}", M, FACT(auth_type)},
    {"{auth_authen}", M, FACT(login)},
    {"{auth_ssf}", M, STRENGTH, 0},
    {"{auth_author}", M, FACT(submitter)},
    {"{mail_addr}", M, FACT(sender)},
    {"{mail_host}", M, SENDER_HOST, 0},
    {"{mail_mailer}", M, MAILER, 0},
    {"{rcpt_addr}", R, FACT(rcpt)},
    {"{rcpt_host}", R, RCPT_HOST, 0},
    {"{rcpt_mailer}", R, MAILER, 0},
    {"{nrcpts}", 0, RCPTS, 0},
    {"{msg_id}", E, FACT(message_id)},
};

static void add_value(const struct ing_milter_facts *f, const struct macro *m, struct pr_buf *out)
{
    struct pr_slice text;
    switch (m->special) {
    case TEXT:
        memcpy(&text, (const char *)f + m->at, sizeof text);
        pr_buf_add(out, text);
        break;
    case CLIENT:
        add_client(f, out);
        break;
    case LOCAL_PORT:
        add_number(out, f->local_port);
        break;
    case CLIENT_PORT:
        add_number(out, f->client_port);
        break;
    case SENDER_HOST:
        pr_buf_add(out, pr_domain_of(f->sender));
        break;
    case RCPT_HOST:
        pr_buf_add(out, pr_domain_of(f->rcpt));
        break;
    case RCPTS:
        add_number(out, f->n_rcpts);
        break;
    case MAILER:
        pr_buf_str(out, "smtp");
        break;
    case STRENGTH: /* no mechanism of ours encrypts */
        pr_buf_str(out, f->login.len > 0 ? "0" : "");
        break;
    }
}

/* Milters ask for "{j}" and "i" alike. */
static bool same_name(struct pr_slice wanted, const char *name)
{
    struct pr_slice own = pr_slice_str(name);
    if (wanted.len == 3 && own.len == 1 && wanted.ptr[0] == '{' && wanted.ptr[2] == '}')
        return wanted.ptr[1] == own.ptr[0];
    return pr_slice_eq(wanted, own);
}

static bool is_wanted(const struct macro *m, enum ing_milter_list stage, struct pr_slice wanted)
{
    if (wanted.ptr == NULL)
        return (m->usual & 1u << stage) != 0;
    while (wanted.len > 0)
        if (same_name(pr_slice_trim(pr_slice_cut(wanted, ' ', &wanted)), m->name))
            return true;
    return false;
}

void ing_milter_put_macros(const struct ing_milter_facts *f, enum ing_milter_list stage, struct pr_slice wanted,
                           enum ing_milter_command command, struct pr_buf *out)
{
    size_t packet = ing_milter_packet_begin(out, ING_MILTER_MACROS);
    pr_buf_char(out, (char)command);
    for (size_t i = 0; i < PR_ARRAY_LEN(macros); i++) {
        size_t before = out->len;
        if (!is_wanted(&macros[i], stage, wanted))
            continue;
        ing_milter_text(out, pr_slice_str(macros[i].name));
        size_t value = out->len;
        add_value(f, &macros[i], out);
        if (out->len == value)
            out->len = before;
        else
            pr_buf_char(out, '\0');
    }
    ing_milter_packet_end(out, packet);
}
