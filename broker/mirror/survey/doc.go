// Package survey looks at a source for the dry run of a mirror: how much there is to copy, and what would be in the way.
// It runs on a broker, so that it also proves that the brokers reach the source. It only reads, and keeps no state.
//
// A request that fails becomes a problem in the result, and the rest of the survey goes on.
package survey
