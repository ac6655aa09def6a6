package main

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func connect(bootstrap string) func(int32, string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...),
		kgo.ClientID(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(250*time.Millisecond),
		kgo.ProduceRequestTimeout(30*time.Second))
	must(err)
	return func(partition int32, value string) {
		record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}
		client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
			report(value, err)
		})
	}
}
