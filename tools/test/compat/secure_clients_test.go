package compat

import (
	"path/filepath"
	"testing"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"
)

// sarama sends the tokens of a login without headers after version 0 of the handshake, its default for PLAIN.
func TestSaramaLogsInWithBothHandshakes(t *testing.T) {
	s := newSecured(t, "--config", "testdata/plain-logins.properties")
	password := s.user("admin")
	for _, version := range []int16{sarama.SASLHandshakeV0, sarama.SASLHandshakeV1} {
		config := sarama.NewConfig()
		config.Producer.Return.Successes = true
		config.ApiVersionsRequest = version > sarama.SASLHandshakeV0
		config.Net.TLS.Enable, config.Net.TLS.Config = true, s.tls()
		config.Net.SASL.Enable, config.Net.SASL.User, config.Net.SASL.Password, config.Net.SASL.Version = true, "admin", password, version
		producer, err := sarama.NewSyncProducer([]string{s.addr}, config)
		if err != nil {
			t.Errorf("handshake %d: %v", version, err)
			continue
		}
		if _, offset, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "sarama", Value: sarama.StringEncoder("x")}); err != nil || offset != int64(version) {
			t.Errorf("handshake %d: offset %d, %v", version, offset, err)
		}
		if err := producer.Close(); err != nil {
			t.Error(err)
		}
		config.Net.SASL.Password = "guess"
		if _, err := sarama.NewSyncProducer([]string{s.addr}, config); err == nil {
			t.Errorf("handshake %d: a wrong password is taken", version)
		}
	}
}

func TestKafkaGoLogsIn(t *testing.T) {
	s := newSecured(t, "--config", "testdata/plain-logins.properties")
	password := s.user("admin")
	mechanisms := []sasl.Mechanism{plain.Mechanism{Username: "admin", Password: password}}
	for _, algorithm := range []scram.Algorithm{scram.SHA256, scram.SHA512} {
		m, err := scram.Mechanism(algorithm, "admin", password)
		if err != nil {
			t.Fatal(err)
		}
		mechanisms = append(mechanisms, m)
	}
	for _, m := range mechanisms {
		w := &kafkago.Writer{Addr: kafkago.TCP(s.addr), Topic: "kafka-go", AllowAutoTopicCreation: true, Transport: &kafkago.Transport{TLS: s.tls(), SASL: m}, BatchSize: 1}
		if err := w.WriteMessages(t.Context(), kafkago.Message{Value: []byte("x")}); err != nil {
			t.Errorf("%s: %v", m.Name(), err)
		}
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestPythonAndNodeClientsLogIn(t *testing.T) {
	s := newSecured(t, "--config", "testdata/plain-logins.properties")
	access := []string{s.addr, filepath.Join(s.certs, "ca.pem"), "admin", s.user("admin")}
	t.Run("Python", func(t *testing.T) {
		t.Log("\n" + Run(t, javaRun, nil, "", python(t, pythonPackages...), append([]string{"python/secure.py"}, access...)...))
	})
	t.Run("kafkajs", func(t *testing.T) { t.Log("\n" + kafkajs(t, "secure.js", access...)) })
}
