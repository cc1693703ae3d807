#include "ingress/core/delegation.h"

/* A value must not end its line. */
static void put(struct pr_buf *out, const char *name, struct pr_slice value)
{
    pr_buf_str(out, name);
    pr_buf_char(out, '=');
    for (size_t i = 0; i < value.len; i++)
        pr_buf_char(out, pr_is_ctl(value.ptr[i]) ? '?' : value.ptr[i]);
    pr_buf_char(out, '\n');
}

static void put_number(struct pr_buf *out, const char *name, uint64_t n)
{
    pr_buf_str(out, name);
    pr_buf_char(out, '=');
    pr_buf_u64(out, n);
    pr_buf_char(out, '\n');
}

static struct pr_slice or_unknown(struct pr_slice name) { return name.len > 0 ? name : PR_SLICE_LIT("unknown"); }

void ing_delegation_put(const struct ing_delegation *d, struct pr_buf *out)
{
    static const char *const states[ING_STAGE_NR] = {
        [ING_AT_CONNECT] = "CONNECT", [ING_AT_HELO] = "EHLO", [ING_AT_MAIL] = "MAIL",
        [ING_AT_RCPT] = "RCPT",       [ING_AT_DATA] = "DATA", [ING_AT_EOD] = "END-OF-MESSAGE",
    };
    put(out, "request", PR_SLICE_LIT("smtpd_access_policy"));
    bool helo = d->stage == ING_AT_HELO && pr_slice_eq_str(d->protocol, "SMTP");
    put(out, "protocol_state", pr_slice_str(helo ? "HELO" : states[d->stage]));
    put(out, "protocol_name", d->protocol);
    put(out, "client_address", d->client_address);
    put(out, "client_name", or_unknown(d->client_name));
    put_number(out, "client_port", d->client_port);
    put(out, "reverse_client_name", or_unknown(d->client_pointer));
    put(out, "server_address", d->server_address);
    put_number(out, "server_port", d->server_port);
    put(out, "helo_name", d->helo);
    put(out, "sender", d->sender);
    put(out, "recipient", d->recipient);
    put_number(out, "recipient_count", d->stage >= ING_AT_DATA ? d->n_rcpts : 0);
    put(out, "queue_id", pr_slice("", 0)); /* a message has none before the queue has it */
    put(out, "instance", d->instance);
    put_number(out, "size", d->size_bytes);
    put(out, "etrn_domain", pr_slice("", 0));
    put(out, "stress", pr_slice("", 0));
    put(out, "sasl_method", d->mechanism);
    put(out, "sasl_username", d->login);
    put(out, "sasl_sender", pr_slice("", 0));
    put(out, "ccert_subject", d->certificate);
    put(out, "ccert_issuer", d->issuer);
    struct pr_slice of_key;
    put(out, "ccert_fingerprint", pr_slice_cut(d->fingerprints, ' ', &of_key));
    put(out, "ccert_pubkey_fingerprint", of_key);
    put(out, "encryption_protocol", d->tls_version);
    put(out, "encryption_cipher", d->cipher);
    put(out, "encryption_keysize", d->cipher_bits.len > 0 ? d->cipher_bits : PR_SLICE_LIT("0"));
    pr_buf_char(out, '\n');
}

int ing_delegation_take(struct pr_slice in, struct pr_slice *ret_answer, size_t *ret_used)
{
    size_t end = pr_slice_find_slice(pr_slice_head(in, ING_DELEGATION_ANSWER_MAX), PR_SLICE_LIT("\n\n"));
    *ret_used = 0;
    if (end == SIZE_MAX)
        return in.len >= ING_DELEGATION_ANSWER_MAX ? PR_ETOOBIG : 0;
    *ret_answer = pr_slice_head(in, end);
    *ret_used = end + 2;
    return 0;
}

int ing_delegation_action(struct pr_slice answer, struct pr_slice *ret_action)
{
    static const struct pr_slice name = PR_SLICE_LIT("action=");
    while (answer.len > 0) {
        struct pr_slice line = pr_slice_cut(answer, '\n', &answer);
        if (!pr_slice_starts(line, name))
            continue;
        *ret_action = pr_slice_trim(pr_slice_from(line, name.len));
        return ret_action->len == 0 ? PR_EPARSE : 0;
    }
    return PR_EPARSE;
}
