// The application of tests/system/resets/clients_test: worker franz-go|sarama BOOTSTRAP
package main

import (
	"fmt"
	"os"
	"strings"
)

var (
	topic       = os.Getenv("TOPIC")
	protocol    = os.Getenv("PROTOCOL")
	instance    = os.Getenv("INSTANCE")
	transaction = os.Getenv("TRANSACTION")
)

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// Prints the record, and returns its output, or nil for a bad record.
func process(partition int32, offset int64, value []byte) []byte {
	if string(value) == "bad" {
		fmt.Println("bad", partition, offset)
		return nil
	}
	fmt.Println("record", partition, offset)
	return fmt.Append(nil, partition, offset)
}

func main() {
	run := map[string]func([]string){"franz-go": runFranz, "sarama": runSarama}[os.Args[1]]
	run(strings.Split(os.Args[2], ","))
}
