package config

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
)

func gzipLevel(v value) error {
	if v.n != -1 && (v.n < 1 || v.n > 9) {
		return errors.New("value must be between 1 and 9 or equal to -1")
	}
	return nil
}

var throttledReplica = regexp.MustCompile(`^[0-9]{1,9}:[0-9]{1,9}$`)

// throttled is the rule for lists of throttled replicas, as kafka-reassign-partitions writes them: "*", or
// partition:broker pairs.
func throttled() Rule {
	return Rule{
		Text: "*, or partition:broker,...",
		check: func(v value) error {
			for _, e := range v.list {
				if (e != "*" || len(v.list) > 1) && !throttledReplica.MatchString(e) {
					return errors.New("must be the literal '*' or a list of partition:broker pairs")
				}
			}
			return nil
		},
	}
}

func addressOrOff() Rule {
	return Rule{
		Text: "host:port, or off",
		check: func(v value) error {
			if v.text == "" || v.text == "off" {
				return nil
			}
			_, port, err := net.SplitHostPort(v.text)
			if _, perr := strconv.ParseUint(port, 10, 16); err != nil || perr != nil {
				return errors.New("write host:port, or off")
			}
			return nil
		},
	}
}

func someDirectories() Rule {
	return Rule{
		Text: "one or more directories",
		check: func(v value) error {
			if len(splitList(v.text)) == 0 {
				return errors.New("value must not be empty")
			}
			return nil
		},
	}
}

func notEmpty() Rule {
	return Rule{
		Text: "not empty",
		check: func(v value) error {
			if len(splitList(v.text)) == 0 {
				return errors.New("value must not be empty")
			}
			return nil
		},
	}
}

func sizeOrZero(low int64) Rule {
	return Rule{
		Text: fmt.Sprintf("0, or [%d,...]", low),
		check: func(v value) error {
			if v.n != 0 && v.n < low {
				return fmt.Errorf("value must be 0 or at least %d", low)
			}
			return nil
		},
	}
}

// blocks is the rule for sizes that must be a multiple of the device's block size.
func blocks(low, high int64) Rule {
	const block = 4096
	r := between(low, high)
	return Rule{
		Text: r.Text + " in steps of 4096",
		check: func(v value) error {
			if v.n%block != 0 {
				return errors.New("value must be a multiple of 4096")
			}
			return r.check(v)
		},
	}
}

// sizeOrOff allows -1, which switches a feature off, and sizes from low on.
func sizeOrOff(low int64) Rule {
	return Rule{
		Text: fmt.Sprintf("-1, or [%d,...]", low),
		check: func(v value) error {
			if v.n != -1 && v.n < low {
				return fmt.Errorf("value must be -1 or at least %d", low)
			}
			return nil
		},
	}
}
