package share

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"millrace/broker/coordinator/group/record"
)

// dealt hands out the partitions of each topic one by one, for all members at once. It also returns the hash that the log must have.
func dealt(cluster map[string]int32, subscriptions map[string][]string) (map[string]map[string][]int32, int64) {
	all, sum, turn := map[string]map[string][]int32{}, fnv.New64a(), 0
	for id := range subscriptions {
		all[id] = map[string][]int32{}
	}
	for _, name := range slices.Sorted(maps.Keys(cluster)) {
		members := slices.DeleteFunc(slices.Sorted(maps.Keys(subscriptions)), func(id string) bool { return !slices.Contains(subscriptions[id], name) })
		if len(members) == 0 {
			continue
		}
		id, partitions := topicID(name), int(cluster[name])
		sum.Write(binary.BigEndian.AppendUint32(append([]byte(name), id[:]...), uint32(partitions)))
		for n := range max(partitions, len(members)) {
			to := all[members[(turn+n)%len(members)]]
			to[name] = append(to[name], int32(n%partitions))
		}
		turn += partitions
	}
	return all, int64(sum.Sum64())
}

func TestEachMemberComputesItsPartOfOneAssignment(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	names := []string{"a", "b", "c", "d", "e"}
	g, cluster, subscriptions := New("g"), &topics{1, map[string]int32{}}, map[string][]string{}
	for range 250 {
		switch id, name := fmt.Sprint(rng.IntN(200)), names[rng.IntN(len(names))]; rng.IntN(10) {
		case 0:
			cluster.version++
			if cluster.of[name] = rng.Int32N(150); rng.IntN(4) == 0 || cluster.of[name] == 0 {
				delete(cluster.of, name)
			}
		case 1, 2:
			g.setMember(id, nil)
			delete(subscriptions, id)
		default:
			subscriptions[id] = slices.DeleteFunc(slices.Clone(names), func(string) bool { return rng.IntN(3) == 0 })
			g.setMember(id, &record.ShareMember{Topics: subscriptions[id]})
		}
		want, hash := dealt(cluster.of, subscriptions)
		if have := g.hash(cluster); have != hash {
			t.Fatalf("hash %x, want %x", have, hash)
		}
		for id, m := range g.members {
			have := map[string][]int32{}
			g.assigned(cluster, m, func(topic string, _ record.TopicID, partitions []int32) { have[topic] = partitions })
			if !reflect.DeepEqual(have, want[id]) {
				t.Fatalf("member %s has %v, want %v", id, have, want[id])
			}
		}
	}
}
