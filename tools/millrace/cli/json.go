package cli

import (
	"encoding/json"
	"io"

	"millrace/internal/printable"
)

// WriteJSON prints a value as JSON.
func WriteJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(printable.Exact(w))
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}
