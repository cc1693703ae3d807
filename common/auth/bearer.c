#include "common/auth/bearer.h"

#include "common/auth/users.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/mail/text.h"

static bool is_old(struct pr_slice mechanism) { return pr_slice_ieq_str(mechanism, "XOAUTH2"); }

bool pr_bearer_is(struct pr_slice mechanism) { return is_old(mechanism) || pr_slice_ieq_str(mechanism, "OAUTHBEARER"); }

/* b64token (RFC 6750 2.1) */
static bool token_valid(struct pr_slice t)
{
    return pr_all_alnum(t, "-._~+/=") && t.len > 0;
}

/* saslname: "," and "=" are written =2C and =3D (RFC 5801 4) */
static bool unescape(struct pr_slice s, struct pr_buf *room)
{
    for (size_t i = 0; i < s.len; i++) {
        char c = s.ptr[i];
        if (c == '=') {
            struct pr_slice code = pr_slice_head(pr_slice_from(s, i + 1), 2);
            if (!pr_slice_eq_str(code, "2C") && !pr_slice_eq_str(code, "3D"))
                return false;
            c = code.ptr[0] == '2' ? ',' : '=';
            i += 2;
        }
        pr_buf_char(room, c);
    }
    return true;
}

/* gs2-header: "n," ["a=" saslname] "," */
static int take_header(struct pr_slice *message, struct pr_buf *room, struct pr_bearer *ret)
{
    struct pr_slice rest, flag = pr_slice_cut(*message, ',', &rest), name = pr_slice_cut(rest, ',', message);
    if (message->ptr == NULL || (!pr_slice_eq_str(flag, "n") && !pr_slice_eq_str(flag, "y")))
        return PR_EPARSE;
    if (name.len == 0)
        return 0;
    if (!pr_slice_starts(name, PR_SLICE_LIT("a=")) || !unescape(pr_slice_from(name, 2), room))
        return PR_EPARSE;
    ret->login = pr_buf_slice(room);
    return 0;
}

/* key=value parts that end in %x01, and one more %x01 at the end. */
int pr_bearer_parse(struct pr_slice mechanism, struct pr_slice message, struct pr_buf *room, struct pr_bearer *ret)
{
    struct pr_slice part, value;
    bool old = is_old(mechanism);
    *ret = (struct pr_bearer){0};
    if (!old && (take_header(&message, room, ret) != 0 || message.len == 0 || message.ptr[0] != '\1'))
        return PR_EPARSE;
    if (!old)
        message = pr_slice_from(message, 1);
    while (message.len > 0 && message.ptr[0] != '\1') {
        part = pr_slice_cut(message, '\1', &message);
        struct pr_slice key = pr_slice_cut(part, '=', &value);
        if (message.ptr == NULL || value.ptr == NULL)
            return PR_EPARSE;
        if (old && pr_slice_eq_str(key, "user"))
            ret->login = value;
        if (!pr_slice_eq_str(key, "auth"))
            continue;
        if (!pr_slice_istarts(value, PR_SLICE_LIT("Bearer ")))
            return PR_EPARSE;
        ret->token = pr_slice_trim(pr_slice_from(value, 7));
    }
    bool named = ret->login.len == 0 ? !old : ret->login.len <= PR_LOGIN_MAX && pr_mail_text_valid(ret->login);
    return message.len == 1 && named && token_valid(ret->token) ? 0 : PR_EPARSE;
}

void pr_bearer_refuse(struct pr_slice mechanism, const char *scope, const char *discovery, struct pr_buf *out)
{
    pr_json(out, J_OBJECT(NULL, J_STR("status", is_old(mechanism) ? "401" : "invalid_token"), J_STR("schemes", "bearer"),
                          J_IF(scope != NULL, J_STR("scope", scope)), J_IF(discovery != NULL, J_STR("openid-configuration", discovery))));
}
