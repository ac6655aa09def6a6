// The loop of the Go producers of fault_producers.py. It is built with one other file of this folder.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
)

const partitions = 3

var topic = os.Getenv("TOPIC")

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func report(value string, err error) {
	if err != nil {
		fmt.Println("failed", value, strings.ReplaceAll(err.Error(), "\n", " "))
	} else {
		fmt.Println("delivered", value)
	}
}

func main() {
	send := connect(os.Args[len(os.Args)-1])
	fmt.Println("ready")
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		for _, value := range strings.Fields(in.Text()) {
			n, err := strconv.Atoi(value)
			must(err)
			send(int32(n%partitions), value)
		}
		fmt.Println("ready")
	}
}
