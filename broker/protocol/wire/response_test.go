package wire

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOverlongStringsOfAResponseAreCutInACopy(t *testing.T) {
	long, short := strings.Repeat("ü", stringBytesMax), strings.Repeat("ü", stringBytesMax/2)
	response := func(version int16, text string) *kmsg.DescribeGroupsResponse {
		member := kmsg.DescribeGroupsResponseGroupMember{MemberID: "m", InstanceID: &text, MemberAssignment: []byte(long)}
		return &kmsg.DescribeGroupsResponse{Version: version, Groups: []kmsg.DescribeGroupsResponseGroup{
			{Group: text, ErrorCode: 24},
			{Group: strings.Repeat("g", stringBytesMax), Members: []kmsg.DescribeGroupsResponseGroupMember{member}},
		}}
	}
	for version := range kmsg.NewPtrDescribeGroupsResponse().MaxVersion() + 1 {
		r := response(version, long)
		got, want := AppendResponse([]byte("header"), r), response(version, short).AppendTo([]byte("header"))
		if want == nil || !bytes.Equal(got, want) {
			t.Errorf("version %d has %d bytes, which differ from the %d with short strings", version, len(got), len(want))
		}
		if r.Groups[0].Group != long || *r.Groups[1].Members[0].InstanceID != long {
			t.Errorf("version %d: the response has changed", version)
		}
	}
}
