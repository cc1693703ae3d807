/* Merges the answers of several nodes into one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/api/merge/merge.h"
#include "scheduler/api/operations/survey.h"

/* With ' for ". */
static json_t *parse(const char *text)
{
    struct pr_buf b = {0};
    for (; *text != '\0'; text++)
        pr_buf_append(&b, *text == '\'' ? "\"" : text, 1);
    json_t *o = pr_tree_parse(pr_buf_slice(&b));
    pr_buf_fini(&b);
    assert_non_null(o);
    return o;
}

/* In either order, the result has the wanted members. */
static void expect(const struct merge *m, const char *a, const char *b, const char *wanted)
{
    for (int turn = 0; turn < 2; turn++) {
        json_t *whole = NULL, *want = parse(wanted), *value;
        const char *key;
        sched_merge_add(m, &whole, "first", parse(turn == 0 ? a : b));
        sched_merge_add(m, &whole, "second", parse(turn == 0 ? b : a));
        sched_merge_finish(m, whole);
        json_object_foreach (want, key, value)
            if (json_is_null(value) ? json_object_get(whole, key) != NULL
                                    : !json_equal(json_object_get(whole, key), value))
                fail_msg("%s, turn %d: %s", key, turn, json_dumps(whole, JSON_SORT_KEYS));
        json_decref(whole);
        json_decref(want);
    }
}

static void test_changes(void **state)
{
    (void)state;
    expect(&sched_merge_actions, "{'matched':2,'changed':1,'sample':['a'],'missing_shards':[1]}",
           "{'matched':3,'changed':3,'sample':[],'problem':'x'}",
           "{'matched':5,'changed':4,'sample':['a'],'problem':'x','missing_shards':null}");
    expect(&sched_merge_change, "{'shards':1,'of':1,'changed':1,'guessed':true,'limits':1}",
           "{'shards':1,'of':1,'changed':1,'shared_with':'g','limits':2}",
           "{'shards':1,'of':1,'changed':1,'guessed':null,'shared_with':'g','limits':2}");
    expect(&sched_merge_change, "{'repeated':true,'limits':2}", "{'limits':20}", "{'repeated':null,'limits':20}");
    expect(&sched_merge_change, "{'repeated':true,'limits':2}", "{'guessed':true,'limits':20}",
           "{'repeated':null,'guessed':true,'limits':20}");
    expect(&sched_merge_change, "{'repeated':true,'limits':2}", "{'repeated':true,'limits':2}",
           "{'repeated':null,'limits':2}");
}

static const char *part_of_change;

/* The node has handed over all of its three shards meanwhile. */
static void answer_without_shards(struct survey *s)
{
    struct http_answer a = {.status = 200, .n_shards = 3};
    json_t *part = parse(part_of_change);
    pr_tree_write(part, &a.body);
    sched_survey_take(s, s->nodes, &a, true);
    pr_buf_fini(&a.body);
    json_decref(part);
}

static void expect_change(const char *part, json_int_t shards, size_t missing)
{
    const struct pr_slice target = PR_SLICE_LIT(API_V2 "suspensions");
    struct pr_http_response out = {.status = 200};
    struct survey s;
    part_of_change = part;
    sched_survey_init(&s, sched_operation_find(PR_SLICE_LIT("POST"), target), target, 1);
    s.ask = answer_without_shards;
    sched_survey_add(&s, PR_SLICE_LIT("queue-1"), 1, true);
    sched_survey_run(&s, &out);
    json_t *answer = pr_tree_parse(pr_buf_slice(&out.body));
    assert_int_equal(out.status, 200);
    assert_int_equal(pr_tree_number(answer, "shards"), shards);
    assert_int_equal(json_array_size(json_object_get(answer, "missing_shards")), missing);
    json_decref(answer);
    pr_buf_fini(&out.body);
    sched_survey_fini(&s);
}

static void test_change_while_leaders_move(void **state)
{
    (void)state;
    expect_change("{'shards':1,'of':1,'changed':1,'everywhere':true}", 1, 0);
    expect_change("{'shards':1,'of':3,'changed':1,'everywhere':true}", 3, 0);
    expect_change("{'shards':1,'of':3,'changed':0,'everywhere':true}", 1, 0);
    expect_change("{'shards':1,'of':3,'changed':1,'everywhere':false}", 1, 3);
}

static void test_shape(void **state)
{
    (void)state;
    expect(&sched_merge_shape,
           "{'complete':true,'all':{'total':6},'destinations':[{'destination':'a','total':5},"
           "{'destination':'b','total':1,'ages':[{'le_min':5,'count':1},{'le_min':null,'count':0}]}]}",
           "{'complete':false,'all':{'total':9,'unread':2},'destinations':["
           "{'destination':'b','total':9,'ages':[{'le_min':5,'count':4},{'le_min':null,'count':3}]}]}",
           "{'complete':false,'all':{'total':15,'unread':2},'destinations':["
           "{'destination':'b','total':10,'ages':[{'le_min':5,'count':5},{'le_min':null,'count':3}]},"
           "{'destination':'a','total':5}]}");
}

/* One node keeps the limits, so its state counts, and its reason unless nothing waits there. */
static void test_destination(void **state)
{
    const struct merge *m = &sched_merge_destination;
    (void)state;
    expect(m, "{'ready':1,'connections':0,'limit':0,'state':'normal','why':'Deferred'}",
           "{'ready':2,'connections':3,'limit':20,'state':'slow','why':'Full','per_hour':60}",
           "{'ready':3,'connections':3,'limit':20,'state':'slow','why':'Full','done_in_ms':180000}");
    expect(m, "{'limit':0,'next_due_ms':7,'last_error':'421','outcomes':'tt'}",
           "{'limit':20,'next_due_ms':5,'last_error':'','outcomes':'t'}",
           "{'next_due_ms':5,'last_error':'421','outcomes':'ttt'}");
    expect(m, "{'limit':20,'idle':true,'why':'Nothing waits'}", "{'idle':false,'why':'Deferred'}",
           "{'idle':false,'why':'Deferred'}");
    expect(m, "{'replies':[{'at_ms':9,'count':2,'code':452},{'at_ms':5,'count':7,'code':250}]}",
           "{'replies':[{'at_ms':10,'count':3,'code':250}]}",
           "{'replies':[{'at_ms':10,'count':10,'code':250},{'at_ms':9,'count':2,'code':452}]}");
}

static void test_lists(void **state)
{
    (void)state;
    expect(&sched_merge_flow, "{'samples':[[1,2],[3,4],[5,6]],'shards':[[2,2],[1,2],[1,2]],'rates':{'failed':0.5}}",
           "{'samples':[[10,20]],'shards':[[1,2]],'rates':{'failed':1.0}}",
           "{'samples':[[1,2],[3,4],[15,26]],'rates':{'failed':1.5},'whole':false,'incomplete':[1]}");
    expect(&sched_merge_flow, "{'samples':[[1]],'shards':[[1,3]]}",
           "{'samples':[[2]],'shards':[[1,3]],'replicas':{'samples':[[7]],'shards':[[3,3]]}}",
           "{'samples':[[7]],'whole':true,'incomplete':[]}");
    expect(&sched_merge_flow, "{'samples':[[9,9]],'shards':[[0,3]],'replicas':{'samples':[[25,20]],'shards':[[2,3]]}}",
           "{'samples':[[10,9]],'shards':[[1,3]],'replicas':{'samples':[[30,0]],'shards':[[2,3]]}}",
           "{'samples':[[30,0]],'whole':false,'incomplete':[0]}");
    expect(&sched_merge_flow, "{'samples':[[1,0]],'shards':[[2,3]]}",
           "{'samples':[[2,0]],'shards':[[1,3]],'replicas':{'samples':[[4,0]],'shards':[[3,3]]}}",
           "{'samples':[[3,0]],'whole':true}");
    expect(&sched_merge_rates, "{'rates':[{'used':5,'burst':100}]}", "{'rates':[{'used':1,'burst':2}]}",
           "{'rates':[{'used':1,'burst':2},{'used':5,'burst':100}]}");
    expect(&sched_merge_consumers, "{'consumers':[{'name':'a','state':'elsewhere'},{'name':'b','state':'elsewhere'}]}",
           "{'consumers':[{'name':'a','state':'failing','node':'n','sent':1}]}",
           "{'consumers':[{'name':'a','state':'failing','node':'n','sent':1},{'name':'b','state':'nowhere'}]}");
}

static void test_status(void **state)
{
#define PEERS "'peers':[{'role':'ingress'},{'role':'deliverer'}]"
    const struct merge *m = &sched_merge_status;
    const char *sick = "{" PEERS ",'problems':[{'kind':'dns_failing','role':'deliverer','node':'d'}]}";
    (void)state;
    expect(m, "{'ready':true,'queue':{'messages':1,'due_ms':7}," PEERS "}",
           "{'ready':true,'queue':{'messages':5,'due_ms':9}}",
           "{'ready':true,'queue':{'messages':6,'due_ms':9},'health':{'state':'good','reason':null}}");
    expect(m, "{'ready':true,'admission':0}", "{'ready':false,'admission':4}",
           "{'ready':false,'health':{'state':'degraded','reason':'disk nearly full'}}");
    expect(m, "{" PEERS "}", "{'problems':[{'kind':'shard_down','role':'scheduler','subject':'shard 1'}]}",
           "{'health':{'state':'degraded','reason':'link down'}}");
    expect(m, sick, sick,
           "{" PEERS ",'problems':[{'kind':'dns_failing','role':'deliverer','node':'d'}],"
           "'health':{'state':'degraded','reason':'dns failing'}}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_changes),     cmocka_unit_test(test_shape),
        cmocka_unit_test(test_destination), cmocka_unit_test(test_lists),
        cmocka_unit_test(test_status),      cmocka_unit_test(test_change_while_leaders_move)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
