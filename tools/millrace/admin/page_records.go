package admin

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"millrace/tools/millrace/internal/records"
	"millrace/tools/millrace/internal/schemas"
	"millrace/tools/millrace/units"
)

// Hidden is the reason why an address serves no records. The page explains each one, and says how to get the records.
type Hidden string

// The reasons.
const (
	HiddenOff     Hidden = "off"     // the broker was started without --admin-records
	HiddenSecured Hidden = "secured" // Kafka clients need TLS, authentication or ACLs
	hiddenRemote  Hidden = "remote"  // the request is not from a browser on this machine
	hiddenSocket  Hidden = "socket"  // admin.sock never serves records, because a proxy may be in front of it
)

// recordsAccess has a reader, or the reason why there is none.
type recordsAccess struct {
	reader *records.Reader
	hidden Hidden
}

// ServeRecords makes an admin address that is not protected serve records to browsers on this machine. It must be called before Attach.
func (s *Server) ServeRecords(r *records.Reader) { s.records.Store(&recordsAccess{reader: r}) }

// HideRecords sets why the admin address serves no records. It must be called before Attach.
func (s *Server) HideRecords(why Hidden) { s.records.Store(&recordsAccess{hidden: why}) }

// addressRecords is /page/records on an admin address that is not protected.
func (s *Server) addressRecords(r *http.Request) (any, error) {
	if _, err := s.running(); err != nil {
		return nil, err
	}
	access := s.records.Load()
	switch {
	case access.reader == nil:
		return hiddenData{access.hidden}, nil
	case !isLocal(r):
		return hiddenData{hiddenRemote}, nil
	default:
		return pageRecords(r.Context(), access.reader, r.URL.Query())
	}
}

// hiddenData takes the place of a page of records. It is no refusal, because every view of a topic asks, and the audit trail
// would be full of denials.
type hiddenData struct {
	Hidden Hidden `json:"hidden"`
}

// proxyHeaders begin the names of the headers that proxies add, in lower case.
var proxyHeaders = []string{"forwarded", "via", "x-forwarded-", "x-real-ip", "x-original-", "x-envoy-", "x-client-ip", "true-client-ip", "cf-connecting-ip"}

// isLocal reports whether a request comes from this machine, is addressed to it, and shows no sign of a proxy or of another site's
// page. A proxy can hide all its signs, so this is only the second guard after --admin-records.
func isLocal(r *http.Request) bool {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || !peer.Addr().IsLoopback() {
		return false
	}
	if host, err := netip.ParseAddr(hostName(r.Host)); hostName(r.Host) != "localhost" && (err != nil || !host.IsLoopback()) {
		return false
	}
	for name := range r.Header {
		if slices.ContainsFunc(proxyHeaders, func(prefix string) bool { return strings.HasPrefix(strings.ToLower(name), prefix) }) {
			return false
		}
	}
	return r.ProtoAtLeast(1, 1) && slices.Contains([]string{"", "same-origin", "none"}, r.Header.Get("Sec-Fetch-Site")) // nginx forwards with HTTP/1.0
}

func pageRecords(ctx context.Context, reader *records.Reader, query url.Values) (any, error) {
	q, err := recordsQuery(query)
	if err != nil {
		return nil, badRequest{err}
	}
	return reader.Read(ctx, q)
}

// defaultRecordRows fit on a screen.
const defaultRecordRows = 20

// recordsQuery reads the parameters of /page/records.
func recordsQuery(query url.Values) (q records.Query, err error) {
	q = records.Query{Topic: query.Get("topic"), Uncommitted: query.Has("uncommitted"), Whole: query.Has("whole"), ByOffset: query.Has("by_offset")}
	search := newSearch(query.Get("q"))
	q.Keep = recordFilter(search, query.Has("key"), query.Get("letters"))
	if query.Has("key") {
		q.KeepDecoded = []schemas.Part{schemas.Key}
	} else if search != nil {
		q.KeepDecoded, q.Find = []schemas.Part{schemas.Key, schemas.Value}, search.index
	}
	if q.Rows, err = number(query, "rows", defaultRecordRows); err != nil || q.Rows < 1 || q.Rows > records.RowsMax {
		return q, fmt.Errorf("rows takes a number from 1 to %d", records.RowsMax)
	}
	if q.First, q.Count, err = partitionRange(query.Get("partition")); err != nil {
		return q, err
	}
	if query.Has("pin") {
		if err := q.Pin.UnmarshalText([]byte(query.Get("pin"))); err != nil {
			return q, fmt.Errorf("pin: %w", err)
		}
	}
	positions := 0
	for name, cursor := range map[string]*records.Cursor{"before": &q.Before, "after": &q.After, "since": &q.Since} {
		if query.Has(name) {
			positions++
			if err := cursor.UnmarshalText([]byte(query.Get(name))); err != nil {
				return q, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	for name, value := range map[string]**int64{"from": &q.Offset, "back": &q.Back, "time": &q.Time} {
		if query.Has(name) {
			positions++
			n, err := strconv.ParseUint(query.Get(name), 10, 63)
			if err != nil {
				return q, fmt.Errorf("an offset or a timestamp is a number from 0 to %d, and %.50q is not", math.MaxInt64, query.Get(name))
			}
			*value = new(int64(n))
		}
	}
	if query.Has("at") {
		positions++
		if q.Time, err = typedTime(query.Get("at"), query.Get("zone")); err != nil {
			return q, err
		}
	}
	if positions > 1 {
		return q, errors.New("before, after, since, from, back, time and at exclude each other")
	}
	return q, nil
}

// typedTime reads a time in the forms of millrace consume --from. zone is the browser's; this machine's takes the place of one that it lacks.
func typedTime(text, zone string) (*int64, error) {
	now := time.Now()
	if location, err := time.LoadLocation(zone); err == nil {
		now = now.In(location)
	}
	t, _, err := units.Time(text, now)
	if errors.Is(err, units.ErrNotATime) {
		err = fmt.Errorf("%.50q is no offset and no time: write start, end, 1200, -10, 2026-01-31 12:00 UTC, @1769860800000, or an age such as 1h30m", text)
	}
	return new(max(t.UnixMilli(), 0)), err
}

// partitionRange reads "3" or "500-999". An empty text means all partitions.
func partitionRange(text string) (first, count int, err error) {
	if text == "" {
		return 0, 0, nil
	}
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	low, lowErr := strconv.ParseUint(from, 10, 31)
	high, highErr := strconv.ParseUint(to, 10, 31)
	if lowErr != nil || highErr != nil || high < low || high-low >= records.PartitionsMax {
		return 0, 0, fmt.Errorf("partition takes a number, or a range of at most %d such as 0-9", records.PartitionsMax)
	}
	return int(low), int(high-low) + 1, nil
}
