// Consumers with good and bad habits, for tests/system/clients/verdicts_test.
//
// Arguments: BOOTSTRAP. Each input line starts a thread: GROUP TOPIC HABIT [SETTING=VALUE...].
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Habits {
    static void commit(KafkaConsumer<String, String> consumer) {
        try {
            consumer.commitSync();
        } catch (KafkaException e) {
            System.err.println("the commit has failed: " + e);
        }
    }

    /** Commits offsets in transactions, and copies the first records to the topic "copies". */
    static void copy(KafkaConsumer<String, String> consumer, String bootstrap) {
        var producer = new KafkaProducer<>(
            Map.<String, Object>of("bootstrap.servers", bootstrap, "transactional.id", "copier"),
            new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        while (true) {
            ConsumerRecords<String, String> records = consumer.poll(Duration.ofSeconds(1));
            if (records.isEmpty()) {
                continue;
            }
            producer.beginTransaction();
            for (ConsumerRecord<String, String> record : records) {
                if (record.offset() < 20) {
                    producer.send(new ProducerRecord<>("copies", record.partition(), null, "copy"));
                }
            }
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
        }
    }

    static void consume(KafkaConsumer<String, String> consumer, String habit) throws Exception {
        boolean hasRewound = false;
        while (true) {
            ConsumerRecords<String, String> records = consumer.poll(Duration.ofSeconds(1));
            for (TopicPartition partition : records.partitions()) {
                for (ConsumerRecord<String, String> record : records.records(partition)) {
                    if (habit.equals("retries") && record.value().equals("bad")) {
                        consumer.seek(partition, record.offset());
                        Thread.sleep(300);
                        break;
                    }
                    Thread.sleep(habit.equals("slow") ? 400 : hasRewound ? 50 : 0);
                }
            }
            if (records.isEmpty()) {
                continue;
            }
            if (habit.equals("long-batches")) {
                Thread.sleep(5000);
            }
            if (!habit.equals("auto-commits")) {
                commit(consumer);
            }
            boolean isAtEnd = consumer.assignment().stream()
                .allMatch(partition -> consumer.currentLag(partition).orElse(1) == 0);
            if (habit.equals("job") && isAtEnd) {
                consumer.close();
                return;
            }
            if (habit.equals("rewinds") && isAtEnd && !hasRewound) {
                consumer.seekToBeginning(consumer.assignment());
                hasRewound = true;
            }
        }
    }

    static void run(String bootstrap, String[] words) {
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "group.id", words[0],
                               "auto.offset.reset", "earliest",
                               "enable.auto.commit", "" + words[2].equals("auto-commits")));
        for (int i = 3; i < words.length; i++) {
            settings.put(words[i].split("=")[0], words[i].split("=")[1]);
        }
        try {
            var consumer =
                new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(words[1]));
            if (words[2].equals("copies")) {
                copy(consumer, bootstrap);
            } else {
                consume(consumer, words[2]);
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    public static void main(String[] arguments) throws Exception {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(
            line -> new Thread(() -> run(arguments[0], line.split(" "))).start());
    }
}
