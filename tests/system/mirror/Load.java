// The clients of load_test, each on a thread: java Load HISTORY SEED STREAMS_PROTOCOL
//
// Input is `start NAME BROKERS` or `stop NAME`, and an empty line of output confirms each. A name
// begins with the client's kind. load_judge.py describes the history.

import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.*;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

public class Load extends Thread {
    static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
    static final int PARTITIONS = 3, SESSION_MS = 15000;
    static final AtomicLong serial = new AtomicLong();
    static PrintStream history;
    static String streamsProtocol;

    final Properties settings = new Properties();
    final Random random;
    final boolean hasMoved;
    volatile boolean isStopping;

    Load(String name, String brokers, long seed, boolean hasMoved) {
        super(name);
        this.hasMoved = hasMoved;
        random = new Random(seed);
        settings.put("bootstrap.servers", brokers);
        settings.put("enable.metrics.push", false);
    }

    void note(Object... words) {
        StringBuilder line = new StringBuilder(getName());
        for (Object word : words) {
            line.append(' ').append(word);
        }
        history.println(line);
    }

    KafkaProducer<String, String> newProducer() {
        settings.put("compression.type", CODECS.get(random.nextInt(CODECS.size())));
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    // Returns once the last of the records is acknowledged.
    void send(KafkaProducer<String, String> producer, String topic, int n) throws Exception {
        for (int i = 1; i <= n; i++) {
            String value = Long.toString(serial.incrementAndGet());
            note("send", value);
            var record = new ProducerRecord<>(topic, random.nextInt(PARTITIONS), "key", value);
            var sent = producer.send(record, (at, error) -> {
                if (error == null) {
                    note("ack", topic, at.partition(), at.offset(), value);
                }
            });
            if (i == n) {
                sent.get();
            } else if (i % 10 == 0) {
                sleep(40);
            }
        }
    }

    void produce() throws Exception {
        try (var producer = newProducer()) {
            while (!isStopping) {
                send(producer, "clicks", 200);
            }
        }
    }

    void transact() throws Exception {
        settings.put("transactional.id", getName());
        try (var producer = newProducer()) {
            producer.initTransactions();
            while (!isStopping) {
                note("begin");
                producer.beginTransaction();
                send(producer, "orders", 1 + random.nextInt(40));
                send(producer, "payments", 1 + random.nextInt(40));
                if (random.nextInt(5) == 0) {
                    producer.abortTransaction();
                } else {
                    note("commit");
                    producer.commitTransaction();
                    note("committed");
                }
            }
        }
    }

    void consume(String protocol) throws Exception {
        settings.putAll(Map.of("group.id", protocol, "group.protocol", protocol,
                               "isolation.level", "read_committed", "enable.auto.commit", false,
                               "auto.offset.reset", "earliest", "max.poll.records", 5000));
        if (protocol.equals("classic")) {
            settings.put("session.timeout.ms", SESSION_MS);
        }
        try (var consumer =
                 new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("clicks", "orders", "payments"));
            while (!isStopping) {
                var records = consumer.poll(Duration.ofMillis(200));
                for (var record : records) {
                    note("read", record.topic(), record.partition(), record.offset(), record.value());
                }
                consumer.commitSync(records.nextOffsets());
                records.nextOffsets().forEach(
                    (of, next) -> note("offset", of.topic(), of.partition(), next.offset()));
                sleep(100);
            }
        }
    }

    // Numbers the orders by their last digit, through a repartition topic and a changelog.
    void stream() throws Exception {
        settings.putAll(Map.of("application.id", "app", "processing.guarantee", "exactly_once_v2",
                               "group.protocol", streamsProtocol, "commit.interval.ms", 300,
                               "state.dir", "state." + serial.incrementAndGet(),
                               "statestore.cache.max.bytes", 0, "transaction.timeout.ms", 30000,
                               "default.key.serde", Serdes.StringSerde.class,
                               "default.value.serde", Serdes.StringSerde.class));
        // What the source has not purged stays here, to be compared.
        settings.put("repartition.purge.interval.ms", hasMoved ? Long.MAX_VALUE : 10000L);
        if (streamsProtocol.equals("classic")) {
            settings.put("session.timeout.ms", SESSION_MS);
        }
        var builder = new StreamsBuilder();
        builder.<String, String>stream("orders")
            .groupBy((key, order) -> order.substring(order.length() - 1))
            .aggregate(() -> "0:",
                       (digit, order, last) -> Long.parseLong(last.split(":")[0]) + 1 + ":" + order,
                       Materialized.<String, String>as(Stores.inMemoryKeyValueStore("counts")))
            .toStream()
            .peek((digit, numbered) -> note("numbered"))
            .to("app-output");
        try (var streams = new KafkaStreams(builder.build(), settings)) {
            streams.setUncaughtExceptionHandler(error -> {
                System.err.println(getName() + ": " + error + ": " + error.getCause());
                return StreamThreadExceptionResponse.REPLACE_THREAD;
            });
            streams.start();
            while (!isStopping) {
                sleep(100);
            }
        }
    }

    // A client that fails, as producers do at the fence, is replaced.
    void work(String kind) throws Exception {
        while (!isStopping) {
            try {
                switch (kind) {
                case "idempotent" -> produce();
                case "transactional" -> transact();
                case "streams" -> stream();
                default -> consume(kind);
                }
            } catch (KafkaException | ExecutionException error) {
                System.err.println(getName() + (hasMoved ? " here: " : " at the source: ") + error);
                sleep(1000);
            }
        }
    }

    @Override
    public void run() {
        try {
            work(getName().split("-")[0]);
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1);
        }
    }

    public static void main(String[] arguments) throws Exception {
        history = new PrintStream(new BufferedOutputStream(new FileOutputStream(arguments[0])), true);
        Random seeds = new Random(Long.parseLong(arguments[1]));
        streamsProtocol = arguments[2];
        Map<String, Load> clients = new HashMap<>();
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); System.out.println()) {
            String[] words = input.nextLine().split(" ");
            Load client = clients.get(words[1]);
            if (words[0].equals("start")) {
                client = new Load(words[1], words[2], seeds.nextLong(), client != null);
                clients.put(words[1], client);
                client.note("start");
                client.start();
            } else {
                client.isStopping = true;
                client.join(180000);
                if (client.isAlive()) {
                    System.err.println(words[1] + " does not stop");
                    break;
                }
            }
        }
        System.exit(1);
    }
}
