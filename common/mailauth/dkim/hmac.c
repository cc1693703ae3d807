#include "common/mailauth/dkim/hmac.h"

#include <openssl/hmac.h>

#include "common/base/base64.h"

bool pr_dkim_hmac_sha1(struct pr_slice key, struct pr_slice text, struct pr_buf *out)
{
    unsigned char mac[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    if (HMAC(EVP_sha1(), key.ptr, (int)key.len, (const unsigned char *)text.ptr, text.len, mac, &len) == NULL)
        return false;
    pr_mail_base64_encode(pr_slice(mac, len), out);
    return true;
}
