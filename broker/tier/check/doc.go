// Package check tests a store for an operator: whether it does what tiered storage needs, and whether the objects of a
// partition are all there. It changes nothing but one object of its own below checks/. All functions block.
package check
