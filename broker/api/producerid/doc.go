// Package producerid allocates the ids of idempotent and transactional producers, from blocks that the metadata reserves.
package producerid
