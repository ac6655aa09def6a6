"""One Produce request by hand: a client library would hide the error code behind retries."""

import socket
import struct

from wire import batch_of, request, string


def produce(port, topic, partition, value, seconds=10):
    """Sends one record with acks=all (Produce version 3); the error code of the answer."""
    batch = batch_of([(None, value, ())])
    body = struct.pack(">hhi", -1, -1, int(seconds * 1000))  # no transaction, acks=all
    body += struct.pack(">i", 1) + string(topic) + struct.pack(">iii", 1, partition, len(batch))
    with socket.create_connection(("127.0.0.1", port), seconds) as connection:
        answer = request(connection, 0, 3, body + batch)
    at = 4 + 2 + len(topic) + 4 + 4  # topics, name, partitions, partition
    return struct.unpack(">h", answer[at:at + 2])[0]
