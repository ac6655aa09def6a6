// The Java producers of the chaos test. chaos/relays.py describes the commands.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public class Client {
    // Each producer has a thread, because send() blocks while the producer has no metadata.
    record Producer(KafkaProducer<String, String> client, ExecutorService thread) {}

    static void send(Producer producer, String topic, String[] words) {
        String id = words[5].substring(0, 16);
        Callback report = (metadata, error) -> System.out.println(
            error == null ? "ok " + id + " " + metadata.offset() : "error " + id + " " + error);
        try {
            producer.client.send(new ProducerRecord<>(topic, Integer.valueOf(words[2]),
                                                      Long.valueOf(words[3]), words[4], words[5]),
                                 report);
        } catch (RuntimeException error) {
            report.onCompletion(null, error);
        }
    }

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        Map<String, Producer> producers = new HashMap<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in), 1 << 16);
        System.out.println("ready Java");
        for (String line; (line = input.readLine()) != null;) {
            String[] words = line.split(" ", 6);
            Producer producer = producers.get(words[1]);
            switch (words[0]) {
                case "open" -> producers.put(words[1], new Producer(
                    new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer()),
                    Executors.newSingleThreadExecutor()));
                case "send" -> producer.thread.execute(() -> send(producer, arguments[1], words));
                case "close" -> {
                    producer.thread.execute(producer.client::close);
                    producers.remove(words[1]).thread.shutdown();
                }
                default -> throw new IllegalArgumentException("unknown command: " + words[0]);
            }
        }
        System.exit(0);
    }
}
