#include "common/delivery/feedback/relay_mark.h"

#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/base/map.h"
#include "common/mail/suppression.h"

enum { PATH_BYTES = 16 };

static uint32_t hash_of(struct pr_slice address)
{
    struct pr_buf plain = {0};
    pr_mail_suppression_address(address, &plain);
    uint32_t hash = (uint32_t)pr_hash(pr_buf_slice(&plain), 0);
    pr_buf_fini(&plain);
    return hash;
}

#define SWITCHED_OFF(filter) J_OBJECT(filter, J_OBJECT("settings", J_UINT("enable", 0)))

/* The relay must not wrap links that are ours already. */
static void put_fields(enum relay_service service, struct pr_slice token, bool is_tracked, struct pr_buf *out)
{
    struct pr_buf json = {0};
    if (service == RELAY_SENDGRID) {
        pr_json(&json, J_OPEN_OBJECT(NULL), J_OBJECT("unique_args", J_SLICE(RELAY_MARK, token)));
        if (is_tracked)
            pr_json(&json, J_OBJECT("filters", SWITCHED_OFF("clicktrack"), SWITCHED_OFF("opentrack")));
        pr_json(&json, J_CLOSE_OBJECT);
        pr_buf_printf(out, "X-SMTPAPI: %s\r\n", pr_buf_cstr(&json));
    } else {
        pr_json(&json, J_OBJECT(NULL, J_SLICE(RELAY_MARK, token)));
        pr_buf_printf(out, "X-Mailgun-Variables: %s\r\n%s", pr_buf_cstr(&json),
                      is_tracked ? "X-Mailgun-Track: no\r\n" : "");
    }
    pr_buf_fini(&json);
}

void pr_relay_mark_field(const struct feedback_keys *keys, enum relay_service service, struct unsubscribe_wish message,
                         const struct mail_group *group, bool is_tracked, struct pr_buf *out)
{
    struct pr_buf hashes = {0}, token = {0};
    for (size_t i = 0; i < group->n_rcpts; i++)
        pr_buf_le32(&hashes, hash_of(group->rcpts[i].address));
    message.address = pr_buf_slice(&hashes);
    if (pr_relay_token(keys, &message, &token))
        put_fields(service, pr_buf_slice(&token), is_tracked, out);
    pr_buf_fini(&hashes);
    pr_buf_fini(&token);
}

bool pr_relay_mark_read(const struct feedback_keys *keys, struct pr_slice mark, struct pr_slice address,
                        struct pr_buf *room, struct unsubscribe_wish *ret, uint32_t *ret_index)
{
    if (!pr_mail_suppression_address_valid(address) || !pr_relay_token_read(keys, mark, room, ret))
        return false;
    struct pr_slice hashes = ret->address;
    const uint32_t wanted = hash_of(address);
    uint32_t hash;
    ret->address = address;
    for (*ret_index = 0; pr_get_le32(&hashes, &hash) == 0; ++*ret_index)
        if (hash == wanted)
            return true;
    return false;
}

bool pr_relay_path(struct pr_slice secret, struct pr_slice source, struct pr_buf *out)
{
    uint8_t mac[FEEDBACK_MAC_LEN];
    struct pr_buf text = {0};
    pr_buf_printf(&text, "webhook %.*s", PR_SLICE_ARG(source));
    bool ok = pr_feedback_mac(secret, pr_buf_slice(&text), mac);
    pr_buf_printf(out, "relay.%.*s.", PR_SLICE_ARG(source));
    pr_hex_encode(pr_slice(mac, ok ? PATH_BYTES : 0), out);
    pr_buf_fini(&text);
    return ok;
}
