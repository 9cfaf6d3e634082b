// Package certs reads certificates and keys from Kafka's ssl.* settings, and creates the configurations of crypto/tls.
//
//	settings (ssl.*) --FromSettings--> Options --Open--> Store --Server--> tls.Config of a listener
//	                                                       |   --Client--> tls.Config of a command
//	files, every minute ---------------------Refresh-------+   --Expiry--> metrics, warnings
//
// A key store or trust store may be JKS, PKCS12 or PEM, in a file or in the settings. The format is detected from the
// first bytes, not from the name or ssl.keystore.type: many files with the name JKS are PKCS12, which current versions of
// keytool write. A trust store may also be a certificate in DER.
//
// go.mod has the godebug setting x509negativeserial=1, so that certificates with negative serial numbers are accepted,
// as in Java.
//
// Refresh compares the files by content. If new ones are invalid the old ones remain in use. Open connections keep the
// certificate of their handshake.
//
// A Store may be used by any goroutine. Errors about a setting are of type *SettingError, and never contain a password.
package certs
