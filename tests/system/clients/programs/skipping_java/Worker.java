// The application of tests/system/resets/clients_test, with Apache Kafka's own client.

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Worker {
    static final String TOPIC = System.getenv("TOPIC");
    static KafkaConsumer<String, String> consumer;
    static KafkaProducer<String, String> producer;

    /** Returns false if the transaction was aborted. */
    static boolean commit(Map<TopicPartition, OffsetAndMetadata> offsets) {
        if (producer == null) {
            try {
                consumer.commitSync(offsets);
            } catch (CommitFailedException | RebalanceInProgressException e) {
                System.out.println("refused");
            }
            return true;
        }
        try {
            producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
            producer.commitTransaction();
            return true;
        } catch (KafkaException e) {
            System.out.println("refused " + e);
            producer.abortTransaction();
            return false;
        }
    }

    static void work() throws InterruptedException {
        var records = consumer.poll(Duration.ofMillis(100));
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        Map<TopicPartition, Long> retries = new HashMap<>();
        if (records.isEmpty()) {
            return;
        }
        if (producer != null) {
            producer.beginTransaction();
        }
        for (TopicPartition partition : records.partitions()) {
            for (var record : records.records(partition)) {
                String place = record.partition() + " " + record.offset();
                boolean isBad = record.value().equals("bad");
                System.out.println((isBad ? "bad " : "record ") + place);
                offsets.put(partition, new OffsetAndMetadata(record.offset() + (isBad ? 0 : 1)));
                if (isBad) {
                    retries.put(partition, record.offset());
                    break;
                }
                if (producer != null) {
                    producer.send(new ProducerRecord<>(TOPIC + "-out", 0, null, place));
                }
            }
        }
        retries.forEach(Worker::seek);
        Thread.sleep(300);
        if (!commit(offsets)) {
            consumer.committed(consumer.assignment())
                    .forEach((partition, at) -> seek(partition, at == null ? 0 : at.offset()));
        }
    }

    static void seek(TopicPartition partition, long offset) {
        try {
            consumer.seek(partition, offset);
        } catch (IllegalStateException e) {
            System.out.println("lost " + partition.partition());
        }
    }

    public static void main(String[] arguments) throws InterruptedException {
        String protocol = System.getenv("PROTOCOL");
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", arguments[0],
                "group.id", TOPIC, "enable.auto.commit", false, "auto.offset.reset", "earliest",
                "fetch.max.wait.ms", 100));
        if (protocol.equals("consumer")) {
            settings.put("group.protocol", "consumer");
        } else {
            settings.put("heartbeat.interval.ms", 500);
            settings.put("partition.assignment.strategy", "org.apache.kafka.clients.consumer."
                    + (protocol.equals("range") ? "RangeAssignor" : "CooperativeStickyAssignor"));
        }
        if (System.getenv("INSTANCE") != null) {
            settings.put("group.instance.id", System.getenv("INSTANCE"));
        }
        if (System.getenv("TRANSACTION") != null) {
            producer = new KafkaProducer<>(Map.of("bootstrap.servers", arguments[0],
                    "transactional.id", System.getenv("TRANSACTION")),
                    new StringSerializer(), new StringSerializer());
            producer.initTransactions();
        }
        consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(TOPIC));
        while (true) {
            work();
        }
    }
}
