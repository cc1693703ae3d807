/* bulk_codec.c - the frames that carry checkpoints.
 *
 *   frame    version u8 = 1, type u8, 0 u16, fetch u64, checkpoint u64, then by type:
 *   open     index u64                  list   from u32
 *   opened   index, bytes u64, n u32    files  from, n u32; n x {size u64, length u8, name}
 *   refused  why u8                     read   file u32, offset u64, length u32
 *   close    -                          data   file u32, offset, hash u64, bytes
 *   same     file u32, offset u64       check  file u32, offset u64, length u32, hash u64 */
#include <string.h>

#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_bulk_internal.h"

enum { FRAME_VERSION = 1 };
#define SIZE_MAX_FILE (1ULL << 48)

uint64_t pr_bulk_piece_hash(struct pr_slice bytes, uint64_t offset) { return pr_hash(bytes, offset ^ 0x62756c6bULL); }

bool pr_bulk_name_ok(struct pr_slice name)
{
    if (name.len == 0 || name.len > BULK_NAME_MAX || name.ptr[0] == '.' || pr_slice_eq_str(name, BULK_MARK))
        return false;
    for (size_t i = 0; i < name.len; i++) {
        char c = name.ptr[i];
        if (!pr_is_alnum(c) && c != '.' && c != '-' && c != '_')
            return false;
    }
    return true;
}

void pr_bulk_file_put(const struct bulk_file *f, struct pr_buf *out)
{
    size_t len = strlen(f->name);
    pr_buf_le64(out, f->size);
    pr_buf_char(out, (char)len);
    pr_buf_append(out, f->name, len);
}

int pr_bulk_file_next(struct pr_slice *encoded, struct bulk_file *ret)
{
    uint8_t len;
    struct pr_slice name;
    PR_TRY(pr_get_le64(encoded, &ret->size));
    PR_TRY(pr_get_u8(encoded, &len));
    PR_TRY(pr_get_bytes(encoded, len, &name));
    if (!pr_bulk_name_ok(name) || ret->size > SIZE_MAX_FILE)
        return PR_EPARSE;
    memcpy(ret->name, name.ptr, name.len);
    ret->name[name.len] = '\0';
    return 0;
}

void pr_bulk_frame_encode(const struct bulk_frame *f, struct pr_buf *out)
{
    pr_buf_char(out, FRAME_VERSION);
    pr_buf_char(out, (char)f->type);
    pr_buf_le16(out, 0);
    pr_buf_le64(out, f->fetch);
    pr_buf_le64(out, f->checkpoint);
    switch (f->type) {
    case BULK_OPEN:
        pr_buf_le64(out, f->min_index);
        break;
    case BULK_OPENED:
        pr_buf_le64(out, f->opened.index);
        pr_buf_le64(out, f->opened.bytes);
        pr_buf_le32(out, f->opened.n_files);
        break;
    case BULK_REFUSED:
        pr_buf_char(out, (char)f->refused);
        break;
    case BULK_LIST:
        pr_buf_le32(out, f->list_from);
        break;
    case BULK_FILES:
        pr_buf_le32(out, f->files.from);
        pr_buf_le32(out, f->files.n);
        pr_buf_add(out, f->files.encoded);
        break;
    case BULK_READ:
        pr_buf_le32(out, f->read.file);
        pr_buf_le64(out, f->read.offset);
        pr_buf_le32(out, f->read.len);
        break;
    case BULK_CHECK:
        pr_buf_le32(out, f->read.file);
        pr_buf_le64(out, f->read.offset);
        pr_buf_le32(out, f->read.len);
        pr_buf_le64(out, f->read.hash);
        break;
    case BULK_SAME:
        pr_buf_le32(out, f->data.file);
        pr_buf_le64(out, f->data.offset);
        break;
    case BULK_DATA:
        pr_buf_le32(out, f->data.file);
        pr_buf_le64(out, f->data.offset);
        pr_buf_le64(out, f->data.hash);
        pr_buf_add(out, f->data.bytes);
        break;
    case BULK_CLOSE:
        break;
    case BULK_TYPE_NR:
        pr_unreachable();
    }
}

static int get_files(struct pr_slice *in, struct bulk_frame *f)
{
    PR_TRY(pr_get_le32(in, &f->files.from));
    PR_TRY(pr_get_le32(in, &f->files.n));
    if (f->files.n == 0 || f->files.n > BULK_FILES_PER_FRAME || f->files.from > BULK_FILES_MAX)
        return PR_EPARSE;
    f->files.encoded = *in;
    for (uint32_t i = 0; i < f->files.n; i++) {
        struct bulk_file file;
        PR_TRY(pr_bulk_file_next(in, &file));
    }
    return 0;
}

static int get_data(struct pr_slice *in, struct bulk_frame *f)
{
    PR_TRY(pr_get_le32(in, &f->data.file));
    PR_TRY(pr_get_le64(in, &f->data.offset));
    PR_TRY(pr_get_le64(in, &f->data.hash));
    if (in->len == 0 || in->len > BULK_PIECE || f->data.offset % BULK_PIECE != 0)
        return PR_EPARSE;
    return pr_get_bytes(in, in->len, &f->data.bytes);
}

static int get_read(struct pr_slice *in, struct bulk_frame *f)
{
    PR_TRY(pr_get_le32(in, &f->read.file));
    PR_TRY(pr_get_le64(in, &f->read.offset));
    PR_TRY(pr_get_le32(in, &f->read.len));
    return f->read.len > 0 && f->read.len <= BULK_PIECE && f->read.offset % BULK_PIECE == 0 ? 0 : PR_EPARSE;
}

static int get_check(struct pr_slice *in, struct bulk_frame *f)
{
    PR_TRY(get_read(in, f));
    PR_TRY(pr_get_le64(in, &f->read.hash));
    return f->read.hash != 0 ? 0 : PR_EPARSE;
}

static int get_same(struct pr_slice *in, struct bulk_frame *f)
{
    PR_TRY(pr_get_le32(in, &f->data.file));
    PR_TRY(pr_get_le64(in, &f->data.offset));
    return f->data.offset % BULK_PIECE == 0 ? 0 : PR_EPARSE;
}

static int get_refused(struct pr_slice *in, struct bulk_frame *f)
{
    uint8_t why;
    PR_TRY(pr_get_u8(in, &why));
    f->refused = (enum bulk_refusal)why;
    return why > 0 && why < BULK_REFUSAL_NR ? 0 : PR_EPARSE;
}

static int get_opened(struct pr_slice *in, struct bulk_frame *f)
{
    PR_TRY(pr_get_le64(in, &f->opened.index));
    PR_TRY(pr_get_le64(in, &f->opened.bytes));
    PR_TRY(pr_get_le32(in, &f->opened.n_files));
    return f->opened.n_files > 0 && f->opened.n_files <= BULK_FILES_MAX && f->opened.bytes <= SIZE_MAX_FILE ? 0
                                                                                                            : PR_EPARSE;
}

static int get_body(struct pr_slice *in, struct bulk_frame *f)
{
    switch (f->type) {
    case BULK_OPEN:
        return pr_get_le64(in, &f->min_index);
    case BULK_OPENED:
        return get_opened(in, f);
    case BULK_REFUSED:
        return get_refused(in, f);
    case BULK_LIST:
        return pr_get_le32(in, &f->list_from);
    case BULK_FILES:
        return get_files(in, f);
    case BULK_READ:
        return get_read(in, f);
    case BULK_DATA:
        return get_data(in, f);
    case BULK_CHECK:
        return get_check(in, f);
    case BULK_SAME:
        return get_same(in, f);
    case BULK_CLOSE:
    case BULK_TYPE_NR:
        break;
    }
    return 0;
}

int pr_bulk_frame_decode(struct pr_slice in, struct bulk_frame *ret)
{
    uint8_t version, type;
    uint16_t zero;
    memset(ret, 0, sizeof *ret);
    PR_TRY(pr_get_u8(&in, &version));
    if (version != FRAME_VERSION)
        return PR_EVERSION;
    PR_TRY(pr_get_u8(&in, &type));
    PR_TRY(pr_get_le16(&in, &zero));
    PR_TRY(pr_get_le64(&in, &ret->fetch));
    PR_TRY(pr_get_le64(&in, &ret->checkpoint));
    if (type == 0 || type >= BULK_TYPE_NR || zero != 0)
        return PR_EPARSE;
    ret->type = (enum bulk_type)type;
    PR_TRY(get_body(&in, ret));
    return in.len == 0 ? 0 : PR_EPARSE;
}
