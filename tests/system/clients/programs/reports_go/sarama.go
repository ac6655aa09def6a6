package main

import (
	"os"
	"strings"

	"github.com/IBM/sarama"
)

// An argument before the bootstrap address replaces the highest Version.
func connect(bootstrap string) func(int32, string) {
	c := sarama.NewConfig()
	c.ClientID = topic
	c.Version = sarama.MaxVersion
	if len(os.Args) > 2 {
		version, err := sarama.ParseKafkaVersion(os.Args[1])
		must(err)
		c.Version = version
	}
	c.Net.MaxOpenRequests = 1 // sarama demands it of an idempotent producer
	c.Producer.Idempotent = true
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Partitioner = sarama.NewManualPartitioner
	c.Producer.Return.Successes = true
	c.Producer.Retry.Max = 1000
	c.Metadata.Retry.Max = 1000
	producer, err := sarama.NewAsyncProducer(strings.Split(bootstrap, ","), c)
	must(err)
	go func() {
		for {
			select {
			case message := <-producer.Successes():
				report(message.Metadata.(string), nil)
			case failure := <-producer.Errors():
				// Some versions also fail their internal messages, which are not records.
				if value, isRecord := failure.Msg.Metadata.(string); isRecord {
					report(value, failure.Err)
				}
			}
		}
	}()
	return func(partition int32, value string) {
		producer.Input() <- &sarama.ProducerMessage{Topic: topic, Partition: partition,
			Value: sarama.StringEncoder(value), Metadata: value}
	}
}
