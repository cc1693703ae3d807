#include "common/join/exchange.h"

#include <jansson.h>
#include <netdb.h>
#include <unistd.h>

#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/conf/joined.h"
#include "common/json/read.h"
#include "common/net/client/socket.h"
#include "common/sys/clock.h"

enum { CONNECT_MS = 2000, ANSWER_MS = 10000, ANSWER_MAX = 1024 * 1024, REQUEST_ROOM = 4096 };

static const char *const statuses[PR_JOIN_STATUS_NR] = {"admitted", "forming", "gone", "elsewhere", "later", "refused"};

static const char *text_of(const json_t *o, const char *key, struct pr_arena *arena)
{
    const char *s = json_string_value(json_object_get(o, key));
    return s == NULL || s[0] == '\0' ? NULL : pr_arena_cstr(arena, pr_slice_str(s));
}

static uint64_t number_of(const json_t *o, const char *key)
{
    uint64_t n;
    return pr_parse_hex64(pr_slice_str(json_string_value(json_object_get(o, key))), &n) == 0 ? n : 0;
}

static json_t *load(struct pr_slice text) { return pr_tree_read(text, JSON_REJECT_DUPLICATES, NULL); }

unsigned pr_join_request_roles(const struct pr_join_request *r)
{
    unsigned roles = 0;
    for (unsigned i = 0; i <= PR_ROLE_DELIVERER; i++)
        roles |= r->keys[i] != NULL ? PR_ROLE_BIT(i) : 0;
    return roles;
}

int pr_join_request_parse(struct pr_slice text, struct pr_arena *arena, struct pr_join_request *ret)
{
    json_t *o = load(text);
    *ret = (struct pr_join_request){.secret = text_of(o, "secret", arena),
                                    .node = text_of(o, "node", arena),
                                    .cluster_id = number_of(o, "cluster"),
                                    .id = number_of(o, "id"),
                                    .incarnation = number_of(o, "incarnation")};
    bool good = ret->secret != NULL && pr_key_node_valid(pr_slice_str(ret->node));
    for (unsigned i = 0; i <= PR_ROLE_DELIVERER; i++) {
        ret->keys[i] = text_of(o, pr_role_names[i], arena);
        good = good && (ret->keys[i] == NULL || pr_key_valid(pr_slice_str(ret->keys[i])));
    }
    json_decref(o);
    return good && pr_join_request_roles(ret) != 0 ? 0 : PR_EPARSE;
}

static void request_print(const struct pr_join_request *r, struct pr_buf *out)
{
    pr_json(out, J_OPEN_OBJECT(NULL), J_STR("secret", r->secret), J_STR("node", r->node),
            J_HEX("cluster", r->cluster_id), J_HEX("id", r->id), J_HEX("incarnation", r->incarnation));
    for (unsigned i = 0; i <= PR_ROLE_DELIVERER; i++)
        pr_json(out, J_STR(pr_role_names[i], r->keys[i]));
    pr_json(out, J_CLOSE_OBJECT);
}

void pr_join_answer_print(const struct pr_join_answer *a, struct pr_buf *out)
{
    pr_json(out,
            J_OBJECT(NULL, J_STR("status", statuses[a->status]), J_STR("text", a->text), J_STR("roster", a->roster),
                     J_STR("allowed", a->allowed), J_STR("admin_token", a->admin_token)));
}

static int answer_parse(struct pr_slice text, struct pr_arena *arena, struct pr_join_answer *ret)
{
    json_t *o = load(text);
    size_t status = pr_name_index(pr_slice_str(text_of(o, "status", arena)), statuses, PR_JOIN_STATUS_NR);
    *ret = (struct pr_join_answer){.status = (enum pr_join_status)status,
                                   .text = text_of(o, "text", arena),
                                   .roster = text_of(o, "roster", arena),
                                   .allowed = text_of(o, "allowed", arena),
                                   .admin_token = text_of(o, "admin_token", arena)};
    json_decref(o);
    return status == PR_JOIN_STATUS_NR || (status >= PR_JOIN_ELSEWHERE && ret->text == NULL) ? PR_EPARSE : 0;
}

static const char *own_host(int fd, struct pr_arena *arena)
{
    struct sockaddr_storage at;
    socklen_t len = sizeof at;
    char host[NI_MAXHOST];
    if (getsockname(fd, (struct sockaddr *)&at, &len) != 0 ||
        getnameinfo((struct sockaddr *)&at, len, host, sizeof host, NULL, 0, NI_NUMERICHOST) != 0)
        return NULL;
    return pr_arena_cstr(arena, pr_slice_str(host));
}

static int ask_once(const struct pr_hostport *at, const struct pr_join_request *r, struct pr_arena *arena,
                    struct pr_join_answer *ret, const char **reterr_text)
{
    struct pr_buf request = {0}, answer = {0};
    const struct pr_socket_address to = {.host = at->host, .port = at->port};
    struct pr_join_channel c = {.deadline_ms = pr_clock_now().mono.ms + CONNECT_MS};
    if (pr_socket_connect(to, c.deadline_ms, &c.fd, reterr_text) != 0)
        return PR_EUNAVAIL;
    c.hash = pr_join_hash(pr_slice_str(r->secret));
    c.deadline_ms += CONNECT_MS;
    (void)pr_buf_reserve(&request, REQUEST_ROOM);
    request_print(r, &request);
    int rc = pr_join_channel_open(&c);
    c.deadline_ms += ANSWER_MS;
    if (rc == 0)
        rc = pr_join_channel_send(&c, pr_buf_slice(&request));
    if (rc == 0)
        rc = pr_join_channel_receive(&c, ANSWER_MAX, &answer);
    if (rc == 0)
        rc = answer_parse(pr_buf_slice(&answer), arena, ret);
    ret->own_host = own_host(c.fd, arena);
    *reterr_text = pr_strerror(rc);
    pr_join_channel_fini(&c);
    (void)close(c.fd);
    pr_buf_wipe(&request);
    pr_buf_wipe(&answer);
    return rc;
}

int pr_join_ask(const struct pr_hostport *at, const struct pr_join_request *r, struct pr_arena *arena,
                struct pr_join_answer *ret, const char **reterr_text)
{
    struct pr_hostport leader;
    struct pr_join_answer second;
    PR_TRY(ask_once(at, r, arena, ret, reterr_text));
    if (ret->status != PR_JOIN_ELSEWHERE)
        return 0;
    if (pr_joined_port(arena, ret->text, PR_PORT_JOIN, &leader) &&
        ask_once(&leader, r, arena, &second, reterr_text) == 0 && second.status != PR_JOIN_ELSEWHERE) {
        *ret = second;
        return 0;
    }
    ret->status = PR_JOIN_LATER;
    ret->text = "the scheduler that leads shard 0 does not answer on its join port";
    return 0;
}
