package auth

import (
	"slices"
	"testing"
)

func TestSubjectsAsToolsPrintThem(t *testing.T) {
	const alice, reversed = "CN=alice,OU=dev,O=Shop", "O=Shop,OU=dev,CN=alice"
	const odd = `1.2.840.113549.1.9.1=#16066140622e6465,CN=Jürgen \+ co\ ,OU=a/b\=c\#+UID=u1,O=Shop\, Inc. \"x\",2.5.4.5=#13023132,DC=com`
	for text, want := range map[string][]string{
		alice:                                    {alice},
		reversed:                                 {reversed},
		"subject=" + alice:                       {alice},
		"O = Shop, OU = dev, CN = alice":         {alice},
		"subject=CN = alice, OU = dev, O = Shop": {reversed},
		"   Subject: O=Shop, OU=dev, CN=alice\n": {alice},
		"subject=CN=alice, OU=dev, O=Shop":       {reversed},
		"subject= /O=Shop/OU=dev/CN=alice":       {alice},
		"Owner: O=Shop, OU=dev, CN=alice":        {reversed},
		"CN=alice, OU=dev, O=Shop":               {alice, reversed},
		"O=Shop, OU=dev, CN=alice":               {alice, reversed},
		"CN = alice":                             {"CN=alice"},
		"O = Shop, Inc., CN = a":                 {`CN=a,O=Shop\, Inc.`},
		`/CN=DOMAIN\de`:                          {`CN=DOMAIN\\de`},
		"Subject: O=x, CN=a/emailAddress=a@b.de": {"1.2.840.113549.1.9.1=#16066140622e6465,CN=a,O=x"},
		"/title=Dr/CN=a":                         {"CN=a,2.5.4.12=#0c024472", "CN=a,2.5.4.12=#13024472"},

		odd: {odd},
		`DC = com, serialNumber = 12, O = "Shop, Inc. \"x\"", OU = a/b=c# + UID = u1, CN = "J\C3\BCrgen + co ", emailAddress = a@b.de`: {odd},
		`emailAddress=a@b.de,CN=J\C3\BCrgen \+ co\ ,UID=u1+OU=a/b=c#,O=Shop\, Inc. \"x\",serialNumber=12,DC=com`:                       {odd},
		`/DC=com/serialNumber=12/O=Shop, Inc. "x"/OU=a\/b=c#+UID=u1/CN=J\xC3\xBCrgen \+ co /emailAddress=a@b.de`:                       {odd},
		`Owner: EMAILADDRESS=a@b.de, CN="Jürgen + co ", OU="a/b=c#" + UID=u1, O="Shop, Inc. \"x\"", SERIALNUMBER=12, DC=com`:           {odd},

		"alice": nil, "cn=alice": nil, "YWxpY2U=": nil, "CN=a,XY=b": nil, "CN=#zz": nil, "9.9=a": nil, "": nil,
	} {
		p, ok := ReadSubject(text)
		if !slices.Equal(p.Readings, want) || ok != (want != nil) || IsMisspeltSubject(text) != (ok && want[0] != text) {
			t.Errorf("%s: %q, want %q", text, p.Readings, want)
		}
	}
}

func FuzzReadSubject(f *testing.F) {
	f.Add(`O = "a, b", CN = \C3\BC + UID = x\ `)
	f.Add(`/title=a\/b/CN=\x00`)
	f.Fuzz(func(t *testing.T, text string) {
		p, _ := ReadSubject(text)
		for _, reading := range p.Readings {
			if _, ok := ReadSubject(reading); !ok && len(reading) <= subjectBytesMax {
				t.Errorf("%q is read as %q, which is no subject", text, reading)
			}
		}
	})
}
