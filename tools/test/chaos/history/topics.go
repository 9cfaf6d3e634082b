package history

import (
	"maps"
	"slices"
	"strings"
)

// topics has the topics whose creation or deletion was acknowledged last. A topic with an unanswered request is in neither set.
type topics struct{ created, deleted map[string]bool }

// topic checks an event about the existence of topics.
func (c *Checker) topic(e *Event) {
	switch e.Kind {
	case Created:
		c.topics.created[e.Text] = true
	case Deleting:
		delete(c.topics.created, e.Text)
	case Deleted:
		c.topics.deleted[e.Text] = true
	case Topics:
		c.counts.TopicLists++
		listed := strings.Fields(e.Text)
		for _, name := range slices.Sorted(maps.Keys(c.topics.created)) {
			if !slices.Contains(listed, name) {
				c.broke(LostTopic, Where{}, 0, "the creation of %s was acknowledged, and the topic is missing at %v", name, e.At)
			}
		}
		for _, name := range listed {
			if c.topics.deleted[name] {
				c.broke(RevivedTopic, Where{}, 0, "the deletion of %s was acknowledged, and the topic exists at %v", name, e.At)
			}
		}
	}
}
