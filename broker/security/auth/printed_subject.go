package auth

import (
	"cmp"
	"encoding/asn1"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Tools print the subject that Subject returns as CN=alice,O=Shop in these ways:
//
//	O = Shop, CN = alice   openssl 1.1 to 3.1, in the certificate's order
//	O=Shop, CN=alice       later versions of openssl
//	/O=Shop/CN=alice       earlier ones, and the option -subj
//	CN=alice, O=Shop       keytool, in the opposite order
//	CN=alice,O=Shop        RFC 2253
//
// The second and the fourth form look alike, so without the tool's label they can be read in both orders.

// PrintedSubject is what the text of a subject says about a certificate.
type PrintedSubject struct {
	// Readings has what Subject may return for the certificate, the likeliest first.
	Readings   []string
	CommonName string
}

// printedTypes has the names that openssl and keytool have for attribute types, beside those of RFC 2253.
var printedTypes = map[string]string{
	"street": "2.5.4.9", "S": "2.5.4.8", "emailAddress": emailType, "EMAILADDRESS": emailType, "E": emailType,
	"SN": "2.5.4.4", "SURNAME": "2.5.4.4", "serialNumber": serialType, "SERIALNUMBER": serialType, "title": "2.5.4.12", "T": "2.5.4.12",
	"GN": "2.5.4.42", "GIVENNAME": "2.5.4.42", "initials": "2.5.4.43", "INITIALS": "2.5.4.43",
	"generationQualifier": "2.5.4.44", "GENERATION": "2.5.4.44", "dnQualifier": qualifierType, "DNQ": qualifierType,
	"description": "2.5.4.13", "businessCategory": "2.5.4.15", "postalCode": "2.5.4.17", "name": "2.5.4.41", "pseudonym": "2.5.4.65",
	"organizationIdentifier": "2.5.4.97", "unstructuredName": unstructuredType,
	"jurisdictionL": "1.3.6.1.4.1.311.60.2.1.1", "jurisdictionST": "1.3.6.1.4.1.311.60.2.1.2", "jurisdictionC": countryType,
}

const (
	commonNameType   = "2.5.4.3"
	serialType       = "2.5.4.5"
	qualifierType    = "2.5.4.46"
	emailType        = "1.2.840.113549.1.9.1"
	unstructuredType = "1.2.840.113549.1.9.2"
	countryType      = "1.3.6.1.4.1.311.60.2.1.3"
)

// fixedTags has the types whose values have one encoding. Those of other types are in UTF-8, or printable strings if the issuer prefers these.
var fixedTags = map[string]int{
	emailType: asn1.TagIA5String, unstructuredType: asn1.TagIA5String,
	serialType: asn1.TagPrintableString, qualifierType: asn1.TagPrintableString, countryType: asn1.TagPrintableString,
}

// subjectBytesMax is above the longest text whose name fits into an ACL.
const subjectBytesMax = 8 << 10

var (
	subjectLabel = regexp.MustCompile(`^\s*(subject\s?=|Subject:|Owner:)?\s*`)
	// attributeStart matches a type and its equals sign.
	attributeStart = regexp.MustCompile(`^( *)(?:OID\.)?([A-Za-z]+|\d+(?:\.\d+)+)( *)=`)
	quotedText     = regexp.MustCompile(`(?s)^ *"((?:[^"\\]|\\.)*)" *`)
	// The escapes in the form with commas, and in that with slashes.
	commaEscape     = regexp.MustCompile(`(?s)\\([0-9A-Fa-f]{2}|.)`)
	slashEscape     = regexp.MustCompile(`\\(x[0-9A-Fa-f]{2}|[/+])`)
	printableString = regexp.MustCompile(`^[A-Za-z0-9 '()+,./:=?-]*$`)
)

// ReadSubject reads a subject as openssl, keytool or Subject prints it. ok is false for any other text, such as a user's name.
func ReadSubject(text string) (p PrintedSubject, ok bool) {
	if len(text) > subjectBytesMax || !strings.Contains(text, "=") {
		return p, false
	}
	label := subjectLabel.FindStringSubmatch(text)
	r := subjectReader{separator: ','}
	if r.rest, ok = strings.CutPrefix(strings.TrimRight(text[len(label[0]):], "\n"), "/"); ok {
		r.separator = '/'
	}
	if !r.read() {
		return p, false
	}
	for _, element := range slices.Backward(r.elements) {
		if i := slices.IndexFunc(element, func(a printedAttribute) bool { return a.kind.String() == commonNameType }); i >= 0 {
			p.CommonName = element[i].value
		}
	}
	for _, elements := range r.orders(label[1]) {
		for _, tag := range []int{asn1.TagUTF8String, asn1.TagPrintableString} {
			reading, err := readingOf(elements, tag)
			if err != nil {
				return PrintedSubject{}, false
			}
			if !slices.Contains(p.Readings, reading) {
				p.Readings = append(p.Readings, reading)
			}
		}
	}
	return p, true
}

// IsMisspeltSubject reports whether a name is a subject in a form that no client has as its name.
func IsMisspeltSubject(name string) bool {
	p, ok := ReadSubject(name)
	return ok && !slices.Contains(p.Readings, name)
}

type printedAttribute struct {
	kind    asn1.ObjectIdentifier
	value   string
	encoded []byte // of a value that is written as # and its bytes
}

// subjectReader splits a text into elements, and notes the traits that tell the tools apart.
type subjectReader struct {
	rest      string
	separator byte
	elements  [][]printedAttribute // in the order of the text

	spacedList, spacedEquals bool
}

func (r *subjectReader) read() bool {
	for separator := r.separator; ; separator, r.rest = r.rest[0], r.rest[1:] {
		start := attributeStart.FindStringSubmatch(r.rest)
		if start == nil {
			return false
		}
		a := printedAttribute{kind: attributeType(start[2])}
		r.spacedList, r.spacedEquals = r.spacedList || start[1] != "", r.spacedEquals || start[3] != ""
		if r.rest = r.rest[len(start[0]):]; a.kind == nil || !r.readValue(&a) {
			return false
		}
		if separator != '+' {
			r.elements = append(r.elements, nil)
		}
		last := &r.elements[len(r.elements)-1]
		if *last = append(*last, a); r.rest == "" {
			return true
		}
	}
}

// attributeType returns the type with a name or a number, or nil.
func attributeType(text string) (kind asn1.ObjectIdentifier) {
	for number, name := range attributeNames {
		if name == text {
			text = number
		}
	}
	for part := range strings.SplitSeq(cmp.Or(printedTypes[text], text), ".") {
		n, err := strconv.Atoi(part)
		if err != nil {
			return nil
		}
		kind = append(kind, n)
	}
	return kind
}

// atEnd reports whether a value ends where a text begins. Some forms do not escape separators, so one counts only before an attribute.
func (r *subjectReader) atEnd(text string) bool {
	return text == "" || (text[0] == r.separator || text[0] == '+') && attributeStart.MatchString(text[1:]) ||
		strings.HasPrefix(text, "/emailAddress=") // openssl 1.0 has this also among commas
}

func (r *subjectReader) readValue(a *printedAttribute) bool {
	if quoted := quotedText.FindStringSubmatch(r.rest); quoted != nil && r.separator == ',' && r.atEnd(r.rest[len(quoted[0]):]) {
		a.value, r.rest = unescapeValue(commaEscape, quoted[1]), r.rest[len(quoted[0]):]
		return true
	}
	end, kept := 0, 0 // kept leaves out the spaces at the end that have no backslash
	for !r.atEnd(r.rest[end:]) {
		c := r.rest[end]
		if end++; c == '\\' {
			end = min(end+1, len(r.rest))
		}
		if c != ' ' {
			kept = end
		}
	}
	text, bare := r.rest[:end], strings.TrimLeft(r.rest[:kept], " ")
	if r.rest = r.rest[end:]; r.separator == '/' {
		a.value = unescapeValue(slashEscape, text)
		return true
	}
	if digits, ok := strings.CutPrefix(bare, "#"); ok {
		var err error
		a.encoded, err = hex.DecodeString(digits)
		return err == nil && digits != ""
	}
	a.value = unescapeValue(commaEscape, bare)
	return true
}

func unescapeValue(escape *regexp.Regexp, text string) string {
	return escape.ReplaceAllStringFunc(text, func(found string) string {
		if b, err := hex.DecodeString(strings.TrimPrefix(found[1:], "x")); err == nil && len(b) == 1 {
			return string(b)
		}
		return found[1:]
	})
}

// orders returns the orders that the elements may have in the certificate. Most certificates have the common name near their end.
func (r *subjectReader) orders(label string) [][][]printedAttribute {
	same, opposite := r.elements, slices.Clone(r.elements)
	slices.Reverse(opposite)
	commonName := slices.IndexFunc(same, func(e []printedAttribute) bool { return e[0].kind.String() == commonNameType })
	switch {
	case r.separator == '/', r.spacedEquals:
		return [][][]printedAttribute{same}
	case !r.spacedList, label == "Owner:":
		return [][][]printedAttribute{opposite}
	case label != "":
		return [][][]printedAttribute{same}
	case 2*commonName >= len(same):
		return [][][]printedAttribute{same, opposite}
	}
	return [][][]printedAttribute{opposite, same}
}

// readingOf returns the subject of a certificate whose issuer prefers one encoding of texts. It encodes the name, because that sorts
// the attributes of an element.
func readingOf(elements [][]printedAttribute, preferred int) (string, error) {
	name := make([]relativeNameSET, len(elements))
	for i, element := range elements {
		for _, a := range element {
			tag := asn1.TagUTF8String
			if printableString.MatchString(a.value) {
				tag = preferred
			}
			name[i] = append(name[i], attributeValue{a.kind, asn1.RawValue{Tag: cmp.Or(fixedTags[a.kind.String()], tag), Bytes: []byte(a.value), FullBytes: a.encoded}})
		}
	}
	encoded, err := asn1.Marshal(name)
	if err == nil {
		name = nil
		_, err = asn1.Unmarshal(encoded, &name)
	}
	if err != nil {
		return "", err
	}
	return subjectText(name), nil
}
