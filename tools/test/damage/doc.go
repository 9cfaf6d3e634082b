// Package damage tests what damaged files cost the users of real brokers. It has only tests, which `make damage-test` runs.
//
// A cell of the matrix is one fault at one site, which is a field or a block of a kind of file. A column says which replicas get
// the fault, and whether they run. A trial clones a filled cluster, damages it, does what the brokers' messages tell an operator
// to do, and reads everything from every replica. Cells in the files of a partition share a trial, with one partition each.
//
// The judge knows what was produced, and which batches the fault has hit. Of the brokers it knows only what clients and commands show.
package damage
