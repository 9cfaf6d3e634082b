//go:build cgo

// Command rdkafkaload is a client with librdkafka for programs that cannot link the library, such as tools/test/chaos. Its
// messages are JSON objects, one per line:
//
//	rdkafkaload -b HOST:PORT [-idempotent]      in   {"id":7,"topic":"t","partition":0,"value":"..."}
//	                                            out  {"id":7,"offset":3}, or with "error" if the outcome is unknown
//	rdkafkaload -b HOST:PORT t/0 t/1            out  {"topic":"t","partition":0,"offset":3,"epoch":1,"value":"..."}
//	rdkafkaload -b HOST:PORT -group g t u       out  {"event":"assigned","topic":"t","partition":0}
//	                                            out  a record, as above
//	                                            in   an empty line: the record's offset may be committed, and the next record is read
//	                                            out  {"event":"committed","topic":"t","partition":0,"offset":4}
//
// A producer exits after the end of its input, when all records are answered. A consumer reads from the start until it is
// killed. A member of a group reads until SIGTERM, and then leaves the group. An object with only "error" means that the
// client has failed. All other settings are librdkafka's defaults. The library's log is on stderr.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
)

// message is one line of input or output.
type message struct {
	Event     string `json:"event,omitempty"`
	ID        uint64 `json:"id,omitempty"`
	Topic     string `json:"topic,omitempty"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Epoch     int32  `json:"epoch"`
	Value     []byte `json:"value,omitempty"`
	Error     string `json:"error,omitempty"`
}

func main() {
	brokers := flag.String("b", "127.0.0.1:9092", "brokers, separated by commas")
	idempotent := flag.Bool("idempotent", false, "produce idempotently and never give up a record")
	group := flag.String("group", "", "consume topics as a member of this group")
	flag.Parse()
	config := &kafka.ConfigMap{"bootstrap.servers": *brokers}
	var err error
	switch {
	case flag.NArg() == 0:
		err = produce(config, *idempotent, os.Stdin, os.Stdout)
	case *group == "":
		err = consume(context.Background(), config, flag.Args(), os.Stdout)
	default:
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		err = belong(ctx, config, *group, flag.Args(), os.Stdin, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "rdkafkaload:", err)
		os.Exit(1)
	}
}

func produce(config *kafka.ConfigMap, idempotent bool, from io.Reader, to io.Writer) error {
	if idempotent {
		(*config)["enable.idempotence"], (*config)["message.timeout.ms"] = true, 0
	}
	p, err := kafka.NewProducer(config)
	if err != nil {
		return err
	}
	defer p.Close()
	var open sync.WaitGroup // records without an answer
	go func() {
		out := json.NewEncoder(to)
		for event := range p.Events() {
			switch e := event.(type) {
			case *kafka.Message:
				answer := message{ID: e.Opaque.(uint64), Offset: int64(e.TopicPartition.Offset)} // ours
				if e.TopicPartition.Error != nil {
					answer.Error = e.TopicPartition.Error.Error()
				}
				_ = out.Encode(answer) // fails only if the parent process has ended, which ends this one
				open.Done()
			case kafka.Error:
				if e.IsFatal() {
					_ = out.Encode(message{Error: p.GetFatalError().Error()})
				}
			}
		}
	}()
	in := json.NewDecoder(from)
	for {
		var m message
		if err := in.Decode(&m); errors.Is(err, io.EOF) {
			open.Wait()
			return nil
		} else if err != nil {
			return err
		}
		open.Add(1)
		record := &kafka.Message{TopicPartition: kafka.TopicPartition{Topic: &m.Topic, Partition: m.Partition}, Value: m.Value, Opaque: m.ID}
		if err := p.Produce(record, nil); err != nil {
			record.TopicPartition.Error = err
			p.Events() <- record
		}
	}
}

func consume(ctx context.Context, config *kafka.ConfigMap, partitions []string, to io.Writer) error {
	// After a truncation the consumer goes on, because a caching topic may lose records. Its offsets then show the step back.
	(*config)["group.id"], (*config)["enable.auto.commit"], (*config)["auto.offset.reset"] = "rdkafkaload", false, "earliest"
	c, err := kafka.NewConsumer(config)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	var from []kafka.TopicPartition
	for _, p := range partitions {
		topic, number, _ := strings.Cut(p, "/")
		n, err := strconv.ParseInt(number, 10, 32)
		if err != nil {
			return fmt.Errorf("partition %q: %w", p, err)
		}
		from = append(from, kafka.TopicPartition{Topic: &topic, Partition: int32(n), Offset: 0})
	}
	if err := c.Assign(from); err != nil {
		return err
	}
	return read(ctx, c, json.NewEncoder(to), func(*kafka.Message) error { return nil })
}

// belong consumes as a member of a group. Its timeouts are short, because members crash and a rebalance waits for them.
func belong(ctx context.Context, config *kafka.ConfigMap, group string, topics []string, from io.Reader, to io.Writer) error {
	(*config)["group.id"], (*config)["session.timeout.ms"], (*config)["max.poll.interval.ms"] = group, 6000, 10000
	(*config)["enable.auto.commit"], (*config)["enable.auto.offset.store"], (*config)["auto.offset.reset"] = false, false, "earliest"
	c, err := kafka.NewConsumer(config)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	out := json.NewEncoder(to)
	// There is one commit at a time, with the offsets of confirmed records. The library's automatic commits may be
	// retried after newer ones, which would move the group's offset back.
	commit := func() error {
		offsets, err := c.Commit()
		if err != nil {
			return nil // there is no new offset, or no coordinator; the next commit or member will commit these offsets
		}
		return tell(out, "committed", offsets)
	}
	err = c.SubscribeTopics(topics, func(_ *kafka.Consumer, e kafka.Event) error {
		if e, ok := e.(kafka.AssignedPartitions); ok {
			return tell(out, "assigned", e.Partitions)
		}
		return commit()
	})
	if err != nil {
		return err
	}
	answers, answered := bufio.NewReader(from), 0
	return read(ctx, c, out, func(m *kafka.Message) error {
		if _, err := answers.ReadString('\n'); err != nil {
			return err
		}
		if _, err := c.StoreMessage(m); err != nil {
			return nil // the partition was revoked
		}
		if answered++; answered%commitEvery != 0 {
			return nil
		}
		return commit()
	})
}

// commitEvery is the number of records between two commits.
const commitEvery = 100

// read prints the records and errors of a consumer until ctx ends.
func read(ctx context.Context, c *kafka.Consumer, out *json.Encoder, printed func(*kafka.Message) error) error {
	for ctx.Err() == nil {
		var err error
		switch e := c.Poll(100).(type) {
		case *kafka.Message:
			m := message{Topic: *e.TopicPartition.Topic, Partition: e.TopicPartition.Partition, Offset: int64(e.TopicPartition.Offset), Epoch: -1, Value: e.Value}
			if e.LeaderEpoch != nil {
				m.Epoch = *e.LeaderEpoch
			}
			if err = out.Encode(m); err == nil {
				err = printed(e)
			}
		case kafka.Error:
			if code := e.Code(); e.IsFatal() || code == kafka.ErrAutoOffsetReset || code == kafka.ErrLogTruncation {
				err = out.Encode(message{Error: e.Error()})
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tell prints an event for each partition that it applies to.
func tell(out *json.Encoder, event string, partitions []kafka.TopicPartition) error {
	for _, p := range partitions {
		if p.Error != nil || event == "committed" && p.Offset < 0 {
			continue
		}
		if err := out.Encode(message{Event: event, Topic: *p.Topic, Partition: p.Partition, Offset: int64(p.Offset)}); err != nil {
			return err
		}
	}
	return nil
}
