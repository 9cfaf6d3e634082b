// Package pattern compiles the regular expressions with which clients select topics and transactional ids. It limits
// their size, because a short expression with repetitions can take seconds to compile.
package pattern
