package s3

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"millrace/broker/tier/store"
)

const (
	adviceKey      = "check AWS_ACCESS_KEY_ID, or the key in the credentials file"
	adviceSecret   = "check AWS_SECRET_ACCESS_KEY, or the secret in the credentials file"
	adviceRegion   = "add ?region=NAME to the URL"
	adviceSize     = "objects have up to 128 MiB and an index: raise the limit of the server, or of the proxy in front of it"
	adviceEndpoint = "the server takes the listing for the key of an object: remove the bucket's name and any path from the endpoint"
)

// The actions are the names that policies have for the requests.
const (
	actionPut    = "s3:PutObject"
	actionGet    = "s3:GetObject"
	actionList   = "s3:ListBucket"
	actionDelete = "s3:DeleteObject"
)

// adviceByCode says what to do about the error codes whose own messages do not.
var adviceByCode = map[string]string{
	"EntityTooLarge":                     adviceSize,
	"ExpiredToken":                       "renew the temporary credentials, or give the broker a role",
	"IllegalLocationConstraintException": adviceRegion,
	"PermanentRedirect":                  adviceRegion,
	"InvalidAccessKeyId":                 adviceKey,
	"InvalidObjectState":                 "the object was archived: restore it, and remove the lifecycle rule or archive tier that has moved it",
	"NoSuchBucket":                       "create the bucket",
	"NoSuchKey":                          adviceEndpoint,
	"RequestTimeTooSkewed":               "correct this machine's clock",
	"SignatureDoesNotMatch":              adviceSecret,
}

// adviceIfDenied says what a request needs, by its action.
var adviceIfDenied = map[string]string{
	actionPut: "the broker needs s3:PutObject, and kms:GenerateDataKey for a KMS key; if the bucket's policy demands encryption headers, " +
		"add the option sse=AES256 or sse-kms-key-id=KEY to the URL",
	actionGet:    "the broker needs s3:GetObject, and kms:Decrypt for a KMS key; without s3:ListBucket on the whole bucket a missing object may be refused like this",
	actionList:   "the broker needs s3:ListBucket; for a Requester Pays bucket add the option requester-pays=true to the URL",
	actionDelete: "the broker needs s3:DeleteObject, and no lock or retention policy may hold the object",
}

// staleCredentials has the error codes which say that the credentials have ended.
var staleCredentials = map[string]bool{"ExpiredToken": true, "TokenRefreshRequired": true, "InvalidToken": true, "InvalidAccessKeyId": true}

// passing has the error codes with a status from 400 to 499 that a repetition may not get.
var passing = map[string]bool{
	"BadDigest": true, "ConditionalRequestConflict": true, "IncompleteBody": true, "KMS.ThrottlingException": true, "OperationAborted": true,
	"RequestTimeout": true, "SlowDown": true, "ThrottlingException": true,
}

// refusal is an error response.
type refusal struct {
	Code, Message string
	Region        string // of the bucket, if the server names it
	ServerTime    string // in Amazon's refusal of a request's time

	status    int
	action    string
	requestID string
	redirect  string // host and port of a temporary redirect that may be followed
}

func (r *refusal) Error() string {
	// Amazon's reason for a denial comes after the ARNs of the caller and of the object.
	text := fmt.Sprintf("%.100s: %.2000s", r.Code, cmp.Or(r.Message, "the server refused the request"))
	if advice := r.advice(); advice != "" {
		text += " (" + advice + ")"
	}
	if r.requestID != "" {
		text += fmt.Sprintf("; request id %.100s", r.requestID)
	}
	return text
}

// Is makes a refusal that a repetition would get again a store.ErrRefused.
func (r *refusal) Is(target error) bool {
	return target == store.ErrRefused && r.status/100 == 4 && r.status != http.StatusRequestTimeout && r.status != http.StatusTooManyRequests && !passing[r.Code]
}

func (r *refusal) advice() string {
	message := strings.ToLower(r.Message)
	switch {
	case adviceByCode[r.Code] != "":
		return adviceByCode[r.Code]
	case r.status == http.StatusRequestEntityTooLarge:
		return adviceSize
	case r.status == http.StatusUnauthorized:
		return "check the access key and its secret"
	case strings.HasPrefix(r.Code, "KMS.") && !passing[r.Code]:
		return "the KMS key must exist and be enabled, and the broker needs kms:GenerateDataKey and kms:Decrypt on it"
	case r.Code != "AccessDenied":
		return ""
	// Garage has this one code for wrong credentials too.
	case strings.Contains(message, "invalid signature"):
		return adviceSecret
	case strings.Contains(message, "no such key"), strings.Contains(message, "has expired"):
		return adviceKey
	}
	return adviceIfDenied[r.action]
}

// mayBeOfCredentials reports whether other credentials may help. Servers agree on the status of such refusals, not on the code.
func (r *refusal) mayBeOfCredentials() bool {
	return staleCredentials[r.Code] || r.status == http.StatusUnauthorized || r.status == http.StatusForbidden && r.Code != "InvalidObjectState"
}

// timeWords matches the messages of servers that have no code of their own for a wrong time.
var timeWords = regexp.MustCompile(`(?i)\b(clock|date|time|timestamp)\b`)

// ofTime reports whether the server has refused the time of the signature.
func (r *refusal) ofTime() bool {
	return r.Code == "RequestTimeTooSkewed" || (r.status == http.StatusBadRequest || r.status == http.StatusForbidden) && !passing[r.Code] && timeWords.MatchString(r.Message)
}

// refusalOf returns the error of a response. Only NoSuchKey for a key means that an object is missing: another 404 may come
// from a proxy or a missing bucket.
//
// The SDK's error is not used. It lacks the element Region, which is the only place where Garage names its region, and for a
// proxy's page of HTML it is a syntax error.
func refusalOf(action string, asked *url.URL, resp *http.Response, body []byte) error {
	r := refusal{status: resp.StatusCode, action: action, requestID: resp.Header.Get("X-Amz-Request-Id")}
	_ = xml.Unmarshal(body, &r) // a proxy may send any text
	switch {
	case r.Code == "NoSuchKey" && action != actionList:
		return store.ErrNotFound
	case resp.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return store.ErrShort
	}
	r.Code, r.Region = cmp.Or(r.Code, resp.Status), cmp.Or(resp.Header.Get("X-Amz-Bucket-Region"), r.Region)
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
