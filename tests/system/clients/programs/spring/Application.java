/* Spring Kafka copies the topic "in" to the topic "out". The argument, "retries" or "transactions",
 * selects the listener. */
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.DltHandler;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import org.springframework.util.backoff.FixedBackOff;

public class Application {
    static final String BOOTSTRAP = System.getenv("BOOTSTRAP");
    static final DefaultKafkaProducerFactory<String, String> PRODUCERS =
        new DefaultKafkaProducerFactory<>(Map.of("bootstrap.servers", BOOTSTRAP),
                                          new StringSerializer(), new StringSerializer());

    static int id(ConsumerRecord<String, String> record) {
        return Integer.parseInt(record.value().replaceAll("\\D*(\\d+).*", "$1"));
    }

    static ConcurrentKafkaListenerContainerFactory<String, String> containers() {
        var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
        factory.setConsumerFactory(new DefaultKafkaConsumerFactory<>(
            Map.of("bootstrap.servers", BOOTSTRAP, "group.id", "spring",
                   "auto.offset.reset", "earliest", "isolation.level", "read_committed"),
            StringDeserializer::new, StringDeserializer::new));
        return factory;
    }

    /* Every tenth record fails once, and every fiftieth record fails its retry too. Each copy begins
     * with the name of the topic from which the record was finally taken. */
    @EnableKafka
    public static class Retries {
        final KafkaTemplate<String, String> template = new KafkaTemplate<>(PRODUCERS);

        @Bean KafkaTemplate<String, String> kafkaTemplate() {
            return template;
        }

        @Bean KafkaAdmin admin() {
            return new KafkaAdmin(Map.of("bootstrap.servers", BOOTSTRAP));
        }

        @Bean ThreadPoolTaskScheduler scheduler() {
            return new ThreadPoolTaskScheduler();
        }

        @Bean ConcurrentKafkaListenerContainerFactory<?, ?> kafkaListenerContainerFactory() {
            return containers();
        }

        @RetryableTopic(attempts = "2", backOff = @BackOff(200), numPartitions = "3",
                        replicationFactor = "3")
        @KafkaListener(topics = "in")
        public void listen(ConsumerRecord<String, String> record) {
            if (id(record) % (record.topic().equals("in") ? 10 : 50) == 0)
                throw new IllegalStateException("a planned failure");
            copy(record);
        }

        @DltHandler
        public void copy(ConsumerRecord<String, String> record) {
            template.send("out", record.key(), record.topic() + " " + record.value()).join();
        }
    }

    /* Every hundredth record makes its first transaction roll back after the writes. */
    @EnableKafka
    public static class Transactions {
        final Set<Integer> failed = ConcurrentHashMap.newKeySet();
        final KafkaTemplate<String, String> template;

        Transactions() {
            PRODUCERS.setTransactionIdPrefix("spring-");
            template = new KafkaTemplate<>(PRODUCERS);
        }

        @Bean ConcurrentKafkaListenerContainerFactory<?, ?> kafkaListenerContainerFactory() {
            var factory = containers();
            factory.getContainerProperties().setKafkaAwareTransactionManager(
                new KafkaTransactionManager<>(PRODUCERS));
            factory.setAfterRollbackProcessor(new DefaultAfterRollbackProcessor<>(
                new FixedBackOff(0, FixedBackOff.UNLIMITED_ATTEMPTS)));
            return factory;
        }

        @KafkaListener(topics = "in", batch = "true")
        public void listen(List<ConsumerRecord<String, String>> records) {
            boolean fails = false;
            for (var record : records) {
                template.send("out", record.key(), record.value());
                fails |= id(record) % 100 == 0 && failed.add(id(record));
            }
            template.flush();
            if (fails)
                throw new IllegalStateException("a planned failure");
        }
    }

    public static void main(String[] arguments) {
        new AnnotationConfigApplicationContext(
            arguments[0].equals("retries") ? Retries.class : Transactions.class);
    }
}
