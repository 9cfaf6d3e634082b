// Package keptload makes the brokers of a chaos run keep their WAL files. It has the settings that let that happen at a low rate,
// with eras of seconds, and a load of large batches that retention and topic deletion remove again. So the batches that the run
// verifies lie in kept files between dead ones, and are moved out.
package keptload
