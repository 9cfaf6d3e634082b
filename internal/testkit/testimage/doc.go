// Package testimage builds the metadata of a small cluster from commands, for tests of decisions that read an image.
package testimage
