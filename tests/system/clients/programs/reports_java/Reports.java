// The Java producer of fault_producers.py.

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringSerializer;

public class Reports {
    static final int PARTITIONS = 3;

    static void report(String value, Exception error) {
        System.out.println(error == null ? "delivered " + value : "failed " + value + " " + error);
    }

    public static void main(String[] args) throws IOException {
        String topic = System.getenv("TOPIC");
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "client.id", topic,
            "enable.idempotence", true, "delivery.timeout.ms", 300000);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.partitionsFor(topic);
        var in = new BufferedReader(new InputStreamReader(System.in));
        System.out.println("ready");
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            for (String value : line.split(" ")) {
                int partition = Integer.parseInt(value) % PARTITIONS;
                try {
                    producer.send(new ProducerRecord<>(topic, partition, null, value),
                        (metadata, error) -> report(value, error));
                } catch (KafkaException error) {
                    report(value, error);
                }
            }
            System.out.println("ready");
        }
    }
}
