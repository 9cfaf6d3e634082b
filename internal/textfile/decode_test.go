package textfile

import "testing"

func TestOnlyAByteOrderMarkChangesTheEncoding(t *testing.T) {
	for _, c := range []struct {
		saved, want string
		valid       bool
	}{
		{"", "", true},
		{"ü\r\na\rb\n", "ü\na\nb\n", true},
		{"\ufeffü", "ü", true},
		{"\xff\xfe\xfc\x00\r\x00\n\x00", "ü\n", true},
		{"\xfe\xff\x00\xfc\xd8\x3d\xde\x00", "ü\U0001f600", true},
		{"\xfc", "\xfc", false},
		{"\ufeff\xfc", "\xfc", false},
		{"a\x00", "a\x00", false},
		{"\xff\xfe\x00\x00a\x00\x00\x00", "\x00a\x00", false}, // UTF-32
	} {
		if got := Decode([]byte(c.saved)); got != c.want || (Check(got) == nil) != c.valid {
			t.Errorf("%q: %q, %v", c.saved, got, Check(got))
		}
	}
}
