/* Several contexts of one process: a body comes to the others at the very place where the sender has it, and who is outside is reached
 * as before. */
#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/bus/bus_internal.h"
#include "loop.h"

enum { BODY = 100000 };

struct fixture {
    struct test_loop loop;
    char dir[32], address[64];
    struct pr_bus_hub *hub;
    struct pr_bus_ctx *ctx;
    struct pr_bus *router;
    unsigned n;
    const char *at; /* the last payload */
    size_t len;
    struct pr_bus_msg *kept;
};

static void on_msg(void *data, struct pr_bus *bus, struct pr_bus_msg *m)
{
    struct fixture *f = data;
    (void)bus;
    f->n++;
    f->at = pr_bus_msg_payload(m).ptr;
    f->len = pr_bus_msg_payload(m).len;
    pr_bus_msg_free(f->kept);
    f->kept = m;
}

static void drop(void *data, struct pr_bus *bus, struct pr_bus_msg *m)
{
    (void)data;
    (void)bus;
    pr_bus_msg_free(m);
}

static void start(struct fixture *f)
{
    char *text = NULL;
    *f = (struct fixture){.dir = "/tmp/pr-hub-XXXXXX"};
    assert_non_null(mkdtemp(f->dir));
    (void)snprintf(f->address, sizeof f->address, "ipc://%s/bus", f->dir);
    loop_start(&f->loop);
    f->hub = pr_bus_hub_new();
    f->ctx = pr_bus_ctx_new_in(f->hub);
    assert_int_equal(pr_bus_bind(f->ctx, &f->loop.uv, f->address, on_msg, f, &f->router, &text), 0);
}

static void on_closed(void *data) { *(bool *)data = true; }

static void close_bus(struct fixture *f, struct pr_bus *b)
{
    bool closed = false;
    pr_bus_close(b, on_closed, &closed);
    RUN_UNTIL(&f->loop, closed);
}

static void end(struct fixture *f)
{
    pr_bus_msg_free(f->kept);
    close_bus(f, f->router);
    loop_end(&f->loop);
    pr_bus_ctx_free(f->ctx);
    pr_bus_hub_free(f->hub);
    (void)unlink(f->address + 6);
    (void)rmdir(f->dir);
}

/* Sends one body, and returns where it lay. */
static const char *send_body(struct fixture *f, struct pr_bus *b)
{
    struct pr_buf body = {0};
    memset(pr_buf_reserve(&body, BODY), 'x', BODY);
    body.len = BODY;
    const char *at = body.ptr;
    unsigned before = f->n;
    RUN_UNTIL(&f->loop, pr_bus_send(b, (struct pr_slice){0}, PR_SLICE_LIT("h"), &body) == 0);
    RUN_UNTIL(&f->loop, f->n == before + 1);
    assert_int_equal(f->len, BODY);
    return at;
}

static void test_no_copy_inside(void **state)
{
    struct fixture f;
    struct pr_bus *b = NULL;
    char *text = NULL;
    (void)state;
    start(&f);
    struct pr_bus_ctx *other = pr_bus_ctx_new_in(f.hub);
    assert_int_equal(pr_bus_connect(other, &f.loop.uv, f.address, PR_SLICE_LIT("inside"), drop, NULL, &b, &text), 0);
    const char *sent = send_body(&f, b);
    assert_ptr_equal(f.at, sent);
    /* The message outlives the context that sent it. */
    close_bus(&f, b);
    pr_bus_ctx_free(other);
    assert_int_equal(f.at[BODY - 1], 'x');
    end(&f);
}

static void test_others_come_by_the_socket(void **state)
{
    struct fixture f;
    struct pr_bus *b = NULL;
    char *text = NULL, where[128];
    (void)state;
    start(&f);
    assert_true(pr_bus_endpoint(f.router, where, sizeof where));
    assert_string_equal(where, f.address);
    struct pr_bus_ctx *outside = pr_bus_ctx_new(1);
    assert_int_equal(pr_bus_connect(outside, &f.loop.uv, f.address, PR_SLICE_LIT("outside"), drop, NULL, &b, &text), 0);
    struct pr_buf body = {0};
    pr_buf_str(&body, "body");
    RUN_UNTIL(&f.loop, pr_bus_send(b, (struct pr_slice){0}, PR_SLICE_LIT("h"), &body) == 0 || (pr_buf_str(&body, "body"), false));
    RUN_UNTIL(&f.loop, f.n == 1);
    assert_int_equal(f.len, 4);
    close_bus(&f, b);
    pr_bus_ctx_free(outside);
    end(&f);
}

/* An address that nobody in this process has bound is left as it is. */
static void test_way(void **state)
{
    struct fixture f;
    struct pr_buf way = {0};
    (void)state;
    start(&f);
    pr_bus_hub_way(f.hub, "tcp://127.0.0.1:7101", &way);
    assert_string_equal(pr_buf_cstr(&way), "tcp://127.0.0.1:7101");
    pr_buf_clear(&way);
    pr_bus_hub_way(NULL, f.address, &way);
    assert_string_equal(pr_buf_cstr(&way), f.address);
    pr_buf_fini(&way);
    end(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_copy_inside),
        cmocka_unit_test(test_others_come_by_the_socket),
        cmocka_unit_test(test_way),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
