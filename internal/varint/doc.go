// Package varint reads what encoding/binary's AppendVarint and AppendUvarint wrote, and plain bytes between them. The
// messages of the cluster port and the commands of the metadata log consist of these.
package varint
