package admin

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestARequestWithAnOverlongNameIsNotSent(t *testing.T) {
	req := &kmsg.DeleteGroupsRequest{Groups: []string{strings.Repeat("g", 40000)}}
	if _, err := new(Client).send(t.Context(), req, 2); err == nil || !strings.Contains(err.Error(), "32,767 bytes") {
		t.Errorf("the error is %v", err)
	}
}
