package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"millrace/internal/testkit/process"
)

// tieredTopic has the settings that make nearly all records of a topic leave the brokers within seconds.
var tieredTopic = map[string]string{"remote.storage.enable": "true", "segment.bytes": "65536", "local.retention.bytes": "1"}

const tieredBroker = `millrace.tier.upload.ms=1000
remote.log.manager.task.interval.ms=200
log.retention.check.interval.ms=500
`

// objectStore is an S3 server on loopback. Its objects are in this process's memory, and survive its outages.
type objectStore struct {
	address string
	handler http.Handler
	server  *http.Server
}

// startStore starts the store, and returns the flags with which the brokers use it.
func startStore(dir string) (*objectStore, []string, error) {
	free, err := process.FreeAddresses(1)
	if err != nil {
		return nil, nil, err
	}
	backend, file := s3mem.New(), filepath.Join(dir, "tier.properties")
	err = errors.Join(backend.CreateBucket("chaos"), os.WriteFile(file, []byte(tieredBroker), 0o600))
	for name, value := range map[string]string{ // the brokers inherit these
		"AWS_ACCESS_KEY_ID": "chaos", "AWS_SECRET_ACCESS_KEY": "chaos", "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	} {
		err = errors.Join(err, os.Setenv(name, value))
	}
	if err != nil {
		return nil, nil, err
	}
	s := &objectStore{address: free[0], handler: gofakes3.New(backend).Server()}
	return s, []string{"--config", file, "--tier", "s3://chaos/run?endpoint=http://" + s.address}, s.start()
}

func (s *objectStore) start() error {
	l, err := net.Listen("tcp", s.address)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: s.handler, ReadHeaderTimeout: time.Minute}
	s.server = server
	go func() { _ = server.Serve(l) }()
	return nil
}

// kill breaks all connections, whatever their requests have done so far, and refuses new ones.
func (s *objectStore) kill() { _ = s.server.Close() }

// killStore kills the store again and again, independently of the other faults. The store runs when the returned function
// has returned.
func (t *test) killStore(ctx context.Context) (stop func()) {
	if t.store == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		random := rand.New(rand.NewPCG(t.o.seed, 1))
		upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
		for t.sleep(ctx, 2*time.Second+upTo(15*time.Second)); ctx.Err() == nil; t.sleep(ctx, upTo(20*time.Second)) {
			down := upTo(6 * time.Second)
			t.o.log.Info("the store is killed", "for", down.Round(time.Millisecond))
			t.store.kill()
			t.sleep(ctx, down)
			if err := t.store.start(); err != nil {
				t.recorder.Brokef("the store does not come back: %v", err)
				return
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// awaitTiering waits until the store has all records and some are only there, so that the last reading needs the store. It then
// verifies all objects.
func (t *test) awaitTiering(ctx context.Context) error {
	tier := func(args ...string) ([]byte, error) {
		return exec.CommandContext(ctx, t.o.binary, append([]string{"tier", "--admin-addr", t.cluster.Nodes[0].Admin}, args...)...).CombinedOutput()
	}
	waiting, cancel := context.WithTimeout(ctx, 2*catchUpTimeout)
	defer cancel()
	var onlyStored int64
	err := persist(waiting, func() error {
		var status struct {
			Partitions []struct {
				Topic         string
				Partition     int32
				End           int64
				LocalStart    int64 `json:"local_start"`
				HighWatermark int64 `json:"high_watermark"`
			}
		}
		out, err := tier("status", "--json")
		if err != nil || json.Unmarshal(out, &status) != nil {
			return fmt.Errorf("%s", out)
		}
		onlyStored = 0
		for _, p := range status.Partitions {
			if onlyStored += p.LocalStart; p.LocalStart < 0 || p.End < p.HighWatermark && p.Topic != listsTopic.name { // which may have an open transaction
				return fmt.Errorf("%+v is not uploaded", p)
			}
		}
		if onlyStored == 0 {
			return errors.New("no record has left the brokers")
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("tiered storage after healing: %w", err)
	}
	if out, err := tier("check", "--deep"); err != nil {
		return fmt.Errorf("tier check: %w: %s", err, out)
	}
	t.o.log.Info("the store is complete", "records_only_there", onlyStored)
	return nil
}
