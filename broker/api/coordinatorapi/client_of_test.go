package coordinatorapi

import (
	"strings"
	"testing"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/request"
)

func TestAClientIDFitsIntoARecordAsUTF8(t *testing.T) {
	got := clientOf(&request.Context{ClientID: strings.Repeat("\xff", record.StringBytesMax)}).ID
	if got != strings.Repeat("\uFFFD", record.StringBytesMax/3) {
		t.Errorf("the id has %d bytes, and ends with %q", len(got), got[len(got)-3:])
	}
}
