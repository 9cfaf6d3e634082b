package certs

import (
	"bytes"
	"encoding/asn1"
	"errors"
)

// PKCS12 allows BER, and Bouncy Castle writes it: lengths may be indefinite, and strings may come in pieces. Package asn1
// and go-pkcs12 read only DER.

const (
	berConstructed = 0x20 // bit of the first byte
	berIndefinite  = 0x80 // as a length: the content ends with two zero bytes
	berMaxDepth    = 64
)

var errBER = errors.New("it is damaged or incomplete")

// definite returns the first element of ber with definite lengths, and with each OCTET STRING in one piece. It does not
// change the content of strings, which checksums cover.
func definite(ber []byte) ([]byte, error) {
	v, _, err := readBER(ber, 0)
	if err != nil {
		return nil, err
	}
	return asn1.Marshal(v)
}

// readBER returns the first element of b, with its content in the form of definite, and the bytes after it.
func readBER(b []byte, depth int) (v asn1.RawValue, rest []byte, err error) {
	length, rest, ok := berLength(b)
	if !ok || depth > berMaxDepth || length > len(rest) {
		return v, nil, errBER
	}
	v = asn1.RawValue{Class: int(b[0] >> 6), Tag: int(b[0] & 0x1f), IsCompound: b[0]&berConstructed != 0}
	content := rest
	if length >= 0 {
		content, rest = rest[:length], rest[length:]
	}
	if !v.IsCompound {
		v.Bytes = content
		return v, rest, nil
	}
	inPieces := v.Class == asn1.ClassUniversal && v.Tag == asn1.TagOctetString
	for length >= 0 && len(content) > 0 || length < 0 && !bytes.HasPrefix(content, []byte{0, 0}) {
		var inner asn1.RawValue
		if inner, content, err = readBER(content, depth+1); err != nil {
			return v, nil, err
		}
		piece := inner.Bytes
		if !inPieces {
			if piece, err = asn1.Marshal(inner); err != nil {
				return v, nil, err
			}
		}
		v.Bytes = append(v.Bytes, piece...)
	}
	if length < 0 {
		rest = content[2:]
	}
	v.IsCompound = !inPieces
	return v, rest, nil
}

// berLength returns the length of the element that begins b, or -1 if it is indefinite, and the bytes after its header.
// Tags of several bytes do not occur in PKCS12.
func berLength(b []byte) (length int, rest []byte, ok bool) {
	switch {
	case len(b) < 2 || b[0]&0x1f == 0x1f:
		return 0, nil, false
	case b[1] < berIndefinite:
		return int(b[1]), b[2:], true
	case b[1] == berIndefinite:
		return -1, b[2:], b[0]&berConstructed != 0
	}
	size := int(b[1] - berIndefinite)
	if size > 4 || len(b) < 2+size {
		return 0, nil, false
	}
	for _, digit := range b[2 : 2+size] {
		length = length<<8 | int(digit)
	}
	return length, b[2+size:], length >= 0
}

// joined returns the content of an OCTET STRING with an implicit tag, which definite cannot recognize as a string.
func joined(v asn1.RawValue) (all []byte, err error) {
	if !v.IsCompound {
		return v.Bytes, nil
	}
	for rest := v.Bytes; len(rest) > 0; {
		var piece []byte
		if rest, err = asn1.Unmarshal(rest, &piece); err != nil {
			return nil, errBER
		}
		all = append(all, piece...)
	}
	return all, nil
}

// unmarshalBER parses the first element of ber.
func unmarshalBER(ber []byte, into any) error {
	der, err := definite(ber)
	if err == nil && unmarshal(der, into) != nil { // the errors of package asn1 are dumps of its state
		err = errBER
	}
	return err
}
