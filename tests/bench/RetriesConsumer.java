// Java's share consumer for tests/bench/retries, which describes its input and output.
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class RetriesConsumer {
    static final long TIMEOUT_NS = 60_000_000_000L;

    static void consume(KafkaShareConsumer<byte[], byte[]> consumer, long total, int failures,
                        long workNs) {
        var released = new HashMap<Long, Long>();
        var lines = new StringBuilder();
        long accepted = 0, others = 0, began = 0, ended = 0, now = System.nanoTime();
        while (accepted < total) {
            if (System.nanoTime() - now > TIMEOUT_NS) {
                throw new IllegalStateException("only " + accepted + " records have arrived");
            }
            var records = consumer.poll(Duration.ofSeconds(1));
            long polled = System.nanoTime();
            for (var record : records) {
                now = System.nanoTime();
                if (began == 0) {
                    began = now;
                    System.out.println("first");
                }
                while (System.nanoTime() - now < workNs) {
                    Thread.onSpinWait();
                }
                int count = record.deliveryCount().orElseThrow();
                if (count > 1) {
                    lines.append("retry ").append(count - 1).append(' ')
                        .append(polled - released.remove(record.offset())).append('\n');
                }
                if (record.offset() % 100 == 37 && count <= failures) {
                    released.put(record.offset(), System.nanoTime());
                    consumer.acknowledge(record, AcknowledgeType.RELEASE);
                    continue;
                }
                consumer.acknowledge(record, AcknowledgeType.ACCEPT);
                accepted++;
                if (count == 1) {
                    others++;
                    ended = now;
                }
            }
        }
        System.out.println(lines + "rate " + others * 1e9 / (ended - began));
    }

    public static void main(String[] arguments) {
        var bytes = new ByteArrayDeserializer();
        for (var in = new Scanner(System.in); in.hasNext();) {
            Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0],
                "group.id", in.next(), "share.acknowledgement.mode", "explicit");
            try (var consumer = new KafkaShareConsumer<>(settings, bytes, bytes)) {
                consumer.subscribe(List.of(in.next()));
                consume(consumer, in.nextLong(), in.nextInt(), in.nextLong());
            }
        }
    }
}
