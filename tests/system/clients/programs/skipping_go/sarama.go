package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

type handler struct {
	sync.Mutex
	brokers  []string
	config   *sarama.Config
	producer sarama.SyncProducer
}

func (*handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

// A failed transaction ends with its producer, whose successor aborts it.
func (h *handler) transact(session sarama.ConsumerGroupSession, output []*sarama.ProducerMessage,
	partition int32, next int64) (err error) {
	h.Lock()
	defer h.Unlock()
	if h.producer == nil {
		if h.producer, err = sarama.NewSyncProducer(h.brokers, h.config); err != nil {
			h.producer = nil
			return err
		}
	}
	var instanceID *string
	if instance != "" {
		instanceID = &instance
	}
	if err = h.producer.BeginTxn(); err == nil {
		err = h.producer.SendMessages(output)
	}
	if err == nil {
		err = h.producer.AddOffsetsToTxnWithGroupMetadata(
			map[string][]*sarama.PartitionOffsetMetadata{
				topic: {{Partition: partition, Offset: next, LeaderEpoch: -1}}},
			sarama.NewConsumerGroupMetadataFromSession(session, topic, instanceID))
	}
	if err == nil {
		err = h.producer.CommitTxn()
	}
	if err != nil {
		fmt.Println("refused", err)
		h.producer.Close()
		h.producer, _ = sarama.NewSyncProducer(h.brokers, h.config)
	}
	return err
}

func (h *handler) ConsumeClaim(session sarama.ConsumerGroupSession,
	claim sarama.ConsumerGroupClaim) error {
	var bad *sarama.ConsumerMessage
	for session.Context().Err() == nil {
		var output []*sarama.ProducerMessage
		next := int64(-1)
		if bad != nil {
			process(bad.Partition, bad.Offset, bad.Value)
			next = bad.Offset
		}
		for bad == nil && len(claim.Messages()) > 0 {
			m := <-claim.Messages()
			if value := process(m.Partition, m.Offset, m.Value); value == nil {
				bad, next = m, m.Offset
			} else {
				next = m.Offset + 1
				output = append(output, &sarama.ProducerMessage{Topic: topic + "-out",
					Value: sarama.ByteEncoder(value)})
			}
		}
		time.Sleep(300 * time.Millisecond)
		if next >= 0 && transaction == "" {
			session.MarkOffset(topic, claim.Partition(), next, "")
			session.Commit()
		} else if len(output) > 0 {
			if err := h.transact(session, output, claim.Partition(), next); err != nil {
				return err // the next session begins at the committed offsets
			}
		}
	}
	return nil
}

func runSarama(brokers []string) {
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Enable = false
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	config.Consumer.Group.InstanceId = instance
	group, err := sarama.NewConsumerGroup(brokers, topic, config)
	must(err)

	h := &handler{brokers: brokers, config: sarama.NewConfig()}
	h.config.Version = config.Version
	h.config.Net.MaxOpenRequests = 1
	h.config.Producer.Idempotent = true
	h.config.Producer.RequiredAcks = sarama.WaitForAll
	h.config.Producer.Return.Successes = true
	h.config.Producer.Transaction.ID = transaction
	for {
		if err := group.Consume(context.Background(), []string{topic}, h); err != nil {
			fmt.Println("again", err)
			time.Sleep(100 * time.Millisecond)
		}
	}
}
