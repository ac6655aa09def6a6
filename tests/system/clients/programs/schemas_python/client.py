"""Confluent's serializers, for serializers_test."""
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient, avro, json_schema, protobuf
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, message_factory, timestamp_pb2


def order_class():
    """A message with a well-known import, and one that becomes a reference."""
    time = descriptor_pb2.FileDescriptorProto.FromString(timestamp_pb2.DESCRIPTOR.serialized_pb)
    common = {"package": "shop", "syntax": "proto3"}
    item = descriptor_pb2.FileDescriptorProto(name="shop/item.proto", **common,
                                              message_type=[{"name": "Item"}])
    fields = [{"name": "id", "number": 1, "type": "TYPE_INT32"},
              {"name": "item", "number": 2, "type": "TYPE_MESSAGE", "type_name": ".shop.Item"},
              {"name": "at", "number": 3, "type": "TYPE_MESSAGE",
               "type_name": ".google.protobuf.Timestamp"}]
    order = descriptor_pb2.FileDescriptorProto(
        name="order.proto", dependency=[item.name, time.name], **common,
        message_type=[{"name": "Order", "field": [f | {"label": 1} for f in fields]}])
    return message_factory.GetMessages([time, item, order])["shop.Order"]


Order = order_class()
client = SchemaRegistryClient({"url": sys.argv[1], "max.retries": 0})
for line in sys.stdin:
    verb, kind, topic, argument = line.strip().split(" ", 3)
    context = SerializationContext(topic, MessageField.VALUE)
    if verb == "write" and kind == "PROTOBUF":
        print(protobuf.ProtobufSerializer(Order, client)(Order(id=7), context).hex())
    elif verb == "write":
        serializer = avro.AvroSerializer if kind == "AVRO" else json_schema.JSONSerializer
        write = serializer(schema_registry_client=client, schema_str=argument)
        print(write({"id": 7}, context).hex())
    elif kind == "PROTOBUF":
        read = protobuf.ProtobufDeserializer(Order, schema_registry_client=client)
        print(read(bytes.fromhex(argument), context).id)
    else:
        deserializer = avro.AvroDeserializer if kind == "AVRO" else json_schema.JSONDeserializer
        read = deserializer(schema_registry_client=client, schema_str=None)
        print(read(bytes.fromhex(argument), context)["id"])
