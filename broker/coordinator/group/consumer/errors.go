package consumer

import "fmt"

// Refusal is an error for a member.
type Refusal struct {
	Code    int16
	Message string
}

func refuse(code int16, format string, args ...any) *Refusal {
	return &Refusal{code, fmt.Sprintf(format, args...)}
}
