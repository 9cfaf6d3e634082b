package audit

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"millrace/broker/config"
	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/mirrorapi"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// addSetting adds a setting under an operation, such as "set". Its value appears only if it cannot be a secret.
func (f Fields) addSetting(operation, name string, value *string) {
	settings, _ := f[operation].(map[string]*string)
	if settings == nil {
		settings = map[string]*string{}
		f[operation] = settings
	}
	name, shown := config.Public(name, orElse(value, ""))
	if value != nil {
		value = new(clip(shown))
	}
	settings[clip(name)] = value
}

// configResource returns the name in the trail of a resource that has settings.
func configResource(kind kmsg.ConfigResourceType, name string) string {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return topic(name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return group(name)
	case kmsg.ConfigResourceTypeBroker:
		if name == "" {
			return Cluster
		}
		return "Broker:" + name
	case kmsg.ConfigResourceTypeBrokerLogger:
		return "BrokerLogger:" + name
	case kmsg.ConfigResourceTypeClientMetrics:
		return "ClientMetrics:" + name
	default:
		return kind.String() + ":" + name
	}
}

func configsToReplace(_ Names, q *kmsg.AlterConfigsRequest) (items []Item) {
	for _, r := range q.Resources {
		resource, detail := configResource(r.ResourceType, r.ResourceName), Fields{}
		for _, c := range r.Configs {
			detail.addSetting("set", c.Name, c.Value)
		}
		items = append(items, keyed(resource, resource, detail))
	}
	return items
}

func configsReplaced(r *kmsg.AlterConfigsResponse, o *outcomes) {
	for _, one := range r.Resources {
		o.add(configResource(one.ResourceType, one.ResourceName), one.ErrorCode)
	}
}

func configsToAlter(_ Names, q *kmsg.IncrementalAlterConfigsRequest) (items []Item) {
	for _, r := range q.Resources {
		resource, detail := configResource(r.ResourceType, r.ResourceName), Fields{}
		for _, c := range r.Configs {
			if c.Op == kmsg.IncrementalAlterConfigOpDelete {
				c.Value = nil
			}
			detail.addSetting(strings.ToLower(c.Op.String()), c.Name, c.Value)
		}
		items = append(items, keyed(resource, resource, detail))
	}
	return items
}

func configsAltered(r *kmsg.IncrementalAlterConfigsResponse, o *outcomes) {
	for _, one := range r.Resources {
		o.add(configResource(one.ResourceType, one.ResourceName), one.ErrorCode)
	}
}

func quotasToAlter(_ Names, q *kmsg.AlterClientQuotasRequest) (items []Item) {
	for i, e := range q.Entries {
		var parts []string
		for _, part := range e.Entity {
			parts = append(parts, part.Type+"="+orElse(part.Name, "<default>"))
		}
		limits := map[string]any{}
		for _, op := range e.Ops {
			switch key := clip(op.Key); {
			case op.Remove:
				limits[key] = nil
			case math.IsNaN(op.Value), math.IsInf(op.Value, 0): // JSON has no such numbers
				limits[key] = strconv.FormatFloat(op.Value, 'g', -1, 64)
			default:
				limits[key] = op.Value
			}
		}
		items = append(items, keyed(i, "Quota:"+strings.Join(parts, ","), Fields{"set": limits}))
	}
	return items
}

func quotasAltered(r *kmsg.AlterClientQuotasResponse, o *outcomes) {
	for i, e := range r.Entries {
		o.add(i, e.ErrorCode)
	}
}

func featuresToUpdate(_ Names, q *kmsg.UpdateFeaturesRequest) (items []Item) {
	for _, u := range q.FeatureUpdates {
		items = append(items, keyed(u.Feature, "Feature:"+u.Feature, Fields{"version": u.MaxVersionLevel}))
	}
	return items
}

func featuresUpdated(r *kmsg.UpdateFeaturesResponse, o *outcomes) {
	o.whole(r.ErrorCode)
	for _, one := range r.Results {
		o.add(one.Feature, one.ErrorCode)
	}
}

func brokerToUnregister(_ Names, q *kmsg.UnregisterBrokerRequest) []Item {
	return []Item{NewItem(broker(q.BrokerID), nil)}
}

// changesMirror reports whether a DescribeCluster request carries a command for mirrors. mirrorToChange then finds out
// whether that changes anything, because decoding it may take long.
func changesMirror(q *kmsg.DescribeClusterRequest) bool { return mirrorapi.Carries(q) }

// mirrorToChange leaves out the login at the source, and tests for the commands in the order in which they take precedence.
func mirrorToChange(_ Names, q *kmsg.DescribeClusterRequest) []Item {
	var detail Fields
	r := mirrorapi.RequestIn(q)
	switch s := r.Start; {
	case s != nil && !s.DryRun:
		from := slices.Clone(s.From)
		for i, address := range from {
			from[i] = address[strings.LastIndex(address, "@")+1:] // a URL with a password is a common mistake
		}
		detail = Fields{
			"command": "start", "from": from, "new_login": s.Login != nil, "topics": s.Topics, "forward": s.Forward, "access": s.Access,
			"since_ms": s.SinceMillis, "max_rate": s.MaxRate, "accept_loss": s.AcceptLoss,
		}
	case s != nil, r.Status != nil, r.Promote != nil && r.Promote.DryRun:
		return nil
	case r.Promote != nil:
		detail = Fields{"command": "promote", "topics": r.Promote.Topics, "accept_loss": r.Promote.AcceptLoss}
	case r.Stop != nil:
		detail = Fields{"command": "stop"}
	default:
		return nil
	}
	return []Item{NewItem("Mirror:"+r.Mirror, detail)}
}

// mirrorChanged takes a command with an error for one that may have taken effect, because each has several steps. The
// error's text stays out: it may quote the login.
func mirrorChanged(r *kmsg.DescribeClusterResponse, o *outcomes) {
	switch out := mirrorapi.ResponseIn(r); {
	case out.Denied:
		o.whole(errcode.ClusterAuthorizationFailed)
	case out.Error != "":
		o.items[0].Error = "the command ended with an error"
	default:
		o.whole(r.ErrorCode)
	}
}
