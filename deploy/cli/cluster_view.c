#include "deploy/cli/cluster_view.h"

#include "common/base/alloc.h"

static json_t *ask(struct api *a, const struct pr_conf_node *n, const char *path, bool quiet)
{
    struct http_answer r = {0};
    const char *text;
    json_t *o = NULL;
    if (n->admin.host == NULL && n->admin.unix_path == NULL) {
        if (!quiet)
            (void)cli_fail(CLI_UNAVAILABLE, "cluster.nodes has no admin address for %s", n->name);
        return NULL;
    }
    int rc = cli_http_request(&n->admin, cli_api_token(a->config), "GET", path, (struct pr_slice){NULL, 0},
                              a->timeout_ms, &r, &text);
    if (rc == PR_OK && r.status / 100 == 2)
        o = json_loadb(r.body.ptr == NULL ? "" : r.body.ptr, r.body.len, 0, NULL);
    else if (rc == PR_OK && !quiet)
        (void)cli_api_report_error(&r);
    else if (!quiet)
        (void)cli_api_transport_error(&n->admin, rc, text);
    pr_buf_fini(&r.body);
    return o;
}

int cli_cluster_view_get(struct api *a, bool hash, bool quiet, struct cluster_view *ret)
{
    const struct pr_config *c = a->config;
    *ret = (struct cluster_view){.answers = json_array()};
    a->missing = 0;
    for (size_t i = 0; i < c->cluster.n_nodes; i++) {
        json_t *o = ask(a, &c->cluster.nodes[i], hash ? "/api/v1/cluster?hash=1" : "/api/v1/cluster", quiet);
        if (o == NULL)
            a->missing++;
        else
            (void)json_array_append_new(ret->answers, o);
        if (o != NULL && (ret->newest == NULL || cli_api_num(o, "revision") > cli_api_num(ret->newest, "revision")))
            ret->newest = o;
    }
    return ret->newest == NULL ? CLI_UNAVAILABLE : CLI_OK;
}

void cli_cluster_view_fini(struct cluster_view *v)
{
    json_decref(v->answers);
    *v = (struct cluster_view){0};
}

size_t cli_cluster_view_shards(const struct cluster_view *v)
{
    size_t most = 0, i;
    json_t *o;
    json_array_foreach(v->answers, i, o)
        most = PR_MAX(most, json_array_size(json_object_get(o, "shards")));
    return most;
}

const json_t *cli_cluster_view_shard(const struct cluster_view *v, size_t shard)
{
    const json_t *leader = NULL;
    size_t i;
    json_t *o;
    json_array_foreach(v->answers, i, o) {
        const json_t *s = json_array_get(json_object_get(o, "shards"), shard);
        /* A former leader that was cut off may still report that it leads, with an older term. */
        if (cli_api_bool(s, "leads") && (leader == NULL || cli_api_num(s, "term") > cli_api_num(leader, "term")))
            leader = s;
    }
    return leader;
}

const json_t *cli_cluster_view_member(const json_t *shard, uint64_t id)
{
    size_t i;
    json_t *m;
    json_array_foreach(json_object_get(shard, "members"), i, m) if (cli_api_num(m, "id") == id) return m;
    return NULL;
}

const json_t *cli_cluster_view_record(const struct cluster_view *v, const char *name)
{
    return cli_api_find(json_object_get(v->newest, "members"), "name", name);
}

bool cli_cluster_view_led(const struct cluster_view *v)
{
    size_t shards = cli_cluster_view_shards(v);
    bool led = shards > 0;
    for (size_t s = 0; led && s < shards; s++)
        led = cli_cluster_view_shard(v, s) != NULL;
    return led;
}

const char *cli_cluster_view_absent(const struct cluster_view *v)
{
    size_t i;
    json_t *m;
    json_array_foreach(json_object_get(v->newest, "members"), i,
                       m) if (!cli_api_bool(m, "leaving") && !cli_api_bool(cli_api_find(v->answers, "node", cli_api_str(m, "name")),
                                                                           "ready")) return cli_api_str(m, "name");
    return NULL;
}

bool cli_cluster_view_ready(const struct api *a, const struct cluster_view *v)
{
    return a != NULL && cli_cluster_view_led(v) && cli_cluster_view_absent(v) == NULL;
}

bool cli_cluster_view_plus_one(const struct api *a, const struct cluster_view *v)
{
    size_t i;
    json_t *m;
    bool more = cli_cluster_view_ready(a, v);
    json_array_foreach(json_object_get(v->newest, "members"), i, m) more =
        more && (cli_api_bool(m, "leaving") || cli_api_bool(cli_api_find(v->answers, "node", cli_api_str(m, "name")), "quorum_plus_one"));
    return more;
}
