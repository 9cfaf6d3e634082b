package membership

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
)

// tokenSecretMark returns a short hash of this node's delegation.token.secret.key, or "" if it has none. Only other nodes
// get it, because a hash helps to guess a weak secret.
func (n *node) tokenSecretMark() *string {
	secret := n.o.Config.DelegationTokens().Secret
	if !secret.IsSet() {
		return new("")
	}
	h := hmac.New(sha256.New, []byte(secret.Reveal()))
	_, _ = h.Write([]byte(n.meta.Image().ClusterID))
	return new(hex.EncodeToString(h.Sum(nil)[:4]))
}

// numberTokenSecrets sets NodeStatus.TokenSecret from the answers of the nodes.
func numberTokenSecrets(nodes map[int32]*NodeStatus, answers map[int32]health) {
	marks := []string{""}
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		if mark := answers[id].TokenSecret; mark != nil {
			if !slices.Contains(marks, *mark) {
				marks = append(marks, *mark)
			}
			nodes[id].TokenSecret = new(slices.Index(marks, *mark))
		}
	}
}
