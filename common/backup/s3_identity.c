#include "common/backup/s3_identity.h"

#include <stdlib.h>

#include "common/backup/s3_text.h"
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/url.h"
#include "common/json/tree.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"

#define ECS_AGENT "169.254.170.2"
#define EKS_AGENTS "169.254.170.23 fd00:ec2::23"
enum { TOKEN_MAX = 64 << 10, LIFETIME_UNSTATED_MS = 10 * 60 * 1000 };

static const char *variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : otherwise;
}

static void take_keys(struct pr_renewal *r, struct s3_credentials c, struct pr_slice expiration)
{
    const uint64_t now_ms = pr_clock_now().wall.ms, expires_ms = pr_s3_time(expiration) * 1000;
    r->lifetime_ms = expires_ms == 0 ? LIFETIME_UNSTATED_MS : expires_ms - PR_MIN(now_ms, expires_ms);
    pr_buf_printf(&r->secret, "aws_access_key_id=%.*s\naws_secret_access_key=%.*s\naws_session_token=%.*s\n",
                  PR_SLICE_ARG(c.id), PR_SLICE_ARG(c.secret), PR_SLICE_ARG(c.token));
    if (!pr_s3_credentials_parse(pr_buf_slice(&r->secret), &c)) {
        pr_buf_wipe(&r->secret);
        pr_buf_str(&r->why, "the access key or its secret is missing");
    }
}

/* The file is read each time, because the kubelet replaces it. Empty: it has set r->why. */
static struct pr_slice read_token(const char *path, struct pr_buf *text, struct pr_renewal *r)
{
    struct pr_text_fault fault;
    int err = pr_file_read_text(path, TOKEN_MAX, text, &fault);
    const struct pr_slice token = pr_slice_strip(pr_buf_slice(text));
    if (err == 0 && token.len > 0 && pr_no_controls(token))
        return token;
    pr_buf_printf(&r->why, "%s: %s", path, err != 0 ? strerrordesc_np(err) : "it must have a token on one line");
    return PR_SLICE_LIT("");
}

static void assume_role(const char *url, const char *role, struct pr_slice token, struct pr_renewal *r)
{
    struct pr_buf form = {0}, answer = {0};
    pr_buf_str(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15");
    pr_form_add(&form, "RoleArn", pr_slice_str(role));
    pr_form_add(&form, "RoleSessionName", pr_slice_str(variable("AWS_ROLE_SESSION_NAME", "postrider")));
    pr_form_add(&form, "WebIdentityToken", token);
    const long status = pr_renewal_ask(r, url, pr_buf_cstr(&form), NULL, &answer);
    const struct pr_slice xml = pr_buf_slice(&answer);
    const struct s3_credentials keys = {pr_s3_first(xml, "AccessKeyId"), pr_s3_first(xml, "SecretAccessKey"),
                                        pr_s3_first(xml, "SessionToken")};
    if (status == 200) {
        take_keys(r, keys, pr_s3_first(xml, "Expiration"));
    } else if (status != 0) {
        pr_buf_printf(&r->why, "the web identity gets HTTP %ld", status);
        pr_s3_error_text(xml, &(struct s3_credentials){.token = token}, &r->why);
    }
    pr_buf_wipe(&form);
    pr_buf_wipe(&answer);
}

static void by_web_identity(const char *token_file, const char *bucket_region, struct pr_renewal *r)
{
    const char *region = variable("AWS_REGION", variable("AWS_DEFAULT_REGION", bucket_region));
    char *amazon = pr_strdup_printf("https://sts.%s.amazonaws.com%s", region, strncmp(region, "cn-", 3) ? "" : ".cn");
    const char *url = variable("AWS_ENDPOINT_URL_STS", variable("AWS_ENDPOINT_URL", amazon));
    const char *role = variable("AWS_ROLE_ARN", NULL);
    struct pr_buf text = {0};
    struct conf_url parts;
    if (role == NULL) {
        pr_buf_str(&r->why, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    } else if (!pr_conf_parse_url(url, &parts)) {
        pr_buf_str(&r->why, "AWS_ENDPOINT_URL_STS must be a URL like https://sts.example.com");
    } else {
        const struct pr_slice token = read_token(token_file, &text, r);
        if (token.len > 0)
            assume_role(url, role, token, r);
    }
    pr_buf_wipe(&text);
    pr_free(amazon);
}

bool pr_s3_agent_url(const char *relative_uri, const char *full_uri, struct pr_buf *out)
{
    struct conf_url u;
    if (relative_uri != NULL) {
        pr_buf_printf(out, "http://" ECS_AGENT "%s", relative_uri);
        return relative_uri[0] == '/';
    }
    pr_buf_str(out, full_uri);
    return pr_conf_url_is_secure(full_uri) ||
           (pr_conf_parse_url(full_uri, &u) && pr_has_word(PR_SLICE_LIT(ECS_AGENT " " EKS_AGENTS), u.host));
}

static void ask_agent(const char *url, struct pr_slice token, struct pr_renewal *r)
{
    struct pr_buf header = {0}, body = {0};
    pr_buf_printf(&header, "Authorization: %.*s", PR_SLICE_ARG(token));
    const long status = pr_renewal_ask(r, url, NULL, token.len > 0 ? pr_buf_cstr(&header) : NULL, &body);
    json_t *answer = pr_tree_parse(pr_buf_slice(&body));
    const struct s3_credentials keys = {pr_slice_str(pr_tree_text(answer, "AccessKeyId")),
                                        pr_slice_str(pr_tree_text(answer, "SecretAccessKey")),
                                        pr_slice_str(pr_tree_text(answer, "Token"))};
    if (status == 200)
        take_keys(r, keys, pr_slice_str(pr_tree_text(answer, "Expiration")));
    else if (status != 0)
        pr_buf_printf(&r->why, "the container's agent answers HTTP %ld", status);
    json_decref(answer);
    pr_buf_wipe(&header);
    pr_buf_wipe(&body);
}

static void by_container(const char *relative_uri, const char *full_uri, struct pr_renewal *r)
{
    struct pr_buf url = {0}, text = {0};
    const char *file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", NULL);
    struct pr_slice token = pr_slice_str(variable("AWS_CONTAINER_AUTHORIZATION_TOKEN", ""));
    if (!pr_s3_agent_url(relative_uri, full_uri, &url))
        pr_buf_str(&r->why, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with a slash, and "
                            "AWS_CONTAINER_CREDENTIALS_FULL_URI needs https, loopback, or the agent of ECS or EKS");
    else if (file != NULL)
        token = read_token(file, &text, r);
    else if (!pr_no_controls(token))
        pr_buf_str(&r->why, "AWS_CONTAINER_AUTHORIZATION_TOKEN must be one line");
    if (r->why.len == 0)
        ask_agent(pr_buf_cstr(&url), token, r);
    pr_buf_fini(&url);
    pr_buf_wipe(&text);
}

void pr_s3_identity_renew(void *region, struct pr_renewal *r)
{
    const struct s3_credentials keys = {pr_slice_str(variable("AWS_ACCESS_KEY_ID", "")),
                                        pr_slice_str(variable("AWS_SECRET_ACCESS_KEY", "")),
                                        pr_slice_str(variable("AWS_SESSION_TOKEN", ""))};
    const char *token_file = variable("AWS_WEB_IDENTITY_TOKEN_FILE", NULL);
    const char *relative_uri = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", NULL);
    const char *full_uri = variable("AWS_CONTAINER_CREDENTIALS_FULL_URI", NULL);
    if (keys.id.len > 0)
        take_keys(r, keys, PR_SLICE_LIT(""));
    else if (token_file != NULL)
        by_web_identity(token_file, region, r);
    else if (relative_uri != NULL || full_uri != NULL)
        by_container(relative_uri, full_uri, r);
    else
        pr_buf_str(&r->why, "a bucket needs backup.s3.credentials_file, or the variables of a web identity or of "
                            "container credentials (docs/operate/backup.md#without-long-lived-keys)");
}
