"""librdkafka's share consumer for tests/bench/retries, which describes its input and output."""
import sys
from time import monotonic_ns

from confluent_kafka import AcknowledgeType, ShareConsumer

TIMEOUT_NS = 60 * 10**9


def consume(consumer, n_records, failures, work_ns):
    released, lines = {}, []
    n_accepted = n_others = began = ended = 0
    now = monotonic_ns()
    while n_accepted < n_records:
        if monotonic_ns() - now > TIMEOUT_NS:
            sys.exit(f"only {n_accepted} records have arrived")
        records = consumer.poll(1)
        polled = monotonic_ns()
        for record in records:
            now = monotonic_ns()
            if not began:
                began = now
                print("first", flush=True)
            while monotonic_ns() < now + work_ns:
                pass
            offset, count = record.offset(), record.delivery_count()
            if count > 1:
                lines.append(f"retry {count - 1} {polled - released.pop(offset)}")
            if offset % 100 == 37 and count <= failures:
                released[offset] = monotonic_ns()
                consumer.acknowledge(record, AcknowledgeType.RELEASE)
                continue
            consumer.acknowledge(record, AcknowledgeType.ACCEPT)
            n_accepted += 1
            if count == 1:
                n_others += 1
                ended = now
    print(*lines, f"rate {n_others * 1e9 / (ended - began)}", sep="\n", flush=True)


def main():
    for group, topic, *numbers in map(str.split, sys.stdin):
        with ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": group,
                            "share.acknowledgement.mode": "explicit", "log_level": 3}) as consumer:
            consumer.subscribe([topic])
            consume(consumer, *map(int, numbers))


if __name__ == "__main__":
    main()
