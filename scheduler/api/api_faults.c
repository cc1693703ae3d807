/* GET /api/v1/sender-faults: faults of ours that messages had in the last day, at all ingresses. Each tells them to every scheduler. */
#include <jansson.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/json/read.h"
#include "common/json/tree.h"
#include "scheduler/api/api.h"

enum { LISTED_MAX = 1000 };

struct faults {
    json_t *items[LISTED_MAX];
    size_t n;
};

static bool same(const json_t *a, const json_t *b)
{
    static const char *const keys[] = {"domain", "tenant", "fault"};
    for (size_t i = 0; i < PR_ARRAY_LEN(keys); i++)
        if (!json_equal(json_object_get(a, keys[i]), json_object_get(b, keys[i])))
            return false;
    return true;
}

/* The latest has the last word, and the messages of all count. */
static void merge(struct faults *f, json_t *item)
{
    size_t i = 0;
    while (i < f->n && !same(f->items[i], item))
        i++;
    if (i == LISTED_MAX)
        return;
    if (i == f->n) {
        f->items[f->n++] = json_incref(item);
        return;
    }
    json_int_t messages = pr_tree_number(f->items[i], "messages") + pr_tree_number(item, "messages");
    if (pr_tree_number(item, "last") > pr_tree_number(f->items[i], "last")) {
        json_decref(f->items[i]);
        f->items[i] = json_incref(item);
    }
    (void)json_object_set_new(f->items[i], "messages", json_integer(messages));
}

static void take(void *data, struct pr_slice list)
{
    json_error_t error;
    json_t *o = pr_tree_read(list, 0, &error), *item;
    size_t i;
    json_array_foreach(json_object_get(o, "faults"), i, item)
        merge(data, item);
    json_decref(o);
}

static int latest_first(const void *a, const void *b)
{
    json_int_t x = pr_tree_number(*(json_t *const *)a, "last"), y = pr_tree_number(*(json_t *const *)b, "last");
    return (x < y) - (x > y);
}

void sched_api_faults(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct faults *f = pr_new(struct faults);
    (void)req;
    sched_bus_server_faults(n->bus, take, f);
    qsort(f->items, f->n, sizeof *f->items, latest_first);
    json_t *list = json_array(), *o = json_pack("{s:o}", "faults", list);
    for (size_t i = 0; i < f->n; i++)
        (void)json_array_append_new(list, f->items[i]);
    pr_tree_write(o, &out->body);
    json_decref(o);
    pr_free(f);
}
