// Package topicname has the rules for the names of topics.
package topicname
