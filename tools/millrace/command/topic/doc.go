// Package topic has the commands of millrace topic.
package topic
