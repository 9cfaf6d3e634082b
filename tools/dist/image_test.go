package main

import (
	"archive/tar"
	"crypto/x509"
	"encoding/pem"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"millrace/internal/testkit/must"
)

func TestImageTrustsThePublicAuthorities(t *testing.T) {
	bin := filepath.Join(t.TempDir(), "millrace")
	must.OK(t, os.WriteFile(bin, []byte("binary"), 0o755))
	r := release{version: "1.0.0", time: time.Unix(0, 0), root: "../..", bins: map[string]string{"amd64": bin}, licenses: map[string]string{"amd64": bin}}
	img, err := r.imageFor("amd64")
	must.OK(t, err)

	content := mutate.Extract(img)
	defer content.Close()
	files := tar.NewReader(content)
	for {
		h, err := files.Next()
		if err != nil {
			t.Fatalf("the image has no root certificates that its user can read: %v", err)
		}
		if h.Name == "etc/ssl/certs/ca-certificates.crt" && h.Mode&0o004 != 0 {
			break
		}
	}
	text, err := io.ReadAll(files)
	must.OK(t, err)
	trusted := map[string]bool{}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		root, err := x509.ParseCertificate(block.Bytes)
		must.OK(t, err)
		trusted[root.Subject.CommonName] = true
	}
	for _, name := range []string{"ISRG Root X1", "DigiCert Global Root G2", "Amazon Root CA 1", "GTS Root R1"} {
		if !trusted[name] {
			t.Errorf("%s is not among the %d roots", name, len(trusted))
		}
	}

	again, err := r.imageFor("amd64")
	must.OK(t, err)
	first, err := img.Digest()
	must.OK(t, err)
	if second, err := again.Digest(); err != nil || first != second {
		t.Errorf("the same inputs gave the images %s and %s (%v)", first, second, err)
	}
}
