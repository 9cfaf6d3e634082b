package s3

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"unicode"

	"millrace/broker/tier/store"
)

// prefixMax leaves room for our part of a key, which may have 1024 bytes in all.
const prefixMax = 800

var (
	bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{1,254}$`)
	regionName = regexp.MustCompile(`^[A-Za-z0-9-]{1,63}$`)
)

// bucket implements store.Store.
type bucket struct {
	url, name string
	prefix    string // empty, or ends with a slash
	endpoint  string // empty: that of the AWS configuration, or Amazon's
	region    string // empty: that of the AWS configuration
	pathStyle string // "true", "false", or empty: true for every server but Amazon's

	mu      sync.Mutex
	session *session // nil until it is loaded
}

// Open returns the store for s3://BUCKET/PREFIX?endpoint=URL&region=NAME&path-style=BOOL. Its errors never repeat the URL,
// in which a user may have put a secret.
func Open(u *url.URL) (store.Store, error) {
	b := &bucket{url: u.String(), name: u.Host}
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
	return b, nil
}

func (b *bucket) setOption(name, value string) error {
	switch name {
	case "endpoint":
		u, err := url.Parse(value)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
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
	default:
		return fmt.Errorf("unknown option %.40q: the options are endpoint, region and path-style", name)
	}
	return nil
}
