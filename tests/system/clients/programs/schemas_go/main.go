// franz-go's client of the registry, for serializers_test. It has no codecs, so payloads are given.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

var payloads = map[string]string{"AVRO": "\x0e", "JSON": `{"id":7}`, "PROTOBUF": "\x00\x08\x07"}
var types = map[string]sr.SchemaType{
	"AVRO": sr.TypeAvro, "JSON": sr.TypeJSON, "PROTOBUF": sr.TypeProtobuf,
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	var header sr.ConfluentHeader
	ctx := context.Background()
	client := must(sr.NewClient(sr.URLs(strings.Split(os.Args[1], ",")...)))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.SplitN(lines.Text(), " ", 4)
		kind, subject, argument := words[1], words[2]+"-value", words[3]
		if words[0] == "write" {
			schema := sr.Schema{Schema: argument, Type: types[kind]}
			id := must(client.CreateSchema(ctx, subject, schema)).ID
			fmt.Printf("%x%x\n", must(header.AppendEncode(nil, id, nil)), payloads[kind])
			continue
		}
		id, payload, err := header.DecodeID(must(hex.DecodeString(argument)))
		schema := must(client.SchemaByID(ctx, must(id, err)))
		if must(client.LookupSchema(ctx, subject, schema)).ID != id || schema.Type != types[kind] ||
			strings.ReplaceAll(string(payload), " ", "") != payloads[kind] {
			panic(lines.Text())
		}
		fmt.Println(7)
	}
}
