package bench

import (
	"fmt"
	"math/rand/v2"
)

// JSONEvents returns size bytes of JSON objects, one after the other, like the events of a web shop: the field names
// repeat, and ids and amounts are random. The last object may be cut off. The text is the same in every call.
func JSONEvents(size int) []byte {
	random := rand.New(rand.NewPCG(1, 1))
	one := func(of ...string) string { return of[random.IntN(len(of))] }
	var text []byte
	for at := int64(1_750_000_000_000); len(text) < size; at += random.Int64N(50) {
		text = fmt.Appendf(text, `{"id":"%016x","timestamp":%d,"type":%q,"user":{"id":%d,"country":%q,"device":%q},`+
			`"item":{"sku":"SKU-%05d","quantity":%d,"price":%.2f,"currency":"EUR"},"url":"https://shop.example/%s/%d"}`,
			random.Uint64(), at, one("page_view", "add_to_cart", "checkout", "search"), random.IntN(1_000_000),
			one("DE", "FR", "US", "JP", "BR"), one("android", "ios", "desktop"),
			random.IntN(20_000), 1+random.IntN(4), 200*random.Float64(), one("books", "garden", "toys"), random.IntN(5000))
	}
	return text[:size]
}
