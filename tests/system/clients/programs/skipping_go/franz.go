package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func runFranz(brokers []string) {
	ctx := context.Background()
	balancer := kgo.CooperativeStickyBalancer()
	if protocol == "range" {
		balancer = kgo.RangeBalancer()
	}
	options := []kgo.Opt{kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(topic),
		kgo.ConsumeTopics(topic), kgo.Balancers(balancer), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(500 * time.Millisecond), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	if instance != "" {
		options = append(options, kgo.InstanceID(instance))
	}
	var session *kgo.GroupTransactSession
	var client *kgo.Client
	var err error
	if transaction != "" {
		session, err = kgo.NewGroupTransactSession(append(options, kgo.TransactionalID(transaction))...)
		must(err)
		client = session.Client()
	} else {
		client, err = kgo.NewClient(append(options, kgo.BlockRebalanceOnPoll())...)
		must(err)
	}
	for ; ; client.AllowRebalance() {
		records := client.PollFetches(ctx).Records()
		if len(records) == 0 {
			continue
		}
		if session != nil {
			must(session.Begin())
		}
		retries := map[int32]kgo.EpochOffset{}
		var done []*kgo.Record
		for _, r := range records {
			if _, isStuck := retries[r.Partition]; isStuck {
				continue
			}
			if output := process(r.Partition, r.Offset, r.Value); output == nil {
				retries[r.Partition] = kgo.EpochOffset{Epoch: -1, Offset: r.Offset}
				done = append(done, &kgo.Record{Topic: topic, Partition: r.Partition,
					Offset: r.Offset - 1, LeaderEpoch: r.LeaderEpoch})
			} else if done = append(done, r); session != nil {
				session.Produce(ctx, &kgo.Record{Topic: topic + "-out", Value: output}, nil)
			}
		}
		if len(retries) > 0 {
			client.SetOffsets(map[string]map[int32]kgo.EpochOffset{topic: retries})
		}
		time.Sleep(300 * time.Millisecond)
		if session != nil {
			_, err = session.End(ctx, kgo.TryCommit)
			if dial := new(net.OpError); errors.As(err, &dial) { // it has met the killed node
				fmt.Println("again", err)
				session.Close()
				runFranz(brokers)
			}
			must(err)
		} else if err = client.CommitRecords(ctx, done...); err != nil {
			fmt.Println("refused", err)
		}
	}
}
