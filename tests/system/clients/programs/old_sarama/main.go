// Old releases of sarama for old_clients_test.
//
//	client BOOTSTRAP KAFKA_VERSION consume TOPIC COUNT   prints offsets; the group is named TOPIC too
//	client BOOTSTRAP KAFKA_VERSION administer TOPIC      prints the results of admin calls
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/Shopify/sarama"
)

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

type reader struct{ count int }

func (reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r reader) ConsumeClaim(session sarama.ConsumerGroupSession,
	claim sarama.ConsumerGroupClaim) error {
	for range r.count {
		message := <-claim.Messages()
		fmt.Println(message.Offset)
		session.MarkMessage(message, "")
	}
	return nil
}

func administer(admin sarama.ClusterAdmin, topic string) {
	retention := "123456"
	check(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1,
		ConfigEntries: map[string]*string{"retention.ms": &retention}}, false))
	for name, value := range must(admin.ListTopics())[topic].ConfigEntries {
		fmt.Println("config", name, *value)
	}
	check(admin.CreateACL(
		sarama.Resource{ResourceType: sarama.AclResourceTopic, ResourceName: topic,
			ResourcePatternType: sarama.AclPatternLiteral},
		sarama.Acl{Principal: "User:old", Host: "*", Operation: sarama.AclOperationRead,
			PermissionType: sarama.AclPermissionAllow}))
	filter := sarama.AclFilter{ResourceType: sarama.AclResourceAny,
		ResourcePatternTypeFilter: sarama.AclPatternLiteral,
		Operation:                 sarama.AclOperationAny, PermissionType: sarama.AclPermissionAny}
	for _, found := range must(admin.ListAcls(filter)) {
		fmt.Println("listed", found.ResourceName, found.Acls[0].Principal)
	}
	for _, found := range must(admin.DeleteACL(filter, false)) {
		fmt.Println("deleted", found.ResourceName, found.Principal)
	}
	check(admin.DeleteTopic(topic))
}

func main() {
	brokers, topic := os.Args[1:2], os.Args[4]
	config := sarama.NewConfig()
	config.Version = must(sarama.ParseKafkaVersion(os.Args[2]))
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	if os.Args[3] == "consume" {
		group := must(sarama.NewConsumerGroup(brokers, topic, config))
		count := must(strconv.Atoi(os.Args[5]))
		check(group.Consume(context.Background(), []string{topic}, reader{count}))
		check(group.Close())
		return
	}
	admin := must(sarama.NewClusterAdmin(brokers, config))
	administer(admin, topic)
	if config.Version.IsAtLeast(sarama.V1_0_0_0) {
		fmt.Println("directory", must(admin.DescribeLogDirs([]int32{1}))[1][0].Path)
	}
}
