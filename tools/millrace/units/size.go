package units

import (
	"fmt"
	"slices"
	"strings"
)

// sizePrefixes are the prefixes of KiB, MiB and so on.
const sizePrefixes = "KMGTP"

// Size reads a number of bytes with an optional unit: 1048576, 64MiB, 1.5 GB, 512k. All units are powers of 1024, however
// they are spelled.
func Size(text string) (int64, error) {
	rest, err := tidy(text)
	if err != nil {
		return 0, err
	}
	m := term.FindStringSubmatch(strings.TrimPrefix(rest, "+"))
	if m == nil || m[0] != strings.TrimPrefix(rest, "+") {
		return 0, notASize(text)
	}
	name := strings.ToLower(m[2])
	if name == "" || name == "b" || name == "byte" || name == "bytes" {
		return count(m[1])
	}
	power := strings.IndexByte(strings.ToLower(sizePrefixes), name[0]) + 1
	switch {
	case strings.Contains(name, "bit") || strings.HasSuffix(name, "bps"):
		return 0, fmt.Errorf("%q may mean bits or bytes: write the number of bytes, such as 64MiB", text)
	case power == 0 || !slices.Contains([]string{"", "b", "i", "ib"}, name[1:]):
		return 0, notASize(text)
	}
	n, err := number(m[1])
	if err != nil {
		return 0, err
	}
	return scaled(n, 1<<(10*power), text)
}

// Rate reads a number of bytes per second: a Size, with or without "/s".
func Rate(text string) (int64, error) {
	return Size(strings.TrimSuffix(strings.TrimSpace(text), "/s"))
}

func notASize(text string) error {
	return fmt.Errorf("%q is not a size: write 67108864, 64MiB or 1.5GB", text)
}

// FormatSize rounds a number of bytes for people: 512 B, 1.5 GiB.
func FormatSize(bytes int64) string {
	if bytes < 1024 {
		return fmt.Sprintf("%d B", bytes)
	}
	n, i := float64(bytes)/1024, 0
	for ; n >= 1023.95 && i < len(sizePrefixes)-1; i++ {
		n /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", n, sizePrefixes[i])
}
