import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client of tuned_test. tuned_clients.py describes the commands. */
public class Tuned {
    static final long TIME = 1700000000000L;
    static byte[] values;

    static void produce(String topic, Map<String, Object> settings, List<String> steps,
                        StringBuilder answer) throws InterruptedException {
        boolean transactional = settings.containsKey("transactional.id");
        List<Future<RecordMetadata>> reports = new ArrayList<>();
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(),
                                                new ByteArraySerializer())) {
            if (transactional) {
                producer.initTransactions();
            }
            for (String step : steps) {
                switch (step) {
                    case "begin" -> producer.beginTransaction();
                    case "commit" -> producer.commitTransaction();
                    case "abort" -> {
                        producer.flush();
                        producer.abortTransaction();
                    }
                    default -> {
                        String[] parts = step.split(":");
                        int from = Integer.parseInt(parts[1]);
                        reports.add(producer.send(new ProducerRecord<>(
                            topic, Integer.valueOf(parts[0]), TIME, parts[1],
                            Arrays.copyOfRange(values, from, from + Integer.parseInt(parts[2])))));
                    }
                }
            }
        }
        for (var report : reports) {
            answer.append(' ');
            try {
                answer.append(report.get().offset());
            } catch (ExecutionException failure) {
                answer.append(failure.getCause().getClass().getSimpleName());
            }
        }
    }

    static void consume(String topic, Map<String, Object> settings, List<String> lasts,
                        StringBuilder answer) {
        Map<TopicPartition, Long> open = new HashMap<>();
        for (String last : lasts) {
            open.put(new TopicPartition(topic, open.size()), Long.valueOf(last));
        }
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(),
                                                new ByteArrayDeserializer())) {
            consumer.assign(open.keySet());
            open.keySet().forEach(partition -> consumer.seek(partition, 0));
            while (!open.isEmpty()) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    int from = Integer.parseInt(record.key()), size = record.value().length;
                    if (!Arrays.equals(record.value(), 0, size, values, from, from + size)) {
                        throw new IllegalStateException("a wrong value at " + record.offset());
                    }
                    answer.append(" " + record.partition() + ":" + record.offset() + ":" + from
                                  + ":" + size);
                    open.remove(new TopicPartition(topic, record.partition()), record.offset());
                }
            }
        }
    }

    static void run(String[] words) {
        Map<String, Object> settings = new HashMap<>();
        List<String> items = new ArrayList<>();
        for (String word : Arrays.asList(words).subList(3, words.length)) {
            String[] pair = word.split("=");
            if (pair.length == 2) {
                settings.put(pair[0], pair[1]);
            } else {
                items.add(word);
            }
        }
        StringBuilder answer = new StringBuilder(words[0] + " ok");
        try {
            if (words[1].equals("produce")) {
                produce(words[2], settings, items, answer);
            } else {
                consume(words[2], settings, items, answer);
            }
            System.out.println(answer);
        } catch (Exception failure) {
            failure.printStackTrace();
            System.out.println(words[0] + " error " + failure.toString().replace('\n', ' '));
        }
    }

    public static void main(String[] arguments) throws Exception {
        values = Files.readAllBytes(Path.of(arguments[0]));
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            String[] words = line.split(" ");
            new Thread(() -> run(words)).start();
        }
        System.exit(0);
    }
}
