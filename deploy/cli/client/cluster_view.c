#include "deploy/cli/client/cluster_view.h"

#include "common/base/alloc.h"
#include "scheduler/api/merge/merge.h"

static int index_shards(struct cluster_view *v)
{
    size_t k;
    json_t *s;
    json_array_foreach(json_object_get(v->newest, "shards"), k, s) {
        size_t shard = cli_api_num(s, "shard") % PR_BITS_MAX;
        v->listed[shard] = s;
        v->led[shard] = cli_api_bool(s, "leads") ? s : NULL;
        v->end = PR_MAX(v->end, shard + 1);
    }
    return v->newest == NULL ? CLI_UNAVAILABLE : CLI_OK;
}

int cli_cluster_view_summary(struct api *a, bool hash, struct cluster_view *ret)
{
    *ret = (struct cluster_view){0};
    (void)cli_api_one(a, "GET", hash ? "/api/v2/cluster?hash=1" : "/api/v2/cluster", NULL, &ret->newest);
    ret->answers = json_incref(json_object_get(ret->newest, "nodes"));
    return index_shards(ret);
}

int cli_cluster_view_get(struct api *a, bool hash, bool quiet, struct cluster_view *ret)
{
    const bool was_quiet = a->quiet;
    cli_api_forget_nodes(a); /* the caller may be waiting for a change of them */
    const struct cli_nodes *nodes = cli_api_nodes(a);
    struct cli_question *q = pr_calloc(nodes->n, sizeof *q);
    *ret = (struct cluster_view){.answers = json_array()};
    a->missing = 0;
    a->quiet = quiet;
    for (size_t i = 0; i < nodes->n; i++)
        cli_question_start(&q[i], a, &nodes->items[i], "GET", hash ? "/api/v1/cluster?hash=1" : "/api/v1/cluster", (struct pr_slice){NULL, 0});
    for (size_t i = 0; i < nodes->n; i++) {
        json_t *o = NULL;
        if (cli_api_take(a, cli_question_wait(&q[i], a), &q[i].pending.answer, &o) != CLI_OK)
            a->missing++;
        else
            (void)json_array_append_new(ret->answers, o);
        if (o != NULL)
            sched_merge_add(&sched_merge_cluster, &ret->newest, NULL, json_deep_copy(o));
    }
    a->quiet = was_quiet;
    pr_free(q);
    return index_shards(ret);
}

void cli_cluster_view_fini(struct cluster_view *v)
{
    json_decref(v->answers);
    json_decref(v->newest);
    *v = (struct cluster_view){0};
}

size_t cli_cluster_view_shards(const struct cluster_view *v) { return v->end; }

const json_t *cli_cluster_view_listed(const struct cluster_view *v, size_t shard) { return shard < v->end ? v->listed[shard] : NULL; }

const json_t *cli_cluster_view_shard(const struct cluster_view *v, size_t shard)
{
    return cli_cluster_view_listed(v, shard) == NULL ? NULL : v->led[shard];
}

bool cli_cluster_view_placed(const struct cluster_view *v) { return cli_api_bool(v->newest, "placed"); }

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
        led = v->listed[s] == NULL || v->led[s] != NULL;
    return led;
}

/* All that it has is a copy of shard 0 without a vote, as after its replicas were rebuilt elsewhere. */
static bool is_needless(const struct cluster_view *v, const json_t *member)
{
    return cli_cluster_view_placed(v) && !cli_api_bool(member, "voter") && cli_api_num(member, "replicas") == 1;
}

const char *cli_cluster_view_absent(const struct cluster_view *v)
{
    size_t i;
    json_t *m;
    json_array_foreach(json_object_get(v->newest, "members"), i, m) {
        const json_t *answer = cli_api_find(v->answers, "node", cli_api_str(m, "name"));
        if (!cli_api_bool(m, "leaving") && !cli_api_bool(answer, "ready") && (answer != NULL || !is_needless(v, m)))
            return cli_api_str(m, "name");
    }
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
    json_array_foreach(json_object_get(v->newest, "members"), i, m) {
        const json_t *answer = cli_api_find(v->answers, "node", cli_api_str(m, "name"));
        if (answer != NULL && (!cli_api_bool(m, "leaving") || cli_api_num(m, "leads") > 0))
            more = more && cli_api_bool(answer, "quorum_plus_one");
    }
    return more;
}
