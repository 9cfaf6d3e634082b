// Package window names the steps of the engine that a crash may interrupt. docs/internals/storage-format.md says what each
// leaves behind. The engine announces each step, so that a simulation can cut the power there.
package window
