package s3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"millrace/broker/tier/store"
)

// prefixMax leaves room for our part of a key, which may have 1024 bytes in all.
const prefixMax = 800

var (
	bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{1,254}$`)
	regionName = regexp.MustCompile(`^[A-Za-z0-9-]{1,63}$`)
	className  = regexp.MustCompile(`^[A-Z0-9_-]{1,63}$`)
	keyName    = regexp.MustCompile(`^[!-~]+$`)
)

// bucket implements store.Store.
type bucket struct {
	url, name string
	prefix    string // empty, or ends with a slash
	endpoint  string // empty: that of the AWS configuration, or Amazon's
	region    string // empty: that of the AWS configuration
	pathStyle string // "true", "false", or empty: true for every server but Amazon's

	put   awss3.PutObjectInput // has the options that say how objects are stored
	payer types.RequestPayer

	patience      patience
	machineRegion func(context.Context) string
	accepted      atomic.Bool   // the server has accepted the last request
	loading       chan struct{} // lock with one slot, held while the AWS configuration is read

	mu      sync.Mutex
	session *session // nil until it is loaded
}

// Open returns the store for s3://BUCKET/PREFIX?OPTION=VALUE&..., with the options of setOption. Its errors never repeat
// the URL, in which a user may have put a secret.
func Open(u *url.URL) (store.Store, error) {
	b := &bucket{
		url: u.String(), name: u.Host, patience: defaultPatience, machineRegion: machineRegion, loading: make(chan struct{}, 1),
	}
	if b.prefix = strings.Trim(u.Path, "/"); b.prefix != "" {
		b.prefix += "/"
	}
	query, err := url.ParseQuery(u.RawQuery)
	switch {
	case u.User != nil:
		return nil, errors.New("the URL must not have credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case err != nil || u.Fragment != "":
		return nil, errors.New("write the options as ?NAME=VALUE&NAME=VALUE")
	case !bucketName.MatchString(b.name):
		return nil, errors.New("s3:// must be followed by the name of a bucket; ?endpoint=URL names the server")
	case strings.HasSuffix(b.name, "--x-s3"):
		return nil, errors.New("directory buckets (S3 Express One Zone) check no Content-MD5 and list keys unsorted: use a general purpose bucket")
	case strings.ContainsFunc(b.prefix, unicode.IsControl) || !fs.ValidPath(b.prefix+"key"):
		// Servers and proxies may resolve such a path to the prefix of another cluster.
		return nil, errors.New("the prefix must be UTF-8 without control characters, and no part of it may be empty or only one or two dots")
	case len(b.prefix) > prefixMax:
		return nil, fmt.Errorf("the prefix has more than %d bytes", prefixMax)
	}
	for name, values := range query {
		if err := b.setOption(name, values[len(values)-1]); err != nil {
			return nil, err
		}
	}
	if b.put.SSEKMSKeyId != nil {
		switch b.put.ServerSideEncryption {
		case "":
			b.put.ServerSideEncryption = types.ServerSideEncryptionAwsKms
		case types.ServerSideEncryptionAes256:
			return nil, errors.New("sse-kms-key-id needs sse=aws:kms or sse=aws:kms:dsse")
		}
	}
	return b, nil
}

func (b *bucket) setOption(name, value string) error {
	switch name {
	case "endpoint":
		if u, ok := parseEndpoint(value); !ok || u.User != nil {
			return errors.New("write the endpoint as http://HOST:PORT or https://HOST:PORT")
		}
		b.endpoint = value
	case "region":
		if b.region = value; !regionName.MatchString(value) {
			return errors.New("write the region like eu-west-1")
		}
	case "path-style":
		if b.pathStyle = value; value != "true" && value != "false" {
			return errors.New("path-style must be true or false")
		}
	case "requester-pays":
		if value == "true" {
			b.payer = types.RequestPayerRequester
		} else if value != "false" {
			return errors.New("requester-pays must be true or false")
		}
	default:
		return b.setPutOption(name, value)
	}
	return nil
}

// parseEndpoint reports whether the SDK accepts an endpoint. Its own error would repeat the text, which may have a secret.
func parseEndpoint(text string) (*url.URL, bool) {
	u, err := url.Parse(text)
	return u, err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.RawQuery == ""
}

// setPutOption takes an option that says how objects are stored.
func (b *bucket) setPutOption(name, value string) error {
	switch name {
	case "sse":
		kinds := []string{"AES256", "aws:kms", "aws:kms:dsse"}
		i := slices.IndexFunc(kinds, func(kind string) bool { return strings.EqualFold(kind, value) })
		if i < 0 {
			return errors.New("sse must be AES256 (SSE-S3), aws:kms (SSE-KMS) or aws:kms:dsse")
		}
		b.put.ServerSideEncryption = types.ServerSideEncryption(kinds[i])
	case "sse-kms-key-id":
		if !keyName.MatchString(value) {
			return errors.New("sse-kms-key-id must be the id, the ARN or the alias of a key")
		}
		b.put.SSEKMSKeyId = &value
	case "storage-class":
		switch class := strings.ToUpper(value); {
		case class == "GLACIER" || class == "DEEP_ARCHIVE":
			return fmt.Errorf("objects of the storage class %s cannot be read without a restore: the coldest class that can is GLACIER_IR", class)
		case !className.MatchString(class):
			return errors.New("write the storage class like STANDARD_IA")
		default:
			b.put.StorageClass = types.StorageClass(class)
		}
	case "acl":
		if value != "private" && value != "bucket-owner-read" && value != "bucket-owner-full-control" {
			return errors.New("acl must be private, bucket-owner-read or bucket-owner-full-control")
		}
		b.put.ACL = types.ObjectCannedACL(value)
	default:
		return fmt.Errorf("unknown option %.40q: the options are endpoint, region, path-style, sse, sse-kms-key-id, storage-class, acl and requester-pays", name)
	}
	return nil
}
