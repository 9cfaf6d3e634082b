package auth

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// Subject returns the subject of a certificate in the form of RFC 2253, exactly as Java prints it, because ACLs have this
// text. Subject.String of crypto/x509 differs in the names of attributes, in their order within an element, and in
// escaping.
func Subject(cert *x509.Certificate) (string, error) {
	var elements []relativeNameSET
	if _, err := asn1.Unmarshal(cert.RawSubject, &elements); err != nil {
		return "", err
	}
	return subjectText(elements), nil
}

// subjectText formats the elements of a name, which are in the certificate's order.
func subjectText(elements []relativeNameSET) string {
	names := make([]string, 0, len(elements))
	for _, e := range elements {
		parts := make([]string, 0, len(e))
		for _, a := range e {
			parts = append(parts, a.text())
		}
		names = append(names, strings.Join(parts, "+"))
	}
	slices.Reverse(names)
	return strings.Join(names, ",")
}

// relativeNameSET is an element of a name. The suffix SET makes package asn1 decode it as a SET.
type relativeNameSET []attributeValue

type attributeValue struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeNames has the names of RFC 2253 for attribute types.
var attributeNames = map[string]string{
	"2.5.4.3":                    "CN",
	"2.5.4.6":                    "C",
	"2.5.4.7":                    "L",
	"2.5.4.8":                    "ST",
	"2.5.4.9":                    "STREET",
	"2.5.4.10":                   "O",
	"2.5.4.11":                   "OU",
	"0.9.2342.19200300.100.1.1":  "UID",
	"0.9.2342.19200300.100.1.25": "DC",
}

// text formats an attribute. If its type has no name, or its value is not a string, the value is written as the
// hexadecimal digits of its encoding.
func (a *attributeValue) text() string {
	name, named := attributeNames[a.Type.String()]
	if !named {
		name = a.Type.String()
	}
	if !named || !isText(&a.Value) {
		return name + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	return name + "=" + escapeValue(string(a.Value.Bytes))
}

func isText(v *asn1.RawValue) bool {
	const generalString, bmpString = 27, 30
	return v.Class == asn1.ClassUniversal && slices.Contains([]int{
		asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, generalString, bmpString, asn1.TagUTF8String,
	}, v.Tag)
}

func escapeValue(s string) string {
	const blanks = " \r"
	first, last := len(s)-len(strings.TrimLeft(s, blanks)), len(strings.TrimRight(s, blanks))
	var b strings.Builder
	for i, r := range s {
		switch {
		case r == 0:
			b.WriteString(`\00`)
			continue
		case i < first, i >= last, strings.ContainsRune(`,=+<>#;"\`, r):
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}
