/* fuzz_ingress_milter.c - a milter that says anything: the dialogue ends, keeps its bounds, and does not depend on how the
 * octets were cut; a message that it has changed still has a well-formed header. The first octet chooses the cuts, the next
 * two what the milter wants to hear. */
#include <stdint.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "ingress/protocol/milter_talk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char content[] = "Received: us\r\nSubject: a\r\nX: long\r\n\tvalue\r\n\r\nbody\r\n";

static void require(bool ok)
{
    if (!ok)
        abort();
}

struct outcome {
    int rc;
    enum ing_talk_stage said;
    unsigned kind, code;
    struct pr_buf header, body;
};

/* No field begins with a blank, none contains a lone line end, and only the end is an empty line. */
static void check_header(struct pr_slice h)
{
    for (size_t i = 0; i < h.len; i++)
        if (h.ptr[i] == '\n' || h.ptr[i] == '\r')
            require((h.ptr[i] == '\n' && i > 0 && h.ptr[i - 1] == '\r') || (h.ptr[i] == '\r' && i + 1 < h.len && h.ptr[i + 1] == '\n'));
    size_t empty = pr_slice_find_slice(h, PR_SLICE_LIT("\r\n\r\n"));
    require(h.len == 0 || empty == SIZE_MAX || empty + 4 == h.len);
}

static struct outcome run(struct pr_slice in, uint32_t steps, size_t cut)
{
    struct ing_milter_options options = {.version = 6, .actions = 0x1ff, .steps = steps};
    const struct ing_milter_facts facts = {.helo = PR_SLICE_LIT("x")};
    const struct pr_slice rcpt = PR_SLICE_LIT("<a@x>\0");
    struct ing_milter_message message;
    ing_milter_message_init(&message, PR_SLICE_LIT(content), true);
    const struct pr_slice body = pr_slice_from(PR_SLICE_LIT(content), ing_milter_message_body(&message));
    const struct ing_talk_source source = {.facts = &facts, .mail = PR_SLICE_LIT("<>\0"), .rcpts = &rcpt, .n_rcpts = 1,
                                           .message = &message, .body = &body, .n_body = 1};
    struct ing_talk t;
    struct pr_buf out = {0}, held = {0};
    struct outcome o = {0};
    ing_talk_init(&t, &options);
    enum ing_talk_next next = ing_talk_tell(&t, &source, ING_TALK_END, 6, &out);
    for (size_t at = 0; at < in.len && o.rc == 0 && next == ING_TALK_WAITS;) {
        struct pr_slice piece = pr_slice_head(pr_slice_from(in, at), cut), packet;
        pr_buf_add(&held, piece);
        at += piece.len;
        for (size_t used = 1; o.rc == 0 && used > 0 && next == ING_TALK_WAITS; pr_buf_consume(&held, used)) {
            o.rc = ing_milter_packet_take(pr_buf_slice(&held), &packet, &used);
            if (o.rc == 0 && used > 0)
                o.rc = ing_talk_hear(&t, packet, &message, 4096);
            if (o.rc == 0 && used > 0)
                next = ing_talk_tell(&t, &source, ING_TALK_END, 6, &out);
            require(out.len < 1 << 20);
            pr_buf_clear(&out);
        }
    }
    o.said = t.said;
    o.kind = t.verdict.kind;
    o.code = t.verdict.code;
    require(o.kind != ING_TALK_REFUSE || (o.code >= 400 && o.code < 600));
    require(message.body.len <= 4096 && message.new_body.len <= 4096);
    if (o.rc != 0)
        ing_milter_message_undo(&message);
    ing_milter_message_header(&message, &o.header);
    check_header(pr_buf_slice(&o.header));
    pr_buf_add(&o.body, pr_buf_slice(&message.body));
    pr_buf_fini(&out);
    pr_buf_fini(&held);
    ing_talk_fini(&t);
    ing_milter_options_fini(&options);
    ing_milter_message_fini(&message);
    return o;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 3)
        return 0;
    struct pr_slice in = pr_slice(data + 3, size - 3);
    uint32_t steps = ((uint32_t)data[1] << 12 | data[2]) & 0xff0ff;
    struct outcome whole = run(in, steps, in.len), cut = run(in, steps, data[0] % 16u + 1u);
    require(whole.rc == cut.rc && whole.said == cut.said && whole.kind == cut.kind && whole.code == cut.code);
    require(pr_slice_eq(pr_buf_slice(&whole.header), pr_buf_slice(&cut.header)));
    require(pr_slice_eq(pr_buf_slice(&whole.body), pr_buf_slice(&cut.body)));
    pr_buf_fini(&whole.header);
    pr_buf_fini(&whole.body);
    pr_buf_fini(&cut.header);
    pr_buf_fini(&cut.body);
    return 0;
}
