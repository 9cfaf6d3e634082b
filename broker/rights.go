package broker

import (
	"fmt"
	"sync/atomic"

	"millrace/broker/acl"
	"millrace/broker/auth"
	"millrace/broker/config"
	"millrace/broker/errcode"
	"millrace/broker/logging"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// clusterName is the name of the only resource of type Cluster.
const clusterName = acl.ClusterName

// authorizer has the compiled ACLs.
type authorizer struct {
	// rules has the ACLs of the newest image. It is set before the first connection is accepted, and nil if no authorizer
	// is configured.
	rules atomic.Pointer[acl.Rules]
	// listed has the same ACLs for requests that list or delete them, also without an authorizer.
	listed atomic.Pointer[acl.Rules]
	image  *raft.Image // the newest image; used by the metadata's goroutine only

	refusals atomic.Int64
	logged   logging.Few
}

// follow applies the ACLs of an image. It runs before the image counts as applied, so the answer to a change of ACLs is
// sent when they are in use.
func (a *authorizer) follow(conf *config.Broker, img *raft.Image) {
	settings, on := conf.Authorizer()
	last, rules := a.image, a.listed.Load()
	a.image = img // even if the ACLs are the same, so that the old image can be freed
	switch {
	case last == nil:
		rules = acl.Compile(img.SortedACLs(), acl.Options{SuperUsers: settings.SuperUsers, AllowIfNone: settings.AllowIfNoACL})
	case last.SameACLs(img):
		return
	default:
		rules = rules.With(raft.ACLChanges(last, img))
	}
	a.listed.Store(rules)
	if on {
		a.rules.Store(rules)
	}
}

// warnLockedOut logs a warning if the settings refuse all requests of all clients, because that looks like a fault.
func (b *Broker) warnLockedOut() {
	settings, on := b.conf.Authorizer()
	if on && len(settings.SuperUsers) == 0 && !settings.AllowIfNoACL && b.authorizer.rules.Load().Len() == 0 {
		b.log.Warn("no client may do anything: there are no ACLs and no super.users; to add ACLs, run on this machine: millrace acl allow")
	}
}

// may reports whether the client of a request has a right on a resource. If not, it counts and logs a refusal. Without an
// authorizer all clients have all rights.
func (b *Broker) may(rc *requestContext, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	if b.holds(rc, op, kind, name) {
		return true
	}
	b.noteDenied(rc.Principal, rc.ClientHost, rc.Listener, op, kind, name)
	return false
}

// mayAll is like may for several resources. It reports whether the client has the right on all of them.
func (b *Broker) mayAll(rc *requestContext, op kmsg.ACLOperation, kind kmsg.ACLResourceType, names []string) bool {
	for _, name := range names {
		if !b.may(rc, op, kind, name) {
			return false
		}
	}
	return true
}

// holds is like may, but does not count or log a refusal. It is for filtering lists, and for requests that need only one
// of several rights.
func (b *Broker) holds(rc *requestContext, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	rules := b.authorizer.rules.Load()
	return rules == nil || rc.Root || rules.Allows(rc.client, op, kind, name)
}

// holdsSome reports whether the client has a right on at least one resource of a type.
func (b *Broker) holdsSome(rc *requestContext, op kmsg.ACLOperation, kind kmsg.ACLResourceType) bool {
	rules := b.authorizer.rules.Load()
	return rules == nil || rc.Root || rules.AllowsSome(rc.client, op, kind)
}

// authorizedOperations returns the client's rights on a resource, with a bit for each operation.
func (b *Broker) authorizedOperations(rc *requestContext, kind kmsg.ACLResourceType, name string) int32 {
	operations := acl.Supported(kind)
	if rules := b.authorizer.rules.Load(); rules != nil && !rc.Root {
		operations &= rules.Operations(rc.client, kind, name)
	}
	return int32(operations)
}

// clusterOperations is authorizedOperations for the cluster. It returns 0 if the client may not describe the cluster.
func (b *Broker) clusterOperations(rc *requestContext) int32 {
	if !b.holds(rc, toDescribe, theCluster, clusterName) {
		return 0
	}
	return b.authorizedOperations(rc, theCluster, clusterName)
}

// isSuper reports whether a principal is listed in super.users.
func (b *Broker) isSuper(p auth.Principal) bool {
	rules := b.authorizer.rules.Load()
	return rules != nil && rules.IsSuper(p.String())
}

// mayChangeUser reports whether the client may change the credentials of this user. Only super users may do that for a
// super user. Otherwise every client with the right to alter the cluster could become one.
func (b *Broker) mayChangeUser(rc *requestContext, user string) bool {
	if rc.Root || !b.isSuper(auth.User(user)) || b.isSuper(rc.Principal) {
		return true
	}
	b.noteDenied(rc.Principal, rc.ClientHost, rc.Listener, toAlter, kmsg.ACLResourceTypeUser, user)
	return false
}

// noteDenied counts a refusal and logs the missing right.
func (b *Broker) noteDenied(who auth.Principal, host, listener string, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) {
	b.authorizer.refusals.Add(1)
	resource := fmt.Sprintf("%v %.200s", kind, name)
	if b.authorizer.logged.Allow(b.now(), fmt.Sprint(who, op, resource)) {
		b.log.Warn("client refused by the ACLs", "principal", who, "host", host, "operation", op, "resource", resource, "listener", listener)
	}
}

// denied returns the error code for a missing right on a type of resource.
func denied(kind kmsg.ACLResourceType) int16 {
	switch kind {
	case aTopic:
		return errcode.TopicAuthorizationFailed
	case aGroup:
		return errcode.GroupAuthorizationFailed
	case aTransaction:
		return errcode.TransactionalIDAuthorizationFailed
	default:
		return errcode.ClusterAuthorizationFailed
	}
}

// errDenied returns the error for a missing right on a type of resource.
func errDenied(kind kmsg.ACLResourceType) *fault {
	return &fault{denied(kind), deniedText(denied(kind))}
}

// deniedText returns Kafka's message for a code of denied.
func deniedText(code int16) string {
	switch code {
	case errcode.TopicAuthorizationFailed:
		return "Topic authorization failed."
	case errcode.GroupAuthorizationFailed:
		return "Group authorization failed."
	case errcode.TransactionalIDAuthorizationFailed:
		return "Transactional Id authorization failed."
	default:
		return "Cluster authorization failed."
	}
}
