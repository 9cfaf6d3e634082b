package main

import (
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

func TestReportShowsFailuresAndWhatWasLeftOut(t *testing.T) {
	const events = `{"ImportPath":"c","Action":"build-output","Output":"c.go:1: syntax error\n"}
{"Action":"output","Package":"a","Test":"TestRoot","Output":"=== RUN   TestRoot\n"}
{"Action":"output","Package":"a","Test":"TestRoot","Output":"    a_test.go:9: SKIPPED: no root\n"}
{"Action":"skip","Package":"a","Test":"TestRoot"}
{"Action":"output","Package":"b","Test":"TestGood","Output":"    b_test.go:3: a detail\n"}
{"Action":"pass","Package":"b","Test":"TestGood"}
{"Action":"output","Package":"b","Test":"TestBad","Output":"    b_test.go:7: 1 is not 2\n"}
{"Action":"output","Package":"b","Test":"TestBad","Output":"--- FAIL: TestBad (0.00s)\n"}
{"Action":"fail","Package":"b","Test":"TestBad"}
{"Action":"output","Package":"a","Output":"PASS\n"}
{"Action":"output","Package":"a","Output":"ok  \ta\t0.1s\n"}
{"Action":"pass","Package":"a"}
{"Action":"output","Package":"b","Test":"TestHangs","Output":"panic: test timed out\n"}
{"Action":"output","Package":"b","Output":"FAIL\tb\t60s\n"}
{"Action":"fail","Package":"b"}
{"Action":"output","Package":"d","Output":"?   \td\t[no test files]\n"}
{"Action":"skip","Package":"d"}
no event
{"Action":"output","Package":"e","Test":"TestInterrupted","Output":"half way\n"}
`
	const want = "c.go:1: syntax error\nok  \ta\t0.1s\n    SKIPPED: no root\n" +
		"    b_test.go:7: 1 is not 2\n--- FAIL: TestBad (0.00s)\npanic: test timed out\nFAIL\tb\t60s\nno event\nhalf way\n"
	var got strings.Builder
	must.OK(t, report(strings.NewReader(events), &got))
	if got.String() != want {
		t.Errorf("the report is\n%s\nand not\n%s", &got, want)
	}
}
