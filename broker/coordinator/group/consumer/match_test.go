package consumer

import (
	"strings"
	"testing"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
)

func TestCheckRegexNamesTheReason(t *testing.T) {
	for regex, want := range map[string]string{
		"":                       "",
		"orders-.*|reply-[0-9]+": "",
		strings.Repeat("a", record.StringBytesMax): "",
		"a)|(b":             "unexpected )",
		"((a{30}){30}){30}": "invalid repeat count",
		strings.Repeat("a", record.StringBytesMax+1): "longer than 32767 bytes",
		strings.Repeat("a{1000}", 26):                "more than 50000 elements",
	} {
		switch refused := CheckRegex(regex); {
		case (refused == nil) != (want == ""):
			t.Errorf("%.30s: %+v, want %q", regex, refused, want)
		case refused != nil && (refused.Code != errcode.InvalidRegularExpression || !strings.Contains(refused.Message, want)):
			t.Errorf("%.30s: %+v, want %q", regex, refused, want)
		}
	}
}
