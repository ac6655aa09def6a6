// The Kafka modules of Testcontainers for Java; see testcontainers_test.
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.Network;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

public class Client {
    static String variant;
    static long began;

    static void produceAndConsume(String servers) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "group.id", "readers",
                                              "auto.offset.reset", "earliest");
        var out = new StringSerializer();
        var in = new StringDeserializer();
        long ms;
        try (var producer = new KafkaProducer<>(settings, out, out)) {
            producer.send(new ProducerRecord<>("notes", variant)).get();
            ms = (System.nanoTime() - began) / 1_000_000;
        }
        try (var consumer = new KafkaConsumer<>(settings, in, in)) {
            consumer.subscribe(List.of("notes"));
            for (var record : consumer.poll(Duration.ofSeconds(60))) {
                System.out.println("record " + record.value() + " " + ms);
            }
        }
    }

    static void apache() throws Exception {
        var image = DockerImageName.parse("chronikd").asCompatibleSubstituteFor("apache/kafka");
        try (var kafka = new KafkaContainer(image)) {
            kafka.start();
            produceAndConsume(kafka.getBootstrapServers());
        }
    }

    static DockerImageName imageFor(String name) {
        return DockerImageName.parse("chronikd").asCompatibleSubstituteFor(name);
    }

    static void use(GenericContainer<?> kafka, Supplier<String> servers) throws Exception {
        try (kafka) {
            kafka.start();
            produceAndConsume(servers.get());
        }
    }

    static void confluent() throws Exception {
        var kafka = new ConfluentKafkaContainer(imageFor("confluentinc/cp-kafka"));
        use(kafka, kafka::getBootstrapServers);
    }

    @SuppressWarnings("deprecation")
    static void deprecated() throws Exception {
        var image = imageFor("confluentinc/cp-kafka");
        var kafka = new org.testcontainers.containers.KafkaContainer(image);
        use(kafka, kafka::getBootstrapServers);
    }

    // A second container reads the record through a listener on their common network.
    static void network() throws Exception {
        try (var network = Network.newNetwork();
             var kafka = new KafkaContainer(imageFor("apache/kafka"));
             var other = new GenericContainer<>("chronikd")) {
            kafka.withNetwork(network).withListener("kafka:19092").start();
            produceAndConsume(kafka.getBootstrapServers());
            other.withNetwork(network).withCommand("sleep", "600").start();
            var read = other.execInContainer(
                "/opt/kafka/bin/kafka-console-consumer.sh", "--bootstrap-server", "kafka:19092",
                "--topic", "notes", "--from-beginning", "--max-messages", "1");
            if (!read.getStdout().equals(variant + "\n")) {
                throw new IllegalStateException(read.toString());
            }
        }
    }

    public static void main(String[] variants) throws Exception {
        for (String name : variants) {
            variant = name;
            began = System.nanoTime();
            Client.class.getDeclaredMethod(name).invoke(null);
        }
    }
}
