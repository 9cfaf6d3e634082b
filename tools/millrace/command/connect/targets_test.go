package connect

import (
	"strings"
	"testing"

	"millrace/tools/millrace/cli"
)

func TestListsOfAddressesAsPeopleTypeThem(t *testing.T) {
	lists := map[string]string{
		"a:1, b":                      "a:1 b:9092",
		"a:1;b:2 c:3,":                "a:1 b:2 c:3",
		"SASL_SSL://a:1,kafka://b:2/": "a:1 b:2",
		"::1,[::1],[::1]:1,:2":        "[::1]:9092 [::1]:9092 [::1]:1 :2",
		"[a:1, b:2]":                  "",
		"'a:1'":                       "",
		`"SSL://a:1"`:                 "",
		"a:1 # production":            "",
		"a:1:b:2":                     "",
		" ,":                          "",
	}
	for list, want := range lists {
		got, err := brokerAddresses("-b", []string{list})
		if strings.Join(got, " ") != want || cli.IsUsage(err) != (want == "") {
			t.Errorf("%q: %q, %v", list, got, err)
		}
	}
}
