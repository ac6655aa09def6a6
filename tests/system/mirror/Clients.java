// Java's clients on the topic orders, for kafka_test. Each line of input gets one of output:
//
//   BROKER begin|commit|abort VALUE...   writes in a transaction, which `begin` leaves open
//   BROKER consume PROTOCOL N            prints the next N values of a group, and commits

import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

public class Clients {
    static KafkaProducer<String, String> producer;

    static void write(String broker, String action, List<String> values) throws Exception {
        if (producer == null) {
            producer = new KafkaProducer<>(
                Map.of("bootstrap.servers", broker, "transactional.id", "shop",
                       "compression.type", "gzip"),
                new StringSerializer(), new StringSerializer());
            producer.initTransactions();
            producer.beginTransaction();
        }
        for (String value : values) {
            producer.send(new ProducerRecord<>("orders", value)).get();
        }
        if (action.equals("begin")) {
            return;
        }
        if (action.equals("commit")) {
            producer.commitTransaction();
        } else {
            producer.abortTransaction();
        }
        producer.close();
        producer = null;
    }

    static void consume(String broker, String protocol, int n) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", broker, "group.id", "billing", "group.protocol", protocol,
            "auto.offset.reset", "earliest", "isolation.level", "read_committed",
            "max.poll.records", 1, "enable.auto.commit", false);
        try (var consumer =
                 new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            long deadline = System.currentTimeMillis() + 60000;
            while (n > 0 && System.currentTimeMillis() < deadline) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    System.out.print(record.value() + " ");
                    n--;
                }
            }
            consumer.commitSync();
        }
    }

    public static void main(String[] arguments) throws Exception {
        for (Scanner input = new Scanner(System.in); input.hasNextLine();) {
            List<String> words = List.of(input.nextLine().split(" "));
            if (words.get(1).equals("consume")) {
                consume(words.get(0), words.get(2), Integer.parseInt(words.get(3)));
            } else {
                write(words.get(0), words.get(1), words.subList(2, words.size()));
            }
            System.out.println();
        }
    }
}
