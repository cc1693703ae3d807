#include "ingress/shell/http/inject_answers.h"

#include "common/json/tree.h"
#include "ingress/shell/http/bearer.h"
#include "ingress/shell/metrics.h"

struct application ing_inject_application(const struct inject *in, const struct pr_config *c,
                                          const struct pr_http_request *req, const struct principal *who)
{
    struct applications *all = in->shared->applications;
    if (in->local) /* the operator's own command, which shows its errors */
        return (struct application){0};
    uint64_t secret = pr_hash(ing_bearer_secret(req), ing_applications_seed(all));
    if (who == NULL)
        return ing_applications_recall(all, secret);
    const struct application app = ing_application_of(c, who);
    ing_applications_remember(all, secret, &app);
    return app;
}

static enum application_result result_of(unsigned status)
{
    switch (status) {
    case 401:
        return APPLICATION_CREDENTIAL;
    case 403:
        return APPLICATION_FORBIDDEN;
    case 413:
        return APPLICATION_TOO_LARGE;
    case 429:
        return APPLICATION_LIMIT;
    default:
        return status < 400 ? APPLICATION_ACCEPTED : status < 500 ? APPLICATION_INVALID : APPLICATION_UNAVAILABLE;
    }
}

void ing_inject_count_answer(const struct inject *in, const struct application *app, const struct pr_http_response *out)
{
    const bool known = app->name[0] != '\0';
    json_t *body = known && out->status >= 400 ? pr_tree_parse(pr_buf_slice(&out->body)) : NULL;
    const char *text = pr_tree_text(json_object_get(body, "error"), "message");
    if (!known && out->status == 401)
        pr_metric_inc(in->shared->metrics, IM_HTTP_UNAUTHORIZED);
    ing_applications_count(in->shared->applications, app,
                           (struct application_request){APPLICATION_HTTP, result_of(out->status), pr_slice_str(text)});
    json_decref(body);
}
