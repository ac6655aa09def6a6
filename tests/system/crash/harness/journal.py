"""The groups of a journal (docs/develop/data-files.md): where the last write lies, to tear it."""

import os
import struct

from broker import Failed
from wire import crc32c

BLOCK = 4096
GROUP_HEADER = 40
LENGTH_MASK = (1 << 28) - 1  # the other bits count the pending groups
CHUNK_MAGIC = b"CHRONIKJ"
GROUP_MAGIC = b"CKgr"
DIRECT = 10  # kind of a record


class Group:
    def __init__(self, path, at, lsn, size):
        self.path = path
        self.at = at        # in the chunk's file
        self.lsn = lsn
        self.size = size    # header and records, without what fills the last block

    def bytes(self):
        with open(self.path, "rb") as file:
            file.seek(self.at)
            return file.read(self.size)


def _groups_of(path):
    with open(path, "rb") as file:
        data = file.read()
    if data[:8] != CHUNK_MAGIC:
        return
    salt, at = data[48:64], BLOCK
    while data[at:at + 4] == GROUP_MAGIC and data[at + 8:at + 24] == salt:
        lsn, length = struct.unpack(">QI", data[at + 24:at + 36])
        size = GROUP_HEADER + (length & LENGTH_MASK)
        if crc32c(data[at + 8:at + size]) != struct.unpack(">I", data[at + 4:at + 8])[0]:
            return
        yield Group(path, at, lsn, size)
        at += -(-size // BLOCK) * BLOCK


def count_direct(directory):
    """Records in the journal that say where batches lie in their segment."""
    journal, n = os.path.join(directory, "journal"), 0
    for name in os.listdir(journal):
        with open(os.path.join(journal, name), "rb") as file:
            data = file.read()
        group = BLOCK
        while data[group:group + 4] == GROUP_MAGIC:
            length = struct.unpack(">I", data[group + 32:group + 36])[0] & LENGTH_MASK
            end = group + GROUP_HEADER + length
            at = group + GROUP_HEADER
            while at < end:
                size, kind = struct.unpack(">IB", data[at:at + 5])
                if size == 0:  # a torn group
                    break
                n += kind == DIRECT
                at += -(-size // 8) * 8
            group += -(-(end - group) // BLOCK) * BLOCK
    return n


def last_group(directory):
    """The group that was written last in the journal of a data directory."""
    journal = os.path.join(directory, "journal")
    groups = [group for name in os.listdir(journal)
              for group in _groups_of(os.path.join(journal, name))]
    if not groups:
        raise Failed("no group in %s" % journal)
    return max(groups, key=lambda group: group.lsn)
