package security

import (
	"strings"
	"testing"
)

func TestThrottledClientsAreReadFromTheMetrics(t *testing.T) {
	all, err := readThrottled("n", strings.NewReader(`# TYPE millrace_throttled_client_seconds gauge
millrace_throttled{quota="produce"} 1
millrace_throttled_client_seconds{quota="produce",user="a \"b\"\\",client_id="x} 1\n",ip=""} 2.5
`))
	if err != nil || len(all) != 1 || all[0].seconds != 2.5 || all[0].labels["user"] != `a "b"\` || all[0].labels["client_id"] != "x} 1\n" || all[0].labels["ip"] != "" {
		t.Errorf("%+v, %v", all, err)
	}
}
