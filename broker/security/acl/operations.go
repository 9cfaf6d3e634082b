package acl

import "github.com/twmb/franz-go/pkg/kmsg"

// TwoPhaseCommit is an operation on transactional ids (KIP-939) that kmsg has no constant for.
const TwoPhaseCommit kmsg.ACLOperation = 15

// Operations is a set of operations, with the bits of the protocol's authorized_operations: bit n is operation n.
type Operations uint32

const everything = ^Operations(0)

// Of returns the set of some operations.
func Of(list ...kmsg.ACLOperation) (set Operations) {
	for _, op := range list {
		set |= 1 << uint8(op)
	}
	return set
}

// Has reports whether an operation is in the set.
func (o Operations) Has(op kmsg.ACLOperation) bool { return o&Of(op) != 0 }

// Supported returns the operations of a resource type.
func Supported(kind kmsg.ACLResourceType) Operations {
	switch kind {
	case kmsg.ACLResourceTypeTopic:
		return Of(kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationCreate, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter,
			kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs)
	case kmsg.ACLResourceTypeGroup:
		return Of(kmsg.ACLOperationRead, kmsg.ACLOperationDelete, kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs)
	case kmsg.ACLResourceTypeCluster:
		return Of(kmsg.ACLOperationCreate, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe, kmsg.ACLOperationClusterAction,
			kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationIdempotentWrite)
	case kmsg.ACLResourceTypeTransactionalId:
		return Of(kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe, TwoPhaseCommit)
	case kmsg.ACLResourceTypeDelegationToken:
		return Of(kmsg.ACLOperationDescribe)
	case kmsg.ACLResourceTypeUser:
		return Of(kmsg.ACLOperationCreateTokens, kmsg.ACLOperationDescribeTokens)
	default:
		return 0
	}
}

// covered returns the operations that an ACL allows or denies.
func covered(op kmsg.ACLOperation, permission kmsg.ACLPermissionType) Operations {
	switch {
	case op == kmsg.ACLOperationAll:
		return everything
	case permission != kmsg.ACLPermissionTypeAllow:
		return Of(op)
	}
	switch op {
	case kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter:
		return Of(op, kmsg.ACLOperationDescribe)
	case kmsg.ACLOperationAlterConfigs:
		return Of(op, kmsg.ACLOperationDescribeConfigs)
	default:
		return Of(op)
	}
}
