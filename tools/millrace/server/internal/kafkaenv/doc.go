// Package kafkaenv translates the environment of a container that was written for Apache's, Confluent's or Bitnami's image of Kafka
// into settings. It does what the start scripts of these images do, and leaves the judgement of the settings to package config.
package kafkaenv
