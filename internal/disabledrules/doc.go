// Package disabledrules has the switches of the negative controls. Each switch makes the product violate one rule, so that a
// test can prove that it detects the violation.
//
// In a normal build every switch is the constant false (rules.go), and the code behind it is not compiled. With -tags broken
// the switches are variables (rules_broken.go). A test sets one with Disable. A process sets those that the variable
// MILLRACE_BROKEN lists, separated by commas, which lets tools/test/chaos -expect-violation test whole brokers.
//
// A switch in a file of the product should only skip a check. Code that only a control runs belongs in controls.patch, which
// tools/dev/patched.sh lays over the tree for one go command.
//
// The package imports nothing of this module, and every layer may import it.
package disabledrules
