// The Kafka module of Testcontainers for Node.js; see testcontainers_test.
import { readFileSync } from "node:fs";
import { Kafka } from "kafkajs";
import { KafkaContainer } from "@testcontainers/kafka";
import { Wait } from "testcontainers";

let variant, began;

async function produceAndConsume(broker, login = {}) {
  const client = new Kafka({ brokers: [broker], ...login });
  const producer = client.producer();
  await producer.connect();
  await producer.send({ topic: "notes", messages: [{ value: variant }] });
  const ms = Math.round(performance.now() - began);
  await producer.disconnect();

  const consumer = client.consumer({ groupId: "readers", maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic: "notes", fromBeginning: true });
  const { message } = await new Promise((eachMessage) => consumer.run({ eachMessage }));
  console.log(`record ${message.value} ${ms}`);
  await consumer.disconnect();
}

async function kraft() {
  const kafka = await new KafkaContainer("chronikd:8.0.0")
    .withExposedPorts(9092, 9644)
    .withWaitStrategy(Wait.forLogMessage("chronikd is ready"))
    .start();
  await produceAndConsume(`${kafka.getHost()}:${kafka.getMappedPort(9093)}`);
  await kafka.stop();
}

async function use(container, port = 9093, login = {}) {
  container.withLogConsumer((log) => log.pipe(process.stderr)); // a failed container is removed
  const kafka = await container.withExposedPorts(9092, 9644).start();
  await produceAndConsume(`${kafka.getHost()}:${kafka.getMappedPort(port)}`, login);
  await kafka.stop();
}

// Without a strategy the module waits for the image's health check.
const health = () => use(new KafkaContainer("chronikd:8.0.0"));

// The default strategy before version 12.
const ports = () =>
  use(new KafkaContainer("chronikd:8.0.0").withWaitStrategy(Wait.forListeningPorts()));

function sasl() {
  const container = new KafkaContainer("chronikd:8.0.0")
    .withWaitStrategy(Wait.forLogMessage("chronikd is ready"))
    .withSaslSslListener({
      port: 9096,
      sasl: { mechanism: "SCRAM-SHA-512", user: { name: "app", password: "app-secret" } },
      keystore: { content: readFileSync("keystore.pfx"), passphrase: "changeit" },
    });
  return use(container, 9096, {
    ssl: { ca: readFileSync("certificate.pem") },
    sasl: { mechanism: "scram-sha-512", username: "app", password: "app-secret" },
  });
}

for (variant of process.argv.slice(2)) {
  began = performance.now();
  await { kraft, health, ports, sasl }[variant]();
}
