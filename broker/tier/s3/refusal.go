package s3

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"millrace/broker/tier/store"
)

// advice says what to do about the error codes whose own messages do not.
var advice = map[string]string{
	"AccessDenied":                       "the broker needs s3:GetObject, s3:PutObject, s3:DeleteObject and s3:ListBucket",
	"ExpiredToken":                       "renew the temporary credentials, or give the broker a role",
	"IllegalLocationConstraintException": "add ?region=NAME to the URL",
	"PermanentRedirect":                  "add ?region=NAME to the URL",
	"InvalidAccessKeyId":                 "check AWS_ACCESS_KEY_ID",
	"InvalidObjectState":                 "the object was archived: restore it, and remove the bucket's lifecycle rule",
	"NoSuchBucket":                       "create the bucket",
	"RequestTimeTooSkewed":               "correct this machine's clock",
	"SignatureDoesNotMatch":              "check AWS_SECRET_ACCESS_KEY",
}

// staleCredentials has the error codes after which newer credentials may help.
var staleCredentials = map[string]bool{"ExpiredToken": true, "TokenRefreshRequired": true, "InvalidToken": true, "InvalidAccessKeyId": true}

// refusal is an error response.
type refusal struct {
	Code, Message string
	Region        string // of the bucket, if the server names it

	date     time.Time // by the server's clock; zero if unknown
	redirect string    // host and port of a temporary redirect that may be followed
}

func (r *refusal) Error() string {
	text := fmt.Sprintf("%.100s: %.300s", r.Code, cmp.Or(r.Message, "the server refused the request"))
	if advice[r.Code] != "" {
		text += " (" + advice[r.Code] + ")"
	}
	return text
}

// refusalOf returns the error of a response. Only NoSuchKey means that an object is missing: another 404 may come from a proxy
// or a missing bucket.
func refusalOf(asked *url.URL, resp *http.Response) error {
	var r refusal
	_ = xml.NewDecoder(io.LimitReader(resp.Body, refusalMax)).Decode(&r) // a proxy may send any text
	switch {
	case r.Code == "NoSuchKey":
		return store.ErrNotFound
	case resp.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return store.ErrShort
	}
	r.Code, r.Region = cmp.Or(r.Code, resp.Status), cmp.Or(resp.Header.Get("X-Amz-Bucket-Region"), r.Region)
	r.date, _ = http.ParseTime(resp.Header.Get("Date"))
	if to, err := asked.Parse(resp.Header.Get("Location")); err == nil && resp.StatusCode == http.StatusTemporaryRedirect {
		// Records and session tokens go only to the host that the operator has named. Amazon's redirects name the region too.
		if strings.EqualFold(to.Hostname(), asked.Hostname()) && to.Path == asked.Path {
			r.redirect = to.Host
		} else {
			r.Message = fmt.Sprintf("the broker does not follow a redirect to another host or path, here %.200q; name the right endpoint in the URL", to.Host+to.Path)
		}
	}
	return &r
}
