#include "common/delivery/feedback/keys.h"

#include <openssl/hmac.h>

bool pr_feedback_mac(struct pr_slice secret, struct pr_slice text, uint8_t ret[FEEDBACK_MAC_LEN])
{
    unsigned len = 0;
    return HMAC(EVP_sha256(), secret.ptr, (int)secret.len, (const unsigned char *)text.ptr, text.len, ret, &len) != NULL;
}
