// Package connect reaches a broker for the commands: the flags and files of a Kafka client, the socket of a broker on this
// machine, and the admin address. It also turns the refusals of brokers into words.
package connect
