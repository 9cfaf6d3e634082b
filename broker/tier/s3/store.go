package s3

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"millrace/broker/tier/store"
)

func (b *bucket) String() string { return b.url }

func (b *bucket) NeedsMD5() bool { return true }

func (b *bucket) Put(ctx context.Context, key string, body store.Body) error {
	return b.call(ctx, actionPut, b.prefix+key, func(c *awss3.Client, options func(*awss3.Options)) (err error) {
		in := b.put
		in.Bucket, in.Key, in.RequestPayer, in.ContentLength = &b.name, new(b.prefix+key), b.payer, &body.Size
		in.ContentMD5 = optional(base64.StdEncoding.EncodeToString(body.MD5))
		if body.Size > 0 {
			content := store.Lend(body)
			defer func() { err = cmp.Or(content.TakeBack(), err) }()
			in.Body = content
		}
		_, err = c.PutObject(ctx, &in, options)
		return err
	})
}

// optional returns nil for an empty text, which the SDK would send.
func optional(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// get requests a range of an object, or all of it if byteRange is empty. It calls read with the position and length of what
// the server sends, and the object's size.
func (b *bucket) get(ctx context.Context, key, byteRange string, read func(r io.Reader, pos, length, size int64) error) error {
	in := &awss3.GetObjectInput{Bucket: &b.name, Key: new(b.prefix + key), RequestPayer: b.payer, Range: optional(byteRange)}
	return b.call(ctx, actionGet, *in.Key, func(c *awss3.Client, options func(*awss3.Options)) error {
		out, err := c.GetObject(ctx, in, options)
		if err != nil {
			return err
		}
		defer out.Body.Close()
		body, resp := store.Progress(ctx, out.Body), awsmiddleware.GetRawResponse(out.ResultMetadata).(*smithyhttp.Response)
		if resp.StatusCode != http.StatusPartialContent {
			if resp.ContentLength < 0 {
				return errors.New("the response has no length")
			}
			return read(body, 0, resp.ContentLength, resp.ContentLength)
		}
		var first, last, size int64
		sent := aws.ToString(out.ContentRange)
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

// decode returns a listed key, and whether it begins with prefix. Keys are URL-encoded, because XML cannot hold all of them, and
// the SDK does not decode them. Amazon writes a space as a plus sign, and some other servers leave plus signs as they are.
func decode(listed, prefix string, encoding types.EncodingType) (string, bool) {
	if encoding == types.EncodingTypeUrl {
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
	in := &awss3.ListObjectsV2Input{Bucket: &b.name, Prefix: &prefix, RequestPayer: b.payer, EncodingType: types.EncodingTypeUrl, ContinuationToken: optional(token)}
	err = b.call(ctx, actionList, prefix, func(c *awss3.Client, options func(*awss3.Options)) error {
		l, err := c.ListObjectsV2(ctx, in, options)
		if err != nil {
			return err
		}
		if aws.ToBool(l.IsTruncated) {
			if page.Next = aws.ToString(l.NextContinuationToken); page.Next == "" || page.Next == token {
				return errors.New("the listing is incomplete, and has no token for its next page")
			}
		}
		for _, o := range l.Contents {
			switch key, ok := decode(aws.ToString(o.Key), prefix, l.EncodingType); {
			case !ok: // without this key the listing might look empty
				return fmt.Errorf("the listing has the key %.200q, which is not below the prefix", key)
			case !strings.HasSuffix(key, "/"): // consoles create such keys, to show folders
				page.Objects = append(page.Objects, store.Info{Key: key[len(b.prefix):], Size: aws.ToInt64(o.Size)})
			}
		}
		return nil
	})
	return page, err
}

func (b *bucket) Delete(ctx context.Context, key string) error {
	in := &awss3.DeleteObjectInput{Bucket: &b.name, Key: new(b.prefix + key), RequestPayer: b.payer}
	err := b.call(ctx, actionDelete, *in.Key, func(c *awss3.Client, options func(*awss3.Options)) error {
		_, err := c.DeleteObject(ctx, in, options)
		return err
	})
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}
