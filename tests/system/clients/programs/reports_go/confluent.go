package main

import "github.com/confluentinc/confluent-kafka-go/v2/kafka"

// The module contains the librdkafka of the same version, whichever version the machine has.
func connect(bootstrap string) func(int32, string) {
	producer, err := kafka.NewProducer(&kafka.ConfigMap{"bootstrap.servers": bootstrap,
		"client.id": topic, "enable.idempotence": true})
	must(err)
	go func() {
		for event := range producer.Events() {
			if message, isReport := event.(*kafka.Message); isReport {
				report(string(message.Value), message.TopicPartition.Error)
			}
		}
	}()
	return func(partition int32, value string) {
		message := &kafka.Message{Value: []byte(value),
			TopicPartition: kafka.TopicPartition{Topic: &topic, Partition: partition}}
		if err := producer.Produce(message, nil); err != nil {
			report(value, err)
		}
	}
}
