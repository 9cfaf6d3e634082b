package audit

import (
	"millrace/broker/protocol/errcode"
	"millrace/broker/security/auth"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func aclDetail(pattern kmsg.ACLResourcePatternType, principal, host string, op kmsg.ACLOperation, permission kmsg.ACLPermissionType) Fields {
	return Fields{"pattern": pattern.String(), "principal": principal, "host": host, "operation": op.String(), "permission": permission.String()}
}

func aclsToCreate(_ Names, q *kmsg.CreateACLsRequest) (items []Item) {
	for i, c := range q.Creations {
		items = append(items, keyed(i, Resource(c.ResourceType, c.ResourceName), aclDetail(c.ResourcePatternType, c.Principal, c.Host, c.Operation, c.PermissionType)))
	}
	return items
}

func aclsCreated(r *kmsg.CreateACLsResponse, o *outcomes) {
	for i, one := range r.Results {
		o.add(i, one.ErrorCode)
	}
}

func aclsToDelete(_ Names, q *kmsg.DeleteACLsRequest) (items []Item) {
	for _, f := range q.Filters {
		detail := aclDetail(f.ResourcePatternType, orElse(f.Principal, Any), orElse(f.Host, Any), f.Operation, f.PermissionType)
		detail["filter"] = true
		items = append(items, NewItem(Resource(f.ResourceType, orElse(f.ResourceName, Any)), detail))
	}
	return items
}

// aclsDeleted replaces each filter by the ACLs that it has matched, if there are any.
func aclsDeleted(r *kmsg.DeleteACLsResponse, o *outcomes) {
	filters := o.items
	o.items = nil
	for i, one := range r.Results {
		if len(one.MatchingACLs) == 0 {
			o.items = append(o.items, filters[i].WithCode(one.ErrorCode))
		}
		for _, m := range one.MatchingACLs {
			detail := aclDetail(m.ResourcePatternType, m.Principal, m.Host, m.Operation, m.PermissionType)
			o.items = append(o.items, NewItem(Resource(m.ResourceType, m.ResourceName), detail).WithCode(m.ErrorCode))
		}
	}
}

// usersToAlter returns one item for each user, with the names of the mechanisms.
func usersToAlter(_ Names, q *kmsg.AlterUserSCRAMCredentialsRequest) (items []Item) {
	var users []string
	details := map[string]Fields{}
	add := func(user, operation string, mechanism int8) {
		if details[user] == nil {
			users, details[user] = append(users, user), Fields{}
		}
		list, _ := details[user][operation].([]string)
		details[user][operation] = append(list, auth.Scram(mechanism).String())
	}
	for _, d := range q.Deletions {
		add(d.Name, "delete", d.Mechanism)
	}
	for _, u := range q.Upsertions {
		add(u.Name, "set", u.Mechanism)
	}
	for _, user := range users {
		items = append(items, keyed(user, Resource(kmsg.ACLResourceTypeUser, user), details[user]))
	}
	return items
}

func usersAltered(r *kmsg.AlterUserSCRAMCredentialsResponse, o *outcomes) {
	for _, one := range r.Results {
		o.add(one.User, one.ErrorCode)
	}
}

func token(id string) string { return Resource(kmsg.ACLResourceTypeDelegationToken, id) }

func tokenToCreate(_ Names, q *kmsg.CreateDelegationTokenRequest) []Item {
	renewers := []string{}
	for _, r := range q.Renewers {
		renewers = append(renewers, clip(r.PrincipalType+":"+r.PrincipalName))
	}
	detail := Fields{"renewers": renewers}
	if owner := orElse(q.OwnerPrincipalName, ""); owner != "" {
		detail["owner"] = orElse(q.OwnerPrincipalType, "") + ":" + owner
	}
	return []Item{NewItem(token(""), detail)}
}

func tokenCreated(r *kmsg.CreateDelegationTokenResponse, o *outcomes) {
	if o.whole(r.ErrorCode); r.ErrorCode == errcode.None {
		o.items[0].Resource = token(r.TokenID)
		o.items[0].addDetail("expiry_ms", r.ExpiryTimestamp)
	}
}

func tokenToRenew(n Names, q *kmsg.RenewDelegationTokenRequest) []Item {
	return []Item{NewItem(token(n.Token(q.HMAC)), Fields{"period_ms": q.RenewTimeMillis})}
}

func tokenToExpire(n Names, q *kmsg.ExpireDelegationTokenRequest) []Item {
	return []Item{NewItem(token(n.Token(q.HMAC)), Fields{"period_ms": q.ExpiryPeriodMillis})}
}
