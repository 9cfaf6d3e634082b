package txn

import "errors"

// Kafka's error codes in the coordinator's answers (Errors.java).
const (
	errNone                      int16 = 0
	errCoordinatorLoadInProgress int16 = 14
	errNotCoordinator            int16 = 16
	errInvalidRequest            int16 = 42
	errInvalidProducerEpoch      int16 = 47
	errInvalidTxnState           int16 = 48
	errInvalidProducerIDMapping  int16 = 49
	errInvalidTransactionTimeout int16 = 50
	errConcurrentTransactions    int16 = 51
	errCoordinatorFenced         int16 = 52
	errProducerFenced            int16 = 90
	errTransactionalIDNotFound   int16 = 105
	errTransactionAbortable      int16 = 120
)

// errCorruptRecord means that a record cannot be decoded.
var errCorruptRecord = errors.New("txn: corrupt record")
