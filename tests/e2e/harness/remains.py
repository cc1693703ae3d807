"""Searches the files of a data directory as somebody would who has the disk: also deleted rows, and whatever is
compressed."""

import ctypes
import pathlib
import re

LZ4, ZSTD = ctypes.CDLL("liblz4.so.1"), ctypes.CDLL("libzstd.so.1")
SIZE, BYTES = ctypes.c_size_t, ctypes.c_char_p
ZSTD.ZSTD_createDCtx.restype = ctypes.c_void_p
ZSTD.ZSTD_findFrameCompressedSize.restype = ZSTD.ZSTD_decompress_usingDict.restype = ctypes.c_ssize_t
ZSTD.ZSTD_findFrameCompressedSize.argtypes = [BYTES, SIZE]
ZSTD.ZSTD_decompress_usingDict.argtypes = [ctypes.c_void_p, *[BYTES, SIZE] * 3]
CONTEXT, CHUNK = ZSTD.ZSTD_createDCtx(), 1 << 19
TABLE_MAGIC = bytes.fromhex("f7cff485b741e288")


def varints(data, at, count):
    """The numbers, and the position after them."""
    numbers = []
    for _ in range(count):
        end = next(i for i in range(at, len(data)) if data[i] < 0x80) + 1
        numbers.append(sum((byte & 0x7F) << 7 * i for i, byte in enumerate(data[at:end])))
        at = end
    return *numbers, at


def block(table, offset, size):
    """The entries of a block of a RocksDB table."""
    data = table[offset : offset + size]
    if table[offset + size] != 0:
        length, at = varints(data, 0, 1)
        out = ctypes.create_string_buffer(length)
        assert LZ4.LZ4_decompress_safe(data[at:], out, size - at, length) == length
        data = out.raw
    return data[: -4 - 4 * int.from_bytes(data[-4:], "little")]


def handles(index):
    at = 0
    while at < len(index):
        _, length, at = varints(index, at, 2)
        offset, size, at = varints(index, at + length, 2)
        yield offset, size


def rows(table):
    places = list(handles(block(table, *varints(table, len(table) - 52, 4)[2:4])))
    # the index has partitions; how the name begins depends on the one before it
    if b"-level.index.size" in table[-4096:]:
        places = [place for partition in places for place in handles(block(table, *partition))]
    for place in places:
        data, i, key = block(table, *place), 0, b""
        while i < len(data):
            shared, own, length, i = varints(data, i, 3)
            key = key[:shared] + data[i : i + own]
            i += own + length
            yield key + data[i - length : i]


def decoded(path):
    data = path.read_bytes()
    if data.endswith(TABLE_MAGIC):
        return data + b"".join(rows(data))
    if path.name.startswith(("log-", "spare-")):
        data = data.rstrip(b"\0")
        return b"".join(data[at : at + 504] for at in range(0, len(data), 512))
    return data


def unpacked(data, dictionary=b""):
    out = ctypes.create_string_buffer(CHUNK)
    for found in re.finditer(b"\\(\xb5/\xfd", data):
        frame = data[found.start() : found.start() + CHUNK]
        size = max(ZSTD.ZSTD_findFrameCompressedSize(frame, len(frame)), 0)
        if (
            length := ZSTD.ZSTD_decompress_usingDict(CONTEXT, out, CHUNK, frame, size, dictionary, len(dictionary))
        ) > 0:
            yield out[:length]


def files_with(word, directory):
    """Raises OSError if a file goes meanwhile."""
    files = {path: decoded(path) for path in pathlib.Path(directory).rglob("*") if path.is_file()}
    dictionaries = {d for data in files.values() for d in unpacked(data)}

    def texts(data):
        yield data
        for dictionary in dictionaries:
            yield from unpacked(data, dictionary)

    return [path for path, data in files.items() if any(word.encode() in text.lower() for text in texts(data))]
