// Package disabledrules lists rules of mirrors that a build with -tags broken can disable, one at a time, to prove that the
// tests detect it. In every other build they are constants, and the code that would break the rule is not compiled in.
package disabledrules
