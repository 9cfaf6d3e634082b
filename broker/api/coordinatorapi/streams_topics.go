package coordinatorapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"millrace/broker/api/adminapi"
	"millrace/broker/coordinator/group/topology"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// internalTopics creates the internal topics of streams applications in the background.
type internalTopics struct {
	h *Handlers

	mu sync.Mutex // guards asked
	// asked has the topics that are being created, and those whose creation has failed recently.
	asked map[string]creation
}

type creation struct {
	failed string    // error text; "" while the topic is being created
	until  time.Time // end of the time in which the failure is reported instead of trying again
}

// failuresMax is the size of asked from which on failures are not remembered.
const failuresMax = 1000

func newInternalTopics(h *Handlers) *internalTopics {
	return &internalTopics{h: h, asked: map[string]creation{}}
}

// create starts to create topics with the rights of the client, except those that are being created. failed has the error texts of recent
// failures by topic. These topics are tried again when patience is over. The group finds the new topics at a later heartbeat.
func (t *internalTopics) create(rc *request.Context, topics []topology.Topic, patience time.Duration) (failed map[string]string) {
	now := t.h.now()
	req := kmsg.NewPtrCreateTopicsRequest()
	failed = map[string]string{}
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.asked, func(_ string, c creation) bool { return c.failed != "" && !now.Before(c.until) })
	for _, x := range topics {
		if c, known := t.asked[x.Name]; known {
			if c.failed != "" {
				failed[x.Name] = c.failed
			}
			continue
		}
		if m := t.h.view.Image().MirrorSelecting(x.Name); m != nil {
			failed[x.Name] = "mirror " + m.Name + " selects its name; create it at the source, or with millrace topic create"
			continue
		}
		t.asked[x.Name] = creation{}
		req.Topics = append(req.Topics, creatable(x))
	}
	if len(req.Topics) == 0 {
		return failed
	}
	as := *rc
	as.Version = req.MaxVersion()
	req.TimeoutMillis = int32(adminapi.FirstUseTimeout.Milliseconds())
	t.h.workers.Go(func(ctx context.Context) { t.done(t.h.admin.CreateTopicsFor(ctx, &as, req), patience) })
	return failed
}

// creatable returns the request for a topic. The broker's defaults apply to everything that the topology does not set.
func creatable(x topology.Topic) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = x.Name, x.Partitions, x.Replicas
	if x.Replicas == 0 {
		t.ReplicationFactor = -1
	}
	for _, s := range x.Settings {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = s.Name, kmsg.StringPtr(s.Value)
		t.Configs = append(t.Configs, c)
	}
	return t
}

func (t *internalTopics) done(resp *kmsg.CreateTopicsResponse, patience time.Duration) {
	until := t.h.now().Add(patience)
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range resp.Topics {
		r := &resp.Topics[i]
		delete(t.asked, r.Topic)
		if r.ErrorCode == errcode.None || r.ErrorCode == errcode.TopicAlreadyExists || len(t.asked) >= failuresMax {
			continue
		}
		t.asked[r.Topic] = creation{failed: failureOf(r), until: until}
	}
}

func failureOf(r *kmsg.CreateTopicsResponseTopic) string {
	if r.ErrorMessage != nil && *r.ErrorMessage != "" {
		return *r.ErrorMessage
	}
	return fmt.Sprint("error code ", r.ErrorCode)
}

// namedFailures is the maximum number of failures that an answer describes.
const namedFailures = 3

// failuresText describes failures in Kafka's words.
func failuresText(failed map[string]string) string {
	var list []string
	for _, topic := range slices.Sorted(maps.Keys(failed)) {
		if len(list) == namedFailures {
			return fmt.Sprintf("%s and %d more", strings.Join(list, ", "), len(failed)-namedFailures)
		}
		list = append(list, fmt.Sprintf("%s (%s)", topic, failed[topic]))
	}
	return strings.Join(list, ", ")
}
