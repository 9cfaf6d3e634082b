// Package view is the cluster's metadata as the handlers of one broker see it. It proposes changes and waits until this
// broker has applied them, lets requests wait that are faster than the metadata, and chooses the addresses that clients get.
package view
