// The franz-go clients of the chaos test. chaos/relays.py describes the commands.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func report(record *kgo.Record, err error) {
	if err == nil {
		fmt.Printf("ok %s %d\n", record.Value[:16], record.Offset)
	} else {
		fmt.Printf("error %s %q\n", record.Value[:16], err)
	}
}

func open(options ...kgo.Opt) *kgo.Client {
	if os.Getenv("RELAY_SETTINGS") != "" {
		options = append(options, kgo.RequestTimeoutOverhead(time.Second),
			kgo.DialTimeout(time.Second), kgo.ProduceRequestTimeout(2500*time.Millisecond),
			kgo.MetadataMinAge(250*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond))
	}
	return must(kgo.NewClient(append(options,
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...))
}

func reportCommit(number string, err error) {
	if err == nil {
		fmt.Printf("committed %s\n", number)
	} else {
		fmt.Printf("failed %s %q\n", number, err)
	}
}

func read(number string, client *kgo.Client, isMember bool) {
	var due time.Time
	for {
		records := client.PollFetches(context.Background()).Records()
		for _, r := range records {
			fmt.Printf("read %s %d %d %s\n", number, r.Partition, r.Offset, r.Value[:16])
		}
		if isMember && len(records) > 0 && time.Now().After(due) {
			due = time.Now().Add(300 * time.Millisecond)
			reportCommit(number, client.CommitUncommittedOffsets(context.Background()))
		}
	}
}

func commit(client *kgo.Client, partition int, values []string) error {
	var records []*kgo.Record
	for i, value := range values {
		records = append(records, &kgo.Record{Topic: os.Args[2], Partition: int32(partition + i),
			Key: []byte(value[:16]), Value: []byte(value)})
	}
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(context.Background(), records...).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(context.Background(), kgo.TryCommit)
}

func transact(commands chan []string) {
	var client *kgo.Client
	for words := range commands {
		if client == nil {
			client = open(kgo.TransactionalID(words[2]))
		}
		err := commit(client, must(strconv.Atoi(words[3])), words[4:])
		if err != nil {
			client.Close()
			client = nil
		}
		reportCommit(words[1], err)
	}
}

func main() {
	producers := map[string]*kgo.Client{}
	transactions := map[string]chan []string{}
	input := bufio.NewScanner(os.Stdin)
	input.Buffer(nil, 2<<20)
	fmt.Println("ready franz-go")
	for input.Scan() {
		words := strings.Split(input.Text(), " ")
		switch words[0] {
		case "open":
			producers[words[1]] = open()
		case "send":
			producers[words[1]].Produce(context.Background(), &kgo.Record{
				Topic:     os.Args[2],
				Partition: int32(must(strconv.Atoi(words[2]))),
				Timestamp: time.UnixMilli(must(strconv.ParseInt(words[3], 10, 64))),
				Key:       []byte(words[4]),
				Value:     []byte(words[5]),
			}, report)
		case "close":
			go producers[words[1]].Close()
			delete(producers, words[1])
		case "assign":
			starts := map[int32]kgo.Offset{}
			for i := range must(strconv.Atoi(words[2])) {
				starts[int32(i)] = kgo.NewOffset().AtStart()
			}
			topics := map[string]map[int32]kgo.Offset{os.Args[2]: starts}
			go read(words[1], open(kgo.ConsumePartitions(topics)), false)
		case "join":
			go read(words[1], open(kgo.ConsumerGroup(words[2]), kgo.ConsumeTopics(os.Args[2])), true)
		case "transact":
			if transactions[words[1]] == nil {
				transactions[words[1]] = make(chan []string, 1)
				go transact(transactions[words[1]])
			}
			transactions[words[1]] <- words
		case "ping":
			fmt.Println("pong", words[1])
		default:
			log.Fatal("unknown command: ", words[0])
		}
	}
}
