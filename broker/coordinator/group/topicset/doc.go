// Package topicset keeps the union of the subscriptions of a group. It counts the subscribers of each name, so that a member joins and
// leaves at the cost of its own subscription, whatever the other members subscribe to.
//
// A Set is not safe for concurrent use.
package topicset
