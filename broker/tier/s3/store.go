package s3

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"millrace/broker/tier/store"
)

// listingMax limits the response to a listing, which has at most 1000 keys of 1024 bytes.
const listingMax = 16 << 20

func (b *bucket) String() string { return b.url }

func (b *bucket) NeedsMD5() bool { return true }

func (b *bucket) Put(ctx context.Context, key string, body store.Body) error {
	return b.call(ctx, request{method: http.MethodPut, key: b.prefix + key, body: &body}, nil)
}

// get requests a range of an object, or all of it if byteRange is empty. It calls read with the position and length of what
// the server sends, and the object's size.
func (b *bucket) get(ctx context.Context, key, byteRange string, read func(r io.Reader, pos, length, size int64) error) error {
	return b.call(ctx, request{method: http.MethodGet, key: b.prefix + key, byteRange: byteRange}, func(resp *http.Response) error {
		body := store.Progress(ctx, resp.Body)
		if resp.StatusCode != http.StatusPartialContent {
			if resp.ContentLength < 0 {
				return errors.New("the response has no length")
			}
			return read(body, 0, resp.ContentLength, resp.ContentLength)
		}
		var first, last, size int64
		sent := resp.Header.Get("Content-Range")
		if _, err := fmt.Sscanf(sent, "bytes %d-%d/%d", &first, &last, &size); err != nil || last+1 < first {
			return fmt.Errorf("the response has the range %.60q", sent)
		}
		return read(body, first, last+1-first, size)
	})
}

var errOtherRange = errors.New("the server did not send the requested range: it must support range requests")

func (b *bucket) Get(ctx context.Context, key string, pos int64, p []byte) error {
	end := pos + int64(len(p))
	return b.get(ctx, key, fmt.Sprintf("bytes=%d-%d", pos, end-1), func(r io.Reader, at, length, size int64) error {
		switch {
		case size < end:
			return store.ErrShort
		case at != pos || length != int64(len(p)):
			return errOtherRange
		}
		_, err := io.ReadFull(r, p)
		return err
	})
}

func (b *bucket) Tail(ctx context.Context, key string, n int) (tail []byte, total int64, err error) {
	read := func(r io.Reader, at, length, size int64) error {
		if length != min(int64(n), size) || at+length != size {
			return errOtherRange
		}
		tail, total = make([]byte, length), size
		_, err := io.ReadFull(r, tail)
		return err
	}
	err = b.get(ctx, key, fmt.Sprintf("bytes=-%d", n), read)
	if errors.Is(err, store.ErrShort) { // some servers refuse a suffix that is longer than the object
		err = b.get(ctx, key, "", read)
	}
	return tail, total, err
}

// listing is the response of ListObjectsV2.
type listing struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	EncodingType          string
	IsTruncated           bool
	NextContinuationToken string
	Contents              []store.Info
}

// decode returns a listed key, and whether it begins with prefix. Keys are URL-encoded, because XML cannot hold all of them.
// Amazon writes a space as a plus sign, and some other servers leave plus signs as they are.
func (l *listing) decode(listed, prefix string) (string, bool) {
	if l.EncodingType == "url" {
		for _, unescape := range []func(string) (string, error){url.QueryUnescape, url.PathUnescape} {
			if key, err := unescape(listed); err == nil && strings.HasPrefix(key, prefix) {
				return key, true
			}
		}
	}
	return listed, strings.HasPrefix(listed, prefix)
}

func (b *bucket) List(ctx context.Context, prefix, token string) (page store.Page, err error) {
	prefix = b.prefix + prefix
	query := url.Values{"list-type": {"2"}, "prefix": {prefix}, "encoding-type": {"url"}}
	if token != "" {
		query.Set("continuation-token", token)
	}
	err = b.call(ctx, request{method: http.MethodGet, query: query}, func(resp *http.Response) error {
		var l listing
		if err := xml.NewDecoder(io.LimitReader(store.Progress(ctx, resp.Body), listingMax)).Decode(&l); err != nil {
			return fmt.Errorf("the response is no listing: %w", err)
		}
		if l.IsTruncated {
			if page.Next = l.NextContinuationToken; page.Next == "" || page.Next == token {
				return errors.New("the listing is incomplete, and has no token for its next page")
			}
		}
		for _, o := range l.Contents {
			switch key, ok := l.decode(o.Key, prefix); {
			case !ok: // without this key the listing might look empty
				return fmt.Errorf("the listing has the key %.200q, which is not below the prefix", o.Key)
			case !strings.HasSuffix(key, "/"): // consoles create such keys, to show folders
				page.Objects = append(page.Objects, store.Info{Key: key[len(b.prefix):], Size: o.Size})
			}
		}
		return nil
	})
	return page, err
}

func (b *bucket) Delete(ctx context.Context, key string) error {
	err := b.call(ctx, request{method: http.MethodDelete, key: b.prefix + key}, nil)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}
