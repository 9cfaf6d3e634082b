// Package dirs holds the data directories of a node. An engine.Engine is one directory, and a partition keeps its
// *engine.Log. Code that creates, finds or drops logs does so through Dirs, and does not know in which directory they are.
package dirs
