package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestPageMetricsSumUpTheGroupsThatLagMost(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	c := client(t, b)
	const groups, records = pageGroups + 5, 30
	produceN(t, c, "orders", 0, records)
	for g := range groups {
		commitOffset(t, c, fmt.Sprint("g", g), "orders", 0, int64(g))
	}
	for _, topic := range []string{"c", "b", "a"} {
		produceN(t, c, topic, 0, 3)
		commitOffset(t, c, "g0", topic, 0, 1)
	}
	want := []string{fmt.Sprint("millrace_page_groups ", groups), `millrace_page_group_lag{group="g0",topics="a, b, c, …"} 36`}
	for g := 1; g < pageGroups; g++ {
		want = append(want, fmt.Sprintf(`millrace_page_group_lag{group="g%d",topics="orders"} %d`, g, records-g))
	}
	var page strings.Builder
	b.WritePageMetrics(testContext(t), &page)
	got := slices.DeleteFunc(strings.Split(page.String(), "\n"), func(line string) bool { return !strings.Contains(line, "group") })
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
}

func TestGroupSampleAllocatesNothing(t *testing.T) {
	line := make([]byte, 0, 200)
	if n := testing.AllocsPerRun(100, func() { line = appendGroupSample(line[:0], "lag", "g", topicPlace{"t", 1000}, 1<<40) }); n > 0 {
		t.Errorf("%v allocations for %s", n, line)
	}
}
