// The Kafka module of Testcontainers for Go; see testcontainers_test.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	variant string
	began   time.Time
)

func produceAndConsume(ctx context.Context, brokers []string) error {
	// By default the client asks for a new topic again only after five seconds.
	producer, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer producer.Close()
	record := &kgo.Record{Topic: "notes", Value: []byte(variant)}
	if err := producer.ProduceSync(ctx, record).FirstErr(); err != nil {
		return err
	}
	ms := time.Since(began).Milliseconds()

	consumer, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup("readers"),
		kgo.ConsumeTopics("notes"))
	if err != nil {
		return err
	}
	defer consumer.Close()
	fetches := consumer.PollFetches(ctx)
	fetches.EachRecord(func(r *kgo.Record) { fmt.Printf("record %s %d\n", r.Value, ms) })
	return fetches.Err()
}

func kraft(ctx context.Context) error {
	container, err := kafka.Run(ctx, "chronikd")
	defer testcontainers.TerminateContainer(container, testcontainers.StopTimeout(0))
	if err != nil {
		return err
	}
	brokers, err := container.Brokers(ctx)
	if err != nil {
		return err
	}
	return produceAndConsume(ctx, brokers)
}

// The id is the one of the module's own example, and no UUID.
func clusterID(ctx context.Context) error {
	container, err := kafka.Run(ctx, "chronikd", kafka.WithClusterID("test-cluster"))
	defer testcontainers.TerminateContainer(container, testcontainers.StopTimeout(0))
	if err != nil {
		return err
	}
	brokers, err := container.Brokers(ctx)
	if err != nil {
		return err
	}
	return produceAndConsume(ctx, brokers)
}

func main() {
	variants := map[string]func(context.Context) error{"kraft": kraft, "cluster_id": clusterID}
	for _, variant = range os.Args[1:] {
		began = time.Now()
		if err := variants[variant](context.Background()); err != nil {
			log.Fatal(err)
		}
	}
}
