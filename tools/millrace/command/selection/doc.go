// Package selection resolves what a command line selects: topics by pattern, and offsets by time, position or distance.
package selection
