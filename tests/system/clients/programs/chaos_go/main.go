// The franz-go producers of the chaos test. chaos/relays.py describes the commands.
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

func main() {
	producers := map[string]*kgo.Client{}
	input := bufio.NewScanner(os.Stdin)
	input.Buffer(nil, 2<<20)
	fmt.Println("ready franz-go")
	for input.Scan() {
		words := strings.SplitN(input.Text(), " ", 6)
		switch words[0] {
		case "open":
			producers[words[1]] = must(kgo.NewClient(
				kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
				kgo.RecordPartitioner(kgo.ManualPartitioner())))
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
		default:
			log.Fatal("unknown command: ", words[0])
		}
	}
}
