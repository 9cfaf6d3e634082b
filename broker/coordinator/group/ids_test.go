package group

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"millrace/broker/protocol/errcode"
)

func TestMemberIDsAreUTF8(t *testing.T) {
	w := newWorld(t)
	token := w.join("g", instance("K\xf6ln"))
	w.sleep(w.cfg.InitialRebalanceDelay)
	if id := w.joined(token).MemberID; id != "K\uFFFDln-1" {
		t.Errorf("a static member has the id %q", id)
	}
	if id := w.s.newMemberID("\xe4\xb0"); !utf8.ValidString(id) {
		t.Errorf("a member has the id %q", id)
	}
}

func TestAGroupIsFoundByBothFormsOfItsID(t *testing.T) {
	const latin, other, replaced = "K\xf6ln", "K\xe4ln", "K\uFFFDln"
	equal(t, "the partition", PartitionFor(latin, 50), PartitionFor(replaced, 50))
	w := newWorld(t)
	equal(t, "a new group", w.s.StoredID(latin), latin)
	w.commit(latin, "t", 0, 5)
	equal(t, "for Java's tools", w.reloaded().s.StoredID(replaced), latin)
	equal(t, "another group in Latin-1", w.s.StoredID(other), other)

	mirrored := newWorld(t)
	mirrored.commit(replaced, "t", 0, 5)
	equal(t, "for a client that was with Kafka", mirrored.s.StoredID(latin), replaced)

	if got, want := listedIDs([]string{"a\xff", other, latin, "g"}), []string{"a\uFFFD", other, latin, "g"}; !slices.Equal(got, want) {
		t.Errorf("listed %q, want %q", got, want)
	}
}

func TestAnInstanceIDMustFitIntoARecordAsUTF8(t *testing.T) {
	w := newWorld(t)
	w.wantJoin(w.join("g", instance(strings.Repeat("\xff", 11_000))), errcode.InvalidRequest)
}
