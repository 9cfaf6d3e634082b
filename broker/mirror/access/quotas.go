package access

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"millrace/broker/mirror/link"
	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/mirrorapi"
	"millrace/broker/security/quota"
	"millrace/internal/logging"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// limit is one quota of one entity.
type limit struct {
	entity   []kmsg.AlterClientQuotasRequestEntryEntity
	resource string // the entity as text
	name     string
	value    float64
}

// limitsOf returns the quotas in a response by their keys. It leaves out those of unknown types of entities, and returns these types.
func limitsOf(resp *kmsg.DescribeClientQuotasResponse) (all map[string]limit, unknown []string, err error) {
	if resp.ErrorCode == errcode.ClusterAuthorizationFailed {
		return nil, nil, errors.New("the source denies DescribeConfigs on the cluster")
	}
	all = map[string]limit{}
	for _, entry := range resp.Entries {
		var l limit
		var e quota.Entity
		known := true
		for i := 0; i < len(entry.Entity) && known; i++ {
			part, name := entry.Entity[i], quota.Default
			if part.Name != nil {
				name = quota.Named(*part.Name)
			}
			if e, known = e.With(part.Type, name); !known {
				unknown = append(unknown, part.Type)
			}
			l.entity = append(l.entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part.Type, Name: part.Name})
		}
		for i := 0; i < len(entry.Values) && known; i++ {
			l.resource, l.name, l.value = e.Resource(), entry.Values[i].Key, entry.Values[i].Value
			all[keyOf(quotaKind, l.resource, l.name)] = l
		}
	}
	slices.Sort(unknown)
	return all, slices.Compact(unknown), errorOf(resp.ErrorCode, resp.ErrorMessage)
}

// readQuotas returns all quotas of the source, and a notice if it has some that this cluster cannot have.
func readQuotas(ctx context.Context, src link.Source) (all map[string]limit, notices []mirrorapi.Problem, err error) {
	resp, err := src.Any(ctx, kmsg.NewPtrDescribeClientQuotasRequest())
	if err != nil {
		return nil, nil, err
	}
	all, unknown, err := limitsOf(resp.(*kmsg.DescribeClientQuotasResponse))
	if len(unknown) > 0 {
		notices = []mirrorapi.Problem{{Notice: true, LeftBehind: true, Text: "Quotas for these types of entities are not copied: " + logging.List(unknown) + "."}}
	}
	return all, notices, err
}

// copyQuotas leaves a quota alone that was set here before the source had it.
func (r *round) copyQuotas(ctx context.Context) error {
	theirs, notices, err := readQuotas(ctx, r.src)
	if r.notices = append(r.notices, notices...); err != nil {
		return err
	}
	ours, _, err := limitsOf(r.Admin.DescribeClientQuotas(ctx, r.client, kmsg.NewPtrDescribeClientQuotasRequest()))
	if err != nil {
		return err
	}
	var set, remove []limit
	var keys, kept []string
	keep := map[string]bool{}
	for _, key := range slices.Sorted(maps.Keys(theirs)) {
		keep[key] = true
		if l, have := ours[key]; !have || r.copied(key) && l.value != theirs[key].value {
			set, keys = append(set, theirs[key]), append(keys, key)
		} else if l.value != theirs[key].value {
			kept = append(kept, l.name+" of "+l.resource)
		}
	}
	if slices.Sort(kept); len(kept) > 0 {
		r.notices = append(r.notices, mirrorapi.Problem{
			Notice: true, Text: "Quotas that were set here keep their values, which differ from the source's: " + logging.List(kept) + ".", Next: "Remove one here to let it follow the source.",
		})
	}
	for key, l := range ours {
		if !keep[key] && r.copied(key) {
			remove = append(remove, l)
		}
	}
	if err := r.remember(ctx, keys); err != nil {
		return err
	}
	if err := errors.Join(r.alterQuotas(ctx, set, false), r.alterQuotas(ctx, remove, true)); err != nil {
		return err
	}
	return r.forgetOthers(ctx, quotaKind, keep)
}

// alterQuotas sets or removes quotas. One that is not valid here becomes a notice, and does not hold back the others.
func (r *round) alterQuotas(ctx context.Context, list []limit, remove bool) error {
	for len(list) > 0 {
		// A request may name an entity once, and its quotas would fail together.
		req, named := kmsg.NewPtrAlterClientQuotasRequest(), map[string]bool{}
		var now, later []limit
		for _, l := range list {
			if named[l.resource] {
				later = append(later, l)
				continue
			}
			named[l.resource], now = true, append(now, l)
			req.Entries = append(req.Entries, kmsg.AlterClientQuotasRequestEntry{
				Entity: l.entity, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: l.name, Value: l.value, Remove: remove}},
			})
		}
		for i, result := range r.Admin.AlterClientQuotas(ctx, r.client, req).Entries {
			switch err := errorOf(result.ErrorCode, result.ErrorMessage); {
			case result.ErrorCode != errcode.InvalidRequest && err != nil:
				return err
			case err != nil && len(r.notices) < noticesMax:
				r.notices = append(r.notices, mirrorapi.Problem{Notice: true, Text: fmt.Sprintf("The quota %s of %s is not copied: %v", now[i].name, now[i].resource, err)})
			}
		}
		list = later
	}
	return nil
}

// noticesMax limits the notices of one round.
const noticesMax = 20
