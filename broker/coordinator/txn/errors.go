package txn

import "errors"

// errCorruptRecord means that a record cannot be decoded.
var errCorruptRecord = errors.New("txn: corrupt record")
