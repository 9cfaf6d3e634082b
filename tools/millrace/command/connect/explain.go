package connect

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Each calls f for every name and joins the errors, each with its name.
func Each(names []string, f func(string) error) error {
	var all []error
	for _, name := range names {
		if err := f(name); err != nil {
			if !strings.HasPrefix(err.Error(), name) {
				err = fmt.Errorf("%s: %w", name, err)
			}
			all = append(all, err)
		}
	}
	return errors.Join(all...)
}

// explained is an error of the protocol in the broker's own words: they say more than the general ones, which can even mislead.
type explained struct {
	code  *kerr.Error
	words string
}

func (e *explained) Error() string { return e.code.Message + ": " + e.words }

func (e *explained) Unwrap() error { return e.code }

// Explain gives an error the broker's own words, if it said any.
func Explain(err error, words string) error {
	code, ok := errors.AsType[*kerr.Error](err)
	if ok && code == kerr.UnknownTopicOrPartition && (words == "" || words == code.Description) {
		words = "there is no such topic or partition"
	}
	if !ok || words == "" {
		return err
	}
	return &explained{code, words}
}

// PartitionErrors joins what went wrong, each with its partition.
func PartitionErrors[R any](results []R, read func(R) (string, int32, error)) error {
	var all []error
	for _, r := range results {
		if topic, partition, err := read(r); err != nil {
			all = append(all, fmt.Errorf("%s:%d: %w", topic, partition, err))
		}
	}
	return errors.Join(all...)
}

// FirstReason is what the first broker said, or what was wrong with it, of a request that went to several.
func FirstReason(err error) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		return shards.Errs[0].Err
	}
	return err
}

// RefusedBecause is an error of the protocol with the broker's words; nil for code 0.
func RefusedBecause(code int16, words *string) error {
	if words == nil {
		words = new(string)
	}
	return Explain(kerr.ErrorForCode(code), *words)
}
