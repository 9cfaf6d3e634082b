// Package disabledrules has the switches of the negative controls. Each switch makes the product violate one rule, so that a
// test can prove that it detects the violation.
//
// The product's files have only the switches for durability and replication: the log and its recovery, kept files, data
// directories, healing, the ISR, elections, hand-overs and the metadata's journal. Such a switch should only skip a check. In a
// normal build it is the constant false (rules.go), and the code behind it is not compiled. With -tags broken it is a variable
// (rules_broken.go).
//
// All other switches, such as those of balancing, groups, authorization, mirrors, tiered storage and overload, are declared and
// read in controls.patch. So is all code that only a control runs. tools/dev/patched.sh lays that patch over the tree for one
// go command, and the tests with the tag broken need it to compile.
//
// A test sets a switch with Disable. A process sets those that the variable MILLRACE_BROKEN lists, separated by commas, which
// lets tools/test/chaos -expect-violation test whole brokers.
//
// The package imports nothing of this module, and every layer may import it.
package disabledrules
