// Package dial connects to hosts by name, so that a slow or silent name server only delays a connection.
//
// A look-up runs apart from the dials that wait for it, and its result is kept. A caller with a short deadline therefore
// succeeds with a later attempt, however long the look-up takes. Every dial asks the name server again, so a host that
// has moved is found at once. Only while that answer is late, or if the look-up fails, do the last known addresses serve.
//
// Every layer may import the package.
package dial
