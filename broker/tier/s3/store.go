package s3

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"millrace/broker/tier/store"
)

func (b *bucket) String() string { return b.url }

func (b *bucket) NeedsMD5() bool { return true }

// Put does not sign the body, which would take another pass over it. The signature covers Content-MD5.
func (b *bucket) Put(ctx context.Context, key string, body store.Body) error {
	return b.call(ctx, key, func(c *s3.Client) error {
		content := &lentReader{r: body.Open()}
		in := &s3.PutObjectInput{Bucket: &b.name, Key: new(b.prefix + key), ContentLength: &body.Size}
		if body.Size > 0 {
			in.Body = content
		}
		if body.MD5 != nil {
			in.ContentMD5 = new(base64.StdEncoding.EncodeToString(body.MD5))
		}
		_, err := c.PutObject(ctx, in, s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware))
		if readErr := content.takeBack(); readErr != nil {
			return readErr
		}
		return err
	})
}

// lentReader keeps net/http from reading a body after the request has returned.
type lentReader struct {
	mu  sync.Mutex
	r   io.Reader // nil once it is taken back
	err error
}

func (l *lentReader) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.r == nil {
		return 0, io.EOF
	}
	n, err := l.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		l.err = err
	}
	return n, err
}

// takeBack ends the reading, and returns the reader's own error.
func (l *lentReader) takeBack() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.r = nil
	return l.err
}

// get requests a range of an object, or all of it if byteRange is nil. It calls read with the position and length of what
// the server sends, and the object's size.
func (b *bucket) get(ctx context.Context, key string, byteRange *string, read func(r io.Reader, pos, length, size int64) error) error {
	return b.call(ctx, key, func(c *s3.Client) error {
		out, err := c.GetObject(ctx, &s3.GetObjectInput{Bucket: &b.name, Key: new(b.prefix + key), Range: byteRange})
		if err != nil {
			return err
		}
		defer out.Body.Close()
		if out.ContentRange == nil {
			if out.ContentLength == nil {
				return errors.New("the response has no length")
			}
			return read(out.Body, 0, *out.ContentLength, *out.ContentLength)
		}
		var first, last, size int64
		if _, err := fmt.Sscanf(*out.ContentRange, "bytes %d-%d/%d", &first, &last, &size); err != nil || last+1 < first {
			return fmt.Errorf("the response has the range %.60q", *out.ContentRange)
		}
		return read(out.Body, first, last+1-first, size)
	})
}

var errOtherRange = errors.New("the server did not send the requested range")

func (b *bucket) Get(ctx context.Context, key string, pos int64, p []byte) error {
	end := pos + int64(len(p))
	return b.get(ctx, key, new(fmt.Sprintf("bytes=%d-%d", pos, end-1)), func(r io.Reader, at, length, size int64) error {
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
	err = b.get(ctx, key, new(fmt.Sprintf("bytes=-%d", n)), read)
	if errors.Is(err, store.ErrShort) { // some servers refuse a suffix that is longer than the object
		err = b.get(ctx, key, nil, read)
	}
	return tail, total, err
}

func (b *bucket) List(ctx context.Context, prefix, token string) (page store.Page, err error) {
	err = b.call(ctx, prefix, func(c *s3.Client) error {
		in := &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: new(b.prefix + prefix)}
		if token != "" {
			in.ContinuationToken = &token
		}
		out, err := c.ListObjectsV2(ctx, in)
		if err != nil {
			return err
		}
		if aws.ToBool(out.IsTruncated) {
			if page.Next = aws.ToString(out.NextContinuationToken); page.Next == "" || page.Next == token {
				return errors.New("the listing is incomplete, and has no token for its next page")
			}
		}
		for _, o := range out.Contents {
			// Consoles create keys that end with a slash, to show folders.
			if key := aws.ToString(o.Key); strings.HasPrefix(key, *in.Prefix) && !strings.HasSuffix(key, "/") {
				page.Objects = append(page.Objects, store.Info{Key: key[len(b.prefix):], Size: aws.ToInt64(o.Size)})
			}
		}
		return nil
	})
	return page, err
}

func (b *bucket) Delete(ctx context.Context, key string) error {
	err := b.call(ctx, key, func(c *s3.Client) error {
		_, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.name, Key: new(b.prefix + key)})
		return err
	})
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}
