// Confluent's serializers, for serializers_test.
const sr = require("@confluentinc/schemaregistry");
const { create, createFileRegistry } = require("@bufbuild/protobuf");
const { FileDescriptorProtoSchema } = require("@bufbuild/protobuf/wkt");

const client = new sr.SchemaRegistryClient({ baseURLs: process.argv[2].split(","), maxRetries: 0 });
const NAMES = { AVRO: "Avro", JSON: "Json", PROTOBUF: "Protobuf" };
const file = create(FileDescriptorProtoSchema, {
  name: "order.proto",
  package: "shop",
  syntax: "proto3",
  messageType: [{ name: "Order", field: [{ name: "id", number: 1, type: 5, label: 1 }] }],
});
const Order = createFileRegistry(file, () => undefined).getMessage("shop.Order");

async function write(kind, topic, schema) {
  const Serializer = sr[NAMES[kind] + "Serializer"];
  if (kind === "PROTOBUF") {
    const serializer = new Serializer(client, sr.SerdeType.VALUE, { autoRegisterSchemas: true });
    serializer.registry.add(Order);
    return serializer.serialize(topic, create(Order, { id: 7 }));
  }
  await client.register(topic + "-value", { schemaType: kind, schema });
  const serializer = new Serializer(client, sr.SerdeType.VALUE, { useLatestVersion: true });
  return serializer.serialize(topic, { id: 7 });
}

async function main() {
  for (const line of require("fs").readFileSync(0, "utf8").split("\n")) {
    const [verb, kind, topic, ...rest] = line.split(" ");
    if (verb === "write") {
      console.log((await write(kind, topic, rest.join(" "))).toString("hex"));
    } else {
      const reader = new sr[NAMES[kind] + "Deserializer"](client, sr.SerdeType.VALUE, {});
      console.log((await reader.deserialize(topic, Buffer.from(rest[0], "hex"))).id);
    }
  }
}

main();
