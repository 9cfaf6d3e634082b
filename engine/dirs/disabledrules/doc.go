// Package disabledrules lists rules of several data directories that a build with -tags broken can disable, one at a
// time, to prove that the simulation of whole clusters detects it. In every other build they are constants, and the code
// that would break the rule is not compiled in.
package disabledrules
