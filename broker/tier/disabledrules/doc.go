// Package disabledrules has switches that break single rules of tiered storage, in builds with -tags broken. They prove that
// the simulation of whole clusters detects each violation. In all other builds they are constants, and the code behind them
// is not compiled. See also broker/replica/disabledrules.
package disabledrules
