package replica

import (
	"strings"
	"testing"
)

func TestTheTopicTableKeepsANewerTopicOfTheSameName(t *testing.T) {
	var table topicTable
	old, newer := &Topic{Name: "t", ID: [16]byte{1}}, &Topic{Name: "t", ID: [16]byte{2}}
	table.add(old)
	table.add(newer)
	table.remove(old)
	if table.byName("t") != newer || table.byID(newer.ID) != newer || table.byID(old.ID) != nil || len(table.all()) != 1 {
		t.Errorf("the table has %v", table.all())
	}
	if table.remove(newer); table.byBytes([]byte("t")) != nil || table.byBytes(nil) != nil || len(table.all()) != 0 {
		t.Errorf("the table still has %v", table.all())
	}
}

func TestLookingUpATopicAllocatesNothing(t *testing.T) {
	var table topicTable
	topic := &Topic{Name: strings.Repeat("t", 249), ID: [16]byte{1}}
	table.add(topic)
	name := []byte(topic.Name)
	n := testing.AllocsPerRun(100, func() {
		if table.byBytes(name) != topic || table.byID(topic.ID) != topic {
			t.Error("the topic was not found")
		}
	})
	if n != 0 {
		t.Errorf("%v allocations", n)
	}
}
