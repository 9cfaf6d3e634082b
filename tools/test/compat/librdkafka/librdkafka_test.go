//go:build cgo

package librdkafka

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"

	"millrace/tools/test/compat"
)

const timeout = 60 * time.Second

func TestProducerAndGroupConsumer(t *testing.T) {
	broker := compat.Broker(t)
	for _, c := range []struct {
		name   string
		config kafka.ConfigMap
	}{
		{"defaults", kafka.ConfigMap{}},
		{"idempotent lz4", kafka.ConfigMap{"enable.idempotence": true, "compression.type": "lz4"}},
		{"zstd acks 1", kafka.ConfigMap{"compression.type": "zstd", "acks": 1}},
		{"snappy acks 0", kafka.ConfigMap{"compression.type": "snappy", "acks": 0}},
		{"gzip no linger", kafka.ConfigMap{"compression.type": "gzip", "linger.ms": 0}},
	} {
		t.Run(c.name, func(t *testing.T) {
			topic := compat.Topic("rdkafka")
			create(t, broker, topic, 3)
			const records = 20_000
			produce(t, broker, topic, c.config, records)
			consume(t, broker, topic, "range", records)
			if c.name == "defaults" {
				consume(t, broker, topic, "cooperative-sticky", records)
			}
		})
	}
}

func create(t *testing.T, broker, topic string, partitions int) {
	t.Helper()
	admin, err := kafka.NewAdminClient(&kafka.ConfigMap{"bootstrap.servers": broker})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	results, err := admin.CreateTopics(t.Context(), []kafka.TopicSpecification{{Topic: topic, NumPartitions: partitions, ReplicationFactor: 1}})
	if err != nil || results[0].Error.Code() != kafka.ErrNoError {
		t.Fatalf("create: %v %v", results, err)
	}
}

func produce(t *testing.T, broker, topic string, config kafka.ConfigMap, records int) {
	t.Helper()
	all := kafka.ConfigMap{"bootstrap.servers": broker}
	for k, v := range config {
		all[k] = v
	}
	p, err := kafka.NewProducer(&all)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	delivered := make(chan error, 1)
	go func() {
		for done := 0; done < records; {
			if m, ok := (<-p.Events()).(*kafka.Message); ok {
				if m.TopicPartition.Error != nil {
					delivered <- m.TopicPartition.Error
					return
				}
				done++
			}
		}
		delivered <- nil
	}()
	for i := range records {
		m := &kafka.Message{
			TopicPartition: kafka.TopicPartition{Topic: &topic, Partition: kafka.PartitionAny}, Key: fmt.Append(nil, i%100), Value: fmt.Append(nil, i),
			Headers: []kafka.Header{{Key: "h", Value: []byte("v")}},
		}
		for err := p.Produce(m, nil); err != nil; err = p.Produce(m, nil) {
			if e, ok := err.(kafka.Error); !ok || e.Code() != kafka.ErrQueueFull { // the library returns it bare
				t.Fatal(err)
			}
			time.Sleep(time.Millisecond)
		}
	}
	select {
	case err := <-delivered:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(timeout):
		t.Fatal("not everything was delivered")
	}
}

// consume reads everything with a group that a second member joins halfway.
func consume(t *testing.T, broker, topic, assignor string, records int) {
	t.Helper()
	group := compat.Topic("group")
	config := func() *kafka.ConfigMap {
		return &kafka.ConfigMap{
			"bootstrap.servers": broker, "group.id": group, "auto.offset.reset": "earliest", "partition.assignment.strategy": assignor,
			"session.timeout.ms": 6000, "heartbeat.interval.ms": 500,
		}
	}
	values, quit := make(chan int), make(chan struct{})
	var members sync.WaitGroup
	defer members.Wait()
	defer close(quit)
	join := func() {
		c, err := kafka.NewConsumer(config())
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Subscribe(topic, nil); err != nil {
			t.Fatal(err)
		}
		members.Go(func() {
			defer func() { _ = c.Close() }()
			for {
				m, err := c.ReadMessage(100 * time.Millisecond)
				n := -1
				if err == nil {
					if _, err := fmt.Sscan(string(m.Value), &n); err != nil {
						t.Errorf("value %q", m.Value)
					}
				}
				select {
				case values <- n: // -1: nothing now, or a rebalance under way
				case <-quit:
					return
				}
			}
		})
	}
	join()
	seen, left, grown := make([]bool, records), records, false
	for deadline := time.Now().Add(timeout); left > 0; {
		if time.Now().After(deadline) {
			t.Fatalf("%s: %d of %d records were not read", assignor, left, records)
		}
		if n := <-values; n >= 0 && !seen[n] {
			seen[n] = true
			left--
		}
		if !grown && left <= records/2 {
			grown = true
			join()
		}
	}
}

func TestAdminClient(t *testing.T) {
	broker, topic := compat.Broker(t), compat.Topic("rdkafka")
	create(t, broker, topic, 1)
	produce(t, broker, topic, nil, 10)
	admin, err := kafka.NewAdminClient(&kafka.ConfigMap{"bootstrap.servers": broker})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	resource := kafka.ConfigResource{Type: kafka.ResourceTopic, Name: topic}
	altered, err := admin.IncrementalAlterConfigs(t.Context(), []kafka.ConfigResource{{
		Type: kafka.ResourceTopic, Name: topic,
		Config: []kafka.ConfigEntry{{Name: "retention.ms", Value: "123456", IncrementalOperation: kafka.AlterConfigOpTypeSet}},
	}})
	if err != nil || altered[0].Error.Code() != kafka.ErrNoError {
		t.Fatalf("alter: %v %v", altered, err)
	}
	configs, err := admin.DescribeConfigs(t.Context(), []kafka.ConfigResource{resource})
	if err != nil || configs[0].Config["retention.ms"].Value != "123456" {
		t.Errorf("describe: %v %v", configs, err)
	}
	grown, err := admin.CreatePartitions(t.Context(), []kafka.PartitionsSpecification{{Topic: topic, IncreaseTo: 3}})
	if err != nil || grown[0].Error.Code() != kafka.ErrNoError {
		t.Errorf("partitions: %v %v", grown, err)
	}
	for spec, want := range map[kafka.OffsetSpec]kafka.Offset{kafka.EarliestOffsetSpec: 0, kafka.LatestOffsetSpec: 10, kafka.MaxTimestampOffsetSpec: 9} {
		offsets, err := admin.ListOffsets(t.Context(), map[kafka.TopicPartition]kafka.OffsetSpec{{Topic: &topic, Partition: 0}: spec})
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range offsets.ResultInfos {
			if o.Error.Code() != kafka.ErrNoError || spec != kafka.MaxTimestampOffsetSpec && o.Offset != want || o.Offset < 0 {
				t.Errorf("list offsets %v: %+v", spec, o)
			}
		}
	}
	deleted, err := admin.DeleteRecords(t.Context(), []kafka.TopicPartition{{Topic: &topic, Partition: 0, Offset: 4}})
	if err != nil || deleted.DeleteRecordsResults[0].TopicPartition.Error != nil {
		t.Errorf("delete records: %+v %v", deleted, err)
	}
	cluster, err := admin.DescribeCluster(t.Context())
	if err != nil || len(cluster.Nodes) != 1 || cluster.ClusterID == nil {
		t.Errorf("cluster: %+v %v", cluster, err)
	}
	described, err := admin.DescribeTopics(t.Context(), kafka.NewTopicCollectionOfTopicNames([]string{topic}))
	if err != nil || len(described.TopicDescriptions[0].Partitions) != 3 {
		t.Errorf("topics: %+v %v", described, err)
	}
	gone, err := admin.DeleteTopics(t.Context(), []string{topic})
	if err != nil || gone[0].Error.Code() != kafka.ErrNoError {
		t.Errorf("delete: %v %v", gone, err)
	}
}
