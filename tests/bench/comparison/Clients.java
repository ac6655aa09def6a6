// The Java clients of tests/bench/compare, in one JVM that stays warm. The argument is a file of
// payloads. Each line of the input is a command with key=value arguments, separated by tabs, and
// gets one line of key=value in response.
// A key that begins with "+" is a setting of the producer or the topic.
// "begin" starts "produce" in the background, and "end" stops that producer and returns its line.
// "tool FILE CLASS ARGUMENT..." runs one of Kafka's tools, and saves its output in the file.
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.internals.Exit;

public class Clients {
    static final long SECOND_NS = 1_000_000_000, PAUSE_NS = 200_000, TIMEOUT_NS = 120 * SECOND_NS;
    static final Duration POLL = Duration.ofMillis(50);
    static final ExecutorService THREADS = Executors.newCachedThreadPool();
    static final Map<String, Admin> ADMINS = new ConcurrentHashMap<>();
    static final Map<String, Clients> BACKGROUND = new HashMap<>(); // by topic
    static List<String> lines;

    final Map<String, String> arguments = new HashMap<>(), settings = new HashMap<>();
    final String address, topic;
    final int partitions;
    final byte[][] payloads;
    final LongStream.Builder latencies = LongStream.builder();
    final boolean untilRead; // A latency ends at a consumer, instead of at the acknowledgement.
    final AtomicLong consumed = new AtomicLong(), skipped = new AtomicLong();
    final AtomicLongArray acknowledged = new AtomicLongArray(24 * 60); // in each period
    final long[] positions;
    Future<String> outcome; // of a producer in the background
    volatile long toConsume = Long.MAX_VALUE, begin, from = Long.MAX_VALUE;
    volatile boolean stopped;
    volatile Exception failure;

    Clients(String[] words) {
        for (int i = 1; i < words.length; i++) {
            String[] pair = words[i].split("=", 2);
            (pair[0].startsWith("+") ? settings : arguments).put(pair[0].replace("+", ""), pair[1]);
        }
        address = arguments.get("address");
        topic = arguments.get("topic");
        partitions = (int) number("partitions", 1);
        positions = new long[partitions];
        untilRead = number("until_read", 0) > 0;
        int size = (int) number("size", lines.get(0).length());
        payloads = lines.stream().map(l -> l.substring(0, size).getBytes()).toArray(byte[][]::new);
    }

    long number(String name, long otherwise) {
        return arguments.containsKey(name) ? Long.parseLong(arguments.get(name)) : otherwise;
    }

    Admin admin() {
        return ADMINS.computeIfAbsent(address, a -> Admin.create(Map.of("bootstrap.servers", a)));
    }

    /** Returns a producer that has written one record to each partition. */
    Producer<byte[], byte[]> producer() throws Exception {
        Map<String, Object> all = new HashMap<>(settings);
        all.put("bootstrap.servers", address);
        var bytes = new ByteArraySerializer();
        var producer = new KafkaProducer<>(all, bytes, bytes);
        byte[] value = untilRead ? new byte[Long.BYTES] : payloads[0];
        var sends = IntStream.range(0, partitions)
            .mapToObj(p -> producer.send(new ProducerRecord<>(topic, p, new byte[8], value)));
        for (var send : sends.toList()) send.get();
        return producer;
    }

    /** Returns a consumer of every step-th partition. */
    Consumer<byte[], byte[]> consumer(int first, int step) {
        var bytes = new ByteArrayDeserializer();
        var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", address,
            "allow.auto.create.topics", false, "auto.offset.reset", "earliest"), bytes, bytes);
        consumer.assign(IntStream.iterate(first, p -> p < partitions, p -> p + step)
            .mapToObj(p -> new TopicPartition(topic, p)).toList());
        consumer.assignment().forEach(p -> consumer.seek(p, 0));
        receive(consumer);
        return consumer;
    }

    void receive(Consumer<byte[], byte[]> consumer) {
        if (!poll(consumer, Duration.ofNanos(TIMEOUT_NS))) {
            throw new IllegalStateException("no record has arrived");
        }
    }

    /** Records that retention has deleted before they were read count as consumed and skipped. */
    boolean poll(Consumer<byte[], byte[]> consumer, Duration timeout) {
        var records = consumer.poll(timeout);
        long now = System.nanoTime(), advance = 0;
        for (var record : records) {
            advance += record.offset() + 1 - positions[record.partition()];
            positions[record.partition()] = record.offset() + 1;
            if (untilRead) measure(ByteBuffer.wrap(record.value()).getLong(), now);
        }
        skipped.addAndGet(advance - records.count());
        consumed.addAndGet(advance);
        return advance > 0;
    }

    /** Starts consumers, which divide the partitions and run until `toConsume` is reached. */
    List<Future<?>> startReaders(int count) {
        var consumers = IntStream.range(0, count).mapToObj(i -> consumer(i, count)).toList();
        return consumers.stream().<Future<?>>map(consumer -> THREADS.submit(() -> {
            while (consumed.get() < toConsume) poll(consumer, POLL);
            close(consumer);
        })).toList();
    }

    static void await(List<Future<?>> readers) throws Exception {
        for (var reader : readers) reader.get(TIMEOUT_NS, TimeUnit.NANOSECONDS);
    }

    synchronized void measure(long due, long now) {
        if (due >= from) latencies.add(now - due);
    }

    /** Closes without waiting for the last fetch. */
    static void close(Consumer<byte[], byte[]> consumer) {
        consumer.close(CloseOptions.timeout(Duration.ZERO));
    }

    String result(long records, long elapsedNs) {
        double mb = records * payloads[0].length / 1e6;
        String line = "mb=" + mb + " mb_s=" + mb * SECOND_NS / elapsedNs;
        long[] sorted = latencies.build().sorted().toArray();
        if (sorted.length == 0) return line;
        for (String percent : List.of("50", "99", "99.9")) {
            int rank = (int) (sorted.length * Double.parseDouble(percent) / 100);
            line += " p" + percent + "_us=" + sorted[rank] / 1e3;
        }
        return line + " max_us=" + sorted[sorted.length - 1] / 1e3
            + " mean_us=" + LongStream.of(sorted).sum() / 1e3 / sorted.length;
    }

    /** Sends every step-th record: at full speed, or at its due time. Returns their number. */
    long send(Producer<byte[], byte[]> producer, int first, int step) {
        long rate = number("rate", 0), keys = number("keys", 0), sent = 0;
        long records = number("records", Long.MAX_VALUE), periodNs = periodNs();
        long end = from + number("ms", TIMEOUT_NS / 1_000_000) * 1_000_000;
        var random = new SplittableRandom(1 + first);
        for (long i = first; i < records && !stopped && failure == null; i += step, sent++) {
            long due = rate > 0 ? begin + i * SECOND_NS / rate : System.nanoTime();
            if (due >= end) break;
            while (rate > 0 && System.nanoTime() < due) {
                LockSupport.parkNanos(Math.max(PAUSE_NS, due - System.nanoTime()));
            }
            byte[] key = keys == 0 ? null
                : ByteBuffer.allocate(8).putLong(random.nextLong(keys)).array();
            byte[] value = payloads[(int) (i % payloads.length)];
            if (untilRead) value = ByteBuffer.wrap(value.clone()).putLong(due).array();
            producer.send(new ProducerRecord<>(topic, key, value), (metadata, error) -> {
                long now = System.nanoTime();
                acknowledged.incrementAndGet((int) ((now - begin) / periodNs));
                if (error != null) failure = error;
                else if (rate > 0 && !untilRead) measure(due, now);
            });
        }
        producer.flush();
        return sent;
    }

    long periodNs() {
        return number("period_ms", 60_000) * 1_000_000;
    }

    /** Latencies count from the due time. `total_s` includes the consumers' last records. */
    String produce(Runnable atStart) throws Exception {
        int count = (int) number("producers", 1);
        List<Producer<byte[], byte[]>> producers = new ArrayList<>();
        while (producers.size() < count) producers.add(producer());
        var readers = startReaders((int) number("consumers", 0));
        atStart.run();
        begin = System.nanoTime();
        from = begin + number("lead_ms", 0) * 1_000_000;
        var senders = IntStream.range(0, count)
            .mapToObj(i -> THREADS.submit(() -> send(producers.get(i), i, count))).toList();
        long sent = 0;
        for (var sender : senders) sent += sender.get();
        long elapsed = System.nanoTime() - begin;
        if (failure != null) throw failure;
        toConsume = sent + (long) count * partitions;
        await(readers);
        double total = (System.nanoTime() - begin) / 1e9;
        producers.forEach(Producer::close);
        var periods = IntStream.range(0, (int) (elapsed / periodNs()))
            .mapToLong(acknowledged::get).summaryStatistics();
        return result(sent, elapsed) + " total_s=" + total + " skipped=" + skipped
            + (periods.getSum() > 0 ? " slowest_period=" + periods.getMin() / periods.getAverage()
                                    : "");
    }

    String beginProducing() throws Exception {
        var started = new CountDownLatch(1);
        outcome = THREADS.submit(() -> produce(started::countDown));
        BACKGROUND.put(topic, this);
        while (!started.await(POLL.toMillis(), TimeUnit.MILLISECONDS)) {
            if (outcome.isDone()) outcome.get();
        }
        return "";
    }

    String endProducing() throws Exception {
        var other = BACKGROUND.remove(topic);
        other.stopped = true;
        return other.outcome.get();
    }

    String consume() throws Exception {
        toConsume = number("records", 0);
        var readers = startReaders((int) number("consumers", 1));
        long start = System.nanoTime(), before = consumed.get();
        await(readers);
        return result(consumed.get() - before, System.nanoTime() - start);
    }

    /** Sends one record at a time, and waits for the acknowledgement. */
    String synchronous() throws Exception {
        try (var producer = producer()) {
            begin = System.nanoTime();
            long end = begin + number("ms", 0) * 1_000_000;
            int sent = 0;
            for (long now = begin; now < end; now = System.nanoTime()) {
                byte[] value = payloads[sent++ % payloads.length];
                producer.send(new ProducerRecord<>(topic, value)).get();
                latencies.add(System.nanoTime() - now);
            }
            return result(sent, end - begin);
        }
    }

    void alter(String name, Map<String, String> changes) throws Exception {
        var operations = changes.entrySet().stream().map(e -> new AlterConfigOp(
            new ConfigEntry(e.getKey(), e.getValue()), AlterConfigOp.OpType.SET)).toList();
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, name);
        admin().incrementalAlterConfigs(Map.of(resource, operations)).all().get();
    }

    long logBytes(String name) throws Exception {
        return admin().describeLogDirs(List.of(1)).allDescriptions().get().get(1).values()
            .iterator().next().replicaInfos().get(new TopicPartition(name, 0)).size();
    }

    /** Produces for as long as the compaction of another topic takes to halve that topic. */
    String compact() throws Exception {
        String name = arguments.get("compacted");
        long bytes = logBytes(name);
        var seconds = new FutureTask<>(() -> {
            try {
                alter(name, Map.of("cleanup.policy", "compact"));
                long start = System.nanoTime();
                while (logBytes(name) > bytes / 2) Thread.sleep(POLL.toMillis());
                return (System.nanoTime() - start) / 1e9;
            } finally {
                stopped = true;
            }
        });
        return produce(() -> THREADS.execute(seconds)) + " log_mb=" + bytes / 1e6
            + " seconds=" + seconds.get(1, TimeUnit.SECONDS);
    }

    String run(String command) throws Exception {
        switch (command) {
            case "produce": return produce(() -> {});
            case "begin": return beginProducing();
            case "end": return endProducing();
            case "consume": return consume();
            case "synchronous": return synchronous();
            case "compact": return compact();
            case "create":
                short replicas = (short) number("replicas", 1);
                var created = new NewTopic(topic, partitions, replicas).configs(settings);
                admin().createTopics(List.of(created)).all().get();
                return "";
            case "alter":
                alter(topic, settings);
                return "";
            case "delete":
                admin().deleteTopics(List.of(topic)).all().get();
                return "";
            case "disconnect":
                admin().close(Duration.ZERO);
                ADMINS.remove(address);
                return "";
            default: throw new IllegalArgumentException(command);
        }
    }

    static String tool(String[] words) throws Exception {
        PrintStream responses = System.out;
        Exit.setExitProcedure((code, message) -> {
            if (code != 0) throw new IllegalStateException(words[2] + " has failed: " + message);
        });
        try (var output = new PrintStream(words[1])) {
            System.setOut(output);
            Class.forName("org.apache.kafka.tools." + words[2]).getMethod("main", String[].class)
                .invoke(null, (Object) Arrays.copyOfRange(words, 3, words.length));
        } finally {
            System.setOut(responses);
        }
        return "";
    }

    public static void main(String[] args) {
        try (var input = new Scanner(System.in)) {
            lines = Files.readAllLines(Path.of(args[0]));
            while (input.hasNextLine()) {
                String[] words = input.nextLine().split("\t");
                String command = words[0];
                var line = command.equals("tool") ? tool(words) : new Clients(words).run(command);
                System.out.println(line);
            }
        } catch (Throwable error) {
            error.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
