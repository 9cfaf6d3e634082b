// Package topics makes the topics of a mirror follow those of its source: it creates them, adds partitions, and copies their
// settings. It never deletes a topic, and leaves the ordinary and the switched ones alone.
package topics
